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
	// batchChunkBytes is the usual size limit of one request of a batch. Behind a proxy, the node
	// reads each request in full.
	batchChunkBytes = 512 << 10
	// maxBatchLineBytes limits the length of a line in either direction. The node does not skip a
	// line that is longer than this.
	maxBatchLineBytes = 8 << 20
)

// VerifyBatch sends one credential per line and returns a stream with one api.LineResponse per
// line. defaults applies to all lines. There may be any number of lines: it sends them in several
// requests, and waits while the node is busy or limits the rate.
//
// The caller must close the stream. It has only whole lines, and it ends with io.EOF only if every
// line got its response. After any other error, which may be a *ProblemError, the remaining lines
// have not been verified. Aborted is never set in a response. Decode the lines with
// strictjson.UnmarshalResponse or encoding/json, because a newer node may add fields.
func (c *Client) VerifyBatch(ctx context.Context, defaults verdict.Request, lines io.Reader) (io.ReadCloser, error) {
	return c.VerifyBatchAs(ctx, "", defaults, lines)
}

// VerifyBatchAs is like VerifyBatch, but token identifies the requester in the usage records. A
// batch with a token is sent only to nodes, not to mirrors.
func (c *Client) VerifyBatchAs(
	ctx context.Context,
	token string,
	defaults verdict.Request,
	lines io.Reader,
) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	responses, out := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) }) // reading lines may block forever
	b := &batchVerification{
		client: c,
		token:  token,
		path:   "/v1/verify/batch?" + api.VerifyURLQuery(defaults),
		target: verifyTarget(defaults),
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

// A batchVerification is one call of VerifyBatch.
type batchVerification struct {
	client               *Client
	token                string
	path                 string
	target               requestTarget
	out                  io.Writer
	writtenResponseCount uint64
	// pendingLines holds the lines of the current chunk, starting with the first whose response has
	// not been written.
	pendingLines       []*batchLine
	wasRequestAccepted bool // the last address accepted the request, so its error has cut the batch off
}

// run repeatedly sends all complete lines that have arrived as one request, so that a slow producer
// gets its responses immediately.
func (b *batchVerification) run(ctx context.Context, lines io.Reader) error {
	chunkScanner := bufio.NewScanner(lines)
	chunkScanner.Buffer(make([]byte, batchChunkBytes), maxBatchLineBytes)
	chunkScanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n := bytes.LastIndexByte(data, '\n') + 1
		if atEOF && chunkScanner.Err() == nil {
			n = len(data) // the last line needs no newline, unless an error has cut it
		}

		if n == 0 {
			return 0, nil, nil
		}

		return n, data[:n], nil
	})

	for chunkScanner.Scan() {
		if err := b.sendChunk(ctx, chunkScanner.Bytes()); err != nil {
			return err
		}
	}

	if err := chunkScanner.Err(); err != nil {
		return fmt.Errorf("reading line %d: %w", b.writtenResponseCount+1, err)
	}

	return nil
}

// A batchLine is a credential of the chunk that is being sent.
type batchLine struct {
	text         []byte
	responseTail []byte // the part after the line number; nil if there is no response yet
	quality      responseQuality
	isFinal      bool // no other address will be asked
}

// sendChunk sends one chunk and copies its responses, numbered as lines of the whole batch. It
// repeats the request while the node asks for that, so that a long batch survives a short overload.
func (b *batchVerification) sendChunk(ctx context.Context, chunk []byte) error {
	for text := range bytes.Lines(chunk) {
		b.pendingLines = append(b.pendingLines, &batchLine{text: text})
	}

	r := request{
		path:          b.path,
		token:         b.token,
		contentType:   api.NDJSONMediaType,
		isLongRunning: true,
		target:        b.target,
		retry:         retryReadOnly,
	}
	for start := time.Now(); ; {
		err := b.client.doWithFailover(
			ctx,
			r,
			func(ctx context.Context, ep *endpoint) error { return b.sendPendingLines(ctx, ep, r) },
		)
		if err := b.flushResponses(true); err != nil || len(b.pendingLines) == 0 {
			return err
		}

		isOverloaded := IsBusy(err) || statusOf(err) == http.StatusTooManyRequests
		if b.wasRequestAccepted || !isOverloaded || time.Since(start) >= busyTimeout {
			return err
		}

		select {
		case <-time.After(time.Second): // the node's Retry-After
		case <-ctx.Done():
			return err
		}
	}
}

