// Package sheet reads CSV files that a person has edited in a spreadsheet program. Such programs
// save UTF-8, UTF-16 or, in China, GB 18030, and people reorder columns. The package therefore
// detects the encoding and finds columns by their headings.
package sheet

import (
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// ByteOrderMark at the start of a file makes Excel open it as UTF-8.
const ByteOrderMark = "\ufeff"

// TextPrefix before a cell makes a spreadsheet program treat it as text. In a CSV file the program
// shows the prefix and saves it again.
const TextPrefix = "'"

// These errors are returned by Read.
var (
	ErrTooManyRows   = errors.New("the spreadsheet has too many rows")
	ErrInvalidHeader = errors.New("the first row must name each column exactly once")
)

// roundedNumberPattern matches a long code that a spreadsheet program has rounded because it had no
// TextPrefix.
var roundedNumberPattern = regexp.MustCompile(`^\d(?:[.,]\d+)?[Ee]\+\d+$|^\d{15}0{3,}$`)

// A Column has a name in each language. Read accepts either name.
type Column struct {
	NameEN, NameZH string
	Optional       bool // if the column is absent, its cells are empty
}

func (c Column) hasName(name string) bool {
	name = strings.TrimSpace(name)
	return strings.EqualFold(name, c.NameEN) || strings.EqualFold(name, c.NameZH)
}

// A Row is a row of a spreadsheet.
type Row struct {
	Number  int               // as shown by the spreadsheet program, counted from 1
	cells   map[string]string // keyed by the column's English name
	columns []Column
}

// Text returns a cell without its TextPrefix.
func (r Row) Text(column string) string {
	return strings.TrimSpace(strings.TrimPrefix(r.cells[column], TextPrefix))
}

// Codes returns the codes in a cell, and fails if the program has turned one into a number.
func (r Row) Codes(column string) ([]string, error) {
	if cell := r.cells[column]; roundedNumberPattern.MatchString(cell) {
		index := slices.IndexFunc(r.columns, func(c Column) bool { return c.NameEN == column })
		return nil, fmt.Errorf("column %s (%s): the spreadsheet program has rounded the code to %s; type it again with ' in front",
			column, r.columns[index].NameZH, cell)
	}

	return strings.FieldsFunc(r.Text(column), func(c rune) bool {
		return strings.ContainsRune(" \t\r\n,;|，；、\u3000", c)
	}), nil
}

// IsEmpty reports whether all cells of the known columns are empty.
func (r Row) IsEmpty() bool {
	return !slices.ContainsFunc(r.columns, func(c Column) bool { return r.cells[c.NameEN] != "" })
}

// isWorkbook reports whether file is in a spreadsheet program's own format: .xlsx, .xls or .et.
func isWorkbook(file []byte) bool {
	return bytes.HasPrefix(file, []byte("PK\x03\x04")) || bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0"))
}

// decodeText returns the text of a file in UTF-8, UTF-16 or GB 18030.
func decodeText(file []byte) (string, error) {
	if isWorkbook(file) {
		return "", errors.New("the file is a workbook, not CSV; in the spreadsheet program, choose Save As and select the type CSV")
	}

	text, ok := charset.Guess(file).Decode(file)
	if bytes.HasPrefix(file, []byte("\xff\xfe")) {
		text, ok = charset.DecodeUTF16(file, binary.LittleEndian)
	} else if bytes.HasPrefix(file, []byte("\xfe\xff")) {
		text, ok = charset.DecodeUTF16(file, binary.BigEndian)
	}

	if !ok {
		return "", errors.New("the spreadsheet is not encoded in UTF-8 or GB 18030; save it as CSV UTF-8")
	}

	return strings.TrimPrefix(text, ByteOrderMark), nil
}

// readHeader returns the first row of a file, and a reader of the other rows.
func readHeader(file []byte) ([]string, *csv.Reader, error) {
	text, err := decodeText(file)
	if err != nil {
		return nil, nil, err
	}

	firstLine, _, _ := strings.Cut(text, "\n")
	r := csv.NewReader(strings.NewReader(text))
	r.FieldsPerRecord = -1
	r.Comma = slices.MaxFunc([]rune(",;\t"), func(a, b rune) int {
		return strings.Count(firstLine, string(a)) - strings.Count(firstLine, string(b))
	})

	header, err := r.Read()
	if err != nil {
		return nil, nil, fmt.Errorf("reading the column names: %w", err)
	}

	return header, r, nil
}

// HasColumn reports whether file is a spreadsheet with the given column.
func HasColumn(file []byte, column Column) bool {
	header, _, err := readHeader(file)
	return err == nil && slices.ContainsFunc(header, column.hasName)
}

// ReadStrict is like Read, but rejects unknown columns, so that a misspelt optional column is noticed.
func ReadStrict(file []byte, columns []Column, maxRows int) ([]Row, error) {
	header, _, err := readHeader(file)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, c := range columns {
		names = append(names, c.NameEN)
	}

	for i, name := range header {
		if name != "" && !slices.ContainsFunc(columns, func(c Column) bool { return c.hasName(name) }) {
			return nil, fmt.Errorf("column %d has an unknown name; valid names: %s", i+1, strings.Join(names, " "))
		}
	}

	return Read(file, columns, maxRows)
}

// Read returns up to maxRows rows below the header. It accepts commas, semicolons or tabs, and
// ignores unknown columns.
func Read(file []byte, columns []Column, maxRows int) (rows []Row, err error) {
	header, r, err := readHeader(file)
	if err != nil {
		return nil, err
	}

	indexByColumn, err := findColumns(header, columns)
	if err != nil {
		return nil, err
	}

	for embeddedNewlineCount := 0; ; { // line breaks within cells do not start a new row
		cells, err := r.Read()
		if err == io.EOF {
			return rows, nil
		}

		if err != nil {
			return nil, err
		}

		if len(rows) == maxRows {
			return nil, ErrTooManyRows
		}

		line, _ := r.FieldPos(0)
		row := Row{line - embeddedNewlineCount, map[string]string{}, columns}
		for name, i := range indexByColumn {
			if i < len(cells) {
				row.cells[name] = strings.TrimSpace(cells[i])
			}
		}

		embeddedNewlineCount += strings.Count(strings.Join(cells, ""), "\n")
		rows = append(rows, row)
	}
}

// findColumns returns the position of each column.
func findColumns(header []string, columns []Column) (map[string]int, error) {
	indexByColumn := map[string]int{}
	for _, c := range columns {
		i := slices.IndexFunc(header, c.hasName)
		if i < 0 && c.Optional {
			continue
		}

		if i < 0 || slices.ContainsFunc(header[i+1:], c.hasName) {
			return nil, fmt.Errorf("%w: %s (%s)", ErrInvalidHeader, c.NameEN, c.NameZH)
		}

		indexByColumn[c.NameEN] = i
	}

	return indexByColumn, nil
}
