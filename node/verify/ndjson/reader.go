package ndjson

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// Limits of the input.
const (
	// MaxChunkLines is the maximum number of lines handled together.
	MaxChunkLines = 64
	// MaxLineBytes is the size limit of a line in bytes: the longest code with every byte escaped
	// in JSON, plus its parameters.
	MaxLineBytes = 64 << 10
	// MaxSkippedBytes is the number of bytes of an oversized line that are skipped to find the next
	// line.
	MaxSkippedBytes = 8 << 20

	targetChunkBytes = 64 << 10 // a chunk of this size accepts no more lines
	readBufferSize   = 64 << 10
)

// ErrUnterminatedLine is returned for a line that does not end within MaxSkippedBytes bytes.
var ErrUnterminatedLine = errors.New("unterminated line")

// A Line is one line without its terminator.
type Line struct {
	Number  uint64 // starts at 1
	Text    []byte // valid until Handle returns
	TooLong bool   // the line exceeded MaxLineBytes; Text is empty
}

// A chunk is a group of lines that are handled together, and their responses.
type chunk struct {
	data            []byte // the concatenated lines
	lineEnds        []int  // the end offset of each line in data
	tooLong         [MaxChunkLines]bool
	firstLineNumber uint64

	lines     []Line
	responses []byte
	done      chan struct{} // receives a value once responses is complete
}

func (c *chunk) reset() {
	c.data = resetBuffer(c.data)
	c.lineEnds = c.lineEnds[:0]
	c.lines = c.lines[:0]
	c.responses = resetBuffer(c.responses)
	clear(c.tooLong[:])
}

// resetBuffer empties b, or discards it if it is unusually large.
func resetBuffer(b []byte) []byte {
	if cap(b) > 8*targetChunkBytes {
		return nil
	}

	return b[:0]
}

// splitLines fills lines from data.
func (c *chunk) splitLines() {
	start := 0
	for i, end := range c.lineEnds {
		c.lines = append(
			c.lines,
			Line{Number: c.firstLineNumber + uint64(i), Text: c.data[start:end:end], TooLong: c.tooLong[i]},
		)
		start = end
	}
}

// A lineReader splits a stream into lines.
type lineReader struct {
	input     *bufio.Reader
	linesRead uint64
}

// fillChunk waits for one line and adds it to c, with any additional lines already buffered. An
// error, normally io.EOF, ends the stream; c may still contain lines.
func (r *lineReader) fillChunk(c *chunk) error {
	c.firstLineNumber = r.linesRead + 1
	for len(c.lineEnds) < MaxChunkLines && len(c.data) < targetChunkBytes {
		if len(c.lineEnds) > 0 && !r.hasBufferedLine() {
			break // the client may be waiting for these responses
		}

		if err := r.readLine(c); err != nil {
			return err
		}
	}

	return nil
}

// hasBufferedLine reports whether the next line can be read without waiting.
func (r *lineReader) hasBufferedLine() bool {
	buffered, _ := r.input.Peek(r.input.Buffered()) // cannot fail for buffered bytes
	return bytes.IndexByte(buffered, '\n') >= 0
}

// readLine reads one line into c. The last line needs no newline if the stream ends with io.EOF;
// after another error it is discarded.
func (r *lineReader) readLine(c *chunk) error {
	start := len(c.data)
	skippedBytes := 0
	tooLong := false
	for {
		fragment, err := r.input.ReadSlice('\n')
		if tooLong {
			skippedBytes += len(fragment)
		} else {
			c.data = append(c.data, fragment...)
			if len(c.data)-start > MaxLineBytes+len("\r\n") {
				tooLong = true
				skippedBytes = len(c.data) - start
				c.data = c.data[:start]
			}
		}

		hasData := len(c.data) > start || tooLong
		switch {
		case err == nil: // the line has its newline
		case err == io.EOF && hasData: // the last line needs no newline
		case errors.Is(err, bufio.ErrBufferFull):
			if skippedBytes > MaxSkippedBytes {
				return ErrUnterminatedLine
			}

			continue
		default:
			c.data = c.data[:start]
			return err
		}

		text := bytes.TrimSuffix(bytes.TrimSuffix(c.data[start:], []byte("\n")), []byte("\r"))
		if len(text) > MaxLineBytes {
			text = nil
			tooLong = true
		}

		c.data = c.data[:start+len(text)]
		c.tooLong[len(c.lineEnds)] = tooLong
		c.lineEnds = append(c.lineEnds, len(c.data))
		r.linesRead++
		return err // io.EOF after the last line
	}
}
