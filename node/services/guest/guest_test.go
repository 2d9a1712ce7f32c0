package guest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/localnet"
	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

type platform struct{}

func (platform) Ask(context.Context, ask.Question) ask.Answer {
	return ask.Answer{Outcome: ask.Answered, Match: ask.Same}
}

// A province asks a guest through a host of three nodes, which have only the guest's head key.
func TestQuestionThroughAHost(t *testing.T) {
	tier.Integration.Require(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, hall := trusttest.Must(net.Listen("tcp", "127.0.0.1:0")), []trusttest.Grant{{ID: "hall"}}
	f, err := nodetest.Start(ctx, nodetest.Plan{Dir: t.TempDir(), Questions: true, Clusters: []nodetest.ClusterPlan{
		{Province: "310000", Authorities: hall},
		{
			Province: "440000", Nodes: 3, Authorities: hall, Hosts: []nodetest.Partner{{Code: "MO", Types: []string{"vaccination"}, Algorithms: []string{"ES256"}}},
			Configure: func(c *config.Config) { c.Federation.Guests = map[string]string{"MO": "http://" + l.Addr().String()} },
		},
	}})
	check(err)
	defer f.Close()
	check(f.PublishAll(ctx))
	check(localnet.Parallel(f.Nodes(), func(n *localnet.Node) error { return f.WaitLists(ctx, n) }))
	asker, host, own := f.Clusters[0], f.Clusters[1], f.Provinces["MO"]
	cfg := Config{
		Own: "MO", Askers: []trust.Province{"310000", "440000"}, National: f.National(), Node: host.Nodes[0].Client,
		Sealer: ask.NewSealer("MO", own.OperatorKey(), own.EncryptionKey()), Platform: platform{}, Logger: slog.New(slog.DiscardHandler),
	}
	serving, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- Run(serving, l, cfg) }()
	expect := func(from *localnet.Cluster, want ask.Outcome) {
		t.Helper()
		check(localnet.Retry(ctx, string(want), 20*time.Second, func(ctx context.Context) error {
			a, err := from.Nodes[0].Client.CheckIdentity(ctx, f.Provinces[from.Province].Authorities[0].Token,
				api.IdentityCheck{Province: "MO", Name: "示例甲", Number: "990000199001010017", Purpose: "示例事项"})
			if err == nil && a.Outcome != want {
				err = fmt.Errorf("got %s %s", a.Outcome, a.Reason)
			}
			return err
		}))
	}
	expect(asker, ask.Answered)
	expect(host, ask.Answered)

	elsewhere := &gateway{Config: cfg}
	elsewhere.National = f.NextNational(nil)
	if r, ok := trust.AsRefusal(elsewhere.refresh(ctx)); !ok || r.Code != trust.NotPinned {
		t.Errorf("a pack without the trusted national list: %v, want not-pinned", r)
	}

	check(host.Nodes[0].Stop())
	check(host.Nodes[1].Stop())
	expect(asker, ask.Answered)
	stop()
	check(<-ended)
	expect(asker, ask.TryLater)
}

func TestGatewayRefuses(t *testing.T) {
	g := &gateway{Config: Config{Askers: []trust.Province{"310000"}, Platform: platform{}}, started: 100}
	for want, q := range map[ask.Outcome]ask.Question{
		ask.Answered: {From: "310000", Time: 100}, ask.TryLater: {From: "310000", Time: 99}, ask.NotAllowed: {From: "440000", Time: 100},
	} {
		if got := g.Ask(t.Context(), q).Outcome; got != want {
			t.Errorf("question from %s at %d: %s, want %s", q.From, q.Time, got, want)
		}
	}
}

func TestHostCannotRestoreAnOldList(t *testing.T) {
	held := func(session, number uint64) *list.Held {
		return &list.Held{Summary: list.Summary{Session: session, Number: number}}
	}
	var g gateway
	for i, step := range []struct {
		list *list.Held
		ok   bool
	}{{held(1, 2), true}, {held(1, 1), false}, {nil, true}, {held(1, 1), false}, {held(1, 2), true}, {held(2, 1), true}} {
		if err := g.advance(&registry.View{Provinces: map[trust.Province]*registry.Province{"310000": {List: step.list}}}); (err == nil) != step.ok {
			t.Errorf("step %d: advance = %v, want success %v", i, err, step.ok)
		}
	}
}
