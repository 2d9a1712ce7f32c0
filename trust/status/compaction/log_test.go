package compaction_test

import (
	"cmp"
	"slices"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const day = trust.Time(24 * 3600)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Keys 0 to 2 are list keys, 3 is the status key of authority A, of B and of the operator.
var keys = sync.OnceValue(func() (keys [4]*sm2sig.PrivateKey) {
	for i := range keys {
		keys[i] = must(sm2sig.Generate(nil))
	}
	return keys
})

func trustList() *list.List {
	anchor := func(id, authority string) list.Anchor {
		return list.Anchor{ID: id, Authority: authority, Status: list.Granted, StatusSigner: list.SignerSelf,
			StatusKeys: []list.StatusKey{{Key: keys()[3].Public()}}}
	}
	return &list.List{Province: "310000", Session: 1, Anchors: []list.Anchor{anchor("a", "A"), anchor("b", "B")},
		OperatorStatusKeys: []list.StatusKey{{Key: keys()[3].Public()}}}
}

// A fakeLog is a log in memory.
type fakeLog struct {
	leaves   [][]byte
	verified []bool
	next     uint64 // position of the next leaf
	numbers  map[string]uint64
}

// add appends a batch recorded on a day and returns its position.
func (f *fakeLog) add(recorded trust.Time, authority string, events ...statuslog.Event) uint64 {
	if f.numbers == nil {
		f.numbers = map[string]uint64{}
	}
	f.numbers[authority]++
	return f.addNumber(recorded, authority, f.numbers[authority], true, events...)
}

// authorityOf returns an authority that may log e.
func authorityOf(e statuslog.Event) string {
	if e.Kind == statuslog.KindCRL {
		return statuslog.CRLAuthority
	}
	return "A"
}

func (f *fakeLog) addNumber(recorded trust.Time, authority string, number uint64, verified bool, events ...statuslog.Event) uint64 {
	b := statuslog.Batch{Province: "310000", Authority: authority, Number: number, Time: recorded * day, Events: events}
	b.Operator = authority == statuslog.DisputeAuthority || authority == statuslog.CRLAuthority
	leaf := statuslog.Leaf{Position: f.next, Recorded: recorded * day, Signed: must(b.Sign(keys()[3]))}
	f.leaves, f.verified = append(f.leaves, leaf.Marshal()), append(f.verified, verified)
	f.next++
	return leaf.Position
}

func (f *fakeLog) state(size int) national.LogState {
	tree := statuslog.NewTree()
	for _, raw := range f.leaves[:size] {
		tree.Append(raw)
	}
	return national.LogState{Size: tree.Size(), Root: tree.Root()}
}

// without returns the log after the compaction s.
func (f *fakeLog) without(s *compaction.Statement) *fakeLog {
	g := &fakeLog{next: f.next}
	for i, raw := range f.leaves {
		if leaf := must(statuslog.ReadLeaf(raw)); !s.Drops(leaf.Position) {
			g.leaves, g.verified = append(g.leaves, raw), append(g.verified, f.verified[i])
		}
	}
	return g
}

func read(raw []byte) (statuslog.Leaf, *statuslog.SignedBatch) {
	leaf := must(statuslog.ReadLeaf(raw))
	return leaf, must(statuslog.ReadBatch(leaf.Signed))
}

func (f *fakeLog) Marks(do func(uint64, statuslog.LeafMeta, bool) error) error {
	for i, raw := range f.leaves {
		leaf, s := read(raw)
		if err := do(uint64(i), s.Meta(leaf.Position), f.verified[i]); err != nil {
			return err
		}
	}
	return nil
}

func (f *fakeLog) Leaves(from, to uint64, do func(uint64, []byte) error) error {
	for i := from; i < min(to, uint64(len(f.leaves))); i++ {
		if err := do(i, f.leaves[i]); err != nil {
			return err
		}
	}
	return nil
}

func (f *fakeLog) Events(authority string, kind statuslog.Kind, subject trust.Subject) (found []statuslog.Entry, err error) {
	for _, raw := range f.leaves {
		leaf, s := read(raw)
		for _, e := range s.Entries(leaf.Position, leaf.Recorded) {
			if e.Kind == kind && e.Subject == subject && e.Authority == authority {
				found = append(found, e)
			}
		}
	}
	return found, nil
}

// counting returns the events of one authority about a subject whose leaves count, and every authority's last number.
func (f *fakeLog) counting(authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, map[string]uint64) {
	counter := statuslog.NewCounter(trustList())
	var found []statuslog.Entry
	for i, raw := range f.leaves {
		leaf, s := read(raw)
		if !f.verified[i] {
			continue
		}
		if counts, _ := counter.Next(s.Meta(leaf.Position)); !counts {
			continue
		}
		for _, e := range s.Entries(leaf.Position, leaf.Recorded) {
			if e.Authority == authority && e.Kind == kind && e.Subject == subject {
				found = append(found, e)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b statuslog.Entry) int { return cmp.Compare(a.Ref.Position, b.Ref.Position) })
	return found, counter.Last()
}

func subject(n byte) trust.Subject { return trust.Subject{n} }

// say returns an event about a credential, effective on the given day.
func say(n byte, s statuslog.Status, from trust.Time) statuslog.Event {
	return statuslog.Event{Kind: statuslog.KindCredential, Subject: subject(n), Status: s, Effective: from * day}
}

func until(e statuslog.Event, expires trust.Time) statuslog.Event {
	e.Expires = expires * day
	return e
}

func codeOf(err error) trust.RefusalCode {
	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}
	if err != nil {
		return "error"
	}
	return ""
}

func TestFakeLogCounts(t *testing.T) {
	f := &fakeLog{}
	f.add(1, "A", say(1, statuslog.StatusSuspended, 1))
	f.addNumber(2, "A", 1, true, say(1, statuslog.StatusValid, 2))
	entries, last := f.counting("A", statuslog.KindCredential, subject(1))
	if len(entries) != 1 || last["A"] != 1 {
		t.Errorf("counting() = %d entries and number %d, want 1 and 1", len(entries), last["A"])
	}
}
