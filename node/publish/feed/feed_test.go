//go:build integration

package feed

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var key = trusttest.Must(sm2sig.Generate(nil))

// memory is a log whose leaf at position n was recorded at 1000 + n.
type memory struct {
	registry.Province
	all       []statuslog.Leaf
	truncated []statuslog.Entry

	reported uint64
	reads    int // calls of leaf
}

func (m *memory) leafAtIndex(index uint64) (*statuslog.Leaf, error) {
	m.reads++
	return &m.all[index], nil
}

func (m *memory) leafAtPosition(position uint64) (uint64, *statuslog.Leaf, error) {
	if i := slices.IndexFunc(m.all, func(l statuslog.Leaf) bool { return l.Position == position }); i >= 0 {
		return uint64(i), &m.all[i], nil
	}

	return 0, nil, nil
}

func (m *memory) events(of historyKey) (entries []statuslog.Entry, _ error) {
	for _, l := range m.all {
		for _, e := range trusttest.Must(statuslog.ReadBatch(l.RawBatch)).Entries(l.Position, l.Recorded) {
			e.Void = m.IgnoredLeaves.Reason(l.Position).VoidsEntries() && e.CanBeVoid()
			if of == (historyKey{e.Authority, e.Kind, e.Subject}) && (e.Void || !m.IgnoredLeaves.Contains(l.Position)) {
				entries = append(entries, e)
			}
		}
	}

	for _, e := range m.truncated {
		if e.Subject == of.subject {
			entries = append(entries, e)
		}
	}

	return entries, nil
}

func (m *memory) eachTruncatedEvent(skip uint64, f func(*statuslog.Entry) error) error {
	for _, e := range m.truncated[min(skip, m.TruncatedEventCount):] {
		if err := f(&e); err != nil {
			return err
		}
	}

	return nil
}

// forged marks a position as one that has never counted.
func forged(position uint64) registry.IgnoredLeaves {
	return registry.IgnoredLeaves{{Position: position, Reason: string(statuslog.NotVerified)}}
}

func (m *memory) add(status statuslog.Status, subjects ...byte) {
	n := uint64(len(m.all))
	b := statuslog.Batch{Province: m.Code, Authority: "A", Number: n + 1, Time: 1000}
	for _, s := range subjects {
		b.Events = append(b.Events, statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   trust.Subject{s},
			Status:    status,
			Effective: trust.Time(1e6 + n),
		})
	}

	m.all = append(m.all, statuslog.Leaf{
		Position: n,
		Recorded: trust.Time(1000 + n),
		RawBatch: trusttest.Must(b.Sign(key)),
	})
}

func (m *memory) page(after string, limit int) *api.ChangePage {
	m.Log.Size = uint64(len(m.all))
	return trusttest.Must(
		(&Log{
			province:               &m.Province,
			standing:               registry.StandingFresh,
			truncationReportDigest: m.reported,
			leaves:                 m,
		}).Page(after, limit),
	)
}

func newMemory(leaves byte) *memory {
	m := &memory{Province: registry.Province{Code: "310000", Entry: &national.Province{Epoch: 1}}}
	for i := range leaves {
		m.add(statuslog.StatusRevoked, i+1)
	}

	return m
}

func TestPagesOfAnySizeHaveEachStatusOnce(t *testing.T) {
	const (
		valid     = statuslog.StatusValid
		suspended = statuslog.StatusSuspended
		revoked   = statuslog.StatusRevoked
	)
	m := newMemory(0)
	start := m.page("", 1).Next
	m.add(suspended, 1, 2, 3)
	m.add(revoked, 2)
	m.add(revoked, 1)
	m.add(valid, 1, 2)
	m.IgnoredLeaves = forged(1)
	want := []statuslog.Status{suspended, suspended, suspended, revoked, revoked, valid}
	for limit := 1; limit <= len(want)+1; limit++ {
		var got []statuslog.Status
		p := &api.ChangePage{Next: start, More: true}
		for p.More {
			if p = m.page(p.Next, limit); p.Reset != "" || len(p.Changes) > limit {
				t.Fatalf("limit %d: page %+v", limit, p)
			}

			for _, c := range p.Changes {
				got = append(got, c.Status)
			}
		}

		if end := m.page(p.Next, limit); !slices.Equal(got, want) || len(end.Changes) > 0 || end.Next != p.Next {
			t.Errorf("limit %d: %v and then %+v, want %v and then nothing", limit, got, end, want)
		}
	}
}

