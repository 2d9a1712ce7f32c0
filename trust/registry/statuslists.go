package registry

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// StatusLists returns the distinct status list addresses of p's trust list in anchor order. The caller must not modify the result.
func (p *Province) StatusLists() []string {
	if p.index == nil {
		return nil
	}
	return p.index.statusLists()
}

// NamingStatusList returns the anchors of p that name the status list at an address.
func (p *Province) NamingStatusList(address string) []*list.Anchored {
	found := slices.Collect(p.List.Select(list.ByStatusList(address)).Anchors())
	return slices.DeleteFunc(found, func(a *list.Anchored) bool { return a.StatusListAt(address) == nil })
}

// CheckStatusList verifies that p's trust list names t and allows its signer. Refusals: Incomplete (unlisted address), BadSignature.
func (p *Province) CheckStatusList(t *tokenstatus.Token) error {
	anchors := p.NamingStatusList(t.Address)
	if len(anchors) == 0 {
		return trust.Refuse(trust.Incomplete, "no anchor of %s names the status list %s", p.Code, t.Address)
	}
	for _, a := range anchors {
		if a.SignedStatusList(t.Address, certs.Algorithm(t.Algorithm), t.Message, t.Signature) {
			return nil
		}
	}
	return trust.Refuse(trust.BadSignature, "status list %s: not signed by an allowed key", t.Address)
}

// ReadStatusList parses a stored status list of p. It returns nil unless the current trust list allows its signer.
func (p *Province) ReadStatusList(raw []byte) *tokenstatus.Token {
	token, err := tokenstatus.Parse(raw)
	if err != nil || p.CheckStatusList(token) != nil {
		return nil
	}
	return token
}

// CheckStatusListSigners returns an error if l may be signed with the certificate key of an anchor whose path the national list revokes.
// Keys that the trust list names for the address do not depend on a CA.
func (v *View) CheckStatusListSigners(p *Province, address string, l *tokenstatus.List) error {
	for _, a := range p.NamingStatusList(address) {
		if len(a.StatusListAt(address).Keys) > 0 {
			continue
		}
		if err := v.National.CheckNotRevoked(a.PathAt(v.National, l.Issued, true), l.Issued); err != nil {
			return err
		}
	}
	return nil
}

// noTTL is the ttl of a status list that states none.
const noTTL = time.Hour

// StatusListUntil returns the last time at which a status list of p counts: the earlier of exp and iat + ttl + p's grace.
func (v *View) StatusListUntil(p *Province, l *tokenstatus.List) trust.Time {
	ttl := l.TTL
	if ttl == 0 {
		ttl = noTTL
	}
	until := l.Issued.Add(ttl + seconds(p.Entry.ClocksOf(v.National.Policy).Grace))
	if !l.Expires.IsZero() {
		until = min(until, l.Expires)
	}
	return until
}

func (x *index) findStatusLists() (addresses []string) {
	for a := range x.of.Marked(list.WithLists).Anchors() {
		for _, l := range a.StatusLists {
			if !slices.Contains(addresses, l.URI) {
				addresses = append(addresses, l.URI)
			}
		}
	}
	return addresses
}
