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
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"

	"github.com/cenkalti/backoff/v5"
)

// A Registry accepts what a Follower fetches. The methods without a comment are those of
// federation.Registry. It must be safe for concurrent use. If it is also a TruncationImporter, it
// gets the truncated events.
type Registry interface {
	View() *registry.View
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	Subtree(p trust.Province, size uint64, level uint, index uint64, maxBytes int) (*statuslog.Subtree, error)

	AcceptNational(ctx context.Context, chain [][]byte) error
	AcceptUpdate(ctx context.Context, update registry.Update) error
	StageLeaves(ctx context.Context, update registry.Update) error
	AcceptProof(ctx context.Context, proof evidence.Proof) error
}

// FollowerConfig holds the settings and dependencies of a Follower.
type FollowerConfig struct {
	Sources  []Source // at least one
	Registry Registry
	Pin      trust.Digest     // of the national list with which an empty registry starts
	Clock    func() time.Time // nil means time.Now
	Logger   *slog.Logger     // nil discards
}

// A Follower keeps a registry up to date with its sources. It reads the deltas of all sources at
// once and takes each change from the first that delivers it, so a dead, stale or lying source
// holds up nothing. It keeps no state of its own: after a restart it compares a base with the
// registry. Run and Once must not overlap. Status is safe for concurrent use.
type Follower struct {
	cfg FollowerConfig

	mu        sync.Mutex // also guards the fields of upstreams, provinces and offers that say so
	upstreams []*upstream
	provinces map[trust.Province]*province
	loaded    bool
	synced    time.Time
	confirmed time.Time
}

// maxFetching is how many provinces fetch parts at a time. Each holds a trust list and a run of
// leaves in memory. The sources share them out, with at least one for each, so that one that stalls
// cannot take those of the others.
const maxFetching = 3

// NewFollower returns a Follower. It fails if cfg has no source.
func NewFollower(cfg FollowerConfig) (*Follower, error) {
	if len(cfg.Sources) == 0 || cfg.Registry == nil {
		return nil, errors.New("a follower needs an upstream and a registry")
	}

	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	f := &Follower{cfg: cfg, provinces: map[trust.Province]*province{}}
	for _, s := range cfg.Sources {
		slots := make(chan struct{}, (maxFetching+len(cfg.Sources)-1)/len(cfg.Sources))
		f.upstreams = append(f.upstreams, &upstream{
			Follower: f,
			source:   s,
			slots:    slots,
			offers:   map[trust.Province]*offer{},
		})
	}

	return f, nil
}

// Run follows the sources until ctx ends, and then returns nil. It retries after every error, and
// reports errors in Status.
func (f *Follower) Run(ctx context.Context) error {
	var group sync.WaitGroup
	for _, u := range f.upstreams {
		group.Go(func() {
			u.follow(ctx, func() {
				for _, p := range f.idleProvinces() {
					group.Go(func() { p.work(ctx, true) })
				}
			})
		})
	}

	group.Wait()
	return nil
}

// Once accepts what each source has now, and waits for no new file. It returns nil if the registry
// then holds all that one of them offers.
func (f *Follower) Once(ctx context.Context) error {
	var failures []error
	for _, u := range f.upstreams {
		if err := u.once(ctx); err != nil {
			failures = append(failures, fmt.Errorf("following %s: %w", u.source, err))
		}
	}

	if len(failures) < len(f.upstreams) {
		return ctx.Err()
	}

	return errors.Join(failures...)
}

// idleProvinces returns the provinces that have work but no worker. The caller must call work for each.
func (f *Follower) idleProvinces() (idle []*province) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range f.provinces {
		if o, _ := p.next(); o != nil && !p.working {
			p.working = true
			idle = append(idle, p)
		}
	}

	return idle
}

// drain tries each waiting offer once.
func (f *Follower) drain(ctx context.Context) {
	var group sync.WaitGroup
	for _, p := range f.idleProvinces() {
		group.Go(func() { p.work(ctx, false) })
	}

	group.Wait()
}

// The bounds of the wait after a failure. The lower one is also how often a directory is read.
const (
	minRetry   = 200 * time.Millisecond
	cheapRetry = 2 * time.Second
	maxRetry   = 30 * time.Second
)

// A retry records the failures of some work. The zero value means that the work has not failed.
type retry struct {
	err    error
	since  time.Time     // of the first failure in a row, by the follower's clock
	at     time.Time     // of the next attempt
	delay  time.Duration // the last of pauses
	pauses backoff.BackOff
}

// failed schedules the next attempt. Cheap work is repeated soon, and costly work takes at most
// about a tenth of the time. It reports whether the failure is new.
func (r *retry) failed(err error, began, now time.Time) (first bool) {
	if first = r.err == nil; first {
		r.since = now
		r.pauses = delay.NewBackoff(minRetry, cheapRetry)
	}

	r.err = err
	r.delay = r.pauses.NextBackOff()
	r.at = time.Now().Add(r.delay)
	if !first {
		r.at = time.Now().Add(min(max(r.delay, 10*time.Since(began)), maxRetry))
	}

	return first
}
