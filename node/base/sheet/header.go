package sheet

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/fields"
)

// maxTitleRows is the number of rows above the header that may have text.
const maxTitleRows = 10

// ErrInvalidHeader is returned for a table that lacks a required column, or has a column twice.
var ErrInvalidHeader = errors.New("the headings must name each column exactly once")

// A Column has a name in each language. A heading may be either name.
type Column struct {
	NameEN, NameZH string
	Alias          string       // additional names, separated by |; may be empty
	Field          fields.Field // if the column is a field of a licence, all names of that field are accepted
	Optional       bool         // if the column is absent, its cells are empty
}

// HasName reports whether a heading names the column. It ignores letter case, because databases fold
// column names, and whatever headingKey drops.
func (c Column) HasName(heading string) bool {
	key := headingKey(heading)
	if key == "" {
		return false
	}

	if c.Field != 0 && fields.Lookup(key) == c.Field {
		return true
	}

	for alias := range strings.SplitSeq(c.Alias, "|") {
		if key == headingKey(alias) {
			return true
		}
	}

	return key == headingKey(c.NameEN) || key == headingKey(c.NameZH)
}

// headingKey returns a heading without the characters that join or decorate words. An asterisk marks a required
// column in many forms.
func headingKey(heading string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("_-:*", r) {
			return -1
		}

		return r
	}, Word(heading))
}

// An office adds these columns to any table. Neither can hold a status or a date that Hutong should know.
var (
	serialColumn  = Column{NameEN: "no.", NameZH: "序号", Alias: "#"}
	remarkColumns = []Column{{NameEN: "remarks", NameZH: "备注", Alias: "remark"}, {NameEN: "notes", Alias: "note"}}
)

// IsIgnorable reports whether a table of statuses may have a column with this heading, although it is not read.
func IsIgnorable(heading string) bool {
	return serialColumn.HasName(heading) || hasColumnNamed(remarkColumns, heading)
}

func hasColumnNamed(columns []Column, heading string) bool {
	return slices.ContainsFunc(columns, func(c Column) bool { return c.HasName(heading) })
}

// findHeader returns the rows up to and including the header, which is the first row that names the most columns.
// It consumes more of the file than that.
func (r *Reader) findHeader(columns []Column) ([]Record, error) {
	var records []Record
	headerIndex, maxNamedCount := 0, 0
	for i := range maxTitleRows + 1 {
		record, err := r.readHeaderCandidate()
		if err == io.EOF && i > 0 {
			break
		} else if err != nil {
			return nil, err
		}

		records = append(records, record)
		namedCount := 0
		for _, c := range columns {
			if slices.ContainsFunc(record.Cells, c.HasName) {
				namedCount++
			}
		}

		if namedCount > maxNamedCount {
			headerIndex, maxNamedCount = i, namedCount
		}
	}

	return records[:headerIndex+1], nil
}

// readHeaderCandidate reads the next row, with the separator that is commonest in it.
func (r *Reader) readHeaderCandidate() (Record, error) {
	line, err := r.lines.Peek()
	if err != nil {
		return Record{}, err
	}

	r.separator = slices.MaxFunc([]rune(separators), func(a, b rune) int {
		return strings.Count(line.Text, string(a)) - strings.Count(line.Text, string(b))
	})

	return r.readRecord()
}

// readHeader consumes the header and the rows above it.
func (r *Reader) readHeader(columns []Column) error {
	records, err := r.findHeader(columns)
	if err == io.EOF {
		return errors.New("the spreadsheet is empty")
	} else if err != nil {
		return fmt.Errorf("reading the column names: %w", err)
	}

	titles, header := records[:len(records)-1], records[len(records)-1]

	// A file of another kind, such as JSON, lacks the columns, and removing its quotation marks would not help.
	isHeader := slices.ContainsFunc(header.Cells, func(cell string) bool { return hasColumnNamed(columns, cell) })
	if header.Err != nil && (isHeader || !errors.Is(header.Err, errQuote)) {
		return fmt.Errorf("reading the column names: %w", header.Err)
	}

	// Sorting a table can move its header down, and the revocations above it must not be lost.
	for _, title := range titles {
		if looksLikeData(title.Cells, header.Cells, columns) {
			return fmt.Errorf("row %d is above the headings, but looks like a row of the table; move it below them, or delete it",
				title.Number)
		}
	}

	r.lines.rewind()
	r.joinedLineCount = 0
	for range records {
		if _, err := r.readHeaderCandidate(); err != nil {
			return err
		}
	}

	r.header = header.Cells
	r.headerNumber = header.Number
	r.headerRowCount = len(records)
	return nil
}

// codePattern matches an identifier, a handle or a digest anywhere in a cell, or a cell that is the code of an
// authority, a type or a seal. A title may quote the office's own code.
var codePattern = regexp.MustCompile(
	`verbatim:|\.[0-9A-Za-z]{18}\.|[0-9A-Fa-f]{32}|^'?[0-9A-Za-z]{2}\d{6}[0-9A-Za-z]{6,}$`)

// looksLikeData reports whether a row has a code, or else fills the required columns and at least two cells. A title
// has neither, and the line with the office and the date starts with a label.
func looksLikeData(cells, header []string, columns []Column) bool {
	if slices.ContainsFunc(cells, func(cell string) bool { return codePattern.MatchString(Compact(cell)) }) {
		return true
	}

	filledCells := slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return cell == "" })
	if len(filledCells) < 2 || labelPattern.MatchString(Fold(filledCells[0])) {
		return false
	}

	isFilled := func(i int) bool { return 0 <= i && i < len(cells) && cells[i] != "" }
	return !slices.ContainsFunc(columns, func(c Column) bool {
		return !c.Optional && !isFilled(slices.IndexFunc(header, c.HasName))
	})
}

// labelPattern matches a word with a colon, but neither a time nor a drive letter.
var labelPattern = regexp.MustCompile(`\pL\pL ?:`)
