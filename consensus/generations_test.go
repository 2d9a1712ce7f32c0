package consensus

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// shorten compacts the foreign log as its cluster would, dropping the leaves at the given indexes.
func shorten(p *consensustest.Province, size uint64, drop ...uint64) *compaction.Statement {
	s := &compaction.Statement{
		Version: 1, Province: p.Code, Session: 1, Issued: now(), Retention: dayLong, HistoryFrom: now() - dayLong,
		New: national.LogState{Generation: 1, Size: size - uint64(len(drop))},
	}
	for _, index := range drop {
		if n := len(s.Dropped); n > 0 && s.Dropped[n-1].Until == index {
			s.Dropped[n-1].Until++
			continue
		}
		s.Dropped = append(s.Dropped, compaction.Range{From: index, Until: index + 1})
	}
	before, after := statuslog.NewTree(), statuslog.NewTree()
	for i, raw := range p.Leaves[:size] {
		before.Append(raw)
		if !s.Drops(uint64(i)) {
			after.Append(raw)
		}
	}
	s.Old = national.LogState{Size: size, Root: before.Root()}
	s.New.Root = after.Root()
	return s
}

// twoGenerations is a foreign log of six leaves, of which 0 and 2 may be dropped.
type twoGenerations struct {
	p         *consensustest.Province
	list      []byte
	old       registry.Update // brings the whole old generation
	statement *compaction.Statement
	next      registry.Update // brings the new one
}

// generations makes the log: 0 suspended a, 1 revoked b, 2 lifted a, recorded days ago; 3 revoked c, 4 suspended d, 5 revoked e.
func generationsIn(c *cluster) *twoGenerations {
	p := c.world.Provinces[foreign]
	l := p.NextList(nil)
	g := &twoGenerations{p: p, list: l.Raw}
	ago := now() - 3*dayLong
	p.Append(ago, p.Batch(1, suspended("a")))
	p.Append(ago, p.Batch(2, consensustest.Revoked("b")))
	p.Append(ago, p.Batch(3, lifted("a")))
	p.NextHead(now()-2*dayLong, nil)
	p.Append(now()-dayLong/2, p.Batch(4, consensustest.Revoked("c")))
	p.Append(now()-1, p.Batch(5, suspended("d")))
	p.Append(now()-1, p.Batch(6, consensustest.Revoked("e")))
	p.NextHead(now()-1, nil)
	g.old = update(p, l, 0)
	g.statement = shorten(p, 5, 0, 2)
	var kept [][]byte
	for i, raw := range p.Leaves {
		if !g.statement.Drops(uint64(i)) {
			kept = append(kept, raw)
		}
	}
	tree := statuslog.NewTree()
	for _, raw := range kept {
		tree.Append(raw)
	}
	p.Leaves, p.Tree = kept, tree
	h := g.head(nil)
	g.next = registry.Update{Province: foreign, Head: h.Raw, List: l.Raw, Generation: 1, Leaves: kept}
	return g
}

func (g *twoGenerations) head(change func(*head.Head)) *head.Document {
	return g.p.NextHead(now(), func(h *head.Head) {
		h.Log.Generation = 1
		if change != nil {
			change(h)
		}
	})
}

// with returns the update that brings a statement.
func (g *twoGenerations) with(s *compaction.Statement) registry.Update {
	u := g.next
	u.Leaves, u.Compaction = nil, consensustest.Must(s.Sign(g.p.ListKey()))
	return u
}

func (g *twoGenerations) checkAdopted(t *testing.T, m *node) {
	t.Helper()
	v := m.View().Provinces[foreign]
	if v.Log.Generation != 1 || v.Log.Size != 4 || v.Log.Root != g.p.Tree.Root() || v.Log.HistoryFrom != g.statement.HistoryFrom || v.Head.Log.Generation != 1 {
		t.Errorf("log = %+v under %+v, want 4 leaves of generation 1", v.Log, v.Head.Log)
	}
	checkEvents(t, m, foreign, lifted("a"), 0)
	checkEvents(t, m, foreign, consensustest.Revoked("b"), 1)
	checkEvents(t, m, foreign, suspended("d"), 1)
	checkEvents(t, m, foreign, consensustest.Revoked("e"), 1)
}

