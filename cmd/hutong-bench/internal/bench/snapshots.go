package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// SnapshotsReport compares a plain state with the same state under a storage key.
type SnapshotsReport struct {
	MiB       int           `json:"mib"`
	Plain     SnapshotRates `json:"plain"`
	Encrypted SnapshotRates `json:"sm4_gcm"`
}

// SnapshotRates are in 10^6 bytes of the archive per second of user and system CPU time. Each includes the archive's checksum, and
// reading and writing files in place of the network.
type SnapshotRates struct {
	Send    float64 `json:"send_mb_per_cpu_s"`
	Receive float64 `json:"receive_mb_per_cpu_s"`
	Save    float64 `json:"save_mb_per_cpu_s"`
	Restore float64 `json:"restore_mb_per_cpu_s"`
}

// Snapshots measures a state of size MiB.
func Snapshots(ctx context.Context, size int) (*SnapshotsReport, error) {
	if size < 1 || size > 1<<16 {
		return nil, fmt.Errorf("--mib %d, want 1 to 65536", size)
	}
	dir, err := os.MkdirTemp("", "hutong-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r := &SnapshotsReport{MiB: size}
	cfg := store.Config{FS: store.Disk, Dir: filepath.Join(dir, "state"), Logger: slog.New(slog.DiscardHandler)}
	if err := fillRandom(cfg, size); err != nil {
		return nil, err
	}
	if err := r.Plain.measure(ctx, cfg); err != nil {
		return nil, err
	}
	cfg.Keys = must(atrest.NewKeys(must(sm2sig.Generate(rand.Reader))))
	if err := cfg.Files().Encrypt(cfg.Dir, true); err != nil {
		return nil, err
	}
	return r, r.Encrypted.measure(ctx, cfg)
}

func fillRandom(cfg store.Config, size int) error {
	s, err := store.Open(cfg)
	if err != nil {
		return err
	}
	return cmp.Or(s.Fill("random", func(put func(key, value []byte)) {
		value := make([]byte, 1<<10)
		for i := range uint32(size) << 10 {
			rand.Read(value)
			put(binary.BigEndian.AppendUint32(store.MetaKey("random"), i), value)
		}
	}), s.Close())
}

func (r *SnapshotRates) measure(ctx context.Context, cfg store.Config) error {
	from, err := store.Open(cfg)
	if err != nil {
		return err
	}
	defer from.Close()
	cfg.Dir += "-copy"
	defer os.RemoveAll(cfg.Dir)
	to, err := store.Open(cfg)
	if err != nil {
		return err
	}
	defer to.Close()
	c, err := from.Checkpoint()
	if err != nil {
		return err
	}
	defer c.Remove()
	rate := func(open func(string) (*os.File, error), work func(*os.File) error) float64 {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return 0
		}
		var f *os.File
		if f, err = open(cfg.Dir + ".archive"); err != nil {
			return 0
		}
		defer f.Close()
		before := cpuTime()
		err = work(f)
		return float64(c.Header().Size) / 1e6 / max(cpuTime()-before, time.Microsecond).Seconds()
	}
	r.Send = rate(os.Create, func(f *os.File) error {
		_, err := c.WriteTo(f)
		return err
	})
	r.Receive = rate(os.Open, func(f *os.File) error { return to.Restore(f) })
	r.Save = rate(os.Create, func(f *os.File) error {
		_, err := backup.Write(f, from, backup.Label{Province: "310000", Made: now()}, cfg.Logger)
		return err
	})
	r.Restore = rate(os.Open, func(f *os.File) error {
		_, archive, err := backup.Open(f, cfg.Keys, false)
		if err != nil {
			return err
		}
		return to.Restore(archive)
	})
	return err
}

// Print writes the report as a table.
func (r *SnapshotsReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%-24s %9s %9s\n", "MB per CPU second", "plain", "SM4-GCM")
	const row = "%-24s %9.0f %9.0f\n"
	fmt.Fprintf(w, row, "send a snapshot", r.Plain.Send, r.Encrypted.Send)
	fmt.Fprintf(w, row, "receive a snapshot", r.Plain.Receive, r.Encrypted.Receive)
	fmt.Fprintf(w, row, "save a backup", r.Plain.Save, r.Encrypted.Save)
	fmt.Fprintf(w, row, "restore a backup", r.Plain.Restore, r.Encrypted.Restore)
	fmt.Fprintf(w, "\nA state of %d MiB; every archive was checked. The plain archive has an SM3\ndigest; with SM4-GCM it has a CRC-32C, which is cheaper.\n", r.MiB)
}
