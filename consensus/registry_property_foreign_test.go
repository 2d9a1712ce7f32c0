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

// growForeignLog has the foreign province publish: perhaps a list, some leaves, perhaps a head.
func (d *driver) growForeignLog(t *rapid.T) {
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
		p.Append(d.advanceClock(t, 0), d.signRandomBatch(t, p, map[string]uint64{
			consensustest.Police: d.foreignNumber,
			consensustest.Labour: d.foreignNumber,
		}))
	}

	p.NextHead(d.advanceClock(t, 1), nil)
}

// unverifiedIndexes returns the positions of leaves whose signatures do not verify under l.
func (d *driver) unverifiedIndexes(l *list.List, from uint64, leaves [][]byte) []uint64 {
	var indexes []uint64
	for i, raw := range leaves {
		leaf := consensustest.Must(statuslog.ReadLeaf(raw))
		s := consensustest.Must(statuslog.ReadBatch(leaf.RawBatch))
		if key := listedKey(l, s, leaf.Position); key == nil || !d.signatures.isValid(s, key) {
			indexes = append(indexes, from+uint64(i))
		}
	}

	return indexes
}

// pinnedList returns the list that a head pins.
func pinnedList(p *consensustest.Province, h *head.Document) *list.Document {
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
	l := pinnedList(p, h)
	c := &state.AcceptUpdate{
		Now:        d.advanceClock(t, 0),
		Basis:      d.basis(foreign),
		Province:   foreign,
		Head:       h.Raw,
		List:       l.Raw,
		FirstIndex: rapid.Uint64Range(0, min(q.Log.Size, h.Log.Size)).Draw(t, "from"),
	}
	want := wantApplied
	entry, _ := d.view().National.Province(foreign)
	if q.Equivocation != nil || h.Epoch != entry.Epoch {
		want = wantRefused
	}

	kind := rapid.SampledFrom([]string{
		"whole", "whole", "whole", "old", "fewer leaves", "gap", "basis", "another list", "fork",
	}).Draw(t, "update")
	switch kind {
	case "old":
		h = p.Heads[rapid.IntRange(0, len(p.Heads)-1).Draw(t, "which")]
		l = pinnedList(p, h)
		c.Head = h.Raw
		c.List = l.Raw
		want = wantAny
		if h.Log.Size > p.Tree.Size() { // of an abandoned log
			return
		}

		c.FirstIndex = min(c.FirstIndex, h.Log.Size)
	case "gap":
		c.FirstIndex = max(q.Log.Size, h.Log.Size) + 1
		want = wantAny
	case "basis":
		c.Basis.NationalDigest = trust.Digest{2}
		want = want.withStaleBasis()
	case "another list":
		forged := l.List
		forged.NextUpdate++
		l = consensustest.Must(list.Read(consensustest.Must(forged.Sign(p.ListKey()))))
		c.List = l.Raw
		if want == wantApplied {
			want = wantRefused
		}

		if q.Head != nil && q.Head.Digest == h.Digest {
			want = wantAny // already known
		}
	case "fork":
		if rapid.IntRange(0, 3).Draw(t, "really") != 0 || q.Head == nil || q.Head.Epoch != entry.Epoch {
			return
		}

		other := q.Head.Head
		other.Issued++
		c.Head = consensustest.Must(other.Sign(p.HeadKey()))
		want = wantRefused
		h = q.Head
	}

	if to := h.Log.Size; c.FirstIndex <= to && to <= uint64(len(p.Leaves)) {
		c.Leaves = p.Leaves[c.FirstIndex:to]
		if kind == "fewer leaves" && len(c.Leaves) > 0 {
			c.Leaves = c.Leaves[:len(c.Leaves)-1]
			want = wantAny // staged leaves may fill the gap
		}
	}

	c.UnverifiedIndexes = d.unverifiedIndexes(&l.List, c.FirstIndex, c.Leaves)
	if staged := d.stagedListDigest(); staged != l.Digest && q.StagedLog.Size > 0 {
		// Leaves staged under another list would need a recheck, so they are dropped.
		d.propose(&state.StageLeaves{Now: d.advanceClock(t, 0), Province: foreign}, wantApplied)
	} else if q.StagedLog.Size > 0 {
		c.StagedList = staged
		c.Basis.LogSize = max(q.Log.Size, min(q.StagedLog.Size, h.Log.Size))
	}

	d.propose(c, want)
	now := d.view().Provinces[foreign]
	switch {
	case want == wantApplied && (now.Head == nil || now.Head.Digest != h.Digest):
		t.Fatalf("head %d of %s was accepted and is not the last one", h.Sequence, foreign)
	case kind == "fork" && now.Equivocation == nil:
		t.Fatalf("two heads %d of %s were seen, and no proof is kept", h.Sequence, foreign)
	}
}

