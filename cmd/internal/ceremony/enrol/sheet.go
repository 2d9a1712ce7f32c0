// Package enrol turns a province's existing licences and CA certificates into a spreadsheet of anchors, and reads that spreadsheet back
// after a person has corrected it. See docs/operate/enrolment.md.
//
// A sample proves only that a key signed it. The package proposes consent only where a CA certified the code of a state organ, and it
// lists nothing: package province checks every row again. The spreadsheet has no data about holders, and no file names.
package enrol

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

const byteOrderMark = "\ufeff"

// A textMark before a cell makes a spreadsheet program treat it as text. In a CSV file the program shows the mark and saves it again.
const textMark = "'"

var (
	// needsMark matches what such a program would run as a formula, or round to 15 digits.
	needsMark = regexp.MustCompile(`^\s*[=+\-@'＝＋－＠]|^\d{12,}$|^\d+[Ee]\d+$`)
	// innerFormula matches the start of a formula for a program that splits lines at semicolons.
	innerFormula = regexp.MustCompile(`;([=+\-@])`)
	// rounded matches what it makes of a long code without the mark.
	rounded = regexp.MustCompile(`^\d(?:[.,]\d+)?[Ee]\+\d+$|^\d{15}0{3,}$`)
)

// writeCSV returns records as Excel opens them on any system: UTF-8 with a byte order mark, commas and CRLF.
func writeCSV(records [][]string) []byte {
	file := bytes.NewBufferString(byteOrderMark)
	w := csv.NewWriter(file)
	w.UseCRLF = true
	for _, record := range records {
		cells := make([]string, len(record))
		for i, cell := range record {
			if cells[i] = innerFormula.ReplaceAllString(cell, "; $1"); needsMark.MatchString(cell) {
				cells[i] = textMark + cells[i]
			}
		}
		_ = w.Write(cells) // a buffer never fails
	}
	w.Flush()
	return file.Bytes()
}

// A record is a row of a spreadsheet.
type record struct {
	number int               // as the program shows it, from 1
	cells  map[string]string // by the English name of the column
}

// text returns a cell without its textMark.
func (r record) text(column string) string {
	return strings.TrimSpace(strings.TrimPrefix(r.cells[column], textMark))
}

// codes returns the codes in a cell, and fails if the program has turned one into a number.
func (r record) codes(column string) ([]string, error) {
	if cell := r.cells[column]; rounded.MatchString(cell) {
		return nil, fmt.Errorf("column %s (%s): the spreadsheet program has rounded the code to %s; type it again with ' in front", column, chineseName(column), cell)
	}
	return strings.FieldsFunc(r.text(column), func(c rune) bool { return strings.ContainsRune(" \t\r\n,;|，；、\u3000", c) }), nil
}

func chineseName(en string) string {
	return columns[slices.IndexFunc(columns, func(c column) bool { return c.en == en })].zh
}

// isWorkbook reports whether file is in a spreadsheet program's own format: .xlsx, .xls or .et.
func isWorkbook(file []byte) bool {
	return bytes.HasPrefix(file, []byte("PK\x03\x04")) || bytes.HasPrefix(file, []byte("\xd0\xcf\x11\xe0"))
}

// decode returns the text of a file in UTF-8, UTF-16 or GB 18030.
func decode(file []byte) (string, error) {
	if isWorkbook(file) {
		return "", errors.New("this is a workbook; in the spreadsheet program, choose Save As and the type CSV")
	}
	text, ok := charset.Guess(file).Decode(file)
	if bytes.HasPrefix(file, []byte("\xff\xfe")) {
		text, ok = charset.DecodeUTF16(file, binary.LittleEndian)
	} else if bytes.HasPrefix(file, []byte("\xfe\xff")) {
		text, ok = charset.DecodeUTF16(file, binary.BigEndian)
	}
	if !ok {
		return "", errors.New("the spreadsheet is neither UTF-8 nor GB 18030; save it as CSV UTF-8")
	}
	return strings.TrimPrefix(text, byteOrderMark), nil
}

// readCSV returns the rows below the header. It accepts commas, semicolons or tabs, and ignores unknown columns.
func readCSV(file []byte) (records []record, err error) {
	text, err := decode(file)
	if err != nil {
		return nil, err
	}
	first, _, _ := strings.Cut(text, "\n")
	r := csv.NewReader(strings.NewReader(text))
	r.FieldsPerRecord = -1
	r.Comma = slices.MaxFunc([]rune(",;\t"), func(a, b rune) int { return strings.Count(first, string(a)) - strings.Count(first, string(b)) })
	header, err := r.Read()
	if err != nil {
		return nil, fmt.Errorf("reading the names of the columns: %w", err)
	}
	at, err := findColumns(header)
	if err != nil {
		return nil, err
	}
	for breaks := 0; ; { // line breaks within cells, which start no row
		cells, err := r.Read()
		if err == io.EOF {
			return records, nil
		}
		if err != nil {
			return nil, err
		}
		if len(records) == maxRows {
			return nil, errTooManyRows
		}
		line, _ := r.FieldPos(0)
		row := record{line - breaks, map[string]string{}}
		for name, i := range at {
			if i < len(cells) {
				row.cells[name] = strings.TrimSpace(cells[i])
			}
		}
		breaks += strings.Count(strings.Join(cells, ""), "\n")
		records = append(records, row)
	}
}

// findColumns returns the position of each column that an import reads.
func findColumns(header []string) (map[string]int, error) {
	at := map[string]int{}
	for _, c := range columns {
		if c.informs {
			continue
		}
		named := func(name string) bool {
			name = strings.TrimSpace(name)
			return strings.EqualFold(name, c.en) || strings.EqualFold(name, c.zh)
		}
		i := slices.IndexFunc(header, named)
		if i < 0 || slices.ContainsFunc(header[i+1:], named) {
			return nil, fmt.Errorf("the first row must name the column %s (%s) once; `hutong province anchor discover` writes such a spreadsheet", c.en, c.zh)
		}
		at[c.en] = i
	}
	return at, nil
}
