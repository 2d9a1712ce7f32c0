package bench

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/nodetest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A load is what every province's loading authority pushes, in batches, evenly spread over time and provinces.
type load struct {
	ctx              context.Context // ends with the load
	cancel           context.CancelFunc
	group            *errgroup.Group
	batches, encoded atomic.Int64 // acknowledged; bytes of their leaves
	handles          atomic.Uint64
}

// startLoad has the provinces push until stop is called or a push fails, which ends ctx.
func startLoad(ctx context.Context, f *nodetest.Federation) *load {
	l := &load{}
	ctx, l.cancel = context.WithCancel(ctx)
	l.group, l.ctx = errgroup.WithContext(ctx)
	every := time.Duration(float64(time.Second) * loadBatch / loadPerSecond * float64(len(f.Clusters)))
	for i, c := range f.Clusters {
		a := f.Jurisdiction(c.Province).Authorities[loadingIssuer]
		l.group.Go(func() error {
			return l.push(c, a, every*time.Duration(i)/time.Duration(len(f.Clusters)), every)
		})
	}
	return l
}

// stop ends the load and returns why it ended before.
func (l *load) stop() error {
	l.cancel()
	return l.group.Wait()
}

// push pushes one batch after the first wait, and one every so often after that.
func (l *load) push(c *nodetest.Cluster, a *nodetest.Authority, first, every time.Duration) error {
	wait := time.NewTimer(first)
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-l.ctx.Done():
		return nil
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		n, err := l.pushOne(c, a)
		if l.ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		l.batches.Add(1)
		l.encoded.Add(int64(n))
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return nil
		}
	}
}

// pushOne pushes one batch and returns the bytes of the leaf that holds it.
func (l *load) pushOne(c *nodetest.Cluster, a *nodetest.Authority) (int, error) {
	events := make([]statuslog.Event, loadBatch)
	for i := range events {
		var handle [qrcode.HandleSize]byte
		binary.BigEndian.PutUint64(handle[8:], l.handles.Add(1))
		events[i] = nodetest.Change(handle, statuslog.StatusRevoked)
	}
	signed, err := a.Batch(events...)
	if err != nil {
		return 0, err
	}
	receipt, err := c.Nodes[0].Client.PushBatch(l.ctx, a.Token, signed)
	for retryable(err) && l.ctx.Err() == nil {
		receipt, err = c.Nodes[0].Client.PushBatch(l.ctx, a.Token, signed)
	}
	if err != nil {
		return 0, err
	}
	return len(statuslog.Leaf{Position: receipt.Position, Recorded: receipt.Recorded, Signed: signed}.Marshal()), nil
}
