package reload

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchReportsEachChangeOnce(t *testing.T) {
	a := filepath.Join(t.TempDir(), "a")
	b := filepath.Join(t.TempDir(), "b")
	write := func(path, text string) error { // always with the same time
		return errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
	}

	w := NewFileWatcher(a, b)
	for _, step := range []struct {
		name string
		do   func() error
		want error
	}{
		{"the first look", func() error { return nil }, fs.ErrNotExist},
		{"one file appears behind a missing one", func() error { return write(b, "1") }, fs.ErrNotExist},
		{"the other appears", func() error { return write(a, "1") }, nil},
		{"both sizes", func() error { return errors.Join(write(a, "12"), write(b, "12")) }, nil},
		{"a time", func() error { return os.Chtimes(a, time.Unix(2, 0), time.Unix(2, 0)) }, nil},
		{"a mode", func() error { return os.Chmod(b, 0o400) }, nil},
		{"a file vanishes", func() error { return os.Remove(a) }, fs.ErrNotExist},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}

		for _, want := range []bool{true, false} {
			if got, err := w.Changed(); got != want || !errors.Is(err, step.want) {
				t.Errorf("%s: Changed() = %v, %v, want %v, %v", step.name, got, err, want, step.want)
			}
		}
	}
}

func TestThrottleAdmitsOneCheckPerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle Throttle
		assertCheckRuns := func(when string, want bool) {
			got := false
			throttle.Do(func() { got = true })
			if got != want {
				t.Errorf("%s: checked = %v, want %v", when, got, want)
			}
		}

		assertCheckRuns("before Start", false)
		throttle.Start()
		time.Sleep(MinCheckInterval - 1) // fake time
		assertCheckRuns("within the interval", false)
		time.Sleep(time.Nanosecond)
		throttle.Do(func() {
			time.Sleep(2 * MinCheckInterval)
			assertCheckRuns("during a slow check", false)
		})

		assertCheckRuns("right after a slow check", false)
		time.Sleep(MinCheckInterval)
		assertCheckRuns("after the interval", true)
	})
}
