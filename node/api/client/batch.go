package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// partBytes is the usual limit of one request of a batch. Behind a proxy the node reads a request whole, within ten seconds.
	partBytes = 512 << 10
	// maxBatchLine limits a line in either direction, in bytes. The node skips no longer one.
	maxBatchLine = 8 << 20
)

// VerifyBatch sends one credential per line and returns a stream with one api.LineResponse per line. defaults applies to all lines.
// There may be any number of lines: it sends them in several requests, and waits while the node is busy or limits the rate.
//
// The caller must close the stream. It has only whole lines, and it ends with io.EOF only if every line got its response. After any other
// error, which may be a *ProblemError, the remaining lines have not been verified. No response has CutOff.
func (c *Client) VerifyBatch(ctx context.Context, defaults verdict.Request, lines io.Reader) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	responses, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) }) // lines may block for ever
	b := &batch{client: c, path: "/v1/verify/batch?" + api.VerifyQuery(defaults), out: out}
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
	out      io.Writer
	answered uint64 // lines
}

// run sends the whole lines that have arrived, as one request each time. So a slow producer gets its responses at once.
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
		if err := b.send(ctx, bytes.Clone(parts.Bytes())); err != nil { // the transport may read a body after it has returned
			return err
		}
	}
	if err := parts.Err(); err != nil {
		return fmt.Errorf("reading line %d: %w", b.answered+1, err)
	}
	return nil
}

// send sends one part and copies its responses, numbered as lines of the whole batch.
func (b *batch) send(ctx context.Context, part []byte) error {
	body, err := b.open(ctx, part)
	if err != nil {
		return err
	}
	defer body.Close()
	in := bufio.NewReaderSize(body, 64<<10)
	for n := range bytes.Count(part[:len(part)-1], []byte("\n")) + 1 {
		response, err := readResponse(in)
		if err != nil {
			return fmt.Errorf("reading the response of %s: %w", b.client.base, err)
		}
		rest, ok := bytes.CutPrefix(response, fmt.Appendf(nil, `{"line":%d,`, n+1))
		if !ok {
			return fmt.Errorf("calling %s: %w: no response to line %d", b.client.base, ErrResponse, b.answered+1)
		}
		if cause := cutOff(response); cause != nil {
			return cause
		}
		if _, err := fmt.Fprintf(b.out, `{"line":%d,%s`, b.answered+1, rest); err != nil {
			return err
		}
		b.answered++
	}
	_, _ = in.Peek(1) // the end of the body frees the connection for the next part
	return nil
}

// open posts a part. It repeats the request while the node asks for that, so that a long batch survives a short overload.
func (b *batch) open(ctx context.Context, part []byte) (io.ReadCloser, error) {
	for start := time.Now(); ; {
		body, err := b.client.open(ctx, request{path: b.path, contentType: api.LinesType, body: bytes.NewReader(part), timeout: noTimeout})
		p, refused := errors.AsType[*ProblemError](err)
		if !refused || !IsBusy(err) && p.Status != http.StatusTooManyRequests || time.Since(start) >= busyPatience {
			return body, err
		}
		select {
		case <-time.After(time.Second): // the node's Retry-After
		case <-ctx.Done():
			return nil, err
		}
	}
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

// cutOff returns the cause if a response ends its batch, and nil otherwise.
func cutOff(response []byte) error {
	var r api.LineResponse
	if !bytes.Contains(response, []byte(`"cutOff"`)) || strictjson.Unmarshal(response, &r) != nil || !r.CutOff || r.Error == nil {
		return nil
	}
	return &ProblemError{*r.Error}
}
