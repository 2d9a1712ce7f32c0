// Package bulk sends changes of status that stand in a file, however many, and keeps a receipt by which a run that was cut
// off goes on where it was.
//
// It promises that a file is read to its end, and refused with the lines that are wrong or contradict each other, before anything of it is
// sent; that events are sent in the order in which they take effect, whatever the order of the lines; that no event is sent twice, wherever a
// run is cut; and that a receipt is never used for another file or another authority. It knows no network: its caller sends.
package bulk

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// MaxLineBytes is the longest line of a file.
const MaxLineBytes = 8 << 10

// maxNamed is how many wrong lines an error names.
const maxNamed = 20

// A Format is how rows are written.
type Format string

// The formats: comma-separated values (RFC 4180, no line breaks within a field) under a line of column names, or one JSON
// object a line, as the HTTP interface takes events.
const (
	CSV    Format = "csv"
	NDJSON Format = "ndjson"
)

// FormatOf tells the format by a file's name.
func FormatOf(file string) (Format, error) {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".csv":
		return CSV, nil
	case ".ndjson", ".jsonl":
		return NDJSON, nil
	}
	return "", fmt.Errorf("%s: want a name that ends in .csv, .ndjson or .jsonl", file)
}

// columns are what a CSV file may have; each is a member of httpapi.Event.
var columns = []string{"kind", "handle", "identifier", "subject", "status", "reason", "sourceCode", "effective", "expires"}

// A Row is one event of a file. Where In has an identifier, Subject only stands for it within the file, until a Sender has told
// the right one.
type Row struct {
	Line int
	In   httpapi.Event
	statuslog.Event
}

func (f *form) readHeader(text []byte) error {
	text, err := f.decoded(text)
	if err != nil {
		return err
	}
	header, err := fields(text)
	if err != nil {
		return err
	}
	for i, name := range header {
		if !slices.Contains(columns, name) {
			return fmt.Errorf("column %d has an unknown name; the first line names the columns, out of %s", i+1, strings.Join(columns, ", "))
		}
		if slices.Contains(header[:i], name) {
			return fmt.Errorf("column %s stands twice", name)
		}
	}
	named := slices.ContainsFunc(header, func(name string) bool { return name == "handle" || name == "identifier" || name == "subject" })
	if !named || !slices.Contains(header, "status") {
		return errors.New("a column is missing: want status, and handle, identifier or subject")
	}
	f.header = header
	return nil
}

// fields reads one line of comma-separated values.
func fields(text []byte) ([]string, error) {
	r := csv.NewReader(bytes.NewReader(text))
	record, err := r.Read()
	var syntax *csv.ParseError
	switch {
	case errors.Is(err, io.EOF):
		return nil, nil
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("column %d: %w", syntax.Column, syntax.Err)
	}
	return record, err
}

// errBlank is returned for a row of CSV without a value, as spreadsheets write below their last one.
var errBlank = errors.New("the line is empty")

// row reads the event of one line.
func (f *form) row(text []byte) (row Row, err error) {
	if text, err = f.decoded(text); err != nil {
		return Row{}, err
	}
	if f.format == CSV {
		row.In, err = readCSV(text, f.header)
	} else {
		row.In, err = httpapi.ReadEvent(text)
	}
	if err != nil {
		return Row{}, err
	}
	if row.In.Effective == nil {
		row.In.Effective = new(f.at)
	}
	if row.Event, err = row.In.ReadWith(standIn); err != nil {
		return Row{}, err
	}
	if row.Subject.IsZero() {
		return Row{}, errors.New("the subject is all zeros")
	}
	if err := row.CheckNew(); err != nil {
		return Row{}, err
	}
	if len(row.Reason) > statuslog.MaxReasonBytes || len(row.SourceCode) > statuslog.MaxSourceCodeBytes {
		return Row{}, fmt.Errorf("reason and sourceCode: want at most %d and %d bytes", statuslog.MaxReasonBytes, statuslog.MaxSourceCodeBytes)
	}
	return row, nil
}

// standIn returns what stands for a credential that has an identifier only while a file is read.
func standIn(identifier string) (trust.Subject, error) {
	if err := statuslog.CheckIdentifier(identifier); err != nil {
		return trust.Subject{}, err
	}
	return statuslog.IdentifierSubject(nil, identifier), nil
}

func readCSV(text []byte, header []string) (in httpapi.Event, err error) {
	record, err := fields(text)
	if err != nil {
		return in, err
	}
	if !slices.ContainsFunc(record, func(value string) bool { return value != "" }) {
		return in, errBlank
	}
	if len(record) != len(header) {
		return in, fmt.Errorf("%d fields, want %d", len(record), len(header))
	}
	for i, name := range header {
		value := record[i]
		if value == "" {
			continue
		}
		switch name {
		case "kind":
			in.Kind = value
		case "handle":
			in.Handle = value
		case "identifier":
			if exponent.MatchString(value) {
				return in, errors.New("identifier: " + lostDigits)
			}
			in.Identifier = value
		case "subject":
			in.Subject = new(trust.Subject)
			if in.Subject.UnmarshalText([]byte(value)) != nil {
				return in, errors.New("subject: want 64 lower-case hexadecimal digits")
			}
		case "status":
			in.Status = value
		case "reason":
			in.Reason = value
		case "sourceCode":
			in.SourceCode = value
		case "effective":
			in.Effective = new(trust.Time)
			*in.Effective, err = parseTime(value)
		case "expires":
			in.Expires, err = parseTime(value)
		}
		if err != nil {
			return in, fmt.Errorf("%s: want a time with its zone, such as 2026-01-31T08:00:00+08:00 or 2026-01-31T00:00:00Z", name)
		}
	}
	return in, nil
}

// parseTime reads a moment in RFC 3339 with any offset from UTC; a fraction of a second is dropped.
func parseTime(value string) (trust.Time, error) {
	if t, err := trust.ParseTime(value); err == nil {
		return t, nil
	}
	t, err := time.Parse(time.RFC3339, value)
	if err != nil {
		return 0, err
	}
	return trust.ParseTime(trust.TimeOf(t).String())
}

// exponent matches a long number as spreadsheets show it.
var exponent = regexp.MustCompile(`^[0-9]+([.,][0-9]+)?[eE]\+[0-9]+$`)

const lostDigits = "a spreadsheet took this for a number and lost its digits; set the column to text before the identifiers are put in, and write the file anew"

// rounded reports whether an identifier looks like a number of which a spreadsheet kept 15 digits. One in a thousand does by chance.
func rounded(identifier string) (long, zeros bool) {
	const kept = 15
	if len(identifier) < kept+3 || strings.Trim(identifier, "0123456789") != "" {
		return false, false
	}
	return true, strings.Trim(identifier[kept:], "0") == ""
}
