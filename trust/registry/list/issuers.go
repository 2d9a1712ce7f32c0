package list

import "github.com/hutong-project/hutong/trust"

// An Issuer is what the index knows of an authority's granted anchors that count and have the role
// issuer. Anchors that are listed only for old credentials are left out.
type Issuer struct {
	Term        Term       // ByAuthority of its code
	ExpiresAt   trust.Time // the latest expiry among the anchors
	AnchorCount int
	// HasUncoveredAnchor is true if the status log does not cover one of the anchors.
	HasUncoveredAnchor bool
	// LastExpiringPos is the position, in the list and its Directory, of the anchor that expires at
	// ExpiresAt.
	LastExpiringPos uint32
}

// Issuers returns the authorities that may issue, in ascending order of Term. It reads only the
// index, in time proportional to the number of anchors. Two authorities with the same Term, a hash
// of 43 bits, are treated as one. h may be nil.
func (h *Indexed) Issuers() []Issuer {
	table := h.loadTable()
	if table == nil {
		return nil
	}

	const kindShift = 64 - kindBits
	issuers := make([]Issuer, 0, len(table.ByAnchor))
	authorityKind := ByAuthority("") >> kindShift
	for i := 0; i < len(table.terms)/termSize && table.termAt(i)>>kindShift <= authorityKind; i++ {
		term := table.termAt(i) &^ positionMask
		pos := uint32(table.termAt(i) & positionMask)
		flags := table.flags[pos]
		if term>>kindShift != authorityKind || table.ByAnchor[pos] < 0 || flags&flagRoleIssuer == 0 ||
			flags&FlagExpiryMonitored == 0 {
			continue
		}

		if len(issuers) == 0 || issuers[len(issuers)-1].Term != term {
			issuers = append(issuers, Issuer{Term: term})
		}

		issuer := &issuers[len(issuers)-1]
		expiresAt := min(table.rowAt(pos).notAfter, table.Chains[table.ByAnchor[pos]].ExpiresAt)
		if issuer.AnchorCount == 0 || expiresAt > issuer.ExpiresAt {
			issuer.ExpiresAt = expiresAt
			issuer.LastExpiringPos = pos
		}

		issuer.AnchorCount++
		issuer.HasUncoveredAnchor = issuer.HasUncoveredAnchor || flags&FlagNoStatusCoverage != 0
	}

	return issuers
}
