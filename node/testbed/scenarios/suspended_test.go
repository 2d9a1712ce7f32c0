package scenarios_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A national list that suspends the home province is published only in the other province. The
// metrics of every node must show the province as not admitted, and only its own nodes report being
// suspended.
func TestSuspendedProvinceRaisesItsAlert(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvincesWith(t, ctx, nodetest.ClusterPlan{NodeCount: 3})
		list := p.NextNational(func(l *national.List) {
			e := &l.Provinces[0]
			e.History = append(e.History, national.Period{Status: e.Status, Since: e.Since})
			e.Status = national.Suspended
			e.Since = l.Issued
			e.Reason = "audit"
		})

		if err := p.Clusters[1].PublishNational(ctx, list.Raw); err != nil {
			t.Fatal(err)
		}

		if err := p.WaitForNational(ctx, list.Sequence); err != nil {
			t.Fatal(err)
		}

		for _, c := range p.Clusters {
			for _, n := range c.Nodes {
				metrics, err := n.Client.FetchRaw(ctx, "/metrics")
				excluded := bytes.Contains(metrics, fmt.Appendf(nil, `hutong_province_admitted{province="%s"} 0`, home))
				reportsSuspension := bytes.Contains(
					metrics,
					[]byte(`hutong_suspended_timestamp_seconds{reason="audit",status="suspended"}`),
				)
				if err != nil {
					t.Fatalf("metrics of %s: %v", n.Name, err)
				}

				if !excluded {
					t.Errorf("metrics of %s: %s is not reported as excluded", n.Name, home)
				}

				if reportsSuspension != (c.Province == home) {
					t.Errorf("metrics of %s: reports its own suspension = %v, want %v", n.Name, reportsSuspension, c.Province == home)
				}
			}
		}
	})
}
