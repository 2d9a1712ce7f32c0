package source

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
)

// A queryResult is the unparsed result of one statement.
type queryResult struct {
	replay replayState

	isFullRead  bool // the statement has an additional last column, with the row count
	columns     []resultColumn
	columnOrder []Column
	rows        spool
	totalRows   int // as counted by the server; 0 for an incremental read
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
	return err
}

func (q *queryResult) addRow(values [][]byte) (err error) {
	if q.isFullRead && q.rows.rowCount == 0 {
		if q.totalRows, err = strconv.Atoi(string(values[len(q.columns)])); err != nil {
			return errNoRowCount
		}
	}

	return q.rows.add(values[:len(q.columns)])
}

// checkRowCount returns an error unless a full read has as many rows as the server has counted.
func (q *queryResult) checkRowCount() error {
	switch {
	case !q.isFullRead:
		return nil
	case q.rows.rowCount == 0:
		return errNoRowCount
	case q.rows.rowCount > max(q.totalRows, 1):
		return ErrTableChanged
	case q.rows.rowCount < q.totalRows:
		return fmt.Errorf("%w: the server sent %d of %d rows; remove the row limit of the server or its proxy, such as sql_select_limit. If there is none, the table changed during the read, so turn on snapshot reads in the database",
			ErrIncomplete, q.rows.rowCount, q.totalRows)
	}

	return nil
}

func (q *queryResult) visitRows(ctx context.Context, visit func(*Row) error) error {
	if q.isFullRead && q.totalRows == 0 {
		return nil // the only row consists of NULLs
	}

	row := Row{
		TotalRows:          q.totalRows,
		HasChangedColumn:   slices.Contains(q.columnOrder, ColumnChangedAt),
		HasAuthorityColumn: slices.Contains(q.columnOrder, ColumnAuthority),
	}
	licenceNameIndex := licenceNameColumnIndex(q.columnOrder)
	return q.rows.replay(func(values [][]byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}

		for i, v := range values {
			row.Fields[q.columnOrder[i]] = strings.TrimSpace(string(v))
			if len(v) > 0 && q.columns[i].zone != nil {
				row.Fields[q.columnOrder[i]] += q.columns[i].zone.String()
			}
		}

		if licenceNameIndex >= 0 {
			row.SpellingChecksum = max(crc32.ChecksumIEEE(values[licenceNameIndex]), 1)
		}

		return visit(&row)
	})
}
