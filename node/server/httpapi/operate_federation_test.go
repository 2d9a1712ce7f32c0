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

type fakePeers struct{}

func (fakePeers) ConnectedPeerCount() int { return 1 }

func (fakePeers) DisagreeingProvinces() (refusing, ahead []trust.Province) { return nil, nil }

func (fakePeers) Provinces() []operate.ProvinceSyncState {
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

// The state of each province is public. Only operators see the peers. The lags, the refusal and the
// undialable peer are constants of fakePeers, whose peer IDs start with 12D3KooW.
func TestFederationTellsOperatorsMore(t *testing.T) {
	w := apitest.SharedWorld(t)
	operatorToken, err := access.AddOperatorToken(w.Dir+"/access.yaml", "federation test")
	if err != nil {
		t.Fatal(err)
	}

	tokens, err := access.OpenTokens(w.Dir + "/access.yaml")
	if err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.OperateConfig.Peers = fakePeers{}
		c.Tokens = tokens
	})

	var state api.FederationState
	answer := server.Send(apitest.Request{Path: "/v1/federation"})
	apitest.ReadJSON(t, answer, &state)
	if len(state.Provinces) == 0 || strings.Contains(answer.Body.String(), "12D3KooW") {
		t.Fatalf("without a token: %s, want provinces and no peer", answer.Body)
	}

	p := state.Provinces[0]
	if p.Standing != registry.StandingFresh {
		t.Errorf("Standing = %v, want %v", p.Standing, registry.StandingFresh)
	}

	if p.HeadLag != 2 {
		t.Errorf("HeadLag = %v, want 2", p.HeadLag)
	}

	if p.LogLag != 5 {
		t.Errorf("LogLag = %v, want 5", p.LogLag)
	}

	if p.Refusals["rollback"] != 1 {
		t.Errorf("Refusals[rollback] = %v, want 1", p.Refusals["rollback"])
	}

	if want := trust.Time(1000); p.LastErrorAt != want {
		t.Errorf("LastErrorAt = %v, want %v", p.LastErrorAt, want)
	}

	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/federation", Token: operatorToken}), &state)
	p = state.Provinces[0]
	if p.Source == "" {
		t.Error("with an operator's token: Source is empty")
	}

	if len(p.Peers) != 1 {
		t.Fatalf("with an operator's token: len(Peers) = %d, want 1", len(p.Peers))
	}

	if !p.Peers[0].Undialable {
		t.Error("with an operator's token: Peers[0].Undialable = false, want true")
	}

	apitest.AssertProblem(t, server.Send(apitest.Request{Path: "/v1/federation", Token: w.SigningIssuerToken}).Result(),
		http.StatusForbidden, "forbidden")
	apitest.AssertProblem(t, server.Send(apitest.Request{Path: "/v1/federation", Token: "none"}).Result(),
		http.StatusUnauthorized, "unauthorized")

	var file evidence.File
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/federation/evidence"}), &file)
	if file.Version != 1 || len(file.Proofs) != 0 {
		t.Errorf("evidence = %+v, want an empty file", file)
	}
}
