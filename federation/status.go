package federation

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A ProvinceStatus describes the synchronization with one province of the national list.
type ProvinceStatus struct {
	Province        trust.Province
	Local           bool // signed by this cluster
	Epoch, Sequence uint64
	Age             time.Duration // of the held head; negative if there is none
	// Lag is the distance from the held head to the highest validly signed head seen. For a newer
	// epoch it is that head's sequence.
	Lag     uint64
	LogLag  uint64   // likewise, in leaves of the status log
	Source  peer.ID  // sender of the last head that this node fetched; may be empty
	CatchUp *CatchUp // nil unless the log is being fetched

	LastError   string // the last error in the province's data; truncated, possibly old
	LastErrorAt trust.Time
	Refused     map[trust.RefusalCode]uint64 // since this node started

	// LastPush is the result of the last push to the province: accepted, have, refused, retry or
	// unanswered. It is empty before the first.
	LastPush      string
	LastPushError string
	Peers         []PeerStatus
}

// A PeerStatus describes one admitted peer.
type PeerStatus struct {
	ID peer.ID
	// Connected is set if a connection is open and the last stream succeeded.
	Connected bool
	LastOK    time.Time // the last successful stream; zero if none
	LastError string    // truncated, possibly old
	// Reads is the newest format version that the peer reports to support; 0 if unknown.
	Reads uint64
	// Undialable is set if no list gives a usable address for the peer.
	Undialable bool
}

// Status returns the status of every province in the national list, sorted by code.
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
		s = p.status
		seen = p.seen
		s.Refused = maps.Clone(s.Refused)
		if p.catchUp != nil {
			s.CatchUp = p.catchUp.snapshot(time.Now())
		}
	})

	held = cmp.Or(held, new(registry.Province))
	s.Province = code
	s.Local = held.IsLocal
	s.Age = -1
	if held.Head != nil {
		s.Epoch = held.Head.Epoch
		s.Sequence = held.Head.Sequence
		s.Age = held.Head.Age(trust.TimeOf(n.cfg.Clock()))
	}

	if seen != nil && (held.Head == nil || older(held.Head, seen)) {
		s.Lag = seen.Sequence
		s.LogLag = seen.Log.Size - min(seen.Log.Size, held.Log.Size)
		if seen.Epoch == s.Epoch {
			s.Lag -= s.Sequence
		}
	}

	a := n.net.Admitted()
	for _, id := range a.ByProvince[code] {
		p := n.net.State(id)
		s.Peers = append(s.Peers, PeerStatus{
			ID:         id,
			Connected:  n.responsive(id),
			LastOK:     p.LastOK,
			LastError:  p.LastError,
			Reads:      p.Reads,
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

// A CatchUp is the progress of fetching the log that a head pins.
type CatchUp struct {
	Have, Of uint64    // leaves accepted or staged; leaves pinned by the head
	Began    time.Time // start of this attempt; Have includes earlier attempts
	// LeavesPerSecond is the average since Began.
	LeavesPerSecond float64
	Sources         []peer.ID // peers that delivered leaves, sorted
}

// A tracker records the progress of one catch-up. It is safe for concurrent use.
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
