package registry

import (
	"bytes"
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Search describes the anchors that may have issued a credential: those that may have signed it
// directly, and the CAs with subjects that one of its certificates names as its issuer. The signed
// province and anchor fields of the credential narrow it.
type Search struct {
	Credential *credential.Credential
	Issuers    []certs.Name // of the carried certificates
}

// Searched returns the provinces whose anchors may have issued c: the one that it names, or else
// all in ascending order. It skips those whose list does not count.
func (v *View) Searched(c *credential.Credential) (found []*Province) {
	codes := v.codes
	if c.Province != "" {
		codes = []trust.Province{c.Province}
	}

	for _, code := range codes {
		if p := v.Provinces[code]; p.Counts() {
			found = append(found, p)
		}
	}

	return found
}

// Signers yields the anchors of p that may have signed c directly. The caller must still verify the
// signature.
func (p *Province) Signers(c *credential.Credential) iter.Seq[*list.Anchored] {
	return func(yield func(*list.Anchored) bool) {
		for a := range p.hinted(c).Flagged(list.Direct).Anchors() {
			if names(c, a) && Signs(a, c) && !yield(a) {
				return
			}
		}
	}
}

// Candidates returns the anchors of p that s describes, its Signers first.
func (p *Province) Candidates(s Search) []*list.Anchored {
	c := s.Credential
	found := slices.Collect(p.Signers(c))
	for a := range p.coveringCAs(s).Anchors() {
		if names(c, a) && !Signs(a, c) && slices.Contains(s.Issuers, a.Certificate.Subject()) {
			found = append(found, a)
		}
	}

	return found
}

// CountCandidates returns how many anchors Candidates would parse, from the index, so that no
// credential and no province can make a verifier parse a whole list. That includes anchors whose
// hint only has the same term. In a surveyed list, a number above limit may be too high.
func (p *Province) CountCandidates(s Search, limit int) int {
	return p.coveringCAs(s).Or(p.hinted(s.Credential).Flagged(list.Direct)).Count(limit)
}

// names reports whether c names a, or no anchor.
func names(c *credential.Credential, a *list.Anchored) bool {
	return c.Anchor == "" || c.Anchor == a.ID
}

// hinted selects the anchors that may fit c's anchor field or, without one, its key hint.
func (p *Province) hinted(c *credential.Credential) list.Selection {
	switch {
	case c.Anchor != "":
		return p.List.Select(list.ByID(c.Anchor))
	case len(c.KID) == 0:
		return p.List.Flagged(list.Direct)
	case len(c.KID) >= list.HintSize:
		return p.List.Select(list.ByKey(c.KID))
	}

	return p.List.Select()
}

// coveringCAs selects the CAs of s.
func (p *Province) coveringCAs(s Search) list.Selection {
	terms := make([]list.Term, len(s.Issuers))
	for i, name := range s.Issuers {
		terms[i] = list.ByName(name)
	}

	cas := p.List.Select(terms...).Flagged(list.CoveringCA)
	if id := s.Credential.Anchor; id != "" && len(terms) > 0 {
		return cas.And(p.List.Select(list.ByID(id)))
	}

	return cas
}

// Anchor returns the anchor with this id, or nil if there is none or it was rejected.
func (p *Province) Anchor(id string) *list.Anchored {
	return list.First(p.List.Select(list.ByID(id)).Anchors(), func(a *list.Anchored) bool { return a.ID == id })
}

// Signs reports whether a may have signed c directly: a covers its own certificate, which matches
// c's key hint.
func Signs(a *list.Anchored, c *credential.Credential) bool {
	return HintFits(c, a.Certificate) && a.Covers(a.Certificate)
}

// HintFits reports whether signer matches all bytes of c's key hint. A credential without a hint
// matches any signer.
func HintFits(c *credential.Credential, signer *certs.Certificate) bool {
	key := signer.KeyID()
	return len(c.KID) == 0 || (len(c.KID) >= list.HintSize && bytes.HasPrefix(key[:], c.KID))
}

// HasAuthority reports whether an anchor of p's trust list has this authority. An anchor with the
// role ca does not count.
func (p *Province) HasAuthority(code string) bool {
	return list.First(p.List.Select(list.ByAuthority(code)).Anchors(), func(a *list.Anchored) bool {
		return a.Authority == code && !a.HasRole(list.RoleCA)
	}) != nil
}

// Refused returns the first rejected anchor of p's list that c refers to. If c names no anchor, the
// anchor's certificate must match c's key hint and satisfy signed.
func (p *Province) Refused(c *credential.Credential, signed func(*certs.Certificate) bool) (list.RefusedAnchor, bool) {
	if c.Anchor == "" && len(c.KID) == 0 {
		return list.RefusedAnchor{}, false
	}

	tried := map[trust.KeyID]bool{} // a list may repeat a key any number of times
	for r := range p.hinted(c).Refused() {
		if c.Anchor != "" {
			if r.ID == c.Anchor {
				return *r, true
			}

			continue
		}

		if r.Certificate == nil || tried[r.Certificate.KeyID()] || !HintFits(c, r.Certificate) {
			continue
		}

		if signed(r.Certificate) {
			return *r, true
		}

		tried[r.Certificate.KeyID()] = true
	}

	return list.RefusedAnchor{}, false
}
