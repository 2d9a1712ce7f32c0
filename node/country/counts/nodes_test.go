package counts_test

import (
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The three nodes of 浙江 verify known traffic from 上海, and one of them restarts. Next day every node shows the same signed counts of both sides.
func TestVerifierAndHomeAgree(t *testing.T) {
	tier.Integration.Require(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := trusttest.Must(nodetest.New(nodetest.Plan{Dir: t.TempDir(), Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: []trusttest.Grant{{ID: "police", Types: []string{"licence"}}}}, {Province: "330000", Nodes: 3},
	}}))
	defer f.Close()
	var ahead atomic.Int64
	tokens := map[*nodetest.Node]string{}
	for _, n := range f.Nodes() {
		tokens[n] = trusttest.Must(access.AddOperatorToken(n.Config.API.Tokens, n.Name))
		n.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	}
	check(f.Start())
	check(f.PublishNational(ctx))
	check(f.PublishAll(ctx))
	police, home, verifiers := f.Provinces["310000"].Authorities[0], f.Clusters[0].Nodes[0], f.Clusters[1].Nodes
	good, revoked := police.Claims(), police.Claims()
	trusttest.Must(home.Client.PushPublished(ctx, police.Token, police.NextBatch(trusttest.Event(revoked.Handle, statuslog.StatusRevoked))))
	for _, n := range verifiers {
		check(nodetest.Until(ctx, "the revocation", func() (bool, error) {
			state, err := n.Client.Node(ctx)
			return err == nil && len(state.Provinces) > 0 && state.Provinces[0].Log.Size > 0, nil
		}))
	}
	for i := range 42 {
		claims := good
		if i < 12 {
			claims = revoked
		}
		trusttest.Must(verifiers[i%3].Client.Verify(ctx, verdict.Request{Credential: police.Encode(claims)}))
	}
	check(nodetest.Until(ctx, "the records of use", func() (bool, error) {
		a, errA := home.Client.Uses(ctx, police.Token, api.UsesRequest{Handle: hex.EncodeToString(good.Handle[:])})
		b, errB := home.Client.Uses(ctx, police.Token, api.UsesRequest{Handle: hex.EncodeToString(revoked.Handle[:])})
		return len(a.Uses)+len(b.Uses) == 42, errors.Join(errA, errB)
	}))
	check(verifiers[0].Stop())
	check(verifiers[0].Start())
	check(nodetest.WaitReady(ctx, verifiers[0]))
	ahead.Store(int64(27 * time.Hour))

	want := api.Tally{Checks: 42, Valid: 30, Failed: 12, Invalid: 12}
	for _, n := range f.Nodes() {
		var got api.Counts
		err := nodetest.Until(ctx, "both reports", func() (_ bool, err error) {
			got, err = n.Client.Counts(ctx, tokens[n], client.Period{Days: 2})
			return err == nil && len(got.Members[1].Cells) == 1 && got.Members[1].Cells[0].Compared != nil, err
		})
		if err != nil {
			t.Fatalf("%s: %v, with %+v", n.Name, err, got)
		}
		if cell := got.Members[1].Cells[0]; !reflect.DeepEqual([]api.Tally{cell.Tally, cell.Compared.Sent, cell.Compared.Received}, []api.Tally{want, want, want}) {
			t.Errorf("%s: got %+v and %+v, want %+v on both sides", n.Name, cell.Tally, cell.Compared, want)
		}
	}
	if _, err := home.Client.Counts(ctx, police.Token, client.Period{}); err == nil {
		t.Error("an authority's token reads the counts")
	}
}
