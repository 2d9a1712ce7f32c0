package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A credential issued in one province is valid in the other.
func TestTwoProvinces(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	f, err := nodetest.Start(ctx, nodetest.Plan{Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: []trusttest.Grant{{ID: "police", Types: []string{"licence"}}}},
		{Province: "330000"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
	})
	if err := f.PublishAll(ctx); err != nil {
		t.Fatal(err)
	}
	there := f.Clusters[1].Nodes[0]
	if err := f.WaitLists(ctx, there); err != nil {
		t.Fatal(err)
	}
	police := f.Provinces["310000"].Authorities[0]
	text := police.Encode(police.Claims())
	v, err := there.Client.Verify(ctx, verdict.Request{Credential: text})
	if err != nil {
		t.Fatal(err)
	}
	if v.Result != verdict.Valid {
		t.Errorf("Verify() = %s %v, want valid", v.Result, v.Reasons)
	}
}
