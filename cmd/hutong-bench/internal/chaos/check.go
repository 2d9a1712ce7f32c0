package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

// check returns all violations: the parts of the history that a single log with the final state e
// cannot explain.
func (h *history) check(e finalLog) []error {
	wrong := slices.Concat(h.checkReceipts(), h.checkFinalLog(e), h.checkReads(e), h.checkFreshness())
	for text, n := range h.unexpected {
		wrong = append(wrong, fmt.Errorf("a response that no node should give, %d times: %s", n, text))
	}

	if len(wrong) == 0 {
		if err := linearizable(h.writes, e.positions, checkWithin); err != nil {
			wrong = append(wrong, err)
		}
	}

	return wrong
}

// applyWait is how long a node waits to apply a write locally before it acknowledges the write:
// four election timeouts.
const applyWait = 4 * raftHeartbeat

// checkWithin bounds the search for a linearization.
const checkWithin = 2 * time.Minute

// checkReads checks that every read shows a prefix of the final log: the root of that prefix, and
// exactly its events.
func (h *history) checkReads(e finalLog) (wrong []error) {
	for _, r := range h.reads {
		if r.size > e.size() {
			wrong = append(
				wrong,
				fmt.Errorf("node %d showed %d batches, in the end there are %d", r.node+1, r.size, e.size()),
			)
			continue
		}

		if root := e.roots[r.size]; root != r.root {
			wrong = append(
				wrong,
				fmt.Errorf("node %d: root %s of %d batches, those of the log have %s", r.node+1, r.root, r.size, root),
			)
		}

		final, found := e.positions[r.handle]
		want := found && final.position < r.size
		if r.present != want || (want && (r.position != final.position || r.times != 1)) {
			wrong = append(
				wrong,
				fmt.Errorf(
					"node %d with %d batches: event %s present %v, position %d, %d times; in the end present %v, position %d",
					r.node+1,
					r.size,
					r.handle,
					r.present,
					r.position,
					r.times,
					found,
					final.position,
				),
			)
		}
	}

	return wrong
}

// checkFreshness checks four lower bounds on the log size that a read shows:
//
//   - A node that has applied the Raft index of an acknowledged write shows that write.
//   - A process never shows less than it has shown before.
//   - A process shows the writes that it has acknowledged, unless the acknowledgement took longer
//     than applyWait.
//   - A linearizable read shows everything that any node acknowledged or showed before the read
//     started.
func (h *history) checkFreshness() (wrong []error) {
	type process struct {
		node int
		boot boot
	}
	var byIndex, known sizes
	shown := map[process]sizes{}
	acknowledged := map[process]sizes{}
	for _, w := range h.writes {
		if w.outcome != done {
			continue
		}

		p := process{w.node, w.boot}
		s := sizeAt{int64(w.ret), w.receipt.position + 1}
		byIndex = append(byIndex, sizeAt{int64(w.receipt.index), s.size})
		known = append(known, s)
		if w.ret-w.call < applyWait {
			acknowledged[p] = append(acknowledged[p], s)
		}
	}

	for _, r := range h.reads {
		p := process{r.node, r.boot}
		s := sizeAt{int64(r.ret), r.size}
		known = append(known, s)
		shown[p] = append(shown[p], s)
	}

	byIndex.accumulate()
	known.accumulate()
	for p := range shown {
		shown[p].accumulate()
		acknowledged[p].accumulate()
	}

	for _, r := range h.reads {
		p := process{r.node, r.boot}
		call := int64(r.call)
		if want := byIndex.before(int64(r.applied) + 1); r.size < want {
			wrong = append(
				wrong,
				fmt.Errorf("node %d has applied %d and shows %d batches, want %d", r.node+1, r.applied, r.size, want),
			)
		}

		if want := shown[p].before(call); r.size < want {
			wrong = append(
				wrong,
				fmt.Errorf("node %d showed %d batches, then %d without a restart", r.node+1, want, r.size),
			)
		}

		if want := acknowledged[p].before(call); r.size < want {
			wrong = append(
				wrong,
				fmt.Errorf("node %d acknowledged position %d, then showed %d batches", r.node+1, want-1, r.size),
			)
		}

		if want := known.before(call); r.linear && r.size < want {
			wrong = append(
				wrong,
				fmt.Errorf("node %d showed %d batches to a linearizable read at %s; %d were already known",
					r.node+1, r.size, r.call, want),
			)
		}
	}

	return wrong
}

// A sizeAt is a log size at a time or at a Raft index.
type sizeAt struct {
	at   int64
	size uint64
}

type sizes []sizeAt

// accumulate sorts s and replaces each size with the maximum so far.
func (s sizes) accumulate() {
	slices.SortFunc(s, func(a, b sizeAt) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(s); i++ {
		s[i].size = max(s[i].size, s[i-1].size)
	}
}

// before returns the largest size strictly before at, or 0. It requires accumulate.
func (s sizes) before(at int64) uint64 {
	if i := sort.Search(len(s), func(i int) bool { return s[i].at >= at }); i > 0 {
		return s[i-1].size
	}

	return 0
}
