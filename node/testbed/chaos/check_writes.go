package chaos

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// checkReceipts checks that receipts are unique. Apart from the Raft index, each write and each
// digest has one receipt. Each position and each batch number of an authority has one digest. Only
// operated writes share a batch.
func (h *history) checkReceipts() (violations []error) {
	type batchID struct {
		authority string
		number    uint64
	}
	byHandle := map[handle]receipt{}
	byDigest := map[trust.Digest]receipt{}
	byPosition := map[uint64]trust.Digest{}
	byBatchID := map[batchID]trust.Digest{}
	ownersByDigest := map[trust.Digest]handle{}
	for _, w := range h.writes {
		if w.outcome != outcomeDone {
			continue
		}

		r := w.receipt
		r.raftIndex = 0
		violations = append(violations, recordUniqueOwner("write", byHandle, w.handle, r)...)
		violations = append(violations, recordUniqueOwner("batch", byDigest, r.digest, r)...)
		violations = append(violations, recordUniqueOwner("position", byPosition, r.position, r.digest)...)
		violations = append(
			violations,
			recordUniqueOwner("number", byBatchID, batchID{w.authority, r.number}, r.digest)...)
		owner := w.handle
		if w.isOperated() {
			owner = handle{}
		}

		violations = append(violations, recordUniqueOwner("the digest", ownersByDigest, r.digest, owner)...)
	}

	return violations
}

func recordUniqueOwner[K, V comparable](keyKind string, owners map[K]V, key K, owner V) []error {
	previousOwner, seen := owners[key]
	owners[key] = owner
	if seen && previousOwner != owner {
		return []error{fmt.Errorf("%s %v belongs to both %+v and %+v", keyKind, key, previousOwner, owner)}
	}

	return nil
}

// checkFinalLog checks that every acknowledged write is complete and in the batch that its receipt
// describes. The log must not contain rejected writes, duplicate events, or events that no client sent.
func (h *history) checkFinalLog(final finalLog) (violations []error) {
	possibleWrites := map[handle]write{} // the last write of each handle that may be in the log
	for _, w := range h.writes {
		if w.outcome == outcomeDone || w.outcome == outcomeUnknown {
			for _, eventHandle := range w.handles() {
				possibleWrites[eventHandle] = w
			}
		}
	}

	for _, w := range h.writes {
		violations = append(violations, final.checkWrite(&w, possibleWrites)...)
	}

	positionsByHandle := map[handle]int{}
	for position, b := range final.batches {
		writes := map[handle]bool{}
		for _, eventHandle := range b.handles {
			earlierPosition, isDuplicate := positionsByHandle[eventHandle]
			if isDuplicate && eventHandle != (handle{}) {
				violations = append(
					violations,
					fmt.Errorf("event %x counted twice: at positions %d and %d",
						eventHandle[:4], earlierPosition, position),
				)
			}

			positionsByHandle[eventHandle] = position
			w, wasSent := possibleWrites[eventHandle]
			if !wasSent {
				violations = append(
					violations,
					fmt.Errorf("position %d contains event %x, which no client sent", position, eventHandle[:4]),
				)
				continue
			}

			writes[w.handle] = true
			hasWrongNumber := !w.isOperated() && b.number != w.batchNumber
			if b.authority != w.authority || b.isOperatorSigned != w.isOperated() || hasWrongNumber {
				violations = append(
					violations,
					fmt.Errorf("position %d contains number %d of %s, operator %v; write %x in it has number %d of %s",
						position, b.number, b.authority, b.isOperatorSigned, w.handle[:4], w.batchNumber, w.authority),
				)
			}

			for _, otherHandle := range w.handles() {
				if !slices.Contains(b.handles, otherHandle) {
					violations = append(
						violations,
						fmt.Errorf("position %d contains event %x but not event %x of the same write",
							position, eventHandle[:4], otherHandle[:4]),
					)
				}
			}
		}

		if !b.isOperatorSigned && len(writes) > 1 {
			violations = append(
				violations,
				fmt.Errorf("position %d contains %d writes in a batch that an authority signed", position, len(writes)),
			)
		}
	}

	return violations
}

// checkWrite compares the outcome of one write with the log.
func (l *finalLog) checkWrite(w *write, possibleWrites map[handle]write) (violations []error) {
	for _, eventHandle := range w.handles() {
		finalReceipt, found := l.receiptsByHandle[eventHandle]
		finalReceipt.raftIndex = w.receipt.raftIndex
		_, isPossible := possibleWrites[eventHandle]
		switch {
		case w.outcome == outcomeDone && !found:
			violations = append(
				violations,
				fmt.Errorf("event %x was acknowledged at position %d but is lost", eventHandle[:4], w.receipt.position),
			)
		case w.outcome == outcomeDone && finalReceipt.position != w.receipt.position:
			violations = append(
				violations,
				fmt.Errorf("event %x was acknowledged at position %d but is at %d",
					eventHandle[:4], w.receipt.position, finalReceipt.position),
			)
		case w.outcome == outcomeDone && finalReceipt != w.receipt:
			violations = append(
				violations,
				fmt.Errorf("event %x is in batch %+v, but its receipt says %+v",
					eventHandle[:4], finalReceipt, w.receipt),
			)
		case !isPossible && found:
			violations = append(
				violations,
				fmt.Errorf("event %x is at position %d although the outcome was %s (%s)",
					eventHandle[:4], finalReceipt.position, w.outcome, w.errText),
			)
		}
	}

	return violations
}
