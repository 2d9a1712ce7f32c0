package bulk

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A File is a validated file of events. It keeps about 80 bytes per line and rereads the lines to send them. It is not safe for
// concurrent use.
type File struct {
	Digest   trust.Digest // SM3 of the file
	Events   int          // number of events to send
	Repeated int          // number of duplicate lines, which are skipped

	source io.ReaderAt
	parser rowParser
	order  []indexEntry
}

// A rowParser parses the lines of one file. at is the default effective time.
type rowParser struct {
	format Format
	gb     bool     // GB 18030, else UTF-8
	header []string // CSV column names
	at     trust.Time
}

// An indexEntry has the location of an event in the file and its sort keys.
type indexEntry struct {
	offset    int64
	effective trust.Time
	subject   trust.Subject
	line      int32
	size      uint16 // bytes of the line
	kind      statuslog.Kind
	status    statuslog.Status
	corrects  bool
}

// A LinesError lists the invalid lines of a file.
type LinesError struct {
	Count int
	First []string // the first maxReported errors, with line numbers
}

// Error returns a summary and one line per error.
func (e *LinesError) Error() string {
	text := fmt.Sprintf("%d invalid lines; nothing was sent\n%s", e.Count, strings.Join(e.First, "\n"))
	if e.Count > len(e.First) {
		text += fmt.Sprintf("\nand %d more", e.Count-len(e.First))
	}
	return text
}

func (e *LinesError) add(line int32, format string, args ...any) {
	if e.Count++; e.Count <= maxReported {
		e.First = append(e.First, fmt.Sprintf("line %d: ", line)+fmt.Sprintf(format, args...))
	}
}

// Open validates a whole file. at is the default effective time. Invalid or contradictory lines yield a *LinesError, which does not
// quote them.
func Open(source io.ReaderAt, format Format, at trust.Time) (*File, error) {
	f := &File{source: source, parser: rowParser{format: format, at: at}}
	if err := f.detectEncoding(); err != nil {
		return nil, err
	}
	var wrong LinesError
	if err := f.read(&wrong); err != nil {
		return nil, err
	}
	if wrong.Count == 0 {
		if err := f.arrange(&wrong); err != nil {
			return nil, err
		}
	}
	switch {
	case wrong.Count > 0:
		return nil, &wrong
	case len(f.order) == 0:
		return nil, errors.New("the file has no events")
	}
	f.Events = len(f.order)
	return f, nil
}

// lines calls each with every line's number (from 1), offset and text, without the line ending.
func (f *File) lines(r io.Reader, each func(line int32, offset int64, text []byte) error) error {
	var offset, next int64
	scan := bufio.NewScanner(r)
	scan.Buffer(nil, MaxLineBytes+2)
	scan.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		advance, token, err := bufio.ScanLines(data, atEOF)
		next += int64(advance)
		return advance, token, err
	})
	line := int32(0)
	for ; scan.Scan(); offset = next {
		if line == math.MaxInt32 {
			return fmt.Errorf("the file has more than %d lines", math.MaxInt32)
		}
		line++
		if err := each(line, offset, scan.Bytes()); err != nil {
			return err
		}
	}
	if errors.Is(scan.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d has more than %d bytes", line+1, MaxLineBytes)
	}
	return scan.Err()
}

func (f *File) whole() io.Reader { return io.NewSectionReader(f.source, 0, math.MaxInt64) }

// detectEncoding also computes the digest. It picks one encoding for the whole file, because a line of GB 18030 can be valid UTF-8.
func (f *File) detectEncoding() error {
	sum := sm3.New()
	err := f.lines(io.TeeReader(f.whole(), sum), func(_ int32, _ int64, text []byte) error {
		f.parser.gb = f.parser.gb || f.parser.format == CSV && !utf8.Valid(text)
		return nil
	})
	sum.Sum(f.Digest[:0])
	return err
}

var byteOrderMark = []byte("\xef\xbb\xbf")

