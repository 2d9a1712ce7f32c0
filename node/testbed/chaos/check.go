package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

// check returns all violations: the parts of the history that a single log, ending in the state
// final, cannot explain.
func (h *history) check(final finalLog) []error {
	violations := slices.Concat(h.checkReceipts(), h.checkFinalLog(final), h.checkReads(final), h.checkFreshness())
	for text, n := range h.unexpectedResponses {
		violations = append(violations, fmt.Errorf("unexpected response, received %d times: %s", n, text))
	}

	if len(violations) == 0 {
		if err := checkLinearizable(h.writes, final.receiptsByHandle, linearizationTimeout); err != nil {
			violations = append(violations, err)
		}
	}

	return violations
}

// applyWait is how long a node waits to apply a write locally before it acknowledges the write:
// four election timeouts.
const applyWait = 4 * raftHeartbeat

// linearizationTimeout bounds the search for a linearization.
const linearizationTimeout = 2 * time.Minute

// checkReads checks that every read shows a prefix of the final log: the root of that prefix, and
// exactly its events.
func (h *history) checkReads(final finalLog) (violations []error) {
	for _, r := range h.reads {
		if r.logSize > final.size() {
			violations = append(
				violations,
				fmt.Errorf("node %d showed %d batches, but the final log has only %d",
					r.node+1, r.logSize, final.size()),
			)
			continue
		}

		if root := final.roots[r.logSize]; root != r.root {
			violations = append(
				violations,
				fmt.Errorf("node %d showed root %s for %d batches, but their root in the final log is %s",
					r.node+1, r.root, r.logSize, root),
			)
		}

		finalReceipt, found := final.receiptsByHandle[r.handle]
		wantPresent := found && finalReceipt.position < r.logSize
		hasWrongEvents := wantPresent && (r.position != finalReceipt.position || r.eventCount != 1)
		if r.isPresent != wantPresent || hasWrongEvents {
			violations = append(
				violations,
				fmt.Errorf("node %d with %d batches contradicts the final log: event %s present %v, position %d, %d times; in the final log present %v, position %d",
					r.node+1, r.logSize, r.handle, r.isPresent, r.position, r.eventCount, found, finalReceipt.position),
			)
		}
	}

	return violations
}

// checkFreshness checks four lower bounds on the log size that a read shows:
//
//   - A node that has applied the Raft index of an acknowledged write shows that write.
//   - A process never shows less than it has shown before.
//   - A process shows the writes that it has acknowledged, unless the acknowledgement took longer
//     than applyWait.
//   - A linearizable read shows everything that any node acknowledged or showed before the read
//     started.
func (h *history) checkFreshness() (violations []error) {
	type process struct {
		node int
		boot bootID
	}
	var sizesByIndex, knownSizes sizeSeries
	shownSizes := map[process]sizeSeries{}
	ackedSizes := map[process]sizeSeries{}
	for _, w := range h.writes {
		if w.outcome != outcomeDone {
			continue
		}

		p := process{w.node, w.boot}
		s := sizeSample{int64(w.returnedAt), w.receipt.position + 1}
		sizesByIndex = append(sizesByIndex, sizeSample{int64(w.receipt.raftIndex), s.size})
		knownSizes = append(knownSizes, s)
		if w.returnedAt-w.calledAt < applyWait {
			ackedSizes[p] = append(ackedSizes[p], s)
		}
	}

	for _, r := range h.reads {
		p := process{r.node, r.boot}
		s := sizeSample{int64(r.returnedAt), r.logSize}
		knownSizes = append(knownSizes, s)
		shownSizes[p] = append(shownSizes[p], s)
	}

	sizesByIndex.accumulate()
	knownSizes.accumulate()
	for p := range shownSizes {
		shownSizes[p].accumulate()
		ackedSizes[p].accumulate()
	}

	for _, r := range h.reads {
		proc := process{r.node, r.boot}
		calledAt := int64(r.calledAt)
		if want := sizesByIndex.maxBefore(int64(r.appliedIndex) + 1); r.logSize < want {
			violations = append(
				violations,
				fmt.Errorf("node %d has applied index %d but shows %d batches, expected at least %d",
					r.node+1, r.appliedIndex, r.logSize, want),
			)
		}

		if want := shownSizes[proc].maxBefore(calledAt); r.logSize < want {
			violations = append(
				violations,
				fmt.Errorf("node %d showed %d batches, then %d without a restart", r.node+1, want, r.logSize),
			)
		}

		if want := ackedSizes[proc].maxBefore(calledAt); r.logSize < want {
			violations = append(
				violations,
				fmt.Errorf("node %d acknowledged position %d, then showed %d batches", r.node+1, want-1, r.logSize),
			)
		}

		if want := knownSizes.maxBefore(calledAt); r.isLinearizable && r.logSize < want {
			violations = append(
				violations,
				fmt.Errorf("node %d showed %d batches to a linearizable read at %s; %d were already known",
					r.node+1, r.logSize, r.calledAt, want),
			)
		}
	}

	return violations
}

// A sizeSample is a log size at a time or at a Raft index.
type sizeSample struct {
	timeOrIndex int64
	size        uint64
}

type sizeSeries []sizeSample

// accumulate sorts s and replaces each size with the maximum so far.
func (s sizeSeries) accumulate() {
	slices.SortFunc(s, func(a, b sizeSample) int { return cmp.Compare(a.timeOrIndex, b.timeOrIndex) })
	for i := 1; i < len(s); i++ {
		s[i].size = max(s[i].size, s[i-1].size)
	}
}

// maxBefore returns the largest size strictly before timeOrIndex, or 0. accumulate must have been
// called first.
func (s sizeSeries) maxBefore(timeOrIndex int64) uint64 {
	if i := sort.Search(len(s), func(i int) bool { return s[i].timeOrIndex >= timeOrIndex }); i > 0 {
		return s[i-1].size
	}

	return 0
}
