//go:build integration

package scenarios_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
		p := startPair(t, ctx, 3)
		claims := p.police.Claims()
		text := issue(t, p.police, claims)
		wants(t, "abroad", judge(t, ctx, p.there, verdict.Request{Credential: text}), verdict.Valid, "")
		wants(t, "at home", judge(t, ctx, p.here, verdict.Request{Credential: text}), verdict.Valid, "")

		query := api.UsageRequest{Handle: hex.EncodeToString(claims.Handle[:])}
		for _, n := range p.Clusters[0].Nodes {
			var uses api.UsagePage
			err := nodetest.WaitUntil(ctx, "both uses are seen at "+n.Name, func() (done bool, err error) {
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

			if len(uses.Uses) != 2 || seen["310000 valid"] != 1 || seen["330000 valid"] != 1 {
				t.Errorf("%s shows %+v, want one use in each province", n.Name, uses.Uses)
			}
		}

		if uses, err := p.here.Client.UsageRecords(ctx, p.hospital.Token, query); err != nil || len(uses.Uses) != 0 {
			t.Errorf("another authority sees %+v, %v, want nothing", uses.Uses, err)
		}

		_, err := p.there.Client.UsageRecords(
			ctx,
			p.bureau.Token,
			api.UsageRequest{Province: home, Handle: query.Handle},
		)
		if err == nil {
			t.Error("the other province shows uses of a credential that is not its own")
		}

		err = post(ctx, p.here, "/v1/credentials/history", p.hospital.Token, "application/json",
			fmt.Appendf(nil, `{"credential":%q}`, text))
		if err != nil {
			t.Fatal(err)
		}

		err = nodetest.WaitUntil(ctx, "another authority's look has a record", func() (bool, error) {
			uses, err := p.here.Client.UsageRecords(ctx, p.police.Token, query)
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
		err = nodetest.WaitUntil(ctx, "only node-3 is missing", func() (done bool, err error) {
			// A busy one may be late.
			uses, err = p.here.Client.UsageRecords(ctx, p.police.Token, query)
			return slices.Equal(uses.Missing, []string{"node-3"}), err
		})
		if err != nil {
			t.Errorf("%v: the last answer is %+v", err, uses)
		}
	})
}

// Each node gives out fields once. One node's backup brings all three records back after the loss
// of every disk. The removal of a node then says that it would lose records, and leaves a gap if
// the operator accepts that.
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
		l := &loss{t: t, f: f}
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
			l.until(ctx, "an answer", func() bool {
				a, _ := n.Client.Query(ctx, f.Requesters[home].Token, q)
				return a.Outcome == query.Answered
			})
		}

		saved := l.backup(ctx)
		l.loseAll()
		l.restore(saved)
		for _, n := range nodes {
			trusttest.Must(0, n.Start())
		}

		var uses api.UsagePage
		find := func() bool {
			uses, err = nodes[0].Client.UsageRecords(ctx, store.HoldersToken, api.UsageRequest{Identifier: id})
			return err == nil && len(uses.Missing) == 0
		}

		l.until(ctx, "all nodes answer", find)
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
		removed := trust.TimeOf(time.Now())
		if err := nodes[0].Client.ChangeMember(ctx, operator, "remove", change); err == nil ||
			!strings.Contains(err.Error(), "--lose-records") {
			t.Fatalf("removal = %v, want a refusal that names the flag", err)
		}

		change.LoseRecords = true
		l.until(ctx, "the removal", func() bool {
			return nodes[0].Client.ChangeMember(ctx, operator, "remove", change) == nil
		})

		l.until(ctx, "a gap for the removed node", func() bool {
			return find() &&
				slices.ContainsFunc(uses.Gaps, func(g api.UsageGap) bool {
					return g.Cause == "lost" && g.Until >= removed
				})
		})
	})
}
