//go:build integration

package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Guangdong's clock runs fast and Zhejiang's runs slow. Shanghai tolerates both, but Zhejiang refuses
// Guangdong's heads because they seem to come from the future. Every node of Shanghai shows that.
func TestCoordinatorSeesMissingData(t *testing.T) {
	t.Parallel()
	const shanghai, zhejiang, guangdong trust.Province = "310000", "330000", "440000"

	policy := national.DefaultPolicy()
	policy.Clocks.HeadInterval = 5
	policy.Clocks.MaxHeadAge = 40
	configure := func(c *config.Config) { c.Federation.ExchangeInterval = config.Duration(2 * time.Second) }
	plan := nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{
			{Province: shanghai, NodeCount: 3, Configure: configure},
			{Province: zhejiang, Configure: configure},
		},
		FakeProvinces: []trust.Province{guangdong},
		Policy:        policy,
	}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		var guangdongClockOffset trust.Time
		var lastSignedAt time.Time

		// waitForRow keeps Guangdong signing until observer shows a member's standing, reception and
		// level as wanted.
		waitForRow := func(observer *nodetest.Node, member trust.Province, want string) (country api.Country) {
			t.Helper()
			var got string
			err := nodetest.WaitFor(ctx, "the member's row", func() (_ bool, err error) {
				if time.Since(lastSignedAt) >= 5*time.Second {
					lastSignedAt = time.Now()
					f.SignHead(f.Provinces[guangdong], func(h *head.Head) { h.Issued += guangdongClockOffset })
				}

				if country, err = observer.Client.Country(ctx); err != nil {
					return false, err
				}

				for _, m := range country.Members {
					if m.Province == member {
						got = fmt.Sprint(m.Standing, " ", m.Receives, " ", m.Missing, " ", m.Level)
					}
				}

				return got == want, nil
			})
			if err != nil {
				t.Fatalf("row of %s at %s = %q, want %q: %v", member, observer.Name, got, want, err)
			}

			return country
		}

		observers := f.Clusters[0].Nodes
		for _, observer := range observers {
			waitForRow(observer, zhejiang, "fresh all [] ok")
		}

		slowNode := f.Clusters[1].Nodes[0]
		if err := slowNode.Stop(); err != nil {
			t.Fatal(err)
		}

		slowNode.Clock = func() time.Time { return time.Now().Add(-20 * time.Second) }
		guangdongClockOffset = 55
		if err := slowNode.Start(); err != nil {
			t.Fatal(err)
		}

		for _, observer := range observers {
			country := waitForRow(observer, zhejiang, "fresh incomplete [440000] notice")
			isNotice := func(d api.DueAction) bool {
				return d.Kind == "not-receiving" && slices.Equal(d.Members, []trust.Province{zhejiang})
			}
			if !slices.ContainsFunc(country.Due, isNotice) {
				t.Errorf("due at %s = %+v, want not-receiving for Zhejiang alone", observer.Name, country.Due)
			}
		}

		waitForRow(observers[0], shanghai, "fresh all [] ok")

		// The report is true: Guangdong is stale at Zhejiang's own node.
		waitForRow(slowNode, guangdong, "stale unknown [] urgent")

		guangdongClockOffset = 0
		for _, observer := range observers {
			waitForRow(observer, zhejiang, "fresh all [] ok")
		}
	})
}
