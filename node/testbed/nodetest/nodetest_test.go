package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A credential issued in one province is valid in the other, and so is one of a stand-in.
func TestTwoProvinces(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	f, err := nodetest.Start(ctx, nodetest.Plan{Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: []trusttest.Grant{{ID: "police", Types: []string{"licence"}}}},
		{Province: "330000"},
	}, StandIns: []trust.Province{"440000"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})
	f.Provinces["440000"].AddAuthority(trusttest.Grant{ID: "police", Types: []string{"licence"}})
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}
	there := f.Clusters[1].Nodes[0]
	if err := f.WaitLists(ctx, there); err != nil {
		t.Fatal(err)
	}
	for _, code := range []trust.Province{"310000", "440000"} {
		police := f.Provinces[code].Authorities[0]
		v, err := there.Client.Verify(ctx, verdict.Request{Credential: police.Encode(police.Claims())})
		if err != nil {
			t.Fatal(err)
		}
		if v.Result != verdict.Valid {
			t.Errorf("Verify() of %s = %s %v, want valid", code, v.Result, v.Reasons)
		}
	}
}
