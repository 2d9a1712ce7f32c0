package scenarios_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A credential issued in one province is valid in the other, and so is one of a fake province.
func TestTwoProvinces(t *testing.T) {
	t.Parallel()
	police := trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}}
	plan := nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{
			{Province: "310000", Authorities: []trusttest.AuthorityConfig{police}},
			{Province: "330000"},
		},
		FakeProvinces: []trust.Province{"440000"},
	}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		f.Provinces["440000"].AddAuthority(police)
		if err := f.Publish(ctx, f.Provinces["440000"].DraftList()); err != nil {
			t.Fatal(err)
		}

		otherNode := f.Clusters[1].Nodes[0]
		if err := f.WaitForLists(ctx, otherNode); err != nil {
			t.Fatal(err)
		}

		for _, code := range []trust.Province{"310000", "440000"} {
			police := f.Provinces[code].Authorities[0]
			v, err := otherNode.Client.Verify(ctx, verdict.Request{Credential: police.Encode(police.Claims())})
			if err != nil {
				t.Fatal(err)
			}

			if v.Result != verdict.Valid {
				t.Errorf("Verify() of %s = %s %v, want valid", code, v.Result, v.Reasons)
			}
		}
	})
}
