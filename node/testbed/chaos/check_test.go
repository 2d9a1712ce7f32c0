//go:build integration

package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

const (
	self     = "authority that signs"
	operated = "authority that is signed for"
)

// Indexes into the writes of newCorrectHistory.
const (
	firstSignedWrite = iota
	firstSharingWrite
	unknownAppliedWrite
	_ // has an unknown outcome and no effect
	wrongNumberWrite
	_ // has failed
	repeatedWrite
	secondSharingWrite
	lastWrite
)

// newCorrectHistory returns a correct history. Batch 1 is sent twice. Writes 2 and 7 are operated
// and share a batch. Batch 3 and write 4 have unknown outcomes, and only batch 3 took effect. Batch
// 5 has a wrong number. Batch 6 did not happen. Write 8 has two events and its own batch.
func newCorrectHistory() (*history, finalLog) {
	h := newHistory()
	newReceipt := func(number, position, index uint64) receipt {
		return receipt{number: number, position: position, raftIndex: index, digest: trust.Digest{1, byte(position)}}
	}

	h.writes = []write{
		{
			client:      0,
			node:        0,
			boot:        1,
			calledAt:    1,
			returnedAt:  2,
			authority:   self,
			handle:      handle{1},
			batchNumber: 1,
			outcome:     outcomeDone,
			receipt:     newReceipt(1, 0, 10),
		},
		{
			client:     1,
			node:       1,
			boot:       1,
			calledAt:   3,
			returnedAt: 4,
			authority:  operated,
			handle:     handle{2},
			outcome:    outcomeDone,
			receipt:    newReceipt(1, 1, 11),
		},
		{client: 0, node: 0, boot: 1, calledAt: 5, returnedAt: 6, authority: self, handle: handle{3}, batchNumber: 2},
		{client: 1, node: 0, boot: 1, calledAt: 7, returnedAt: 8, authority: operated, handle: handle{4}},
		{
			client:         2,
			node:           0,
			boot:           1,
			calledAt:       9,
			returnedAt:     10,
			authority:      self,
			handle:         handle{5},
			batchNumber:    1,
			outcome:        outcomeWrongNumber,
			expectedNumber: 3,
		},
		{
			client:      2,
			node:        0,
			boot:        1,
			calledAt:    11,
			returnedAt:  12,
			authority:   self,
			handle:      handle{6},
			batchNumber: 3,
			outcome:     outcomeNoEffect,
		},
		{
			client:      0,
			node:        2,
			boot:        1,
			calledAt:    13,
			returnedAt:  14,
			authority:   self,
			handle:      handle{1},
			batchNumber: 1,
			outcome:     outcomeDone,
			receipt:     newReceipt(1, 0, 13),
		},
		{
			client:            3,
			node:              1,
			boot:              1,
			calledAt:          3,
			returnedAt:        5,
			authority:         operated,
			handle:            handle{7},
			additionalHandles: []handle{{7, 1}},
			outcome:           outcomeDone,
			receipt:           newReceipt(1, 1, 11),
		},
		{
			client:            3,
			node:              1,
			boot:              1,
			calledAt:          17,
			returnedAt:        18,
			authority:         operated,
			handle:            handle{8},
			additionalHandles: []handle{{8, 1}},
			outcome:           outcomeDone,
			receipt:           newReceipt(2, 3, 14),
		},
	}
	h.reads = []read{
		{
			node:         0,
			boot:         1,
			calledAt:     3,
			returnedAt:   4,
			handle:       handle{1},
			appliedIndex: 10,
			logSize:      1,
			root:         rootAt(1),
			isPresent:    true,
			eventCount:   1,
		},
		{
			node:         1,
			boot:         1,
			calledAt:     5,
			returnedAt:   6,
			handle:       handle{2},
			appliedIndex: 11,
			logSize:      2,
			root:         rootAt(2),
			isPresent:    true,
			position:     1,
			eventCount:   1,
		},
		{
			node:         2,
			boot:         1,
			calledAt:     5,
			returnedAt:   6,
			handle:       handle{2},
			appliedIndex: 10,
			logSize:      1,
			root:         rootAt(1),
		},
		{
			node:         2,
			boot:         1,
			calledAt:     15,
			returnedAt:   16,
			handle:       handle{4},
			appliedIndex: 13,
			logSize:      3,
			root:         rootAt(3),
		},
		{
			node:           2,
			boot:           1,
			calledAt:       15,
			returnedAt:     17,
			handle:         handle{1},
			isLinearizable: true,
			logSize:        3,
			root:           rootAt(3),
			isPresent:      true,
			eventCount:     1,
		},
		{
			node:           0,
			boot:           1,
			calledAt:       19,
			returnedAt:     20,
			handle:         handle{8, 1},
			isLinearizable: true,
			logSize:        4,
			root:           rootAt(4),
			isPresent:      true,
			position:       3,
			eventCount:     1,
		},
	}
	e := finalLog{
		roots: []trust.Digest{rootAt(0), rootAt(1), rootAt(2), rootAt(3), rootAt(4)},
		batches: []batch{
			{authority: self, number: 1, digest: newReceipt(1, 0, 0).digest, handles: []handle{{1}}},
			{
				authority:        operated,
				number:           1,
				isOperatorSigned: true,
				digest:           newReceipt(1, 1, 0).digest,
				handles:          []handle{{7}, {7, 1}, {2}},
			},
			{authority: self, number: 2, digest: newReceipt(2, 2, 0).digest, handles: []handle{{3}}},
			{
				authority:        operated,
				number:           2,
				isOperatorSigned: true,
				digest:           newReceipt(2, 3, 0).digest,
				handles:          []handle{{8}, {8, 1}},
			},
		},
	}
	return h, e
}