func TestVoidExpiryIsInTheRow(t *testing.T) {
	m := newMemory(0)
	end := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusValid,
		Effective: 500,
		Expires:   600,
	}
	m.truncated = []statuslog.Entry{{
		Ref:       statuslog.EventRef{Position: 9},
		Authority: "A",
		Recorded:  900,
		Void:      true,
		Event:     end,
	}}
	m.TruncatedEventCount = 1
	m.add(statuslog.StatusValid, 1)
	c := m.page("", 10).Changes
	if len(c) != 2 ||
		!c[0].Void ||
		c[0].InDoubtAfter != 600 ||
		c[1].InDoubtAfter != 600 ||
		c[1].Status != statuslog.StatusValid {
		t.Errorf("Page() = %+v, want the void end, and a valid row that keeps it", c)
	}
}

func TestVoidLinkIsInTheRow(t *testing.T) {
	m := newMemory(0)
	link := statuslog.Event{
		Kind:      statuslog.KindAffirmation,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusValid,
		Effective: 500,
	}
	affirmed := statuslog.Batch{Province: m.Code, Authority: "A", Number: 1, Time: 800, Events: []statuslog.Event{link}}
	m.all = []statuslog.Leaf{{Recorded: 800, RawBatch: trusttest.Must(affirmed.Sign(key))}}

	link.Licence = &trust.Subject{2}
	m.truncated = []statuslog.Entry{{
		Ref:       statuslog.EventRef{Position: 9},
		Authority: "A",
		Recorded:  900,
		Void:      true,
		Event:     link,
	}}
	m.TruncatedEventCount = 1
	c := slices.DeleteFunc(m.page("", 10).Changes, func(c api.Change) bool { return !c.Void })
	if len(c) != 1 || !c[0].LinkInDoubt || c[0].InDoubtAfter != 0 {
		t.Errorf("the void rows = %+v, want one with a link in doubt, and without an end", c)
	}
}

// A reader must fetch the new key before it can match further subjects, so the feed starts again.
func TestNewSubjectKeyResetsTheFeed(t *testing.T) {
	m := newMemory(2)
	next := m.page("", 10).Next
	p := trusttest.Must((&Log{province: &m.Province, subjectKeyCount: 1, leaves: m}).Page(next, 10))
	if p.Reset != api.ResetSubjectKey || len(p.Changes) != 2 {
		t.Errorf("Page() = reset %q with %d changes, want %q with 2", p.Reset, len(p.Changes), api.ResetSubjectKey)
	}
}

func TestDoubtsReachTheTable(t *testing.T) {
	const (
		valid = statuslog.StatusValid
		doubt = statuslog.StatusInDoubt
	)
	m := newMemory(0)
	m.add(valid, 1)
	m.add(statuslog.StatusRevoked, 2, 3)
	m.add(valid, 3, 4)
	m.IgnoredLeaves = registry.IgnoredLeaves{{Position: 1, Reason: string(statuslog.OutsideSpan)}}
	for _, subject := range []byte{1, 4, 5, 6} {
		event := statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   trust.Subject{subject},
			Status:    statuslog.StatusRevoked,
			Effective: 1,
		}
		m.truncated = append(m.truncated, statuslog.Entry{
			Ref:       statuslog.EventRef{Position: 9},
			Authority: "A",
			Recorded:  1001,
			Void:      true,
			Event:     event,
		})
		m.TruncatedEventCount++
	}

	for limit := 1; limit < 9; limit++ {
		var table [7]statuslog.Status
		for p := (&api.ChangePage{More: true}); p.More; {
			p = m.page(p.Next, limit)
			for _, c := range p.Changes {
				table[c.Subject[0]] = c.Status
			}
		}

		if want := [7]statuslog.Status{0, doubt, doubt, valid, valid, doubt, doubt}; table != want {
			t.Errorf("limit %d: table %v, want %v", limit, table, want)
		}
	}
}

func TestDisputesHaveTheirOwnRow(t *testing.T) {
	m := newMemory(1)
	for i, disputed := range []bool{true, true, false} {
		e := statuslog.DisputeEvent(trust.Subject{1}, disputed)
		n := uint64(i + 1)
		e.Effective = trust.Time(n)
		b := statuslog.Batch{
			Province:  m.Code,
			Authority: statuslog.DisputeAuthority,
			Operator:  true,
			Number:    n,
			Time:      1000,
			Events:    []statuslog.Event{e},
		}
		m.all = append(m.all, statuslog.Leaf{Position: n, Recorded: 1000, RawBatch: trusttest.Must(b.Sign(key))})
	}

	c := m.page("", MaxPageSize).Changes
	if c[2].Kind != "dispute" ||
		c[2].Status != statuslog.StatusDisputed ||
		c[2].Since != 1 ||
		c[3].Status != statuslog.StatusSettled {
		t.Errorf("changes %+v, want a dispute since its first mark, then settled", c)
	}
}

