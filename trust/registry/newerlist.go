package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minWitnesses is the number of other provinces that must name a newer national list before it is
// assumed to exist.
const minWitnesses = 2

// NewerList returns the number of a newer national list that this cluster lacks, or 0. A single
// province could invent a number. Therefore more than a third of the admitted provinces, and at
// least two others, must name the same list and digest in their heads.
//
// The heads must be verified. A province has one vote. Suspended, withdrawn and equivocating
// provinces have none.
func (v *View) NewerList(heads []*head.Document) uint64 {
	if v.National == nil {
		return 0
	}

	admitted := 0
	for _, p := range v.Provinces {
		if p.Entry != nil && p.Entry.Status == national.Admitted {
			admitted++
		}
	}

	named := map[head.NationalRef]map[trust.Province]bool{}
	for _, h := range heads {
		p := v.Provinces[h.Province]
		if p == nil || !p.namesNewerList(h, v.National) || h.Province == v.Own {
			continue
		}

		if named[h.NationalList] == nil {
			named[h.NationalList] = map[trust.Province]bool{}
		}

		named[h.NationalList][h.Province] = true
	}

	var newest uint64
	for list, by := range named {
		if len(by) >= minWitnesses && 3*len(by) > admitted {
			newest = max(newest, list.Sequence)
		}
	}

	return newest
}

// namesNewerList reports whether h names a newer national list and p has a vote on that.
func (p *Province) namesNewerList(h *head.Document, inForce *national.Document) bool {
	return p.Equivocation == nil &&
		p.Entry != nil &&
		p.Entry.Status == national.Admitted &&
		h.NationalList.Sequence > inForce.Sequence
}
