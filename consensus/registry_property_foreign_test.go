//go:build integration

package consensus

import (
	"fmt"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// foreignGrows has the foreign province publish: perhaps a list, some leaves, perhaps a head.
func (d *driver) foreignGrows(t *rapid.T) {
	if d.view().National == nil {
		return
	}

	p := d.world.Provinces[foreign]
	entry, _ := d.world.National().Province(foreign)
	if n := len(p.Lists); n == 0 || p.Lists[n-1].Epoch != entry.Epoch || rapid.IntRange(0, 3).Draw(t, "list") == 0 {
		d.nextList(t, p, p.Tree.Size())
	}

	for range rapid.IntRange(0, 3).Draw(t, "leaves") {
		d.foreignNumber++
		p.Append(d.tick(t, 0), d.someBatch(t, p, map[string]uint64{
			consensustest.Police: d.foreignNumber,
			consensustest.Labour: d.foreignNumber,
		}))
	}

	p.NextHead(d.tick(t, 1), nil)
}

// unverified returns the positions of leaves whose signatures do not verify under l.
func (d *driver) unverified(l *list.List, from uint64, leaves [][]byte) []uint64 {
	var not []uint64
	for i, raw := range leaves {
		leaf := consensustest.Must(statuslog.ReadLeaf(raw))
		s := consensustest.Must(statuslog.ReadBatch(leaf.RawBatch))
		if key := listed(l, s, leaf.Position); key == nil || !d.known.good(s, key) {
			not = append(not, from+uint64(i))
		}
	}

	return not
}

// pinned returns the list that a head pins.
func pinned(p *consensustest.Province, h *head.Document) *list.Document {
	for _, l := range p.Lists {
		if l.Digest == h.TrustList.Digest {
			return l
		}
	}

	panic("a head without its list")
}

// acceptUpdate proposes the last foreign head with all that it pins, or an incomplete or old update.
func (d *driver) acceptUpdate(t *rapid.T) {
	p := d.world.Provinces[foreign]
	if d.view().National == nil || len(p.Heads) == 0 {
		return
	}

	q := d.view().Provinces[foreign]
	h := p.Heads[len(p.Heads)-1]
	l := pinned(p, h)
	c := &state.AcceptUpdate{
		Now:        d.tick(t, 0),
		Basis:      d.basis(foreign),
		Province:   foreign,
		Head:       h.Raw,
		List:       l.Raw,
		FirstIndex: rapid.Uint64Range(0, min(q.Log.Size, h.Log.Size)).Draw(t, "from"),
	}
	want := applied
	entry, _ := d.view().National.Province(foreign)
	if q.Equivocation != nil || h.Epoch != entry.Epoch {
		want = refused
	}

	kind := rapid.SampledFrom([]string{
		"whole", "whole", "whole", "old", "fewer leaves", "gap", "basis", "another list", "fork",
	}).Draw(t, "update")
	switch kind {
	case "old":
		h = p.Heads[rapid.IntRange(0, len(p.Heads)-1).Draw(t, "which")]
		l = pinned(p, h)
		c.Head = h.Raw
		c.List = l.Raw
		want = either
		if h.Log.Size > p.Tree.Size() { // of an abandoned log
			return
		}

		c.FirstIndex = min(c.FirstIndex, h.Log.Size)
	case "gap":
		c.FirstIndex = max(q.Log.Size, h.Log.Size) + 1
		want = either
	case "basis":
		c.Basis.NationalDigest = trust.Digest{2}
		want = want.orMoved()
	case "another list":
		forged := l.List
		forged.NextUpdate++
		l = consensustest.Must(list.Read(consensustest.Must(forged.Sign(p.ListKey()))))
		c.List = l.Raw
		if want == applied {
			want = refused
		}

		if q.Head != nil && q.Head.Digest == h.Digest {
			want = either // already known
		}
	case "fork":
		if rapid.IntRange(0, 3).Draw(t, "really") != 0 || q.Head == nil || q.Head.Epoch != entry.Epoch {
			return
		}

		other := q.Head.Head
		other.Issued++
		c.Head = consensustest.Must(other.Sign(p.HeadKey()))
		want = refused
		h = q.Head
	}

	if to := h.Log.Size; c.FirstIndex <= to && to <= uint64(len(p.Leaves)) {
		c.Leaves = p.Leaves[c.FirstIndex:to]
		if kind == "fewer leaves" && len(c.Leaves) > 0 {
			c.Leaves = c.Leaves[:len(c.Leaves)-1]
			want = either // staged leaves may fill the gap
		}
	}

	c.UnverifiedIndexes = d.unverified(&l.List, c.FirstIndex, c.Leaves)
	if staged := d.stagedUnder(); staged != l.Digest && q.StagedLog.Size > 0 {
		// Leaves staged under another list would need a recheck, so they are dropped.
		d.propose(&state.StageLeaves{Now: d.tick(t, 0), Province: foreign}, applied)
	} else if q.StagedLog.Size > 0 {
		c.StagedList = staged
		c.Basis.LogSize = max(q.Log.Size, min(q.StagedLog.Size, h.Log.Size))
	}

	d.propose(c, want)
	now := d.view().Provinces[foreign]
	switch {
	case want == applied && (now.Head == nil || now.Head.Digest != h.Digest):
		t.Fatalf("head %d of %s was accepted and is not the last one", h.Sequence, foreign)
	case kind == "fork" && now.Equivocation == nil:
		t.Fatalf("two heads %d of %s were seen, and no proof is kept", h.Sequence, foreign)
	}
}

// stagedUnder returns the list that verified the staged leaves, or zero if there is none or more
// than one.
func (d *driver) stagedUnder() trust.Digest {
	v, err := d.a.core.Store().View()
	if err != nil {
		d.t.Fatalf("looking at a replica: %v", err)
	}
	defer v.Close()

	log, _, err := state.LoadLog(v, foreign)
	if err != nil {
		d.t.Fatal(err)
	}

	return log.StagedListDigest
}

// stageLeaves stages unpinned leaves, or pieces that do not fit.
func (d *driver) stageLeaves(t *rapid.T) {
	p := d.world.Provinces[foreign]
	if d.view().National == nil || len(p.Lists) == 0 {
		return
	}

	q := d.view().Provinces[foreign]
	l := p.Lists[len(p.Lists)-1]
	c := &state.StageLeaves{Now: d.tick(t, 0), Province: foreign, ListDigest: l.Digest, FirstIndex: q.Log.Size}
	if staged := q.StagedLog.Size; rapid.Bool().Draw(t, "go on") && staged > c.FirstIndex {
		c.FirstIndex = staged
	}

	want := either
	if rapid.IntRange(0, 5).Draw(t, "gap") == 0 {
		if len(p.Leaves) == 0 {
			return
		}

		c.FirstIndex = max(p.Tree.Size(), q.Log.Size, q.StagedLog.Size) + 1
		c.Leaves = p.Leaves[:1]
		want = refused
	} else if c.FirstIndex < p.Tree.Size() {
		c.Leaves = p.Leaves[c.FirstIndex:rapid.Uint64Range(c.FirstIndex, p.Tree.Size()).Draw(t, "to")]
	}

	c.UnverifiedIndexes = d.unverified(&l.List, c.FirstIndex, c.Leaves)
	before := d.view().Provinces[foreign]
	reply := d.propose(c, want)
	after := d.view().Provinces[foreign]
	if after.Log != before.Log {
		t.Fatalf("staging changed the log of %s from %v to %v", foreign, before.Log, after.Log)
	}

	end := c.FirstIndex + uint64(len(c.Leaves))
	if reply.Outcome == state.Applied && len(c.Leaves) > 0 && after.StagedLog.Size < end {
		t.Fatalf("staged log size = %d, want at least %d", after.StagedLog.Size, end)
	}
}

func (d *driver) recordEquivocation(t *rapid.T) {
	p := d.world.Provinces[foreign]
	if d.view().National == nil || len(p.Heads) == 0 {
		return
	}

	entry, _ := d.view().National.Province(foreign)
	a := p.Heads[len(p.Heads)-1]
	c := &state.RecordEquivocation{
		Now:      d.tick(t, 0),
		Basis:    d.basis(foreign),
		Province: foreign,
		HeadA:    a.Raw,
		HeadB:    a.Raw,
	}
	want := refused
	if rapid.IntRange(0, 3).Draw(t, "really") == 0 {
		other := a.Head
		other.TrustList.Number++
		c.HeadB = consensustest.Must(other.Sign(p.HeadKey()))
		if a.Epoch == entry.Epoch {
			want = applied
		}
	}

	d.propose(c, want)
	if want == applied && d.view().Provinces[foreign].Equivocation == nil {
		t.Fatalf("a proof that %s contradicted itself was not kept", foreign)
	}
}

// unsettle presents a local head that has one leaf more than the cluster.
func (d *driver) unsettle(t *rapid.T) {
	v := d.view()
	if v.National == nil {
		return
	}

	p := d.world.Provinces[own]
	q := v.Provinces[own]
	entry, _ := v.National.Province(own)
	if v.Recovery != nil ||
		q.List == nil ||
		q.List.Epoch != entry.Epoch ||
		d.diverged() ||
		rapid.IntRange(0, 2).Draw(t, "really") != 0 {
		problem := fmt.Sprint("problem ", rapid.IntRange(0, 2).Draw(t, "problem"))
		d.propose(&state.StartRecovery{
			Now:     d.tick(t, 0),
			Problem: problem,
			Stuck:   rapid.IntRange(0, 9).Draw(t, "stuck") == 0,
		}, applied)
		return
	}

	published := national.LogState{}
	if entry.LogState != nil {
		published = *entry.LogState
	}

	h := head.Head{
		Version:      1,
		Province:     own,
		Epoch:        entry.Epoch,
		TrustList:    head.ListRef{Number: q.List.Number, Digest: q.List.Digest},
		NationalList: head.NationalRef{Sequence: v.National.Sequence, Digest: v.National.Digest},
	}
	if q.Head != nil {
		h.Issued = q.Head.Issued
		if q.Head.Epoch == entry.Epoch {
			published = q.Head.Log
			h.Sequence = q.Head.Sequence
		}
	}

	h.Sequence += rapid.Uint64Range(1, 3).Draw(t, "ahead")
	leaves := append([][]byte(nil), d.now_.leaves[own][:published.Size]...)
	at := max(d.tick(t, 2), h.Issued)
	f := consensustest.Must(fold(d.known, &q.List.LoadAll().List, leaves))
	leaves = append(
		leaves,
		statuslog.Leaf{Position: q.Log.NextPosition, Recorded: at, RawBatch: d.someBatch(t, p, f.last)}.Marshal(),
	)
	h.Issued = at
	h.Log = national.LogState{Size: uint64(len(leaves)), Root: rootOf(leaves)}
	lost := consensustest.Must(head.Read(consensustest.Must(h.Sign(p.HeadKey()))))
	d.lost = lost
	d.lostLeaves = leaves
	d.lostList = q.List.ReadRaw()
	d.propose(&state.StartRecovery{Now: d.tick(t, 0), Basis: d.basis(own), Head: lost.Raw}, applied)
	if d.view().Recovery == nil {
		t.Fatalf("head %d of the local province was shown, which the cluster is missing, and it is settled", lost.Sequence)
	}

	agree(t, d.signed[own], lost)
}

// takeBack gives a recovering cluster its lost head. Unpublished leaves may have to leave the log
// first.
func (d *driver) takeBack(t *rapid.T) {
	v := d.view()
	if v.Recovery == nil || d.lost == nil {
		return
	}

	q := v.Provinces[own]
	entry, _ := v.National.Province(own)
	d.propose(&state.StartRecovery{Now: d.tick(t, 0), Problem: "asking"}, applied)
	l := consensustest.Must(list.Read(d.lostList))
	want := applied
	if d.lost.Epoch != entry.Epoch ||
		(q.Head != nil && q.Head.Epoch == d.lost.Epoch && q.Head.Sequence > d.lost.Sequence) {
		want = refused
	}

	d.propose(&state.AcceptUpdate{
		Now:               d.tick(t, 0),
		Basis:             d.basis(own),
		Province:          own,
		Head:              d.lost.Raw,
		List:              d.lostList,
		Leaves:            d.lostLeaves,
		UnverifiedIndexes: d.unverified(&l.List, 0, d.lostLeaves),
	}, want)
	if want == applied {
		d.signed[own] = append(d.signed[own], d.lost)
	}
}

func (d *driver) settleCluster(t *rapid.T) {
	v := d.view()
	if v.National == nil {
		return
	}

	c := &state.FinishRecovery{Now: d.tick(t, 0), Basis: d.basis(own)}
	want := applied
	if u := v.Recovery; u != nil {
		q := v.Provinces[own]
		entry, _ := v.National.Province(own)
		if d.lost != nil {
			c.HighestHeads = append(c.HighestHeads, d.lost.Raw)
			if d.lost.Epoch == entry.Epoch &&
				(q.Head == nil || q.Head.Epoch != d.lost.Epoch || q.Head.Sequence < d.lost.Sequence) {
				want = refused
			}
		}

		if u.NeedsNewEpoch {
			want = refused
		}
	}

	d.propose(c, want)
	if want == applied && d.view().Recovery != nil {
		t.Fatal("the cluster was settled and is not")
	}
}
