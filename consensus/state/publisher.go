package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Publisher updates a source. It is safe for concurrent use, but only one goroutine may call Publish.
type Publisher struct{ s *Source }

// Announce closes the channel that Changed returned.
func (w *Publisher) Announce() {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	w.announce()
}

// announce is Announce for a caller that holds the source's mutex.
func (w *Publisher) announce() {
	close(w.s.changed)
	w.s.changed = make(chan struct{})
}

// Publish makes applied and v the newest snapshot, and takes ownership of v. It returns the error
// from closing the previous snapshot.
func (w *Publisher) Publish(applied *registry.View, v *store.View) error {
	limitGarbage(applied)
	next := newSnapshot(applied, v)
	w.s.mu.Lock()
	old := w.s.newest
	w.s.newest = next
	w.s.derive()
	w.announce() // under the same lock, so that no reader sees the new state while the old channel is still open
	w.s.mu.Unlock()
	if old == nil {
		return nil
	}

	return old.release()
}

// From manyAnchors on, the compressed trust lists are most of an idle node's heap, and should not
// take twice their size.
const (
	manyAnchors     = 20_000
	garbageWithMany = 40 // percent
)

func limitGarbage(v *registry.View) {
	var anchors uint64
	for _, p := range v.Provinces {
		if p.List != nil {
			anchors += p.List.AcceptedCount + p.List.RefusedCount
		}
	}

	if anchors >= manyAnchors {
		store.LimitGarbage(garbageWithMany)
	}
}

// Show derives the views of the newest snapshot again, after another input of the show function has
// changed.
func (w *Publisher) Show() {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	if w.s.newest != nil {
		w.s.derive()
	}
}

// CaughtUp records that the newest snapshot includes everything that the cluster had committed when
// this node started.
func (w *Publisher) CaughtUp() {
	if w.s.CaughtUp() {
		return
	}

	w.s.mu.Lock()
	w.s.caughtUp.Store(true)
	if w.s.newest != nil {
		w.s.derive()
	}

	w.s.mu.Unlock()
	w.Announce()
}

// End makes all current and future waits fail with why. Only the first call has an effect.
func (w *Publisher) End(why error) {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	if w.s.why == nil {
		w.s.why = why
		close(w.s.ended)
	}
}

// Close releases the source's snapshot. Open read transactions remain valid.
func (w *Publisher) Close() error {
	w.s.mu.Lock()
	old := w.s.newest
	w.s.newest = nil
	w.s.mu.Unlock()
	if old == nil {
		return nil
	}

	return old.release()
}
