package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Publisher updates a source. It is safe for concurrent use, but only one goroutine may call Publish.
type Publisher struct{ source *ViewSource }

// NotifyChanged closes the channel that Changed returned.
func (p *Publisher) NotifyChanged() {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	p.notifyLocked()
}

// notifyLocked is like NotifyChanged, for a caller that holds the source's mutex.
func (p *Publisher) notifyLocked() {
	close(p.source.changedCh)
	p.source.changedCh = make(chan struct{})
}

// Publish makes appliedView and storeView the newest snapshot, and takes ownership of storeView. It
// returns the error from closing the previous snapshot.
func (p *Publisher) Publish(appliedView *registry.View, storeView *store.View) error {
	tuneGC(appliedView)
	next := newSnapshot(appliedView, storeView)
	p.source.mu.Lock()
	old := p.source.snapshot
	p.source.snapshot = next
	p.source.refreshViewsLocked()
	p.notifyLocked() // under the same lock, so that no reader sees the new state while the old channel is still open
	p.source.mu.Unlock()
	if old == nil {
		return nil
	}

	return old.release()
}

// With manyAnchorsThreshold anchors or more, the findings about the trust lists make up most of an
// idle node's heap, which should not grow to twice their size.
const (
	manyAnchorsThreshold = 20_000
	manyAnchorsGCPercent = 40
	typicalAnchorBytes   = 1_700 // in the envelope
)

func tuneGC(v *registry.View) {
	var anchorCount uint64
	for _, p := range v.Provinces {
		if p.List != nil {
			anchorCount += p.List.AcceptedCount + p.List.RefusedCount
		}
	}

	if anchorCount >= manyAnchorsThreshold {
		store.LowerGCPercent(manyAnchorsGCPercent)
	}
}

// RefreshViews derives the views of the newest snapshot again, after another input of the
// deriveViews function has changed.
func (p *Publisher) RefreshViews() {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	if p.source.snapshot != nil {
		p.source.refreshViewsLocked()
	}
}

// MarkCaughtUp records that the newest snapshot includes everything that the cluster had committed
// when this node started.
func (p *Publisher) MarkCaughtUp() {
	if p.source.HasCaughtUp() {
		return
	}

	p.source.mu.Lock()
	p.source.caughtUp.Store(true)
	if p.source.snapshot != nil {
		p.source.refreshViewsLocked()
	}

	p.source.mu.Unlock()
	p.NotifyChanged()
}

// Stop makes all current and future waits fail with err. Only the first call has an effect.
func (p *Publisher) Stop(err error) {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	if p.source.stopErr == nil {
		p.source.stopErr = err
		close(p.source.stoppedCh)
	}
}

// Close releases the source's snapshot. Open read transactions remain valid.
func (p *Publisher) Close() error {
	p.source.mu.Lock()
	old := p.source.snapshot
	p.source.snapshot = nil
	p.source.mu.Unlock()
	if old == nil {
		return nil
	}

	return old.release()
}