func TestFollowACompaction(t *testing.T) {
	type step func(t *testing.T, m *node, g *twoGenerations)
	adopt := func(u func(g *twoGenerations) registry.Update, want trust.RefusalCode) step {
		return func(t *testing.T, m *node, g *twoGenerations) {
			t.Helper()
			if err := m.AdoptUpdate(t.Context(), u(g)); codeOf(err) != want {
				t.Fatalf("AdoptUpdate() = %v, want %q", err, want)
			}
		}
	}
	compact := func(want trust.RefusalCode) step {
		return func(t *testing.T, m *node, g *twoGenerations) {
			t.Helper()
			if err := m.AdoptCompaction(t.Context(), g.with(g.statement)); codeOf(err) != want {
				t.Fatalf("AdoptCompaction() = %v, want %q", err, want)
			}
		}
	}
	whole := func(g *twoGenerations) registry.Update { return g.old }
	next := func(g *twoGenerations) registry.Update { return g.next }
	tail := func(g *twoGenerations) registry.Update {
		u := g.next
		u.From, u.Leaves = 3, u.Leaves[3:]
		return u
	}
	part := func(leaves uint64) func(g *twoGenerations) registry.Update {
		return func(g *twoGenerations) registry.Update {
			u := g.old
			tree := statuslog.NewTree()
			for _, raw := range u.Leaves[:leaves] {
				tree.Append(raw)
			}
			h := consensustest.Must(head.Read(g.p.Heads[0].Raw)).Head
			h.Log.Size, h.Log.Root = leaves, tree.Root()
			u.Head, u.Leaves = consensustest.Must(h.Sign(g.p.HeadKey())), u.Leaves[:leaves]
			return u
		}
	}
	stage := func(t *testing.T, m *node, g *twoGenerations) {
		t.Helper()
		u := g.next
		u.Generation, u.From, u.Leaves = 0, 3, g.old.Leaves[3:5]
		if err := m.StageLeaves(t.Context(), u); err != nil {
			t.Fatalf("StageLeaves(the rest of the old generation) = %v, want no error", err)
		}
	}
	for _, test := range []struct {
		name  string
		steps []step
	}{
		{"in step", []step{adopt(whole, ""), adopt(next, trust.Incomplete), compact(""), compact(""), adopt(tail, ""), adopt(next, "")}},
		{"a joiner", []step{adopt(next, trust.Incomplete), compact(""), compact(""), adopt(next, "")}},
		{"away for a while", []step{adopt(part(3), ""), compact(trust.Incomplete), stage, compact(""), adopt(next, "")}},
		{"away for longer than the retention time", []step{adopt(part(2), ""), compact(""), adopt(next, "")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, nil)
				c.begin()
				g := generationsIn(c)
				m := c.follower()
				for _, do := range test.steps {
					do(t, m, g)
				}
				g.checkAdopted(t, m)
				c.stop(c.nodes[1])
				c.start(c.nodes[1])
				c.settle()
				c.checkEqual()
				raw, err := m.Compaction(foreign, 1)
				if err != nil || consensustest.Must(compaction.Read(raw)).HistoryFrom != g.statement.HistoryFrom {
					t.Errorf("Compaction() = %d bytes, %v, want the statement", len(raw), err)
				}
			})
		})
	}
}

