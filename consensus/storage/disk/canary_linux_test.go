//go:build integration

package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The canary detects a full disk even if its file already exists.
func TestCanaryOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"); err != nil {
		tier.SkipOrFail(t, "root, to mount a small disk: "+err.Error())
	}

	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})

	c := NewCanary(CanaryConfig{FS: vfs.Default, Dir: dir})
	for range 2 {
		if err := c.write(); err != nil {
			t.Fatalf("write() with room = %v", err)
		}
	}

	filler, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()

	for err == nil {
		_, err = filler.Write(make([]byte, 4096))
	}

	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}

	if err := c.write(); !IsFull(err) {
		t.Errorf("write() on a full disk = %v, want that it is full", err)
	}
}
