package records

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/trust"
)

func (k *Keeper) cleanupLoop(ctx context.Context) {
	pace := time.NewTicker(cleanupInterval)
	defer pace.Stop()
	for {
		now := k.now()
		if err := errors.Join(k.cleanup(ctx, now), k.store.expireDamaged(now.Add(-k.cfg.Keep))); err != nil && ctx.Err() == nil {
			k.cfg.Logger.Warn("cannot remove old records of use", "error", err)
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
	}
}

// cleanup removes the days older than Keep, enforces MaxBytes, and compacts delivered records off the disk. Compaction is last because
// it needs the freed space.
func (k *Keeper) cleanup(ctx context.Context, now trust.Time) error {
	oldest := dayOf(now.Add(-k.cfg.Keep))
	owners, err := k.store.owners(spaceKept, spaceWaitingMirror)
	if err != nil {
		return err
	}
	for _, o := range owners {
		if err := k.remove(ctx, o, oldest, lostAge); err != nil {
			return err
		}
	}
	others, errOthers := k.shrink(ctx, false)
	questions, err := k.shrink(ctx, true)
	k.metrics.bytes.Set(float64(others + questions))
	if err := errors.Join(errOthers, err); err != nil {
		return err
	}
	k.verdicts.reset()
	k.questions.reset()
	return k.store.db.Compact(ctx, []byte{spaceWaiting}, []byte{spaceWaitingMirror + 1}, false)
}

// shrink removes the oldest day of the largest owner until the records of questions, or all others, fit into MaxBytes. It returns their
// size. Anybody can cause other records, and must not erase the trace of a question with them.
func (k *Keeper) shrink(ctx context.Context, questions bool) (uint64, error) {
	for ctx.Err() == nil {
		total, largest, err := k.store.sizes(questions)
		if err != nil || total <= uint64(k.cfg.MaxBytes) {
			return total, err
		}
		first, err := k.store.firstDay(largest)
		if err != nil {
			return total, err
		}
		if err := k.remove(ctx, largest, first+1, lostSize); err != nil {
			return total, err
		}
		k.cfg.Logger.Warn("removed records of use early because they exceed records.maxMiB", "province", largest.province())
	}
	return 0, ctx.Err()
}

// remove deletes an owner's records before day and compacts the range. Records that expired in their home province do not count as
// lost.
func (k *Keeper) remove(ctx context.Context, o owner, day uint32, reason string) error {
	count, err := k.store.count(o, day)
	if err != nil || count == 0 {
		return err
	}
	lower, upper := o[:], o.dayPrefix(day)
	if err := k.store.commit(func(b *pebble.Batch) error { return b.DeleteRange(lower, upper, nil) }); err != nil {
		return err
	}
	if reason != lostAge || o[0] >= spaceWaiting {
		k.metrics.lose(reason, count)
	}
	return k.store.db.Compact(ctx, lower, upper, false)
}

// count returns the number of an owner's records before day.
func (s *store) count(o owner, day uint32) (n int, err error) {
	it, err := s.iterate(o[:], o.dayPrefix(day))
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		n++
	}
	return n, errors.Join(it.Error(), it.Close())
}

func (s *store) firstDay(o owner) (day uint32, err error) {
	it, err := s.iterate(o[:], o.end())
	if err != nil {
		return 0, err
	}
	if it.First() {
		day = dayIn(it.Key())
	}
	return day, errors.Join(it.Error(), it.Close())
}

// sizes returns the approximate bytes on disk and the largest owner, of the records of questions or of all others.
func (s *store) sizes(questions bool) (total uint64, largest owner, err error) {
	var most uint64
	owners, err := s.owners(spaceKept, spaceWaitingMirror)
	if err != nil {
		return 0, largest, err
	}
	for _, o := range owners {
		if (o[0] == spaceQuestions) != questions {
			continue
		}
		size, err := s.db.EstimateDiskUsage(o[:], o.end())
		if err != nil {
			return 0, largest, err
		}
		total += size
		if size >= most {
			most, largest = size, o
		}
	}
	return total, largest, nil
}
