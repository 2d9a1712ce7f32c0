package federation

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxReportAge is how long a peer's summary counts. A follower starts no exchanges, so in a
// federation of 34 members it hears from each member only about every ten minutes.
const maxReportAge = 30 * time.Minute

// A Reception says whose data one member receives, according to the summaries that the member's
// nodes have sent to this node. Summaries are not signed, so a Reception is only for display. The
// zero value means that nothing is known.
type Reception struct {
	// ReceivesAll is true if the member keeps up with this node for every other admitted province.
	ReceivesAll bool
	// Missing lists the provinces of which one of the member's nodes has no recent head, sorted by
	// code. It never includes a province that is stale at this node.
	Missing []trust.Province
	// IsPersistent is true if two successive summaries of one node were missing the same province
	// of Missing.
	IsPersistent bool
	// ReportedAt is when the oldest of the summaries arrived. It is zero if there is none.
	ReportedAt time.Time
}

// Receptions returns the Reception of each admitted member of view. It responds from memory, and
// knows only about the exchanges that this node has taken part in since it started.
func (n *Node) Receptions(view *registry.View) map[trust.Province]Reception {
	return n.exchanger.receptions.describeMembers(view, n.net.AdmittedSet(), n.cfg.Clock())
}

// A receptionTracker keeps the latest summary of each admitted peer, and the history of heads that
// is needed to judge a summary. It is safe for concurrent use, and its zero value is ready.
//
// Its memory depends only on the lists: each admitted peer has at most one line for each admitted
// province, whatever the peer sends.
type receptionTracker struct {
	mu        sync.Mutex
	histories map[trust.Province]headHistory // only for the provinces that are fresh at this node
	reports   map[peer.ID]peerReport
}

// A peerReport is a peer's latest summary, as it was judged when it arrived.
type peerReport struct {
	receivedAt time.Time
	lines      map[trust.Province]reportLine
}

// A reportLine is what a summary said about one province.
type reportLine struct {
	head       headNumber // zero if the summary named no head
	state      headState
	wasMissing bool // the state in the peer's previous summary was headMissing
}

// update samples the heads of view, and drops the reports that have expired or whose peer is no
// longer admitted. Call it about once a second.
func (t *receptionTracker) update(view *registry.View, peers *admission.PeerSet, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.sampleHeads(view, now)
	maps.DeleteFunc(t.reports, func(id peer.ID, report peerReport) bool {
		return peers.Peers[id] == nil || now.Sub(report.receivedAt) > maxReportAge
	})
}

// sampleHeads extends the history of each fresh province, and drops the other histories. The caller
// holds mu.
func (t *receptionTracker) sampleHeads(view *registry.View, now time.Time) {
	histories := make(map[trust.Province]headHistory, len(t.histories))
	for _, province := range admittedProvinces(view) {
		if !isFresh(view, province, now) {
			continue
		}

		clocks := view.Provinces[province].Entry.EffectiveClocks(view.National.Policy)
		history := t.histories[province]
		history.maxHeadAge = time.Duration(clocks.MaxHeadAge) * time.Second
		history.add(storedHeadNumber(view, province), now)
		histories[province] = history
	}

	t.histories = histories
}

