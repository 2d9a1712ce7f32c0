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

var statusKey = trusttest.Must(sm2sig.Generate(nil))

// memoryLog is a log whose leaf at position n was recorded at 1000 + n.
type memoryLog struct {
	registry.Province
	leaves    []statuslog.Leaf
	truncated []statuslog.Entry

	reportDigest uint64
	reads        int // calls of leafAtIndex
}

func (m *memoryLog) leafAtIndex(index uint64) (*statuslog.Leaf, error) {
	m.reads++
	return &m.leaves[index], nil
}

func (m *memoryLog) leafAtPosition(position uint64) (uint64, *statuslog.Leaf, error) {
	if i := slices.IndexFunc(m.leaves, func(l statuslog.Leaf) bool { return l.Position == position }); i >= 0 {
		return uint64(i), &m.leaves[i], nil
	}

	return 0, nil, nil
}

func (m *memoryLog) events(of historyKey) (entries []statuslog.Entry, _ error) {
	for _, l := range m.leaves {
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

func (m *memoryLog) eachTruncatedEvent(skip uint64, f func(*statuslog.Entry) error) error {
	for _, e := range m.truncated[min(skip, m.TruncatedEventCount):] {
		if err := f(&e); err != nil {
			return err
		}
	}

	return nil
}

// forgedLeafAt marks a position as one that has never counted.
func forgedLeafAt(position uint64) registry.IgnoredLeaves {
	return registry.IgnoredLeaves{{Position: position, Reason: string(statuslog.NotVerified)}}
}

// appendStatusForSubjects appends one leaf that gives each of the subjects the status.
func (m *memoryLog) appendStatusForSubjects(status statuslog.Status, subjects ...byte) {
	n := uint64(len(m.leaves))
	b := statuslog.Batch{Province: m.Code, Authority: "A", Number: n + 1, Time: 1000}
	for _, s := range subjects {
		b.Events = append(b.Events, statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   trust.Subject{s},
			Status:    status,
			Effective: trust.Time(1e6 + n),
		})
	}

	m.leaves = append(m.leaves, statuslog.Leaf{
		Position: n,
		Recorded: trust.Time(1000 + n),
		RawBatch: trusttest.Must(b.Sign(statusKey)),
	})
}

func (m *memoryLog) readPageWithLimit(after string, limit int) *api.ChangePage {
	m.Log.Size = uint64(len(m.leaves))
	log := &Log{
		province:               &m.Province,
		standing:               registry.StandingFresh,
		truncationReportDigest: m.reportDigest,
		leaves:                 m,
	}
	return trusttest.Must(log.Page(after, limit))
}

// fromStart is the cursor of a reader who has read nothing yet.
const fromStart = ""

func newEmptyLog() *memoryLog { return newLogWithRevocations(0) }

// newLogWithRevocations returns a log whose leaf at position n revokes subject n+1.
func newLogWithRevocations(leaves byte) *memoryLog {
	m := &memoryLog{Province: registry.Province{Code: "310000", Entry: &national.Province{Epoch: 1}}}
	for i := range leaves {
		m.appendStatusForSubjects(statuslog.StatusRevoked, i+1)
	}

	return m
}

// The feed omits a forged leaf, and gives each other event with the status that results from it.
func TestPagesOfAnySizeHaveEachStatusOnce(t *testing.T) {
	const (
		valid     = statuslog.StatusValid
		suspended = statuslog.StatusSuspended
		revoked   = statuslog.StatusRevoked
	)
	m := newEmptyLog()
	start := m.readPageWithLimit(fromStart, 1).Next
	m.appendStatusForSubjects(suspended, 1, 2, 3)
	m.appendStatusForSubjects(revoked, 2) // the forged leaf
	m.appendStatusForSubjects(revoked, 1)
	m.appendStatusForSubjects(valid, 1, 2) // subject 1 stays revoked
	m.IgnoredLeaves = forgedLeafAt(1)
	want := []statuslog.Status{suspended, suspended, suspended, revoked, revoked, valid}
	for limit := 1; limit <= len(want)+1; limit++ {
		var got []statuslog.Status
		p := &api.ChangePage{Next: start, More: true}
		for p.More {
			if p = m.readPageWithLimit(p.Next, limit); p.Reset != "" || len(p.Changes) > limit {
				t.Fatalf("limit %d: page %+v", limit, p)
			}

			for _, c := range p.Changes {
				got = append(got, c.Status)
			}
		}

		end := m.readPageWithLimit(p.Next, limit)
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: statuses = %v, want %v", limit, got, want)
		}

		if len(end.Changes) > 0 {
			t.Errorf("limit %d: end.Changes = %+v, want none", limit, end.Changes)
		}

		if end.Next != p.Next {
			t.Errorf("limit %d: end.Next = %v, want %v", limit, end.Next, p.Next)
		}
	}
}

