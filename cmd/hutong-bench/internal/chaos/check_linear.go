package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// checkLinear: a linearizable read shows what was acknowledged, or shown by any node to anybody, before it began.
func (h *history) checkLinear() (wrong []error) {
	type moment struct {
		at   time.Duration // an answer was there
		size uint64        // the log had at least this size
	}
	var known []moment
	for _, w := range h.writes {
		if w.outcome == done {
			known = append(known, moment{w.ret, w.receipt.position + 1})
		}
	}
	for _, r := range h.reads {
		known = append(known, moment{r.ret, r.size})
	}
	slices.SortFunc(known, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(known); i++ { // each carries the highest size so far
		known[i].size = max(known[i].size, known[i-1].size)
	}
	for _, r := range h.reads {
		if !r.linear {
			continue
		}
		i, _ := slices.BinarySearchFunc(known, r.call, func(m moment, at time.Duration) int { return cmp.Compare(m.at, at) })
		if i > 0 && r.size < known[i-1].size {
			wrong = append(wrong, fmt.Errorf("node %d answered a linearizable read of %s with %d batches; %d were known %s before it began",
				r.node+1, r.call, r.size, known[i-1].size, r.call-known[i-1].at))
		}
	}
	return wrong
}
