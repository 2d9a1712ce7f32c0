package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// MaxLineBytes is the size limit of a line. It leaves room for Excel's longest cell, which has 32,767
// characters.
const MaxLineBytes = 256 << 10

// ErrWorkbook is returned for a file in a spreadsheet program's own format: .xlsx, .xls or .et.
var ErrWorkbook = errors.New("the file is a workbook, not CSV; in the spreadsheet program, choose Save As and select the type CSV")

// A Line is one line of a file, without its line break.
type Line struct {
	Number        int // counted from 1
	Text          string
	IsUndecodable bool // the line is not in the file's encoding, so only the ASCII in Text is reliable
}

// A LineReader reads the lines of a file in UTF-8, GB 18030, or UTF-16 with a byte order mark. Its
// memory does not grow with the file. It is not safe for concurrent use.
type LineReader struct {
	content       io.ReaderAt
	hasBOM        bool
	isUTF16       bool
	hasCRLineEnds bool             // as in the type "CSV (Macintosh)"
	encoding      charset.Encoding // of the scanner's bytes
	lineCount     int

	scanner    *bufio.Scanner
	lineNumber int    // of the scanner's last line
	lookahead  []Line // scanned, but not yet returned
}

// NewLineReader reads content once to detect its encoding. It fails if content is a workbook, or has
// a line above MaxLineBytes.
func NewLineReader(content io.ReaderAt) (*LineReader, error) {
	start := make([]byte, 4<<10)
	n, err := content.ReadAt(start, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}

	start = start[:n]
	if bytes.HasPrefix(start, []byte("PK\x03\x04")) || bytes.HasPrefix(start, []byte("\xd0\xcf\x11\xe0")) {
		return nil, ErrWorkbook
	}

	startText := charset.DecodeBOM(start)
	isConverted := !bytes.HasSuffix(start, startText) // UTF-8 only loses its mark
	r := &LineReader{
		content:       content,
		hasBOM:        charset.HasBOM(start),
		isUTF16:       isConverted,
		hasCRLineEnds: bytes.Count(startText, []byte("\r")) > 1 && !bytes.Contains(startText, []byte("\n")),
	}
	if err := r.detectEncoding(); err != nil {
		return nil, err
	}

	r.rewind()
	return r, nil
}

func (r *LineReader) rewind() {
	r.scanner = bufio.NewScanner(charset.NewBOMReader(io.NewSectionReader(r.content, 0, math.MaxInt64)))
	r.scanner.Buffer(nil, MaxLineBytes+len("\r\n"))
	if r.hasCRLineEnds {
		r.scanner.Split(scanCRLines)
	}

	r.lineNumber = 0
	r.lookahead = nil
}

// scanCRLines is like bufio.ScanLines, but a carriage return also ends a line.
func scanCRLines(data []byte, atEOF bool) (advance int, line []byte, _ error) {
	if i := bytes.IndexAny(data, "\r\n"); i >= 0 {
		return i + 1, data[:i], nil
	}

	return bufio.ScanLines(data, atEOF)
}

// scanLine returns the bytes of the next line, or io.EOF.
func (r *LineReader) scanLine() ([]byte, error) {
	if r.scanner.Scan() {
		r.lineNumber++
		return r.scanner.Bytes(), nil
	}

	switch err := r.scanner.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, fmt.Errorf("line %d exceeds %d bytes", r.lineNumber+1, MaxLineBytes)
	case err != nil:
		return nil, err
	}

	return nil, io.EOF
}

// detectEncoding counts the lines, and chooses one encoding for all of them, because a line of
// GB 18030 can be valid UTF-8. A minority of invalid lines is ignored. Otherwise one cell that was
// truncated in the middle of a character would garble every row.
func (r *LineReader) detectEncoding() error {
	var allLines, validLines charset.Guesser
	var validCount, invalidCount int // lines that are not ASCII
	for r.rewind(); ; {
		line, err := r.scanLine()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}

		if bytes.ContainsFunc(line, isValueRune) {
			r.lineCount++
		}

		allLines.Add(line)
		if !utf8.Valid(line) {
			invalidCount++
		} else if utf8.RuneCount(line) < len(line) {
			validCount++
			validLines.Add(line)
		}
	}

	switch {
	case r.hasBOM:
		r.encoding = charset.UTF8
	case validCount > invalidCount:
		r.encoding = validLines.Encoding()
	default:
		r.encoding = allLines.Encoding()
	}

	return nil
}

// isValueRune reports whether c keeps a line from being blank. Spreadsheet programs append rows that
// have only separators, and the clients of databases underline the headings.
func isValueRune(c rune) bool {
	return !strings.ContainsRune(separators+"-+—－", c) && !unicode.IsSpace(c) && !unicode.Is(unicode.Cf, c)
}

// Count returns the number of lines in the file that are not blank.
func (r *LineReader) Count() int { return r.lineCount }

// Next returns the next line that is not blank, or io.EOF.
func (r *LineReader) Next() (Line, error) {
	line, err := r.Peek()
	if err == nil {
		r.discard(1)
	}

	return line, err
}

// Peek is like Next, but does not consume the line.
func (r *LineReader) Peek() (Line, error) {
	for {
		line, err := r.peekAt(0)
		if err != nil || strings.ContainsFunc(line.Text, isValueRune) {
			return line, err
		}

		r.discard(1)
	}
}

// peekAt returns the line after the next i lines, even if it is blank.
func (r *LineReader) peekAt(i int) (Line, error) {
	for len(r.lookahead) <= i {
		raw, err := r.scanLine()
		if err != nil {
			return Line{}, err
		}

		text, ok := r.encoding.Decode(raw)
		if !ok {
			text = string(raw)
		}

		if ok && r.lineNumber == 1 { // a converter may have encoded the mark in GB 18030
			text = string(charset.DecodeBOM([]byte(text)))
		}

		// The UTF-16 decoder replaces what it cannot read.
		hasReplacement := r.isUTF16 && strings.ContainsRune(text, utf8.RuneError)
		r.lookahead = append(r.lookahead, Line{Number: r.lineNumber, Text: text, IsUndecodable: !ok || hasReplacement})
	}

	return r.lookahead[i], nil
}

func (r *LineReader) discard(count int) {
	if count == len(r.lookahead) {
		r.lookahead = r.lookahead[:0] // keeps the capacity
	} else {
		r.lookahead = r.lookahead[count:]
	}
}
