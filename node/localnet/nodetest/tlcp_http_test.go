package nodetest_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/channel/tlcpcert"
	"github.com/hutong-project/hutong/node/channel/tlcpcert/tlcpcerttest"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/node/services/guest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A node reaches a store and a guest's gateway that require its certificates. The gateway reaches the node over TLCP too.
func TestStoreAndGuestOverTLCP(t *testing.T) {
	tier.Integration.Require(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca, subject := tlcpcerttest.New(t), tlcpcert.Subject{Name: "server", Hosts: []string{"127.0.0.1"}}
	pair, settings := ca.Issue(t, subject), ca.Open(t, subject).ServerConfig(true)
	listen := func() net.Listener { return tlcp.NewListener(must(net.Listen("tcp", "127.0.0.1:0")), settings) }
	gateway, store, front := listen(), listen(), new(http.Server)
	f := must(nodetest.Start(ctx, nodetest.Plan{Dir: t.TempDir(), Questions: true, Clusters: []nodetest.ClusterPlan{{
		Province: home, Store: "gbt36906", Hosts: []nodetest.Partner{{Code: hosted, Types: []string{nodetest.LicenceType}, Algorithms: []string{"SM2"}}},
		Configure: func(c *config.Config) {
			front.Handler = httputil.NewSingleHostReverseProxy(must(url.Parse(c.Stores[0].Address)))
			c.Stores[0].Address = "https://" + store.Addr().String()
			c.Federation.Guests = map[string]string{string(hosted): "https://" + gateway.Addr().String()}
			c.API.TLCP, c.Stores[0].TLCP, c.Federation.GuestTLCP = new(pair), new(pair), new(pair)
		},
	}}}))
	defer f.Close()
	n, p, token, v := f.Nodes()[0], f.Provinces[hosted], f.Askers[home].Token, visit{T: t, ctx: ctx}
	v.must(f.PublishAll(ctx))
	v.must(f.WaitLists(ctx, n))
	var running sync.WaitGroup
	defer running.Wait()
	defer front.Close()
	defer cancel()
	running.Go(func() { _ = front.Serve(store) })
	running.Go(func() {
		_ = guest.Run(ctx, gateway, guest.Config{
			Own: hosted, Askers: []trust.Province{home}, National: f.National(), Sealer: ask.NewSealer(hosted, p.OperatorKey(), p.EncryptionKey()),
			Node: n.Client, Platform: echo{}, Logger: slog.New(slog.DiscardHandler),
		})
	})
	_, _, err := f.Stores[home].Issue(name, number)
	v.must(err)
	if a := must(n.Client.CheckIdentity(ctx, token, api.IdentityCheck{Province: home, Name: name, Number: number, Purpose: purpose})); a.Outcome != ask.Answered {
		t.Errorf("the store's answer = %s %s", a.Outcome, a.Reason)
	}
	q := api.Question{Operation: ask.Search, Province: hosted, Type: nodetest.LicenceType, Holder: ask.Holder{Name: name, Number: number}, Purpose: purpose}
	v.until("the guest's answer", func() bool { return len(must(n.Client.Ask(ctx, token, q)).Found) == 1 })
}
