package disk

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A fault affects every operation during a time interval.
type fault struct {
	after, until time.Duration // since the start; until 0: for ever
	err          error         // nil: the operation hangs
}

// runCanaryWithFault runs a canary for up to a minute of fake time and returns why it gave up, and
// when.
func runCanaryWithFault(t *testing.T, f fault) (elapsed time.Duration, warning string, err error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		release := make(chan struct{})
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpFileSync {
				return nil
			}

			if s := time.Since(start); s < f.after || (f.until > 0 && s >= f.until) {
				return nil
			}

			if f.err == nil {
				<-release
			}

			return f.err
		}))

		c := NewCanary(CanaryConfig{FS: fs, Dir: "", Interval: time.Second, Timeout: 5 * time.Second})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		time.AfterFunc(f.after+4500*time.Millisecond, func() { warning = c.Warning() })
		err = c.Run(ctx)
		elapsed = time.Since(start)
		close(release)
		synctest.Wait()
		time.Sleep(time.Minute)
	})

	return elapsed, warning, err
}

// The canary probes the disk with a synced write every second, with a timeout of five seconds. In
// each case syncs start to fail, or to hang if the fault has no error. The test checks the warning
// 4.5 seconds later, and the error and time at which Run returns, at the latest after a minute.
func TestCanary(t *testing.T) {
	for name, test := range map[string]struct {
		fault
		wantErr                error
		minElapsed, maxElapsed time.Duration
		warning                string
	}{
		"a good disk": {
			fault:      fault{after: time.Hour},
			wantErr:    nil,
			minElapsed: time.Minute,
			maxElapsed: time.Minute,
			warning:    "",
		},
		"hangs": {
			fault:      fault{after: 10 * time.Second},
			wantErr:    ErrHung,
			minElapsed: 15 * time.Second,
			maxElapsed: 17 * time.Second,
			warning:    "in progress for",
		},
		"fails": {
			fault:      fault{after: 10 * time.Second, err: syscall.EIO},
			wantErr:    ErrFailing,
			minElapsed: 14 * time.Second,
			maxElapsed: 17 * time.Second,
			warning:    "input/output error",
		},
		"fails for a while": {
			fault:      fault{after: 10 * time.Second, until: 13 * time.Second, err: syscall.EIO},
			wantErr:    nil,
			minElapsed: time.Minute,
			maxElapsed: time.Minute,
			warning:    "",
		},
		"is full": {
			fault:      fault{after: 10 * time.Second, err: syscall.ENOSPC},
			wantErr:    ErrFull,
			minElapsed: 10 * time.Second,
			maxElapsed: 12 * time.Second,
			warning:    "",
		},
		"is over its quota": {
			fault:      fault{after: 10 * time.Second, err: syscall.EDQUOT},
			wantErr:    ErrFull,
			minElapsed: 10 * time.Second,
			maxElapsed: 12 * time.Second,
			warning:    "",
		},
		"no file can be opened": {
			fault:      fault{after: 10 * time.Second, err: syscall.EMFILE},
			wantErr:    ErrOutOfFiles,
			minElapsed: 14 * time.Second,
			maxElapsed: 17 * time.Second,
			warning:    "too many open files",
		},
		"hangs from the start": {
			fault:      fault{},
			wantErr:    ErrHung,
			minElapsed: 5 * time.Second,
			maxElapsed: 7 * time.Second,
			warning:    "in progress for",
		},
	} {
		t.Run(name, func(t *testing.T) {
			elapsed, warning, err := runCanaryWithFault(t, test.fault)
			if !errors.Is(err, test.wantErr) || (test.wantErr == nil) != (err == nil) {
				t.Errorf("Run() = %v, want %v", err, test.wantErr)
			}

			if elapsed < test.minElapsed || elapsed > test.maxElapsed {
				t.Errorf("Run() gave up after %s, want between %s and %s", elapsed, test.minElapsed, test.maxElapsed)
			}

			isPresenceWrong := (warning == "") != (test.warning == "") && test.wantErr != ErrFull
			if !strings.Contains(warning, test.warning) || isPresenceWrong {
				t.Errorf("Warning() shortly before = %q, want %q in it", warning, test.warning)
			}
		})
	}
}

// Latency reports the duration of a slow write.
func TestLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSync {
				time.Sleep(3 * time.Second)
			}

			return nil
		}))

		c := NewCanary(CanaryConfig{FS: fs, Interval: time.Second, Timeout: 5 * time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx) }()
		time.Sleep(2 * time.Second)
		if got := c.Latency(); got != 2*time.Second {
			t.Errorf("Latency() two seconds into a write = %s, want 2s", got)
		}

		time.Sleep(1500 * time.Millisecond)
		if got := c.Latency(); got != 3*time.Second {
			t.Errorf("Latency() after the write = %s, want 3s", got)
		}

		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run() = %v after its context ended, want no error", err)
		}

		time.Sleep(time.Minute)
	})
}
