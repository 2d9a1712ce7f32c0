package replica

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// agreementConfig configures an Agreement.
type agreementConfig struct {
	Self     string          // the id of this node
	Voters   func() []string // returns the ids of the voters
	Every    time.Duration   // the interval between comparisons
	Source   *state.Source
	Readings *state.Publisher // of Source
	Calls    *transport.Endpoint
	Logger   *slog.Logger
	Diverged func(why string) // called when a majority of the voters agrees on another digest
	Remedy   string           // what the operator should do if there is no majority
}

// An Agreement tracks how far the other nodes agree with this one. It is safe for concurrent use.
type Agreement struct {
	cfg agreementConfig

	mu       sync.Mutex
	voters   []string
	matched  map[string]uint64                 // by node: the last entry at which its digest matched
	heads    map[trust.Province]*head.Document // by local province: the last head that a majority confirmed
	withheld bool                              // a newer head awaits confirmation
	split    string
}

// newAgreement returns an Agreement and registers its call.
func newAgreement(cfg agreementConfig) *Agreement {
	a := &Agreement{cfg: cfg, matched: map[string]uint64{cfg.Self: Latest}, heads: map[trust.Province]*head.Document{}}
	transport.Handle(cfg.Calls.Table(), callDecided, a.serve)
	return a
}

// confirmed returns the last entry at which a majority of the voters matches this node. The caller holds mu.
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

// Forget discards all matches. Call it when the state is replaced.
func (a *Agreement) Forget() { a.update(func() { a.matched = map[string]uint64{a.cfg.Self: Latest} }) }

func (a *Agreement) setSplit(split string) {
	was := a.Split()
	a.update(func() { a.split = split })
	switch {
	case was == "" && split != "":
		a.cfg.Logger.Error("the nodes of this cluster disagree: it accepts no writes, signs nothing and judges nothing", "split", split)
	case was != "" && split == "":
		a.cfg.Logger.Info("a majority of the nodes of this cluster agrees again")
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
	withheld, split := a.withheld, a.split
	change()
	a.mu.Unlock()
	a.cfg.Readings.Show()
	if withheld && !a.withholds() || split != a.Split() {
		a.cfg.Readings.Announce()
	}
}

// Show derives two views from the applied one. own includes the split, if any. published is for other provinces and also omits local
// heads that no majority has confirmed yet.
func (a *Agreement) Show(applied *registry.View) (own, published *registry.View) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if own = applied; own.Split != a.split {
		own = new(*applied)
		own.Split = a.split
	}
	published, confirmed := own, a.confirmed()
	for code, p := range own.Provinces {
		switch {
		case !p.Local || p.Head == nil || a.heads[code] == p.Head:
		case p.HeadEntry <= confirmed && a.split == "":
			a.heads[code] = p.Head
		default:
			if published == own {
				published = new(*own)
				published.Provinces = maps.Clone(own.Provinces)
			}
			published.Provinces[code] = new(*p)
			published.Provinces[code].Head = a.heads[code]
		}
	}
	a.withheld = published != own
	return own, published
}
