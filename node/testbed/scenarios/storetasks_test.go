//go:build integration

package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A province of three nodes has a GB/T 36906 store, and a second store whose token is missing. The
// first store keeps working. An office is refused at two nodes, and the third node lists one task
// that names it.
func TestOperatorSeesFailingStoreAndLimitedOffices(t *testing.T) {
	t.Parallel()
	const number = "990000199001010017"

	plan := nodetest.Plan{EnableQueries: true, Clusters: []nodetest.ClusterPlan{{
		Province:     home,
		NodeCount:    3,
		StoreDialect: "gbt36906",
		Configure: func(c *config.Config) {
			c.Stores[0].Types = []string{nodetest.LicenceType}
			c.Stores = append(c.Stores[:1:1], config.Store{
				Name:    "housing",
				Dialect: config.AdapterDialect,
				Address: "http://127.0.0.1:1",
			})
			c.Services.MissesPerRequester = 1
		},
	}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		nodes := f.Clusters[0].Nodes
		office := f.Requesters[home]
		operatorToken := trusttest.Must(nodes[0].AddOperator("engineer"))
		_, _, err := f.Stores[home].Issue("示例甲", number)
		trusttest.Must(0, err)

		wrongName := api.IdentityCheck{Province: home, Name: "示例乙", Number: number, Purpose: "示例事项"}
		for i, want := range []query.Outcome{query.Answered, query.Limited, query.Limited} {
			time.Sleep(time.Second) // for the miss to reach every node
			if a := trusttest.Must(nodes[i].Client.CheckIdentity(ctx, office.Token, wrongName)); a.Outcome != want {
				t.Fatalf("check at node %d: answer = %s %s, want %s", i, a.Outcome, a.Reason, want)
			}
		}

		titlesByKind := map[string][]string{}
		for _, task := range trusttest.Must(nodes[0].Client.Tasks(ctx, operatorToken)).Tasks {
			titlesByKind[task.Kind] = append(titlesByKind[task.Kind], task.Title.ZH)
		}

		for kind, want := range map[string]string{"store": "证照库 housing 已停用", "offices-limited": office.Code} {
			if titles := titlesByKind[kind]; len(titles) != 1 || strings.Count(titles[0], want) != 1 {
				t.Errorf("tasks of the kind %s = %q, want one that names %s once", kind, titles, want)
			}
		}

		anonymousFindings := fmt.Sprint(runDoctor(ctx, nodes[1]).Findings)
		if !strings.Contains(anonymousFindings, "housing") || strings.Contains(anonymousFindings, office.Code) {
			t.Errorf("doctor's findings = %s, want the store but not the office", anonymousFindings)
		}
	})
}