func (f *File) read(wrong *LinesError) error {
	return f.lines(f.whole(), func(line int32, offset int64, text []byte) error {
		if line == 1 && bytes.HasPrefix(text, byteOrderMark) { // spreadsheets write one
			text, offset = text[len(byteOrderMark):], int64(len(byteOrderMark))
		}
		if f.parser.format == CSV && f.parser.header == nil {
			if err := f.parser.readHeader(text); err != nil {
				return fmt.Errorf("line %d: %w", line, err)
			}
			return nil
		}
		row, err := f.parser.row(text)
		switch {
		case errors.Is(err, errBlank):
			return nil
		case err != nil:
			wrong.add(line, "%v", err)
			return nil
		}
		f.order = append(f.order, indexEntry{
			offset: offset, size: uint16(len(text)), line: line,
			kind: row.Kind, subject: row.Subject, effective: row.Effective, status: row.Status, corrects: row.Corrects != nil,
		})
		return nil
	})
}

// arrange drops duplicates, reports contradictions and sorts the events by effective time.
func (f *File) arrange(wrong *LinesError) error {
	slices.SortFunc(f.order, func(a, b indexEntry) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), bytes.Compare(a.subject[:], b.subject[:]), cmp.Compare(a.effective, b.effective), cmp.Compare(a.line, b.line))
	})
	type fault struct {
		line, other int32
		final       bool
	}
	var faults []fault
	kept := f.order[:0]
	var ended *indexEntry // the first final event of the current subject
	for _, p := range f.order {
		last := len(kept) - 1
		same := last >= 0 && kept[last].kind == p.kind && kept[last].subject == p.subject
		if !same {
			ended = nil
		}
		if same && kept[last].effective == p.effective && !p.corrects && !kept[last].corrects {
			repeats, err := f.repeats(kept[last], p)
			if err != nil {
				return err
			}
			if repeats {
				f.Repeated++
				continue
			}
			faults = append(faults, fault{line: p.line, other: kept[last].line})
		} else if ended != nil && !p.status.Final() && !p.corrects {
			faults = append(faults, fault{line: p.line, other: ended.line, final: true})
		}
		if p.status.Final() && ended == nil {
			ended = &p
		}
		kept = append(kept, p)
	}
	slices.SortFunc(faults, func(a, b fault) int { return cmp.Compare(a.line, b.line) })
	for _, x := range faults {
		if x.final {
			wrong.add(x.line, "line %d gives this credential a final status, which only a correction can lift", x.other)
		} else {
			wrong.add(x.line, "it contradicts line %d: same credential and effective time", x.other)
		}
	}
	f.order = kept
	slices.SortFunc(f.order, func(a, b indexEntry) int {
		return cmp.Or(cmp.Compare(a.effective, b.effective), cmp.Compare(a.line, b.line))
	})
	return nil
}

func (f *File) repeats(a, b indexEntry) (bool, error) {
	if a.status != b.status {
		return false, nil
	}
	first, err := f.at(a)
	if err != nil {
		return false, err
	}
	second, err := f.at(b)
	return reflect.DeepEqual(first.Event, second.Event), err
}

// at rereads an event.
func (f *File) at(p indexEntry) (Row, error) {
	text := make([]byte, p.size)
	if _, err := f.source.ReadAt(text, p.offset); err != nil && !errors.Is(err, io.EOF) {
		return Row{}, err
	}
	row, err := f.parser.row(text)
	if err == nil && (row.Subject != p.subject || row.Effective != p.effective || row.Status != p.status) {
		err = errors.New("the line has changed")
	}
	if err != nil {
		return Row{}, fmt.Errorf("reading line %d again: %w", p.line, err)
	}
	row.Line = int(p.line)
	return row, nil
}

// decoded returns a line as UTF-8.
func (f *rowParser) decoded(text []byte) ([]byte, error) {
	if f.gb {
		r, _ := charset.Reader("GB18030", bytes.NewReader(text))
		utf, err := io.ReadAll(r)
		if err != nil || bytes.ContainsRune(utf, utf8.RuneError) {
			return nil, errors.New("this is neither UTF-8 nor GB 18030")
		}
		return utf, nil
	}
	return text, nil
}
