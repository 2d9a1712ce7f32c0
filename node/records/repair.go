package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/trust"
)

const (
	// retryCopy is the pause after a shelf could not be copied.
	retryCopy = 10 * time.Second
	// damageWait is how long a damaged file waits for a copy from a member. Then a gap replaces what it has lost.
	damageWait = 10 * time.Minute
)

// maintain does all work on day files, until ctx ends.
func (k *Keeper) maintain(ctx context.Context) {
	var cleaned, failed time.Time
	every(ctx, followInterval, func() {
		if time.Since(cleaned) >= cleanupInterval {
			if err := k.Cleanup(ctx); err != nil && ctx.Err() == nil {
				k.cfg.Logger.Warn("cannot remove old records of use", "error", err)
			}
			cleaned = time.Now()
		}
		stocks := k.store.Stocks()
		if k.measure(stocks); time.Since(failed) < retryCopy {
			return
		}
		if err := errors.Join(k.settle(), k.repair(ctx, stocks)); err != nil && ctx.Err() == nil {
			k.cfg.Logger.Warn("cannot copy records of use from another node", "error", err)
			failed = time.Now()
		}
	})
}

// repair copies the shelves that the members' logs cannot bring up to date, and the damaged ones. It pauses after a minute.
func (k *Keeper) repair(ctx context.Context, stocks []local.Stock) (err error) {
	start := time.Now()
	peers, silent := k.responding()
	for _, p := range peers {
		for _, shelf := range k.wanted(p) {
			if time.Since(start) < time.Minute {
				err = errors.Join(err, k.copyShelf(ctx, p.id, shelf))
			}
		}
	}
	for _, s := range stocks {
		if s.Damaged.IsZero() || slices.ContainsFunc(peers, func(p peerState) bool { return k.copyShelf(ctx, p.id, s.Shelf) == nil }) {
			continue
		}
		if len(silent) == 0 && time.Since(s.Damaged) >= damageWait {
			err = errors.Join(err, k.rewrite(ctx, s.Shelf, ""))
		} else {
			err = errors.Join(err, ledger.ErrDamaged)
		}
	}
	return err
}

// wanted returns the shelves to copy from p, the newest first. They include those that this node has dropped too early.
func (k *Keeper) wanted(p peerState) []ledger.Shelf {
	shelves, database, since := map[ledger.Shelf]bool{}, k.databaseState().marks, k.Since()
	for s, theirs := range p.marks {
		mine := k.store.Mark(s)
		dropped := theirs.Dropped < mine.Dropped && mine.Dropped <= theirs.Held && (k.cfg.Database == nil || database != nil && database[s].Held < mine.Dropped)
		if !s.Shelf.Outgoing() && theirs.Until >= since && (dropped || p.whole[s.Shelf] && theirs.Held > mine.Held) {
			shelves[s.Shelf] = true
		}
	}
	return slices.SortedFunc(maps.Keys(shelves), ledger.NewestFirst)
}

// copyShelf merges a member's rows of a shelf into this node's.
func (k *Keeper) copyShelf(ctx context.Context, id string, shelf ledger.Shelf) error {
	mine := k.store.Marks().Of(shelf)
	before, err := k.refresh(ctx, id)
	if err != nil {
		return err
	}
	rows := allRows(ctx, shelf, func(ctx context.Context, q rowsRequest) (rowsResponse, error) {
		return transport.Ask[rowsResponse](ctx, k.cfg.Members, id, callRows, q)
	})
	return k.store.Rewrite(ctx, shelf, local.Edit{Sender: k.senders(""), More: rows, Before: func(damaged bool) (ledger.Marks, error) {
		after, err := k.refresh(ctx, id) // also learns of the gap, if the member has evicted rows meanwhile
		gained := before.marks.Of(shelf)
		for s, m := range gained {
			if after.version.Run != before.version.Run || after.marks[s].Dropped != m.Dropped {
				return nil, cmp.Or(err, errors.New("the other node has restarted or dropped the day"))
			}
		}
		for s, m := range mine {
			if damaged && (gained[s].Held < m.Held || gained[s].Dropped > m.Dropped) {
				return nil, ledger.ErrDamaged
			}
		}
		return gained, err
	}})
}

// rewrite moves a shelf's rows into its day file, except those of the sender without. Gaps replace them and damaged ones.
func (k *Keeper) rewrite(ctx context.Context, shelf ledger.Shelf, without string) error {
	return k.store.Rewrite(ctx, shelf, local.Edit{Sender: k.senders(without), Before: func(damaged bool) (ledger.Marks, error) {
		var gaps []wire.Use
		if verifier, _, _ := strings.Cut(without, "/"); verifier != "" {
			gaps = k.gap(trust.Province(verifier), k.cfg.Own, wholeDay(shelf.Day), gapEvicted)
		}
		if damaged {
			gaps = append(gaps, k.gap(k.cfg.Own, k.cfg.Own, wholeDay(shelf.Day), gapLost)...)
		}
		return nil, k.addNow(gaps)
	}})
}

// senders implements local.Edit.Sender.
func (k *Keeper) senders(without string) func(*ledger.Row) string {
	return func(r *ledger.Row) string {
		if u, err := r.Use(0); err == nil && senderOf(&u, k.cfg.Own) != without {
			return senderOf(&u, k.cfg.Own)
		}
		return ""
	}
}