// A rejected statement changes nothing, and the honest one is accepted afterwards.
func TestHostileCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		g := generationsIn(c)
		m := c.leader()
		if err := m.AdoptUpdate(t.Context(), g.old); err != nil {
			t.Fatal(err)
		}
		changed := func(change func(*compaction.Statement)) func() registry.Update {
			return func() registry.Update {
				s := *g.statement
				change(&s)
				return g.with(&s)
			}
		}
		dropping := func(drop ...uint64) func() registry.Update {
			return func() registry.Update {
				p := *g.p
				p.Leaves = g.old.Leaves
				return g.with(shorten(&p, 5, drop...))
			}
		}
		for _, test := range []struct {
			name string
			want trust.RefusalCode
			make func() registry.Update
		}{
			{"another province's", trust.ForeignProvince, changed(func(s *compaction.Statement) { s.Province = own })},
			{"signed by the head key", trust.ThresholdMissed, func() registry.Update {
				u := g.with(g.statement)
				u.Compaction = consensustest.Must(g.statement.Sign(g.p.HeadKey()))
				return u
			}},
			{"a session to come", trust.WrongSession, changed(func(s *compaction.Statement) { s.Session = 2 })},
			{"a wrong old root", trust.RootMismatch, changed(func(s *compaction.Statement) { s.Old.Root[0]++ })},
			{"a wrong new root", trust.RootMismatch, changed(func(s *compaction.Statement) { s.New.Root[0]++ })},
			{"a live revocation dropped", trust.WrongDrop, dropping(1)},
			{"half of a story dropped", trust.WrongDrop, dropping(2)},
			{"a recent batch dropped", trust.WrongDrop, dropping(0, 2, 3)},
			{"the last number dropped", trust.WrongDrop, dropping(0, 2, 4)},
			{"more than is held", trust.Incomplete, changed(func(s *compaction.Statement) { s.Old.Size, s.New.Size = 90, 88 })},
			{"a generation skipped", trust.WrongSuccession, changed(func(s *compaction.Statement) { s.Old.Generation, s.New.Generation = 1, 2 })},
			{"no head of that generation", trust.WrongSuccession, func() registry.Update {
				u := g.with(g.statement)
				u.Head = consensustest.Must(head.Read(g.old.Head)).Raw
				return u
			}},
			{"no statement", trust.Malformed, func() registry.Update { return g.next }},
		} {
			if err := m.AdoptCompaction(t.Context(), test.make()); codeOf(err) != test.want {
				t.Errorf("AdoptCompaction(%s) = %v, want %s", test.name, err, test.want)
			}
			if log := m.View().Provinces[foreign].Log; log.Generation != 0 || log.Size != 6 {
				t.Fatalf("log after %s = %+v, want it untouched", test.name, log)
			}
		}
		again := dropping(1)()
		var applied [2]uint64 // it accompanies every head and is checked once
		for i := range applied {
			if err := m.AdoptCompaction(t.Context(), again); codeOf(err) != trust.WrongDrop {
				t.Errorf("AdoptCompaction(again) = %v, want %s", err, trust.WrongDrop)
			}
			applied[i] = m.View().Applied
		}
		if applied[1] != applied[0] {
			t.Errorf("the same refusal took %d entries, want none", applied[1]-applied[0])
		}
		if err := m.AdoptCompaction(t.Context(), g.with(g.statement)); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			name   string
			want   trust.RefusalCode
			change func(*registry.Update)
		}{
			{"a head over other bytes", trust.RootMismatch, func(u *registry.Update) {
				h := consensustest.Must(head.Read(u.Head)).Head
				h.Log.Root[0]++
				u.Head = consensustest.Must(h.Sign(g.p.HeadKey()))
			}},
			{"the old generation again", trust.Equivocation, func(u *registry.Update) {
				h := consensustest.Must(head.Read(g.old.Head)).Head
				h.Sequence = 90
				*u = g.old
				u.Head = consensustest.Must(h.Sign(g.p.HeadKey()))
			}},
		} {
			good := g.next
			if test.want == trust.Equivocation {
				if err := m.AdoptUpdate(t.Context(), good); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Second)
			}
			test.change(&good)
			if err := m.AdoptUpdate(t.Context(), good); codeOf(err) != test.want {
				t.Errorf("AdoptUpdate(%s) = %v, want %s", test.name, err, test.want)
			}
		}
		g.checkAdopted(t, m)
	})
}

// A cluster without the old generation still detects a statement that misdescribes the start of the log.
func TestJoinerChecksTheBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		g := generationsIn(c)
		m := c.leader()
		s := *g.statement
		s.New.Root[0]++
		if err := m.AdoptCompaction(t.Context(), g.with(&s)); err != nil {
			t.Fatal(err)
		}
		if err := m.AdoptUpdate(t.Context(), g.next); codeOf(err) != trust.RootMismatch {
			t.Errorf("AdoptUpdate(a log that does not begin as stated) = %v, want %s", err, trust.RootMismatch)
		}
		if h := m.View().Provinces[foreign].Head; h != nil {
			t.Errorf("head %d was adopted, want none", h.Sequence)
		}
	})
}

