package keylog

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var testKeyID = trust.KeyID{1}

func newSignEntry(number uint64) Entry {
	return Entry{
		Op:            "sign",
		Key:           testKeyID,
		HighWaterMark: &keyclient.HighWaterMark{Series: "national", Number: number},
	}
}

func assertNoError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newLogWithTenSignatures returns a Log that has signed 1 to 10 and retains the files 3 to 5, with
// three lines each.
func newLogWithTenSignatures(t *testing.T) *Log {
	l := trusttest.Must(Open(Config{Dir: filepath.Join(t.TempDir(), "record"), MaxFileBytes: 1, MaxFiles: 3}))
	t.Cleanup(func() { l.file.Close() })
	assertNoError(t, l.Append(Entry{Op: OpCreate, Key: testKeyID, Origin: &keyclient.Origin{Made: 1}}))
	for n := uint64(1); n < 10; n += 2 {
		if n == 9 {
			l.cfg.MaxFileBytes = 1 << 20
		}

		assertNoError(t, l.Append(newSignEntry(n)), l.Append(newSignEntry(n+1)), l.Flush())
	}

	return l
}

// The log aggregates frequent uses into few lines, and keeps its counts and high-water mark after a
// torn write. It starts with the numbers 1 to 10 signed, and with nine lines in three files.
func TestBoundedAndCrashSafe(t *testing.T) {
	l := newLogWithTenSignatures(t)
	for i := range 1000 {
		assertNoError(t, l.AppendAggregated(Entry{Op: "sign", Key: testKeyID, Input: trust.Digest{byte(i)}}))
	}

	assertNoError(t, l.Flush(), l.Append(newSignEntry(11)))
	trusttest.Must(l.file.WriteAt([]byte("a torn li"), l.writtenExtent.Size))

	l = trusttest.Must(Open(l.cfg))
	defer l.Close()

	if err := l.Append(newSignEntry(10)); !errors.As(err, new(RefusalError)) {
		t.Errorf("Append(10) after a crash = %v, want a refusal", err)
	}

	assertNoError(t, l.Append(newSignEntry(12)))
	keys, _ := l.Inventory()
	r := l.Verify()
	files := len(trusttest.Must(os.ReadDir(l.cfg.Dir)))
	if r.Problem != "" {
		t.Errorf("Problem = %q, want none", r.Problem)
	}

	if r.Lines != 12 { // one more for the 1000 uses, and one each for 11 and 12
		t.Errorf("Lines = %v, want 12", r.Lines)
	}

	if keys[0].Uses != 1012 {
		t.Errorf("keys[0].Uses = %v, want 1012", keys[0].Uses)
	}

	if files != 4 { // including the extent file
		t.Errorf("files = %v, want 4", files)
	}
}

// The log consists of the files 3 to 5 and the extent file. Verify detects a change to any numbered
// file, and Open detects a change to the newest file or the extent file.
func TestTamperingIsDetected(t *testing.T) {
	l := newLogWithTenSignatures(t)
	for name, change := range map[string]func([][]byte) [][]byte{
		"changed": func(l [][]byte) [][]byte {
			l[len(l)/2][80] ^= 1
			return l
		},
		"taken out": func(l [][]byte) [][]byte { return slices.Delete(l, len(l)/2, len(l)/2+1) },
		"end cut":   func(l [][]byte) [][]byte { return l[:len(l)-1] },
		"start cut": func(l [][]byte) [][]byte { return l[1:] },
		"repeated":  func(l [][]byte) [][]byte { return slices.Insert(l, 0, l[0]) },
		"removed":   nil,
	} {
		for _, file := range []string{fileName(3), fileName(4), fileName(5), extentFile} {
			path := filepath.Join(l.cfg.Dir, file)
			before := trusttest.Must(os.ReadFile(path))
			assertNoError(t, os.Remove(path))
			if change != nil {
				lines := change(slices.Collect(bytes.Lines(bytes.Clone(before))))
				assertNoError(t, os.WriteFile(path, slices.Concat(lines...), 0o600))
			}

			if file != extentFile && l.Verify().Problem == "" {
				t.Errorf("%s, %s: Verify found nothing", file, name)
			}

			if file == extentFile || file == fileName(5) {
				if _, err := Open(l.cfg); !errors.Is(err, ErrCorrupt) {
					t.Errorf("%s, %s: Open = %v, want ErrCorrupt", file, name, err)
				}
			}

			assertNoError(t, os.WriteFile(path, before, 0o600))
		}
	}

	if r := l.Verify(); r.Problem != "" {
		t.Error(r.Problem)
	}
}

// A faultyFile reports errors although the call took effect.
type faultyFile struct {
	logFile
	writeErr, syncErr error
}

func (f *faultyFile) Sync() error { return cmp.Or(f.logFile.Sync(), f.syncErr) }

func (f *faultyFile) WriteAt(data []byte, offset int64) (int, error) {
	n, err := f.logFile.WriteAt(data, offset)
	return n, cmp.Or(err, f.writeErr)
}

// A failed write does not raise the high-water mark, so a lower number can still be signed. After a
// failed sync, the log refuses all writes.
func TestFailingDisk(t *testing.T) {
	l := newLogWithTenSignatures(t)
	disk := &faultyFile{logFile: l.file, writeErr: syscall.ENOSPC}
	l.file = disk
	if err := l.Append(newSignEntry(1000)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Append on a full disk = %v", err)
	}

	disk.writeErr = nil
	assertNoError(t, l.Append(newSignEntry(11)))
	for _, disk.syncErr = range []error{syscall.EIO, nil} { // a later sync does not write the lost pages
		if err := l.Append(newSignEntry(12)); !errors.Is(err, ErrWriteFailed) {
			t.Errorf("Append without a durable high-water mark = %v, want ErrWriteFailed", err)
		}

		if err := l.Flush(); !errors.Is(err, ErrWriteFailed) {
			t.Errorf("Flush after a failed sync = %v, want ErrWriteFailed", err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	var c Config
	good, _, _ := c.encodeLine(initialCheckValue("a"), extent{Check: initialCheckValue("b")})
	f.Add(good)
	f.Fuzz(func(t *testing.T, data []byte) {
		if lines := c.decodeLines("a", data); (len(lines) == 1) != bytes.HasPrefix(data, good) {
			t.Errorf("decodeLines(%q) accepts %d lines", data, len(lines))
		}
	})
}
