package chaos

import (
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// A modelLog is the state of the model: an immutable linked list of batches, newest first.
type modelLog struct {
	prev        *modelLog
	size        uint64
	handle      handle
	authority   string
	number      uint64
	batchCounts map[string]uint64 // by authority
	hash        uint64            // covers all handles and their order
}

func (l *modelLog) append(authority string, h handle) *modelLog {
	next := &modelLog{
		prev:        l,
		size:        l.size + 1,
		handle:      h,
		authority:   authority,
		number:      l.batchCounts[authority] + 1,
		batchCounts: maps.Clone(l.batchCounts),
		hash:        l.hash,
	}
	next.batchCounts[authority] = next.number
	for _, b := range h {
		next.hash = (next.hash ^ uint64(b)) * 1099511628211 // FNV prime
	}

	return next
}

// entryAt returns the entry at a position, or nil.
func (l *modelLog) entryAt(position uint64) *modelLog {
	for l.size > position+1 {
		l = l.prev
	}

	if l.size != position+1 {
		return nil
	}

	return l
}

// newModel specifies the log for sequential writes. A batch with the expected number gets the next
// position. A repeated batch gets the same position again. Any other number is rejected with the
// expected one. The cluster numbers the batches that it signs. An operation's output is a write,
// and it has no input.
func newModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return &modelLog{batchCounts: map[string]uint64{}} },
		Step: func(state, _, output any) (bool, any) {
			l := state.(*modelLog)
			w := output.(write)
			switch w.outcome {
			case outcomeDone, outcomeUnknown: // an unknown write has its receipt from the final log
				return applyWrite(l, w)
			case outcomeWrongNumber:
				want := l.batchCounts[w.authority] + 1
				return w.batchNumber != want && w.expectedNumber == want, l
			}

			return true, l
		},
		Equal: func(a, b any) bool {
			x, y := a.(*modelLog), b.(*modelLog)
			return x.size == y.size && x.hash == y.hash
		},
		DescribeOperation: func(_, output any) string {
			w := output.(write)
			return fmt.Sprintf("%x number %d of %s: %s, position %d",
				w.handle[:4], w.batchNumber, w.authority, w.outcome, w.receipt.position)
		},
	}
}

func applyWrite(l *modelLog, w write) (bool, *modelLog) {
	r := w.receipt
	if entry := l.entryAt(r.position); entry != nil {
		isRepeat := entry.handle == w.handle && entry.authority == w.authority && entry.number == r.number
		return isRepeat && w.batchNumber != 0, l // an operated write cannot be repeated
	}

	next := l.append(w.authority, w.handle)
	isRenumbered := w.batchNumber != 0 && w.batchNumber != r.number
	if next.size != r.position+1 || next.number != r.number || isRenumbered {
		return false, l
	}

	return true, next
}

// toOperations converts writes for the checker. finalReceipts describes the final log. A write with
// an unknown outcome is omitted if it is not in that log, and otherwise may have taken effect at
// any time after its call. Writes that share a batch took effect together, so they become one
// operation from the latest call to the earliest return.
func toOperations(writes []write, finalReceipts map[handle]receipt) []porcupine.Operation {
	var operations []porcupine.Operation
	indexByPosition := map[uint64]int{} // index in operations of each operated batch
	for _, w := range writes {
		returnedAt := w.returnedAt
		switch w.outcome {
		case outcomeNoEffect:
			continue // checkFinalLog covers it
		case outcomeUnknown:
			finalReceipt, found := finalReceipts[w.handle]
			if !found {
				continue
			}

			w.receipt = finalReceipt
			returnedAt = math.MaxInt64
		}

		if w.isOperated() {
			if i, seen := indexByPosition[w.receipt.position]; seen {
				operations[i].Call = max(operations[i].Call, int64(w.calledAt))
				operations[i].Return = min(operations[i].Return, int64(returnedAt))
				continue
			}

			indexByPosition[w.receipt.position] = len(operations)
		}

		operations = append(
			operations,
			porcupine.Operation{ClientId: w.client, Call: int64(w.calledAt), Output: w, Return: int64(returnedAt)},
		)
	}

	return operations
}

// checkLinearizable checks the writes. It returns ErrInconclusive if the check times out.
func checkLinearizable(writes []write, finalReceipts map[handle]receipt, timeout time.Duration) error {
	operations := toOperations(writes, finalReceipts)
	for _, o := range operations {
		if o.Call > o.Return {
			return fmt.Errorf("the writes are not linearizable: a write at position %d was called after another one in its batch returned",
				o.Output.(write).receipt.position)
		}
	}

	switch porcupine.CheckOperationsTimeout(newModel(), operations, timeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("checking the writes: no result within %s: %w", timeout, ErrInconclusive)
	}

	return fmt.Errorf("the writes are not linearizable")
}
