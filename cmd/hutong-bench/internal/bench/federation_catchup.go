package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime/debug"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A CatchUp is what was measured of one catch-up.
type CatchUp struct {
	Events       int     `json:"catchup_events"`
	Singles      int     `json:"catchup_singles"`
	LocalBulk    float64 `json:"local_bulk_events_per_s"` // the receiver's own, batches of 1,000
	Bulk         float64 `json:"catchup_events_per_s"`    // the same number of events from zero
	LocalSingles float64 `json:"local_singles_per_s"`     // the receiver's own, batches of one event
	BulkSingles  float64 `json:"catchup_singles_per_s"`

	// Of the process with both nodes, without mapped files: when the receiver began to catch up, and at its highest until it had.
	MemoryBefore float64 `json:"catchup_memory_mib_before"`
	MemoryPeak   float64 `json:"catchup_memory_mib_highest"`
	MappedPeak   float64 `json:"catchup_mapped_mib_highest"` // the files besides: the Raft logs and the program

	curve []point // seconds, leaves
}

func (c *CatchUp) overLocal() float64        { return hundredths(c.Bulk / c.LocalBulk) }
func (c *CatchUp) singlesOverLocal() float64 { return hundredths(c.BulkSingles / c.LocalSingles) }

// measureCatchUp has a receiver write events of its own, and take in the same number of another province's, whose
// nodes it did not hear while they were written.
func measureCatchUp(ctx context.Context, events int, o FederationOptions) (*CatchUp, error) {
	c := &CatchUp{Events: events / smallBatch * smallBatch, Singles: o.Singles}
	o.Progress("two provinces for the catch-up")
	return c, withFederation(ctx, 2, bulkSenders, o.CacheMiB, func(f *nodetest.Federation) (err error) {
		b := &behind{f: f, source: f.Clusters[0], receiver: f.Clusters[1]}
		o.Progress(fmt.Sprintf("%d events of the receiver's own in batches of %d", c.Events, smallBatch))
		if c.LocalBulk, err = b.write(ctx, b.receiver, c.Events, smallBatch); err != nil {
			return err
		}
		o.Progress(fmt.Sprintf("%d single ones", c.Singles))
		if c.LocalSingles, err = b.write(ctx, b.receiver, c.Singles, 1); err != nil {
			return err
		}
		o.Progress("catching up")
		bulk, err := b.catchUp(ctx, c.Events, smallBatch)
		if err != nil {
			return err
		}
		c.Bulk, c.curve = bulk.perSecond, bulk.curve
		c.MemoryBefore, c.MemoryPeak, c.MappedPeak = mib(bulk.before), mib(bulk.highest), mib(bulk.mapped)
		o.Progress("catching up with single ones")
		singles, err := b.catchUp(ctx, c.Singles, 1)
		c.BulkSingles = singles.perSecond
		return err
	})
}

// behind is a province that writes and one that is away meanwhile.
type behind struct {
	f                *nodetest.Federation
	source, receiver *nodetest.Cluster
	handles          uint64
}

// write lets the authorities of a province push so many events in batches, side by side, and returns the events that
// were acknowledged a second. They are signed in pieces, and the clock stands while a piece is signed.
func (b *behind) write(ctx context.Context, c *nodetest.Cluster, total, size int) (perSecond float64, err error) {
	authorities := b.f.Jurisdiction(c.Province).Authorities
	var took time.Duration
	for left := total; left > 0; left -= min(left, bulkPiece) {
		signed, err := b.sign(authorities, min(left, bulkPiece), size)
		if err != nil {
			return 0, err
		}
		begun := time.Now()
		if err := pushAll(ctx, c, authorities, signed); err != nil {
			return 0, err
		}
		took += time.Since(begun)
	}
	return whole(float64(total) / took.Seconds()), nil
}

// sign returns batches of each authority.
func (b *behind) sign(authorities []*nodetest.Authority, total, size int) ([][][]byte, error) {
	signed := make([][][]byte, len(authorities))
	for i, left := 0, total; left > 0; i++ {
		events := make([]statuslog.Event, min(size, left))
		left -= len(events)
		for j := range events {
			b.handles++
			var handle [qrcode.HandleSize]byte
			binary.BigEndian.PutUint64(handle[:], b.handles)
			events[j] = nodetest.Change(handle, statuslog.StatusRevoked)
		}
		by := i % len(authorities)
		batch, err := authorities[by].Batch(events...)
		if err != nil {
			return nil, err
		}
		signed[by] = append(signed[by], batch)
	}
	return signed, nil
}

// pushAll hands in each authority's batches one after the other, and those of all authorities side by side.
func pushAll(ctx context.Context, c *nodetest.Cluster, authorities []*nodetest.Authority, signed [][][]byte) error {
	group, ctx := errgroup.WithContext(ctx)
	for i, mine := range signed {
		group.Go(func() error {
			for _, batch := range mine {
				_, err := c.Nodes[0].Client.PushBatch(ctx, authorities[i].Token, batch)
				for retryable(err) && ctx.Err() == nil {
					_, err = c.Nodes[0].Client.PushBatch(ctx, authorities[i].Token, batch)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// caughtUp is how one catch-up went.
type caughtUp struct {
	perSecond       float64
	curve           []point
	before, highest int64 // bytes of memory of the process
	mapped          int64 // highest, of its mapped files
}

// catchUp stops the receiver, has the source write, starts the receiver again, and tells how many events a second
// came from the moment that it led its cluster until all were adopted, and how leaves and memory rose meanwhile.
func (b *behind) catchUp(ctx context.Context, total, size int) (c caughtUp, err error) {
	if err := b.receiver.Nodes[0].Stop(); err != nil {
		return c, err
	}
	if _, err := b.write(ctx, b.source, total, size); err != nil {
		return c, err
	}
	want, _, err := progress(ctx, b.source.Nodes[0], b.source.Province)
	if err != nil {
		return c, err
	}
	debug.FreeOSMemory() // what writing left behind is not the catch-up's
	if err := b.receiver.Nodes[0].Start(); err != nil {
		return c, err
	}
	if _, err := b.receiver.WaitLeader(ctx); err != nil {
		return c, err
	}
	c.before, _ = occupied()
	begun := time.Now()
	err = nodetest.Until(ctx, "the receiver has caught up", func() (bool, error) {
		adopted, staged, err := progress(ctx, b.receiver.Nodes[0], b.source.Province)
		c.curve = append(c.curve, point{time.Since(begun).Seconds(), float64(max(adopted, staged))})
		now, mapped := occupied()
		c.highest, c.mapped = max(c.highest, now), max(c.mapped, mapped)
		return adopted >= want, err
	})
	c.perSecond = whole(float64(total) / time.Since(begun).Seconds())
	return c, err
}

// progress returns how many leaves of a province's log a node has adopted, and how many while it catches up.
func progress(ctx context.Context, n *nodetest.Node, code trust.Province) (adopted, staged uint64, err error) {
	state, err := n.Client.Node(ctx)
	if err != nil {
		return 0, 0, err
	}
	for _, p := range state.Provinces {
		if p.Province != code {
			continue
		}
		if p.CatchUp != nil {
			staged = p.CatchUp.Have
		}
		return p.Log.Size, staged, nil
	}
	return 0, 0, fmt.Errorf("%w: %s knows no province %s", errWrongAnswer, n.Name, code)
}