func rootAt(n byte) trust.Digest { return trust.Digest{0xa0 + n} }

// findViolations runs the checks as Run does.
func findViolations(h *history, e finalLog) []error {
	e.indexHandles()
	return h.check(e)
}

// appendBatch appends a batch to the log.
func (l *finalLog) appendBatch(b batch) {
	l.batches = append(l.batches, b)
	l.roots = append(l.roots, rootAt(byte(len(l.roots))))
}

// The consistency checker accepts a hand-written record of client writes and reads that agrees with
// the cluster's final log.
func TestCorrectHistoryHasNoViolations(t *testing.T) {
	h, e := newCorrectHistory()
	if violations := findViolations(h, e); len(violations) > 0 {
		t.Errorf("findViolations(a good history) = %v, want nothing", violations)
	}
}

// Each case corrupts a correct record of client operations (h) or the cluster's final log (e), and
// the consistency checker must report the given text. The log has four batches. An authority signed
// those at positions 0 and 2, and two writes share the one at position 1. A handle identifies an
// event; 5 and 6 belong to writes that failed.
func TestEachViolationIsFound(t *testing.T) {
	for _, c := range []struct {
		name    string
		corrupt func(h *history, e *finalLog)
		want    string
	}{
		{
			"an acknowledged batch is lost",
			func(h *history, e *finalLog) { e.batches[0].handles[0] = handle{5} },
			"is lost",
		},
		{
			"an acknowledged batch has moved",
			func(h *history, e *finalLog) { e.batches[0], e.batches[2] = e.batches[2], e.batches[0] },
			"but is at",
		},
		{
			"an acknowledged batch has other bytes",
			func(h *history, e *finalLog) { e.batches[0].digest[9]++ },
			"its receipt says",
		},
		{"a receipt has another time", func(h *history, e *finalLog) { e.batches[0].recordedAt++ }, "its receipt says"},
		{
			"a number is another one",
			func(h *history, e *finalLog) { e.batches[2].number++ },
			"position 2 contains number 3",
		},
		{"a failed write took effect", func(h *history, e *finalLog) {
			e.appendBatch(batch{authority: self, number: 3, handles: []handle{{6}}})
		}, "although the outcome was nothing"},
		{"a rejected write took effect", func(h *history, e *finalLog) {
			e.appendBatch(batch{authority: self, number: 3, handles: []handle{{5}}})
		}, "although the outcome was wrong-number"},
		{"a batch counted twice", func(h *history, e *finalLog) {
			e.appendBatch(batch{authority: self, number: 3, digest: trust.Digest{9}, handles: []handle{{3}}})
		}, "counted twice"},
		{"a batch that no client sent", func(h *history, e *finalLog) {
			e.appendBatch(batch{authority: self, number: 3, handles: []handle{{}}})
		}, "which no client sent"},
		{
			"an event of a write is missing in the shared batch",
			func(h *history, e *finalLog) { e.batches[1].handles = []handle{{7}, {2}} },
			"is lost",
		},
		{
			"a write is missing in the shared batch",
			func(h *history, e *finalLog) { e.batches[1].handles = []handle{{7}, {7, 1}} },
			"is lost",
		},
		{"a write of unknown outcome is there in part", func(h *history, e *finalLog) {
			h.writes[lastWrite].outcome = outcomeUnknown
			h.writes[lastWrite].receipt = receipt{}
			e.batches[3].handles = e.batches[3].handles[:1]
			h.reads = h.reads[:5]
		}, "but not event 08010000"},
		{
			"an event appears twice in the shared batch",
			func(h *history, e *finalLog) { e.batches[1].handles = append(e.batches[1].handles, handle{2}) },
			"counted twice",
		},
		{
			"the shared batch has an event that no client sent",
			func(h *history, e *finalLog) { e.batches[1].handles = append(e.batches[1].handles, handle{}) },
			"which no client sent",
		},
		{"an authority's batches are merged", func(h *history, e *finalLog) {
			h.writes[unknownAppliedWrite].batchNumber = 1
			e.batches[0].handles = append(e.batches[0].handles, handle{3})
			e.batches = append(e.batches[:2:2], e.batches[3:]...)
		}, "in a batch that an authority signed"},
		{"a write joins a batch that was answered before it began", func(h *history, e *finalLog) {
			h.writes[secondSharingWrite].calledAt = 15
			h.writes[secondSharingWrite].returnedAt = 16
		}, "after another one in its batch returned"},
		{"a batch that an authority signed is shared", func(h *history, e *finalLog) {
			h.writes[lastWrite].batchNumber = 1
			h.writes[secondSharingWrite].batchNumber = 1
		}, "the digest 01010000"},
		{"the number of the cluster's batches has a gap", func(h *history, e *finalLog) {
			h.writes[lastWrite].receipt.number = 3
			e.batches[3].number = 3
		}, "not linearizable"},
		{
			"a repetition gets another receipt",
			func(h *history, e *finalLog) { h.writes[repeatedWrite].receipt.recordedAt++ },
			"write 01000000 belongs to",
		},
		{
			"writes in one batch get other receipts",
			func(h *history, e *finalLog) { h.writes[secondSharingWrite].receipt.number++ },
			"batch 01010000",
		},
		{
			"a position is given twice",
			func(h *history, e *finalLog) { h.writes[lastWrite].receipt.position = 0 },
			"position 0 belongs to",
		},
		{"a number is given twice", func(h *history, e *finalLog) {
			w := h.writes[firstSignedWrite]
			w.handle = handle{3}
			w.receipt.position = 2
			w.receipt.digest = trust.Digest{9}
			h.writes = append(h.writes, w)
		}, "number {"},
		{"the wrong expected number", func(h *history, e *finalLog) {
			h.writes[wrongNumberWrite].expectedNumber = 2
			h.writes[wrongNumberWrite].calledAt = 15
			h.writes[wrongNumberWrite].returnedAt = 16
			h.writes[unknownAppliedWrite].outcome = outcomeDone
			h.writes[unknownAppliedWrite].receipt = receipt{
				number:    2,
				position:  2,
				raftIndex: 12,
				digest:    e.batches[2].digest,
			}
		}, "not linearizable"},
		{"a later write is ordered before an earlier one", func(h *history, e *finalLog) {
			h.writes[firstSignedWrite].calledAt = 20
			h.writes[firstSignedWrite].returnedAt = 21
			h.writes[repeatedWrite] = h.writes[secondSharingWrite]
			h.reads = h.reads[:4]
		}, "not linearizable"},
		{
			"two logs of one size",
			func(h *history, e *finalLog) { h.reads[2].root = trust.Digest{9} },
			"their root in the final log is",
		},
		{
			"a node shows more than there is",
			func(h *history, e *finalLog) { h.reads[3].logSize = 5 },
			"the final log has only 4",
		},
		{"a linearizable read is older than an acknowledged write", func(h *history, e *finalLog) {
			h.reads[4].calledAt = 19
			h.reads[4].returnedAt = 20
		}, "linearizable read"},
		{"a linearizable read is older than another node's answer", func(h *history, e *finalLog) {
			h.reads[4].logSize = 2
			h.reads[4].root = rootAt(2)
			h.writes[unknownAppliedWrite].outcome = outcomeUnknown
			h.reads[3].returnedAt = 14
			h.reads[3].calledAt = 13
		}, "linearizable read"},
		{
			"a node hides what its log holds",
			func(h *history, e *finalLog) { h.reads[0].isPresent = false },
			"present false",
		},
		{"a node shows what its log does not hold", func(h *history, e *finalLog) {
			h.reads[3].isPresent = true
			h.reads[3].eventCount = 1
		}, "present true"},
		{"a node shows an event twice", func(h *history, e *finalLog) { h.reads[0].eventCount = 2 }, "2 times"},
		{
			"a node has applied an index and is missing its write",
			func(h *history, e *finalLog) { h.reads[2].appliedIndex = 11 },
			"has applied index 11",
		},
		{"a node goes back", func(h *history, e *finalLog) {
			h.reads = append(h.reads, read{
				node:         1,
				boot:         1,
				calledAt:     7,
				returnedAt:   8,
				handle:       handle{4},
				appliedIndex: 10,
				logSize:      1,
				root:         rootAt(1),
			})
			h.writes[firstSharingWrite].node = 0
			h.writes[secondSharingWrite].node = 0
		}, "without a restart"},
		{"a node forgets what it acknowledged", func(h *history, e *finalLog) {
			forgetfulRead := read{node: 0, boot: 1, calledAt: 3, returnedAt: 5, handle: handle{4}, root: rootAt(0)}
			h.reads = append(h.reads, forgetfulRead)
		}, "acknowledged position 0"},
		{
			"an unexpected response",
			func(h *history, e *finalLog) { h.recordIfUnexpected(client.ErrUnexpectedResponse) },
			"unexpected response, received",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, e := newCorrectHistory()
			c.corrupt(h, &e)
			if got := fmt.Sprint(findViolations(h, e)); !strings.Contains(got, c.want) {
				t.Errorf("findViolations = %s, want a finding with %q", got, c.want)
			}
		})
	}
}

