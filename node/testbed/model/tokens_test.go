package model_test

import (
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/model"
)

// A removedToken was taken from an authority's second officer.
type removedToken struct {
	token      string
	revocation object           // of a licence of that authority
	knows      map[*member]bool // nodes that have refused it, or were sent its removal; they must refuse it for good
}

// replaceToken removes a token, with an operator's token or by a document, and publishes a new one
// under the same name.
func (w *world) replaceToken() bool {
	l := w.someLicence(func(l *licence) bool { return l.authority().Operated && len(running(l.home().nodes)) > 0 })
	if l == nil {
		return false
	}

	w.focusOn(l)
	p := l.home()
	a := l.authority()
	n := pick(w, "node", running(p.nodes))
	d := draft{by: a, name: l.requestName(preferHandle), fact: model.Fact{Status: "revoked", EffectiveAt: int64(now())}}
	name := "second-" + a.ID
	old := &removedToken{a.secondToken, d.json("removed token"), map[*member]bool{}}
	w.notef("%s is told to replace the token %s", n.name, name)
	p.removed = append(p.removed, old)
	if w.chance("without the key directory", 50) {
		q := request{
			route: "POST /v1/settings/removals",
			token: p.operatorToken,
			body:  api.RemovalRequest{NameOrDigest: name},
		}
		old.knows[n] = w.write(n, q, nil).ok()
		w.sendSettings(n) // it still lists the entry
		w.tryRemovedTokens(p)
	}

	draft := p.signer.Settings.DraftFile
	must(access.RemovePrincipals(draft, name))
	a.secondToken = must(access.AddToken(draft, name, a.Code))
	old.knows[n] = w.sendSettings(n) || old.knows[n]
	time.Sleep(2 * time.Second)
	for _, other := range running(p.nodes) {
		old.knows[other] = old.knows[other] || (old.knows[n] && other.host.Side() == n.host.Side())
	}

	return true
}

func (w *world) sendSettings(n *member) bool {
	return w.write(n, request{route: "POST /v1/settings", body: must(n.home.signer.SignSettings())}, nil).ok()
}

// tryRemovedTokens sends a revocation under each removed token. A node that knows of the removal
// must refuse it, also after restarts, restores and recoveries. Any other node may still accept the
// token, so it gets an empty batch.
func (w *world) tryRemovedTokens(p *province) {
	for i, old := range slices.Backward(p.removed[max(0, len(p.removed)-3):]) {
		for _, n := range running(p.nodes) {
			q := request{route: "POST /v1/status-batches", token: old.token, body: object{}, within: time.Second}
			if old.knows[n] {
				q.body = old.revocation
			}

			r := w.call(n, q, nil)
			refused := r.status == http.StatusUnauthorized
			if old.knows[n] && !refused && r.status != 0 {
				w.failf("%s accepts removed token %d again: %s", n.name, i, r)
			}

			if old.knows[n] && refused {
				w.outcomes.add("removed tokens", "revocations", "refused")
			}

			old.knows[n] = old.knows[n] || refused
		}
	}
}
