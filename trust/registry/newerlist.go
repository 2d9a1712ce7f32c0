package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/national"
)

// minWitnesses is how many other clusters must name a newer national list before anybody believes that it exists.
const minWitnesses = 2

// NewerList returns the number of a national list above the one in force that v's cluster does not hold but that must
// exist: more than a third of the clusters of the admitted provinces, and at least two others, name it in heads, with one digest.
// It returns 0 where there is none. A single province can invent a number; a list is otherwise believed only when it is signed and here.
//
// Each head must have been verified. A cluster has one voice, also when it signs for the provinces that it hosts. Heads of
// provinces that are suspended, withdrawn or contradicted themselves have none.
func (v *View) NewerList(heads []*head.Document) uint64 {
	if v.National == nil {
		return 0
	}
	clusters := map[trust.Province]bool{}
	for _, p := range v.Provinces {
		if p.Entry != nil && p.Entry.Status == national.Admitted {
			clusters[p.Entry.Signer()] = true
		}
	}
	named := map[head.NationalRef]map[trust.Province]bool{}
	for _, h := range heads {
		p := v.Provinces[h.Province]
		if p == nil || !p.namesNewerList(h, v.National) || p.Entry.Signer() == v.Own {
			continue
		}
		if named[h.NationalList] == nil {
			named[h.NationalList] = map[trust.Province]bool{}
		}
		named[h.NationalList][p.Entry.Signer()] = true
	}
	var newest uint64
	for list, by := range named {
		if len(by) >= minWitnesses && 3*len(by) > len(clusters) {
			newest = max(newest, list.Sequence)
		}
	}
	return newest
}

// names reports whether a head of p names a newer national list than the one in force, and may be heard on it.
func (p *Province) namesNewerList(h *head.Document, inForce *national.Document) bool {
	return p.Equivocation == nil && p.Entry != nil && p.Entry.Status == national.Admitted && h.NationalList.Sequence > inForce.Sequence
}
