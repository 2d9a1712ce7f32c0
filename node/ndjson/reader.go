package ndjson

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/hutong-project/hutong/trust/credential/sdjwt"
)

// Limits of what comes in.
const (
	// Together is how many lines are judged together at most.
	MaxChunkLines = 64
	// MaxLine is the longest line that is read, in bytes: an SD-JWT of the largest size with what is asked about it.
	MaxLine = sdjwt.MaxSize + 8<<10
	// MaxSkipped is how much of a line that is too long is passed over to reach the next one: as much as the largest file has
	// that may be asked about alone. Whoever sends more has no line to follow.
	MaxSkipped = 8 << 20

	enough = 64 << 10 // bytes after which a part takes no further line
	room   = 64 << 10 // of the buffer that is read into
)

// ErrEndless is returned for a line that does not end within MaxSkipped bytes.
var ErrEndless = errors.New("a line does not end")

// A Line is one line without its end.
type Line struct {
	Number  uint64 // from 1
	Text    []byte // good until the Judge returns
	TooLong bool   // it had more than MaxLine bytes; Text is empty
}

// A part is lines that are judged together, and their answers.
type part struct {
	data    []byte // the lines' bytes, one after the other
	ends    []int  // of each line in data
	tooLong [MaxChunkLines]bool
	first   uint64 // number of the first line

	lines   []Line
	answers []byte
	judged  chan struct{} // holds a token once answers is complete
}

func (p *part) reset() {
	p.data, p.ends, p.lines, p.answers = keep(p.data), p.ends[:0], p.lines[:0], keep(p.answers)
	clear(p.tooLong[:])
}

// keep empties b for the next use. A rare large one is not held on to.
func keep(b []byte) []byte {
	if cap(b) > 8*enough {
		return nil
	}
	return b[:0]
}

// split makes the lines of what was read.
func (p *part) split() {
	start := 0
	for i, end := range p.ends {
		p.lines = append(p.lines, Line{Number: p.first + uint64(i), Text: p.data[start:end:end], TooLong: p.tooLong[i]})
		start = end
	}
}

// A reader takes lines out of a stream.
type reader struct {
	in   *bufio.Reader
	read uint64 // lines
}

// fill reads the next lines into p: one, for which it waits, and those that have arrived with it. An error says why no
// further line comes; io.EOF is the proper end. p may hold lines all the same.
func (r *reader) fill(p *part) error {
	p.first = r.read + 1
	for len(p.ends) < MaxChunkLines && len(p.data) < enough && (len(p.ends) == 0 || r.arrived()) {
		if err := r.line(p); err != nil {
			return err
		}
	}
	return nil
}

// arrived reports whether the next line can be read without waiting.
func (r *reader) arrived() bool {
	held, _ := r.in.Peek(r.in.Buffered()) // what is buffered can be peeked at
	return bytes.IndexByte(held, '\n') >= 0
}

// line reads one line into p. The last one needs no line feed, but the stream must have ended properly: of one that broke off,
// half a line is no line.
func (r *reader) line(p *part) error {
	start, skipped, tooLong := len(p.data), 0, false
	for {
		piece, err := r.in.ReadSlice('\n')
		if tooLong {
			skipped += len(piece)
		} else {
			p.data = append(p.data, piece...)
			if tooLong = len(p.data)-start > MaxLine+2; tooLong { // the line's end counts for nothing
				skipped, p.data = len(p.data)-start, p.data[:start]
			}
		}
		switch {
		case err == nil:
		case errors.Is(err, bufio.ErrBufferFull):
			if skipped > MaxSkipped {
				return ErrEndless
			}
			continue
		case err != io.EOF || len(p.data) == start && !tooLong:
			p.data = p.data[:start]
			return err
		}
		text := bytes.TrimSuffix(bytes.TrimSuffix(p.data[start:], []byte("\n")), []byte("\r"))
		if len(text) > MaxLine {
			text, tooLong = nil, true
		}
		p.data = p.data[:start+len(text)]
		p.tooLong[len(p.ends)] = tooLong
		p.ends = append(p.ends, len(p.data))
		r.read++
		return err // io.EOF after the last line
	}
}
