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

// lastIs reports whether the newest of the facts has this status.
func lastIs(facts []*Fact, status string) bool {
	return len(facts) > 0 && facts[len(facts)-1].Status == status
}

// judgeOutsider never says valid, and says invalid only with evidence.
func judgeOutsider(c Credential, of *[kinds][]*Fact) Answer {
	speaks := len(of[Membership]) == 0 || lastIs(of[Membership], "admitted")
	listed := c.Outsider != Unenrolled && !lastIs(of[Grant], "refused")
	switch {
	case c.Outsider == Stranger:
		return Unknown
	case (c.Outsider == Unenrolled || c.Outsider == Renewed) && judgeCertificate(c, of[RootCRL]) == Invalid:
		return Invalid
	case speaks && (!listed || c.Outsider == Impostor) && lastIs(of[Completeness], "stated"):
		return Invalid
	}

	return Unknown
}

// judgeUnanchored judges a credential whose anchor the reader lacks or rejects. Whether it finds
// evidence depends on the form.
func judgeUnanchored(c Credential, status Answer, of *[kinds][]*Fact) Answer {
	stated := func(k Kind) bool { return len(of[k]) > 0 }

	// a rejected entry still speaks against its signer
	barred := len(of[Standing]) > 0 && judgeAnchor(c, of[Standing], of[Compromise]) == Invalid

	// The other anchor of a shared certificate may count, and then rule V7 applies.
	barred = barred || (c.Shared && judgeProvince(c, of[Membership]) == Invalid)
	if c.Forged ||
		barred ||
		status != Valid ||
		lastIs(of[Completeness], "stated") ||
		slices.ContainsFunc([]Kind{Certificate, Seal, SealByMaker, CRL, RootCRL}, stated) {
		return Unknown | Invalid
	}

	return Unknown
}
