package keyserver

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestUnlockWhileAChildHasTheFile(t *testing.T) {
	dir := t.TempDir()
	lock, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	inherited, err := unix.Dup(int(lock.Fd())) // as fork does
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)

	unlockDir(lock)
	if lock, err = lockDir(dir); err != nil {
		t.Fatalf("lockDir after unlockDir = %v, want nil", err)
	}

	unlockDir(lock)
}
