package changes

import (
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
		raw, err := state.RawLeaf(r, p.Code, middle)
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
	was, is *statuslog.Counter
	from    uint64 // no leaf is closed below this position; may be state.NoDifference
}

func newKeyChange(old, next *list.Signers) keyChange {
	return keyChange{
		was:  statuslog.ResumeCounter(old, nil),
		is:   statuslog.ResumeCounter(next, nil),
		from: state.FirstDifference(old, next),
	}
}

// closes reports whether only the old list lets the leaf's key sign at its position.
func (c keyChange) closes(m statuslog.LeafMeta) bool {
	_, before := c.was.Key(m)
	_, after := c.is.Key(m)

	return before == statuslog.NotIgnored && after != statuslog.NotIgnored
}
