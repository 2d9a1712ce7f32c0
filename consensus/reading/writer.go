package reading

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Writer fills a source. Its methods may be called by many goroutines, Publish by one.
type Writer struct{ s *Source }

// Announce closes the channel that Changed returned.
func (w *Writer) Announce() {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	close(w.s.changed)
	w.s.changed = make(chan struct{})
}

// Publish makes what was applied the newest reading, with the view of the database that it belongs to. The source closes that one. The error is
// that of closing the reading before.
func (w *Writer) Publish(applied *registry.View, v *store.View) error {
	next := newMoment(applied, v, &w.s.lists)
	w.s.mu.Lock()
	old := w.s.newest
	w.s.newest = next
	next.view, next.published = w.s.show(applied)
	w.s.mu.Unlock()
	w.Announce()
	if old == nil {
		return nil
	}
	return old.release()
}

// Show has the views of the newest reading made anew, as what they rest on beside the state has changed.
func (w *Writer) Show() {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	if w.s.newest != nil {
		w.s.newest.view, w.s.newest.published = w.s.show(w.s.newest.applied)
	}
}

// End lets nobody wait any longer for what will not come: who waits, now or later, gets why. The first call counts.
func (w *Writer) End(why error) {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	if w.s.why == nil {
		w.s.why = why
		close(w.s.ended)
	}
}

// Close takes the newest reading away from the source. Open readings stay good until they are closed.
func (w *Writer) Close() error {
	w.s.mu.Lock()
	old := w.s.newest
	w.s.newest = nil
	w.s.mu.Unlock()
	if old == nil {
		return nil
	}
	return old.release()
}
