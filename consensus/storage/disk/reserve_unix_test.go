//go:build unix

package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// EnsureReserve creates, resizes or removes the reserve file, and creates none if the disk is too
// small. FreeReserve deletes the file and returns its size.
func TestReserve(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, ReserveFile)
	assertReserveSize := func(what string, want int64) {
		t.Helper()
		info, err := os.Stat(path)
		if want == 0 {
			if !errors.Is(err, os.ErrNotExist) {
				t.Errorf("after %s: %v, %v, want no reserve", what, info, err)
			}

			return
		}

		if err != nil {
			t.Fatal(err)
		}

		if allocated := info.Sys().(*syscall.Stat_t).Blocks * 512; info.Size() != want || allocated < want {
			t.Errorf("after %s: a reserve of %d bytes with %d allocated, want %d", what, info.Size(), allocated, want)
		}

		if info.Mode().Perm() != 0o600 {
			t.Errorf("after %s: mode %04o, want 0600", what, info.Mode().Perm())
		}
	}

	for _, step := range []struct {
		size, want int64
	}{
		{size: 1 << 20, want: 1 << 20},
		{size: 1 << 20, want: 1 << 20},
		{size: 2 << 20, want: 2 << 20},
		{size: 0, want: 0},
		{size: 1 << 60, want: 0},
		{size: 1 << 20, want: 1 << 20},
	} {
		got, err := EnsureReserve(dir, step.size)
		if err != nil || got != step.want {
			t.Errorf("EnsureReserve(%d) = %d, %v, want %d", step.size, got, err, step.want)
		}

		assertReserveSize("EnsureReserve", step.want)
	}

	for _, want := range []int64{1 << 20, 0} {
		if got, err := FreeReserve(dir); got != want || err != nil {
			t.Errorf("FreeReserve() = %d, %v, want %d", got, err, want)
		}

		assertReserveSize("FreeReserve", 0)
	}

	// A crash during creation leaves an empty file.
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if got, err := EnsureReserve(dir, 1<<20); got != 1<<20 || err != nil {
		t.Errorf("EnsureReserve() beside an empty file = %d, %v, want %d", got, err, 1<<20)
	}
}
