//go:build integration

package scenarios_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A holder's consent is requested, granted and collected at different nodes, and its one-time code
// works at only one of three. Ten identity checks with wrong numbers block that requester at every
// node, but not another province. The used code and the block survive restarts.
func TestServicesInACluster(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{
				{Province: home, NodeCount: 3, StoreDialect: "gbt36906"},
				{Province: elsewhere},
			},
		})
		must(f.PublishAll(ctx))
		nodes := f.Clusters[0].Nodes
		otherNode := f.Clusters[1].Nodes[0]
		store := f.Stores[home]
		requesterToken := f.Requesters[home].Token
		for _, n := range append([]*nodetest.Node{otherNode}, nodes...) {
			must(f.WaitForLists(ctx, n))
		}

		person := api.IdentityCheck{Province: home, Name: "示例甲", Number: "990000199001010017", Purpose: "示例事项"}
		id, _, err := store.Issue(person.Name, person.Number)
		must(err)
		outcomeOf := func(a api.Answer, err error) string {
			if err != nil {
				return err.Error()
			}

			return cmp.Or(a.Reason, string(a.Match), string(a.Outcome))
		}

		assertOutcome := func(got, want string) {
			t.Helper()
			if got != want {
				t.Fatalf("answer = %s, want %s", got, want)
			}
		}

		q := api.Query{Operation: query.OpConsent, Identifier: id, Purpose: person.Purpose}
		assertOutcome(outcomeOf(nodes[0].Client.Query(ctx, requesterToken, q)), "answered")
		q.Consent.ID = trusttest.Must(nodes[1].Client.Consents(ctx, store.HoldersToken, "")).Consents[0].ID
		must(nodes[2].Client.DecideConsent(ctx, store.HoldersToken, q.Consent.ID, api.ConsentDecision{Granted: true}))
		q.HolderCode = trusttest.Must(nodes[0].Client.Query(ctx, requesterToken, q)).Consent.Grants[0].HolderCode
		q.Operation = query.OpCopy
		q.Consent = query.ConsentRequest{}
		results := make([]string, len(nodes))
		var group sync.WaitGroup
		for i, n := range nodes {
			group.Go(func() { results[i] = outcomeOf(n.Client.Query(ctx, requesterToken, q)) })
		}

		group.Wait()
		slices.Sort(results)
		assertOutcome(strings.Join(results, " "), "answered code-used code-used")

		for i := range 10 {
			guess := person
			guess.Number = fmt.Sprintf("E%08d", i)
			assertOutcome(outcomeOf(nodes[i%3].Client.CheckIdentity(ctx, requesterToken, guess)), "not-found")
		}

		a, err := otherNode.Client.CheckIdentity(ctx, f.Requesters[elsewhere].Token, person)
		assertOutcome(outcomeOf(a, err), "same")

		for _, n := range nodes {
			must(n.Stop())
			must(n.Start())
			must(
				nodetest.WaitFor(ctx, "the node is ready",
					func() (bool, error) { return n.CheckReady(ctx) == nil, nil }),
			)
			assertOutcome(outcomeOf(n.Client.Query(ctx, requesterToken, q)), "code-used")
			assertOutcome(outcomeOf(n.Client.CheckIdentity(ctx, requesterToken, person)), "too-many-guesses")
		}

		must(nodetest.WaitFor(ctx, "the holder sees the identity check", func() (bool, error) {
			page, err := nodes[0].Client.UsageRecords(ctx, store.HoldersToken, api.UsageRequest{Identifier: id})
			return slices.ContainsFunc(page.Uses, func(u api.UsageRecord) bool {
				return u.Query == a.ID && u.Province == elsewhere && u.Operation == "identity" && u.Outcome == "same"
			}), err
		}))
	})
}

func TestChangedRightAppliesWithoutARestart(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartReady(t, ctx, nodetest.Plan{
			EnableQueries: true,
			Clusters:      []nodetest.ClusterPlan{{Province: home, StoreDialect: "gbt36906"}},
		})
		n := f.Clusters[0].Nodes[0]
		person := api.IdentityCheck{Province: home, Name: "示例甲", Number: "990000199001010017", Purpose: "示例事项"}
		if _, _, err := f.Stores[home].Issue(person.Name, person.Number); err != nil {
			t.Fatal(err)
		}

		for _, test := range []struct{ right, want string }{{"info", "right-needed"}, {"identity", "same"}} {
			n.Config.Services.Rights[0].Operations = []string{test.right}
			if err := n.PublishSettings(); err != nil {
				t.Fatal(err)
			}

			a := trusttest.Must(n.Client.CheckIdentity(ctx, f.Requesters[home].Token, person))
			if got := cmp.Or(a.Reason, string(a.Match)); got != test.want {
				t.Errorf("with a right to %s: CheckIdentity() = %s, want %s", test.right, got, test.want)
			}
		}
	})
}
