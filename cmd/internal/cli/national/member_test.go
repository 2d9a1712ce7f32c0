//go:build integration

package national

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// All nodes must report the same last head of a suspended province.
func TestLastHeadIsAgreed(t *testing.T) {
	w := consensustest.NewWorld()
	p := w.Provinces[consensustest.ForeignProvince]
	p.NextList(nil)
	serveHead := func(h *head.Document) string {
		answers := map[string]any{
			"/v1/node": api.NodeState{
				Province: consensustest.LocalProvince,
				Provinces: []api.ProvinceState{
					{Province: p.Code, Status: string(national.Suspended), RefusedAnchors: []api.RefusedAnchor{}},
				},
			},
			"/v1/heads": []api.HeadState{{Province: p.Code, Envelope: h.Raw}},
		}
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
		}))

		t.Cleanup(s.Close)
		return s.URL
	}

	earlier := p.NextHead(consensustest.StartTime, nil)
	last := p.NextHead(consensustest.StartTime+1, nil)
	f := &coordinator.Coordinator{Draft: coordinator.Draft{Provinces: w.National().Provinces}}
	got, err := fetchLastHead(t.Context(), f, []string{serveHead(last), serveHead(last)}, p.Code)
	if want := (national.HeadRef{Epoch: 1, Sequence: 2, Digest: last.Digest}); err != nil || *got != want {
		t.Errorf("fetchLastHead(two that agree) = %v, %v, want %v", got, err, want)
	}

	_, err = fetchLastHead(t.Context(), f, []string{serveHead(last), serveHead(earlier)}, p.Code)
	if refusal, _ := trust.AsRefusal(err); refusal == nil || refusal.Code != trust.Contradiction {
		t.Errorf("fetchLastHead(two that differ) = %v, want %s", err, trust.Contradiction)
	}
}
