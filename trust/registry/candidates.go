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

	Leaf        *certs.Certificate // if not nil, only the CAs that may cover it are searched
	Authorities []string           // if not empty, only their anchors are searched
}

// Among returns s for the anchors of these authorities, or of all if there are none.
func (s Search) Among(authorities ...string) Search {
	s.Authorities = authorities
	return s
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

// Candidates yields the anchors of p that s describes, first those that may have signed directly.
// The caller must still verify the signature.
func (p *Province) Candidates(s Search) iter.Seq[*list.Anchored] {
	c := s.Credential
	return func(yield func(*list.Anchored) bool) {
		for a := range p.direct(s).Anchors() {
			if names(c, a) && Signs(a, c) && !yield(a) {
				return
			}
		}

		for a := range p.coveringCAs(s).Anchors() {
			isIssuer := names(c, a) && !Signs(a, c) && slices.Contains(s.Issuers, a.Certificate.Subject())
			if isIssuer && !yield(a) {
				return
			}
		}
	}
}

// MayShareSigner reports whether the credential names its key but no anchor, and several anchors of
// p may have that key or be its CA. It takes logarithmic time.
func (p *Province) MayShareSigner(s Search) bool {
	c := s.Credential
	if c.Anchor != "" || len(c.KID) < list.HintSize {
		return false
	}

	anchors := p.List.Frequency(list.ByKey(c.KID))
	if p.List.HasFlagged(list.CoveringCA) {
		for _, name := range s.Issuers {
			anchors += p.List.Frequency(list.ByName(name))
		}
	}

	return anchors > 1
}

// CountCandidates returns how many anchors Candidates would parse, from the index, so that no
// credential and no province can make a verifier parse a whole list. That includes anchors whose
// hint only has the same term. In a surveyed list, a number above limit may be too high.
func (p *Province) CountCandidates(s Search, limit int) int {
	return p.coveringCAs(s).Or(p.direct(s)).Count(limit)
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

// direct selects the anchors of s that may have signed with their own key.
func (p *Province) direct(s Search) list.Selection {
	c := s.Credential
	if len(s.Authorities) == 0 {
		return p.hinted(c).Flagged(list.Direct)
	}

	found := p.ofAuthorities(s.Authorities).Flagged(list.Direct)
	if len(c.KID) >= list.HintSize {
		return found.With(list.ByKey(c.KID))
	}

	return found
}

func (p *Province) ofAuthorities(codes []string) list.Selection {
	terms := make([]list.Term, len(codes))
	for i, code := range codes {
		terms[i] = list.ByAuthority(code)
	}

	return p.List.Select(terms...)
}

// coveringCAs selects the CAs of s.
func (p *Province) coveringCAs(s Search) list.Selection {
	if len(s.Issuers) == 0 || !p.List.HasFlagged(list.CoveringCA) {
		return p.List.Select()
	}

	terms := make([]list.Term, len(s.Issuers))
	for i, name := range s.Issuers {
		terms[i] = list.ByName(name)
	}

	// Thousands of authorities may list one CA, so start from the smaller set.
	var cas list.Selection
	switch {
	case len(s.Authorities) > 0:
		cas = p.ofAuthorities(s.Authorities).With(terms...)
	case s.Credential.Anchor != "":
		cas = p.List.Select(list.ByID(s.Credential.Anchor)).With(terms...)
	default:
		cas = p.List.Select(terms...)
	}

	cas = cas.Flagged(list.CoveringCA)
	if s.Leaf != nil {
		return cas.With(list.Covering(s.Leaf)...)
	}

	return cas
}

// A certificateRole is a certificate, by its digest, in one role.
type certificateRole struct {
	certificate trust.Digest
	role        list.Role
}

// Covering selects the anchors with a role that may cover c. Thousands of anchors may have a
// platform's certificate or its code, so the result is cached if c itself is listed.
func (p *Province) Covering(c *certs.Certificate, role list.Role) list.Selection {
	if p.index == nil {
		return p.List.Select()
	}

	key := certificateRole{c.Digest(), role}
	if known, ok := p.index.covering.Load(key); ok {
		return known.(list.Selection)
	}

	itself := list.ByCertificate(c.Digest())
	cas := p.List.Select(list.Covering(c)...).Flagged(list.CoveringCA)
	found := p.List.Select(itself).Or(cas).Flagged(role.Flag())
	if p.List.Frequency(itself) > 0 {
		p.index.covering.Store(key, found)
	}

	return found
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
