package state

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
)

// A bad signature is not verified again for each new trust list, because a province may publish any
// number of bad leaves and lists.
func TestBadSignaturesAreVerifiedOnce(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	p := r.world.Provinces[consensustest.ForeignProvince]
	doc := p.NextList(nil)
	for number := range uint64(3) {
		signed := p.SignBatch(number+1, consensustest.Revocation("a"))
		signed[len(signed)-1] ^= 1
		p.Append(consensustest.StartTime, signed)
	}

	entry, _ := r.world.National().Province(p.Code)
	r.apply(&AcceptUpdate{
		Now:               later,
		Basis:             r.basis(),
		Province:          p.Code,
		Head:              p.NextHead(later, nil).Raw,
		List:              doc.Raw,
		Leaves:            p.Leaves,
		UnverifiedIndexes: []uint64{0, 1, 2},
		Metadata:          &ListMetadata{Facts: *EvaluateList(doc, entry, r.world.National().Roots)},
	})
	var bad BadLeafCache
	for range 3 { // lists
		v := consensustest.Must(r.all[0].store.View())
		defer v.Close()

		verifiable := consensustest.Must(NewlyVerifiableLeaves(v, r.all[0].View().Provinces[p.Code], &doc.List, &bad))
		if len(verifiable) > 0 {
			t.Errorf("leaves %v verify, want none", verifiable)
		}
	}

	if bad.signatureCheckCount != len(p.Leaves) {
		t.Errorf("%d signatures were looked at, want %d", bad.signatureCheckCount, len(p.Leaves))
	}
}

// A foreign leaf is stored ahead of its head (staged) under one trust list. An update that expects
// it to be staged under another list is Stale. With the right digest, the same update is applied.
func TestLeavesStagedUnderADifferentListAreStale(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	p := r.world.Provinces[consensustest.ForeignProvince]
	doc := p.NextList(nil)
	p.Append(consensustest.StartTime, p.SignBatch(1, consensustest.Revocation("a")))
	r.apply(&StageLeaves{Now: later, Province: p.Code, ListDigest: doc.Digest, Leaves: p.Leaves})

	entry, _ := r.world.National().Province(p.Code)
	update := &AcceptUpdate{
		Now:        later,
		Basis:      r.basis(),
		Province:   p.Code,
		Head:       p.NextHead(later, nil).Raw,
		List:       doc.Raw,
		FirstIndex: 1,
		StagedList: trust.Digest{1},
		Metadata:   &ListMetadata{Facts: *EvaluateList(doc, entry, r.world.National().Roots)},
	}
	update.Basis.LogSize = 1
	if got := r.try(update); got.Outcome != Stale {
		t.Errorf("Apply(an update that expects another list) = %+v, want %v", got, Stale)
	}

	update.StagedList = doc.Digest
	r.apply(update)
}
