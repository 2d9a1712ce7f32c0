//go:build integration

package consensus

import (
	"bytes"
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// acceptNational proposes the next list, a known one, a rival, or one whose predecessor is missing.
func (d *driver) acceptNational(t *rapid.T) {
	c := &state.AcceptNationalLists{
		Now:       d.advanceClock(t, 0),
		Pin:       d.world.NationalLists[0].Digest,
		Envelopes: d.world.RawNationalLists(),
	}
	if d.view().National == nil {
		if rapid.IntRange(0, 3).Draw(t, "pin") == 0 {
			c.Pin = trust.Digest{1}
			d.propose(c, wantRefused)
			return
		}

		d.propose(c, wantApplied)
		return
	}

	switch rapid.SampledFrom([]string{"next", "next", "next", "epoch", "again", "rival", "gap"}).Draw(t, "national") {
	case "next":
		d.world.NextNational(func(*national.List) {})
	case "epoch":
		d.startNextEpoch(t)
	case "rival":
		if len(d.world.NationalLists) < 2 || d.view().National.Digest != d.world.National().Digest {
			return
		}

		c.Envelopes = [][]byte{d.world.ConflictingNational(func(l *national.List) { l.NextUpdate++ }).Raw}
		d.propose(c, wantRefused)
		if !d.view().IsContested {
			t.Fatalf("a rival of national list %d was not noticed", d.view().National.Sequence)
		}

		return
	case "gap":
		d.world.NextNational(func(*national.List) {})
		d.world.NextNational(func(*national.List) {})
		c.Envelopes = d.world.RawNationalLists()[len(d.world.NationalLists)-1:]
		d.propose(c, wantRefused)
		return
	case "again":
	}

	c.Envelopes = d.world.RawNationalLists()
	d.propose(c, wantApplied)
	if v := d.view(); v.National.Digest != d.world.National().Digest {
		t.Fatalf("national list %d in force, want %d", v.National.Sequence, len(d.world.NationalLists))
	}
}

// startNextEpoch gives a province a new epoch over a log state that it has, or over an empty one.
func (d *driver) startNextEpoch(t *rapid.T) {
	code := rapid.SampledFrom([]trust.Province{local, local, foreign}).Draw(t, "province")
	leaves := d.observed.leaves[code]
	if code == foreign {
		leaves = d.world.Provinces[foreign].Leaves
		if rapid.Bool().Draw(t, "another log") {
			leaves = d.world.Provinces[foreign].ResetLog().Leaves
		}
	} else {
		leaves = leaves[:rapid.IntRange(0, len(leaves)).Draw(t, "size")]
	}

	at := national.LogState{Size: uint64(len(leaves)), Root: merkleRoot(leaves)}
	d.world.NextNational(func(l *national.List) {
		for i := range l.Provinces {
			if l.Provinces[i].Code == code {
				l.Provinces[i].Epoch++
				l.Provinces[i].LogState = &at
			}
		}
	})
}

// nextList signs the next list of a province, with other keys now and then. Spans change at the end
// of its log.
func (d *driver) nextList(t *rapid.T, p *consensustest.Province, size uint64) *list.Document {
	entry, _ := d.world.National().Province(p.Code)
	change := rapid.SampledFrom([]string{"nothing", "nothing", "close", "second key"}).Draw(t, "keys")
	return p.NextList(func(l *list.List) {
		if l.Epoch != entry.Epoch {
			l.Epoch = entry.Epoch
			l.Number = 1
			l.Previous = trust.Digest{}
		}

		police := &l.Anchors[policeAnchor]
		police.StatusKeys = slices.Clone(police.StatusKeys)
		switch last := &police.StatusKeys[len(police.StatusKeys)-1]; {
		case change == "close" && last.Until == nil && last.From < size:
			until := size
			last.Until = &until
		case change == "second key" && len(police.StatusKeys) == 1:
			police.StatusKeys = append(police.StatusKeys, list.StatusKey{
				Key:  consensustest.Key(string(p.Code) + " second").Public(),
				From: size,
			})
		}
	})
}

func (d *driver) publishList(t *rapid.T) {
	if d.view().National == nil {
		return
	}

	p := d.world.Provinces[local]
	q := d.view().Provinces[p.Code]
	if q.Log.Size != uint64(len(d.observed.leaves[p.Code])) {
		t.Fatal("the observed leaves and the view differ")
	}

	c := &state.PublishTrustList{Now: d.advanceClock(t, 0), Basis: d.basis(p.Code)}
	kind := rapid.SampledFrom([]string{"next", "next", "next", "old", "foreign", "basis", "size"}).Draw(t, "list")
	want := wantApplied
	var l *list.Document
	switch {
	case kind == "old" && len(p.Lists) > 0:
		l = p.Lists[rapid.IntRange(0, len(p.Lists)-1).Draw(t, "which")]
		want = wantAny
	case kind == "foreign":
		l = d.nextList(t, d.world.Provinces[foreign], 0)
		want = wantRefused
	default:
		l = d.nextList(t, p, q.Log.Size)
		if entry, _ := d.view().National.Province(p.Code); l.Epoch != entry.Epoch || d.view().Recovery != nil {
			want = wantRefused
		}
	}

	switch kind {
	case "basis":
		c.Basis.NationalDigest = trust.Digest{5}
		want = want.withStaleBasis()
	case "size":
		c.Basis.LogSize++
		want = want.withStaleBasis()
	}

	c.Raw = l.Raw
	if reply := d.propose(c, want); reply.Outcome == state.Applied && want == wantApplied {
		if got := d.view().Provinces[p.Code].List; got == nil || got.Digest != l.Digest {
			t.Fatalf("list %d of %s was published and is not in force", l.Number, p.Code)
		}
	}
}

// signRandomBatch signs a valid or invalid batch of an authority or the operator.
func (d *driver) signRandomBatch(t *rapid.T, p *consensustest.Province, last map[string]uint64) []byte {
	b := statuslog.Batch{Province: p.Code, Authority: consensustest.Police, Time: consensustest.StartTime}
	key := p.StatusKey()
	switch rapid.SampledFrom([]string{
		"police", "police", "police", "police", "police", "second", "operator", "operator", "operator",
		"operator", "stranger",
	}).Draw(t, "signer") {
	case "second":
		key = consensustest.Key(string(p.Code) + " second")
	case "operator":
		b.Authority = consensustest.Labour
		b.Operator = true
		key = p.OperatorKey()
	case "stranger":
		key = consensustest.Key("stranger")
	}

	b.Number = last[b.Authority] + 1
	if rapid.IntRange(0, 9).Draw(t, "number") == 0 {
		b.Number = rapid.Uint64Range(1, b.Number+2).Draw(t, "another number")
	}

	for range rapid.IntRange(1, 3).Draw(t, "events") {
		e := consensustest.Revocation(fmt.Sprint(rapid.IntRange(0, 9).Draw(t, "subject")))
		if rapid.Bool().Draw(t, "suspended") {
			e.Status = statuslog.StatusSuspended
		}

		if slices.ContainsFunc(b.Events, func(o statuslog.Event) bool { return o.Subject == e.Subject }) {
			continue
		}

		b.Events = append(b.Events, e)
	}

	return consensustest.Must(b.Sign(key))
}

// appendBatches predicts positions and outcome from the list and the log alone.
func (d *driver) appendBatches(t *rapid.T) {
	p := d.world.Provinces[local]
	c := &state.AppendBatches{Now: d.advanceClock(t, 0)}
	q := d.view().Provinces[local]
	ready := q != nil && q.List != nil && d.view().Recovery == nil && !d.hasDiverged()
	f := d.derived[local]
	if f.last == nil {
		f, _ = deriveState(d.signatures, nil, nil)
	}

	size := uint64(len(d.observed.leaves[local]))
	next := uint64(0)
	if q != nil {
		next = q.Log.NextPosition
	}

	var positions []uint64
	want := wantApplied
	if !ready {
		want = wantRefused
	}

	for range rapid.IntRange(1, 4).Draw(t, "batches") {
		var signed []byte
		switch kind := rapid.IntRange(0, 9).Draw(t, "batch"); {
		case kind == 0 && len(d.batches) > 0:
			signed = rapid.SampledFrom(d.batches).Draw(t, "again")
		case kind == 1 && rapid.Bool().Draw(t, "foreign"):
			signed = d.signRandomBatch(t, d.world.Provinces[foreign], nil)
		default:
			signed = d.signRandomBatch(t, p, f.last)
		}

		c.Batches = append(c.Batches, signed)
		d.batches = append(d.batches, signed)
		if want != wantApplied {
			continue
		}

		s := consensustest.Must(statuslog.ReadBatch(signed))
		if position, ok := f.position[s.Digest]; ok {
			positions = append(positions, position)
			continue
		}

		switch {
		case s.Province != local || listedKey(&q.List.LoadAll().List, s, next) == nil:
			want = wantRefused
		case s.Number != f.last[s.Authority]+1:
			want = wantWrongNumber
		default:
			positions = append(positions, next)
			f.position[s.Digest] = next
			f.last[s.Authority] = s.Number
			size++
			next++
		}
	}

	reply := d.propose(c, want)
	var got []uint64
	for _, r := range reply.Receipts {
		got = append(got, r.Position)
	}

	if ready && fmt.Sprint(got) != fmt.Sprint(positions) {
		t.Fatalf("receipts name the positions %d, want %d", got, positions)
	}

	if ready && uint64(len(d.observed.leaves[local])) != size {
		t.Fatalf("the local log has %d leaves, want %d", len(d.observed.leaves[local]), size)
	}
}

// hasDiverged reports whether the coordinator named another log than the local one.
func (d *driver) hasDiverged() bool {
	entry, ok := d.view().National.Province(local)
	q := d.view().Provinces[local]
	if !ok || entry.LogState == nil {
		return false
	}

	size := entry.LogState.Size
	return size > q.Log.Size || merkleRoot(d.observed.leaves[local][:size]) != entry.LogState.Root
}

func (d *driver) prepareHead(t *rapid.T) {
	want := wantRefused
	if v := d.view(); v.National != nil && v.Recovery == nil {
		q := v.Provinces[local]
		entry, _ := v.National.Province(local)
		if q.List != nil && q.List.Epoch == entry.Epoch && d.pendingHead(local) == nil && !d.hasDiverged() {
			want = wantApplied
		}
	}

	d.propose(&state.PrepareHead{Now: d.advanceClock(t, 0)}, want)
	if want == wantApplied && d.pendingHead(local) == nil {
		t.Fatal("a head was prepared and none is still waiting to be signed")
	}
}

func (d *driver) pendingHead(code trust.Province) []byte {
	v, err := d.reference.core.Store().View()
	if err != nil {
		d.t.Fatal(err)
	}
	defer v.Close()

	payload, err := state.PendingHead(v, code)
	if err != nil {
		d.t.Fatal(err)
	}

	return payload
}

// signHead signs the pending payload, or another one that must be rejected.
func (d *driver) signHead(t *rapid.T) {
	if d.view().National == nil {
		return
	}

	p := d.world.Provinces[local]
	payload := d.pendingHead(local)
	if payload == nil {
		return
	}

	raw := consensustest.Must(head.SignPayload(payload, p.HeadKey()))
	want := wantApplied
	if d.view().Recovery != nil {
		want = wantRefused
	}

	basis := d.basis(local)
	switch rapid.IntRange(0, 7).Draw(t, "what") {
	case 0:
		h := consensustest.Must(head.Read(raw)).Head
		h.Issued++
		raw = consensustest.Must(h.Sign(p.HeadKey()))
		want = wantRefused
	case 1:
		basis.NationalDigest = trust.Digest{3}
		if want == wantApplied {
			want = wantStale
		}
	}

	d.propose(&state.SignHead{Basis: basis, Raw: raw}, want)
	if want == wantApplied {
		h := d.view().Provinces[local].Head
		if h == nil || !bytes.Equal(h.Raw, raw) {
			t.Fatalf("the head of %s was signed and is not the last one", local)
		}

		assertNoConflictingHead(t, d.signed[local], h)
		d.signed[local] = append(d.signed[local], h)
	}
}
