package replica

import (
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// An Agreement compares the state digests of a cluster's nodes, because equal logs give equal
// states only if all builds apply them in the same way. A node that diverges from a majority stops.
// Without a majority no node writes, signs or judges. A head is shown to other provinces only after
// a majority has computed the same one.
//
// It is safe for concurrent use.
type Agreement struct {
	replica *Replica

	mu              sync.Mutex
	voters          []string
	matchIndexes    map[string]uint64 // by node: the last entry at which its digest matched
	confirmedHead   *head.Document    // the last local head that a majority confirmed; may be nil
	hasWithheldHead bool              // a newer head awaits confirmation
	splitReason     string
}

// newAgreement returns an Agreement and registers its call.
func newAgreement(replica *Replica) *Agreement {
	a := &Agreement{replica: replica, matchIndexes: map[string]uint64{replica.cfg.NodeID: LatestIndex}}
	transport.Handle(replica.endpoint.Handlers(), callDecided, a.handleDigestRequest)
	return a
}

// confirmedIndex returns the last entry at which a majority of the voters matches this node. The
// caller holds mu.
func (a *Agreement) confirmedIndex() uint64 {
	indexes := []uint64{0} // the result if there are no voters
	for _, id := range a.voters {
		indexes = append(indexes, a.matchIndexes[id])
	}

	slices.Sort(indexes)
	return indexes[len(indexes)-Majority(a.voters)]
}

func (a *Agreement) recordMatch(id string, index uint64) {
	a.update(func() { a.matchIndexes[id] = max(a.matchIndexes[id], index) })
}

// resetMatches discards all matches. Call it when the state is replaced.
func (a *Agreement) resetMatches() {
	a.update(func() { a.matchIndexes = map[string]uint64{a.replica.cfg.NodeID: LatestIndex} })
}

func (a *Agreement) setSplitReason(reason string) {
	oldReason := a.SplitReason()
	a.update(func() { a.splitReason = reason })
	switch {
	case oldReason == "" && reason != "":
		a.replica.cfg.Logger.Error(
			"the nodes of this cluster disagree: the cluster will not accept writes, sign anything or judge credentials",
			"split",
			reason,
		)
	case oldReason != "" && reason == "":
		a.replica.cfg.Logger.Info("a majority of the nodes of this cluster agrees again")
	}
}

// SplitReason describes a disagreement that leaves no majority, or returns "".
func (a *Agreement) SplitReason() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.splitReason
}

func (a *Agreement) isWithholdingHead() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.hasWithheldHead
}

// update calls change under the lock and refreshes the views that depend on it.
func (a *Agreement) update(change func()) {
	a.mu.Lock()
	wasWithholding := a.hasWithheldHead
	oldReason := a.splitReason
	change()
	a.mu.Unlock()
	a.replica.publisher.RefreshViews()
	if (wasWithholding && !a.isWithholdingHead()) || oldReason != a.SplitReason() {
		a.replica.publisher.NotifyChanged()
	}
}

// deriveViews derives two views from appliedView. localView includes the split, if any.
// publishedView is for other provinces, and additionally omits a local head that no majority has
// confirmed yet.
func (a *Agreement) deriveViews(appliedView *registry.View) (localView, publishedView *registry.View) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if localView = appliedView; localView.SplitReason != a.splitReason {
		localView = new(*appliedView)
		localView.SplitReason = a.splitReason
	}

	publishedView = localView
	switch p := localView.Provinces[localView.LocalProvince]; {
	case p == nil || p.Head == nil || a.confirmedHead == p.Head:
	case p.HeadRaftIndex <= a.confirmedIndex() && a.splitReason == "":
		a.confirmedHead = p.Head
	default:
		publishedView = new(*localView)
		publishedView.Provinces = maps.Clone(localView.Provinces)
		publishedView.Provinces[p.Code] = new(*p)
		publishedView.Provinces[p.Code].Head = a.confirmedHead
	}

	a.hasWithheldHead = publishedView != localView
	return localView, publishedView
}
