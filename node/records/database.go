package records

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/records/ledger"
)

const (
	// databaseInterval is how often a node reads the database's ledger.
	databaseInterval = 10 * time.Second
	// shelfWithin bounds the transfer of one shelf, so that a database that hangs counts as failing.
	shelfWithin = time.Hour
)

// databaseState is what this node last heard from PostgreSQL.
type databaseState struct {
	marks   ledger.Marks // nil before the first contact; replaced, never changed
	err     error
	failing time.Time // since when there has been an err
}

func (k *Keeper) databaseState() databaseState {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.database
}

// readDatabase returns the database's ledger, or nil if there is no database or an error.
func (k *Keeper) readDatabase(ctx context.Context) (ledger.Marks, error) {
	if k.cfg.Database == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, databaseInterval)
	defer cancel()
	if err := k.cfg.Database.Prepare(ctx); err != nil {
		return nil, err
	}
	marks, err := k.cfg.Database.Marks(ctx)
	if err != nil {
		return nil, err
	}
	return marks, nil
}

// feedDatabase follows the database's ledger until ctx ends. The leader writes what the database lacks, and drops its expired days.
func (k *Keeper) feedDatabase(ctx context.Context) {
	var read, expired time.Time
	every(ctx, followInterval, func() {
		d := k.databaseState()
		marks, err := maps.Clone(d.marks), error(nil)
		if d.err != nil || time.Since(read) >= databaseInterval {
			marks, err = k.readDatabase(ctx)
			read, _ = time.Now(), k.store.Learn(marks, nil) // a store that fails has logged why
		}
		if err == nil && k.cfg.Members.Leads() {
			if time.Since(expired) >= cleanupInterval { // first, because it makes room
				expired, err = time.Now(), k.expireDatabase(ctx)
			}
			err = cmp.Or(k.feed(ctx, marks), err)
		}
		if err != nil && d.err == nil && ctx.Err() == nil {
			d.failing = time.Now()
			k.cfg.Logger.Warn("PostgreSQL fails; the records of use wait on the nodes", "error", err)
		}
		if d.err = err; marks != nil {
			d.marks = marks
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		k.database = d
	})
}

func (k *Keeper) expireDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return k.cfg.Database.Expire(ctx, ledger.DayOf(k.Since()), k.cfg.Keep)
}

// movable reports whether the database lacks batches of a stream, and this node has the first of them. What both have lost stays a gap,
// until the database is restored from a later backup.
func (k *Keeper) movable(s ledger.Stream, mine, database ledger.Mark) bool {
	return !s.Shelf.Outgoing() && mine.Dropped <= database.Held && database.Held < mine.Held && mine.Until >= k.Since()
}

// feed writes for about databaseInterval, and updates database. A damaged shelf holds up no other.
func (k *Keeper) feed(ctx context.Context, database ledger.Marks) (err error) {
	start, shelves := time.Now(), map[ledger.Shelf]bool{}
	for s, m := range k.store.Marks() {
		if k.movable(s, m, database[s]) {
			shelves[s.Shelf] = true
		}
	}
	for _, shelf := range slices.SortedFunc(maps.Keys(shelves), ledger.NewestFirst) {
		if time.Since(start) < databaseInterval {
			err = cmp.Or(err, k.feedShelf(ctx, shelf, database))
		}
	}
	return err
}

func (k *Keeper) feedShelf(ctx context.Context, shelf ledger.Shelf, database ledger.Marks) error {
	write := func(within time.Duration, rows ledger.Rows, from ledger.Marks) error {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		marks, err := k.cfg.Database.Write(ctx, shelf, rows, from)
		if err == nil {
			maps.Copy(database, marks)
		}
		return err
	}
	mine := k.store.Marks().Of(shelf)
	for s, m := range mine {
		for k.movable(s, m, database[s]) {
			batches, _ := k.store.Batches(s, database[s].Held) // reading the rows reports a failed store
			if len(batches) == 0 {
				break
			}
			from := batches[0].Mark()
			for _, b := range batches {
				from = from.Holding(b.Mark())
			}
			if err := write(time.Minute, ledger.RowsOf(batches), ledger.Marks{s: from}); err != nil {
				return err
			}
		}
	}
	if maps.DeleteFunc(mine, func(s ledger.Stream, m ledger.Mark) bool { return !k.movable(s, m, database[s]) }); len(mine) == 0 {
		return nil
	}
	return write(shelfWithin, allRows(ctx, shelf, k.serveRows), mine) // the log no longer has the rest
}
