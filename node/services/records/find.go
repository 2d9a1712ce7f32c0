package records

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// Members are the other nodes of the cluster. Each stores only the records that it created or received.
type Members interface {
	Others() []string // their ids
	QueryUses(ctx context.Context, id string, q wire.UseQuery) ([]wire.Use, error)
}

// Find returns the newest matching records of all nodes in the cluster, without duplicates. missing lists the nodes that did not
// respond, including this one if its store has failed. Find fails only when ctx ends.
func (k *Keeper) Find(ctx context.Context, q wire.UseQuery, at Members) (found []wire.Use, missing []string, err error) {
	if found, err = k.Held(ctx, q); err != nil {
		missing = append(missing, k.cfg.Node)
		k.cfg.Logger.Debug("reading local records of use", "error", err)
	}
	var mu sync.Mutex
	var group sync.WaitGroup
	for _, id := range at.Others() {
		group.Go(func() {
			uses, err := at.QueryUses(ctx, id, q)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, id)
				k.cfg.Logger.Debug("querying a member's records of use", "node", id, "error", err)
				return
			}
			found = append(found, uses...)
		})
	}
	group.Wait()
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	slices.Sort(missing)
	return merge(found, int(q.Limit)), missing, nil
}

// maxSkipped bounds the records of other authorities that a query skips for each subject and verifier. A province that invents more
// hides only its own records.
const maxSkipped = 1 << 16

// held returns the newest records that match q.
func (s *store) held(ctx context.Context, q wire.UseQuery, now trust.Time) ([]wire.Use, error) {
	verifiers, err := s.owners(spaceKept, spaceQuestions)
	if err != nil {
		return nil, err
	}
	it, err := s.iterate([]byte{spaceKept}, []byte{spaceQuestions + 1})
	if err != nil {
		return nil, err
	}
	var found []wire.Use
	for _, verifier := range verifiers {
		for _, subject := range q.Subjects {
			some, err := newest(ctx, it, verifier, subject, &q, now)
			if err != nil {
				return nil, errors.Join(err, it.Close())
			}
			found = append(found, some...)
		}
	}
	return merge(found, int(q.Limit)), it.Close()
}

// newest returns the newest records of one subject and verifier, searching backwards by day.
func newest(ctx context.Context, it *pebble.Iterator, verifier owner, subject trust.Subject, q *wire.UseQuery, now trust.Time) (found []wire.Use, err error) {
	day, skipped := dayOf(now.Add(maxSkew)), 0
	for day >= dayOf(q.From) && ctx.Err() == nil {
		prefix := append(verifier.dayPrefix(day), subject[:]...)
		ok := it.SeekLT(append(prefix[:len(prefix):len(prefix)], q.Before[:]...))
		for ; ok && bytes.HasPrefix(it.Key(), prefix) && ctx.Err() == nil; ok = it.Prev() {
			u, err := read(it)
			if err != nil {
				return nil, err
			}
			if u.Time < q.From || len(found) == int(q.Limit) {
				return found, nil
			}
			if u.Home == q.Home && (q.Authority == "" || u.Authority == q.Authority) {
				found = append(found, u)
			} else if skipped++; skipped == maxSkipped {
				return found, nil
			}
		}
		// The preceding key belongs to another subject or to an earlier day. Skip the days in between.
		if !ok || day == 0 || owner(it.Key()[:ownerSize]) != verifier {
			break
		}
		day = min(day-1, dayIn(it.Key()))
	}
	return found, errors.Join(ctx.Err(), it.Error())
}

// merge returns the newest records without duplicates.
func merge(uses []wire.Use, limit int) []wire.Use {
	slices.SortFunc(uses, func(a, b wire.Use) int { return b.Position().Compare(a.Position()) })
	uses = slices.CompactFunc(uses, func(a, b wire.Use) bool { return a.ID == b.ID })
	return uses[:min(len(uses), limit)]
}
