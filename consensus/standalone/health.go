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

// ErrFull is returned for a write while the disk has too little room. Nothing was changed, and the
// write may be repeated.
var ErrFull = disk.ErrFull

// Pebble cannot continue after a write has failed, so writes stop while there is still room for its
// flushes and compactions. They need leastRoom and the size of the database, but no more than
// mostRoom in all.
const (
	leastRoom = 32 << 20
	mostRoom  = 256 << 20
)

// checksumEvery is how often Run records the checksum of the database's manifest.
const checksumEvery = time.Minute

// What the operator of a mirror should do, by exit code. A mirror has nothing that it cannot fetch
// again.
var remedies = map[int]string{
	replica.ExitDiskFull:        "free space on the disk and restart the mirror; until there is room it answers from the data that it has",
	replica.ExitCorruptState:    "check the disk (dmesg, smartctl), delete the directory `registry` in the mirror's folder and restart the mirror; it fetches everything again",
	replica.ExitStorage:         "check the disk (dmesg, smartctl) and restart the mirror",
	replica.ExitFileLimit:       "raise the limit of open files (LimitNOFILE in the unit, `ulimit -n` elsewhere) and restart the mirror",
	replica.ExitUpgradeRequired: "install the newer release again, or delete the directory `registry` in the mirror's folder",
}

// Health is the condition of a registry.
type Health struct {
	Disk     string // why the registry stores nothing now; empty: it does
	Problems store.Problems
	Size     store.Size
}

// Health returns the registry's condition without accessing the disk.
func (r *Registry) Health() Health {
	h := Health{Problems: r.store.Load().Problems(), Size: r.store.Load().Size()}
	if r.full.Load() {
		h.Disk = "the disk is nearly full, so the mirror stores no new data"
	}

	return h
}

// Run audits the stored signatures in the background, as a node does, and records the manifest's
// checksum. It returns nil when ctx is done or the registry is closed, and a *consensus.StopError
// when the registry stops. Read transactions are empty from then on. Call it at most once.
func (r *Registry) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer context.AfterFunc(r.running, cancel)()

	var auditing sync.WaitGroup
	auditing.Go(func() { r.audit(ctx) })
	for recorded := r.View().AppliedIndex; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-time.After(checksumEvery):
			if applied := r.View().AppliedIndex; applied != recorded {
				r.recordChecksums()
				recorded = applied
			}
		}
	}

	cancel()
	auditing.Wait()
	if err := context.Cause(r.running); !errors.Is(err, state.ErrClosed) {
		return err
	}

	return nil
}

// audit has the pace of a node's audit.
func (r *Registry) audit(ctx context.Context) {
	view := func() (*store.View, error) { return r.store.Load().View() }
	a := audit.New(audit.Config{
		View:   view,
		Pin:    r.cfg.Pin,
		FS:     r.cfg.FS,
		Dir:    r.cfg.path(),
		Rate:   500,
		Share:  0.03,
		Every:  6 * time.Hour,
		Logger: r.cfg.Logger,
	})
	if err := a.Run(ctx); err != nil {
		r.stop(disk.Damaged(r.cfg.path(), fmt.Errorf("the state does not verify: %w", err)))
	}
}

func (r *Registry) recordChecksums() {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.prepare() != nil {
		return
	}

	if err := r.store.Load().Sync(); err != nil && !disk.IsFull(err) {
		r.stop(err)
	}
}

// free returns the bytes that are free on the disk. A file system that does not tell has no limit.
func (r *Registry) free() uint64 {
	usage, err := r.cfg.FS.GetDiskUsage(r.cfg.path())
	if err != nil {
		return math.MaxUint64
	}

	return usage.AvailBytes
}

// checkRoom returns ErrFull unless the disk has room for writes, and logs each change. The caller
// holds mu.
func (r *Registry) checkRoom() error {
	free := r.free()
	want := uint64(mostRoom)
	if free < want {
		want = min(want, leastRoom+r.store.Load().Size().DiskBytes)
	}

	if free >= want {
		if r.full.Swap(false) {
			r.cfg.Logger.Info("the disk has room again")
		}

		return nil
	}

	if !r.full.Swap(true) {
		r.cfg.Logger.Error("the disk is nearly full: the mirror stores no new data, and its answers become stale",
			"free", free, "want", want)
	}

	return fmt.Errorf("%w: %d MiB are free, want %d", ErrFull, free>>20, want>>20)
}

// withRemedy is replica.WithRemedy with the advice for a mirror.
func withRemedy(err error) error {
	err = replica.WithRemedy(err)
	if stop, ok := err.(*replica.StopError); ok {
		stop.Remedy = remedies[stop.Code]
	}

	return err
}

// stopError returns the StopError for any failure.
func stopError(err error) *replica.StopError {
	if stop, ok := withRemedy(err).(*replica.StopError); ok {
		return stop
	}

	return &replica.StopError{Code: replica.ExitStorage, Err: err, Remedy: remedies[replica.ExitStorage]}
}

// stop ends writes and read transactions for good, and returns the first reason. A state that
// cannot be trusted gives no verdicts.
func (r *Registry) stop(err error) error {
	r.end(stopError(err))
	r.readings.Show()
	r.readings.End(state.ErrStopped)
	return context.Cause(r.running)
}

// diskFailed exits the process, because only a restart shows which writes reached the disk.
func (r *Registry) diskFailed(err error) {
	stop := stopError(err)
	r.stop(err)
	r.cfg.Logger.Error("the mirror stops", "error", stop)
	r.cfg.Exit(stop.Code)
}

// diskFailedLater is diskFailed for callers that must not block.
func (r *Registry) diskFailedLater(err error) { go r.diskFailed(err) }