// A log that is copied in several pieces, part of it staged, is the same log afterwards.
func TestCompactALargeLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		p, m := c.world.Provinces[foreign], c.leader()
		l := p.NextList(nil)
		p.Append(now()-3*dayLong, p.Batch(1, suspended("a")))
		p.Append(now()-3*dayLong, p.Batch(2, lifted("a")))
		for n := range uint64(9) {
			var events []statuslog.Event
			for i := range 3000 {
				e := suspended(fmt.Sprint(n, " ", i))
				e.Reason = strings.Repeat("x", 200)
				events = append(events, e)
			}
			p.Append(now()-2*dayLong, p.Batch(n+3, events...))
		}
		p.NextHead(now()-dayLong, nil)
		u := update(p, l, 0)
		whole := u.Leaves
		u.Leaves = whole[:8]
		if err := m.StageLeaves(t.Context(), u); err != nil {
			t.Fatal(err)
		}
		s := shorten(p, 8, 0, 1)
		tree := statuslog.NewTree()
		for _, raw := range whole[2:] {
			tree.Append(raw)
		}
		p.Tree = tree
		h := p.NextHead(now(), func(h *head.Head) { h.Log.Generation = 1 })
		next := registry.Update{Province: foreign, Head: h.Raw, List: l.Raw, Generation: 1, From: 6, Leaves: whole[8:]}
		with := next
		with.Compaction = consensustest.Must(s.Sign(p.ListKey()))
		if err := m.AdoptCompaction(t.Context(), with); err != nil {
			t.Fatal(err)
		}
		if v := m.View().Provinces[foreign]; v.Log.Size != 0 || v.Staged.Size != 6 {
			t.Errorf("log after the compaction = %+v with %+v staged, want nothing and 6 leaves", v.Log, v.Staged)
		}
		if err := m.AdoptUpdate(t.Context(), next); err != nil {
			t.Fatal(err)
		}
		if v := m.View().Provinces[foreign]; v.Log.Size != 9 || v.Log.Root != tree.Root() {
			t.Errorf("log = %+v, want 9 leaves with root %s", v.Log, tree.Root())
		}
		for index := range uint64(9) { // every proof uses the copied data
			subtree, err := m.Subtree(foreign, 1, 9, 0, index, 1<<22)
			if err != nil || subtree == nil {
				t.Fatalf("Subtree(%d) = %v, %v, want one", index, subtree, err)
			}
			if _, err := subtree.Verify(9, tree.Root()); err != nil {
				t.Errorf("Subtree(%d): %v", index, err)
			}
		}
		if old, err := m.Leaves(foreign, 0, 0, 9, 1<<22); err != nil || len(old) != 0 {
			t.Errorf("Leaves(the old generation) = %d leaves, %v, want none", len(old), err)
		}
	})
}

// A cluster that missed several generations skips to the latest only if it was offline for longer than the retention time.
func TestGenerationsWereMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 1, clock.set)
		c.begin()
		g := generationsIn(c)
		m := c.leader()
		if err := m.AdoptUpdate(t.Context(), g.old); err != nil {
			t.Fatal(err)
		}
		tree := statuslog.NewTree()
		for _, raw := range g.p.Leaves[1:] {
			tree.Append(raw)
		}
		second := &compaction.Statement{
			Version: 1, Province: foreign, Session: 1, Issued: now(), Retention: dayLong, HistoryFrom: now() - dayLong,
			Dropped: []compaction.Range{{From: 1, Until: 2}},
			Old:     national.LogState{Generation: 1, Size: 4, Root: g.p.Tree.Root()},
			New:     national.LogState{Generation: 2, Size: 3, Root: tree.Root()},
		}
		g.p.Tree = tree
		h := g.head(func(h *head.Head) { h.Log.Generation = 2 })
		u := registry.Update{Province: foreign, Head: h.Raw, List: g.list, Generation: 2, Compaction: consensustest.Must(second.Sign(g.p.ListKey()))}
		if err := m.AdoptCompaction(t.Context(), u); codeOf(err) != trust.WrongSuccession {
			t.Errorf("AdoptCompaction(a generation skipped, held a second ago) = %v, want %s", err, trust.WrongSuccession)
		}
		clock.jump(24 * time.Hour)
		second.HistoryFrom, second.Issued = now(), now()+dayLong
		u.Compaction = consensustest.Must(second.Sign(g.p.ListKey()))
		if err := m.AdoptCompaction(t.Context(), u); err != nil {
			t.Fatalf("AdoptCompaction(a generation skipped, after a day) = %v, want no error", err)
		}
		u.Compaction, u.Leaves = nil, g.p.Leaves[1:]
		if err := m.AdoptUpdate(t.Context(), u); err != nil {
			t.Fatal(err)
		}
		if log := m.View().Provinces[foreign].Log; log.Generation != 2 || log.Size != 3 || log.HistoryFrom != second.HistoryFrom {
			t.Errorf("log = %+v, want 3 leaves of generation 2", log)
		}
	})
}
