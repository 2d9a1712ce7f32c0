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
	Admit(ctx context.Context, lineCount int) error
	// Handle appends the responses to lines, in order. It is called concurrently.
	Handle(ctx context.Context, lines []Line, out []byte) []byte
	// AppendAbortResponse appends a final response, which reports that err prevented the handling
	// of line lineNumber and all later lines.
	AppendAbortResponse(lineNumber uint64, err error, out []byte) []byte
}

// Process reads lines from in and writes one response per line to out. If reading fails, a line
// does not end or ctx is done, the last response gives the cause. The caller must ensure that reads
// from in return soon after ctx is done.
//
// Process waits for all its goroutines. It returns an error only if writing to out fails.
func Process(ctx context.Context, in io.Reader, out io.Writer, handler Handler) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// the final response may need an extra chunk
	freeChunkCh := make(chan *chunk, maxChunks+1)
	filledChunkCh := make(chan *chunk, maxChunks)
	for range maxChunks {
		freeChunkCh <- nil // allocated on demand: most streams need one
	}

	writeErrCh := make(chan error, 1)
	go func() { writeErrCh <- writeResponses(out, filledChunkCh, freeChunkCh, cancel) }()

	r := lineReader{input: bufio.NewReaderSize(in, readBufferSize)}

	// The loop declares endErr, so each chunk's goroutine reads its own copy.
	for endErr := error(nil); endErr == nil; {
		var c *chunk
		select {
		case c = <-freeChunkCh:
		case <-ctx.Done(): // the final response does not wait for a free chunk
		}

		if c == nil {
			c = &chunk{done: make(chan struct{}, 1)}
		}

		c.reset()
		endErr = readChunk(ctx, &r, c, handler)
		go func() {
			if len(c.lineEnds) > 0 {
				c.splitLines()
				c.responses = handler.Handle(ctx, c.lines, c.responses)
			}

			if endErr != nil && endErr != io.EOF {
				c.responses = handler.AppendAbortResponse(
					c.firstLineNumber+uint64(len(c.lineEnds)),
					endErr,
					c.responses,
				)
			}

			c.done <- struct{}{}
		}()

		filledChunkCh <- c
	}

	close(filledChunkCh)
	return <-writeErrCh
}

// readChunk reads a chunk and waits for its admission. It discards lines that are not admitted.
func readChunk(ctx context.Context, r *lineReader, c *chunk, handler Handler) error {
	if ctx.Err() != nil {
		c.firstLineNumber = r.linesRead + 1
		return context.Cause(ctx)
	}

	endErr := r.fillChunk(c)
	if len(c.lineEnds) == 0 {
		return endErr
	}

	if err := handler.Admit(ctx, len(c.lineEnds)); err != nil {
		c.lineEnds = c.lineEnds[:0]
		return err
	}

	return endErr
}

// writeResponses writes the responses in order. After an error it calls cancel, which stops
// reading, and drains the remaining chunks.
func writeResponses(
	out io.Writer,
	filledChunkCh <-chan *chunk,
	freeChunkCh chan<- *chunk,
	cancel context.CancelCauseFunc,
) (err error) {
	for c := range filledChunkCh {
		<-c.done
		if err == nil && len(c.responses) > 0 {
			if _, err = out.Write(c.responses); err != nil {
				cancel(err)
			}
		}

		freeChunkCh <- c
	}

	return err
}