// An event that set a credential's expiry time to 600 was cut from the log, which makes it void. A
// later event says that the credential is valid, without an expiry time. The feed lists both, and
// each says that the status is in doubt after 600.
func TestVoidExpiryIsInTheRow(t *testing.T) {
	m := newEmptyLog()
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
	m.appendStatusForSubjects(statuslog.StatusValid, 1)
	changes := m.readPageWithLimit(fromStart, 10).Changes
	if len(changes) != 2 {
		t.Fatalf("len(changes) = %d, want 2", len(changes))
	}

	if !changes[0].Void {
		t.Error("changes[0].Void = false, want true")
	}

	if changes[0].InDoubtAfter != 600 {
		t.Errorf("changes[0].InDoubtAfter = %v, want 600", changes[0].InDoubtAfter)
	}

	if changes[1].InDoubtAfter != 600 {
		t.Errorf("changes[1].InDoubtAfter = %v, want 600", changes[1].InDoubtAfter)
	}

	if changes[1].Status != statuslog.StatusValid {
		t.Errorf("changes[1].Status = %v, want %v", changes[1].Status, statuslog.StatusValid)
	}
}

// The log affirms that a file is valid. A later event linked that file to a licence, but was cut
// from the log, which makes it void. The feed lists the void event with the link in doubt, and with
// no expiry time in doubt.
func TestVoidLinkIsInTheRow(t *testing.T) {
	m := newEmptyLog()
	link := statuslog.Event{
		Kind:      statuslog.KindAffirmation,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusValid,
		Effective: 500,
	}
	affirmed := statuslog.Batch{Province: m.Code, Authority: "A", Number: 1, Time: 800, Events: []statuslog.Event{link}}
	m.leaves = []statuslog.Leaf{{Recorded: 800, RawBatch: trusttest.Must(affirmed.Sign(statusKey))}}

	link.Licence = &trust.Subject{2}
	m.truncated = []statuslog.Entry{{
		Ref:       statuslog.EventRef{Position: 9},
		Authority: "A",
		Recorded:  900,
		Void:      true,
		Event:     link,
	}}
	m.TruncatedEventCount = 1
	changes := slices.DeleteFunc(m.readPageWithLimit(fromStart, 10).Changes, func(c api.Change) bool { return !c.Void })
	if len(changes) != 1 {
		t.Fatalf("len(changes) = %d, want 1", len(changes))
	}

	if !changes[0].LinkInDoubt {
		t.Error("changes[0].LinkInDoubt = false, want true")
	}

	if changes[0].InDoubtAfter != 0 {
		t.Errorf("changes[0].InDoubtAfter = %v, want 0", changes[0].InDoubtAfter)
	}
}

// A reader must fetch the new key before it can match further subjects, so the feed starts again.
func TestNewSubjectKeyResetsTheFeed(t *testing.T) {
	m := newLogWithRevocations(2)
	next := m.readPageWithLimit(fromStart, 10).Next
	p := trusttest.Must((&Log{province: &m.Province, subjectKeyCount: 1, leaves: m}).Page(next, 10))
	if p.Reset != api.ResetSubjectKey || len(p.Changes) != 2 {
		t.Errorf("Page() = reset %q with %d changes, want %q with 2", p.Reset, len(p.Changes), api.ResetSubjectKey)
	}
}

// A revocation is void if it was cut from the log (subjects 1, 4, 5 and 6), or lies outside its
// signing key's permitted span (2 and 3). A reader who keeps each subject's last status from the
// feed ends up with these subjects in doubt, except for 3 and 4, which were declared valid
// afterwards. The page size makes no difference.
func TestDoubtsReachTheTable(t *testing.T) {
	const (
		valid = statuslog.StatusValid
		doubt = statuslog.StatusInDoubt
	)
	m := newEmptyLog()
	m.appendStatusForSubjects(valid, 1)                      // recorded at 1000
	m.appendStatusForSubjects(statuslog.StatusRevoked, 2, 3) // recorded at 1001, and made void below
	m.appendStatusForSubjects(valid, 3, 4)                   // recorded at 1002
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
		var statusBySubject [7]statuslog.Status
		for p := (&api.ChangePage{More: true}); p.More; {
			p = m.readPageWithLimit(p.Next, limit)
			for _, c := range p.Changes {
				statusBySubject[c.Subject[0]] = c.Status
			}
		}

		want := [7]statuslog.Status{1: doubt, 2: doubt, 3: valid, 4: valid, 5: doubt, 6: doubt}
		if statusBySubject != want {
			t.Errorf("limit %d: table %v, want %v", limit, statusBySubject, want)
		}
	}
}

// A revoked credential (change 0) is disputed twice (changes 1 and 2), and the dispute is settled
// (change 3). The second dispute keeps the time of the first.
func TestDisputesHaveTheirOwnRow(t *testing.T) {
	m := newLogWithRevocations(1)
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
		raw := trusttest.Must(b.Sign(statusKey))
		m.leaves = append(m.leaves, statuslog.Leaf{Position: n, Recorded: 1000, RawBatch: raw})
	}

	changes := m.readPageWithLimit(fromStart, MaxPageSize).Changes
	if changes[2].Kind != "dispute" {
		t.Errorf("changes[2].Kind = %q, want dispute", changes[2].Kind)
	}

	if changes[2].Status != statuslog.StatusDisputed {
		t.Errorf("changes[2].Status = %v, want %v", changes[2].Status, statuslog.StatusDisputed)
	}

	if changes[2].Since != 1 {
		t.Errorf("changes[2].Since = %v, want 1", changes[2].Since)
	}

	if changes[3].Status != statuslog.StatusSettled {
		t.Errorf("changes[3].Status = %v, want %v", changes[3].Status, statuslog.StatusSettled)
	}
}

