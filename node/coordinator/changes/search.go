package changes

import (
	"math"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// searchLog returns the index of the first leaf for which reached is true, or the size of the log.
// It is a binary search, so reached must also be true for all later leaves. Neither positions nor
// times of recording fall within a log.
func searchLog(r store.Reader, p *registry.Province, reached func(statuslog.Leaf) bool) (uint64, error) {
	low := uint64(0)
	for high := p.Log.Size; low < high; {
		middle := low + (high-low)/2
		raw, err := state.Leaf(r, p.Code, middle)
		if err != nil {
			return 0, err
		}

		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return 0, err
		}

		if reached(leaf) {
			high = middle
		} else {
			low = middle + 1
		}
	}

	return low, nil
}

// A keyChange compares the status keys of a trust list with those of its successor.
type keyChange struct {
	old, next *list.Signers
	was, is   *statuslog.Counter
}

func newKeyChange(old, next *list.Signers) keyChange {
	return keyChange{old: old, next: next, was: statuslog.CounterOf(old, nil), is: statuslog.CounterOf(next, nil)}
}

// closes reports whether only the old list lets the leaf's key sign at its position.
func (c keyChange) closes(m statuslog.LeafMeta) bool {
	_, before := c.was.Key(m)
	_, after := c.is.Key(m)

	return before == statuslog.Counts && after != statuslog.Counts
}

// firstClosed returns a position below which closes is false for every leaf, or math.MaxUint64 if
// it is never true. The result of closes changes only where a span begins or ends.
func (c keyChange) firstClosed() uint64 {
	first := uint64(math.MaxUint64)
	examine := func(m statuslog.LeafMeta, spans []list.KeySpan) {
		m.Province = c.old.Province
		for _, span := range spans {
			m.KeyID = span.ID
			for _, bound := range []*uint64{&span.From, span.Until} {
				if bound == nil {
					continue
				}

				m.Position = *bound
				if c.closes(m) {
					first = min(first, m.Position)
				}
			}
		}
	}

	for _, signers := range []*list.Signers{c.old, c.next} {
		// Every list lets the operator sign for the authority of CRLs.
		examine(statuslog.LeafMeta{Authority: statuslog.CRLAuthority, Operator: true}, signers.Operator)

		for _, a := range signers.Authorities {
			if c.was.Operated(a.Code) && !c.is.Operated(a.Code) {
				return 0 // the operator may have signed for it at any position
			}

			examine(statuslog.LeafMeta{Authority: a.Code}, a.Keys)
		}
	}

	return first
}
