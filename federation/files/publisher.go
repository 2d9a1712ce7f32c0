package files

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// deltaInterval is the minimum time between two deltas. It is the delay that a hop can add to a
	// revocation.
	deltaInterval = 100 * time.Millisecond
	// headDelay is how long a head that pins nothing new waits for others. Each delta costs a
	// request of every follower.
	headDelay = 2 * time.Second
	// deltaWait is how long a request waits for the next delta. It is short, so that a follower can
	// tell a quiet publisher from one that hangs.
	deltaWait = 4 * time.Second
	// maxWait is how long a request waits for a description of the registry. It is below the
	// timeouts of common proxies.
	maxWait = 25 * time.Second

	// A publisher keeps at most keptDeltas deltas of together keptBytes. A follower that is further
	// behind takes a base.
	keptDeltas = 256
	keptBytes  = 8 << 20
)

var (
	// ErrNotYet is returned when the wait for the next delta has ended. It wraps ErrMissing.
	ErrNotYet = fmt.Errorf("nothing has changed: %w", ErrMissing)
	// ErrNotReady is returned when a publisher has no state to offer, or has stopped.
	ErrNotReady = errors.New("no signed data is published")
)

// A Store is the registry as a Publisher reads it. Missing data yields an empty result and no
// error. Successive calls may see different states. It must be safe for concurrent use. The methods
// without a comment are those of federation.Store.
type Store interface {
	// View returns the view that other provinces may see. A Province is a new value after each change.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View.
	Changed() <-chan struct{}
	NationalChain(from uint64, maxBytes int) ([][]byte, error)
	RivalEnvelope(digest trust.Digest) ([]byte, error)
	ListEnvelope(p trust.Province, digest trust.Digest) ([]byte, error)
	Leaves(p trust.Province, from, to uint64, maxBytes int) ([][]byte, error)
	// SubtreeRoot returns the root of the leaves from index·2^level to the next such index.
	SubtreeRoot(p trust.Province, level uint, index uint64) (trust.Digest, error)
	// TruncatedEvents returns the events that new epochs removed from p's log. It may omit those that
	// the first logSize leaves make redundant, and refuses more than a manifest can name as TooLarge.
	TruncatedEvents(p trust.Province, logSize uint64) ([]statuslog.Entry, error)
	// TruncatedVersion returns a comparable value that changes with TruncatedEvents.
	TruncatedVersion(p trust.Province) (any, error)
}

// PublisherConfig holds the dependencies of a Publisher.
type PublisherConfig struct {
	Registry Store
	Clock    func() time.Time // nil means time.Now
	Logger   *slog.Logger     // nil discards
}

// A Publisher is a Source that makes the files from a registry. It stores nothing, and does no work
// until the first file is fetched. It is safe for concurrent use.
type Publisher struct {
	cfg     PublisherConfig
	series  delta.Series
	wanted  chan struct{} // closed by the first Fetch
	want    func()
	stopped chan struct{} // closed when Run returns
	parts   partCache

	mu      sync.Mutex
	kept    []*edition    // consecutive; never changed in place
	failure error         // why the last look at the registry gave no state
	changed chan struct{} // closed and replaced after each change of the fields above

	look     look          // the newest, which may be in progress; guarded by mu
	nextDone chan struct{} // the done of the look after it; guarded by mu
}

// A look is one round of Run: it describes the registry, and publishes what is urgent.
type look struct {
	outdated <-chan struct{} // closed at the first change of the registry that the look may have missed
	done     chan struct{}   // closed at its end
}

// An edition is the state after one delta.
type edition struct {
	*state
	number  uint64
	written trust.Time
	delta   []byte // the file; nil for the first edition
}

// NewPublisher returns a Publisher with a new series.
func NewPublisher(cfg PublisherConfig) *Publisher {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	p := &Publisher{cfg: cfg, wanted: make(chan struct{}), stopped: make(chan struct{}), changed: make(chan struct{})}
	p.want = sync.OnceFunc(func() { close(p.wanted) })
	p.parts.turn = make(chan struct{}, 1)
	p.nextDone = make(chan struct{})
	_, _ = rand.Read(p.series[:]) // never fails
	return p
}

// String implements Source.
func (p *Publisher) String() string { return "this process" }

func (p *Publisher) lastAnswer() answer { return answer{date: p.cfg.Clock()} }

// Run makes deltas until ctx ends, and then returns nil. It must be called once.
func (p *Publisher) Run(ctx context.Context) error {
	defer close(p.stopped)

	select {
	case <-p.wanted:
	case <-ctx.Done():
		return nil
	}

	seen := new(state)
	published := new(state)
	var due <-chan time.Time // set while heads or a failure wait
	for overdue := false; ; {
		current := p.beginLook()
		next, err := describe(p.cfg.Registry, seen, trust.TimeOf(p.cfg.Clock()))
		if err == nil {
			seen = next
		}

		switch news := seen.since(published); {
		case news == urgent || (news == headsOnly && overdue):
			p.publish(published, seen)
			published = seen
			due = nil
		case due == nil && (news == headsOnly || err != nil):
			due = time.After(headDelay)
		}

		p.setFailure(err)
		close(current.done)
		if delay.Sleep(ctx, deltaInterval) != nil {
			return nil
		}

		select {
		case <-current.outdated:
			overdue = false
		case <-due:
			overdue = true
			due = nil
		case <-ctx.Done():
			return nil
		}
	}
}

