package registry

import (
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// StatusLists returns the addresses of the status lists that p's trust list names, in the order of its anchors, each once. The caller must
// not change it.
func (p *Province) StatusLists() []string { return p.search().statusLists }

// CheckStatusList says whether t is a status list that p's trust list names, signed by who may sign it there. Refusals: Incomplete (no anchor
// names the address), BadSignature.
func (p *Province) CheckStatusList(t *tokenstatus.Token) error {
	x := p.search()
	if len(x.byStatusList[t.Address]) == 0 {
		return trust.Refuse(trust.Incomplete, "no anchor of %s names the status list %s", p.Code, t.Address)
	}
	for _, a := range x.byStatusList[t.Address] {
		if a.SignedStatusList(t.Address, certs.Algorithm(t.Algorithm), t.Message, t.Signature) {
			return nil
		}
	}
	return trust.Refuse(trust.BadSignature, "status list %s: none of those who may sign it has", t.Address)
}

// ReadStatusList reads a copy of a status list of p that is held; nil: under the present trust list nobody may sign it who has.
func (p *Province) ReadStatusList(raw []byte) *tokenstatus.Token {
	token, err := tokenstatus.Parse(raw)
	if err != nil || p.CheckStatusList(token) != nil {
		return nil
	}
	return token
}

// noTTL is how long a status list counts that says neither when it ends nor when to fetch a fresh one, before grace.
const noTTL = time.Hour

// StatusListUntil returns the last moment in which a status list of p counts: its exp, and its iat with its ttl and the grace of p's
// clocks, whichever is first.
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

func (x *index) addStatusLists(a *list.Anchored) {
	for _, l := range a.StatusLists {
		if len(x.byStatusList[l.URI]) == 0 {
			x.statusLists = append(x.statusLists, l.URI)
		}
		x.byStatusList[l.URI] = append(x.byStatusList[l.URI], a)
	}
}
