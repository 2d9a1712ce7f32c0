// Package bulk sends a file of status changes of any size and keeps a receipt from which an interrupted run resumes.
//
// The whole file is validated before anything is sent. Events are sent in order of their effective time, and never twice. A receipt is
// bound to one file and one authority. The caller provides the network access.
package bulk

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/issuing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxLineBytes is the size limit of a line.
const MaxLineBytes = 8 << 10

// maxReported limits the lines that a LinesError lists.
const maxReported = 20

// A Format is the syntax of a file.
type Format string

// CSV is RFC 4180 with a header line and no line breaks in fields. NDJSON is one api.Event per line.
const (
	CSV    Format = "csv"
	NDJSON Format = "ndjson"
)

// FormatOf returns the format for a file name's extension.
func FormatOf(file string) (Format, error) {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".csv":
		return CSV, nil
	case ".ndjson", ".jsonl":
		return NDJSON, nil
	}
	return "", fmt.Errorf("%s: want a name that ends in .csv, .ndjson or .jsonl", file)
}

// columns are the allowed CSV columns. Each is a JSON field of api.Event.
var columns = []string{"kind", "handle", "identifier", "subject", "status", "reason", "sourceCode", "effective", "expires"}

// A Row is one event of a file. If In has an identifier, Subject is a placeholder until a Sender resolves it.
type Row struct {
	Line int
	In   api.Event
	statuslog.Event
}

func (f *rowParser) readHeader(text []byte) error {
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
			return fmt.Errorf("column %d has an unknown name; the header line may contain %s", i+1, strings.Join(columns, ", "))
		}
		if slices.Contains(header[:i], name) {
			return fmt.Errorf("column %s appears twice", name)
		}
	}
	named := slices.ContainsFunc(header, func(name string) bool { return name == "handle" || name == "identifier" || name == "subject" })
	if !named || !slices.Contains(header, "status") {
		return errors.New("a column is missing: want status, and handle, identifier or subject")
	}
	f.header = header
	return nil
}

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

// errBlank is returned for a CSV row without values. Spreadsheets append such rows.
var errBlank = errors.New("the line is empty")

func (f *rowParser) row(text []byte) (row Row, err error) {
	if text, err = f.decoded(text); err != nil {
		return Row{}, err
	}
	if f.format == CSV {
		row.In, err = readCSV(text, f.header)
	} else {
		row.In, err = issuing.ReadEvent(text)
	}
	if err != nil {
		return Row{}, err
	}
	if row.In.Effective == nil {
		row.In.Effective = new(f.at)
	}
	if row.Event, err = issuing.ConvertEvent(&row.In, placeholderSubject); err != nil {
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

// placeholderSubject returns a subject that identifies a credential only within the file.
func placeholderSubject(id string) (trust.Subject, error) {
	return statuslog.IdentifierSubject(nil, id), identifier.Check(id)
}

func readCSV(text []byte, header []string) (in api.Event, err error) {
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

// parseTime parses RFC 3339 with any UTC offset and drops fractions of a second.
func parseTime(value string) (trust.Time, error) {
	t, err := time.Parse(time.RFC3339, value)
	if err != nil {
		return 0, err
	}
	return trust.ParseTime(trust.TimeOf(t).String())
}
