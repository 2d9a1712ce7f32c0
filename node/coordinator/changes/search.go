package changes

import (
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// searchLog returns the index of the first leaf for which isReached is true, or the size of the log
// if there is none. It is a binary search, so isReached must also be true for all later leaves.
// Neither positions nor recording times ever decrease within a log.
func searchLog(r store.Reader, member *registry.Province, isReached func(statuslog.Leaf) bool) (uint64, error) {
	low := uint64(0)
	for high := member.Log.Size; low < high; {
		middle := low + (high-low)/2
		raw, err := state.RawLeaf(r, member.Code, middle)
		if err != nil {
			return 0, err
		}

		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return 0, err
		}

		if isReached(leaf) {
			high = middle
		} else {
			low = middle + 1
		}
	}

	return low, nil
}

// A statusKeyChange compares the status keys of a trust list with those of its successor.
type statusKeyChange struct {
	oldCounter, newCounter *statuslog.Counter
	firstChangedPosition   uint64 // no leaf is invalidated below this position; may be state.NoSignerDifference
}

func newStatusKeyChange(oldSigners, newSigners *list.Signers) statusKeyChange {
	return statusKeyChange{
		oldCounter:           statuslog.ResumeCounter(oldSigners, nil),
		newCounter:           statuslog.ResumeCounter(newSigners, nil),
		firstChangedPosition: state.FirstSignerDifference(oldSigners, newSigners),
	}
}

// invalidatesLeaf reports whether only the old list lets the leaf's key sign at its position.
func (c statusKeyChange) invalidatesLeaf(m statuslog.LeafMeta) bool {
	_, oldResult := c.oldCounter.KeyAtPosition(m)
	_, newResult := c.newCounter.KeyAtPosition(m)

	return oldResult == statuslog.NotIgnored && newResult != statuslog.NotIgnored
}
