package cryptfs_test

import (
	"bytes"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

var (
	storageKeys = must(atrest.NewKeys(must(sm2sig.Generate(crand.Reader))))
	rowValue    = must(io.ReadAll(io.LimitReader(crand.Reader, 9000)))
)

const rowCount = 8

func rowKey(i int) []byte { return fmt.Appendf(nil, "a secret key %d", i) }

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any)  {}
func (quietLogger) Errorf(string, ...any) {}

func openDatabase(d cryptfs.Database) (*pebble.DB, error) {
	return pebble.Open("/db", &pebble.Options{
		FS:                          d.FS(),
		Logger:                      quietLogger{pebble.DefaultLogger},
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		DisableAutomaticCompactions: true,
		DisableTableStats:           true,
		EventListener:               &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
}

// writeRows leaves rows in two tables and in a log. It reports how many are durable.
func writeRows(d cryptfs.Database, durable func(int)) {
	db := must(openDatabase(d))
	for i := range rowCount {
		must(0, db.Set(rowKey(i), rowValue, pebble.Sync))
		durable(i + 1)
		if i%3 == 2 {
			must(0, db.Flush())
		}
	}

	must(0, db.Close())
}

func verifyRows(d cryptfs.Database, n int) error {
	if err := d.CheckKeys("/db"); err != nil {
		return err
	}

	db, err := openDatabase(d)
	if err != nil {
		return err
	}
	defer db.Close()

	for i := range n {
		got, closer, err := db.Get(rowKey(i))
		if err != nil {
			return err
		}
		defer closer.Close()

		if !bytes.Equal(got, rowValue) {
			return fmt.Errorf("row %d differs", i)
		}
	}

	return nil
}

// withHookBeforeEachWrite calls f before each write, with disks that have lost all or half of the
// unsynced data.
func withHookBeforeEachWrite(mem *vfs.MemFS, f func(crash func() cryptfs.Database)) cryptfs.Database {
	return cryptfs.Database{
		BaseFS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			for _, percent := range []int{0, 50} {
				if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
					f(func() cryptfs.Database {
						clone := mem.CrashClone(vfs.CrashCloneCfg{
							UnsyncedDataPercent: percent,
							RNG:                 rand.New(rand.NewPCG(rand.Uint64(), 0)),
						})
						return cryptfs.Database{BaseFS: clone, Keys: storageKeys, Name: "test"}
					})
				}
			}

			return nil
		})),
		Keys: storageKeys,
		Name: "test",
	}
}

// An encrypted database crashes before each of its disk writes. Every crash image has all the rows
// that writeRows had reported as durable by then.
func TestACrashLosesNoSyncedWrite(t *testing.T) {
	var durable, crashes atomic.Int64
	writeRows(withHookBeforeEachWrite(vfs.NewCrashableMem(), func(crash func() cryptfs.Database) {
		if n := int(durable.Load()); n > 0 {
			crashes.Add(1)
			if err := verifyRows(crash(), n); err != nil {
				t.Errorf("after a crash with %d durable rows: %v", n, err)
			}
		}
	}), func(n int) { durable.Store(int64(n)) })

	if crashes.Load() < 50 {
		t.Errorf("%d crashes, want at least 50", crashes.Load())
	}
}

// A plain database is encrypted only if plain files are explicitly allowed. After a crash before
// any write of the conversion, a second run completes it. The result cannot be read without the
// keys.
func TestEncryptResumesAfterACrash(t *testing.T) {
	const allowPlain, refusePlain = true, false
	mem := vfs.NewCrashableMem()
	writeRows(cryptfs.Database{BaseFS: mem}, func(int) {})
	d := cryptfs.Database{BaseFS: mem, Keys: storageKeys, Name: "test"}
	for _, err := range []error{verifyRows(d, rowCount), d.Encrypt("/db", refusePlain)} {
		if !errors.Is(err, atrest.ErrNotEncrypted) || disk.IsCorrupt(err) {
			t.Errorf("plain files: %v, want ErrNotEncrypted and no corruption", err)
		}
	}

	must(0, withHookBeforeEachWrite(mem, func(crash func() cryptfs.Database) {
		d := crash()
		if err := d.Encrypt("/db", allowPlain); err != nil {
			t.Fatalf("Encrypt() after a crash = %v, want nil", err)
		}

		if err := d.Verify("/db"); err != nil {
			t.Fatalf("Verify() after the second run = %v, want nil", err)
		}

		if err := verifyRows(d, rowCount); err != nil {
			t.Errorf("reading the rows after the second run: %v", err)
		}
	}).Encrypt("/db", allowPlain))

	err := verifyRows(cryptfs.Database{BaseFS: mem}, rowCount)
	if !errors.Is(err, atrest.ErrMissingKey) || disk.IsCorrupt(err) {
		t.Errorf("without keys: %v, want ErrMissingKey and no corruption", err)
	}

	must(0, verifyRows(d, rowCount))
}

// The files of an encrypted database do not reveal its row keys, which start with "a secret key". A
// file that was changed, decrypted or encrypted under a different name is refused with its path.
func TestTamperingIsRefusedByName(t *testing.T) {
	mem := vfs.NewCrashableMem()
	d := cryptfs.Database{BaseFS: mem, Keys: storageKeys, Name: "test"}
	writeRows(d, func(int) {})
	readFile := func(fs vfs.FS, path string) []byte { return must(io.ReadAll(must(fs.Open(path)))) }
	newest := map[string]string{}
	for _, name := range slices.Sorted(slices.Values(must(mem.List("/db")))) {
		newest[strings.Trim(name, "0123456789")] = "/db/" + name
	}

	for _, kind := range []string{".sst", ".log", "MANIFEST-"} {
		path := newest[kind]
		changed := readFile(mem, path)
		plain := readFile(d.FS(), path)
		secret := []byte("a secret key")
		if bytes.Contains(changed, secret) {
			t.Errorf("%s: a key is readable on the disk", path)
		}

		if !bytes.Contains(plain, secret) {
			t.Errorf("%s: the decrypted file does not contain a key", path)
		}

		changed[len(changed)/2] ^= 1
		for what, bad := range map[string][]byte{
			"changed": changed,
			"plain":   plain,
			"renamed": storageKeys.Encrypt(plain, "test/000099.sst"),
		} {
			d := cryptfs.Database{BaseFS: mem.CrashClone(vfs.CrashCloneCfg{}), Keys: storageKeys, Name: "test"}
			must(0, disk.WriteSynced(d.BaseFS, path, bytes.NewReader(bad)))
			for _, err := range []error{d.Verify("/db"), verifyRows(d, rowCount)} {
				if err == nil {
					t.Fatalf("%s %s: the file was accepted, want an error", what, path)
				}

				if !strings.Contains(err.Error(), path) {
					t.Errorf("%s %s: error = %q, want it to name the file", what, path, err)
				}

				if pebble.IsCorruptionError(err) == (what == "plain") {
					t.Errorf("%s %s: IsCorruptionError(%v) = %t, want %t",
						what, path, err, what == "plain", what != "plain")
				}
			}
		}
	}
}
