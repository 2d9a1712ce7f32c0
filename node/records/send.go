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

// Provinces delivers records to their home province.
type Provinces interface {
	// SendUses returns how many records the home province stored durably. After an error all are
	// sent again.
	SendUsageRecords(ctx context.Context, home trust.Province, uses []wire.UsageRecord) (kept int, err error)
}

// sendAll periodically sends the outgoing records until ctx ends. Each queue has its own goroutine,
// so an unresponsive province delays no other.
func (m *Manager) sendAll(ctx context.Context, to Provinces) {
	var group sync.WaitGroup
	var sending sync.Map
	defer group.Wait()

	every(ctx, m.cfg.SendEvery, m.sendNow, func() {
		queues, _ := m.store.Queues() // a store that fails has logged why
		for q := range queues {
			if _, busy := sending.LoadOrStore(q, true); busy {
				continue
			}

			group.Go(func() {
				defer sending.Delete(q)
				if err := m.send(ctx, q, to); err != nil {
					m.cfg.Logger.Debug("sending records of use", "province", q.Home, "error", err)
				}
			})
		}
	})
}

// send delivers a queue, the oldest records first, until a message is not full.
func (m *Manager) send(ctx context.Context, q local.Queue, to Provinces) error {
	for more := true; more; {
		var batches []local.Batch
		var uses []wire.UsageRecord
		more = false
		err := m.store.Batches(q, func(b local.Batch) bool {
			if more = len(uses)+len(b.Uses) > wire.MaxUsageRecords; !more {
				batches = append(batches, b)
				uses = append(uses, b.Uses...)
			}

			return !more
		})
		if err != nil || len(uses) == 0 {
			return err
		}

		kept, err := to.SendUsageRecords(ctx, q.Home, uses)
		if err == nil {
			err = m.store.Dequeue(batches)
		}

		if err != nil {
			return err
		}

		m.noteChange()
		m.metrics.events.WithLabelValues(eventHandedOver).Add(float64(kept))
		m.metrics.lose(lostRefused, len(uses)-kept)
	}

	return nil
}

// limitOutgoing gives up the outgoing records that have expired. If the rest exceed a quarter of
// MaxBytes, it gives up the older half of the largest queue.
func (m *Manager) limitOutgoing() error {
	var total, most int64
	var largest local.Queue
	queues, err := m.store.Queues()
	for q, oldest := range queues {
		if oldest < m.start(row.Verdicts) {
			err = errors.Join(err, m.giveUp(q, lostAge, m.hasExpired))
		}

		size := m.store.QueueBytes(q)
		total += size
		if size > most {
			most = size
			largest = q
		}
	}

	if total <= m.cfg.MaxBytes/4 {
		return err
	}

	left := 0
	err = errors.Join(err, m.store.Batches(largest, func(local.Batch) bool {
		left++
		return true
	}))

	return errors.Join(err, m.giveUp(largest, lostSize, func([]wire.UsageRecord) bool {
		left -= 2
		return left >= -1
	}))
}

// hasExpired reports whether a batch is too old to wait. Gaps wait longer, because the home may
// keep records for longer than this node.
func (m *Manager) hasExpired(uses []wire.UsageRecord) bool {
	return !slices.ContainsFunc(uses, func(u wire.UsageRecord) bool { return u.Time >= m.start(row.Verdicts) }) &&
		slices.ContainsFunc(uses, func(u wire.UsageRecord) bool { return !isGap(u) || u.Time < m.start(row.Gaps) })
}

// giveUp drops the unwanted batches of a delivery queue, and queues a gap in their place, so that the
// home province learns what it will never receive. The gap is durable before the batches are deleted.
func (m *Manager) giveUp(q local.Queue, reason string, unwanted func([]wire.UsageRecord) bool) error {
	var batches []local.Batch
	var lost period
	count := 0
	err := m.store.Batches(q, func(b local.Batch) bool {
		if unwanted(b.Uses) {
			lost = lost.with(period{b.Uses[0].Time, b.Uses[len(b.Uses)-1].Time})
			count = count + len(slices.DeleteFunc(b.Uses, isGap))
			b.Uses = nil
			batches = append(batches, b)
		}

		return true
	})
	if err != nil || len(batches) == 0 {
		return err
	}

	lost.until = row.DayOf(lost.until).Last() // the batches may include gaps, which end with their day
	if err := m.addNow(m.gap(m.cfg.Own, q.Home, lost, gapNotDelivered)); err != nil {
		return err
	}

	m.noteChange()
	m.metrics.lose(reason, count)
	return m.store.Dequeue(batches)
}
