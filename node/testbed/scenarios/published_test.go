package scenarios_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// At any node, PushBatchAndWait returns only after the other province has the batch.
func TestWaitPublished(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, threeNodes)
		nextBatch := func() []byte {
			return p.police.NextBatch(trusttest.Event(p.police.Claims().Handle, statuslog.StatusRevoked))
		}

		for _, n := range p.Clusters[0].Nodes { // one leads, two follow
			receipt, err := n.Client.PushBatchAndWait(ctx, p.police.Token, nextBatch())
			if err != nil {
				t.Fatalf("PushBatchAndWait at %s = %v, want a receipt", n.Name, err)
			}

			state, err := p.otherNode.Client.Node(ctx)
			if err != nil {
				t.Fatal(err)
			}

			for _, province := range state.Provinces {
				if province.Province == home && province.Log.Size <= receipt.Position {
					t.Errorf("after PushBatchAndWait at %s the other province holds %d leaves, want more than %d",
						n.Name, province.Log.Size, receipt.Position)
				}
			}
		}
	})
}
