package federation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	// maxWorkers bounds the concurrent subtree requests for one log.
	maxWorkers = 4
	// maxStageBytes bounds the leaves of one StageLeaves call, which the registry splits and
	// pipelines. maxFinalUpdateBytes bounds the leaves of the update that accepts the head.
	maxStageBytes       = 8 << 20
	maxFinalUpdateBytes = 2 << 20
	// minPartialResponseBytes is the minimum size of a partial response. It stops a source from
	// sending single leaves.
	minPartialResponseBytes = wire.MaxLeavesBytes / 4
	// A source is dropped after maxSourceFailures consecutive network errors, sourceRetryDelay
	// apart.
	maxSourceFailures = 3
	sourceRetryDelay  = 500 * time.Millisecond
)

// A catchUpJob fetches the leaves between the registry's log and the log that a head pins. Workers
// fetch subtrees from several sources and verify each against the pinned root. Contiguous leaves
// are staged in log order, and the last ones go into the update that accepts the head.
type catchUpJob struct {
	fetcher         *fetcher
	update          registry.Update // has the head and the list, if any, but no leaves
	pinnedLog       national.LogState
	storedLog       registry.LogInfo // including staged leaves; the root is zero if unknown
	scheduler       *subtreeScheduler
	progressTracker *catchUpTracker
	hasDiverged     atomic.Bool // the stored leaves are not a prefix of the pinned log
	workers         sync.WaitGroup

	mu                    sync.Mutex
	workerCount           int
	secondWorkerRequested map[peer.ID]bool
	lastSourceErr         error // why the last source was dropped
	droppedSourceCount    int
}

// errLogDiverged is returned when the stored and staged leaves are not a prefix of the log that a
// head pins.
var errLogDiverged = errors.New("the stored leaves belong to a different log")

// run fetches from the sources in order and returns the update with the last leaves. If no source
// has the missing leaves, it stages the contiguous ones and returns a *fetchError.
func (c *catchUpJob) run(ctx context.Context, sources []peer.ID) (registry.Update, error) {
	c.scheduler = newSubtreeScheduler(c.storedLog.Size, c.pinnedLog.Size, c.fetcher.subtreeSlotsCh)
	c.secondWorkerRequested = make(map[peer.ID]bool)
	c.progressTracker = &catchUpTracker{
		progress: CatchUpProgress{StoredLeaves: c.storedLog.Size, TotalLeaves: c.pinnedLog.Size, StartedAt: time.Now()},
	}
	c.fetcher.reporter.setCatchUp(c.update.Province, c.progressTracker)
	defer c.fetcher.reporter.setCatchUp(c.update.Province, nil)

	fetchCtx, cancel := context.WithCancel(ctx)
	sourceCh := make(chan peer.ID, len(sources))
	for _, id := range sources {
		sourceCh <- id
	}

	close(sourceCh)
	for range min(maxWorkers, len(sources)) {
		c.startWorker(func() {
			for id := range sourceCh {
				c.fetchFromSource(fetchCtx, id)
			}
		})
	}

	workersDoneCh := make(chan struct{})
	go func() {
		c.workers.Wait()
		close(workersDoneCh)
	}()

	update, err := c.stageLeaves(ctx, workersDoneCh)
	cancel()
	<-workersDoneCh
	c.scheduler.discardBuffered()
	switch {
	case c.hasDiverged.Load():
		return update, errLogDiverged
	case errors.Is(err, errLeavesMissing):
		return update, &fetchError{
			dataKind:    "status log",
			province:    c.update.Province,
			lastErr:     c.lastSourceErr,
			sourceCount: c.droppedSourceCount,
		}
	}

	return update, err
}

// startWorker starts a worker unless the limit is reached.
func (c *catchUpJob) startWorker(work func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.workerCount == maxWorkers {
		return
	}

	c.workerCount++
	c.workers.Go(func() {
		work()
		c.mu.Lock()
		defer c.mu.Unlock()

		c.workerCount--
	})
}

