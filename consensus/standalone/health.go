package standalone

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/audit"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// ErrDiskFull is returned for a write while the disk has too little free space. Nothing has
// changed, and the write may be retried.
var ErrDiskFull = disk.ErrFull

// Pebble cannot continue after a write has failed, so writes stop while there is still space for
// its flushes and compactions. These need minHeadroomBytes plus the size of the database, up to a
// total of maxHeadroomBytes.
const (
	minHeadroomBytes = 32 << 20
	maxHeadroomBytes = 256 << 20
)

// checksumInterval is how often Run records the checksum of the database's manifest.
const checksumInterval = time.Minute

// remediesByExitCode says what the operator of a mirror should do, by exit code. A mirror has
// nothing that it cannot fetch again.
var remediesByExitCode = map[int]string{
	replica.ExitDiskFull:        "free up disk space and restart the mirror; until there is enough space, it answers from the data that it already has",
	replica.ExitCorruptState:    "check the disk (dmesg, smartctl), delete the directory `registry` in the mirror's folder and restart the mirror; it will fetch everything again",
	replica.ExitStorage:         "check the disk (dmesg, smartctl) and restart the mirror",
	replica.ExitFileLimit:       "raise the open file limit (LimitNOFILE in the unit, `ulimit -n` elsewhere) and restart the mirror",
	replica.ExitUpgradeRequired: "install the newer release; to go back instead, delete the directory `registry` in the mirror's folder and run the mirror with this release",
}

// Health is the condition of a registry.
type Health struct {
	DiskProblem   string // why the registry cannot store data at present; empty if it can
	StoreProblems store.Problems
	StoreUsage    store.Usage
}

// Health returns the registry's condition without accessing the disk.
func (r *Registry) Health() Health {
	h := Health{StoreProblems: r.store.Load().Problems(), StoreUsage: r.store.Load().Usage()}
	if r.isDiskFull.Load() {
		h.DiskProblem = "the disk is nearly full, so the mirror is not storing new data"
	}

	return h
}

// Run audits the stored signatures in the background, as a node does, converts the trust lists of
// an earlier cluster version, and records the manifest's checksum. It returns nil when ctx is done
// or the registry is closed, and a *consensus.StopError when the registry stops. Read transactions
// are empty from then on. Call it at most once.
func (r *Registry) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer context.AfterFunc(r.runningCtx, cancel)()

	var wg sync.WaitGroup
	wg.Go(func() { r.runAudit(ctx) })
	wg.Go(func() { r.verifier.RunMigration(ctx, func() bool { return true }, r.cfg.Logger) })
	for recordedIndex := r.View().AppliedIndex; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-time.After(checksumInterval):
			if appliedIndex := r.View().AppliedIndex; appliedIndex != recordedIndex {
				r.recordChecksums()
				recordedIndex = appliedIndex
			}
		}
	}

	cancel()
	wg.Wait()
	if err := context.Cause(r.runningCtx); !errors.Is(err, state.ErrClosed) {
		return err
	}

	return nil
}

// runAudit audits the stored signatures at the same pace as a node.
func (r *Registry) runAudit(ctx context.Context) {
	openView := func() (*store.View, error) { return r.store.Load().View() }
	auditor := audit.New(audit.Config{
		OpenView:      openView,
		ServedView:    r.View,
		Pin:           r.cfg.Pin,
		FS:            r.cfg.FS,
		Dir:           r.cfg.dataDir(),
		SignatureRate: 500,
		MaxDutyCycle:  0.03,
		Interval:      6 * time.Hour,
		ListTurns:     &r.ListTurns,
		Logger:        r.cfg.Logger,
	})
	if err := auditor.Run(ctx); err != nil {
		_ = r.stop(disk.NewCorruptionError(r.cfg.dataDir(), fmt.Errorf("state verification failed: %w", err)))
	}
}

func (r *Registry) recordChecksums() {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.prepareWrite() != nil {
		return
	}

	if err := r.store.Load().Sync(); err != nil && !disk.IsFull(err) {
		_ = r.stop(err)
	}
}

// freeBytes returns the free space on the disk. A file system that does not report it is treated as
// unlimited.
func (r *Registry) freeBytes() uint64 {
	usage, err := r.cfg.FS.GetDiskUsage(r.cfg.dataDir())
	if err != nil {
		return math.MaxUint64
	}

	return usage.AvailBytes
}

// checkFreeSpace returns ErrDiskFull unless the disk has room for writes, and logs each change. The
// caller holds mu.
func (r *Registry) checkFreeSpace() error {
	freeBytes := r.freeBytes()
	requiredBytes := uint64(maxHeadroomBytes)
	if freeBytes < requiredBytes {
		requiredBytes = min(requiredBytes, minHeadroomBytes+r.store.Load().Usage().DiskBytes)
	}

	if freeBytes >= requiredBytes {
		if r.isDiskFull.Swap(false) {
			r.cfg.Logger.Info("the disk has enough free space again")
		}

		return nil
	}

	if !r.isDiskFull.Swap(true) {
		r.cfg.Logger.Error("the disk is nearly full: the mirror is not storing new data, and its responses will become stale",
			"free", freeBytes, "want", requiredBytes)
	}

	return fmt.Errorf("%w: free space is %d MiB, must be at least %d", ErrDiskFull, freeBytes>>20, requiredBytes>>20)
}

// withMirrorRemedy is replica.WithRemedy with the advice for a mirror.
func withMirrorRemedy(err error) error {
	err = replica.WithRemedy(err)
	if stopErr, ok := err.(*replica.StopError); ok {
		stopErr.Remedy = remediesByExitCode[stopErr.Code]
	}

	return err
}

// toStopError returns the StopError for any failure.
func toStopError(err error) *replica.StopError {
	if stopErr, ok := withMirrorRemedy(err).(*replica.StopError); ok {
		return stopErr
	}

	return &replica.StopError{Code: replica.ExitStorage, Err: err, Remedy: remediesByExitCode[replica.ExitStorage]}
}

// stop permanently ends writes and read transactions, because a state that cannot be trusted must
// not produce verdicts. It returns the reason for which the registry first stopped.
func (r *Registry) stop(err error) error {
	r.cancel(toStopError(err))
	r.publisher.RefreshViews()
	r.publisher.Stop(state.ErrStopped)
	return context.Cause(r.runningCtx)
}

// exitOnDiskFailure exits the process, because only a restart shows which writes reached the disk.
func (r *Registry) exitOnDiskFailure(err error) {
	stopErr := toStopError(err)
	_ = r.stop(err)
	r.cfg.Logger.Error("stopping the mirror", "error", stopErr)
	r.cfg.Exit(stopErr.Code)
}

// exitOnDiskFailureAsync is exitOnDiskFailure for callers that must not block.
func (r *Registry) exitOnDiskFailureAsync(err error) { go r.exitOnDiskFailure(err) }
