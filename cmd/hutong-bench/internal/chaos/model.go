package chaos

import (
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// A log is the state of the model: an immutable linked list of batches, newest first.
type log struct {
	before    *log
	size      uint64
	handle    handle
	authority string
	number    uint64
	counts    map[string]uint64 // batches per authority
	sum       uint64            // a hash of all handles and their order
}

func (l *log) append(authority string, h handle) *log {
	next := &log{
		before:    l,
		size:      l.size + 1,
		handle:    h,
		authority: authority,
		number:    l.counts[authority] + 1,
		counts:    maps.Clone(l.counts),
		sum:       l.sum,
	}
	next.counts[authority] = next.number
	for _, b := range h {
		next.sum = (next.sum ^ uint64(b)) * 1099511628211 // FNV prime
	}

	return next
}

// at returns the entry at a position, or nil.
func (l *log) at(position uint64) *log {
	for l.size > position+1 {
		l = l.before
	}

	if l.size != position+1 {
		return nil
	}

	return l
}

// model specifies the log for sequential writes. A batch with the expected number gets the next
// position. A repeated batch gets the same position again. Any other number is rejected with the
// expected one. The cluster numbers the batches that it signs. An operation's output is a write,
// and it has no input.
func model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return &log{counts: map[string]uint64{}} },
		Step: func(state, _, output any) (bool, any) {
			l := state.(*log)
			w := output.(write)
			switch w.outcome {
			case done, unknown: // an unknown write has its receipt from the final log
				return step(l, w)
			case wrongNumber:
				want := l.counts[w.authority] + 1
				return w.number != want && w.expected == want, l
			}

			return true, l
		},
		Equal: func(a, b any) bool {
			x, y := a.(*log), b.(*log)
			return x.size == y.size && x.sum == y.sum
		},
		DescribeOperation: func(_, output any) string {
			w := output.(write)
			return fmt.Sprintf("%x number %d of %s: %s, position %d",
				w.handle[:4], w.number, w.authority, w.outcome, w.receipt.position)
		},
	}
}

func step(l *log, w write) (bool, *log) {
	r := w.receipt
	if held := l.at(r.position); held != nil {
		again := held.handle == w.handle && held.authority == w.authority && held.number == r.number
		return again && w.number != 0, l // an operated write cannot be repeated
	}

	next := l.append(w.authority, w.handle)
	if next.size != r.position+1 || next.number != r.number || (w.number != 0 && w.number != r.number) {
		return false, l
	}

	return true, next
}

// operations converts writes for the checker. positions is the final log. A write with an unknown
// outcome is omitted if it is not in that log, and otherwise may have taken effect at any time
// after its call. Writes that share a batch took effect together, so they become one operation from
// the latest call to the earliest return.
func operations(writes []write, positions map[handle]receipt) []porcupine.Operation {
	var all []porcupine.Operation
	shared := map[uint64]int{} // index in all of each operated batch, by position
	for _, w := range writes {
		ret := w.ret
		switch w.outcome {
		case nothing:
			continue // checkFinalLog covers it
		case unknown:
			final, found := positions[w.handle]
			if !found {
				continue
			}

			w.receipt = final
			ret = math.MaxInt64
		}

		if w.operated() {
			if i, seen := shared[w.receipt.position]; seen {
				all[i].Call = max(all[i].Call, int64(w.call))
				all[i].Return = min(all[i].Return, int64(ret))
				continue
			}

			shared[w.receipt.position] = len(all)
		}

		all = append(all, porcupine.Operation{ClientId: w.client, Call: int64(w.call), Output: w, Return: int64(ret)})
	}

	return all
}

// linearizable checks the writes. It returns ErrVoid if the check times out.
func linearizable(writes []write, positions map[handle]receipt, within time.Duration) error {
	all := operations(writes, positions)
	for _, o := range all {
		if o.Call > o.Return {
			return fmt.Errorf(
				"the writes are not linearizable: a write at position %d was called after another one in its batch returned",
				o.Output.(write).receipt.position,
			)
		}
	}

	switch porcupine.CheckOperationsTimeout(model(), all, within) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("checking the writes: no result within %s: %w", within, ErrVoid)
	}

	return fmt.Errorf("the writes are not linearizable")
}
