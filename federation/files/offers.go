package files

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"

	"github.com/cenkalti/backoff/v7"
)

const (
	// An offer has at most maxOfferEntries entries, whose inline leaves total at most
	// maxOfferInlineBytes.
	maxOfferEntries     = 16
	maxOfferInlineBytes = 1 << 20
)

// A manifestEntry is the entry of a province in one manifest, or in several that follow each other.
// It is immutable.
type manifestEntry struct {
	mirrorfile.Province
	head     *head.Document   // not verified
	edge     []statuslog.Node // the edge of the log that head pins
	parseErr error            // from mirrorfile.Province.ParseHead; if set, head is nil
}

func newManifestEntry(p mirrorfile.Province) *manifestEntry {
	entry := &manifestEntry{Province: p}
	entry.head, entry.edge, entry.parseErr = p.ParseHead()
	return entry
}

// hasAllLeavesInline reports whether the entry carries all its new leaves inline.
func (e *manifestEntry) hasAllLeavesInline() bool {
	return e.parseErr == nil && e.FirstNewLeaf+uint64(len(e.Leaves)) == e.head.Log.Size
}

// A provinceOffer is what one source has for one province that the registry may be missing.
// Follower.mu guards it.
type provinceOffer struct {
	*provinceSync
	upstream *upstream
	// pendingEntries are the entries since the last base. Keeping only the last entry would not be
	// enough, because a directory has the subtrees of only some entries.
	pendingEntries     []*manifestEntry
	baseGeneration     int  // incremented by each base, which clears pendingEntries
	isInProgress       bool // a worker has taken earlier entries
	wasAttempted       bool // a worker has finished an attempt
	newestHeadIssuedAt trust.Time
	retryState
}

// addEntry appends an entry, and merges it with the previous entry if both carry their leaves
// inline.
func (o *provinceOffer) addEntry(next *manifestEntry) {
	if n := len(o.pendingEntries); n > 0 && next.hasAllLeavesInline() {
		prev := o.pendingEntries[n-1]
		if prev.hasAllLeavesInline() && prev.head.Log.Size == next.FirstNewLeaf &&
			prev.head.Epoch == next.head.Epoch &&
			prev.Leaves.TotalBytes()+next.Leaves.TotalBytes() <= maxOfferInlineBytes {
			merged := *next
			merged.FirstNewLeaf = prev.FirstNewLeaf
			merged.Leaves = slices.Concat(prev.Leaves, next.Leaves)
			next = &merged
			o.pendingEntries = o.pendingEntries[:n-1]
		}
	}

	o.pendingEntries = append(o.pendingEntries, next)
	inlineBytes := 0
	for _, entry := range o.pendingEntries {
		inlineBytes += entry.Leaves.TotalBytes()
	}

	for len(o.pendingEntries) > maxOfferEntries || (len(o.pendingEntries) > 2 && inlineBytes > maxOfferInlineBytes) {
		inlineBytes -= o.pendingEntries[1].Leaves.TotalBytes()
		o.pendingEntries = slices.Delete(o.pendingEntries, 1, 2)
	}

	if next.parseErr == nil {
		o.newestHeadIssuedAt = next.head.Issued
	}

	select {
	case o.newEntryCh <- struct{}{}:
	default:
	}
}

// A provinceSync holds the offers of all sources for one province. At most one worker processes
// them at a time.
type provinceSync struct {
	*Follower
	province   trust.Province
	newEntryCh chan struct{}

	// Guarded by Follower.mu.
	offers    []*provinceOffer // in the order of their turns
	hasWorker bool
	progress  *Progress

	// Owned by the worker.
	sourceTimeout     time.Duration                  // doubles until a head is accepted, because the link may be slow
	timeoutBackoff    backoff.ExponentialBackOff     // the next values of sourceTimeout
	failedPatchCount  int                            // since the last accepted head
	truncationReports map[*upstream]truncationReport // nil before the first report
}

