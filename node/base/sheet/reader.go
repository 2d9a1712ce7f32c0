package sheet

import (
	"bufio"
	"encoding/csv"
	"errors"
	"io"
	"slices"
	"strings"
)

// separators are the characters that may separate cells. The commonest one in the header applies.
const separators = ",;\t|，；"

// The errors of a Record.
var (
	errEncoding  = errors.New("the spreadsheet is not encoded in UTF-8 or GB 18030; save it as CSV UTF-8")
	errQuote     = errors.New("the row has a stray quotation mark; remove it")
	errCellCount = errors.New("the row's cells do not match the column names; give it one cell for each column, and quote any cell that contains a comma")
)

// A Record is one row of a table, with its cells in the order of the file.
type Record struct {
	Number int      // as shown by a spreadsheet program, counted from 1
	Cells  []string // without surrounding white space
	Err    error    // why the row is malformed, in which case Cells may be incomplete; it quotes no cell
}

// A Reader splits the lines of a CSV file into cells. A malformed row does not affect the other rows.
// A Reader is not safe for concurrent use.
type Reader struct {
	lines           *LineReader
	header          []string
	headerNumber    int
	headerRowCount  int // including the title
	serialIndex     int // of the column with running numbers, or -1
	separator       rune
	joinedLineCount int           // the line breaks within cells so far, which do not start a row
	buffer          *bufio.Reader // csv.NewReader would allocate one for each row
}

// NewReader reads the header from lines, of which none may have been consumed. It skips a title above the header,
// which it finds by the names of columns. It fails if the header is missing or malformed.
func NewReader(lines *LineReader, columns []Column) (*Reader, error) {
	r := &Reader{lines: lines, buffer: bufio.NewReader(nil)}
	if err := r.readHeader(columns); err != nil {
		return nil, err
	}

	r.serialIndex = slices.IndexFunc(r.header, serialColumn.HasName)
	return r, nil
}

// HeaderNumber returns the number of the header's row, counted from 1.
func (r *Reader) HeaderNumber() int { return r.headerNumber }

// LineCount returns the number of lines below the header that are not blank.
func (r *Reader) LineCount() int { return r.lines.Count() - r.headerRowCount }

// Header returns the names of the columns. A spreadsheet program may add columns with an empty name.
func (r *Reader) Header() []string { return r.header }

// Next returns the next row that is not blank, or io.EOF. Any other error concerns the whole file.
func (r *Reader) Next() (Record, error) {
	for {
		record, err := r.readRecord()
		if err != nil || record.Err != nil {
			return record, err
		}

		if r.isBlank(record.Cells) {
			continue
		}

		if !r.matchesHeader(record.Cells) {
			record.Err = errCellCount
		}

		return record, nil
	}
}

// isBlank reports whether a row has nothing but its running number, as at the end of a prepared form.
func (r *Reader) isBlank(cells []string) bool {
	for i, cell := range cells {
		if i == r.serialIndex {
			cell = strings.Trim(cell, "0123456789")
		}

		if strings.ContainsFunc(cell, isValueRune) {
			return false
		}
	}

	return true
}

// matchesHeader reports whether there is one cell for each column, and no value without a heading.
func (r *Reader) matchesHeader(cells []string) bool {
	return slices.EqualFunc(r.header, cells, func(name, cell string) bool { return name != "" || cell == "" })
}

func (r *Reader) readRecord() (Record, error) {
	line, err := r.lines.Next()
	if err != nil {
		return Record{}, err
	}

	record := Record{Number: line.Number - r.joinedLineCount}
	if hasUnpairedQuote(line.Text) {
		if line, err = r.joinLines(line); err != nil {
			return Record{}, err
		}
	}

	if record.Cells, err = r.split(line.Text, false); err != nil {
		// The cells after the quotation mark may still tell which licence the row is about.
		record.Cells, _ = r.split(line.Text, true)
		record.Err = errQuote
	}

	if line.IsUndecodable {
		record.Err = errEncoding
	}

	for i, cell := range record.Cells {
		record.Cells[i] = strings.TrimSpace(cell)
	}

	return record, nil
}

func hasUnpairedQuote(text string) bool { return strings.Count(text, `"`)%2 == 1 }

// joinLines returns first together with the lines that continue its quoted cell, and consumes those
// lines. It returns first alone if they do not form one row.
func (r *Reader) joinLines(first Line) (Line, error) {
	joined := first
	texts := []string{first.Text}
	for size, isOpen := len(first.Text), true; isOpen; {
		line, err := r.lines.peekAt(len(texts) - 1)
		if err != nil && err != io.EOF {
			return first, err
		}

		size += len(line.Text) + 1
		if err == io.EOF || size > MaxLineBytes {
			return first, nil
		}

		texts = append(texts, line.Text)
		joined.IsUndecodable = joined.IsUndecodable || line.IsUndecodable
		isOpen = !hasUnpairedQuote(line.Text)
	}

	joined.Text = strings.Join(texts, "\n")
	if !r.isOneRow(joined.Text) {
		return first, nil
	}

	r.lines.discard(len(texts) - 1)
	r.joinedLineCount += len(texts) - 1
	return joined, nil
}

// isOneRow reports whether several lines are one row. Two stray quotation marks also look like a cell
// with line breaks, and would hide the revocations between them. They leave either too many cells,
// or a whole row's separators within one cell.
func (r *Reader) isOneRow(text string) bool {
	cells, err := r.split(text, false)
	if err != nil {
		return false
	}

	if r.header == nil {
		return true
	}

	return len(cells) <= len(r.header) && !slices.ContainsFunc(cells, func(cell string) bool {
		return strings.Contains(cell, "\n") && strings.Count(cell, string(r.separator)) >= len(r.header)-1
	})
}

func (r *Reader) split(text string, allowStrayQuotes bool) ([]string, error) {
	if !strings.Contains(text, `"`) {
		return strings.Split(text, string(r.separator)), nil
	}

	r.buffer.Reset(strings.NewReader(text))
	parser := csv.NewReader(r.buffer)
	parser.Comma = r.separator
	parser.LazyQuotes = allowStrayQuotes
	return parser.Read()
}
