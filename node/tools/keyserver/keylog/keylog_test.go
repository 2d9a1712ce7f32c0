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

var id = trust.KeyID{1}

func signed(number uint64) Entry {
	return Entry{Op: "sign", Key: id, HighWaterMark: &keyclient.HighWaterMark{Series: "national", Number: number}}
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// filled returns a Log that has signed 1 to 10 and retains the files 3 to 5, with three lines each.
func filled(t *testing.T) *Log {
	l := trusttest.Must(Open(Config{Dir: filepath.Join(t.TempDir(), "record"), MaxFileBytes: 1, MaxFiles: 3}))
	t.Cleanup(func() { l.file.Close() })
	check(t, l.Append(Entry{Op: OpCreate, Key: id, Origin: &keyclient.Origin{Made: 1}}))
	for n := uint64(1); n < 10; n += 2 {
		if n == 9 {
			l.cfg.MaxFileBytes = 1 << 20
		}

		check(t, l.Append(signed(n)), l.Append(signed(n+1)), l.Flush())
	}

	return l
}

func TestBoundedAndCrashSafe(t *testing.T) {
	l := filled(t)
	for i := range 1000 {
		check(t, l.AppendAggregated(Entry{Op: "sign", Key: id, Input: trust.Digest{byte(i)}}))
	}

	check(t, l.Flush(), l.Append(signed(11)))
	trusttest.Must(l.file.WriteAt([]byte("a torn li"), l.writtenExtent.Size))

	l = trusttest.Must(Open(l.cfg))
	defer l.Close()

	if err := l.Append(signed(10)); !errors.As(err, new(RefusalError)) {
		t.Errorf("Append(10) after a crash = %v, want a refusal", err)
	}

	check(t, l.Append(signed(12)))
	keys, _ := l.Inventory()
	r := l.Verify()
	files := len(trusttest.Must(os.ReadDir(l.cfg.Dir)))
	if r.Problem != "" || r.Lines != 12 || keys[0].Uses != 1012 || files != 4 {
		t.Errorf("Verify = %+v with %d uses and %d files, want 12 lines, 1012 uses, 4 files", r, keys[0].Uses, files)
	}
}

func TestTampering(t *testing.T) {
	l := filled(t)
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
			check(t, os.Remove(path))
			if change != nil {
				check(
					t,
					os.WriteFile(
						path,
						slices.Concat(change(slices.Collect(bytes.Lines(bytes.Clone(before))))...),
						0o600,
					),
				)
			}

			if file != extentFile && l.Verify().Problem == "" {
				t.Errorf("%s, %s: Verify found nothing", file, name)
			}

			if file == extentFile || file == fileName(5) {
				if _, err := Open(l.cfg); !errors.Is(err, ErrCorrupt) {
					t.Errorf("%s, %s: Open = %v, want ErrCorrupt", file, name, err)
				}
			}

			check(t, os.WriteFile(path, before, 0o600))
		}
	}

	if r := l.Verify(); r.Problem != "" {
		t.Error(r.Problem)
	}
}

// A faulty file reports errors although the call took effect.
type faulty struct {
	logFile
	write, sync error
}

func (f *faulty) Sync() error { return cmp.Or(f.logFile.Sync(), f.sync) }

func (f *faulty) WriteAt(data []byte, offset int64) (int, error) {
	n, err := f.logFile.WriteAt(data, offset)
	return n, cmp.Or(err, f.write)
}

func TestFailingDisk(t *testing.T) {
	l := filled(t)
	disk := &faulty{logFile: l.file, write: syscall.ENOSPC}
	l.file = disk
	if err := l.Append(signed(1000)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Append on a full disk = %v", err)
	}

	disk.write = nil
	check(t, l.Append(signed(11)))
	for _, disk.sync = range []error{syscall.EIO, nil} { // a later sync does not write the lost pages
		if err := l.Append(signed(12)); !errors.Is(err, ErrWriteFailed) || !errors.Is(l.Flush(), ErrWriteFailed) {
			t.Errorf("Append without a durable high-water mark = %v, want ErrWriteFailed", err)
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
