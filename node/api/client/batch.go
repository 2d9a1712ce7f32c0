package client

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// partBytes is the usual limit of one request of a batch. Behind a proxy the node reads a
	// request whole.
	partBytes = 512 << 10
	// maxBatchLine limits a line in either direction, in bytes. The node skips no longer one.
	maxBatchLine = 8 << 20
)

// VerifyBatch sends one credential per line and returns a stream with one api.LineResponse per
// line. defaults applies to all lines. There may be any number of lines: it sends them in several
// requests, and waits while the node is busy or limits the rate.
//
// The caller must close the stream. It has only whole lines, and it ends with io.EOF only if every
// line got its response. After any other error, which may be a *ProblemError, the remaining lines
// have not been verified. No response has Aborted. Decode the lines with
// strictjson.UnmarshalResponse or encoding/json, because a later node may add members.
func (c *Client) VerifyBatch(ctx context.Context, defaults verdict.Request, lines io.Reader) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	responses, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) }) // lines may block for ever
	b := &batch{
		client: c,
		path:   "/v1/verify/batch?" + api.VerifyURLQuery(defaults),
		to:     verifyTarget(defaults),
		out:    out,
	}
	go func() { _ = out.CloseWithError(b.run(ctx, lines)) }()
	stream := batchStream{bufio.NewReaderSize(responses, 64<<10), cancel}
	if _, err := stream.Peek(1); err != nil && err != io.EOF {
		cancel()
		return nil, err
	}

	return stream, nil
}

type batchStream struct {
	*bufio.Reader
	cancel context.CancelFunc
}

func (s batchStream) Close() error {
	s.cancel()
	return nil
}

// A batch is one call of VerifyBatch.
type batch struct {
	client   *Client
	path     string
	to       target
	out      io.Writer
	answered uint64  // lines
	open     []*line // of the current part, from the first whose response has not been written
	begun    bool    // the last address accepted the request, so its error has cut the batch off
}

// run sends the whole lines that have arrived, as one request each time. So a slow producer gets
// its responses at once.
func (b *batch) run(ctx context.Context, lines io.Reader) error {
	parts := bufio.NewScanner(lines)
	parts.Buffer(make([]byte, partBytes), maxBatchLine)
	parts.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n := bytes.LastIndexByte(data, '\n') + 1
		if atEOF && parts.Err() == nil {
			n = len(data) // the last line needs no newline, unless an error has cut it
		}

		if n == 0 {
			return 0, nil, nil
		}

		return n, data[:n], nil
	})

	for parts.Scan() {
		if err := b.send(ctx, parts.Bytes()); err != nil {
			return err
		}
	}

	if err := parts.Err(); err != nil {
		return fmt.Errorf("reading line %d: %w", b.answered+1, err)
	}

	return nil
}

// A line is a credential of the part that is being sent.
type line struct {
	text     []byte
	response []byte  // after the line's number; nil if there is none yet
	quality  quality // of response
	final    bool    // no other address will be asked
}

// send sends one part and copies its responses, numbered as lines of the whole batch. It repeats
// the request while the node asks for that, so that a long batch survives a short overload.
func (b *batch) send(ctx context.Context, part []byte) error {
	for text := range bytes.Lines(part) {
		b.open = append(b.open, &line{text: text})
	}

	r := request{path: b.path, contentType: api.NDJSONMediaType, timeout: noTimeout, to: b.to, again: harmless}
	for start := time.Now(); ; {
		err := b.client.do(ctx, r, func(ctx context.Context, a *address) error { return b.sendTo(ctx, a, r) })
		if err := b.flush(true); err != nil || len(b.open) == 0 {
			return err
		}

		if b.begun ||
			(!IsBusy(err) && statusOf(err) != http.StatusTooManyRequests) ||
			time.Since(start) >= busyTimeout {
			return err
		}

		select {
		case <-time.After(time.Second): // the node's Retry-After
		case <-ctx.Done():
			return err
		}
	}
}

