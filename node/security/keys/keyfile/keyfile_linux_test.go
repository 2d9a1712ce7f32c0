package keyfile

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

// WriteNew never replaces a file, so half a key would block every later attempt.
func TestWriteNewCanBeRetriedAfterAFailedWrite(t *testing.T) {
	const maxFileBytes = 1 << 20
	var original syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &original); err != nil {
		t.Fatal(err)
	}

	limited := syscall.Rlimit{Cur: maxFileBytes, Max: original.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limited); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(t.TempDir(), "key.pem")
	writeErr := WriteNew(path, make([]byte, maxFileBytes+1))
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &original); err != nil {
		t.Fatal(err)
	}

	if !errors.Is(writeErr, syscall.EFBIG) {
		t.Fatalf("WriteNew(too much) = %v, want %v", writeErr, syscall.EFBIG)
	}

	if err := WriteNew(path, []byte("key")); err != nil {
		t.Errorf("WriteNew() again = %v", err)
	}
}
