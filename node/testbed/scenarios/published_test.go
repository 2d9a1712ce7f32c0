package scenarios_test

import (
	"context"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestWaitPublished: a batch counts as published when the other province has it, whichever node is
// asked.
func TestWaitPublished(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 3)
		batch := func() []byte {
			signed := p.police.NextBatch(trusttest.Event(p.police.Claims().Handle, statuslog.StatusRevoked))
			return signed
		}

		for _, n := range p.Clusters[0].Nodes { // one leads, two follow
			receipt, err := n.Client.PushBatchAndWait(ctx, p.police.Token, batch())
			if err != nil {
				t.Fatalf("PushBatchAndWait at %s = %v, want a receipt", n.Name, err)
			}

			state, err := p.there.Client.Node(ctx)
			if err != nil {
				t.Fatal(err)
			}

			for _, held := range state.Provinces {
				if held.Province == home && held.Log.Size <= receipt.Position {
					t.Errorf("after PushBatchAndWait at %s the other province holds %d leaves, want more than %d",
						n.Name, held.Log.Size, receipt.Position)
				}
			}
		}
	})
}
