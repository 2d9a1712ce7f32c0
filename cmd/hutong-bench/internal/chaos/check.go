package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// check returns everything in the history that one log, ending as e, cannot explain. It is empty when all is well.
func (h *history) check(e end) []error {
	var wrong []error
	wrong = append(wrong, h.checkReceipts()...)
	wrong = append(wrong, h.checkEnd(e)...)
	wrong = append(wrong, h.checkReads(e)...)
	wrong = append(wrong, h.checkOrderOfReads()...)
	wrong = append(wrong, h.checkOwnWrites()...)
	wrong = append(wrong, h.checkLinear()...)
	for text, n := range h.others {
		wrong = append(wrong, fmt.Errorf("an answer that no node should give, %d times: %s", n, text))
	}
	if len(wrong) == 0 {
		if err := linearizable(h.writes, e.positions, checkWithin); err != nil {
			wrong = append(wrong, err)
		}
	}
	return wrong
}

// patience is how long a node waits for its own copy of a write: four election timeouts.
const patience = 4 * heartbeat

// checkWithin bounds the search for an order of the writes.
const checkWithin = 2 * time.Minute

// checkReads: a log of one size has one root, everywhere and always, which is that of its batches; a node shows what its
// log holds and nothing else; and one that has applied an acknowledged write's index shows that write.
func (h *history) checkReads(e end) (wrong []error) {
	highest := acknowledgedBy(h.writes)
	for _, r := range h.reads {
		if r.size > e.size() {
			wrong = append(wrong, fmt.Errorf("node %d showed %d batches, in the end there are %d", r.node+1, r.size, e.size()))
			continue
		}
		if root := e.roots[r.size]; root != r.root {
			wrong = append(wrong, fmt.Errorf("node %d: root %s of %d batches, those of the log have %s", r.node+1, r.root, r.size, root))
		}
		final, there := e.positions[r.handle]
		want := there && final.position < r.size
		if r.present != want || want && (r.position != final.position || r.times != 1) {
			wrong = append(wrong, fmt.Errorf("node %d with %d batches: event %x present %v, position %d, %d times; in the end present %v, position %d",
				r.node+1, r.size, r.handle[:4], r.present, r.position, r.times, there, final.position))
		}
		if least := highest(r.applied); r.size < least {
			wrong = append(wrong, fmt.Errorf("node %d has applied %d and shows %d batches, want %d", r.node+1, r.applied, r.size, least))
		}
	}
	return wrong
}

// acknowledgedBy returns a function that says how many batches a node that has applied an index must at least have.
func acknowledgedBy(writes []write) func(index uint64) uint64 {
	least := map[uint64]uint64{}
	for _, w := range writes {
		if w.outcome == done {
			least[w.receipt.index] = max(least[w.receipt.index], w.receipt.position+1)
		}
	}
	indexes := slices.Sorted(maps.Keys(least))
	for i := 1; i < len(indexes); i++ {
		least[indexes[i]] = max(least[indexes[i]], least[indexes[i-1]])
	}
	return func(index uint64) uint64 {
		i, found := slices.BinarySearch(indexes, index)
		if !found {
			i--
		}
		if i < 0 {
			return 0
		}
		return least[indexes[i]]
	}
}

// checkOrderOfReads: a process never shows less than it has shown before.
func (h *history) checkOrderOfReads() (wrong []error) {
	type process struct {
		node int
		life life
	}
	byProcess := map[process][]read{}
	for _, r := range h.reads {
		byProcess[process{r.node, r.life}] = append(byProcess[process{r.node, r.life}], r)
	}
	for p, calls := range byProcess {
		returns := slices.Clone(calls)
		slices.SortFunc(calls, func(a, b read) int { return cmp.Compare(a.call, b.call) })
		slices.SortFunc(returns, func(a, b read) int { return cmp.Compare(a.ret, b.ret) })
		shown, next := uint64(0), 0
		for _, r := range calls {
			for next < len(returns) && returns[next].ret < r.call {
				shown = max(shown, returns[next].size)
				next++
			}
			if r.size < shown {
				wrong = append(wrong, fmt.Errorf("node %d showed %d batches, then %d in the same life", p.node+1, shown, r.size))
			}
		}
	}
	return wrong
}

// checkOwnWrites: a node that has acknowledged a write shows it from then on, as long as it lives. The node waits for
// that before it answers, but not for ever: an answer that took longer than its patience proves nothing here.
func (h *history) checkOwnWrites() (wrong []error) {
	type process struct {
		node int
		life life
	}
	acknowledged := map[process][]write{}
	for _, w := range h.writes {
		if w.outcome == done && w.ret-w.call < patience {
			acknowledged[process{w.node, w.life}] = append(acknowledged[process{w.node, w.life}], w)
		}
	}
	for p, ws := range acknowledged {
		slices.SortFunc(ws, func(a, b write) int { return cmp.Compare(a.ret, b.ret) })
		for i := 1; i < len(ws); i++ { // each carries the highest position so far
			ws[i].receipt.position = max(ws[i].receipt.position, ws[i-1].receipt.position)
		}
		for _, r := range h.reads {
			if r.node != p.node || r.life != p.life {
				continue
			}
			i, _ := slices.BinarySearchFunc(ws, r.call, func(w write, at time.Duration) int { return cmp.Compare(w.ret, at) })
			if i > 0 && r.size <= ws[i-1].receipt.position {
				wrong = append(wrong, fmt.Errorf("node %d acknowledged position %d, then showed %d batches", p.node+1, ws[i-1].receipt.position, r.size))
			}
		}
	}
	return wrong
}
