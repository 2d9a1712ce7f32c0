package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

const expiredName = "expired"

// maintain does all work that deletes rows, until ctx ends.
func (m *Manager) maintain(ctx context.Context) {
	var cleaned time.Time
	every(ctx, moveInterval, m.moveNow, func() {
		if m.cfg.Database != nil {
			m.moveAndReport(ctx)
		}

		if time.Since(cleaned) >= cleanupInterval {
			if err := m.Cleanup(ctx); err != nil && ctx.Err() == nil {
				m.cfg.Logger.Warn("cannot remove old records of use", "error", err)
			}

			cleaned = time.Now()
		}
	})
}

// Cleanup deletes the records that have expired, and enforces MaxBytes. Run calls it every ten
// minutes; nobody else may meanwhile.
func (m *Manager) Cleanup(ctx context.Context) error {
	m.verdicts.reset()
	m.queries.reset()
	if m.cfg.ClockInDoubt() {
		return nil
	}

	m.mu.Lock()
	maps.DeleteFunc(m.gapCounts, func(s gapSource, _ int) bool { return s.day.Last() < m.start(row.Gaps) })
	m.mu.Unlock()
	err := errors.Join(
		m.store.ExpireDamaged(m.start(row.Verdicts)),
		m.expire(ctx),
		m.shrink(ctx, row.Verdicts),
		m.shrink(ctx, row.Queries),
	)
	err = errors.Join(err, m.store.Purge(ctx), m.limitOutgoing())
	if m.cfg.Database != nil {
		err = errors.Join(err, m.expireDatabase(ctx))
	}

	return err
}

// partitionsOf returns the partitions of some shares, the oldest first.
func partitionsOf(usage map[local.Share]local.Usage) []row.Partition {
	all := map[row.Partition]bool{}
	for s := range usage {
		all[s.Kind.Partition(s.Day)] = true
	}

	return slices.SortedFunc(maps.Keys(all), func(a, b row.Partition) int { return cmp.Compare(a.Last(), b.Last()) })
}

func (m *Manager) remove(
	ctx context.Context,
	p row.Partition,
	selects func(local.Share) bool,
	take func([]wire.UsageRecord) error,
) error {
	defer m.noteChange()
	return m.store.Remove(ctx, local.Removal{Partition: p, Sender: m.cfg.senderOf, Selects: selects, Take: take})
}

func (m *Manager) expire(ctx context.Context) (err error) {
	usage := m.store.Usage()
	last := map[row.Kind]row.Day{}
	maps.DeleteFunc(usage, func(s local.Share, _ local.Usage) bool { return s.Day.Last() >= m.start(s.Kind) })
	for s := range usage {
		last[s.Kind] = max(last[s.Kind], s.Day)
	}

	for _, p := range partitionsOf(usage) {
		if err = m.noteExpiry(p.Kind, last[p.Kind]); err == nil {
			err = m.remove(ctx, p, func(s local.Share) bool { return s.Day <= last[p.Kind] }, nil)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// noteExpiry remembers the last day that has expired. If the clock was ahead or the retention
// grows, answers name those days as a gap.
func (m *Manager) noteExpiry(kind row.Kind, day row.Day) error {
	m.mu.Lock()
	m.expired[kind] = max(m.expired[kind], day.Last())
	expired := maps.Clone(m.expired)
	m.mu.Unlock()
	return m.store.Save(expiredName, expired)
}

// shrink evicts rows of one kind until they fit into MaxBytes. Evicting the oldest rows overall
// would let one sender erase everybody's history with a flood. So it always evicts the oldest day
// of the sender that uses the most space. It writes the gap for that day first, so that a crash
// cannot leave the loss unreported.
func (m *Manager) shrink(ctx context.Context, kind row.Kind) error {
	for {
		usage := m.store.Usage()
		victim, total := oldestOfLargest(usage, kind)
		if total <= m.cfg.MaxBytes {
			return nil
		}

		verifier, _, _ := strings.Cut(victim.Sender, "/")
		if err := m.addNow(m.gap(trust.Province(verifier), m.cfg.Own, wholeDay(victim.Day), gapEvicted)); err != nil {
			return err
		}

		err := m.remove(ctx, kind.Partition(victim.Day), func(s local.Share) bool { return s == victim }, nil)
		if err != nil {
			return err
		}

		m.metrics.lose(lostSize, int(usage[victim].Rows))
		m.cfg.Logger.Warn("removed records of use early because they exceed records.maxMiB", "sender", victim.Sender)
	}
}

// oldestOfLargest returns the oldest share of the sender with the most bytes of a kind, and the
// bytes of all senders.
func oldestOfLargest(usage map[local.Share]local.Usage, kind row.Kind) (_ local.Share, total int64) {
	sizes := map[string]int64{}
	oldest := map[string]local.Share{}
	largest := ""
	for s, u := range usage {
		if s.Kind != kind {
			continue
		}

		if was, seen := oldest[s.Sender]; !seen || s.Day < was.Day {
			oldest[s.Sender] = s
		}

		sizes[s.Sender] = sizes[s.Sender] + u.Bytes
		total = total + u.Bytes
		if sizes[s.Sender] > sizes[largest] {
			largest = s.Sender
		}
	}

	return oldest[largest], total
}
