package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
)

type onePeer struct{}

func (onePeer) Connected() int { return 1 }
func (onePeer) Provinces() []ProvinceSync {
	return []ProvinceSync{{
		Province: sample.Code, Source: "12D3KooWsource", LastError: "rollback: head 3, below 4", LastErrorAt: 1000, HeadLag: 2, LogLag: 5,
		Refusals: map[string]uint64{"rollback": 1}, LastPush: "accepted", Peers: []api.PeerState{{ID: "12D3KooWpeer", Undialable: true}},
	}}
}

// The state of each province is public. Only operators see the peers.
func TestFederationTellsOperatorsMore(t *testing.T) {
	w := open(t)
	secret, err := access.AddOperatorToken(w.dir+"/access.yaml", "federation test")
	if err != nil {
		t.Fatal(err)
	}
	tokens, err := access.OpenTokens(w.dir + "/access.yaml")
	if err != nil {
		t.Fatal(err)
	}
	f := w.frontWith(t, func(c *Config) { c.Peers, c.Tokens = onePeer{}, tokens })
	var state api.FederationState
	answer := f.send(request{path: "/v1/federation"})
	read(t, answer, &state)
	if len(state.Provinces) == 0 || strings.Contains(answer.Body.String(), "12D3KooW") {
		t.Fatalf("without a token: %s, want provinces and no peer", answer.Body)
	}
	p := state.Provinces[0]
	if p.Standing != registry.StandingFresh || p.HeadLag != 2 || p.LogLag != 5 || p.Refusals["rollback"] != 1 || p.LastErrorAt != trust.Time(1000) {
		t.Errorf("province = %+v, want it fresh with its lag, refusals and error", p)
	}
	read(t, f.send(request{path: "/v1/federation", token: secret}), &state)
	if p := state.Provinces[0]; p.Source == "" || len(p.Peers) != 1 || !p.Peers[0].Undialable {
		t.Errorf("with an operator's token: %+v, want the source and the peers", p)
	}
	wantProblem(t, f.send(request{path: "/v1/federation", token: w.ownToken}).Result(), http.StatusForbidden, "forbidden")
	wantProblem(t, f.send(request{path: "/v1/federation", token: "none"}).Result(), http.StatusUnauthorized, "unauthorized")

	var file evidence.File
	read(t, f.send(request{path: "/v1/federation/evidence"}), &file)
	if file.Version != 1 || len(file.Proofs) != 0 {
		t.Errorf("evidence = %+v, want an empty file", file)
	}
}
