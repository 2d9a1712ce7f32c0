package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A client that knows one node discovers the others, and writes through them when that node has
// stopped.
func TestWriteFailsOverToADiscoveredNode(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		authorities := []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}, Operated: true}}
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			Clusters: []nodetest.ClusterPlan{{Province: home, NodeCount: 3, Authorities: authorities}},
		})
		seed := f.Nodes()[0]
		police := f.Provinces[home].Authorities[0]
		var want []api.Address
		for _, n := range f.Nodes() {
			want = append(want, api.Address{Name: n.Config.Node, URL: n.Client.BaseURL(), Region: string(home)})
		}

		must(localnet.Retry(ctx, "the address list", localnet.Timeout, func(ctx context.Context) error {
			if list, err := seed.Client.Addresses(ctx); err != nil || !slices.Equal(list.Addresses, want) {
				return fmt.Errorf("got %+v, %v, want %+v", list, err, want)
			}

			return nil
		}))

		c := trusttest.Must(client.New(seed.Client.BaseURL(), client.Config{
			HTTP:               f.HTTP,
			DiscoveryAllowlist: []string{"127.0.0.1"},
		}))
		defer c.Close()

		token := police.Token
		events := api.Events{
			Authority: police.Code,
			Events:    []api.Event{{Handle: fmt.Sprintf("%032x", 1), Status: "revoked"}},
		}
		first, err := c.PushEventsOnce(ctx, token, "key", events)
		must(err)
		must(seed.Stop())
		if again, err := c.PushEventsOnce(ctx, token, "key", events); err != nil || again.Position != first.Position {
			t.Errorf("PushEventsOnce(without the seed) = %+v, %v, want position %d", again, err, first.Position)
		}
	})
}
