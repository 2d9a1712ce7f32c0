package ndjson

import (
	"bufio"
	"context"
	"io"
)

// maxChunks limits the chunks in memory: one being read, two being handled and one being written.
const maxChunks = 4

// A Handler produces one response line, including its newline, for each request line.
type Handler interface {
	// Admit blocks until the given number of lines may be handled. Reading pauses meanwhile. An
	// error ends the stream.
	Admit(ctx context.Context, lines int) error
	// Handle appends the responses to lines, in order. It is called concurrently.
	Handle(ctx context.Context, lines []Line, out []byte) []byte
	// End appends a final response, which reports that err prevented handling line number and all
	// later lines.
	End(number uint64, err error, out []byte) []byte
}

// Process reads lines from in and writes one response per line to out. If reading fails, a line
// does not end or ctx is done, the last response gives the cause. The caller must ensure that reads
// from in return soon after ctx is done.
//
// Process waits for all its goroutines. The error is that of writing to out.
func Process(ctx context.Context, in io.Reader, out io.Writer, h Handler) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// the final response may need an extra chunk
	free := make(chan *chunk, maxChunks+1)
	filled := make(chan *chunk, maxChunks)
	for range maxChunks {
		free <- nil // allocated on demand: most streams need one
	}

	written := make(chan error, 1)
	go func() { written <- write(out, filled, free, cancel) }()

	r := reader{in: bufio.NewReaderSize(in, bufferSize)}

	// The loop declares endErr, so each chunk's goroutine reads its own copy.
	for endErr := error(nil); endErr == nil; {
		var p *chunk
		select {
		case p = <-free:
		case <-ctx.Done(): // the final response does not wait for a free chunk
		}

		if p == nil {
			p = &chunk{handled: make(chan struct{}, 1)}
		}

		p.reset()
		endErr = next(ctx, &r, p, h)
		go func() {
			if len(p.ends) > 0 {
				p.split()
				p.responses = h.Handle(ctx, p.lines, p.responses)
			}

			if endErr != nil && endErr != io.EOF {
				p.responses = h.End(p.first+uint64(len(p.ends)), endErr, p.responses)
			}

			p.handled <- struct{}{}
		}()

		filled <- p
	}

	close(filled)
	return <-written
}

// next reads a chunk and waits for its admission. It discards lines that are not admitted.
func next(ctx context.Context, r *reader, p *chunk, h Handler) error {
	if ctx.Err() != nil {
		p.first = r.read + 1
		return context.Cause(ctx)
	}

	endErr := r.fill(p)
	if len(p.ends) == 0 {
		return endErr
	}

	if err := h.Admit(ctx, len(p.ends)); err != nil {
		p.ends = p.ends[:0]
		return err
	}

	return endErr
}

// write writes the responses in order. After an error it calls failed, which stops reading, and
// drains the remaining chunks.
func write(out io.Writer, filled <-chan *chunk, free chan<- *chunk, failed context.CancelCauseFunc) (err error) {
	for p := range filled {
		<-p.handled
		if err == nil && len(p.responses) > 0 {
			if _, err = out.Write(p.responses); err != nil {
				failed(err)
			}
		}

		free <- p
	}

	return err
}
