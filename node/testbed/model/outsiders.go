package model

import "slices"

// An Outsider says how a credential that no anchor covers relates to the lists. See rule V4 of
// docs/spec.md.
type Outsider int

// The kinds of outsider. The zero value is a credential under an anchor.
const (
	Stranger   Outsider = 1 + iota // of a province that has not joined
	Unenrolled                     // of an unlisted authority, certified by its province's CA
	Renewed                        // of a listed authority, under a new certificate from that CA
	Moved                          // of a listed authority, under a new certificate from another CA
	Impostor                       // in the name of a listed authority, under a self-made certificate
)

// lastStatusIs reports whether the newest of the facts has this status.
func lastStatusIs(facts []*Fact, status string) bool {
	return len(facts) > 0 && facts[len(facts)-1].Status == status
}

// judgeOutsider never says valid, and says invalid only with evidence.
func judgeOutsider(c Credential, factsByKind *[kindCount][]*Fact) Answer {
	isAdmitted := len(factsByKind[Membership]) == 0 || lastStatusIs(factsByKind[Membership], "admitted")
	isListed := c.Outsider != Unenrolled && !lastStatusIs(factsByKind[Grant], "refused")
	isUnauthorized := !isListed || c.Outsider == Impostor
	switch {
	case c.Outsider == Stranger:
		return Unknown
	case (c.Outsider == Unenrolled || c.Outsider == Renewed) && judgeCA(c, factsByKind[RootCRL]) == Invalid:
		return Invalid
	case isAdmitted && isUnauthorized && lastStatusIs(factsByKind[Completeness], "stated"):
		return Invalid
	}

	return Unknown
}

// judgeUnanchored judges a credential whose anchor the reader does not have or rejects. Whether it
// finds evidence depends on the form.
func judgeUnanchored(c Credential, status Answer, factsByKind *[kindCount][]*Fact) Answer {
	hasFacts := func(k Kind) bool { return len(factsByKind[k]) > 0 }

	// A rejected entry still counts as evidence against its signer.
	isBarred := len(factsByKind[Standing]) > 0 &&
		judgeAnchor(c, factsByKind[Standing], factsByKind[Compromise]) == Invalid

	// The other anchor of a shared certificate may count, and then rule V7 applies.
	isBarred = isBarred || (c.SharesCertificate && judgeProvince(c, factsByKind[Membership]) == Invalid)
	if c.IsForged ||
		isBarred ||
		status != Valid ||
		lastStatusIs(factsByKind[Completeness], "stated") ||
		slices.ContainsFunc([]Kind{Certificate, Seal, SealByMaker, CRL, RootCRL}, hasFacts) {
		return Unknown | Invalid
	}

	return Unknown
}
