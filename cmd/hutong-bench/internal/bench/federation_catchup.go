package bench

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A CatchUpResult is the result of one catch-up.
type CatchUpResult struct {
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

func (c *CatchUpResult) ratioToLocal() float64        { return round(c.Bulk/c.LocalBulk, 2) }
func (c *CatchUpResult) singlesRatioToLocal() float64 { return round(c.BulkSingles/c.LocalSingles, 2) }

// measureCatchUp compares the rate at which a receiver writes its own events with the rate at which
// it accepts those of another province.
func measureCatchUp(ctx context.Context, eventCount int, opts FederationOptions) (*CatchUpResult, error) {
	result := &CatchUpResult{Events: eventCount / smallBatchSize * smallBatchSize, Singles: opts.SingleEvents}
	opts.Progress("two provinces for the catch-up")
	plan := planProvinces(2, bulkSenders, opts.CacheMiB)
	return result, withLinkedProvinces(ctx, plan, opts.link(), func(f *nodetest.Federation) (err error) {
		w := new(writer)
		receiver := f.Clusters[1]
		senders := f.Provinces[receiver.Province].Authorities
		opts.Progress(fmt.Sprintf("%d local events in batches of %d", result.Events, smallBatchSize))
		result.LocalBulk, err = w.measureThroughput(ctx, receiver, senders, result.Events, smallBatchSize)
		if err != nil {
			return err
		}

		opts.Progress(fmt.Sprintf("%d single events", result.Singles))
		if result.LocalSingles, err = w.measureThroughput(ctx, receiver, senders, result.Singles, 1); err != nil {
			return err
		}

		opts.Progress("catching up")
		if err := result.measure(ctx, f, w, smallBatchSize); err != nil {
			return err
		}

		opts.Progress("catching up with single events")
		singles := &CatchUpResult{Events: result.Singles}
		err = singles.measure(ctx, f, w, 1)
		result.BulkSingles = singles.Bulk
		return err
	})
}

// measure writes c.Events at the source while the receiver is stopped, and then starts the
// receiver. It measures Bulk and the memory from the receiver's election until it has accepted all
// events.
func (c *CatchUpResult) measure(ctx context.Context, f *nodetest.Federation, w *writer, batchSize int) error {
	source := f.Clusters[0]
	receiver := f.Clusters[1]
	if err := receiver.Nodes[0].Stop(); err != nil {
		return err
	}

	sourceAuthorities := f.Provinces[source.Province].Authorities
	if _, err := w.measureThroughput(ctx, source, sourceAuthorities, c.Events, batchSize); err != nil {
		return err
	}

	w.ackedPushes = nil
	debug.FreeOSMemory() // exclude the garbage of the writes
	if err := receiver.Nodes[0].Start(); err != nil {
		return err
	}

	if _, err := receiver.WaitForLeader(ctx); err != nil {
		return err
	}

	c.MemoryBefore = mib(selfMemory().anonymous)
	start := time.Now()
	err := waitForLog(ctx, source, receiver.Nodes, func() {
		usage := selfMemory()
		c.MemoryPeak = max(c.MemoryPeak, mib(usage.anonymous))
		c.MappedPeak = max(c.MappedPeak, mib(usage.mappedFiles))
	})

	c.Bulk = math.Round(float64(c.Events) / time.Since(start).Seconds())
	return err
}
