package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// minWitnesses is the number of other provinces that must name a newer national list before it is
// assumed to exist.
const minWitnesses = 2

// NewerNationalSequence returns the number of a newer national list that this cluster does not
// have, or 0. A single province could invent a number. Therefore more than a third of the admitted
// provinces, and at least two others, must name the same list and digest in their heads.
//
// The heads must be verified. A province has one vote. Suspended, withdrawn and equivocating
// provinces have none.
func (v *View) NewerNationalSequence(heads []*head.Document) uint64 {
	if v.National == nil {
		return 0
	}

	admittedCount := 0
	for _, p := range v.Provinces {
		if p.Entry != nil && p.Entry.Status == national.Admitted {
			admittedCount++
		}
	}

	witnessesByList := map[head.NationalRef]map[trust.Province]bool{}
	for _, h := range heads {
		p := v.Provinces[h.Province]
		if p == nil || !p.votesForNewerNationalList(h, v.National) || h.Province == v.LocalProvince {
			continue
		}

		if witnessesByList[h.NationalList] == nil {
			witnessesByList[h.NationalList] = map[trust.Province]bool{}
		}

		witnessesByList[h.NationalList][h.Province] = true
	}

	var newestSequence uint64
	for ref, witnesses := range witnessesByList {
		if len(witnesses) >= minWitnesses && 3*len(witnesses) > admittedCount {
			newestSequence = max(newestSequence, ref.Sequence)
		}
	}

	return newestSequence
}

// votesForNewerNationalList reports whether h names a newer national list and p is entitled to vote
// on whether that list exists.
func (p *Province) votesForNewerNationalList(h *head.Document, nationalList *national.Document) bool {
	return p.Equivocation == nil &&
		p.Entry != nil &&
		p.Entry.Status == national.Admitted &&
		h.NationalList.Sequence > nationalList.Sequence
}
