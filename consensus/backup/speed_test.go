//go:build integration && unix

package backup

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkSnapshots sends, receives, saves and restores a state of 256 MiB, plain and with
// SM4-GCM. It needs 1 GiB in TMPDIR.
//
// MB/cpu-s is 10^6 bytes of the archive per second of user and system CPU time. It includes the
// archive's checksum, and reading and writing a file in place of the network. The plain archive has
// an SM3 digest; with SM4-GCM it has a CRC-32C, which is cheaper.
func BenchmarkSnapshots(b *testing.B) {
	for _, cipher := range ciphers {
		b.Run("cipher="+cipher, func(b *testing.B) {
			steps, size := snapshotSteps(b, cipher, 256)
			for _, s := range steps {
				b.Run("step="+s.name, func(b *testing.B) {
					if s.prepare != nil {
						assertNoError(b, s.prepare())
					}

					before := cpuTime()
					for b.Loop() {
						assertNoError(b, s.run())
					}

					b.ReportMetric(float64(b.N)*size/1e6/(cpuTime()-before).Seconds(), "MB/cpu-s")
				})
			}
		})
	}
}

// Sending, receiving, saving and restoring a small state succeed with each cipher. These are the
// steps of BenchmarkSnapshots.
func TestSnapshots(t *testing.T) {
	const stateMiB = 1
	for _, cipher := range ciphers {
		steps, _ := snapshotSteps(t, cipher, stateMiB)
		for _, s := range steps {
			if err := s.run(); err != nil {
				t.Fatalf("%s, %s: %v", cipher, s.name, err)
			}
		}
	}
}

var ciphers = []string{"plain", "sm4-gcm"}

// A step writes or reads an archive. prepare writes the archive that it reads, and may be nil.
type step struct {
	name         string
	prepare, run func() error
}

// snapshotSteps creates a state of random data. It returns the steps in an order that needs no
// prepare, and the bytes of the archive.
func snapshotSteps(t testing.TB, cipher string, mib uint32) (steps []step, size float64) {
	dir := t.TempDir()
	cfg := store.Config{FS: store.DiskFS, Dir: filepath.Join(dir, "state"), Logger: slog.New(slog.DiscardHandler)}
	fillRandom(t, cfg, mib)
	if cipher != "plain" {
		cfg.Keys = trusttest.Must(atrest.NewKeys(trusttest.NewKey()))
		assertNoError(t, cfg.CryptDatabase().Encrypt(cfg.Dir, true))
	}

	open := func(name string) *store.Store {
		cfg.Dir = filepath.Join(dir, name)
		s := trusttest.Must(store.Open(cfg))
		t.Cleanup(func() { assertNoError(t, s.Close()) })
		return s
	}

	from, to := open("state"), open("copy")
	c := trusttest.Must(from.Checkpoint())
	t.Cleanup(func() { c.Remove() })

	withArchive := func(open func(string) (*os.File, error), work func(*os.File) error) func() error {
		return func() error {
			f := trusttest.Must(open(filepath.Join(dir, "archive")))
			return cmp.Or(work(f), f.Close())
		}
	}

	send := withArchive(os.Create, func(f *os.File) error {
		_, err := c.WriteTo(f)
		return err
	})

	receive := withArchive(os.Open, func(f *os.File) error { return to.Restore(f) })
	save := withArchive(os.Create, func(f *os.File) error {
		_, err := Write(f, from, Label{Province: "310000", Made: 1_800_000_000}, nil, cfg.Logger)
		return err
	})

	restore := withArchive(os.Open, func(f *os.File) error {
		_, archive, err := Open(f, cfg.Keys, refusePlain)
		if err != nil {
			return err
		}

		return to.Restore(archive)
	})

	return []step{
		{"send", nil, send},
		{"receive", send, receive},
		{"save", nil, save},
		{"restore", save, restore},
	}, float64(c.Header().Size)
}

// fillRandom creates a plain state, because Fill does not encrypt.
func fillRandom(t testing.TB, cfg store.Config, mib uint32) {
	s := trusttest.Must(store.Open(cfg))
	assertNoError(t, cmp.Or(s.IngestSorted("random", func(put func(key, value []byte)) {
		value := make([]byte, 1<<10)
		for i := range mib << 10 {
			rand.Read(value)
			put(binary.BigEndian.AppendUint32(store.MetaKey("random"), i), value)
		}
	}), s.Close()))
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func assertNoError(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
