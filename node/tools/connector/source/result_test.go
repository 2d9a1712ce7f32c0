package source

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/trust/trusttest"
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
		result := queryResult{isFullRead: true, rowCount: test.sent, totalRows: test.counted}
		if err := result.checkRowCount(); !errors.Is(err, test.want) {
			t.Errorf("%s: checkRowCount() = %v, want %v", test.name, err, test.want)
		}
	}
}

func TestCancelledReadNamesTheStandbySetting(t *testing.T) {
	err := new(postgresConn).explainError(&pgconn.PgError{Code: "40001"})
	if !strings.Contains(err.Error(), "hot_standby_feedback") {
		t.Errorf("explainError() = %v, want advice on hot_standby_feedback", err)
	}
}

// The driver reuses its values, and the rows share blocks of memory.
func TestFieldsOutliveTheirRow(t *testing.T) {
	var got, want []string
	result := queryResult{visit: func(r *Row) error {
		got = append(got, r.Fields[ColumnHandle], r.Fields[ColumnChangedAt])
		return nil
	}}
	columns := []resultColumn{{name: "handle"}, {name: "status"}, {name: "changed", zone: time.FixedZone("+08:00", 0)}}
	trusttest.Must(0, result.setHeader(columns))

	var handle []byte
	for i := range 200 {
		handle = fmt.Appendf(handle[:0], " %0*d ", 30*i, i)
		changed, wantChanged := "", ""
		if i%2 == 0 {
			changed, wantChanged = "2020-01-01 08:00", "2020-01-01 08:00+08:00"
		}

		want = append(want, fmt.Sprintf("%0*d", 30*i, i), wantChanged)
		trusttest.Must(0, result.addRow([][]byte{handle, nil, []byte(changed)}))
	}

	if !slices.Equal(got, want) {
		t.Errorf("fields = %.40q, want %.40q", got, want)
	}
}
