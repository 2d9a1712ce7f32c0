package bench

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A CatchUp is the result of one catch-up.
type CatchUp struct {
	Events       int     `json:"catchup_events"`
	Singles      int     `json:"catchup_singles"`
	LocalBulk    float64 `json:"local_bulk_events_per_s"` // written by the receiver itself, in batches of 1,000
	Bulk         float64 `json:"catchup_events_per_s"`    // accepting the same number of events into an empty log
	LocalSingles float64 `json:"local_singles_per_s"`     // written by the receiver itself, in batches of one
	BulkSingles  float64 `json:"catchup_singles_per_s"`

	// Anonymous memory of the process with both nodes, at the start of the catch-up and at its peak.
	MemoryBefore float64 `json:"catchup_memory_mib_before"`
	MemoryPeak   float64 `json:"catchup_memory_mib_highest"`
	MappedPeak   float64 `json:"catchup_mapped_mib_highest"` // mapped files: the Raft logs and the program
}

func (c *CatchUp) overLocal() float64        { return round(c.Bulk/c.LocalBulk, 2) }
func (c *CatchUp) singlesOverLocal() float64 { return round(c.BulkSingles/c.LocalSingles, 2) }

// measureCatchUp compares the rate at which a receiver writes its own events with the rate at which
// it accepts those of another province.
func measureCatchUp(ctx context.Context, events int, o FederationOptions) (*CatchUp, error) {
	c := &CatchUp{Events: events / smallBatch * smallBatch, Singles: o.Singles}
	o.Progress("two provinces for the catch-up")
	return c, withProvinces(ctx, 2, bulkSenders, o.CacheMiB, func(f *nodetest.Federation) (err error) {
		w := new(writer)
		receiver := f.Clusters[1]
		senders := f.Provinces[receiver.Province].Authorities
		o.Progress(fmt.Sprintf("%d local events in batches of %d", c.Events, smallBatch))
		if c.LocalBulk, err = w.throughput(ctx, receiver, senders, c.Events, smallBatch); err != nil {
			return err
		}

		o.Progress(fmt.Sprintf("%d single events", c.Singles))
		if c.LocalSingles, err = w.throughput(ctx, receiver, senders, c.Singles, 1); err != nil {
			return err
		}

		o.Progress("catching up")
		if err := c.catchUp(ctx, f, w, smallBatch); err != nil {
			return err
		}

		o.Progress("catching up with single events")
		singles := &CatchUp{Events: c.Singles}
		err = singles.catchUp(ctx, f, w, 1)
		c.BulkSingles = singles.Bulk
		return err
	})
}

// catchUp writes c.Events at the source while the receiver is stopped, and then starts the receiver. It
// measures Bulk and the memory from the receiver's election until it has accepted all events.
func (c *CatchUp) catchUp(ctx context.Context, f *nodetest.Federation, w *writer, batchSize int) error {
	source := f.Clusters[0]
	receiver := f.Clusters[1]
	if err := receiver.Nodes[0].Stop(); err != nil {
		return err
	}

	if _, err := w.throughput(ctx, source, f.Provinces[source.Province].Authorities, c.Events, batchSize); err != nil {
		return err
	}

	w.pushes = nil
	debug.FreeOSMemory() // exclude the garbage of the writes
	if err := receiver.Nodes[0].Start(); err != nil {
		return err
	}

	if _, err := receiver.WaitForLeader(ctx); err != nil {
		return err
	}

	c.MemoryBefore = mib(ownMemory().anonymous)
	start := time.Now()
	err := waitLog(ctx, source, receiver.Nodes, func() {
		usage := ownMemory()
		c.MemoryPeak = max(c.MemoryPeak, mib(usage.anonymous))
		c.MappedPeak = max(c.MappedPeak, mib(usage.mapped))
	})

	c.Bulk = math.Round(float64(c.Events) / time.Since(start).Seconds())
	return err
}
