package bench

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A steadyLoad pushes loadEventsPerSecond events nationwide, spread evenly over time and provinces.
type steadyLoad struct {
	writer       writer
	encodedBytes atomic.Int64 // total size of the acknowledged leaves
}

// runDuring applies the load while fn runs. A failed push cancels fn's context.
func (l *steadyLoad) runDuring(ctx context.Context, f *nodetest.Federation, fn func(context.Context) error) error {
	const gap = time.Second * loadBatchSize / loadEventsPerSecond // between two batches nationwide
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range f.Clusters {
		group.Go(func() error {
			_ = delay.Sleep(ctx, gap*time.Duration(i)) // pushBatches checks ctx
			return l.pushBatches(
				ctx,
				c.Nodes[0],
				f.Provinces[c.Province].Authorities[loadIssuerIndex],
				gap*time.Duration(len(f.Clusters)),
			)
		})
	}

	err := fn(ctx)
	cancel()
	if groupErr := group.Wait(); groupErr != nil {
		return groupErr
	}

	return err
}

// pushBatches sends one batch per interval until ctx is done.
func (l *steadyLoad) pushBatches(
	ctx context.Context,
	n *localnet.Node,
	authority *trusttest.Authority,
	interval time.Duration,
) error {
	for tick := time.Tick(interval); ; {
		signedBatch := authority.NextBatch(newRevocations(l.writer.reserveHandles(loadBatchSize), loadBatchSize)...)
		receipt, err := pushBatch(ctx, n.Client, authority, signedBatch)
		if ctx.Err() != nil {
			return nil
		}

		if err != nil {
			return err
		}

		l.writer.ackedEvents.Add(loadBatchSize)
		l.encodedBytes.Add(
			int64(
				len(
					statuslog.Leaf{
						Position: receipt.Position,
						Recorded: receipt.Recorded,
						RawBatch: signedBatch,
					}.Marshal(),
				),
			),
		)
		select {
		case <-tick:
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *steadyLoad) eventCount() float64 { return float64(l.writer.ackedEvents.Load()) }
