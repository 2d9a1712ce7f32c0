package federation

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The members of a receptionScene.
const (
	observingMember trust.Province = "310000"
	reportingMember trust.Province = "330000" // has two nodes
	sourceMember    trust.Province = "440000" // the member whose data may be missing
)

// A receptionScene is the tracker of a node in observingMember. Heads are stale after five minutes.
type receptionScene struct {
	tracker receptionTracker
	view    *registry.View
	now     time.Time
	// firstNode and secondNode belong to reportingMember, and sourceNode to sourceMember.
	firstNode, secondNode, sourceNode peer.ID
}

func newReceptionScene() *receptionScene {
	s := &receptionScene{now: historyStart}
	start := trust.TimeOf(s.now)
	w := trusttest.NewWorld(trusttest.Config{Time: start, Keys: &keyring})
	addNode := func(p *trusttest.Province) peer.ID {
		id := must(peer.IDFromPrivateKey(identityOf(fmt.Sprint(p.Entry.Code, len(p.Entry.Peers)))))
		p.Entry.Peers = append(p.Entry.Peers, national.Peer{ID: id.String(), Addrs: []string{"/ip4/10.0.0.1/tcp/1"}})
		return id
	}
	addNode(w.Admit(observingMember))
	s.firstNode = addNode(w.Admit(reportingMember))
	s.secondNode = addNode(w.Provinces[reportingMember])
	s.sourceNode = addNode(w.Admit(sourceMember))

	n := w.NextNational(nil)
	provinces := map[trust.Province]*registry.Province{}
	for code, p := range w.Provinces {
		entry, _ := n.Province(code)
		d := p.NextList(nil)
		source := list.Source{Read: func() ([]byte, error) { return d.Raw, nil }, Cache: list.NewCache(1)}
		provinces[code] = &registry.Province{
			Code:  code,
			Entry: entry,
			Head:  p.NextHead(start, nil),
			List:  list.NewIndexed(source, d.Summary(), new(list.ComputeFindings(d, entry, n.Roots)), n.Roots),
		}
	}

	s.view = registry.NewView(registry.View{LocalProvince: observingMember, National: n, Provinces: provinces})
	return s
}

func (s *receptionScene) peers() *admission.PeerSet {
	return admission.DerivePeerSet(s.view, observingMember, "")
}

// advance lets time pass, in which new heads arrive from all members except stoppedMember.
func (s *receptionScene) advance(d time.Duration, stoppedMember trust.Province) {
	const headInterval = 30 * time.Second
	peers := s.peers()
	for range d / headInterval {
		s.now = s.now.Add(headInterval)
		for code, p := range s.view.Provinces {
			if code != stoppedMember {
				p.Head.Sequence++
				p.Head.Issued = trust.TimeOf(s.now)
			}
		}

		s.tracker.update(s.view, peers, s.now)
	}
}

// reportAll delivers a summary with the same heads as the observing node holds.
func (s *receptionScene) reportAll(id peer.ID) {
	s.tracker.recordSummary(s.view, id, new(summarizeView(s.view)), s.now)
}

// reportOldHead delivers a summary that names the very first head of one province.
func (s *receptionScene) reportOldHead(id peer.ID, province trust.Province) {
	summary := summarizeView(s.view)
	for i, line := range summary.Provinces {
		if line.Province == province {
			summary.Provinces[i].Sequence = 1
		}
	}

	s.tracker.recordSummary(s.view, id, &summary, s.now)
}

// describe returns what the coordinator's table would show for a member.
func (s *receptionScene) describe(member trust.Province) string {
	switch r := s.tracker.describeMembers(s.view, s.peers(), s.now)[member]; {
	case r.ReceivesAll && len(r.Missing) == 0:
		return "all"
	case r.IsPersistent:
		return fmt.Sprint("lacks ", r.Missing, ", notice")
	case len(r.Missing) > 0:
		return fmt.Sprint("lacks ", r.Missing)
	}

	return "unknown"
}