// stagedListDigest returns the list that verified the staged leaves, or zero if there is none or more
// than one.
func (d *driver) stagedListDigest() trust.Digest {
	v, err := d.reference.core.Store().View()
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
	c := &state.StageLeaves{Now: d.advanceClock(t, 0), Province: foreign, ListDigest: l.Digest, FirstIndex: q.Log.Size}
	if staged := q.StagedLog.Size; rapid.Bool().Draw(t, "go on") && staged > c.FirstIndex {
		c.FirstIndex = staged
	}

	want := wantAny
	if rapid.IntRange(0, 5).Draw(t, "gap") == 0 {
		if len(p.Leaves) == 0 {
			return
		}

		c.FirstIndex = max(p.Tree.Size(), q.Log.Size, q.StagedLog.Size) + 1
		c.Leaves = p.Leaves[:1]
		want = wantRefused
	} else if c.FirstIndex < p.Tree.Size() {
		c.Leaves = p.Leaves[c.FirstIndex:rapid.Uint64Range(c.FirstIndex, p.Tree.Size()).Draw(t, "to")]
	}

	c.UnverifiedIndexes = d.unverifiedIndexes(&l.List, c.FirstIndex, c.Leaves)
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
		Now:      d.advanceClock(t, 0),
		Basis:    d.basis(foreign),
		Province: foreign,
		HeadA:    a.Raw,
		HeadB:    a.Raw,
	}
	want := wantRefused
	if rapid.IntRange(0, 3).Draw(t, "really") == 0 {
		other := a.Head
		other.TrustList.Number++
		c.HeadB = consensustest.Must(other.Sign(p.HeadKey()))
		if a.Epoch == entry.Epoch {
			want = wantApplied
		}
	}

	d.propose(c, want)
	if want == wantApplied && d.view().Provinces[foreign].Equivocation == nil {
		t.Fatalf("a proof that %s contradicted itself was not kept", foreign)
	}
}

// startRecovery presents a local head that has one leaf more than the cluster.
func (d *driver) startRecovery(t *rapid.T) {
	v := d.view()
	if v.National == nil {
		return
	}

	p := d.world.Provinces[local]
	q := v.Provinces[local]
	entry, _ := v.National.Province(local)
	if v.Recovery != nil ||
		q.List == nil ||
		q.List.Epoch != entry.Epoch ||
		d.hasDiverged() ||
		rapid.IntRange(0, 2).Draw(t, "really") != 0 {
		problem := fmt.Sprint("problem ", rapid.IntRange(0, 2).Draw(t, "problem"))
		d.propose(&state.StartRecovery{
			Now:     d.advanceClock(t, 0),
			Problem: problem,
			Stuck:   rapid.IntRange(0, 9).Draw(t, "stuck") == 0,
		}, wantApplied)
		return
	}

	published := national.LogState{}
	if entry.LogState != nil {
		published = *entry.LogState
	}

	h := head.Head{
		Version:      1,
		Province:     local,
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
	leaves := append([][]byte(nil), d.observed.leaves[local][:published.Size]...)
	at := max(d.advanceClock(t, 2), h.Issued)
	f := consensustest.Must(deriveState(d.signatures, &q.List.LoadAll().List, leaves))
	leaves = append(
		leaves,
		statuslog.Leaf{Position: q.Log.NextPosition, Recorded: at, RawBatch: d.signRandomBatch(t, p, f.last)}.Marshal(),
	)
	h.Issued = at
	h.Log = national.LogState{Size: uint64(len(leaves)), Root: merkleRoot(leaves)}
	lost := consensustest.Must(head.Read(consensustest.Must(h.Sign(p.HeadKey()))))
	d.lost = lost
	d.lostLeaves = leaves
	d.lostList = q.List.ReadRaw()
	d.propose(&state.StartRecovery{Now: d.advanceClock(t, 0), Basis: d.basis(local), Head: lost.Raw}, wantApplied)
	if d.view().Recovery == nil {
		t.Fatalf("head %d of the local province was shown, which the cluster is missing, but no recovery started",
			lost.Sequence)
	}

	assertNoConflictingHead(t, d.signed[local], lost)
}

// acceptLostHead gives a recovering cluster its lost head. Unpublished leaves may have to leave the log
// first.
func (d *driver) acceptLostHead(t *rapid.T) {
	v := d.view()
	if v.Recovery == nil || d.lost == nil {
		return
	}

	q := v.Provinces[local]
	entry, _ := v.National.Province(local)
	d.propose(&state.StartRecovery{Now: d.advanceClock(t, 0), Problem: "asking"}, wantApplied)
	l := consensustest.Must(list.Read(d.lostList))
	want := wantApplied
	if d.lost.Epoch != entry.Epoch ||
		(q.Head != nil && q.Head.Epoch == d.lost.Epoch && q.Head.Sequence > d.lost.Sequence) {
		want = wantRefused
	}

	d.propose(&state.AcceptUpdate{
		Now:               d.advanceClock(t, 0),
		Basis:             d.basis(local),
		Province:          local,
		Head:              d.lost.Raw,
		List:              d.lostList,
		Leaves:            d.lostLeaves,
		UnverifiedIndexes: d.unverifiedIndexes(&l.List, 0, d.lostLeaves),
	}, want)
	if want == wantApplied {
		d.signed[local] = append(d.signed[local], d.lost)
	}
}

func (d *driver) finishRecovery(t *rapid.T) {
	v := d.view()
	if v.National == nil {
		return
	}

	c := &state.FinishRecovery{Now: d.advanceClock(t, 0), Basis: d.basis(local)}
	want := wantApplied
	if u := v.Recovery; u != nil {
		q := v.Provinces[local]
		entry, _ := v.National.Province(local)
		if d.lost != nil {
			c.HighestHeads = append(c.HighestHeads, d.lost.Raw)
			if d.lost.Epoch == entry.Epoch &&
				(q.Head == nil || q.Head.Epoch != d.lost.Epoch || q.Head.Sequence < d.lost.Sequence) {
				want = wantRefused
			}
		}

		if u.NeedsNewEpoch {
			want = wantRefused
		}
	}

	d.propose(c, want)
	if want == wantApplied && d.view().Recovery != nil {
		t.Fatal("FinishRecovery was applied, but the cluster is still recovering")
	}
}
