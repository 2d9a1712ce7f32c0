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

// A load pushes loadPerSecond events nationwide, spread evenly over time and provinces.
type load struct {
	writer  writer
	encoded atomic.Int64 // bytes of the acknowledged leaves
}

// during applies the load while fn runs. A failed push cancels fn's context.
func (l *load) during(ctx context.Context, f *nodetest.Federation, fn func(context.Context) error) error {
	const gap = time.Second * loadBatch / loadPerSecond // between two batches nationwide
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range f.Clusters {
		group.Go(func() error {
			_ = delay.Sleep(ctx, gap*time.Duration(i)) // push checks ctx
			return l.push(
				ctx,
				c.Nodes[0],
				f.Provinces[c.Province].Authorities[loadingIssuer],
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

// push sends one batch per interval until ctx is done.
func (l *load) push(ctx context.Context, n *localnet.Node, a *trusttest.Authority, interval time.Duration) error {
	for tick := time.Tick(interval); ; {
		signed := a.NextBatch(revocations(l.writer.reserve(loadBatch), loadBatch)...)
		r, err := pushBatch(ctx, n.Client, a, signed)
		if ctx.Err() != nil {
			return nil
		}

		if err != nil {
			return err
		}

		l.writer.events.Add(loadBatch)
		l.encoded.Add(int64(len(statuslog.Leaf{Position: r.Position, Recorded: r.Recorded, RawBatch: signed}.Marshal())))
		select {
		case <-tick:
		case <-ctx.Done():
			return nil
		}
	}
}

func (l *load) events() float64 { return float64(l.writer.events.Load()) }
