package records

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

// A Deliverer delivers records to their home province.
type Deliverer interface {
	// SendUsageRecords returns how many records the home province stored durably. After an error,
	// all the records are sent again.
	SendUsageRecords(ctx context.Context, home trust.Province, records []wire.UsageRecord) (storedCount int, err error)
}

// runDelivery periodically sends the outgoing records until ctx is done. Each queue has its own
// goroutine, so an unresponsive province does not delay the others.
func (m *Manager) runDelivery(ctx context.Context, deliverer Deliverer) {
	var wg sync.WaitGroup
	var activeQueues sync.Map
	defer wg.Wait()

	runEvery(ctx, m.cfg.SendInterval, m.deliveryWakeCh, func() {
		queues, _ := m.store.OldestByQueue() // a failed store has already logged the cause
		for q := range queues {
			if _, busy := activeQueues.LoadOrStore(q, true); busy {
				continue
			}

			wg.Go(func() {
				defer activeQueues.Delete(q)
				if err := m.deliverQueue(ctx, q, deliverer); err != nil {
					m.cfg.Logger.Debug("sending usage records", "province", q.Home, "error", err)
				}
			})
		}
	})
}

// deliverQueue delivers the records in a queue, oldest first, and stops after a message that is not
// full.
func (m *Manager) deliverQueue(ctx context.Context, queue local.QueueID, deliverer Deliverer) error {
	for hasMore := true; hasMore; {
		var batches []local.Batch
		var records []wire.UsageRecord
		hasMore = false
		err := m.store.ScanBatches(queue, func(b local.Batch) bool {
			if hasMore = len(records)+len(b.Records) > wire.MaxUsageRecords; !hasMore {
				batches = append(batches, b)
				records = append(records, b.Records...)
			}

			return !hasMore
		})
		if err != nil {
			return err
		}

		if len(records) == 0 {
			return nil // nothing is queued
		}

		storedCount, err := deliverer.SendUsageRecords(ctx, queue.Home, records)
		if err != nil {
			return err
		}

		if err := m.store.Dequeue(batches); err != nil {
			return err
		}

		m.markSummaryDirty()
		m.metrics.events.WithLabelValues(eventDelivered).Add(float64(storedCount))
		m.metrics.addLost(lostRefused, len(records)-storedCount)
	}

	return nil
}

// pruneQueues drops the outgoing records that have expired. If the rest exceed a quarter of
// MaxBytes, it drops the older half of the largest queue.
func (m *Manager) pruneQueues() error {
	var totalBytes, largestBytes int64
	var largestQueue local.QueueID
	queues, err := m.store.OldestByQueue()
	for q, oldestAt := range queues {
		if oldestAt < m.retentionStart(row.KindVerdict) {
			err = errors.Join(err, m.dropBatches(q, lostTooOld, m.isBatchExpired))
		}

		size := m.store.QueueBytes(q)
		totalBytes += size
		if size > largestBytes {
			largestBytes = size
			largestQueue = q
		}
	}

	if totalBytes <= m.cfg.MaxBytes/4 {
		return err
	}

	batchCountdown := 0
	scanErr := m.store.ScanBatches(largestQueue, func(local.Batch) bool {
		batchCountdown++
		return true
	})
	if scanErr != nil {
		return errors.Join(err, scanErr)
	}

	return errors.Join(err, m.dropBatches(largestQueue, lostOverSizeLimit, func([]wire.UsageRecord) bool {
		batchCountdown -= 2
		return batchCountdown >= -1
	}))
}

// isBatchExpired reports whether a batch is too old to stay queued. Gaps stay queued longer,
// because the home province may keep records for longer than this node does.
func (m *Manager) isBatchExpired(records []wire.UsageRecord) bool {
	return !slices.ContainsFunc(
		records,
		func(u wire.UsageRecord) bool { return u.Time >= m.retentionStart(row.KindVerdict) },
	) &&
		slices.ContainsFunc(
			records,
			func(u wire.UsageRecord) bool { return !isGap(u) || u.Time < m.retentionStart(row.KindGap) },
		)
}

// dropBatches drops the batches of a delivery queue that shouldDrop selects, and queues a gap in
// their place, so that the home province learns what it will never receive. The gap is durable
// before the batches are deleted.
func (m *Manager) dropBatches(queue local.QueueID, reason string, shouldDrop func([]wire.UsageRecord) bool) error {
	var batches []local.Batch
	var lostPeriod period
	lostCount := 0
	err := m.store.ScanBatches(queue, func(b local.Batch) bool {
		if shouldDrop(b.Records) {
			lostPeriod = lostPeriod.extend(period{b.Records[0].Time, b.Records[len(b.Records)-1].Time})
			lostCount = lostCount + len(slices.DeleteFunc(b.Records, isGap))
			b.Records = nil
			batches = append(batches, b)
		}

		return true
	})
	if err != nil {
		return err
	}

	if len(batches) == 0 {
		return nil // nothing is queued
	}

	lostPeriod.end = row.DayOf(lostPeriod.end).LastSecond() // the batches may include gaps, which end with their day
	if err := m.persistGaps(m.newGapRecords(m.cfg.LocalProvince, queue.Home, lostPeriod, gapNotDelivered)); err != nil {
		return err
	}

	m.markSummaryDirty()
	m.metrics.addLost(reason, lostCount)
	return m.store.Dequeue(batches)
}
