package source

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/hutong-project/hutong/trust/trusttest"
)

const spooledRowCount = 3000 // several buffers

func spooledRow(i int) [][]byte {
	return [][]byte{fmt.Appendf(nil, "%0300d", i), nil, []byte("正常")}
}

func newFilledSpool(t *testing.T, dir string) *spool {
	s := &spool{createFile: func() (*os.File, error) { return os.CreateTemp(dir, "") }}
	t.Cleanup(s.close)
	for i := range spooledRowCount {
		trusttest.Must(0, s.add(spooledRow(i)))
	}

	return s
}

func TestSpoolReturnsEveryRow(t *testing.T) {
	dir := t.TempDir()
	s := newFilledSpool(t, dir)
	if files := trusttest.Must(os.ReadDir(dir)); len(files) > 0 && runtime.GOOS != "windows" {
		t.Errorf("a crash would leave %v behind", files)
	}

	count := 0
	trusttest.Must(0, s.replay(func(values [][]byte) error {
		if got, want := fmt.Sprintf("%s", values), fmt.Sprintf("%s", spooledRow(count)); got != want {
			t.Fatalf("row %d = %s, want %s", count, got, want)
		}

		count++
		return nil
	}))

	if count != spooledRowCount {
		t.Errorf("replay() returned %d rows, want %d", count, spooledRowCount)
	}
}

func TestShortSpoolFailsTheRead(t *testing.T) {
	s := newFilledSpool(t, t.TempDir())
	for _, size := range []int64{trusttest.Must(s.file.Stat()).Size() - 1, 1000, 0} {
		trusttest.Must(0, s.file.Truncate(size))
		if err := s.replay(func([][]byte) error { return nil }); err == nil {
			t.Errorf("replay() of %d bytes = nil, want an error", size)
		}
	}
}

func TestUnwritableSpoolFailsTheRead(t *testing.T) {
	s := newFilledSpool(t, t.TempDir())
	trusttest.Must(0, s.file.Close())
	err := s.add([][]byte{make([]byte, spoolBufferBytes), nil, nil})
	if err == nil || !strings.Contains(err.Error(), "free space") {
		t.Errorf("add() = %v, want advice on the free space", err)
	}
}

func TestCancelledReadNamesTheStandbySetting(t *testing.T) {
	err := new(postgresConn).explainError(&pgconn.PgError{Code: "40001"})
	if !strings.Contains(err.Error(), "hot_standby_feedback") {
		t.Errorf("explainError() = %v, want advice on hot_standby_feedback", err)
	}
}