// isLastWorker reports whether only one worker is left.
func (c *catchUpJob) isLastWorker() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workerCount == 1
}

// addSecondWorker is called after a valid response. It starts a second worker for the source, if a
// worker is free.
func (c *catchUpJob) addSecondWorker(ctx context.Context, id peer.ID) {
	c.mu.Lock()
	alreadyRequested := c.secondWorkerRequested[id]
	c.secondWorkerRequested[id] = true
	c.mu.Unlock()
	if !alreadyRequested {
		c.startWorker(func() { c.fetchFromSource(ctx, id) })
	}
}

// recordDroppedSource records why a source was dropped.
func (c *catchUpJob) recordDroppedSource(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.lastSourceErr = err
	c.droppedSourceCount++
}

// fetchFromSource fetches from one source until no subtree is left to fetch or the source is
// dropped.
func (c *catchUpJob) fetchFromSource(ctx context.Context, source peer.ID) {
	consecutiveFailures := 0
	for {
		task, changedCh := c.scheduler.nextTask(time.Now())
		if task == nil {
			if c.scheduler.isDone() || c.waitForWork(ctx, changedCh) != nil {
				return
			}

			continue
		}

		isUndersized, err := c.fetchSubtree(ctx, source, task)
		if err == nil {
			consecutiveFailures = 0
			if isUndersized && !c.isLastWorker() {
				err := fmt.Errorf("asking %s for leaves starting at %d: the response is too small: %w",
					source, task.start, ErrNotHeld)
				c.fetcher.reporter.blameSource(source, c.update.Province, err)
				c.recordDroppedSource(err)
				return
			}

			c.addSecondWorker(ctx, source)
			continue
		}

		c.scheduler.failTask(task)
		if ctx.Err() != nil {
			return
		}

		c.fetcher.reporter.blameSource(source, c.update.Province, err)
		_, refused := trust.AsRefusal(err)
		consecutiveFailures++
		if refused || errors.Is(err, ErrNotHeld) || consecutiveFailures == maxSourceFailures {
			c.recordDroppedSource(err)
			return
		}

		if delay.Sleep(ctx, sourceRetryDelay) != nil {
			return
		}
	}
}

// waitForWork waits until there may be something to fetch.
func (c *catchUpJob) waitForWork(ctx context.Context, changedCh <-chan struct{}) error {
	select {
	case <-changedCh:
	case <-time.After(subtreeHedgeDelay / 4): // a task may be due for a second source
	case <-ctx.Done():
	}

	return ctx.Err()
}

// fetchSubtree requests the leaves of a task from one source and passes them to the scheduler. A
// refusal means that the source sent invalid data. isUndersized reports whether the response was
// partial and smaller than minPartialResponseBytes.
func (c *catchUpJob) fetchSubtree(ctx context.Context, source peer.ID, task *fetchTask) (isUndersized bool, err error) {
	request := &wire.LogRequest{
		Province: c.update.Province,
		Size:     c.pinnedLog.Size,
		Level:    uint64(task.level),
		Index:    task.start >> task.level,
	}
	var response wire.LogResponse
	if err := c.fetcher.net.Request(ctx, source, wire.LogProtocol, request, &response); err != nil {
		return false, err
	}

	byteCount := totalBytes(response.Leaves)
	c.fetcher.reporter.countFetchedBytes("log", byteCount)
	switch {
	case len(response.Leaves) == 0:
		return false, fmt.Errorf("asking %s for leaves starting at %d: %w", source, task.start, ErrNotHeld)
	case response.Level > uint64(task.level):
		return false, trust.Refuse(
			trust.Malformed,
			"subtree level is %d, must be at most %d",
			response.Level,
			task.level,
		)
	}

	subtree := &statuslog.Subtree{
		Level:  uint(response.Level),
		Index:  task.start >> response.Level,
		Leaves: response.Leaves,
		Path:   response.Path,
	}
	prefixTree, err := subtree.Verify(c.pinnedLog.Size, c.pinnedLog.Root)
	if err != nil {
		return false, err
	}

	if subtree.Start() == c.storedLog.Size && subtree.Start() > 0 && !c.storedLog.Root.IsZero() &&
		prefixTree.Root() != c.storedLog.Root {
		c.hasDiverged.Store(true)
		c.scheduler.dropUnassignedSpans()
		return false, nil
	}

	if c.scheduler.completeTask(task, subtree, byteCount) {
		c.progressTracker.recordReceived(source, len(response.Leaves))
	}

	return subtree.Level < task.level && byteCount < minPartialResponseBytes, nil
}

