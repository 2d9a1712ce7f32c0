package records

import (
	"cmp"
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
	connectWithin, writeWithin = 10 * time.Second, time.Minute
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
func (k *Manager) moveAndReport(ctx context.Context) {
	err := k.move(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil && k.database.err == nil && ctx.Err() == nil {
		k.database.failing = time.Now()
		k.cfg.Logger.Warn("PostgreSQL fails; the records of use wait on the nodes", "error", err)
	}
	k.changed = k.changed || err == nil && !k.database.reached // the flush updates State
	k.database.err, k.database.reached = err, k.database.reached || err == nil
}

// move writes this node's rows to the database and deletes them here, the newest partition first. It starts no further partition after
// moveInterval, so that a backlog delays neither new records nor the cleanup for long.
func (k *Manager) move(ctx context.Context) error {
	if err := k.checkDatabase(ctx); err != nil {
		return err
	}
	start := time.Now()
	for _, p := range slices.Backward(partitionsOf(k.store.Usage())) {
		if time.Since(start) >= moveInterval {
			break
		}
		err := k.remove(ctx, p, func(local.Share) bool { return true }, func(uses []wire.Use) error { return k.moveGroup(ctx, p, uses) })
		if err != nil {
			return err
		}
	}
	return nil
}

// checkDatabase prepares the database, and detects whether it has been restored from a backup. The database counts this node's
// writes, and the node remembers the last count that was confirmed. A lower count now means that confirmed writes are gone. The
// node deleted those rows when they were confirmed, so it cannot send them again. It writes a gap for each day that had records
// in one of the lost writes, and only then lowers its own count, so that a crash in between repeats the check.
func (k *Manager) checkDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	if err := cmp.Or(k.store.Err(), k.cfg.Database.Prepare(ctx)); err != nil {
		return err
	}
	writes, err := k.cfg.Database.Writes(ctx, k.summary().Store)
	if err != nil || writes >= k.moved.Writes {
		return err
	}
	k.cfg.Logger.Error("PostgreSQL has lost records of use; answers name their days as gaps", "writes", k.moved.Writes-writes)
	var gaps []wire.Use
	for day, last := range k.moved.Days {
		if last > writes {
			gaps = append(gaps, k.gap(k.cfg.Own, k.cfg.Own, wholeDay(day), gapLost)...)
		}
	}
	if err := k.addNow(gaps); err != nil {
		return err
	}
	return k.saveMoved(func(m *moved) {
		m.Writes = writes
		for day, last := range m.Days {
			m.Days[day] = min(last, writes)
		}
	})
}

func (k *Manager) moveGroup(ctx context.Context, p row.Partition, uses []wire.Use) error {
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	writes, err := k.cfg.Database.Write(ctx, postgres.Writer{ID: k.summary().Store, Writes: k.moved.Writes}, p, uses)
	if err != nil {
		return err
	}
	return k.saveMoved(func(m *moved) {
		m.Writes = writes
		for i := range uses {
			m.Days[row.DayOf(uses[i].Time)] = writes
		}
	})
}

// saveMoved changes k.moved. The store makes that durable no later than the deletion of the rows, which follows.
func (k *Manager) saveMoved(change func(*moved)) error {
	m, since := moved{Writes: k.moved.Writes, Days: map[row.Day]int64{}}, k.start(row.Gaps)
	maps.Copy(m.Days, k.moved.Days)
	change(&m)
	maps.DeleteFunc(m.Days, func(day row.Day, _ int64) bool { return day.Last() < since })
	k.mu.Lock()
	k.moved = m
	k.mu.Unlock()
	return k.store.Save(movedName, m)
}

func (k *Manager) expireDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	dropped, err := k.cfg.Database.Expire(ctx, k.now(), k.retention)
	for _, p := range dropped {
		err = cmp.Or(err, k.noteExpiry(p.Kind, p.Last()))
	}
	return err
}
