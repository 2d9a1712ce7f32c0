package store

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A flush that cannot write its table is reported, with the cause, and succeeds once the disk works
// again.
func TestBackgroundErrorsAreReported(t *testing.T) {
	var full atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			return &errnoError{syscall.ENOSPC}
		}

		return nil
	}))

	causes := make(chan error, 64)
	s, err := Open(Config{
		FS:     fs,
		Dir:    "state",
		Logger: slog.New(slog.DiscardHandler),
		OnBackgroundError: func(err error) {
			select {
			case causes <- err:
			default:
			}

			full.Store(false)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	full.Store(true)
	b := s.NewBatch()
	b.Set([]byte("mx"), []byte("1"))
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	if err := dbOf(s.db).Flush(); err != nil {
		t.Fatal(err)
	}

	select {
	case err := <-causes:
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("OnBackgroundError was told %v, want ENOSPC", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("no background error was reported within a minute")
	}

	got := s.Problems()
	if got.BackgroundErrors == 0 {
		t.Error("BackgroundErrors = 0, want more")
	}

	if want := "no space"; !strings.Contains(got.LastError, want) {
		t.Errorf("LastError = %q, want it to contain %q", got.LastError, want)
	}

	if got.LastErrorAt.IsZero() {
		t.Error("LastErrorAt is zero")
	}

	if got := s.Usage(); got.DiskBytes == 0 {
		t.Errorf("Usage() = %+v, want bytes on the disk", got)
	}
}

type errnoError struct{ errno syscall.Errno }

func (e *errnoError) Error() string { return "write 000004.sst: " + e.errno.Error() }
func (e *errnoError) Unwrap() error { return e.errno }

// A fatal error wraps its cause, because a full disk and a failing disk have different exit codes.
func TestFatalKeepsTheCause(t *testing.T) {
	var got error
	l := newPebbleLogger(slog.New(slog.DiscardHandler), func(err error) { got = err })
	done := make(chan struct{})
	go func() { // Fatalf ends its goroutine
		defer close(done)
		l.Fatalf("fatal commit error: %v", fmt.Errorf("appending: %w", syscall.ENOSPC))
	}()

	<-done
	if !errors.Is(got, syscall.ENOSPC) || strings.Count(got.Error(), "appending") != 1 {
		t.Errorf("Fatal was told %q, want ENOSPC in it and its text once", got)
	}
}
