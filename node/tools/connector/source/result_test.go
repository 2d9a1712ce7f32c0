package source

import (
	"errors"
	"testing"
)

func TestCheckRowCount(t *testing.T) {
	for _, test := range []struct {
		name          string
		sent, counted int
		want          error
	}{
		{"all rows", 3, 3, nil},
		{"an empty table, which has one row of NULLs", 1, 0, nil},
		{"no row with the count", 0, 0, ErrIncomplete},
		{"a row limit", 2, 3, ErrIncomplete},
		{"an insert during the read", 4, 3, ErrTableChanged},
		{"inserts into an empty table", 2, 0, ErrTableChanged},
	} {
		result := queryResult{isFullRead: true, rows: spool{rowCount: test.sent}, totalRows: test.counted}
		if err := result.checkRowCount(); !errors.Is(err, test.want) {
			t.Errorf("%s: checkRowCount() = %v, want %v", test.name, err, test.want)
		}
	}
}
