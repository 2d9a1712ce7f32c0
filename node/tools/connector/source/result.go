package source

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A queryResult turns the result of one statement into Rows, as it arrives.
type queryResult struct {
	visit  func(*Row) error
	replay replayState

	isFullRead  bool // the statement has an additional last column, with the row count
	columns     []resultColumn
	columnOrder []Column
	nameIndex   int // see licenceNameColumnIndex
	rowCount    int // the rows that have arrived
	totalRows   int // as counted by the server; 0 for an incremental read

	row  Row             // is reused
	text strings.Builder // holds the fields of the latest rows
}

func (q *queryResult) setHeader(columns []resultColumn) (err error) {
	if q.isFullRead {
		columns = columns[:len(columns)-1]
	}

	header := make([]string, len(columns))
	for i, column := range columns {
		header[i] = column.name
	}

	q.columns = columns
	q.columnOrder, err = parseHeader(header, true)
	q.nameIndex = licenceNameColumnIndex(q.columnOrder)
	q.row.HasChangedColumn = slices.Contains(q.columnOrder, ColumnChangedAt)
	q.row.HasAuthorityColumn = slices.Contains(q.columnOrder, ColumnAuthority)
	return err
}

func (q *queryResult) addRow(values [][]byte) (err error) {
	if q.isFullRead && q.rowCount == 0 {
		if q.totalRows, err = strconv.Atoi(string(values[len(q.columns)])); err != nil {
			return errNoRowCount
		}
	}

	q.rowCount++
	if q.isFullRead && q.totalRows == 0 {
		return nil // the only row consists of NULLs
	}

	q.row.TotalRows = q.totalRows
	for i, column := range q.columnOrder {
		q.row.Fields[column] = q.newField(values[i], q.columns[i].zone)
	}

	if q.nameIndex >= 0 {
		q.row.SpellingChecksum = max(crc32.ChecksumIEEE(values[q.nameIndex]), 1)
	}

	return q.visit(&q.row)
}

// textBlockBytes is the size of the memory that the fields of neighbouring rows share.
const textBlockBytes = 4 << 10

// newField returns a value without surrounding white space, followed by the name of zone unless that is nil. An
// allocation for each field would take longer than the rest of the read.
func (q *queryResult) newField(value []byte, zone *time.Location) string {
	if len(value) == 0 {
		return ""
	}

	if q.text.Cap()-q.text.Len() < len(value) {
		q.text.Reset() // the earlier fields keep the old block
		q.text.Grow(textBlockBytes)
	}

	start := q.text.Len()
	q.text.Write(bytes.TrimSpace(value))
	if zone != nil {
		q.text.WriteString(zone.String())
	}

	return q.text.String()[start:]
}

// checkRowCount returns an error unless a full read has as many rows as the server has counted.
func (q *queryResult) checkRowCount() error {
	switch {
	case !q.isFullRead:
		return nil
	case q.rowCount == 0:
		return errNoRowCount
	case q.rowCount > max(q.totalRows, 1):
		return ErrTableChanged
	case q.rowCount < q.totalRows:
		return fmt.Errorf("%w: the server sent %d of %d rows; remove the row limit of the server or its proxy, such as sql_select_limit. If there is none, the table changed during the read, so turn on snapshot reads in the database",
			ErrIncomplete, q.rowCount, q.totalRows)
	}

	return nil
}