// recordSummary judges a summary that has just arrived, and replaces the peer's previous report.
func (t *receptionTracker) recordSummary(view *registry.View, id peer.ID, summary *wire.Summary, now time.Time) {
	if view.National == nil {
		return // any peer may connect, and there is nothing to compare
	}

	peerHeads := make(map[trust.Province]headNumber, len(summary.Provinces))
	for _, p := range summary.Provinces {
		peerHeads[p.Province] = headNumber{p.Epoch, p.Sequence}
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.sampleHeads(view, now)
	report := peerReport{receivedAt: now, lines: map[trust.Province]reportLine{}}
	for _, province := range admittedProvinces(view) {
		report.lines[province] = reportLine{
			head:       peerHeads[province],
			state:      t.histories[province].judge(peerHeads[province], now),
			wasMissing: t.reports[id].lines[province].state == headMissing,
		}
	}

	if t.reports == nil {
		t.reports = map[peer.ID]peerReport{}
	}

	t.reports[id] = report
}

func (t *receptionTracker) describeMembers(
	view *registry.View,
	peers *admission.PeerSet,
	now time.Time,
) map[trust.Province]Reception {
	var provinces []storedProvince
	for _, code := range admittedProvinces(view) {
		provinces = append(provinces, storedProvince{code, storedHeadNumber(view, code), isFresh(view, code, now)})
	}

	receptions := make(map[trust.Province]Reception, len(provinces))
	for _, member := range provinces {
		if member.code == view.LocalProvince {
			receptions[member.code] = describeLocalReception(member.code, provinces)
		} else {
			receptions[member.code] = describeReception(member, provinces, t.reportsOf(member.code, peers))
		}
	}

	return receptions
}

// reportsOf returns the reports of a member's nodes. The caller must not modify them.
func (t *receptionTracker) reportsOf(member trust.Province, peers *admission.PeerSet) (reports []peerReport) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, id := range peers.PeerIDsByProvince[member] {
		if report, ok := t.reports[id]; ok && peers.IsInCluster(id, member) {
			reports = append(reports, report)
		}
	}

	return reports
}

// A storedProvince is what this node now holds of an admitted province.
type storedProvince struct {
	code    trust.Province
	head    headNumber // zero if there is no head
	isFresh bool
}

// describeLocalReception describes this node's own member, which sends it no summaries. If a
// province is stale, the node cannot tell whether that province has stopped or is not received.
func describeLocalReception(local trust.Province, provinces []storedProvince) Reception {
	isStale := func(p storedProvince) bool { return p.code != local && !p.isFresh }
	return Reception{ReceivesAll: !slices.ContainsFunc(provinces, isStale)}
}

// describeReception combines the reports of a member's nodes. Each node gives verdicts from its own
// copy of the data, so the worst report counts.
func describeReception(member storedProvince, provinces []storedProvince, reports []peerReport) Reception {
	if len(reports) == 0 {
		return Reception{}
	}

	// A member whose own heads have stopped may have been cut off since its last report.
	reception := Reception{ReceivesAll: member.isFresh}
	for _, report := range reports {
		if reception.ReportedAt.IsZero() || report.receivedAt.Before(reception.ReportedAt) {
			reception.ReportedAt = report.receivedAt
		}

		for _, province := range provinces {
			if province.code == member.code {
				continue
			}

			line := report.lines[province.code]
			switch line.currentState(province) {
			case headRecent:
			case headUndecided:
				reception.ReceivesAll = false
			case headMissing:
				reception.ReceivesAll = false
				reception.Missing = append(reception.Missing, province.code)
				reception.IsPersistent = reception.IsPersistent || line.wasMissing
			}
		}
	}

	slices.Sort(reception.Missing)
	reception.Missing = slices.Compact(reception.Missing)
	return reception
}

// currentState returns what the line still proves, given what has happened to its province since the
// summary arrived. The zero line stands for a province that was admitted later.
func (l reportLine) currentState(province storedProvince) headState {
	switch {
	case !l.head.isBefore(province.head):
		return headRecent // the peer has everything that this node has
	case l.state == headMissing && !province.isFresh:
		return headUndecided // the province is stale at this node too
	case l.state == headRecent && l.head.epoch != province.head.epoch:
		return headUndecided // the province has started a new epoch
	}

	return l.state
}

func admittedProvinces(view *registry.View) (provinces []trust.Province) {
	if view.National == nil {
		return nil
	}

	for i := range view.National.Provinces {
		if entry := &view.National.Provinces[i]; entry.Status == national.Admitted {
			provinces = append(provinces, entry.Code)
		}
	}

	return provinces
}

func isFresh(view *registry.View, province trust.Province, now time.Time) bool {
	return view.Standing(province, trust.TimeOf(now)) == registry.StandingFresh
}

func storedHeadNumber(view *registry.View, province trust.Province) headNumber {
	state := view.Provinces[province]
	if state == nil || state.Head == nil {
		return headNumber{}
	}

	return headNumber{state.Head.Epoch, state.Head.Sequence}
}