func TestIssuancesAreNotChanges(t *testing.T) {
	m := newMemory(1)
	e := statuslog.Event{
		Kind:      statuslog.KindIssuance,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusValid,
		Effective: 1,
	}
	b := statuslog.Batch{Province: m.Code, Authority: "A", Number: 2, Time: 1000, Events: []statuslog.Event{e}}
	want := len(m.page("", MaxPageSize).Changes)
	m.all = append(m.all, statuslog.Leaf{Position: 1, Recorded: 1000, RawBatch: trusttest.Must(b.Sign(key))})
	if got := len(m.page("", MaxPageSize).Changes); got != want {
		t.Errorf("%d changes after an issuance, want %d", got, want)
	}
}

func TestCursorAfterTheLogChanged(t *testing.T) {
	for _, test := range []struct {
		name    string
		change  func(*memory)
		reset   api.Reset
		changes int
	}{
		{"nothing", func(*memory) {}, "", 2},
		{"a new epoch", func(m *memory) { m.Entry.Epoch++ }, api.ResetEpoch, 5},
		{"a read leaf stops counting", func(m *memory) { m.IgnoredLeaves = forged(2) }, api.ResetRewritten, 4},
		{"an unread leaf stops counting", func(m *memory) { m.IgnoredLeaves = forged(3) }, "", 1},
		{"an upstream reports other truncated events", func(m *memory) { m.reported = 7 }, api.ResetRewritten, 5},
		{"the pin of a compromised epoch removes an unread leaf", func(m *memory) {
			m.truncated = trusttest.Must(m.events(historyKey{"A", statuslog.KindCredential, trust.Subject{5}}))
			m.TruncatedEventCount = 1
			m.all = m.all[:4]
			m.truncated[0].Void = true
		}, api.ResetRewritten, 5},
		{"a restore loses the leaf", func(m *memory) { m.all = m.all[:2] }, api.ResetRewritten, 2},
		{"and its position is reused", func(m *memory) {
			m.all = m.all[:2]
			m.add(statuslog.StatusValid, 9)
		}, api.ResetRewritten, 3},
	} {
		m := newMemory(5)
		after := m.page("", 3).Next
		test.change(m)
		p := m.page(after, MaxPageSize)
		if p.Reset != test.reset || len(p.Changes) != test.changes || m.page(p.Next, 1).Reset != "" {
			t.Errorf("%s: reset %q with %d changes, want %q once with %d",
				test.name, p.Reset, len(p.Changes), test.reset, test.changes)
		}
	}
}

func FuzzCursor(f *testing.F) {
	m := newMemory(3)
	f.Add(m.page("", 1).Next)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parseCursor(text); err == nil && m.page(m.page(text, 1).Next, 1).Reset != "" {
			t.Errorf("the page after %q has an unusable cursor", text)
		}
	})
}

func TestOnlyDoubtsSkipsTheLeavesThatCount(t *testing.T) {
	m := newMemory(100)
	m.add(statuslog.StatusValid, 41) // settles the leaf at position 40
	m.Log.Size = uint64(len(m.all))
	for _, position := range []uint64{20, 21, 40, 70} {
		void := registry.IgnoredLeaf{Position: position, Reason: string(statuslog.OutsideSpan)}
		m.IgnoredLeaves = append(m.IgnoredLeaves, void)
	}

	log := &Log{province: &m.Province, leaves: m, onlyDoubts: true}
	for limit := 1; limit < 5; limit++ {
		m.reads = 0

		var got []uint64
		for p := (&api.ChangePage{More: true}); p.More; {
			p = trusttest.Must(log.Page(p.Next, limit))
			for _, c := range p.Changes {
				got = append(got, c.Position)
			}
		}

		if want := []uint64{20, 21, 70}; !slices.Equal(got, want) || m.reads > 8 {
			t.Errorf("limit %d: positions %v in %d reads, want %v in at most 8", limit, got, m.reads, want)
		}
	}
}
