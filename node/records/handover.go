package records

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Provinces takes records to their home.
type Provinces interface {
	// SendUses returns how many of the records their home keeps, once they are durable there. After an error they are
	// handed over again.
	SendUses(ctx context.Context, home trust.Province, uses []wire.Use) (kept int, err error)
}

// handOverAll hands over what waits until ctx ends. A province that does not answer holds up no other.
func (k *Keeper) handOverAll(ctx context.Context, to Provinces) {
	var group sync.WaitGroup
	defer group.Wait()
	pace := time.NewTicker(k.cfg.HandOver)
	defer pace.Stop()
	for {
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
		homes, err := k.store.owners(spaceWaiting)
		if err != nil {
			continue // the store has logged why
		}
		k.waiting.only(homes)
		for _, home := range homes {
			if !k.waiting.begin(home.province()) {
				continue
			}
			group.Go(func() {
				defer k.waiting.end(home.province())
				if err := k.handOver(ctx, home, to); err != nil && ctx.Err() == nil {
					k.cfg.Logger.Debug("records of use cannot be handed over yet", "province", home.province(), "error", err)
				}
			})
		}
	}
}

// handOver hands a province its records, the oldest first, until none waits.
func (k *Keeper) handOver(ctx context.Context, home owner, to Provinces) error {
	for {
		keys, uses, err := k.store.first(home, wire.MaxUses)
		if err != nil {
			return err
		}
		if len(uses) == 0 {
			k.waiting.since(home.province(), 0)
			return nil
		}
		k.waiting.since(home.province(), uses[0].Time)
		kept, err := k.deliver(ctx, home.province(), uses, to)
		if err != nil {
			return err
		}
		err = k.store.commit(func(b *pebble.Batch) error {
			for _, key := range keys {
				if err := b.Delete(key, nil); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		k.metrics.events.WithLabelValues(eventHandedOver).Add(float64(kept))
		k.metrics.lose(lostRefused, len(uses)-kept)
	}
}

// deliver hands records over, or keeps them where their province has come to be hosted here.
func (k *Keeper) deliver(ctx context.Context, home trust.Province, uses []wire.Use, to Provinces) (kept int, err error) {
	if signer(k.cfg.Beliefs.View(), home) == k.cfg.Own {
		return len(uses), k.store.add(uses, func(trust.Province) bool { return true })
	}
	return to.SendUses(ctx, home, uses)
}

// first returns the first records of an owner, with their keys.
func (s *store) first(o owner, most int) (keys [][]byte, uses []wire.Use, err error) {
	it, err := s.iterate(o[:], o.end())
	if err != nil {
		return nil, nil, err
	}
	for ok := it.First(); ok && len(uses) < most; ok = it.Next() {
		u, err := read(it)
		if err != nil {
			return nil, nil, errors.Join(err, it.Close())
		}
		keys, uses = append(keys, append([]byte(nil), it.Key()...)), append(uses, u)
	}
	return keys, uses, errors.Join(it.Error(), it.Close())
}

// A waitingBook says to whom records are being handed over, and since when the oldest ones wait. The zero value is ready.
type waitingBook struct {
	mu     sync.Mutex
	busy   map[trust.Province]bool
	oldest map[trust.Province]trust.Time
}

// begin reports whether nobody is handing over to that province; end must follow.
func (w *waitingBook) begin(home trust.Province) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy[home] {
		return false
	}
	if w.busy == nil {
		w.busy, w.oldest = map[trust.Province]bool{}, map[trust.Province]trust.Time{}
	}
	w.busy[home] = true
	return true
}

func (w *waitingBook) end(home trust.Province) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.busy, home)
}

// since notes the time of the oldest record that waits; zero: none does.
func (w *waitingBook) since(home trust.Province, oldest trust.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if oldest == 0 {
		delete(w.oldest, home)
		return
	}
	w.oldest[home] = oldest
}

// only forgets since when records wait of provinces that none waits for: they may have become too old, or too many.
func (w *waitingBook) only(homes []owner) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.oldest, func(home trust.Province, _ trust.Time) bool {
		return !slices.Contains(homes, ownerOf(spaceWaiting, home))
	})
}

// all calls f with each province that is waited for.
func (w *waitingBook) all(f func(home trust.Province, oldest trust.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for home, oldest := range w.oldest {
		f(home, oldest)
	}
}
