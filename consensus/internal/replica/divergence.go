package replica

import (
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A DivergenceDetector compares the state digests of a cluster's nodes, because equal logs give
// equal states only if all builds apply them in the same way. A node that diverges from a majority
// stops. Without a majority no node writes, signs or judges. A head is shown to other provinces
// only after a majority has computed the same one.
//
// It is safe for concurrent use.
type DivergenceDetector struct {
	replica *Replica

	mu              sync.Mutex
	voters          []string
	matchIndexes    map[string]uint64 // by node: the last entry at which its digest matched
	confirmedHead   *head.Document    // the last local head that a majority confirmed; may be nil
	hasWithheldHead bool              // a newer head awaits confirmation
	splitReason     string
}

// newDivergenceDetector returns a DivergenceDetector and registers its call.
func newDivergenceDetector(replica *Replica) *DivergenceDetector {
	a := &DivergenceDetector{replica: replica, matchIndexes: map[string]uint64{replica.cfg.NodeID: LatestIndex}}
	transport.Handle(replica.endpoint.Handlers(), callStateDigest, a.handleDigestRequest)
	return a
}

// confirmedIndex returns the last entry at which a majority of the voters matches this node. The
// caller holds mu.
func (dd *DivergenceDetector) confirmedIndex() uint64 {
	indexes := []uint64{0} // the result if there are no voters
	for _, id := range dd.voters {
		indexes = append(indexes, dd.matchIndexes[id])
	}

	slices.Sort(indexes)
	return indexes[len(indexes)-QuorumSize(dd.voters)]
}

func (dd *DivergenceDetector) recordMatch(id string, index uint64) {
	dd.update(func() { dd.matchIndexes[id] = max(dd.matchIndexes[id], index) })
}

// resetMatches discards all matches. Call it when the state is replaced.
func (dd *DivergenceDetector) resetMatches() {
	dd.update(func() { dd.matchIndexes = map[string]uint64{dd.replica.cfg.NodeID: LatestIndex} })
}

func (dd *DivergenceDetector) setSplitReason(reason string) {
	oldReason := dd.SplitReason()
	dd.update(func() { dd.splitReason = reason })
	switch {
	case oldReason == "" && reason != "":
		dd.replica.cfg.Logger.Error("the nodes of this cluster disagree: the cluster will not accept writes, sign anything or judge credentials",
			"split", reason)
	case oldReason != "" && reason == "":
		dd.replica.cfg.Logger.Info("a majority of the nodes of this cluster agrees again")
	}
}

// SplitReason describes a disagreement that leaves no majority, or returns "".
func (dd *DivergenceDetector) SplitReason() string {
	dd.mu.Lock()
	defer dd.mu.Unlock()
	return dd.splitReason
}

func (dd *DivergenceDetector) isWithholdingHead() bool {
	dd.mu.Lock()
	defer dd.mu.Unlock()
	return dd.hasWithheldHead
}

// update calls change under the lock and refreshes the views that depend on it.
func (dd *DivergenceDetector) update(change func()) {
	dd.mu.Lock()
	wasWithholding := dd.hasWithheldHead
	oldReason := dd.splitReason
	change()
	dd.mu.Unlock()
	dd.replica.publisher.RefreshViews()
	if (wasWithholding && !dd.isWithholdingHead()) || oldReason != dd.SplitReason() {
		dd.replica.publisher.NotifyChanged()
	}
}

// deriveViews derives two views from appliedView. localView includes the split, if any.
// publishedView is for other provinces, and additionally omits a local head that no majority has
// confirmed yet.
func (dd *DivergenceDetector) deriveViews(appliedView *registry.View) (localView, publishedView *registry.View) {
	dd.mu.Lock()
	defer dd.mu.Unlock()

	if localView = appliedView; localView.SplitReason != dd.splitReason {
		localView = new(*appliedView)
		localView.SplitReason = dd.splitReason
	}

	publishedView = localView
	switch p := localView.Provinces[localView.LocalProvince]; {
	case p == nil || p.Head == nil || dd.confirmedHead == p.Head:
	case p.HeadRaftIndex <= dd.confirmedIndex() && dd.splitReason == "":
		dd.confirmedHead = p.Head
	default:
		publishedView = new(*localView)
		publishedView.Provinces = maps.Clone(localView.Provinces)
		publishedView.Provinces[p.Code] = new(*p)
		publishedView.Provinces[p.Code].Head = dd.confirmedHead
	}

	dd.hasWithheldHead = publishedView != localView
	return localView, publishedView
}
