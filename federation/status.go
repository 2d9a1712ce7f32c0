package federation

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/registry"
)

// A ProvinceStatus says how the federation stands with one province of the national list.
type ProvinceStatus struct {
	Province          trust.Province
	Local             bool // signed by this cluster
	Session, Sequence uint64
	Age               time.Duration // of the head held; negative: none is held
	// Lag is by how many numbers the head held is behind the highest validly signed one that was seen; of a newer
	// session, the whole of its number.
	Lag     uint64
	LogLag  uint64   // likewise, in leaves of the status log
	Source  peer.ID  // who brought the head held; empty when this node did not take it in
	CatchUp *CatchUp // while its log is being fetched; nil: it is not

	LastError   string // the last thing that went wrong with its data, bounded; it may be long past
	LastErrorAt trust.Time
	Refused     map[trust.RefusalCode]uint64 // since this node started

	// LastPush is its answer to our last push: accepted, have, refused, retry, unanswered; empty: none was tried.
	LastPush      string
	LastPushError string
	Peers         []PeerStatus
}

// A PeerStatus says how one admitted peer answers.
type PeerStatus struct {
	ID peer.ID
	// Connected: there is a connection, and the last stream over it was answered.
	Connected bool
	LastOK    time.Time // the last answered stream; zero: none yet
	LastError string    // bounded; it may be long past
	// Reads is the newest format version by whose rules it judges, as it said; 0: not yet.
	Reads uint64
	// Undialable: no list and no configuration gives an address of it that this node could dial.
	Undialable bool
}

// Status returns how it stands with every province of the national list, in ascending order of code.
func (n *Node) Status() (all []ProvinceStatus) {
	view := n.cfg.Registry.View()
	if view.National == nil {
		return nil
	}
	for _, entry := range view.National.Provinces {
		all = append(all, n.status(entry.Code, view.Provinces[entry.Code]))
	}
	slices.SortFunc(all, func(x, y ProvinceStatus) int { return cmp.Compare(x.Province, y.Province) })
	return all
}

func (n *Node) status(code trust.Province, held *registry.Province) (s ProvinceStatus) {
	var seen *head.Document
	n.report.provinces.with(code, func(p *provinceReport) {
		s, seen = p.status, p.seen
		s.Refused = maps.Clone(s.Refused)
		if p.catchUp != nil {
			s.CatchUp = p.catchUp.snapshot(time.Now())
		}
	})
	held = cmp.Or(held, new(registry.Province))
	s.Province, s.Local, s.Age = code, held.Local, -1
	if held.Head != nil {
		s.Session, s.Sequence, s.Age = held.Head.Session, held.Head.Sequence, held.Head.Age(trust.TimeOf(n.cfg.Clock()))
	}
	if seen != nil && (held.Head == nil || older(held.Head, seen)) {
		s.Lag, s.LogLag = seen.Sequence, seen.Log.Size-min(seen.Log.Size, held.Log.Size)
		if seen.Session == s.Session {
			s.Lag -= s.Sequence
		}
	}
	a := n.net.Admitted()
	for _, id := range a.ByProvince[code] {
		p := n.net.State(id)
		s.Peers = append(s.Peers, PeerStatus{
			ID: id, Connected: n.responsive(id), LastOK: p.LastOK, LastError: p.LastError, Reads: p.Reads,
			Undialable: len(a.Peers[id].Addrs) == 0,
		})
	}
	return s
}

// Connected returns the number of peers for which PeerStatus.Connected is true.
func (n *Node) Connected() (count int) {
	for id := range n.net.Admitted().Peers {
		if n.responsive(id) {
			count++
		}
	}
	return count
}

func (n *Node) responsive(id peer.ID) bool {
	p := n.net.State(id)
	return n.net.Connected(id) && p.LastOK.After(p.LastFailure)
}

// A CatchUp says how far this node has come with fetching the log that a province's head pins.
type CatchUp struct {
	Have, Of uint64    // leaves: in the registry, counted or staged; pinned by the head
	Began    time.Time // of this attempt; what earlier ones staged is in Have
	// LeavesPerSecond is how fast leaves came since then.
	LeavesPerSecond float64
	Sources         []peer.ID // that gave some of them, in ascending order
}

// A tracker follows one catch-up. Safe for concurrent use.
type tracker struct {
	mu       sync.Mutex
	progress CatchUp
	fetched  int
}

func (t *tracker) received(from peer.ID, leaves int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.fetched += leaves
	if at, known := slices.BinarySearch(t.progress.Sources, from); !known {
		t.progress.Sources = slices.Insert(t.progress.Sources, at, from)
	}
}

func (t *tracker) staged(have uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress.Have = max(t.progress.Have, have)
}

func (t *tracker) snapshot(now time.Time) *CatchUp {
	t.mu.Lock()
	defer t.mu.Unlock()
	shown := t.progress
	shown.Sources = slices.Clone(shown.Sources)
	if took := now.Sub(shown.Began); took > 0 {
		shown.LeavesPerSecond = float64(t.fetched) / took.Seconds()
	}
	return &shown
}
