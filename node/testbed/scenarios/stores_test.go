//go:build integration

package scenarios_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A localNumberAdapter gives the only licence of a store a local number.
type localNumberAdapter struct {
	adapter.Adapter
	id, number string
}

func (n *localNumberAdapter) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if r.Matter.Code == "" {
		return adapter.FindResponse{}, adapter.ErrRefused
	}

	if r.LocalNumber == n.number {
		r.Identifier = n.id
		r.LocalNumber = ""
	}

	found, err := n.Adapter.Find(ctx, r)
	for i := range found.Licences {
		found.Licences[i].LocalNumber = n.number
	}

	return found, err
}

// Another province asks for a licence by its local number, which the store's adapter maps to the
// identifier. It gets a copy and sees the revocation, and the usage record is found under both
// names.
func TestALocalNumberFromAnotherProvince(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		front := &localNumberAdapter{number: "440300202000000001"}
		network := memnet.New()
		server := network.NewUnstartedServer(adapter.Handler(
			front,
			func(string) bool { return true },
			slog.New(slog.DiscardHandler),
		))
		server.Start()
		defer server.Close()

		var backendConfig config.Store
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			Network:       network,
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{{
				Province:     home,
				StoreDialect: config.AdapterDialect,
				Configure: func(c *config.Config) {
					backendConfig = c.Stores[0]
					c.Stores = []config.Store{{
						Dialect:      config.AdapterDialect,
						Address:      server.URL,
						TokenFile:    backendConfig.TokenFile,
						LocalNumbers: true,
					}}
					c.Services.Rights = []config.QueryPermission{{
						Province:   "*",
						Authority:  "*",
						Operations: []string{"info", "copy"},
						Law:        "test",
					}}
				},
			}, {Province: elsewhere}},
		})

		must(f.PublishAll(ctx))
		homeNode := f.Nodes()[0]
		otherNode := f.Nodes()[1]
		s := f.Stores[home]
		must(f.WaitForLists(ctx, homeNode))
		must(f.WaitForLists(ctx, otherNode))
		id, _, err := s.Issue("示例甲", "990000199001010017")
		must(err)
		store := trusttest.Must(upstream.Open(backendConfig, nodetest.Protector))
		store.SetDialer(network.Dial)
		front.id = id
		front.Adapter = store

		q := api.Query{
			Operation:   query.OpCopy,
			Province:    home,
			Type:        nodetest.LicenceType,
			LocalNumber: front.number,
			Purpose:     "示例事项",
		}
		waitForAnswer := func(what string, isExpected func(api.Answer) bool) {
			t.Helper()
			var a api.Answer
			err := nodetest.WaitFor(ctx, what, func() (_ bool, err error) {
				a, err = otherNode.Client.Query(ctx, f.Requesters[elsewhere].Token, q)
				return isExpected(a), err
			})
			if err != nil {
				t.Fatalf("%v; the last answer is %s %s %s", err, a.Outcome, a.Reason, a.Status)
			}
		}

		waitForAnswer("the store demands the matter", func(a api.Answer) bool { return a.Reason == "store-refused" })
		q.Matter = query.Matter{Code: "M1"}
		q.Case = "办件 42"
		waitForAnswer("a copy arrives", func(a api.Answer) bool { return len(a.File) > 0 })

		local := identifier.LocalName(q.Type, s.Authority.Code, front.number)
		_, err = homeNode.Client.PushEvents(ctx, s.Authority.Token, api.Events{
			Authority: s.Authority.Code,
			Events:    []api.Event{{Identifier: id, Status: "revoked"}},
		})
		must(err)
		q.Operation = query.OpStatus
		waitForAnswer("the number finds the revoked licence", func(a api.Answer) bool { return a.Status == "revoked" })
		for _, name := range []string{id, local} {
			page, err := homeNode.Client.UsageRecords(ctx, s.HoldersToken, api.UsageRequest{Identifier: name})
			if !slices.ContainsFunc(page.Uses, func(u api.UsageRecord) bool {
				return u.Operation == "copy" && u.Purpose == q.Purpose && u.Matter == "M1" && u.Case == q.Case
			}) {
				t.Errorf("the usage records are %+v, %v, want the copy with its purpose, matter and case",
					page.Uses, err)
			}
		}
	})
}

// A barrierAdapter blocks calls until a given number of them are open at once.
type barrierAdapter struct {
	adapter.Adapter
	remaining atomic.Int32
	full      chan struct{}
}

func (c *barrierAdapter) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if r.Purpose == "crowd" {
		if c.remaining.Add(-1) == 0 {
			close(c.full)
		}

		select {
		case <-c.full:
		case <-ctx.Done():
			return adapter.FindResponse{}, ctx.Err()
		}
	}

	return adapter.FindResponse{Licences: []adapter.Licence{}}, nil
}

// The store responds only when 448 calls are open, which is one office's share of a node's 512. The
// test fails if any limit between a client and another province's store is lower.
func Test448QueriesReachAStoreAtOnce(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		const queryCount = 448
		store := &barrierAdapter{full: make(chan struct{})}
		store.remaining.Store(queryCount)
		network := memnet.New()
		server := network.NewUnstartedServer(adapter.Handler(
			store,
			func(string) bool { return true },
			slog.New(slog.DiscardHandler),
		))
		server.Start()
		defer server.Close()

		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			Network:       network,
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{{
				Province:     home,
				StoreDialect: config.AdapterDialect,
				Configure: func(c *config.Config) {
					c.Stores = []config.Store{{
						Dialect:   config.AdapterDialect,
						Address:   server.URL,
						TokenFile: c.Stores[0].TokenFile,
						MaxCalls:  600,
					}}
					c.Services.Rights = []config.QueryPermission{{
						Province:   "*",
						Authority:  "*",
						Operations: []string{"info"},
						Law:        "test",
					}}
				},
			}, {Province: elsewhere}},
		})

		id := trusttest.Must(identifier.NewLicence(nodetest.LicenceType, f.Stores[home].Authority.Code, "1", 1)).Text()
		isAnswered := func(purpose string) (bool, error) {
			a, err := f.Nodes()[1].Client.Query(ctx, f.Requesters[elsewhere].Token, api.Query{
				Operation:  query.OpInfo,
				Identifier: id,
				Purpose:    purpose,
			})
			return a.Outcome == query.NotFound, err
		}

		err := errors.Join(f.PublishAll(ctx), nodetest.WaitFor(ctx, "the home answers", func() (bool, error) {
			return isAnswered("alone")
		}))
		if err != nil {
			t.Fatal(err)
		}

		var group sync.WaitGroup
		var got atomic.Int32
		for range queryCount {
			group.Go(func() {
				if ok, _ := isAnswered("crowd"); ok {
					got.Add(1)
				}
			})
		}

		group.Wait()
		if got.Load() != queryCount {
			t.Errorf("%d queries reached the store and %d were answered, want %d",
				queryCount-store.remaining.Load(), got.Load(), queryCount)
		}
	})
}
