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
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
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
	listpatch.Store
	// View returns the view that other provinces may see. A Province is a new value after each change.
	View() *registry.View
	// Changed returns a channel that is closed at the next change of View.
	Changed() <-chan struct{}
	NationalChain(firstSequence uint64, maxBytes int) ([][]byte, error)
	ConflictingListEnvelope(digest trust.Digest) ([]byte, error)
	// ListEnvelope returns the envelope of the province's trust list with that digest.
	ListEnvelope(province trust.Province, digest trust.Digest) ([]byte, error)
	Leaves(province trust.Province, from, to uint64, maxBytes int) ([][]byte, error)
	// SubtreeRoot returns the root of the leaves from index·2^level to the next such index.
	SubtreeRoot(province trust.Province, level uint, index uint64) (trust.Digest, error)
	// TruncatedEvents returns the events that new epochs removed from the province's log. It may
	// omit those that the first logSize leaves make redundant, and refuses more than a manifest can
	// name as TooLarge.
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
	series           mirrorfile.Series
	firstFetchCh     chan struct{} // closed by the first Fetch
	signalFirstFetch func()
	stoppedCh        chan struct{} // closed when Run returns

	// Compressing a large list takes seconds, and must neither delay nor evict leaves.
	subtreeCache  *partCache
	documentCache *partCache // also holds the patches

	compressedCache *partCache // subtrees and deltas in ContentEncoding

	mu        sync.Mutex
	revisions []*revision   // consecutive; never changed in place
	changedCh chan struct{} // closed and replaced after each change of revisions
	scanErr   error         // why the last scan of the registry failed

	currentScan    registryScan  // the newest scan, which may be in progress; guarded by mu
	nextScanDoneCh chan struct{} // the done channel of the next scan; guarded by mu
}

// A registryScan is one round of Run, which describes the registry and publishes any urgent
// changes.
type registryScan struct {
	registryChangedCh <-chan struct{} // closed at the first change of the registry that the scan may have missed
	done              chan struct{}   // closed when the scan finishes
}

// A revision is the published state after one delta.
type revision struct {
	*registryState
	number    uint64
	writtenAt trust.Time
	deltaFile []byte // nil for the first revision
}

// NewPublisher returns a Publisher with a new series.
func NewPublisher(cfg PublisherConfig) *Publisher {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	p := &Publisher{
		cfg:          cfg,
		firstFetchCh: make(chan struct{}),
		stoppedCh:    make(chan struct{}),
		changedCh:    make(chan struct{}),
	}
	p.signalFirstFetch = sync.OnceFunc(func() { close(p.firstFetchCh) })
	p.subtreeCache = newPartCache(maxCachedSubtreeBytes)
	p.documentCache = newPartCache(maxCachedDocumentBytes)
	p.compressedCache = newPartCache(maxCachedSubtreeBytes)
	p.nextScanDoneCh = make(chan struct{})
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
	defer close(p.stoppedCh)

	select {
	case <-p.firstFetchCh:
	case <-ctx.Done():
		return nil
	}

	latestState := new(registryState)
	publishedState := new(registryState)
	var batchTimerCh <-chan time.Time // set while heads are held back or a failed scan awaits a retry
	for isBatchDue := false; ; {
		scan := p.beginScan()
		scannedState, err := buildRegistryState(p.cfg.Registry, latestState, trust.TimeOf(p.cfg.Clock()))
		if err == nil {
			latestState = scannedState
		}

		switch change := latestState.changeKindSince(publishedState); {
		case change == changeUrgent || (change == changeHeadsOnly && isBatchDue):
			p.publishRevision(publishedState, latestState)
			publishedState = latestState
			batchTimerCh = nil
		case batchTimerCh == nil && (change == changeHeadsOnly || err != nil):
			batchTimerCh = time.After(headBatchDelay)
		}

		p.setScanErr(err)
		close(scan.done)
		if delay.Sleep(ctx, deltaInterval) != nil {
			return nil
		}

		select {
		case <-scan.registryChangedCh:
			isBatchDue = false
		case <-batchTimerCh:
			isBatchDue = true
			batchTimerCh = nil
		case <-ctx.Done():
			return nil
		}
	}
}

func (p *Publisher) beginScan() registryScan {
	registryChangedCh := p.cfg.Registry.Changed()
	p.mu.Lock()
	defer p.mu.Unlock()

	p.currentScan = registryScan{registryChangedCh, p.nextScanDoneCh}
	p.nextScanDoneCh = make(chan struct{})
	return p.currentScan
}

