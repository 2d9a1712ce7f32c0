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
	IsLocal         bool // signed by this cluster
	Epoch, Sequence uint64
	HeadAge         time.Duration // negative if no head is stored
	// HeadLag is the distance from the stored head to the highest validly signed head seen. For a
	// newer epoch it is that head's sequence.
	HeadLag        uint64
	LogLag         uint64           // like HeadLag, but in leaves of the status log
	LastHeadSender peer.ID          // for the last head that this node fetched; may be empty
	CatchUp        *CatchUpProgress // nil unless the log is being fetched

	// FormatVersion is the newest format version that the province last said all its nodes and mirrors
	// can read, or 0 if it has not said.
	FormatVersion uint64

	LastError     string // the last error in the province's data; truncated, possibly old
	LastErrorAt   trust.Time
	RefusalCounts map[trust.RefusalCode]uint64 // since this node started

	// LastPushOutcome is the result of the last push to the province: accepted, have, refused,
	// retry or unanswered. It is empty before the first push.
	LastPushOutcome string
	LastPushError   string
	Peers           []PeerStatus
}

// A PeerStatus describes one admitted peer.
type PeerStatus struct {
	ID peer.ID
	// Connected is set if a connection is open and the last stream succeeded.
	Connected     bool
	LastSuccessAt time.Time // the last successful stream; zero if none
	LastError     string    // truncated, possibly old
	// MaxFormatVersion is the newest format version that the peer says it supports, or 0 if
	// unknown.
	MaxFormatVersion uint64
	// Undialable is set if no list gives a usable address for the peer.
	Undialable bool
}

// Status returns the status of every province in the national list, sorted by code.
func (n *Node) Status() (statuses []ProvinceStatus) {
	view := n.cfg.Registry.View()
	if view.National == nil {
		return nil
	}

	for _, entry := range view.National.Provinces {
		statuses = append(statuses, n.provinceStatus(entry.Code, view.Provinces[entry.Code]))
	}

	slices.SortFunc(statuses, func(x, y ProvinceStatus) int { return cmp.Compare(x.Province, y.Province) })
	return statuses
}

func (n *Node) provinceStatus(province trust.Province, state *registry.Province) (status ProvinceStatus) {
	var highestSeenHead *head.Document
	n.reporter.provinces.withValue(province, func(p *provinceReport) {
		status = p.status
		highestSeenHead = p.highestSeenHead
		status.RefusalCounts = maps.Clone(status.RefusalCounts)
		if p.catchUp != nil {
			status.CatchUp = p.catchUp.snapshot(time.Now())
		}
	})

	state = cmp.Or(state, new(registry.Province))
	status.Province = province
	status.IsLocal = state.IsLocal
	status.HeadAge = -1
	if state.Head != nil {
		status.Epoch = state.Head.Epoch
		status.Sequence = state.Head.Sequence
		status.HeadAge = state.Head.Age(trust.TimeOf(n.cfg.Clock()))
	}

	if highestSeenHead != nil && (state.Head == nil || isOlder(state.Head, highestSeenHead)) {
		status.HeadLag = highestSeenHead.Sequence
		status.LogLag = highestSeenHead.Log.Size - min(highestSeenHead.Log.Size, state.Log.Size)
		if highestSeenHead.Epoch == status.Epoch {
			status.HeadLag -= status.Sequence
		}
	}

	admittedSet := n.net.AdmittedSet()
	for _, id := range admittedSet.PeerIDsByProvince[province] {
		peerState := n.net.PeerState(id)
		status.Peers = append(status.Peers, PeerStatus{
			ID:               id,
			Connected:        n.isResponsive(id),
			LastSuccessAt:    peerState.LastSuccessAt,
			LastError:        peerState.LastError,
			MaxFormatVersion: peerState.MaxFormatVersion,
			Undialable:       len(admittedSet.Peers[id].Addrs) == 0,
		})
	}

	return status
}

// ConnectedPeerCount returns the number of peers for which PeerStatus.Connected is true.
func (n *Node) ConnectedPeerCount() (count int) {
	for id := range n.net.AdmittedSet().Peers {
		if n.isResponsive(id) {
			count++
		}
	}

	return count
}

func (n *Node) isResponsive(id peer.ID) bool {
	p := n.net.PeerState(id)
	return n.net.IsConnected(id) && p.LastSuccessAt.After(p.LastFailureAt)
}

// A CatchUpProgress is the progress of fetching the log that a head pins.
type CatchUpProgress struct {
	StoredLeaves, TotalLeaves uint64    // leaves accepted or staged; leaves pinned by the head
	StartedAt                 time.Time // start of this attempt; StoredLeaves includes earlier attempts
	// LeavesPerSecond is the average since StartedAt.
	LeavesPerSecond float64
	Sources         []peer.ID // peers that delivered leaves, sorted
}

// A catchUpTracker records the progress of one catch-up. It is safe for concurrent use.
type catchUpTracker struct {
	mu               sync.Mutex
	progress         CatchUpProgress
	fetchedLeafCount int
}

func (t *catchUpTracker) recordReceived(source peer.ID, leafCount int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.fetchedLeafCount += leafCount
	if i, found := slices.BinarySearch(t.progress.Sources, source); !found {
		t.progress.Sources = slices.Insert(t.progress.Sources, i, source)
	}
}

func (t *catchUpTracker) recordStaged(storedLeaves uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress.StoredLeaves = max(t.progress.StoredLeaves, storedLeaves)
}

func (t *catchUpTracker) snapshot(now time.Time) *CatchUpProgress {
	t.mu.Lock()
	defer t.mu.Unlock()

	progress := t.progress
	progress.Sources = slices.Clone(progress.Sources)
	if elapsed := now.Sub(progress.StartedAt); elapsed > 0 {
		progress.LeavesPerSecond = float64(t.fetchedLeafCount) / elapsed.Seconds()
	}

	return &progress
}