// sendTo sends the lines that have no final response to one address.
func (b *batch) sendTo(ctx context.Context, a *address, r request) error {
	asked := slices.DeleteFunc(slices.Clone(b.open), func(l *line) bool { return l.final })
	var part []byte
	for _, l := range asked {
		part = append(part, l.text...)
	}

	r.body = bytes.NewReader(part)
	body, err := b.client.open(ctx, a, r)
	b.begun = err == nil
	if err != nil {
		return err
	}

	defer body.Close()

	in := bufio.NewReaderSize(body, 64<<10)
	var outcome error // errLacking if any line lacks data, or else errNotFresh if any is not final
	for n, l := range asked {
		response, err := readResponse(in)
		if err != nil {
			return fmt.Errorf("reading the response of %s: %w", a.base, err)
		}

		rest, ok := cutNumber(response, n+1)
		if !ok {
			return fmt.Errorf("calling %s: %w: no response to line %d", a.base, ErrResponse, b.answered+1)
		}

		if cause := aborted(response); cause != nil {
			return cause
		}

		q := lineQuality(response)
		if q.replaces(l.quality) {
			l.response = rest
			l.quality = q
			l.final = b.client.book.single() || q.final()
		}

		err = b.client.book.weigh(a, q)
		if outcome == nil || q.grade == lacking {
			outcome = err
		}

		if err := b.flush(false); err != nil {
			return err
		}
	}

	_, _ = in.Peek(1) // the end of the body frees the connection for the next part
	return outcome
}

// cutNumber returns the other members of a response, with the closing brace and the newline. ok is
// false unless it has this line number.
func cutNumber(response []byte, number int) (rest []byte, ok bool) {
	if rest, ok = bytes.CutPrefix(response, fmt.Appendf(nil, `{"line":%d,`, number)); ok { // as this release writes it
		return rest, true
	}

	v, err := strictjson.ReadValue(response)
	i := slices.IndexFunc(v.Members, func(m strictjson.Member) bool {
		return m.Name == "line" && m.Value.Kind == strictjson.Number && m.Value.Text == strconv.Itoa(number)
	})
	if err != nil || i < 0 || len(v.Members) == 1 {
		return nil, false
	}

	v.Members = slices.Delete(v.Members, i, i+1)
	return append(v.AppendTo(nil)[1:], '\n'), true
}

// flush writes the responses that are next in order: the final ones, or all that there are.
func (b *batch) flush(all bool) error {
	for ; len(b.open) > 0 && b.open[0].response != nil && (all || b.open[0].final); b.open = b.open[1:] {
		if _, err := fmt.Fprintf(b.out, `{"line":%d,%s`, b.answered+1, b.open[0].response); err != nil {
			return err
		}

		b.answered++
	}

	return nil
}

// lineQuality is verdictQuality for a response. It parses only those that have a reason or are not
// fresh.
func lineQuality(response []byte) quality {
	var r api.LineResponse
	plain := !bytes.Contains(response, []byte(`"advice"`)) && !bytes.Contains(response, []byte(`"notFresh"`))
	if plain || strictjson.UnmarshalResponse(response, &r) != nil {
		return verdictQuality(nil)
	}

	return verdictQuality(r.Verdict)
}

// readResponse returns the next line with its newline. The end of the stream is io.ErrUnexpectedEOF.
func readResponse(in *bufio.Reader) (line []byte, _ error) {
	for len(line) < maxBatchLine {
		piece, err := in.ReadSlice('\n')
		line = append(line, piece...)
		if err == io.EOF {
			return nil, io.ErrUnexpectedEOF
		} else if err != bufio.ErrBufferFull {
			return line, err
		}
	}

	return nil, bufio.ErrTooLong
}

// aborted returns the cause if a response ends its batch, and nil otherwise.
func aborted(response []byte) error {
	var r api.LineResponse
	if !bytes.Contains(response, []byte(`"aborted"`)) ||
		strictjson.UnmarshalResponse(response, &r) != nil ||
		!r.Aborted ||
		r.Error == nil {
		return nil
	}

	return &ProblemError{*r.Error}
}
