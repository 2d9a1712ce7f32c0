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

// The load consists of verdicts for service counters, each with its own name, office and address.
const (
	auditEntryCount  = 100_000
	entriesPerSecond = 200
	serviceCounters  = 2000
)

// measureAudit divides the bytes of a log by its entries, so the figures include signatures and
// headers.
func (r *Report) measureAudit(ctx context.Context, opts Options, dir string) (err error) {
	opts.Progress("the audit log")
	r.AuditBytes, err = measureAuditEntryBytes(ctx, filepath.Join(dir, "subjects"), false)
	if err != nil {
		return err
	}

	r.AuditIdentifierBytes, err = measureAuditEntryBytes(ctx, filepath.Join(dir, "identifiers"), true)
	return err
}

func measureAuditEntryBytes(ctx context.Context, dir string, withIdentifiers bool) (float64, error) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return 0, err
	}

	var elapsedSeconds atomic.Int64
	log, err := auditlog.Open(auditlog.Config{
		Dir:            dir,
		CheckpointFile: dir + ".checkpoint",
		LogName:        "310000/310000-1",
		SigningKey:     key,
		ReaderKeys:     []*sm2sig.PublicKey{key.Public()},
		Retention:      auditlog.MinRetention,
		FreeBytes:      func() uint64 { return 1 },
		Logger:         slog.Default(),
		ClockInDoubt:   func() bool { return false },
		Now:            func() trust.Time { return trust.Time(1_800_000_000 + elapsedSeconds.Load()) },
	})
	if err != nil {
		return 0, err
	}
	defer log.Close()

	random := rand.New(rand.NewPCG(1, 1))
	for ; elapsedSeconds.Load() < auditEntryCount/entriesPerSecond; elapsedSeconds.Add(1) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}

		for range entriesPerSecond - 1 {
			log.Add(newVerdictEntry(random, withIdentifiers))
		}

		// Commit writes and signs the entries, as happens at the end of each real second.
		if err := log.Commit(newVerdictEntry(random, withIdentifiers)); err != nil {
			return 0, err
		}
	}

	log.Close()
	result, err := auditlog.Verify(auditlog.VerifyConfig{Dir: dir, TrustedKeys: []*sm2sig.PublicKey{key.Public()}})
	if err != nil {
		return 0, err
	}

	if result.Entries != auditEntryCount || result.Findings != nil {
		return 0, fmt.Errorf("the audit log has %d entries and the findings %v, expected %d and no findings",
			result.Entries, result.Findings, auditEntryCount)
	}

	size, err := dirSize(dir)
	return float64(size) / auditEntryCount, err
}

func newVerdictEntry(random *rand.Rand, withIdentifier bool) auditlog.Entry {
	counter := random.IntN(serviceCounters)
	entry := auditlog.Entry{
		Action:  "POST /v1/verify",
		Outcome: "valid",
		Who:     fmt.Sprintf("hall-huangpu-%04d", counter),
		Role:    "requester",
		Office:  fmt.Sprintf("1131000000%07dX", counter),
		Address: fmt.Sprintf("10.31.%d.%d:%d", counter/250, counter%250, 32768+random.IntN(28000)),
	}
	if withIdentifier {
		entry.Note("identifier",
			fmt.Sprintf("1.2.156.3005.2.11100000000013127D001.11310000MB0000000A.%09d.001.X", random.IntN(1e9)))
	}

	entry.Note("subject",
		fmt.Sprintf("%016x%016x%016x%016x", random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64()))
	return entry
}

func dirSize(dir string) (bytes int64, err error) {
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
