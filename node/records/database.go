package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
)

const (
	// dbMoveInterval is how often a node moves its rows to the database.
	dbMoveInterval = 5 * time.Second
	// dbConnectTimeout and dbWriteTimeout limit calls to the database, so that a database that
	// hangs counts as failing.
	dbConnectTimeout = 10 * time.Second
	dbWriteTimeout   = time.Minute
)

// dbWriteHistory is what a store remembers about the rows that it deleted after moving them to the
// database.
type dbWriteHistory struct {
	_              struct{}          `cbor:",toarray"`
	WriteCount     int64             // the number of writes that the database has confirmed
	LastWriteByDay map[row.Day]int64 // the last of those writes that contained records of each day
}

const dbWriteHistoryKey = "moved"

// databaseState is the result of this node's last attempt to move its rows.
type databaseState struct {
	err          error
	failingSince time.Time
	hasSucceeded bool // at least one attempt has succeeded in this run
}

// attemptMoveToDatabase calls moveToDatabase and saves its error for State.
func (m *Manager) attemptMoveToDatabase(ctx context.Context) {
	err := m.moveToDatabase(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()

	if err != nil && m.dbState.err == nil && ctx.Err() == nil {
		m.dbState.failingSince = time.Now()
		m.cfg.Logger.Warn("PostgreSQL is failing; the usage records remain on the nodes for now", "error", err)
	}

	m.summaryDirty = m.summaryDirty || (err == nil && !m.dbState.hasSucceeded) // the flush updates State
	m.dbState.err = err
	m.dbState.hasSucceeded = m.dbState.hasSucceeded || err == nil
}

// moveToDatabase writes this node's rows to the database and deletes them locally, newest partition
// first. It does not start another partition once dbMoveInterval has passed, so that a backlog
// delays neither new records nor the cleanup for long.
func (m *Manager) moveToDatabase(ctx context.Context) error {
	if err := m.reconcileWithDatabase(ctx); err != nil {
		return err
	}

	start := time.Now()
	for _, p := range slices.Backward(partitionsOf(m.store.Stats())) {
		if time.Since(start) >= dbMoveInterval {
			break
		}

		err := m.removeRows(ctx, m.store.Section, p, anyBucket, func(records []wire.UsageRecord) error {
			return m.writeBatchToDatabase(ctx, p, records)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// reconcileWithDatabase prepares the database, and detects whether it has been restored from a
// backup. The database counts this node's writes, and the node remembers the last count that was
// confirmed. A lower count now means that confirmed writes are gone. The node deleted those rows
// when they were confirmed, so it cannot send them again. It writes a gap for each day that had
// records in one of the lost writes, and only then lowers its own count, so that a crash in between
// repeats the check.
func (m *Manager) reconcileWithDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dbConnectTimeout)
	defer cancel()

	if err := m.store.Err(); err != nil {
		return err
	}

	if err := m.cfg.Database.EnsureSchema(ctx); err != nil {
		return err
	}

	dbWriteCount, err := m.cfg.Database.WriteCount(ctx, m.currentSummary().StoreID)
	if err != nil {
		return err
	}

	if dbWriteCount >= m.dbWriteHistory.WriteCount {
		return nil // no write has been lost
	}

	m.cfg.Logger.Error("PostgreSQL has lost usage records; lookups report the affected days as gaps",
		"writes", m.dbWriteHistory.WriteCount-dbWriteCount)
	var gaps []wire.UsageRecord
	for day, lastWrite := range m.dbWriteHistory.LastWriteByDay {
		if lastWrite > dbWriteCount {
			gaps = append(gaps, m.newGapRecords(m.cfg.LocalProvince, m.cfg.LocalProvince, wholeDay(day), gapLost)...)
		}
	}

	if err := m.persistGaps(gaps); err != nil {
		return err
	}

	return m.updateDBWriteHistory(func(next *dbWriteHistory) {
		next.WriteCount = dbWriteCount
		for day, lastWrite := range next.LastWriteByDay {
			next.LastWriteByDay[day] = min(lastWrite, dbWriteCount)
		}
	})
}

func (m *Manager) writeBatchToDatabase(ctx context.Context, p row.Partition, records []wire.UsageRecord) error {
	ctx, cancel := context.WithTimeout(ctx, dbWriteTimeout)
	defer cancel()

	writeCount, err := m.cfg.Database.Write(
		ctx,
		postgres.WriterState{ID: m.currentSummary().StoreID, ConfirmedWrites: m.dbWriteHistory.WriteCount},
		p,
		records,
	)
	if err != nil {
		return err
	}

	return m.updateDBWriteHistory(func(next *dbWriteHistory) {
		next.WriteCount = writeCount
		for i := range records {
			next.LastWriteByDay[row.DayOf(records[i].Time)] = writeCount
		}
	})
}

// updateDBWriteHistory applies change to m.dbWriteHistory and saves it. The store makes the change
// durable no later than the subsequent deletion of the rows.
func (m *Manager) updateDBWriteHistory(change func(*dbWriteHistory)) error {
	next := dbWriteHistory{WriteCount: m.dbWriteHistory.WriteCount, LastWriteByDay: map[row.Day]int64{}}
	cutoff := m.retentionStart(row.KindGap)
	maps.Copy(next.LastWriteByDay, m.dbWriteHistory.LastWriteByDay)
	change(&next)
	maps.DeleteFunc(next.LastWriteByDay, func(day row.Day, _ int64) bool { return day.LastSecond() < cutoff })
	m.mu.Lock()
	m.dbWriteHistory = next
	m.mu.Unlock()
	return m.store.SaveMetadata(dbWriteHistoryKey, next)
}

func (m *Manager) dropExpiredDBPartitions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dbConnectTimeout)
	defer cancel()

	dropped, err := m.cfg.Database.DropExpiredPartitions(ctx, m.now(), m.retention)
	for _, p := range dropped {
		saveErr := m.saveLastExpiredDay(p.Kind, p.LastDay())
		if err == nil {
			err = saveErr
		}
	}

	return err
}
