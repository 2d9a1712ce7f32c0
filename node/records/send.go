package records

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust"
)

// Provinces delivers records to their home province.
type Provinces interface {
	// SendUses returns how many records the home province stored durably. After an error all are sent again.
	SendUses(ctx context.Context, home trust.Province, uses []wire.Use) (kept int, err error)
}

// sendAll periodically sends the outgoing records until ctx ends. An unresponsive province delays no other.
func (k *Keeper) sendAll(ctx context.Context, to Provinces) {
	var sending tasks
	defer sending.Wait()
	every(ctx, k.cfg.SendEvery, func() {
		due := map[ledger.Shelf]ledger.Marks{}
		for s, m := range k.toSend() {
			if due[s.Shelf] == nil {
				due[s.Shelf] = ledger.Marks{}
			}
			due[s.Shelf][s] = m
		}
		for shelf := range k.oldest.Range {
			if due[shelf.(ledger.Shelf)] == nil {
				k.oldest.Delete(shelf)
			}
		}
		for shelf, streams := range due {
			sending.start(shelf, func() {
				for _, s := range oldestFirst(streams) {
					if err := k.send(ctx, s, streams[s], to); err != nil {
						k.cfg.Logger.Debug("sending records of use", "province", shelf.Home, "error", err)
						return
					}
				}
				k.oldest.Delete(shelf)
			})
		}
	})
}

// toSend returns the outgoing streams that this node answers for: those of this run, and at the leader those of no responding node.
func (k *Keeper) toSend() ledger.Marks {
	peers, _ := k.responding()
	marks, leads := k.store.Marks(), k.cfg.Members.Leads()
	maps.DeleteFunc(marks, func(s ledger.Stream, m ledger.Mark) bool {
		return !s.Shelf.Outgoing() || m.Held == m.Dropped || s.Run != k.store.Run() && (!leads || writes(peers, s.Run))
	})
	return marks
}

func oldestFirst(marks ledger.Marks) []ledger.Stream {
	return slices.SortedFunc(maps.Keys(marks), func(a, b ledger.Stream) int { return cmp.Compare(marks[a].From, marks[b].From) })
}

// send sends the batches of a stream that m holds, oldest first.
func (k *Keeper) send(ctx context.Context, s ledger.Stream, m ledger.Mark, to Provinces) (err error) {
	var batches []ledger.Batch
	for sent := m.Dropped; sent < m.Held; {
		if len(batches) == 0 {
			if batches, err = k.store.Batches(s, sent); len(batches) == 0 {
				return err
			}
		}
		var uses []wire.Use
		for ; len(batches) > 0 && len(uses)+len(batches[0].Uses) <= wire.MaxUses; batches = batches[1:] {
			uses, sent = append(uses, batches[0].Uses...), batches[0].Number
		}
		k.oldest.Store(s.Shelf, uses[0].Time)
		kept, err := to.SendUses(ctx, s.Shelf.Home, uses)
		if err == nil {
			err = k.dropOutgoing(s, sent)
		}
		if err != nil {
			return err
		}
		k.metrics.events.WithLabelValues(eventHandedOver).Add(float64(kept))
		k.metrics.lose(lostRefused, len(uses)-kept)
	}
	return nil
}

// dropOutgoing deletes a stream's batches up to a number. The other nodes follow.
func (k *Keeper) dropOutgoing(s ledger.Stream, number uint64) error {
	return cmp.Or(k.store.Learn(ledger.Marks{s: {Dropped: number}}, nil), k.store.Sync())
}

// limitOutgoing gives up the outgoing records that have expired. If the rest exceed a quarter of MaxBytes, it gives up the older half of
// the largest stream.
func (k *Keeper) limitOutgoing() (err error) {
	var total, most int64
	var largest ledger.Stream
	marks, since := k.toSend(), k.Since()
	for s, m := range marks {
		err = errors.Join(err, k.giveUp(s, m.Dropped, lostAge, func(b ledger.Mark) bool { return b.Until < since }))
		size := k.store.LogBytes(s)
		if total += size; size > most {
			most, largest = size, s
		}
	}
	if m := marks[largest]; total > k.cfg.MaxBytes/4 {
		err = errors.Join(err, k.giveUp(largest, m.Dropped, lostSize, func(b ledger.Mark) bool { return b.Held <= (m.Dropped+m.Held+1)/2 }))
	}
	return err
}

// giveUp replaces the batches after a number with a gap, as long as they are unwanted.
func (k *Keeper) giveUp(s ledger.Stream, after uint64, reason string, unwanted func(ledger.Mark) bool) error {
	var lost period
	count := 0
	for more := true; more; {
		batches, err := k.store.Batches(s, after)
		if more = len(batches) > 0; err != nil {
			return err
		}
		for _, b := range batches {
			m := b.Mark()
			if more = unwanted(m); !more {
				break
			}
			after, count, lost = b.Number, count+len(slices.DeleteFunc(b.Uses, isGap)), lost.with(period{m.From, m.Until})
		}
	}
	if lost.until == 0 || count == 0 && reason == lostAge && lost.until >= k.Since().Add(-memory) { // gaps wait longer
		return nil
	}
	k.metrics.lose(reason, count)
	return k.abandon(s, after, lost)
}

// abandon tells a province of a gap instead of a stream's batches up to a number. They may include gaps, which end with their day.
func (k *Keeper) abandon(s ledger.Stream, number uint64, p period) error {
	p.until = ledger.DayOf(p.until).Last()
	if err := k.addNow(k.gap(k.cfg.Own, s.Shelf.Home, p, gapNotDelivered)); err != nil {
		return err
	}
	return k.dropOutgoing(s, number)
}
