package records

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Provinces delivers records to their home province.
type Provinces interface {
	// SendUses returns how many records the home province stored durably. After an error all are sent again.
	SendUses(ctx context.Context, home trust.Province, uses []wire.Use) (kept int, err error)
}

// sendAll periodically sends the waiting records until ctx ends. An unresponsive province delays no other.
func (k *Keeper) sendAll(ctx context.Context, to Provinces) {
	var sending sync.Map // owners with a running send
	var group sync.WaitGroup
	defer group.Wait()
	pace := time.NewTicker(k.cfg.SendEvery)
	defer pace.Stop()
	for {
		select {
		case <-pace.C:
		case <-ctx.Done():
			return
		}
		homes, err := k.store.owners(spaceWaiting, spaceWaitingMirror)
		if err != nil {
			continue // the store has logged why
		}
		for home := range k.oldest.Range {
			if !slices.Contains(homes, home.(owner)) { // a cleanup removed its records
				k.oldest.Delete(home)
			}
		}
		for _, home := range homes {
			if _, busy := sending.LoadOrStore(home, true); busy {
				continue
			}
			group.Go(func() {
				defer sending.Delete(home)
				if err := k.send(ctx, home, to); err != nil && ctx.Err() == nil {
					k.cfg.Logger.Debug("sending records of use", "province", home.province(), "error", err)
				}
			})
		}
	}
}

// send sends all waiting records of a province, oldest first.
func (k *Keeper) send(ctx context.Context, home owner, to Provinces) error {
	for {
		keys, uses, err := k.store.first(home, wire.MaxUses)
		if err != nil {
			return err
		}
		if len(uses) == 0 {
			k.oldest.Delete(home)
			return nil
		}
		k.oldest.Store(home, uses[0].Time)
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

// deliver sends records, or stores them locally if this cluster has become the host of their province.
func (k *Keeper) deliver(ctx context.Context, home trust.Province, uses []wire.Use, to Provinces) (kept int, err error) {
	if k.keepsFor()(home) {
		return len(uses), k.store.add(uses, k.kept)
	}
	return to.SendUses(ctx, home, uses)
}

// first returns the first records of an owner, with their keys.
func (s *store) first(o owner, limit int) (keys [][]byte, uses []wire.Use, err error) {
	it, err := s.iterate(o[:], o.end())
	if err != nil {
		return nil, nil, err
	}
	for ok := it.First(); ok && len(uses) < limit; ok = it.Next() {
		u, err := read(it)
		if err != nil {
			return nil, nil, errors.Join(err, it.Close())
		}
		keys, uses = append(keys, append([]byte(nil), it.Key()...)), append(uses, u)
	}
	return keys, uses, errors.Join(it.Error(), it.Close())
}
