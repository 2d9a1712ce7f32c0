package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
)

const (
	// bufferDays is how many closed days the nodes keep of what the database has. They refill a database that returns to a backup.
	bufferDays = 2
	// logWait is how long the log waits for a store that is away. That store then copies whole shelves.
	logWait = time.Hour
	// memory is how long the ledger outlives expired records. If a clock was ahead or Keep grows, answers name them as a gap.
	memory = 400 * 24 * time.Hour
)

// Cleanup drops the days that have expired or are in the database, turns closed days into files and enforces MaxBytes. Run calls it
// every ten minutes; nobody else may meanwhile.
func (k *Keeper) Cleanup(ctx context.Context) error {
	k.verdicts.reset()
	k.questions.reset()
	if k.cfg.ClockInDoubt() {
		return nil
	}
	since, today := k.Since(), ledger.DayOf(k.now())
	database, _ := k.readDatabase(ctx) // empty if it is away
	err := errors.Join(k.store.ExpireDamaged(since), k.limitOutgoing(), k.trim(database))
	marks := k.store.Marks()
	for _, s := range k.store.Stocks() {
		switch day := s.Shelf.Day; {
		case day.Last() < since:
			err = errors.Join(err, k.store.Drop(ctx, s.Shelf, nil))
		case day+bufferDays < today && len(database) > 0 && database.Covers(marks.Of(s.Shelf)):
			err = errors.Join(err, k.store.Drop(ctx, s.Shelf, database))
		case day < today && s.Open && s.Damaged.IsZero():
			err = errors.Join(err, k.rewrite(ctx, s.Shelf, ""))
		}
	}
	k.mu.Lock()
	maps.DeleteFunc(k.gapCounts, func(s gapSource, _ int) bool { return s.day.Last() < since })
	k.mu.Unlock()
	return errors.Join(err, k.shrink(ctx, ledger.Verdicts, database), k.shrink(ctx, ledger.Questions, database), k.store.Purge(ctx))
}

// trim deletes the batches that the other stores have copied, and forgets old streams.
func (k *Keeper) trim(database ledger.Marks) (err error) {
	var readers []ledger.Marks
	for _, id := range k.cfg.Members.Others() {
		if _, p := k.peer(id); time.Since(cmp.Or(p.heard, k.opened)) < logWait {
			readers = append(readers, p.marks)
		}
	}
	if d := k.databaseState(); k.cfg.Database != nil && (d.err == nil || time.Since(d.failing) < logWait) {
		readers = append(readers, database)
	}
	today := ledger.DayOf(k.now())
	for s, m := range k.store.Marks() {
		if m.Until < k.Since().Add(-memory) {
			err = cmp.Or(err, k.store.Forget(s))
		}
		if s.Shelf.Outgoing() || m.Held == m.Dropped {
			continue
		}
		for _, r := range readers {
			if s.Shelf.Day+1 >= today { // a store that responds but takes nothing must not fill this disk
				m.Held = min(m.Held, r[s].Held)
			}
		}
		err = cmp.Or(err, k.store.Trim(s, m.Held))
	}
	return err
}

// shrink makes the records of one kind fit into MaxBytes. It first drops what the database has and packs what is open. Then it evicts the
// oldest day of the largest sender, so that a flood evicts only its sender's records.
func (k *Keeper) shrink(ctx context.Context, kind ledger.Kind, database ledger.Marks) (err error) {
	var stocks []local.Stock
	tooLarge := func() bool {
		var total int64
		stocks = slices.DeleteFunc(k.store.Stocks(), func(s local.Stock) bool { return s.Shelf.Kind != kind })
		for _, s := range stocks {
			total += s.FileBytes + s.OpenBytes
		}
		return total > k.cfg.MaxBytes && err == nil
	}
	if tooLarge() && len(database) > 0 {
		for _, s := range stocks {
			err = cmp.Or(err, k.store.Drop(ctx, s.Shelf, database))
		}
	}
	if tooLarge() {
		for _, s := range stocks {
			if s.Open {
				err = cmp.Or(err, k.rewrite(ctx, s.Shelf, ""))
			}
		}
	}
	for tooLarge() {
		sender := largestSender(stocks)
		i := slices.IndexFunc(stocks, func(s local.Stock) bool { return s.Shares[sender].Rows > 0 })
		if i < 0 {
			break
		}
		if err = k.rewrite(ctx, stocks[i].Shelf, sender); err == nil {
			k.metrics.lose(lostSize, int(stocks[i].Shares[sender].Rows))
			k.cfg.Logger.Warn("removed records of use early because they exceed records.maxMiB", "sender", sender)
		}
	}
	return err
}

func largestSender(stocks []local.Stock) (largest string) {
	sizes := map[string]int64{}
	for _, s := range stocks {
		for sender, share := range s.Shares {
			if sizes[sender] += share.Bytes; sizes[sender] > sizes[largest] {
				largest = sender
			}
		}
	}
	return largest
}
