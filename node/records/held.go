package records

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// maxPassedOver bounds the records of other authorities' credentials that a question looks at, of one subject and of each
// province that told them. Whoever invents more hides what its own province told, and nobody else's records.
const maxPassedOver = 1 << 16

// held returns the newest records that q asks for.
func (s *store) held(ctx context.Context, q wire.UseQuery, now trust.Time) ([]wire.Use, error) {
	verifiers, err := s.owners(spaceKept)
	if err != nil {
		return nil, err
	}
	it, err := s.iterate([]byte{spaceKept}, []byte{spaceKept + 1})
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

// newest returns the newest records about one subject that one province told, going back from day to day.
func newest(ctx context.Context, it *pebble.Iterator, verifier owner, subject trust.Subject, q *wire.UseQuery, now trust.Time) (found []wire.Use, err error) {
	day, passedOver := dayOf(now.Add(ahead)), 0
	for day >= dayOf(q.From) && ctx.Err() == nil {
		prefix := append(verifier.shelf(day), subject[:]...)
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
			} else if passedOver++; passedOver == maxPassedOver {
				return found, nil
			}
		}
		// The key before is of an earlier day, which may be long ago, or of another subject on this one.
		if !ok || day == 0 || owner(it.Key()[:ownerSize]) != verifier {
			break
		}
		day = min(day-1, dayIn(it.Key()))
	}
	return found, errors.Join(ctx.Err(), it.Error())
}

// merge returns the newest records, each once.
func merge(uses []wire.Use, limit int) []wire.Use {
	slices.SortFunc(uses, func(a, b wire.Use) int { return b.Position().Compare(a.Position()) })
	uses = slices.CompactFunc(uses, func(a, b wire.Use) bool { return a.ID == b.ID })
	return uses[:min(len(uses), limit)]
}
