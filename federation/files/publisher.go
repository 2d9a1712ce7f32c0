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
	// headBatchDelay is how long a head that pins nothing new is held back so that it can be
	// published together with others. Each delta costs every follower a request.
	headBatchDelay = 2 * time.Second
	// deltaWaitTimeout is how long a request waits for the next delta. It is short, so that a
	// follower can tell a quiet publisher from one that hangs.
	deltaWaitTimeout = 4 * time.Second
	// stateWaitTimeout is how long a request waits for a description of the registry. It is below
	// the timeouts of common proxies.
	stateWaitTimeout = 25 * time.Second

	// A publisher keeps at most maxRetainedDeltas deltas, totalling at most maxRetainedBytes. A
	// follower that is further behind fetches a base.
	maxRetainedDeltas = 256
	maxRetainedBytes  = 8 << 20
)

var (
	// ErrNoNewDelta is returned when the wait for the next delta times out. It wraps ErrMissing.
	ErrNoNewDelta = fmt.Errorf("nothing has changed: %w", ErrMissing)
	// ErrNotReady is returned when a publisher has no state to offer, or has stopped.
	ErrNotReady = errors.New("no signed data is published")
)

// A Store is the registry as a Publisher reads it. Missing data yields an empty result and no
// error. Successive calls may see different states. It must be safe for concurrent use. The methods
// without a comment are documented in federation.Store.
type Store interface {
	// View returns the view that other provinces may see. A Province is a new value after each change.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View.
	Changed() <-chan struct{}
	NationalChain(firstSequence uint64, maxBytes int) ([][]byte, error)
	ConflictingListEnvelope(digest trust.Digest) ([]byte, error)
	ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error)
	Leaves(province trust.Province, from, to uint64, maxBytes int) ([][]byte, error)
	// SubtreeRoot returns the root of the leaves from index·2^level to the next such index.
	SubtreeRoot(province trust.Province, level uint, index uint64) (trust.Digest, error)
	// TruncatedEvents returns the events that new epochs removed from p's log. It may omit those that
	// the first logSize leaves make redundant, and refuses more than a manifest can name as TooLarge.
	TruncatedEvents(province trust.Province, logSize uint64) ([]statuslog.Entry, error)
	// TruncatedVersion returns a comparable value that changes with TruncatedEvents.
	TruncatedVersion(province trust.Province) (any, error)
}

// PublisherConfig holds the dependencies of a Publisher.
type PublisherConfig struct {
	Registry Store
	Clock    func() time.Time // nil means time.Now
	Logger   *slog.Logger     // nil discards log output
}

// A Publisher is a Source that makes the files from a registry. It stores nothing, and does no work
// until the first file is fetched. It is safe for concurrent use.
type Publisher struct {
	cfg              PublisherConfig
	series           delta.Series
	firstFetch       chan struct{} // closed by the first Fetch
	signalFirstFetch func()
	stopped          chan struct{} // closed when Run returns
	partCache        partCache

	mu       sync.Mutex
	editions []*edition    // consecutive; never changed in place
	scanErr  error         // why the last scan of the registry failed
	changed  chan struct{} // closed and replaced after each change of the fields above

	currentScan  registryScan  // the newest scan, which may be in progress; guarded by mu
	nextScanDone chan struct{} // the done channel of the next scan; guarded by mu
}

// A registryScan is one round of Run, which describes the registry and publishes any urgent
// changes.
type registryScan struct {
	registryChanged <-chan struct{} // closed at the first change of the registry that the scan may have missed
	done            chan struct{}   // closed when the scan finishes
}

// An edition is the state after one delta.
type edition struct {
	*registryState
	number    uint64
	writtenAt trust.Time
	deltaFile []byte // nil for the first edition
}

// NewPublisher returns a Publisher with a new series.
func NewPublisher(cfg PublisherConfig) *Publisher {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	p := &Publisher{
		cfg:        cfg,
		firstFetch: make(chan struct{}),
		stopped:    make(chan struct{}),
		changed:    make(chan struct{}),
	}
	p.signalFirstFetch = sync.OnceFunc(func() { close(p.firstFetch) })
	p.partCache.buildLock = make(chan struct{}, 1)
	p.nextScanDone = make(chan struct{})
	_, _ = rand.Read(p.series[:]) // never fails
	return p
}

// String implements Source.
func (p *Publisher) String() string { return "this process" }

func (p *Publisher) lastPublisherInfo() publisherInfo {
	return publisherInfo{remoteTime: p.cfg.Clock()}
}

// Run makes deltas until ctx is done, and then returns nil. It must be called once.
func (p *Publisher) Run(ctx context.Context) error {
	defer close(p.stopped)

	select {
	case <-p.firstFetch:
	case <-ctx.Done():
		return nil
	}

	latestState := new(registryState)
	publishedState := new(registryState)
	var batchTimer <-chan time.Time // set while heads are held back or a failed scan awaits a retry
	for isOverdue := false; ; {
		scan := p.beginScan()
		next, err := describeRegistry(p.cfg.Registry, latestState, trust.TimeOf(p.cfg.Clock()))
		if err == nil {
			latestState = next
		}

		switch change := latestState.changeKindSince(publishedState); {
		case change == changeUrgent || (change == changeHeadsOnly && isOverdue):
			p.publishEdition(publishedState, latestState)
			publishedState = latestState
			batchTimer = nil
		case batchTimer == nil && (change == changeHeadsOnly || err != nil):
			batchTimer = time.After(headBatchDelay)
		}

		p.setScanErr(err)
		close(scan.done)
		if delay.Sleep(ctx, deltaInterval) != nil {
			return nil
		}

		select {
		case <-scan.registryChanged:
			isOverdue = false
		case <-batchTimer:
			isOverdue = true
			batchTimer = nil
		case <-ctx.Done():
			return nil
		}
	}
}

