//go:build integration

package scenarios_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Any node of the home province shows the issuer a verdict from another province. The response
// names nodes that are down.
func TestUsesComeHome(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, threeNodes)
		claims := p.police.Claims()
		text := p.police.Encode(claims)
		assertVerdict(t, "abroad",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: text}),
			verdict.Valid, noReasons)
		assertVerdict(t, "at home",
			verifyAt(t, ctx, p.homeNode, verdict.Request{Credential: text}),
			verdict.Valid, noReasons)

		query := api.UsageRequest{Handle: hex.EncodeToString(claims.Handle[:])}
		for _, n := range p.Clusters[0].Nodes {
			var uses api.UsagePage
			err := nodetest.WaitFor(ctx, "both uses are seen at "+n.Name, func() (done bool, err error) {
				uses, err = n.Client.UsageRecords(ctx, p.police.Token, query)
				return len(uses.Uses) >= 2 && len(uses.Missing) == 0, err
			})
			if err != nil {
				t.Fatalf("%v: the last answer is %+v", err, uses)
			}

			seen := map[string]int{}
			for _, u := range uses.Uses {
				seen[string(u.Province)+" "+string(u.Result)]++
			}

			if want := map[string]int{"310000 valid": 1, "330000 valid": 1}; !maps.Equal(seen, want) {
				t.Errorf("usage records at %s = %v, want %v", n.Name, seen, want)
			}
		}

		page, err := p.homeNode.Client.UsageRecords(ctx, p.hospital.Token, query)
		if err != nil || len(page.Uses) != 0 {
			t.Errorf("another authority sees %+v, %v, want nothing", page.Uses, err)
		}

		_, err = p.otherNode.Client.UsageRecords(
			ctx,
			p.bureau.Token,
			api.UsageRequest{Province: home, Handle: query.Handle},
		)
		if err == nil {
			t.Error("the other province shows uses of a credential that is not its own")
		}

		err = postRaw(ctx, p.homeNode, "/v1/credentials/history", p.hospital.Token, "application/json",
			fmt.Appendf(nil, `{"credential":%q}`, text))
		if err != nil {
			t.Fatal(err)
		}

		err = nodetest.WaitFor(ctx, "another authority's look has a record", func() (bool, error) {
			uses, err := p.homeNode.Client.UsageRecords(ctx, p.police.Token, query)
			return slices.ContainsFunc(
				uses.Uses,
				func(u api.UsageRecord) bool { return u.Requester == p.hospital.Code },
			), err
		})
		if err != nil {
			t.Error(err)
		}

		down := p.Clusters[0].Nodes[2]
		if err := down.Stop(); err != nil {
			t.Fatal(err)
		}

		files, err := filepath.Glob(filepath.Join(filepath.Dir(down.ConfigFile), "data", "records", "*"))
		if err != nil || len(files) == 0 {
			t.Errorf("%d files of records, %v, want some", len(files), err)
		}

		for _, file := range files {
			if info, err := os.Stat(file); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s: %v, %v, want a file for its owner alone", file, info, err)
			}
		}

		var uses api.UsagePage
		err = nodetest.WaitFor(ctx, "only node-3 is missing", func() (done bool, err error) {
			// A busy one may be late.
			uses, err = p.homeNode.Client.UsageRecords(ctx, p.police.Token, query)
			return slices.Equal(uses.Missing, []string{"node-3"}), err
		})
		if err != nil {
			t.Errorf("%v: the last answer is %+v", err, uses)
		}
	})
}

// Each of three nodes answers a query. One node's backup restores all three usage records after
// every disk is lost. A node can then be removed without a gap, because its records have copies.
func TestRecordsOfQueriesSurviveARestore(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{
			EnableQueries: true,
			Clusters: []nodetest.ClusterPlan{{
				Province:     home,
				NodeCount:    3,
				StoreDialect: config.AdapterDialect,
				Configure: func(c *config.Config) {
					c.Services.Rights = []config.QueryPermission{{
						Province:   "*",
						Authority:  "*",
						Operations: []string{"info"},
						Law:        "test",
					}}
				},
			}, {Province: elsewhere}},
		})

		trusttest.Must(0, f.PublishAll(ctx))
		l := &lossScenario{t: t, f: f}
		nodes := f.Clusters[0].Nodes
		store := f.Stores[home]
		id, _, err := store.Issue("示例甲", "990000199001010017")
		trusttest.Must(0, err)
		for _, n := range nodes {
			trusttest.Must(0, f.WaitForLists(ctx, n))
			q := api.Query{Operation: query.OpInfo, Province: home, Identifier: id}
			if a, err := n.Client.Query(ctx, f.Requesters[home].Token, q); a.Reason != "purpose-needed" {
				t.Errorf("without a purpose the answer is %+v, %v, want purpose-needed", a, err)
			}

			q.Purpose = "办理居住证 " + n.Name
			l.waitFor(ctx, "an answer", func() bool {
				a, _ := n.Client.Query(ctx, f.Requesters[home].Token, q)
				return a.Outcome == query.Answered
			})
		}

		saved := l.takeBackup(ctx)
		l.destroyHomeCluster()
		l.restoreHomeCluster(saved)
		for _, n := range nodes {
			trusttest.Must(0, n.Start())
		}

		var uses api.UsagePage
		fetchRecordsOfAllNodes := func() bool {
			uses, err = nodes[0].Client.UsageRecords(ctx, store.HoldersToken, api.UsageRequest{Identifier: id})
			return err == nil && len(uses.Missing) == 0
		}

		l.waitFor(ctx, "all nodes answer", fetchRecordsOfAllNodes)
		for _, n := range nodes {
			if !slices.ContainsFunc(uses.Uses, func(u api.UsageRecord) bool {
				return u.Outcome == "answered" && u.Purpose == "办理居住证 "+n.Name
			}) {
				t.Errorf("the records are %+v, want that of %s with its purpose", uses.Uses, n.Name)
			}
		}

		if days := (uses.Since - uses.QueriesSince) / 86400; days != 1096-180 {
			t.Errorf("queries are kept %d days longer than verdicts, want three years in all", days)
		}

		operator := trusttest.Must(f.Clusters[0].Nodes[0].AddOperator("remover"))
		time.Sleep(time.Minute) // fake time: the gap of the restore is past
		change := api.MemberChange{ID: nodes[2].Config.Node}
		removedAt := trust.TimeOf(time.Now())
		l.waitFor(ctx, "the removal", func() bool {
			return nodes[0].Client.ChangeMember(ctx, operator, "remove", change) == nil
		})

		l.waitFor(ctx, "all records and no gap for the removed node", func() bool {
			return fetchRecordsOfAllNodes() &&
				!slices.ContainsFunc(uses.Gaps, func(g api.UsageGap) bool { return g.Until >= removedAt })
		})
	})
}