// A killed process may show a shorter log after its restart. In the correct history, node 1 has
// already shown two batches during its first boot.
func TestRestartedNodeMayShowLess(t *testing.T) {
	h, e := newCorrectHistory()
	h.reads = append(h.reads, read{
		node:         1,
		boot:         2,
		calledAt:     7,
		returnedAt:   8,
		handle:       handle{4},
		appliedIndex: 10,
		logSize:      1,
		root:         rootAt(1),
	})
	if violations := findViolations(h, e); len(violations) > 0 {
		t.Errorf("findViolations = %v, want nothing", violations)
	}
}

// A write with an unknown outcome may take effect after its return, but not before its call. Here
// it must take effect after the two sharing writes (at 30), which precede it in the log, and before
// the refusal of a wrong number (at 40), which counts it.
func TestUnknownOutcomeMayTakeEffectLate(t *testing.T) {
	h, e := newCorrectHistory()
	for i, at := range map[int]time.Duration{firstSharingWrite: 30, secondSharingWrite: 30, lastWrite: 60} {
		h.writes[i].calledAt = at
		h.writes[i].returnedAt = at + 1
	}

	h.writes[unknownAppliedWrite].returnedAt = 6
	h.writes[repeatedWrite].outcome = outcomeNoEffect
	h.reads = nil
	h.writes[wrongNumberWrite].calledAt = 40
	h.writes[wrongNumberWrite].returnedAt = 41
	if violations := findViolations(h, e); len(violations) > 0 {
		t.Errorf("findViolations(effect after the call) = %v, want nothing", violations)
	}

	h.writes[unknownAppliedWrite].calledAt = 50
	h.writes[unknownAppliedWrite].returnedAt = 51
	if violations := findViolations(h, e); len(violations) == 0 {
		t.Error("findViolations(effect before the call) = nothing, want a finding: a refusal had counted it")
	}
}

