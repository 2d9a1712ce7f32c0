package chaos

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// checkReceipts checks that receipts are unique. Apart from the Raft index, each write and each
// digest has one receipt. Each position and each batch number of an authority has one digest. Only
// operated writes share a batch.
func (h *history) checkReceipts() (wrong []error) {
	type place struct {
		authority string
		number    uint64
	}
	byHandle := map[handle]receipt{}
	byDigest := map[trust.Digest]receipt{}
	byPosition := map[uint64]trust.Digest{}
	byPlace := map[place]trust.Digest{}
	signer := map[trust.Digest]handle{}
	for _, w := range h.writes {
		if w.outcome != done {
			continue
		}

		r := w.receipt
		r.index = 0
		wrong = append(wrong, oneOwner("write", byHandle, w.handle, r)...)
		wrong = append(wrong, oneOwner("batch", byDigest, r.digest, r)...)
		wrong = append(wrong, oneOwner("position", byPosition, r.position, r.digest)...)
		wrong = append(wrong, oneOwner("number", byPlace, place{w.authority, r.number}, r.digest)...)
		owner := w.handle
		if w.operated() {
			owner = handle{}
		}

		wrong = append(wrong, oneOwner("the digest", signer, r.digest, owner)...)
	}

	return wrong
}

func oneOwner[K, V comparable](what string, owners map[K]V, key K, owner V) []error {
	was, seen := owners[key]
	owners[key] = owner
	if seen && was != owner {
		return []error{fmt.Errorf("%s %v belongs to %+v and to %+v", what, key, was, owner)}
	}

	return nil
}

// checkFinalLog checks that every acknowledged write is complete and in the batch that its receipt
// describes. The log must not contain rejected writes, duplicate events, or events that no client sent.
func (h *history) checkFinalLog(e finalLog) (wrong []error) {
	possible := map[handle]write{} // the last write of each handle that may be in the log
	for _, w := range h.writes {
		if w.outcome == done || w.outcome == unknown {
			for _, one := range w.handles() {
				possible[one] = w
			}
		}
	}

	for _, w := range h.writes {
		wrong = append(wrong, e.checkWrite(&w, possible)...)
	}

	seen := map[handle]int{}
	for position, b := range e.batches {
		writes := map[handle]bool{}
		for _, one := range b.handles {
			if was, twice := seen[one]; twice && one != (handle{}) {
				wrong = append(
					wrong,
					fmt.Errorf("event %x counted twice: at positions %d and %d", one[:4], was, position),
				)
			}

			seen[one] = position
			w, sent := possible[one]
			if !sent {
				wrong = append(
					wrong,
					fmt.Errorf("position %d contains event %x, which no client sent", position, one[:4]),
				)
				continue
			}

			writes[w.handle] = true
			if b.authority != w.authority || b.operator != w.operated() || (!w.operated() && b.number != w.number) {
				wrong = append(
					wrong,
					fmt.Errorf("position %d contains number %d of %s, operator %v; write %x in it has number %d of %s",
						position, b.number, b.authority, b.operator, w.handle[:4], w.number, w.authority),
				)
			}

			for _, other := range w.handles() {
				if !slices.Contains(b.handles, other) {
					wrong = append(
						wrong,
						fmt.Errorf("position %d contains event %x and not event %x of the same write",
							position, one[:4], other[:4]),
					)
				}
			}
		}

		if !b.operator && len(writes) > 1 {
			wrong = append(
				wrong,
				fmt.Errorf("position %d contains %d writes in a batch that an authority signed", position, len(writes)),
			)
		}
	}

	return wrong
}

// checkWrite compares the outcome of one write with the log.
func (e *finalLog) checkWrite(w *write, possible map[handle]write) (wrong []error) {
	for _, one := range w.handles() {
		final, found := e.positions[one]
		final.index = w.receipt.index
		_, may := possible[one]
		switch {
		case w.outcome == done && !found:
			wrong = append(
				wrong,
				fmt.Errorf("event %x was acknowledged at position %d and is lost", one[:4], w.receipt.position),
			)
		case w.outcome == done && final.position != w.receipt.position:
			wrong = append(
				wrong,
				fmt.Errorf("event %x was acknowledged at position %d but is at %d",
					one[:4], w.receipt.position, final.position),
			)
		case w.outcome == done && final != w.receipt:
			wrong = append(
				wrong,
				fmt.Errorf("event %x is in batch %+v, its receipt says %+v", one[:4], final, w.receipt),
			)
		case !may && found:
			wrong = append(
				wrong,
				fmt.Errorf("event %x is at position %d although the outcome was %s (%s)",
					one[:4], final.position, w.outcome, w.why),
			)
		}
	}

	return wrong
}
