package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"

	"github.com/cenkalti/backoff/v7"
)

// A Registry accepts what a Follower fetches. The methods without a comment are documented in
// federation.Registry. It must be safe for concurrent use. If it is also a TruncationImporter, it
// gets the truncated events.
type Registry interface {
	listpatch.Store
	View() *registry.View
	NationalChain(firstSequence uint64, maxBytes int) ([][]byte, error)
	Subtree(province trust.Province, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)

	AcceptNationalLists(ctx context.Context, chain [][]byte) error
	AcceptUpdate(ctx context.Context, update registry.Update) error
	StageLeaves(ctx context.Context, update registry.Update) error
	AcceptProof(ctx context.Context, proof evidence.Proof) error
}

// FollowerConfig holds the settings and dependencies of a Follower.
type FollowerConfig struct {
	Sources              []Source // at least one
	Registry             Registry
	PinnedNationalDigest trust.Digest     // digest of the national list with which an empty registry starts
	Clock                func() time.Time // nil means time.Now
	Logger               *slog.Logger     // nil discards log output
}

// A Follower keeps a registry up to date with its sources. It reads the deltas of all sources at
// once and takes each change from the first that delivers it, so a dead, stale or lying source
// causes no delay. It keeps no state of its own: after a restart it compares a base with the
// registry. Run and SyncOnce must not overlap. Status is safe for concurrent use.
type Follower struct {
	cfg          FollowerConfig
	patchApplier *listpatch.Applier

	// mu also guards the fields of upstream, provinceSync and provinceOffer that are marked as
	// guarded by it.
	mu                sync.Mutex
	upstreams         []*upstream
	syncsByProvince   map[trust.Province]*provinceSync
	isInitialLoadDone bool
	syncedAt          time.Time
	confirmedFreshAt  time.Time
}

// maxFetchingProvinces is the number of provinces that may fetch parts at a time. Each holds a
// trust list and a run of leaves in memory. The slots are divided among the sources, with at least
// one for each, so that a stalled source cannot use up the slots of the others.
const maxFetchingProvinces = 3

// NewFollower returns a Follower. It fails if cfg has no source.
func NewFollower(cfg FollowerConfig) (*Follower, error) {
	if len(cfg.Sources) == 0 || cfg.Registry == nil {
		return nil, errors.New("a follower needs an upstream and a registry")
	}

	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	f := &Follower{
		cfg:             cfg,
		patchApplier:    listpatch.NewApplier(cfg.Registry),
		syncsByProvince: map[trust.Province]*provinceSync{},
	}
	for _, source := range cfg.Sources {
		fetchSlotsCh := make(chan struct{}, (maxFetchingProvinces+len(cfg.Sources)-1)/len(cfg.Sources))
		f.upstreams = append(f.upstreams, &upstream{
			Follower:     f,
			source:       source,
			fetchSlotsCh: fetchSlotsCh,
			offers:       map[trust.Province]*provinceOffer{},
		})
	}

	return f, nil
}

// Run follows the sources until ctx is done, and then returns nil. It retries after every error,
// and reports errors in Status.
func (f *Follower) Run(ctx context.Context) error {
	var group sync.WaitGroup
	for _, u := range f.upstreams {
		group.Go(func() {
			u.follow(ctx, func() {
				for _, p := range f.claimIdleProvinces() {
					group.Go(func() { p.processOffers(ctx, true) })
				}
			})
		})
	}

	group.Wait()
	return nil
}

// SyncOnce accepts what each source has now, without waiting for new files. It returns nil if the
// registry then holds everything that at least one source offers.
func (f *Follower) SyncOnce(ctx context.Context) error {
	var errs []error
	for _, u := range f.upstreams {
		if err := u.syncOnce(ctx); err != nil {
			errs = append(errs, fmt.Errorf("following %s: %w", u.source, err))
		}
	}

	if len(errs) < len(f.upstreams) {
		return ctx.Err()
	}

	return errors.Join(errs...)
}

// claimIdleProvinces returns the provinces that have work but no worker, and marks them as having
// one. The caller must call processOffers for each.
func (f *Follower) claimIdleProvinces() (idle []*provinceSync) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range f.syncsByProvince {
		if o, _ := p.nextOffer(); o != nil && !p.hasWorker {
			p.hasWorker = true
			idle = append(idle, p)
		}
	}

	return idle
}

// tryPendingOffers tries each waiting offer once.
func (f *Follower) tryPendingOffers(ctx context.Context) {
	var group sync.WaitGroup
	for _, p := range f.claimIdleProvinces() {
		group.Go(func() { p.processOffers(ctx, false) })
	}

	group.Wait()
}

// These constants bound the delay after a failure. minRetryDelay is also the interval at which a
// directory is polled.
const (
	minRetryDelay      = 200 * time.Millisecond
	maxCheapRetryDelay = 2 * time.Second
	maxRetryDelay      = 30 * time.Second
)

// A retryState records the failures of some work. The zero value means that the work has not
// failed.
type retryState struct {
	err           error
	firstFailedAt time.Time // start of the current run of failures, by the follower's clock
	nextAttemptAt time.Time
	lastDelay     time.Duration // the last value returned by backoff
	backoff       backoff.BackOff
}

// recordFailure schedules the next attempt. Cheap work is repeated soon, and costly work takes at
// most about a tenth of the time. It reports whether the failure is new.
func (r *retryState) recordFailure(err error, startedAt, now time.Time) (isFirstFailure bool) {
	if isFirstFailure = r.err == nil; isFirstFailure {
		r.firstFailedAt = now
		r.backoff = delay.NewBackoff(minRetryDelay, maxCheapRetryDelay)
	}

	r.err = err
	r.lastDelay = r.backoff.NextBackOff()
	r.nextAttemptAt = time.Now().Add(r.lastDelay)
	if !isFirstFailure {
		r.nextAttemptAt = time.Now().Add(min(max(r.lastDelay, 10*time.Since(startedAt)), maxRetryDelay))
	}

	return isFirstFailure
}
