package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
)

type onePeer struct{}

func (onePeer) ConnectedPeerCount() int { return 1 }

func (onePeer) DisagreeingProvinces() (refusing, ahead []trust.Province) { return nil, nil }

func (onePeer) Provinces() []operate.ProvinceSyncState {
	return []operate.ProvinceSyncState{{
		Province:    sample.Code,
		Source:      "12D3KooWsource",
		LastError:   "rollback: head 3, below 4",
		LastErrorAt: 1000,
		HeadLag:     2,
		LogLag:      5,
		Refusals:    map[string]uint64{"rollback": 1},
		LastPush:    "accepted",
		Peers:       []api.PeerState{{ID: "12D3KooWpeer", Undialable: true}},
	}}
}

// The state of each province is public. Only operators see the peers.
func TestFederationTellsOperatorsMore(t *testing.T) {
	w := apitest.Open(t)
	secret, err := access.AddOperatorToken(w.Dir+"/access.yaml", "federation test")
	if err != nil {
		t.Fatal(err)
	}

	tokens, err := access.OpenTokens(w.Dir + "/access.yaml")
	if err != nil {
		t.Fatal(err)
	}

	f := w.NewServerWith(t, func(c *apitest.Config) {
		c.OperateConfig.Peers = onePeer{}
		c.Tokens = tokens
	})

	var state api.FederationState
	answer := f.Send(apitest.Request{Path: "/v1/federation"})
	apitest.ReadJSON(t, answer, &state)
	if len(state.Provinces) == 0 || strings.Contains(answer.Body.String(), "12D3KooW") {
		t.Fatalf("without a token: %s, want provinces and no peer", answer.Body)
	}

	p := state.Provinces[0]
	if p.Standing != registry.StandingFresh ||
		p.HeadLag != 2 ||
		p.LogLag != 5 ||
		p.Refusals["rollback"] != 1 ||
		p.LastErrorAt != trust.Time(1000) {
		t.Errorf("province = %+v, want it fresh with its lag, refusals and error", p)
	}

	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/federation", Token: secret}), &state)
	if p := state.Provinces[0]; p.Source == "" || len(p.Peers) != 1 || !p.Peers[0].Undialable {
		t.Errorf("with an operator's token: %+v, want the source and the peers", p)
	}

	apitest.WantProblem(t, f.Send(apitest.Request{Path: "/v1/federation", Token: w.SigningIssuerToken}).Result(),
		http.StatusForbidden, "forbidden")
	apitest.WantProblem(t, f.Send(apitest.Request{Path: "/v1/federation", Token: "none"}).Result(),
		http.StatusUnauthorized, "unauthorized")

	var file evidence.File
	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/federation/evidence"}), &file)
	if file.Version != 1 || len(file.Proofs) != 0 {
		t.Errorf("evidence = %+v, want an empty file", file)
	}
}
