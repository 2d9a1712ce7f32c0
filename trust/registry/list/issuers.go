package list

import "github.com/hutong-project/hutong/trust"

// An Issuer is what the index knows of an authority's granted anchors that count and have the role
// issuer. Anchors that are listed only for old credentials are left out.
type Issuer struct {
	Term    Term       // ByAuthority of its code
	Until   trust.Time // the latest End of the anchors
	Anchors int
	// Uncovered is true if the status log does not cover one of the anchors.
	Uncovered bool

	longest uint32 // position of the anchor that lasts until Until
}

// Issuers returns the authorities that may issue, in ascending order of Term. It reads only the
// index, in time proportional to the number of anchors. Two authorities with the same Term, a hash
// of 43 bits, are taken for one. Anchors that FindLazily has left open are omitted. h may be nil.
func (h *Indexed) Issuers() []Issuer {
	t := h.table()
	if t == nil {
		return nil
	}

	const kindShift = 64 - kindBits
	all := make([]Issuer, 0, len(t.Of))
	kind := ByAuthority("") >> kindShift
	for i := 0; i < len(t.terms)/termSize && t.term(i)>>kindShift <= kind; i++ {
		term := t.term(i) &^ positionMask
		at := uint32(t.term(i) & positionMask)
		m := t.flags[at]
		if term>>kindShift != kind || t.Of[at] < 0 || m&issuing == 0 || m&Watched == 0 {
			continue
		}

		if len(all) == 0 || all[len(all)-1].Term != term {
			all = append(all, Issuer{Term: term})
		}

		is := &all[len(all)-1]
		if end := min(t.row(at).notAfter, t.Chains[t.Of[at]].End); is.Anchors == 0 || end > is.Until {
			is.Until = end
			is.longest = at
		}

		is.Anchors++
		is.Uncovered = is.Uncovered || m&Uncovered != 0
	}

	return all
}

// Longest returns the anchor that lasts longest of one of h's Issuers, or nil if the list is
// damaged. It parses no certificate and leaves the cache as it is.
func (h *Indexed) Longest(is Issuer) *Anchor {
	t := h.table()
	if t == nil {
		return nil
	}

	a, err := h.entry(t, is.longest)
	h.note(err)
	return a
}