// awaitScan waits until Run has scanned the registry in its current state or a later one. Otherwise
// a reader that asks right after a change would get a pointer to the previous state. Requests do
// not start scans of their own, so they add no work and wait for about deltaInterval at most.
// awaitScan returns ErrNotReady if the wait ends first.
func (p *Publisher) awaitScan(ctx context.Context) error {
	p.mu.Lock()
	done := p.currentScan.done
	if done == nil || isClosed(p.currentScan.registryChangedCh) {
		done = p.nextScanDoneCh
	}

	p.mu.Unlock()
	select {
	case <-done:
	case <-p.stoppedCh:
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

// publishRevision adds a revision for the state current, with the delta from prev.
func (p *Publisher) publishRevision(prev, current *registryState) {
	revisions, _, _ := p.snapshot()
	newRevision := &revision{registryState: current, writtenAt: trust.TimeOf(p.cfg.Clock())}
	if len(revisions) > 0 {
		newRevision.number = revisions[len(revisions)-1].number + 1
		m := p.newManifest(newRevision)
		m.National, m.Provinces = current.deltaSince(p.cfg.Registry, prev)
		newRevision.deltaFile = m.Marshal()
	}

	firstRetained := len(revisions)
	size := len(newRevision.deltaFile)
	for ; firstRetained > 0 && len(revisions)-firstRetained < maxRetainedDeltas-1; firstRetained-- {
		if size += len(revisions[firstRetained-1].deltaFile); size > maxRetainedBytes {
			break
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.revisions = append(revisions[firstRetained:len(revisions):len(revisions)], newRevision)
	close(p.changedCh)
	p.changedCh = make(chan struct{})
}

func (p *Publisher) newManifest(rev *revision) *mirrorfile.Manifest {
	return &mirrorfile.Manifest{
		Version:   mirrorfile.FormatVersion,
		Series:    p.series,
		Number:    rev.number,
		WrittenAt: rev.writtenAt,
	}
}

func (p *Publisher) setScanErr(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil && p.scanErr == nil {
		p.cfg.Logger.Warn("cannot publish new files", "error", err)
	}

	p.scanErr = err
}

func (p *Publisher) snapshot() (revisions []*revision, changedCh <-chan struct{}, scanErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.revisions, p.changedCh, p.scanErr
}

// awaitFirstRevision returns nil if there is a revision, or if a scan of the current registry
// produces one. The failure of an earlier scan does not count, because the node may have caught up
// since then.
func (p *Publisher) awaitFirstRevision(ctx context.Context) error {
	if revisions, _, _ := p.snapshot(); len(revisions) > 0 {
		return nil
	}

	p.signalFirstFetch()
	if err := p.awaitScan(ctx); err != nil {
		return err
	}

	if revisions, _, scanErr := p.snapshot(); len(revisions) == 0 {
		return fmt.Errorf("%w: %v", ErrNotReady, scanErr)
	}

	return nil
}

// awaitRevision waits until the revision with the given number exists, and returns all retained
// revisions.
func (p *Publisher) awaitRevision(ctx context.Context, number uint64) ([]*revision, error) {
	if err := p.awaitFirstRevision(ctx); err != nil {
		return nil, err
	}

	for timeoutCh := time.After(deltaWaitTimeout); ; {
		revisions, changedCh, _ := p.snapshot()
		switch newest := revisions[len(revisions)-1].number; {
		case number <= newest:
			return revisions, nil
		case number > newest+1:
			return nil, ErrMissing
		}

		select {
		case <-changedCh:
		case <-p.stoppedCh:
			return nil, ErrNotReady
		case <-timeoutCh:
			return nil, ErrNoNewDelta
		case <-ctx.Done():
			return nil, ErrNoNewDelta
		}
	}
}

// Fetch implements Source. It waits up to 4 s for the next delta. It may return ErrMissing,
// ErrNoNewDelta, ErrNotReady or an error from the Store.
func (p *Publisher) Fetch(ctx context.Context, name string) ([]byte, error) {
	parsedName, err := mirrorfile.ParseName(name)
	isManifest := parsedName.Kind == mirrorfile.KindBase || parsedName.Kind == mirrorfile.KindDelta
	if err != nil {
		return nil, ErrMissing
	}

	if isManifest && parsedName.Series != p.series {
		return nil, ErrMissing // a different series of manifests
	}

	revisions, err := p.awaitRevision(ctx, parsedName.Number)
	switch {
	case err != nil:
		return nil, err
	case parsedName.Kind == mirrorfile.KindPointer:
		return p.buildPointer(ctx)
	case !isManifest:
		return p.fetchPart(ctx, revisions, parsedName)
	case parsedName.Number < revisions[0].number || (parsedName.Kind == mirrorfile.KindDelta && parsedName.Number == 0):
		return nil, ErrMissing
	}

	rev := revisions[parsedName.Number-revisions[0].number]
	if parsedName.Kind == mirrorfile.KindDelta {
		return rev.deltaFile, nil
	}

	m := p.newManifest(rev)
	m.IsBase = true
	m.National = &rev.national.NationalChain
	for _, entry := range rev.provinces {
		m.Provinces = append(m.Provinces, entry.Province)
	}

	return m.Marshal(), nil
}

// buildPointer returns a pointer to a base with every change so far, except heads that pin nothing
// new. There must be a revision.
func (p *Publisher) buildPointer(ctx context.Context) ([]byte, error) {
	if err := p.awaitScan(ctx); err != nil {
		return nil, err
	}

	revisions, _, _ := p.snapshot()
	return (&mirrorfile.Pointer{
		Series:     p.series,
		BaseNumber: revisions[len(revisions)-1].number,
		WrittenAt:  trust.TimeOf(p.cfg.Clock()),
	}).Marshal(), nil
}
