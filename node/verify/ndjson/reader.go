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
	// MaxLine is the size limit of a line in bytes: the longest code with every byte escaped in
	// JSON, plus its parameters.
	MaxLine = 64 << 10
	// MaxSkipped is the number of bytes of an oversized line that are skipped to find the next line.
	MaxSkipped = 8 << 20

	chunkBytes = 64 << 10 // a chunk of this size accepts no further line
	bufferSize = 64 << 10 // of the reader
)

// ErrEndless is returned for a line that does not end within MaxSkipped bytes.
var ErrEndless = errors.New("a line does not end")

// A Line is one line without its terminator.
type Line struct {
	Number  uint64 // from 1
	Text    []byte // valid until Handle returns
	TooLong bool   // it had more than MaxLine bytes; Text is empty
}

// A chunk is a group of lines that are handled together, and their responses.
type chunk struct {
	data    []byte // the concatenated lines
	ends    []int  // of each line in data
	tooLong [MaxChunkLines]bool
	first   uint64 // number of the first line

	lines     []Line
	responses []byte
	handled   chan struct{} // receives a value once responses is complete
}

func (p *chunk) reset() {
	p.data = reuse(p.data)
	p.ends = p.ends[:0]
	p.lines = p.lines[:0]
	p.responses = reuse(p.responses)
	clear(p.tooLong[:])
}

// reuse empties b, or discards it if it is unusually large.
func reuse(b []byte) []byte {
	if cap(b) > 8*chunkBytes {
		return nil
	}

	return b[:0]
}

// split fills lines from data.
func (p *chunk) split() {
	start := 0
	for i, end := range p.ends {
		p.lines = append(p.lines, Line{Number: p.first + uint64(i), Text: p.data[start:end:end], TooLong: p.tooLong[i]})
		start = end
	}
}

// A reader splits a stream into lines.
type reader struct {
	in   *bufio.Reader
	read uint64 // lines
}

// fill waits for one line and adds it to p, with any further lines already buffered. An error,
// normally io.EOF, ends the stream; p may still contain lines.
func (r *reader) fill(p *chunk) error {
	p.first = r.read + 1
	for len(p.ends) < MaxChunkLines && len(p.data) < chunkBytes {
		if len(p.ends) > 0 && !r.arrived() {
			break // the client may be waiting for these responses
		}

		if err := r.line(p); err != nil {
			return err
		}
	}

	return nil
}

// arrived reports whether the next line can be read without waiting.
func (r *reader) arrived() bool {
	held, _ := r.in.Peek(r.in.Buffered()) // cannot fail for buffered bytes
	return bytes.IndexByte(held, '\n') >= 0
}

// line reads one line into p. The last line needs no newline if the stream ends with io.EOF; after
// another error it is discarded.
func (r *reader) line(p *chunk) error {
	start := len(p.data)
	skipped := 0
	tooLong := false
	for {
		piece, err := r.in.ReadSlice('\n')
		if tooLong {
			skipped += len(piece)
		} else {
			p.data = append(p.data, piece...)
			if len(p.data)-start > MaxLine+len("\r\n") {
				tooLong = true
				skipped = len(p.data) - start
				p.data = p.data[:start]
			}
		}

		hasBegun := len(p.data) > start || tooLong
		switch {
		case err == nil: // the line has its newline
		case err == io.EOF && hasBegun: // the last line needs none
		case errors.Is(err, bufio.ErrBufferFull):
			if skipped > MaxSkipped {
				return ErrEndless
			}

			continue
		default:
			p.data = p.data[:start]
			return err
		}

		text := bytes.TrimSuffix(bytes.TrimSuffix(p.data[start:], []byte("\n")), []byte("\r"))
		if len(text) > MaxLine {
			text = nil
			tooLong = true
		}

		p.data = p.data[:start+len(text)]
		p.tooLong[len(p.ends)] = tooLong
		p.ends = append(p.ends, len(p.data))
		r.read++
		return err // io.EOF after the last line
	}
}
