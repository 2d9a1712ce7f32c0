//go:build integration

package nodetest_test

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/query"
)

// A node reaches a store that requires its certificate. The client reaches the node over TLCP too.
func TestStoreOverTLCP(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		ca := tlcpcerttest.NewCA(t)
		subject := tlcpcert.Subject{Name: "server", Hosts: []string{"127.0.0.1"}}
		pair := ca.Issue(t, subject)
		settings := ca.IssueAndOpen(t, subject).ServerConfig(true)
		network := memnet.New()
		store := tlcp.NewListener(must(network.Listen("127.0.0.1:0")), settings)
		front := new(http.Server)
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			Network:       network,
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{{
				Province:     home,
				StoreDialect: "gbt36906",
				Configure: func(c *config.Config) {
					proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(c.Stores[0].Address)))
					front.Handler = proxy
					proxy.Transport = &http.Transport{DialContext: network.DialContext}
					c.Stores[0].Address = "https://" + store.Addr().String()
					c.API.TLCP = new(pair)
					c.Stores[0].TLCP = new(pair)
				},
			}},
		})

		n := f.Nodes()[0]
		token := f.Requesters[home].Token
		v := visit{T: t, ctx: ctx}
		var running sync.WaitGroup
		defer running.Wait()
		defer front.Close()

		running.Go(func() { _ = front.Serve(store) })
		_, _, err := f.Stores[home].Issue(holderName, holderNumber)
		v.must(err)
		a := must(n.Client.CheckIdentity(ctx, token, api.IdentityCheck{
			Province: home,
			Name:     holderName,
			Number:   holderNumber,
			Purpose:  purpose,
		}))
		if a.Outcome != query.Answered {
			t.Errorf("the store's answer = %s %s", a.Outcome, a.Reason)
		}
	})
}