func (p *Publisher) beginScan() registryScan {
	registryChanged := p.cfg.Registry.Changed()
	p.mu.Lock()
	defer p.mu.Unlock()

	p.currentScan = registryScan{registryChanged, p.nextScanDone}
	p.nextScanDone = make(chan struct{})
	return p.currentScan
}

// awaitScan waits until Run has scanned the registry in its current state or a later one. Otherwise
// a reader that asks right after a change would get a pointer to the previous state. Requests do
// not start scans of their own, so they add no work and wait for about deltaInterval at most.
// awaitScan returns ErrNotReady if the wait ends first. Run must have begun its first scan.
func (p *Publisher) awaitScan(ctx context.Context) error {
	p.mu.Lock()
	done := p.currentScan.done
	if isClosed(p.currentScan.registryChanged) {
		done = p.nextScanDone
	}

	p.mu.Unlock()
	select {
	case <-done:
	case <-p.stopped:
	case <-time.After(stateWaitTimeout):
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

// publishEdition adds an edition for the state current, with the delta from prev.
func (p *Publisher) publishEdition(prev, current *registryState) {
	editions, _, _ := p.snapshot()
	newEdition := &edition{registryState: current, writtenAt: trust.TimeOf(p.cfg.Clock())}
	if len(editions) > 0 {
		newEdition.number = editions[len(editions)-1].number + 1
		m := p.newManifest(newEdition)
		m.National, m.Provinces = current.deltaSince(p.cfg.Registry, prev)
		newEdition.deltaFile = m.Marshal()
	}

	firstRetained := len(editions)
	for size := len(newEdition.deltaFile); firstRetained > 0 && len(editions)-firstRetained < maxRetainedDeltas-1; firstRetained-- {
		if size += len(editions[firstRetained-1].deltaFile); size > maxRetainedBytes {
			break
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.editions = append(editions[firstRetained:len(editions):len(editions)], newEdition)
	p.notifyChanged()
}

func (p *Publisher) newManifest(e *edition) *delta.Manifest {
	return &delta.Manifest{Version: delta.FormatVersion, Series: p.series, Number: e.number, WrittenAt: e.writtenAt}
}

func (p *Publisher) setScanErr(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil && p.scanErr == nil {
		p.cfg.Logger.Warn("cannot publish new files", "error", err)
	}

	p.scanErr = err
	if err != nil && len(p.editions) == 0 {
		p.notifyChanged()
	}
}

// notifyChanged wakes all waiting requests. The caller holds mu.
func (p *Publisher) notifyChanged() {
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *Publisher) snapshot() (editions []*edition, changed <-chan struct{}, scanErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.editions, p.changed, p.scanErr
}

// awaitEdition waits until the edition with the given number exists, and returns all retained
// editions.
func (p *Publisher) awaitEdition(ctx context.Context, number uint64) ([]*edition, error) {
	p.signalFirstFetch()
	wait := deltaWaitTimeout
	if number == 0 { // the first edition, which may take long
		wait = stateWaitTimeout
	}

	for timeout := time.After(wait); ; {
		editions, changed, scanErr := p.snapshot()
		switch {
		case len(editions) == 0 && scanErr != nil:
			return nil, fmt.Errorf("%w: %v", ErrNotReady, scanErr)
		case len(editions) == 0:
		case number <= editions[len(editions)-1].number:
			return editions, nil
		case number > editions[len(editions)-1].number+1:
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

		if len(editions) == 0 {
			return nil, ErrNotReady
		}

		return nil, ErrNoNewDelta
	}
}

// Fetch implements Source. It waits up to 4 s for the next delta. It may return ErrMissing,
// ErrNoNewDelta, ErrNotReady or an error from the Store.
func (p *Publisher) Fetch(ctx context.Context, name string) ([]byte, error) {
	parsedName, err := delta.ParseName(name)
	isManifest := parsedName.Kind == delta.KindBase || parsedName.Kind == delta.KindDelta
	if err != nil || (isManifest && parsedName.Series != p.series) {
		return nil, ErrMissing
	}

	editions, err := p.awaitEdition(ctx, parsedName.Number)
	switch {
	case err != nil:
		return nil, err
	case parsedName.Kind == delta.KindPointer:
		return p.buildPointer(ctx)
	case !isManifest:
		return p.partCache.getOrBuild(
			ctx,
			name,
			func() ([]byte, error) { return buildPart(p.cfg.Registry, editions, parsedName) },
		)
	case parsedName.Number < editions[0].number || (parsedName.Kind == delta.KindDelta && parsedName.Number == 0):
		return nil, ErrMissing
	}

	e := editions[parsedName.Number-editions[0].number]
	if parsedName.Kind == delta.KindDelta {
		return e.deltaFile, nil
	}

	m := p.newManifest(e)
	m.IsBase = true
	m.National = &e.national.NationalChain
	for _, entry := range e.provinces {
		m.Provinces = append(m.Provinces, entry.Province)
	}

	return m.Marshal(), nil
}

// buildPointer returns a pointer to a base with every change so far, except heads that pin nothing
// new. There must be an edition.
func (p *Publisher) buildPointer(ctx context.Context) ([]byte, error) {
	if err := p.awaitScan(ctx); err != nil {
		return nil, err
	}

	editions, _, _ := p.snapshot()
	return (&delta.Pointer{
		Series:     p.series,
		BaseNumber: editions[len(editions)-1].number,
		WrittenAt:  trust.TimeOf(p.cfg.Clock()),
	}).Marshal(), nil
}
