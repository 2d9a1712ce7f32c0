package node_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func (w *world) awaitAddresses(n *nodetest.Node, self api.Responder, want ...api.Address) {
	w.t.Helper()
	w.must(localnet.Retry(w.ctx, "the address list of "+n.Name, localnet.Timeout, func(ctx context.Context) error {
		list, err := n.Client.Addresses(ctx)
		if err == nil && (list.Self != self || !slices.Equal(list.Addresses, want)) {
			err = fmt.Errorf("got %+v, want %+v and %+v", list, self, want)
		}
		return err
	}, n))
}

func TestAddressList(t *testing.T) {
	t.Parallel()
	nodetest.Bubble(t, func(t *testing.T, ctx context.Context) {
		w := newWorld(t, ctx)
		var ahead atomic.Int64
		want := []api.Address{{Name: w.node.Config.Node, URL: w.node.Client.Base(), Region: "310000"}}
		m := w.mirror("pudong", func(m *nodetest.Node) {
			m.Config.API.Region = "310115"
			m.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			want = append(want, api.Address{Name: "pudong", URL: "http://" + m.Config.API.Listen, Mirror: true, Region: "310115"})
			trusttest.Must(access.AddMirrorToken(w.node.Config.API.Tokens, access.Principal{Name: "pudong", Region: "310115", Address: want[1].URL}))
			trusttest.Must(access.AddMirrorToken(w.node.Config.API.Tokens, access.Principal{Name: "unlisted", Region: "310101"}))
			w.awaitAddresses(w.node, api.Responder{Region: "310000", Fresh: true}, want...)
		}, w.node.Client.Base())
		w.awaitAddresses(m, api.Responder{Mirror: true, Region: "310115", Fresh: true}, want...)

		c := trusttest.Must(client.New(w.node.Client.Base(), client.Config{HTTP: w.HTTP, Discover: []string{"127.0.0.1"}}))
		defer c.Close()
		code, _ := w.police.Issue()
		for _, after := range []func() error{w.node.Stop, m.Stop} {
			if v, err := c.Verify(w.ctx, verdict.Request{Credential: code}); err != nil || v.Result != verdict.Valid {
				t.Fatalf("Verify() = %+v, %v, want valid from the node and then from the mirror that it named", v, err)
			}
			w.must(after())
		}

		w.must(m.Start())
		w.awaitAddresses(m, api.Responder{Mirror: true, Region: "310115"}, want...)
		ahead.Store(int64(day + time.Minute))
		w.awaitAddresses(m, api.Responder{Mirror: true, Region: "310115"})
	})
}
