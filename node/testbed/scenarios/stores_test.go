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

// A numbering adapter gives the one licence of a store a local number.
type numbering struct {
	adapter.Adapter
	id, number string
}

func (n *numbering) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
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

func TestALocalNumberFromAnotherProvince(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		front := &numbering{number: "440300202000000001"}
		network := memnet.New()
		server := network.NewUnstartedServer(adapter.Handler(
			front,
			func(string) bool { return true },
			slog.New(slog.DiscardHandler),
		))
		server.Start()
		defer server.Close()

		var behind config.Store
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			Network:       network,
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{{
				Province:     home,
				StoreDialect: config.AdapterDialect,
				Configure: func(c *config.Config) {
					behind = c.Stores[0]
					c.Stores = []config.Store{{
						Dialect:      config.AdapterDialect,
						Address:      server.URL,
						TokenFile:    behind.TokenFile,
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

		check(f.PublishAll(ctx))
		own := f.Nodes()[0]
		abroad := f.Nodes()[1]
		s := f.Stores[home]
		check(f.WaitForLists(ctx, own))
		check(f.WaitForLists(ctx, abroad))
		id, _, err := s.Issue("示例甲", "990000199001010017")
		check(err)
		store := trusttest.Must(upstream.Open(behind, nodetest.Protector))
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
		until := func(what string, holds func(api.Answer) bool) {
			t.Helper()
			var a api.Answer
			err := nodetest.WaitUntil(ctx, what, func() (_ bool, err error) {
				a, err = abroad.Client.Query(ctx, f.Requesters[elsewhere].Token, q)
				return holds(a), err
			})
			if err != nil {
				t.Fatalf("%v; the last answer is %s %s %s", err, a.Outcome, a.Reason, a.Status)
			}
		}

		until("the store demands the matter", func(a api.Answer) bool { return a.Reason == "store-refused" })
		q.Matter = query.Matter{Code: "M1"}
		q.Case = "办件 42"
		until("a copy arrives", func(a api.Answer) bool { return len(a.File) > 0 })

		local := identifier.LocalName(q.Type, s.Authority.Code, front.number)
		_, err = own.Client.PushEvents(ctx, s.Authority.Token, api.Events{
			Authority: s.Authority.Code,
			Events:    []api.Event{{Identifier: id, Status: "revoked"}},
		})
		check(err)
		q.Operation = query.OpStatus
		until("the number finds the revoked licence", func(a api.Answer) bool { return a.Status == "revoked" })
		for _, name := range []string{id, local} {
			page, err := own.Client.UsageRecords(ctx, s.HoldersToken, api.UsageRequest{Identifier: name})
			if !slices.ContainsFunc(page.Uses, func(u api.UsageRecord) bool {
				return u.Operation == "copy" && u.Purpose == q.Purpose && u.Matter == "M1" && u.Case == q.Case
			}) {
				t.Errorf("the usage records are %+v, %v, want the copy with its purpose, matter and case",
					page.Uses, err)
			}
		}
	})
}

// A crowded adapter answers nobody until a number of calls are open at once.
type crowded struct {
	adapter.Adapter
	missing atomic.Int32
	full    chan struct{}
}

func (c *crowded) Find(ctx context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if r.Purpose == "crowd" {
		if c.missing.Add(-1) == 0 {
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

// No bound between a client in one province and the store of another is lower than the relay's.
func Test512QueriesReachAStoreAtOnce(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		const open = 512
		store := &crowded{full: make(chan struct{})}
		store.missing.Store(open)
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
		answered := func(purpose string) (bool, error) {
			a, err := f.Nodes()[1].Client.Query(ctx, f.Requesters[elsewhere].Token, api.Query{
				Operation:  query.OpInfo,
				Identifier: id,
				Purpose:    purpose,
			})
			return a.Outcome == query.NotFound, err
		}

		err := errors.Join(f.PublishAll(ctx), nodetest.WaitUntil(ctx, "the home answers", func() (bool, error) {
			return answered("alone")
		}))
		if err != nil {
			t.Fatal(err)
		}

		var group sync.WaitGroup
		var got atomic.Int32
		for range open {
			group.Go(func() {
				if ok, _ := answered("crowd"); ok {
					got.Add(1)
				}
			})
		}

		group.Wait()
		if got.Load() != open {
			t.Errorf("%d queries reached the store and %d were answered, want %d",
				open-store.missing.Load(), got.Load(), open)
		}
	})
}
