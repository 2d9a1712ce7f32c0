package verdict

import (
	"iter"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// parties are the anchors of one list that have any of some roles and were granted at a time. They may be thousands, so the methods load
// only those that concern a certificate.
type parties struct {
	list  *list.Held
	roles list.Marks
	at    trust.Time
	sound bool // leave out those that were compromised by then
}

// trustedAt returns the sound parties in the province of s.
func trustedAt(s *signer, at trust.Time, roles list.Marks) parties {
	return parties{list: s.province.List, roles: roles, at: at, sound: true}
}

// among yields the parties in a selection.
func (p parties) among(s list.Selection) iter.Seq[*list.Anchored] {
	return func(yield func(*list.Anchored) bool) {
		for a := range s.Marked(p.roles).ListedBy(p.at).Anchors() {
			then, _, _ := a.StatusAt(p.at)
			stolen := p.sound && !a.CompromisedSince.IsZero() && p.at >= a.CompromisedSince
			if then == list.Granted && !stolen && !yield(a) {
				return
			}
		}
	}
}

// around is a credential.SealAnchors.
func (p parties) around(c *certs.Certificate) (anchors []*certs.Certificate, given bool) {
	for a := range p.among(p.list.Select(list.ByCertificate(c.Digest()), list.ByName(c.Issuer()))) {
		anchors = append(anchors, a.Certificate)
	}
	return anchors, len(anchors) > 0 || list.First(p.among(p.list.Marked(p.roles)), func(*list.Anchored) bool { return true }) != nil
}

// covering returns the parties that vouch for c.
func (p parties) covering(c *certs.Certificate) []*list.Anchored {
	found := slices.Collect(p.among(p.list.Select(list.Covering(c)...)))
	return slices.DeleteFunc(found, func(a *list.Anchored) bool { return !a.SpeaksFor(c) })
}

// cover reports whether one of the parties vouches for c.
func (p parties) cover(c *certs.Certificate) bool {
	return list.First(p.among(p.list.Select(list.Covering(c)...)), func(a *list.Anchored) bool { return a.SpeaksFor(c) }) != nil
}

// ownerOf returns the authority that may withdraw c from the documents of others: the only one whose anchors rely on c or, among
// several, the one that c names. It returns "" if there is none, as for a shared CA.
func (p parties) ownerOf(c *certs.Certificate) string {
	relies := func(a *list.Anchored) bool { return a.SpeaksFor(c) || slices.ContainsFunc(a.Path, c.SameSerial) }
	near := p.list.Select(append(list.Covering(c), list.BySerial(c))...).Or(p.list.Below(c.SameSerial))
	named := c.OrganizationCode()
	isNamed := func(a *list.Anchored) bool { return a.Authority == named && relies(a) }
	if !c.CA && list.First(p.among(near.And(p.list.Select(list.ByAuthority(named)))), isNamed) != nil {
		return named
	}
	owner := ""
	for a := range p.among(near) {
		switch {
		case !relies(a):
		case owner == "":
			owner = a.Authority
		case owner != a.Authority:
			return ""
		}
	}
	return owner
}
