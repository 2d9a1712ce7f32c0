package ndjson

import (
	"bufio"
	"context"
	"io"
)

// ahead is how many parts are held at a time: while one is read and one is written, two are judged.
const ahead = 4

// A Judge answers questions. Its methods append one line of the answer, with its end, for each question.
type Handler interface {
	// Admit returns when so many more lines may be judged, or why no further line will be. What was read waits for it, and so
	// does what was not read yet.
	Admit(ctx context.Context, lines int) error
	// Judge appends the answers to all lines, in their order. It is called by several goroutines at a time.
	Handle(ctx context.Context, lines []Line, answers []byte) []byte
	// End appends the answer to the line with that number, which was not judged, nor any after it: err says why.
	End(number uint64, err error, answers []byte) []byte
}

// Answer answers the lines that come from in, until it ends, with one line each to out. Where fewer answers than questions
// come, the last one says why: reading failed, a line did not end, or ctx did, whose cause is then told. Reads from in must
// end soon after ctx does; that is for the caller to see to.
//
// The error is that of writing to out: nobody takes the answers any more. Answer returns when everything that it started
// has ended.
func Process(ctx context.Context, in io.Reader, out io.Writer, j Handler) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	free, filled := make(chan *part, ahead+1), make(chan *part, ahead) // one more may be made for the last word
	for range ahead {
		free <- nil // made when it is needed: most who ask need one
	}
	written := make(chan error, 1)
	go func() { written <- write(out, filled, free, cancel) }()
	r := reader{in: bufio.NewReaderSize(in, room)}
	for ended := error(nil); ended == nil; {
		var p *part
		select {
		case p = <-free:
		case <-ctx.Done():
			p = nil
		}
		if p == nil {
			p = &part{judged: make(chan struct{}, 1)}
		}
		p.reset()
		ended = next(ctx, &r, p, j)
		go func() {
			if len(p.ends) > 0 {
				p.split()
				p.answers = j.Handle(ctx, p.lines, p.answers)
			}
			if ended != nil && ended != io.EOF {
				p.answers = j.End(p.first+uint64(len(p.ends)), ended, p.answers)
			}
			p.judged <- struct{}{}
		}()
		filled <- p
	}
	close(filled)
	return <-written
}

// next reads the next part once there is leave to judge it. Lines that are not admitted are not judged.
func next(ctx context.Context, r *reader, p *part, j Handler) error {
	if ctx.Err() != nil {
		p.first = r.read + 1
		return context.Cause(ctx)
	}
	ended := r.fill(p)
	if len(p.ends) == 0 {
		return ended
	}
	if err := j.Admit(ctx, len(p.ends)); err != nil {
		p.ends = p.ends[:0]
		return err
	}
	return ended
}

// write writes the answers of parts in their order. After an error nobody reads on for somebody who is gone: it calls failed
// and only waits for those that are being judged.
func write(out io.Writer, filled <-chan *part, free chan<- *part, failed context.CancelCauseFunc) (err error) {
	for p := range filled {
		<-p.judged
		if err == nil && len(p.answers) > 0 {
			if _, err = out.Write(p.answers); err != nil {
				failed(err)
			}
		}
		free <- p
	}
	return err
}
