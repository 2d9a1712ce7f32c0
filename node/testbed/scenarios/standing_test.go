//go:build integration

package scenarios_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A peer refuses heads for an invented reason. The leader and the followers report it while it
// lasts, repeat none of its advice, and keep their verdicts.
func TestRefusedHeadIsAProblemAtEveryNode(t *testing.T) {
	t.Parallel()
	authorities := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}}
	plan := nodetest.Plan{
		Clusters:      []nodetest.ClusterPlan{{Province: home, NodeCount: 3, Authorities: authorities}},
		FakeProvinces: []trust.Province{"440000"},
	}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		police := f.Provinces[home].Authorities[0]
		for _, refusal := range []error{trust.Refuse(trust.Equivocation, "run hutong backup restore"), nil} {
			f.RefuseHeads(refusal)
			if err := f.Publish(ctx, f.Provinces[home].DraftList()); err != nil {
				t.Fatal(err)
			}

			for _, n := range f.Clusters[0].Nodes {
				waitForRefusalReport(t, ctx, n, refusal != nil)

				v, err := n.Client.Verify(ctx, verdict.Request{Credential: police.Encode(police.Claims())})
				if err != nil || v.Result != verdict.Valid {
					t.Errorf("Verify() = %v, %v, want valid", v, err)
				}
			}
		}
	})
}

func waitForRefusalReport(t *testing.T, ctx context.Context, n *nodetest.Node, want bool) {
	t.Helper()
	err := nodetest.WaitFor(ctx, "the metric follows the refusal", func() (bool, error) {
		metrics, err := n.Client.FetchRaw(ctx, "/metrics")
		return bytes.Contains(metrics, []byte("\nhutong_standing_problems 1")) == want, err
	})
	if err != nil {
		t.Fatal(err)
	}

	findings := runDoctor(ctx, n).Findings
	refused := slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Check == "head-refused" })
	destructive := slices.ContainsFunc(findings, func(f doctor.Finding) bool {
		return strings.Contains(f.Symptom+f.Remedy, "backup restore")
	})
	if refused != want {
		t.Errorf("findings = %v, want head-refused: %v", findings, want)
	}

	if destructive {
		t.Errorf("findings = %v, want no advice to restore a backup", findings)
	}
}
