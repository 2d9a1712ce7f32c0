package records

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The load: verdicts for service counters, each with its own name, office and address.
const (
	entries   = 100_000
	perSecond = 200
	counters  = 2000
)

// measureAudit divides the bytes of a log by its entries, so the figures include signatures and
// headers.
func (r *Report) measureAudit(ctx context.Context, o Options, dir string) (err error) {
	o.Progress("the audit log")
	if r.AuditBytes, err = auditEntryBytes(ctx, filepath.Join(dir, "subjects"), false); err == nil {
		r.AuditIdentifierBytes, err = auditEntryBytes(ctx, filepath.Join(dir, "identifiers"), true)
	}

	return err
}

func auditEntryBytes(ctx context.Context, dir string, identifiers bool) (float64, error) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return 0, err
	}

	var second atomic.Int64
	log, err := auditlog.Open(auditlog.Config{
		Dir:            dir,
		CheckpointFile: dir + ".checkpoint",
		Name:           "310000/310000-1",
		SigningKey:     key,
		ReaderKeys:     []*sm2sig.PublicKey{key.Public()},
		Retention:      auditlog.MinRetention,
		FreeBytes:      func() uint64 { return 1 },
		Logger:         slog.Default(),
		ClockInDoubt:   func() bool { return false },
		Now:            func() trust.Time { return trust.Time(1_800_000_000 + second.Load()) },
	})
	if err != nil {
		return 0, err
	}
	defer log.Close()

	for random := rand.New(rand.NewPCG(1, 1)); second.Load() < entries/perSecond; second.Add(1) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}

		for range perSecond - 1 {
			log.Add(verdict(random, identifiers))
		}

		// writes and signs, as the end of a real second does
		if err := log.Commit(verdict(random, identifiers)); err != nil {
			return 0, err
		}
	}

	log.Close()
	r, err := auditlog.Verify(auditlog.VerifyConfig{Dir: dir, Keys: []*sm2sig.PublicKey{key.Public()}})
	if err != nil {
		return 0, err
	}

	if r.Entries != entries || r.Findings != nil {
		return 0, fmt.Errorf("the log has %d entries and the findings %v, want %d and none",
			r.Entries, r.Findings, entries)
	}

	bytes, err := size(dir)
	return float64(bytes) / entries, err
}

func verdict(random *rand.Rand, identifier bool) auditlog.Entry {
	n := random.IntN(counters)
	e := auditlog.Entry{
		Action:  "POST /v1/verify",
		Outcome: "valid",
		Who:     fmt.Sprintf("hall-huangpu-%04d", n),
		Role:    "requester",
		Office:  fmt.Sprintf("1131000000%07dX", n),
		Address: fmt.Sprintf("10.31.%d.%d:%d", n/250, n%250, 32768+random.IntN(28000)),
	}
	if identifier {
		e.Note(
			"identifier",
			fmt.Sprintf("1.2.156.3005.2.11100000000013127D001.11310000MB0000000A.%09d.001.X", random.IntN(1e9)),
		)
	}

	e.Note(
		"subject",
		fmt.Sprintf("%016x%016x%016x%016x", random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64()),
	)
	return e
}

func size(dir string) (bytes int64, err error) {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		info, err := f.Info()
		if err != nil {
			return 0, err
		}

		bytes += info.Size()
	}

	return bytes, err
}