// provinceSyncFor returns the state for a province, creating it if necessary. The caller holds mu.
func (f *Follower) provinceSyncFor(province trust.Province) *provinceSync {
	if f.syncsByProvince[province] == nil {
		f.syncsByProvince[province] = &provinceSync{Follower: f, province: province, newEntryCh: make(chan struct{}, 1)}
		f.syncsByProvince[province].resetSourceTimeout()
	}

	return f.syncsByProvince[province]
}

func (p *provinceSync) resetSourceTimeout() {
	p.timeoutBackoff = backoff.ExponentialBackOff{
		InitialInterval: minSourceTimeout,
		MaxInterval:     maxSourceTimeout,
		Multiplier:      2,
	}
	p.sourceTimeout = p.timeoutBackoff.NextBackOff()
}

// nextOffer returns the offer to try next, or nil, and the time until it is due. The caller holds
// mu.
func (p *provinceSync) nextOffer() (earliest *provinceOffer, wait time.Duration) {
	for _, o := range p.offers {
		untilDue := max(0, time.Until(o.nextAttemptAt))
		if len(o.pendingEntries) > 0 && (earliest == nil || untilDue < wait) {
			earliest = o
			wait = untilDue
		}
	}

	return earliest, wait
}

// processOffers accepts offers until none is left or ctx is done. Unless keepRetrying is set, it
// tries each offer only once, without waiting until it is due.
func (p *provinceSync) processOffers(ctx context.Context, keepRetrying bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer func() {
		p.hasWorker = false
		if len(p.offers) == 0 {
			delete(p.syncsByProvince, p.province)
		}
	}()

	if !keepRetrying {
		for _, o := range slices.Clone(p.offers) {
			if len(o.pendingEntries) > 0 {
				p.tryOffer(ctx, o, false)
			}
		}

		return
	}

	for o, wait := p.nextOffer(); o != nil && ctx.Err() == nil; o, wait = p.nextOffer() {
		if wait == 0 {
			p.tryOffer(ctx, o, len(p.upstreams) > 1)
			continue
		}

		p.mu.Unlock()
		select {
		case <-time.After(wait):
		case <-p.newEntryCh:
		case <-ctx.Done():
		}

		p.mu.Lock()
	}
}

// tryOffer has the registry accept the entries of an offer. Only the result of the last entry
// counts. The caller holds mu, which is released while the job runs.
func (p *provinceSync) tryOffer(ctx context.Context, o *provinceOffer, hasOtherUpstream bool) {
	entries := o.pendingEntries
	baseGeneration := o.baseGeneration
	o.pendingEntries = nil
	o.isInProgress = true
	j := &syncJob{
		provinceSync:     p,
		upstream:         o.upstream,
		hasOtherUpstream: hasOtherUpstream,
		mustYield:        o.upstream.hadLongTurn(),
	}
	p.mu.Unlock()
	err := j.run(ctx, entries)
	p.mu.Lock()
	o.isInProgress = false
	p.progress = nil
	if err != nil && o.baseGeneration == baseGeneration {
		newEntries := o.pendingEntries
		o.pendingEntries = nil
		for _, entry := range append(entries, newEntries...) {
			o.addEntry(entry)
		}
	}

	if i := slices.Index(p.offers, o); i >= 0 { // Move the offer to the back, so that the sources take turns.
		p.offers = append(slices.Delete(p.offers, i, i+1), o)
	}

	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		o.retryState = retryState{}
	case j.isUpstreamSlow:
		if j.holdsSlot {
			p.sourceTimeout = p.timeoutBackoff.NextBackOff()
		}

		return
	case o.recordFailure(fmt.Errorf("%s: %w", p.province, err), j.startedAt, p.cfg.Clock()) && j.storedState() != nil:
		// Log only for known provinces, because a source can invent others.
		p.cfg.Logger.Warn("cannot accept the data of a province",
			"upstream", o.upstream.source.String(), "province", p.province, "error", err)
	}

	o.wasAttempted = true
	o.upstream.updateSyncStatus()
}
