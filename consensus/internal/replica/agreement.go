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
// states only if all programs apply them alike. A node that diverges from a majority stops. Without
// a majority no node writes, signs or judges. A head is shown to other provinces only after a
// majority has computed the same one.
//
// It is safe for concurrent use.
type Agreement struct {
	core *Replica

	mu       sync.Mutex
	voters   []string
	matched  map[string]uint64 // by node: the last entry at which its digest matched
	head     *head.Document    // the last own head that a majority confirmed; may be nil
	withheld bool              // a newer head awaits confirmation
	split    string
}

// newAgreement returns an Agreement and registers its call.
func newAgreement(core *Replica) *Agreement {
	a := &Agreement{core: core, matched: map[string]uint64{core.cfg.NodeID: Latest}}
	transport.Handle(core.calls.Table(), callDecided, a.serve)
	return a
}

// confirmed returns the last entry at which a majority of the voters matches this node. The caller
// holds mu.
func (a *Agreement) confirmed() uint64 {
	entries := []uint64{0} // the result if there are no voters
	for _, id := range a.voters {
		entries = append(entries, a.matched[id])
	}

	slices.Sort(entries)
	return entries[len(entries)-Majority(a.voters)]
}

func (a *Agreement) recordMatch(id string, index uint64) {
	a.update(func() { a.matched[id] = max(a.matched[id], index) })
}

// forget discards all matches. Call it when the state is replaced.
func (a *Agreement) forget() {
	a.update(func() { a.matched = map[string]uint64{a.core.cfg.NodeID: Latest} })
}

func (a *Agreement) setSplit(split string) {
	was := a.Split()
	a.update(func() { a.split = split })
	switch {
	case was == "" && split != "":
		a.core.cfg.Logger.Error(
			"the nodes of this cluster disagree: it accepts no writes, signs nothing and judges nothing",
			"split", split,
		)
	case was != "" && split == "":
		a.core.cfg.Logger.Info("a majority of the nodes of this cluster agrees again")
	}
}

// Split describes a disagreement that leaves no majority, or returns "".
func (a *Agreement) Split() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.split
}

func (a *Agreement) withholds() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.withheld
}

// update calls change under the lock and refreshes the views that depend on it.
func (a *Agreement) update(change func()) {
	a.mu.Lock()
	withheld := a.withheld
	split := a.split
	change()
	a.mu.Unlock()
	a.core.publisher.Show()
	if (withheld && !a.withholds()) || split != a.Split() {
		a.core.publisher.Announce()
	}
}

// show derives two views from the applied one. own includes the split, if any. published is for
// other provinces and also omits an own head that no majority has confirmed yet.
func (a *Agreement) show(applied *registry.View) (own, published *registry.View) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if own = applied; own.SplitReason != a.split {
		own = new(*applied)
		own.SplitReason = a.split
	}

	published = own
	switch p := own.Provinces[own.LocalProvince]; {
	case p == nil || p.Head == nil || a.head == p.Head:
	case p.HeadRaftIndex <= a.confirmed() && a.split == "":
		a.head = p.Head
	default:
		published = new(*own)
		published.Provinces = maps.Clone(own.Provinces)
		published.Provinces[p.Code] = new(*p)
		published.Provinces[p.Code].Head = a.head
	}

	a.withheld = published != own
	return own, published
}