// Each case starts after ten minutes in which all members were fresh, and describes reportingMember.
func TestReception(t *testing.T) {
	for _, c := range []struct {
		name string
		run  func(*receptionScene)
		want string
	}{
		{"no summary", func(*receptionScene) {}, "unknown"},
		{"up to date", func(s *receptionScene) { s.reportAll(s.firstNode) }, "all"},
		{"a summary of 30 minutes ago", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.advance(30*time.Minute, "")
		}, "all"},
		{"an older summary", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.advance(31*time.Minute, "")
		}, "unknown"},
		{"an old head once", func(s *receptionScene) { s.reportOldHead(s.firstNode, sourceMember) }, "lacks [440000]"},
		{"an old head twice", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
		}, "lacks [440000], notice"},
		{"old heads of different provinces", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, observingMember)
		}, "lacks [310000]"},
		{"repaired", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportAll(s.firstNode)
		}, "all"},
		{"an empty summary", func(s *receptionScene) {
			s.tracker.recordSummary(s.view, s.firstNode, new(wire.Summary), s.now)
		}, "lacks [310000 440000]"},
		{"its own province", func(s *receptionScene) { s.reportOldHead(s.firstNode, reportingMember) }, "all"},
		{"one of two nodes is behind", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportAll(s.secondNode)
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportAll(s.secondNode)
		}, "lacks [440000], notice"},
		{"both nodes are behind once", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.secondNode, sourceMember)
		}, "lacks [440000]"},
		{"the node that was behind is removed", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.reportOldHead(s.secondNode, sourceMember)
			entry := s.view.Provinces[reportingMember].Entry
			entry.Peers = entry.Peers[:1]
		}, "all"},
		{"the member has gone silent since", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.advance(10*time.Minute, reportingMember)
		}, "unknown"},
		{"the source has stopped, and its last head is held", func(s *receptionScene) {
			s.advance(10*time.Minute, sourceMember)
			s.reportAll(s.firstNode)
		}, "all"},
		{"the source is stale at this node too", func(s *receptionScene) {
			s.advance(10*time.Minute, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
		}, "unknown"},
		{"the source has become stale at this node since", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
			s.advance(10*time.Minute, sourceMember)
		}, "unknown"},
		{"both nodes were behind, and only this node has caught up", func(s *receptionScene) {
			s.advance(10*time.Minute, sourceMember)
			s.reportAll(s.firstNode)
			s.advance(time.Minute, "")
		}, "unknown"},
		{"this node has restarted", func(s *receptionScene) {
			s.tracker = receptionTracker{}
			s.reportOldHead(s.firstNode, sourceMember)
			s.reportOldHead(s.firstNode, sourceMember)
		}, "unknown"},
		{"the source has started a new epoch since", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.view.Provinces[sourceMember].Entry.Epoch++
			s.view.Provinces[sourceMember].Head.Epoch++
		}, "unknown"},
		{"the source is suspended", func(s *receptionScene) {
			s.reportOldHead(s.firstNode, sourceMember)
			s.view.Provinces[sourceMember].Entry.Status = national.Suspended
		}, "all"},
		{"the source was admitted after the summary", func(s *receptionScene) {
			s.view.Provinces[sourceMember].Entry.Status = national.Suspended
			s.reportAll(s.firstNode)
			s.view.Provinces[sourceMember].Entry.Status = national.Admitted
		}, "unknown"},
		{"the member is suspended", func(s *receptionScene) {
			s.reportAll(s.firstNode)
			s.view.Provinces[reportingMember].Entry.Status = national.Suspended
		}, "unknown"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newReceptionScene()
			s.advance(10*time.Minute, "")
			c.run(s)
			if got := s.describe(reportingMember); got != c.want {
				t.Errorf("reception = %q, want %q", got, c.want)
			}
		})
	}
}

func TestLocalReception(t *testing.T) {
	s := newReceptionScene()
	if got := s.describe(observingMember); got != "all" {
		t.Errorf("with all members fresh, reception = %q, want all", got)
	}

	s.advance(10*time.Minute, sourceMember)
	if got := s.describe(observingMember); got != "unknown" {
		t.Errorf("with a stale member, reception = %q, want unknown", got)
	}
}

func TestReceptionHasTimeOfOldestReport(t *testing.T) {
	s := newReceptionScene()
	s.reportAll(s.secondNode)
	s.advance(time.Minute, "")
	s.reportAll(s.firstNode)
	got := s.tracker.describeMembers(s.view, s.peers(), s.now)[reportingMember].ReportedAt
	if !got.Equal(historyStart) {
		t.Errorf("ReportedAt = %v, want %v", got, historyStart)
	}
}

func TestFalseSummaryChangesOnlyItsOwnRow(t *testing.T) {
	s := newReceptionScene()
	s.advance(10*time.Minute, "")
	s.reportAll(s.sourceNode)
	want := s.tracker.describeMembers(s.view, s.peers(), s.now)
	delete(want, reportingMember)

	// The summary claims a far later head of every real province, and of hundreds of invented ones.
	var lie wire.Summary
	for i := range wire.MaxProvinces {
		code := trust.Province(fmt.Sprint(100000 + i*1000))
		lie.Provinces = append(lie.Provinces, wire.ProvinceSummary{Province: code, Epoch: 9, Sequence: 1 << 50})
	}

	s.tracker.recordSummary(s.view, s.firstNode, &lie, s.now)
	s.reportAll(s.sourceNode)
	got := s.tracker.describeMembers(s.view, s.peers(), s.now)
	delete(got, reportingMember)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the other rows = %+v, want %+v", got, want)
	}

	if got, want := len(s.tracker.reports[s.firstNode].lines), len(s.view.Provinces); got != want {
		t.Errorf("the report has %d lines, want one for each of the %d members", got, want)
	}
}

func TestReportOfRemovedPeerIsDropped(t *testing.T) {
	s := newReceptionScene()
	s.reportAll(s.sourceNode)
	s.view.Provinces[sourceMember].Entry.Peers = nil
	s.advance(time.Minute, "")
	if got := len(s.tracker.reports); got != 0 {
		t.Errorf("len(reports) = %d, want 0", got)
	}
}