// An event that only records the issuance of a credential adds nothing to the change feed.
func TestIssuancesAreNotChanges(t *testing.T) {
	m := newLogWithRevocations(1)
	e := statuslog.Event{
		Kind:      statuslog.KindIssuance,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusValid,
		Effective: 1,
	}
	b := statuslog.Batch{Province: m.Code, Authority: "A", Number: 2, Time: 1000, Events: []statuslog.Event{e}}
	want := len(m.readPageWithLimit(fromStart, MaxPageSize).Changes)
	raw := trusttest.Must(b.Sign(statusKey))
	m.leaves = append(m.leaves, statuslog.Leaf{Position: 1, Recorded: 1000, RawBatch: raw})
	if got := len(m.readPageWithLimit(fromStart, MaxPageSize).Changes); got != want {
		t.Errorf("%d changes after an issuance, want %d", got, want)
	}
}

// A reader has read three of five revocations, each in its own log entry (leaf). The log then
// changes. If what was read may now be wrong, the next page has a reset reason and starts from the
// beginning. Otherwise it continues after the third entry.
func TestCursorAfterTheLogChanged(t *testing.T) {
	for _, test := range []struct {
		name        string
		change      func(*memoryLog)
		wantReset   api.Reset
		wantChanges int
	}{
		{name: "nothing", change: func(*memoryLog) {}, wantChanges: 2},
		{
			name:        "a new epoch",
			change:      func(m *memoryLog) { m.Entry.Epoch++ },
			wantReset:   api.ResetEpoch,
			wantChanges: 5,
		},
		{
			name:        "a read leaf stops counting",
			change:      func(m *memoryLog) { m.IgnoredLeaves = forgedLeafAt(2) },
			wantReset:   api.ResetRewritten,
			wantChanges: 4,
		},
		{
			name:        "an unread leaf stops counting",
			change:      func(m *memoryLog) { m.IgnoredLeaves = forgedLeafAt(3) },
			wantChanges: 1,
		},
		{
			name:        "an upstream reports other truncated events",
			change:      func(m *memoryLog) { m.reportDigest = 7 },
			wantReset:   api.ResetRewritten,
			wantChanges: 5,
		},
		{
			name: "the pin of a compromised epoch removes an unread leaf",
			change: func(m *memoryLog) {
				m.truncated = trusttest.Must(m.events(historyKey{"A", statuslog.KindCredential, trust.Subject{5}}))
				m.TruncatedEventCount = 1
				m.leaves = m.leaves[:4]
				m.truncated[0].Void = true
			},
			wantReset:   api.ResetRewritten,
			wantChanges: 5,
		},
		{
			name:        "a restore loses the leaf",
			change:      func(m *memoryLog) { m.leaves = m.leaves[:2] },
			wantReset:   api.ResetRewritten,
			wantChanges: 2,
		},
		{
			name: "and its position is reused",
			change: func(m *memoryLog) {
				m.leaves = m.leaves[:2]
				m.appendStatusForSubjects(statuslog.StatusValid, 9)
			},
			wantReset:   api.ResetRewritten,
			wantChanges: 3,
		},
	} {
		m := newLogWithRevocations(5)
		after := m.readPageWithLimit(fromStart, 3).Next
		test.change(m)
		p := m.readPageWithLimit(after, MaxPageSize)
		if p.Reset != test.wantReset {
			t.Errorf("%s: Reset = %v, want %v", test.name, p.Reset, test.wantReset)
		}

		if len(p.Changes) != test.wantChanges {
			t.Errorf("%s: len(Changes) = %v, want %v", test.name, len(p.Changes), test.wantChanges)
		}

		if got := m.readPageWithLimit(p.Next, 1).Reset; got != "" {
			t.Errorf("%s: Reset of the next page = %q, want none", test.name, got)
		}
	}
}

func FuzzCursor(f *testing.F) {
	m := newLogWithRevocations(3)
	f.Add(m.readPageWithLimit(fromStart, 1).Next)
	f.Fuzz(func(t *testing.T, text string) {
		_, err := parseCursor(text)
		if err == nil && m.readPageWithLimit(m.readPageWithLimit(text, 1).Next, 1).Reset != "" {
			t.Errorf("the page after %q has an unusable cursor", text)
		}
	})
}

// The log's entry at position n revokes subject n+1. Four of the 100 entries lie outside their
// signing key's permitted span, which puts their subjects in doubt. One of those subjects is later
// declared valid. A feed limited to doubts returns the other three, and reads at most eight
// entries.
func TestOnlyDoubtsSkipsTheLeavesThatCount(t *testing.T) {
	m := newLogWithRevocations(100)
	m.appendStatusForSubjects(statuslog.StatusValid, 41) // settles the leaf at position 40
	m.Log.Size = uint64(len(m.leaves))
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