// A run with too few faults or operations proves nothing, so it is an error.
func TestCheckCoverage(t *testing.T) {
	good := Report{
		FaultsByKind:      map[string]int{"kill": 8},
		LeaderFaults:      1,
		Reads:             minOperations,
		LinearizableReads: minOperations,
	}
	for _, c := range []struct {
		name   string
		change func(r *Report)
		want   bool
	}{
		{"all there", func(*Report) {}, true},
		{"too few faults", func(r *Report) { r.FaultsByKind = map[string]int{"kill": 7} }, false},
		{"no fault on the leader", func(r *Report) { r.LeaderFaults = 0 }, false},
		{"no reads", func(r *Report) { r.Reads = 0 }, false},
		{"no linearizable reads", func(r *Report) { r.LinearizableReads = 0 }, false},
	} {
		r := good
		c.change(&r)
		if err := r.checkCoverage(Options{MinFaults: 8, Duration: time.Second}); (err == nil) != c.want {
			t.Errorf("%s: checkCoverage() = %v, want an error: %v", c.name, err, !c.want)
		}
	}

	for _, o := range []Options{{NetworkFaults: true}, {FullDisk: true}, {Liar: true}, {ClockJumpBinary: "node"}} {
		if err := good.checkCoverage(o); err == nil {
			t.Errorf("checkCoverage(%+v) of a run without such a fault = nil, want an error", o)
		}
	}

	for _, c := range []struct {
		before, after int
		want          bool
	}{
		{minOperations, minOperations, true},
		{minOperations - 1, minOperations, false},
		{minOperations, minOperations - 1, false},
	} {
		if err := checkLoad(c.before, c.after); (err == nil) != c.want {
			t.Errorf("checkLoad(%d, %d) = %v, want an error: %v", c.before, c.after, err, !c.want)
		}
	}
}

// A log of four batches is restored from a backup of the first two. The consistency checker must
// accept exactly those two, and object if a later batch reappears or a restored one changes.
func TestAfterARestore(t *testing.T) {
	h, e := newCorrectHistory()
	e.indexHandles()
	next := h.afterRestore(e, savedBackup{logSize: 2})
	left := finalLog{batches: e.batches[:2], roots: e.roots[:3]}
	if violations := findViolations(next, left); len(violations) > 0 {
		t.Errorf("findViolations(what the backup holds) = %v, want nothing", violations)
	}

	if n := next.countAcknowledged(next.now()); n != 0 {
		t.Errorf("countAcknowledged() = %d, want none yet", n)
	}

	if violations := findViolations(next, e); len(violations) == 0 {
		t.Error("findViolations(a batch that came after the backup) = nothing, want a finding")
	}

	left.batches[1].recordedAt++
	if violations := findViolations(next, left); len(violations) == 0 {
		t.Error("findViolations(another time than before the restore) = nothing, want a finding")
	}
}
