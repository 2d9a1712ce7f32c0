package model_test

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
)

// A removedToken was taken from an authority's second officer.
type removedToken struct {
	token string
	knows map[*member]bool // nodes that have refused it, or were sent its removal; they must refuse it for good
}

// replaceToken removes a token, with an operator's token or by a document, and publishes a new one under the same name.
func (w *world) replaceToken() bool {
	p := w.someProvince()
	nodes := running(p.nodes)
	if len(nodes) == 0 {
		return false
	}
	n, a := pick(w, "node", nodes), pick(w, "authority", p.authorities)
	name, old := "second-"+a.ID, &removedToken{a.secondToken, map[*member]bool{}}
	p.removed = append(p.removed, old)
	if w.chance("without the key directory", 50) {
		q := request{route: "POST /v1/settings/removals", token: p.operatorToken, body: api.RemovalRequest{NameOrDigest: name}}
		old.knows[n] = w.write(n, q, nil).ok()
		w.sendSettings(n) // it still lists the entry
		w.tryRemovedTokens(p)
	}
	draft := p.signer.Settings.Draft
	must(access.Remove(draft, name))
	a.secondToken = must(access.AddToken(draft, name, a.Code))
	old.knows[n] = w.sendSettings(n) || old.knows[n]
	time.Sleep(2 * time.Second)
	for _, other := range running(p.nodes) {
		old.knows[other] = old.knows[other] || old.knows[n] && other.host.Side() == n.host.Side()
	}
	return true
}

func (w *world) sendSettings(n *member) bool {
	return w.write(n, request{route: "POST /v1/settings", body: must(n.home.signer.SignSettings())}, nil).ok()
}

// tryRemovedTokens sends an empty batch under each removed token. A node that knows of the removal must refuse the token, which it checks
// before the body. It must do so after restarts, restores and recoveries too.
func (w *world) tryRemovedTokens(p *province) {
	for i, old := range slices.Backward(p.removed[max(0, len(p.removed)-3):]) {
		for _, n := range running(p.nodes) {
			r := w.call(n, request{route: "POST /v1/status-batches", token: old.token, body: object{}, within: time.Second}, nil)
			refused := r.status == http.StatusUnauthorized
			if old.knows[n] && !refused && r.status != 0 {
				w.failf("%s accepts removed token %d again: %s", n.name, i, r)
			}
			old.knows[n] = old.knows[n] || refused
			w.tally.add("removed tokens", "refused", fmt.Sprint(refused))
		}
	}
}