// sendPendingLines sends the lines that have no final response to one address.
func (b *batchVerification) sendPendingLines(ctx context.Context, ep *endpoint, r request) error {
	sentLines := slices.DeleteFunc(slices.Clone(b.pendingLines), func(l *batchLine) bool { return l.isFinal })
	var requestBody []byte
	for _, l := range sentLines {
		requestBody = append(requestBody, l.text...)
	}

	r.body = bytes.NewReader(requestBody)
	body, err := b.client.openResponse(ctx, ep, r)
	b.wasRequestAccepted = err == nil
	if err != nil {
		return err
	}

	defer body.Close()

	reader := bufio.NewReaderSize(body, 64<<10)
	// qualityErr is errMissingData if data was missing for any line, or else errNotFresh if any
	// response is not final.
	var qualityErr error
	for i, line := range sentLines {
		response, err := readResponseLine(reader)
		if err != nil {
			return fmt.Errorf("reading the response of %s: %w", ep.baseURL, err)
		}

		responseTail, ok := cutLineNumber(response, i+1)
		if !ok {
			return fmt.Errorf("calling %s: %w: no response to line %d",
				ep.baseURL, ErrUnexpectedResponse, b.writtenResponseCount+1)
		}

		if cause := abortCause(response); cause != nil {
			return cause
		}

		q := lineQuality(response)
		if q.shouldReplace(line.quality) {
			line.responseTail = responseTail
			line.quality = q
			line.isFinal = b.client.pool.hasOneEndpoint() || q.isFinal()
		}

		err = b.client.pool.recordQuality(ep, q)
		if qualityErr == nil || q.grade == gradeMissingData {
			qualityErr = err
		}

		if err := b.flushResponses(false); err != nil {
			return err
		}
	}

	_, _ = reader.Peek(1) // the end of the body frees the connection for the next chunk
	return qualityErr
}

// cutLineNumber returns the members of a response other than the line number, with the closing
// brace and the newline. ok is false unless the response has the given line number.
func cutLineNumber(response []byte, number int) (rest []byte, ok bool) {
	// fast path for the form that this release writes
	if rest, ok = bytes.CutPrefix(response, fmt.Appendf(nil, `{"line":%d,`, number)); ok {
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

// flushResponses writes the responses that are next in order. It stops at the first response that
// is not final, unless includeNonFinal is set.
func (b *batchVerification) flushResponses(includeNonFinal bool) error {
	for ; len(b.pendingLines) > 0; b.pendingLines = b.pendingLines[1:] {
		next := b.pendingLines[0]
		if next.responseTail == nil || (!includeNonFinal && !next.isFinal) {
			break
		}

		if _, err := fmt.Fprintf(b.out, `{"line":%d,%s`, b.writtenResponseCount+1, next.responseTail); err != nil {
			return err
		}

		b.writtenResponseCount++
	}

	return nil
}

// lineQuality is verdictQuality for a response. It parses only those that have a reason or are not
// fresh.
func lineQuality(response []byte) responseQuality {
	var r api.LineResponse
	isFreshWithoutAdvice := !bytes.Contains(response, []byte(`"advice"`)) &&
		!bytes.Contains(response, []byte(`"notFresh"`))
	if isFreshWithoutAdvice || strictjson.UnmarshalResponse(response, &r) != nil {
		return verdictQuality(nil)
	}

	return verdictQuality(r.Verdict)
}

// readResponseLine returns the next line with its newline. The end of the stream is
// io.ErrUnexpectedEOF.
func readResponseLine(reader *bufio.Reader) (line []byte, _ error) {
	for len(line) < maxBatchLineBytes {
		fragment, err := reader.ReadSlice('\n')
		line = append(line, fragment...)
		if err == io.EOF {
			return nil, io.ErrUnexpectedEOF
		} else if err != bufio.ErrBufferFull {
			return line, err
		}
	}

	return nil, bufio.ErrTooLong
}

// abortCause returns the cause if a response ends its batch, and nil otherwise.
func abortCause(response []byte) error {
	var r api.LineResponse
	if !bytes.Contains(response, []byte(`"aborted"`)) ||
		strictjson.UnmarshalResponse(response, &r) != nil ||
		!r.Aborted ||
		r.Error == nil {
		return nil
	}

	return &ProblemError{*r.Error}
}