func (p *Publisher) beginLook() look {
	outdated := p.cfg.Registry.Changed()
	p.mu.Lock()
	defer p.mu.Unlock()

	p.look = look{outdated, p.nextDone}
	p.nextDone = make(chan struct{})
	return p.look
}

// awaitLook waits until Run has looked at the registry as it is now, or at a later state. Otherwise
// a reader that asks right after a change would get a pointer to the state before it. Requests
// start no look of their own, so they add no work and wait about deltaInterval at most. It returns
// ErrNotReady if the wait ends first. Run must have begun its first look.
func (p *Publisher) awaitLook(ctx context.Context) error {
	p.mu.Lock()
	done := p.look.done
	if isClosed(p.look.outdated) {
		done = p.nextDone
	}

	p.mu.Unlock()
	select {
	case <-done:
	case <-p.stopped:
	case <-time.After(maxWait):
	case <-ctx.Done():
	}

	if !isClosed(done) {
		return ErrNotReady
	}

	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// publish adds the edition that follows the state before.
func (p *Publisher) publish(before, now *state) {
	kept, _, _ := p.editions()
	e := &edition{state: now, written: trust.TimeOf(p.cfg.Clock())}
	if len(kept) > 0 {
		e.number = kept[len(kept)-1].number + 1
		m := p.manifest(e)
		m.National, m.Provinces = now.changes(p.cfg.Registry, before)
		e.delta = m.Marshal()
	}

	from := len(kept)
	for size := len(e.delta); from > 0 && len(kept)-from < keptDeltas-1; from-- {
		if size += len(kept[from-1].delta); size > keptBytes {
			break
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.kept = append(kept[from:len(kept):len(kept)], e)
	p.announce()
}

func (p *Publisher) manifest(e *edition) *delta.Manifest {
	return &delta.Manifest{Version: delta.FormatVersion, Series: p.series, Number: e.number, WrittenAt: e.written}
}

func (p *Publisher) setFailure(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil && p.failure == nil {
		p.cfg.Logger.Warn("no new files are published", "error", err)
	}

	p.failure = err
	if err != nil && len(p.kept) == 0 {
		p.announce()
	}
}

// announce wakes all waiting requests. The caller holds mu.
func (p *Publisher) announce() {
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *Publisher) editions() (kept []*edition, changed <-chan struct{}, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept, p.changed, p.failure
}

// await returns the kept editions once the one with this number exists.
func (p *Publisher) await(ctx context.Context, number uint64) ([]*edition, error) {
	p.want()
	wait := deltaWait
	if number == 0 { // the first edition, which may take long
		wait = maxWait
	}

	for timeout := time.After(wait); ; {
		kept, changed, failure := p.editions()
		switch {
		case len(kept) == 0 && failure != nil:
			return nil, fmt.Errorf("%w: %v", ErrNotReady, failure)
		case len(kept) == 0:
		case number <= kept[len(kept)-1].number:
			return kept, nil
		case number > kept[len(kept)-1].number+1:
			return nil, ErrMissing
		}

		select {
		case <-changed:
			continue
		case <-p.stopped:
			return nil, ErrNotReady
		case <-timeout:
		case <-ctx.Done():
		}

		if len(kept) == 0 {
			return nil, ErrNotReady
		}

		return nil, ErrNotYet
	}
}

// Fetch implements Source. It waits up to 4 s for the next delta. Errors: ErrMissing, ErrNotYet,
// ErrNotReady, and those of the Store.
func (p *Publisher) Fetch(ctx context.Context, name string) ([]byte, error) {
	n, err := delta.ParseName(name)
	manifest := n.Kind == delta.KindBase || n.Kind == delta.KindDelta
	if err != nil || (manifest && n.Series != p.series) {
		return nil, ErrMissing
	}

	kept, err := p.await(ctx, n.Number)
	switch {
	case err != nil:
		return nil, err
	case n.Kind == delta.KindPointer:
		return p.pointer(ctx)
	case !manifest:
		return p.parts.get(ctx, name, func() ([]byte, error) { return makePart(p.cfg.Registry, kept, n) })
	case n.Number < kept[0].number || (n.Kind == delta.KindDelta && n.Number == 0):
		return nil, ErrMissing
	}

	e := kept[n.Number-kept[0].number]
	if n.Kind == delta.KindDelta {
		return e.delta, nil
	}

	m := p.manifest(e)
	m.IsBase = true
	m.National = &e.national.NationalChain
	for _, entry := range e.provinces {
		m.Provinces = append(m.Provinces, entry.Province)
	}

	return m.Marshal(), nil
}

// pointer returns a pointer to a base with every change so far, except heads that pin nothing new.
// There must be an edition.
func (p *Publisher) pointer(ctx context.Context) ([]byte, error) {
	if err := p.awaitLook(ctx); err != nil {
		return nil, err
	}

	kept, _, _ := p.editions()
	return (&delta.Pointer{
		Series:     p.series,
		BaseNumber: kept[len(kept)-1].number,
		WrittenAt:  trust.TimeOf(p.cfg.Clock()),
	}).Marshal(), nil
}
