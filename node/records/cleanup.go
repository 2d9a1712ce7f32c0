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

const expiredUntilKey = "expired"

// runMaintenance does all work that deletes rows, until ctx is done.
func (m *Manager) runMaintenance(ctx context.Context) {
	var lastCleanupAt time.Time
	runEvery(ctx, dbMoveInterval, m.maintenanceWakeCh, func() {
		if err := m.adoptCopies(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("cannot adopt the copies of a lost node's usage records", "error", err)
		}

		if m.cfg.Database != nil {
			m.attemptMoveToDatabase(ctx)
		}

		if time.Since(lastCleanupAt) >= cleanupInterval {
			if err := m.Cleanup(ctx); err != nil && ctx.Err() == nil {
				m.cfg.Logger.Warn("cannot remove old usage records", "error", err)
			}

			lastCleanupAt = time.Now()
		}
	})
}

// Cleanup deletes the records that have expired, and enforces MaxBytes. Run calls it every ten
// minutes, and it must not be called from elsewhere while Run is running.
func (m *Manager) Cleanup(ctx context.Context) error {
	m.verdictQuota.reset()
	m.queryQuota.reset()
	if m.cfg.ClockInDoubt() {
		return nil
	}

	m.mu.Lock()
	maps.DeleteFunc(
		m.gapCounts,
		func(s gapCountKey, _ int) bool { return s.day.LastSecond() < m.retentionStart(row.KindGap) },
	)
	m.mu.Unlock()

	// Every step runs even if another has failed, so that one unreadable row cannot fill the disk.
	err := errors.Join(
		m.store.ExpireCorruptCopy(m.retentionStart(row.KindVerdict)),
		m.removeExpired(ctx, m.store.Section),
		m.cleanUpCopies(ctx),
		m.evictToFit(ctx, row.KindVerdict),
		m.evictToFit(ctx, row.KindQuery),
	)
	err = errors.Join(err, m.store.Purge(ctx), m.pruneQueues())
	if m.cfg.Database != nil {
		err = errors.Join(err, m.dropExpiredDBPartitions(ctx))
	}

	return err
}

// partitionsOf returns the partitions that contain the buckets in stats, oldest first.
func partitionsOf(stats map[local.Bucket]local.BucketStats) []row.Partition {
	partitions := map[row.Partition]bool{}
	for bucket := range stats {
		partitions[bucket.Kind.PartitionOf(bucket.Day)] = true
	}

	return slices.SortedFunc(
		maps.Keys(partitions),
		func(a, b row.Partition) int { return cmp.Compare(a.LastDay(), b.LastDay()) },
	)
}

func anyBucket(local.Bucket) bool { return true }

func (m *Manager) removeRows(
	ctx context.Context,
	section *local.Section,
	p row.Partition,
	filter func(local.Bucket) bool,
	beforeDelete func([]wire.UsageRecord) error,
) error {
	defer m.markSummaryDirty()
	return section.RemoveRows(
		ctx,
		local.RemoveRequest{Partition: p, SenderOf: m.cfg.senderOf, Filter: filter, BeforeDelete: beforeDelete},
	)
}

func (m *Manager) removeExpired(ctx context.Context, section *local.Section) (err error) {
	stats := section.Stats()
	lastExpiredDay := map[row.Kind]row.Day{}
	maps.DeleteFunc(
		stats,
		func(bucket local.Bucket, _ local.BucketStats) bool {
			return bucket.Day.LastSecond() >= m.retentionStart(bucket.Kind)
		},
	)
	for bucket := range stats {
		lastExpiredDay[bucket.Kind] = max(lastExpiredDay[bucket.Kind], bucket.Day)
	}

	for _, p := range partitionsOf(stats) {
		if err = m.saveLastExpiredDay(p.Kind, lastExpiredDay[p.Kind]); err == nil {
			err = m.removeRows(
				ctx,
				section,
				p,
				func(bucket local.Bucket) bool { return bucket.Day <= lastExpiredDay[p.Kind] },
				nil,
			)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// saveLastExpiredDay remembers the last day that has expired. If the clock was ahead or the
// retention grows, search results report those days as a gap.
func (m *Manager) saveLastExpiredDay(kind row.Kind, day row.Day) error {
	m.mu.Lock()
	m.expiredUntil[kind] = max(m.expiredUntil[kind], day.LastSecond())
	expiredUntil := maps.Clone(m.expiredUntil)
	m.mu.Unlock()
	return m.store.SaveMetadata(expiredUntilKey, expiredUntil)
}

// evictToFit evicts this node's own rows of one kind until they fit into MaxBytes. Evicting the oldest
// rows overall would let one sender erase everybody's history with a flood. So it always evicts the
// oldest day of the sender that uses the most space. It writes the gap for that day first, so that a
// crash cannot leave the loss unreported.
func (m *Manager) evictToFit(ctx context.Context, kind row.Kind) error {
	for {
		stats := m.store.Stats()
		victim, totalBytes := pickEvictionVictim(stats, kind)
		if totalBytes <= m.cfg.MaxBytes {
			return nil
		}

		// An interrupted cleanup may have left expired rows, and must not report an eviction for them.
		if err := ctx.Err(); err != nil {
			return err
		}

		verifier, _, _ := strings.Cut(victim.Sender, "/")
		gapRecords := m.newGapRecords(trust.Province(verifier), m.cfg.LocalProvince, wholeDay(victim.Day), gapEvicted)
		if err := m.persistGaps(gapRecords); err != nil {
			return err
		}

		err := m.removeRows(
			ctx,
			m.store.Section,
			kind.PartitionOf(victim.Day),
			func(bucket local.Bucket) bool { return bucket == victim },
			nil,
		)
		if err != nil {
			return err
		}

		m.metrics.addLost(lostOverSizeLimit, int(stats[victim].Rows))
		m.cfg.Logger.Warn("removed usage records early because they exceed records.maxMiB", "sender", victim.Sender)
	}
}

// pickEvictionVictim returns the oldest bucket of the sender that uses the most bytes for a kind,
// and the total bytes of all senders.
func pickEvictionVictim(stats map[local.Bucket]local.BucketStats, kind row.Kind) (_ local.Bucket, totalBytes int64) {
	bytesBySender := map[string]int64{}
	oldestBySender := map[string]local.Bucket{}
	largestSender := ""
	for bucket, bucketStats := range stats {
		if bucket.Kind != kind {
			continue
		}

		if oldest, ok := oldestBySender[bucket.Sender]; !ok || bucket.Day < oldest.Day {
			oldestBySender[bucket.Sender] = bucket
		}

		bytesBySender[bucket.Sender] = bytesBySender[bucket.Sender] + bucketStats.Bytes
		totalBytes += bucketStats.Bytes
		if bytesBySender[bucket.Sender] > bytesBySender[largestSender] {
			largestSender = bucket.Sender
		}
	}

	return oldestBySender[largestSender], totalBytes
}
