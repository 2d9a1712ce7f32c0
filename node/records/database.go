package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
)

const (
	// moveInterval is how often a node moves its rows to the database.
	moveInterval = 5 * time.Second
	// connectWithin and writeWithin bound the calls, so that a database that hangs counts as failing.
	connectWithin = 10 * time.Second
	writeWithin   = time.Minute
)

// moved is what a store remembers of the rows that it has deleted because the database had them.
type moved struct {
	_      struct{}          `cbor:",toarray"`
	Writes int64             // that the database has confirmed
	Days   map[row.Day]int64 // the last of these writes that had records of the day
}

const movedName = "moved"

// databaseState is the result of this node's last attempt to move its rows.
type databaseState struct {
	err     error
	failing time.Time // since when there has been an err
	reached bool      // some attempt of this run has succeeded
}

// moveAndReport calls move, and keeps its error for State.
func (m *Manager) moveAndReport(ctx context.Context) {
	err := m.move(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()

	if err != nil && m.database.err == nil && ctx.Err() == nil {
		m.database.failing = time.Now()
		m.cfg.Logger.Warn("PostgreSQL fails; the records of use wait on the nodes", "error", err)
	}

	m.changed = m.changed || (err == nil && !m.database.reached) // the flush updates State
	m.database.err = err
	m.database.reached = m.database.reached || err == nil
}

// move writes this node's rows to the database and deletes them here, the newest partition first.
// It starts no further partition after moveInterval, so that a backlog delays neither new records
// nor the cleanup for long.
func (m *Manager) move(ctx context.Context) error {
	if err := m.checkDatabase(ctx); err != nil {
		return err
	}

	start := time.Now()
	for _, p := range slices.Backward(partitionsOf(m.store.Usage())) {
		if time.Since(start) >= moveInterval {
			break
		}

		err := m.remove(ctx, p, func(local.Share) bool { return true }, func(uses []wire.UsageRecord) error {
			return m.moveGroup(ctx, p, uses)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// checkDatabase prepares the database, and detects whether it has been restored from a backup. The
// database counts this node's writes, and the node remembers the last count that was confirmed. A lower
// count now means that confirmed writes are gone. The node deleted those rows when they were confirmed,
// so it cannot send them again. It writes a gap for each day that had records in one of the lost
// writes, and only then lowers its own count, so that a crash in between repeats the check.
func (m *Manager) checkDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()

	if err := m.store.Err(); err != nil {
		return err
	}

	if err := m.cfg.Database.Prepare(ctx); err != nil {
		return err
	}

	writes, err := m.cfg.Database.Writes(ctx, m.summary().Store)
	if err != nil || writes >= m.moved.Writes {
		return err
	}

	m.cfg.Logger.Error("PostgreSQL has lost records of use; answers name their days as gaps",
		"writes", m.moved.Writes-writes)
	var gaps []wire.UsageRecord
	for day, last := range m.moved.Days {
		if last > writes {
			gaps = append(gaps, m.gap(m.cfg.Own, m.cfg.Own, wholeDay(day), gapLost)...)
		}
	}

	if err := m.addNow(gaps); err != nil {
		return err
	}

	return m.saveMoved(func(next *moved) {
		next.Writes = writes
		for day, last := range next.Days {
			next.Days[day] = min(last, writes)
		}
	})
}

func (m *Manager) moveGroup(ctx context.Context, p row.Partition, uses []wire.UsageRecord) error {
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()

	writes, err := m.cfg.Database.Write(ctx, postgres.Writer{ID: m.summary().Store, Writes: m.moved.Writes}, p, uses)
	if err != nil {
		return err
	}

	return m.saveMoved(func(next *moved) {
		next.Writes = writes
		for i := range uses {
			next.Days[row.DayOf(uses[i].Time)] = writes
		}
	})
}

// saveMoved changes m.moved. The store makes that durable no later than the deletion of the rows,
// which follows.
func (m *Manager) saveMoved(change func(*moved)) error {
	next := moved{Writes: m.moved.Writes, Days: map[row.Day]int64{}}
	since := m.start(row.Gaps)
	maps.Copy(next.Days, m.moved.Days)
	change(&next)
	maps.DeleteFunc(next.Days, func(day row.Day, _ int64) bool { return day.Last() < since })
	m.mu.Lock()
	m.moved = next
	m.mu.Unlock()
	return m.store.Save(movedName, next)
}

func (m *Manager) expireDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()

	dropped, err := m.cfg.Database.Expire(ctx, m.now(), m.retention)
	for _, p := range dropped {
		noteErr := m.noteExpiry(p.Kind, p.Last())
		if err == nil {
			err = noteErr
		}
	}

	return err
}