// errLeavesMissing is returned when leaves are missing and no source is left.
var errLeavesMissing = errors.New("leaves are missing")

// stageLeaves passes runs of leaves to the registry while the workers fetch more. It returns the
// update with the last run.
func (c *catchUpJob) stageLeaves(ctx context.Context, workersDoneCh <-chan struct{}) (registry.Update, error) {
	pendingRun := leafRun{start: c.storedLog.Size}
	for {
		changedCh := c.scheduler.drainInto(&pendingRun, maxStageBytes)
		switch {
		case c.hasDiverged.Load():
			return c.update, errLogDiverged
		case pendingRun.end() == c.pinnedLog.Size && pendingRun.byteCount <= maxFinalUpdateBytes:
			finalUpdate := c.update
			finalUpdate.FirstLeafIndex = pendingRun.start
			finalUpdate.Leaves = pendingRun.leaves
			return finalUpdate, nil
		case pendingRun.byteCount >= wire.MaxLeavesBytes || pendingRun.end() == c.pinnedLog.Size:
			if err := c.stageRunWithRetry(ctx, pendingRun.takePrefix(maxStageBytes)); err != nil {
				return c.update, err
			}

			continue
		}

		select {
		case <-changedCh:
			continue
		case <-ctx.Done():
		case <-workersDoneCh:
			prevEnd := pendingRun.end()
			c.scheduler.drainInto(&pendingRun, maxStageBytes)
			if pendingRun.end() > prevEnd {
				continue // The last worker delivered a subtree just before it exited.
			}
		}

		// Stage the verified leaves, so that the next attempt need not fetch them.
		if len(pendingRun.leaves) > 0 {
			err := c.stageRunWithRetry(context.WithoutCancel(ctx), pendingRun.takePrefix(maxStageBytes))
			if err != nil {
				return c.update, err
			}
		}

		if ctx.Err() != nil {
			return c.update, ctx.Err()
		}

		return c.update, errLeavesMissing
	}
}

// Staging a run is retried up to maxStageRetries times with exponential backoff, because the
// cluster may briefly have no leader.
const (
	maxStageRetries = 4
	minStageBackoff = 250 * time.Millisecond
	maxStageBackoff = 2 * time.Second
)

func (c *catchUpJob) stageRunWithRetry(ctx context.Context, run leafRun) error {
	partialUpdate := c.update
	partialUpdate.FirstLeafIndex = run.start
	partialUpdate.Leaves = run.leaves
	backoff := delay.NewBackoff(minStageBackoff, maxStageBackoff)
	for attempt := 0; ; attempt++ {
		err := c.fetcher.registry.StageLeaves(ctx, partialUpdate)
		if err == nil {
			c.progressTracker.recordStaged(run.end())
			return nil
		}

		if refusalCode(err) != "" ||
			attempt == maxStageRetries ||
			delay.Sleep(c.fetcher.net.Context(), backoff.NextBackOff()) != nil {
			return wrapStagingError(c.update.Province, err)
		}
	}
}

// errStaging wraps an error of Registry.StageLeaves.
var errStaging = errors.New("staging leaves")

func wrapStagingError(province trust.Province, err error) error {
	return fmt.Errorf("%w of %s: %w", errStaging, province, err)
}

func totalBytes(items [][]byte) int {
	size := 0
	for _, item := range items {
		size += len(item)
	}

	return size
}
