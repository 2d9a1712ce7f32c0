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

// sample returns a correct history. Batch 1 is sent twice. Writes 2 and 7 are operated and share a
// batch. Batch 3 and write 4 have unknown outcomes, and only batch 3 took effect. Batch 5 has a
// wrong number. Batch 6 did not happen. Write 8 has two events and its own batch.
func sample() (*history, finalLog) {
	h := newHistory()
	r := func(number, position, index uint64) receipt {
		return receipt{number: number, position: position, index: index, digest: trust.Digest{1, byte(position)}}
	}

	h.writes = []write{
		{
			client:    0,
			node:      0,
			boot:      1,
			call:      1,
			ret:       2,
			authority: self,
			handle:    handle{1},
			number:    1,
			outcome:   done,
			receipt:   r(1, 0, 10),
		},
		{
			client:    1,
			node:      1,
			boot:      1,
			call:      3,
			ret:       4,
			authority: operated,
			handle:    handle{2},
			outcome:   done,
			receipt:   r(1, 1, 11),
		},
		{client: 0, node: 0, boot: 1, call: 5, ret: 6, authority: self, handle: handle{3}, number: 2},
		{client: 1, node: 0, boot: 1, call: 7, ret: 8, authority: operated, handle: handle{4}},
		{
			client:    2,
			node:      0,
			boot:      1,
			call:      9,
			ret:       10,
			authority: self,
			handle:    handle{5},
			number:    1,
			outcome:   wrongNumber,
			expected:  3,
		},
		{
			client:    2,
			node:      0,
			boot:      1,
			call:      11,
			ret:       12,
			authority: self,
			handle:    handle{6},
			number:    3,
			outcome:   nothing,
		},
		{
			client:    0,
			node:      2,
			boot:      1,
			call:      13,
			ret:       14,
			authority: self,
			handle:    handle{1},
			number:    1,
			outcome:   done,
			receipt:   r(1, 0, 13),
		},
		{
			client:    3,
			node:      1,
			boot:      1,
			call:      3,
			ret:       5,
			authority: operated,
			handle:    handle{7},
			more:      []handle{{7, 1}},
			outcome:   done,
			receipt:   r(1, 1, 11),
		},
		{
			client:    3,
			node:      1,
			boot:      1,
			call:      17,
			ret:       18,
			authority: operated,
			handle:    handle{8},
			more:      []handle{{8, 1}},
			outcome:   done,
			receipt:   r(2, 3, 14),
		},
	}
	h.reads = []read{
		{
			node:    0,
			boot:    1,
			call:    3,
			ret:     4,
			handle:  handle{1},
			applied: 10,
			size:    1,
			root:    root(1),
			present: true,
			times:   1,
		},
		{
			node:     1,
			boot:     1,
			call:     5,
			ret:      6,
			handle:   handle{2},
			applied:  11,
			size:     2,
			root:     root(2),
			present:  true,
			position: 1,
			times:    1,
		},
		{node: 2, boot: 1, call: 5, ret: 6, handle: handle{2}, applied: 10, size: 1, root: root(1)},
		{node: 2, boot: 1, call: 15, ret: 16, handle: handle{4}, applied: 13, size: 3, root: root(3)},
		{
			node:    2,
			boot:    1,
			call:    15,
			ret:     17,
			handle:  handle{1},
			linear:  true,
			size:    3,
			root:    root(3),
			present: true,
			times:   1,
		},
		{
			node:     0,
			boot:     1,
			call:     19,
			ret:      20,
			handle:   handle{8, 1},
			linear:   true,
			size:     4,
			root:     root(4),
			present:  true,
			position: 3,
			times:    1,
		},
	}
	e := finalLog{
		roots: []trust.Digest{root(0), root(1), root(2), root(3), root(4)},
		batches: []batch{
			{authority: self, number: 1, digest: r(1, 0, 0).digest, handles: []handle{{1}}},
			{
				authority: operated,
				number:    1,
				operator:  true,
				digest:    r(1, 1, 0).digest,
				handles:   []handle{{7}, {7, 1}, {2}},
			},
			{authority: self, number: 2, digest: r(2, 2, 0).digest, handles: []handle{{3}}},
			{authority: operated, number: 2, operator: true, digest: r(2, 3, 0).digest, handles: []handle{{8}, {8, 1}}},
		},
	}
	return h, e
}

func root(n byte) trust.Digest { return trust.Digest{0xa0 + n} }

// findings runs the checks as Run does.
func findings(h *history, e finalLog) []error {
	e.locate()
	return h.check(e)
}

// grow appends a batch to the log.
func (e *finalLog) grow(b batch) {
	e.batches = append(e.batches, b)
	e.roots = append(e.roots, root(byte(len(e.roots))))
}

func TestCheckPasses(t *testing.T) {
	h, e := sample()
	if wrong := findings(h, e); len(wrong) > 0 {
		t.Errorf("check(a good history) = %v, want nothing", wrong)
	}
}

// Each violation is detected in a history that is otherwise correct.
func TestCheckFinds(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(h *history, e *finalLog)
		want  string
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
		{"a receipt has another time", func(h *history, e *finalLog) { e.batches[0].recorded++ }, "its receipt says"},
		{
			"a number is another one",
			func(h *history, e *finalLog) { e.batches[2].number++ },
			"position 2 contains number 3",
		},
		{"a failed write took effect", func(h *history, e *finalLog) {
			e.grow(batch{authority: self, number: 3, handles: []handle{{6}}})
		}, "although the outcome was nothing"},
		{"a rejected write took effect", func(h *history, e *finalLog) {
			e.grow(batch{authority: self, number: 3, handles: []handle{{5}}})
		}, "although the outcome was wrong-number"},
		{"a batch counted twice", func(h *history, e *finalLog) {
			e.grow(batch{authority: self, number: 3, digest: trust.Digest{9}, handles: []handle{{3}}})
		}, "counted twice"},
		{"a batch that no client sent", func(h *history, e *finalLog) {
			e.grow(batch{authority: self, number: 3, handles: []handle{{}}})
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
			h.writes[8].outcome = unknown
			h.writes[8].receipt = receipt{}
			e.batches[3].handles = e.batches[3].handles[:1]
			h.reads = h.reads[:5]
		}, "and not event 08010000"},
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
			h.writes[2].number = 1
			e.batches[0].handles = append(e.batches[0].handles, handle{3})
			e.batches = append(e.batches[:2:2], e.batches[3:]...)
		}, "in a batch that an authority signed"},
		{"a write joins a batch that was answered before it began", func(h *history, e *finalLog) {
			h.writes[7].call = 15
			h.writes[7].ret = 16
		}, "after another one in its batch returned"},
		{"a batch that an authority signed is shared", func(h *history, e *finalLog) {
			h.writes[8].number = 1
			h.writes[7].number = 1
		}, "the digest 01010000"},
		{"the number of the cluster's batches has a gap", func(h *history, e *finalLog) {
			h.writes[8].receipt.number = 3
			e.batches[3].number = 3
		}, "not linearizable"},
		{
			"a repetition gets another receipt",
			func(h *history, e *finalLog) { h.writes[6].receipt.recorded++ },
			"write 01000000 belongs to",
		},
		{
			"writes in one batch get other receipts",
			func(h *history, e *finalLog) { h.writes[7].receipt.number++ },
			"batch 01010000",
		},
		{
			"a position is given twice",
			func(h *history, e *finalLog) { h.writes[8].receipt.position = 0 },
			"position 0 belongs to",
		},
		{"a number is given twice", func(h *history, e *finalLog) {
			w := h.writes[0]
			w.handle = handle{3}
			w.receipt.position = 2
			w.receipt.digest = trust.Digest{9}
			h.writes = append(h.writes, w)
		}, "number {"},
		{"the wrong expected number", func(h *history, e *finalLog) {
			h.writes[4].expected = 2
			h.writes[4].call = 15
			h.writes[4].ret = 16
			h.writes[2].outcome = done
			h.writes[2].receipt = receipt{number: 2, position: 2, index: 12, digest: e.batches[2].digest}
		}, "not linearizable"},
		{"a later write is ordered before an earlier one", func(h *history, e *finalLog) {
			h.writes[0].call = 20
			h.writes[0].ret = 21
			h.writes[6] = h.writes[7]
			h.reads = h.reads[:4]
		}, "not linearizable"},
		{
			"two logs of one size",
			func(h *history, e *finalLog) { h.reads[2].root = trust.Digest{9} },
			"those of the log have",
		},
		{
			"a node shows more than there is",
			func(h *history, e *finalLog) { h.reads[3].size = 5 },
			"in the end there are 4",
		},
		{"a linearizable read is older than an acknowledged write", func(h *history, e *finalLog) {
			h.reads[4].call = 19
			h.reads[4].ret = 20
		}, "linearizable read"},
		{"a linearizable read is older than another node's answer", func(h *history, e *finalLog) {
			h.reads[4].size = 2
			h.reads[4].root = root(2)
			h.writes[2].outcome = unknown
			h.reads[3].ret = 14
			h.reads[3].call = 13
		}, "linearizable read"},
		{
			"a node hides what its log holds",
			func(h *history, e *finalLog) { h.reads[0].present = false },
			"present false",
		},
		{"a node shows what its log does not hold", func(h *history, e *finalLog) {
			h.reads[3].present = true
			h.reads[3].times = 1
		}, "present true"},
		{"a node shows an event twice", func(h *history, e *finalLog) { h.reads[0].times = 2 }, "2 times"},
		{
			"a node has applied an index and lacks its write",
			func(h *history, e *finalLog) { h.reads[2].applied = 11 },
			"has applied 11",
		},
		{"a node goes back", func(h *history, e *finalLog) {
			h.reads = append(h.reads, read{
				node:    1,
				boot:    1,
				call:    7,
				ret:     8,
				handle:  handle{4},
				applied: 10,
				size:    1,
				root:    root(1),
			})
			h.writes[1].node = 0
			h.writes[7].node = 0
		}, "without a restart"},
		{"a node forgets what it acknowledged", func(h *history, e *finalLog) {
			h.reads = append(h.reads, read{node: 0, boot: 1, call: 3, ret: 5, handle: handle{4}, root: root(0)})
		}, "acknowledged position 0"},
		{
			"an unexpected response",
			func(h *history, e *finalLog) { h.noteError(client.ErrResponse) },
			"no node should give",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, e := sample()
			c.spoil(h, &e)
			if got := fmt.Sprint(findings(h, e)); !strings.Contains(got, c.want) {
				t.Errorf("check = %s, want a finding with %q", got, c.want)
			}
		})
	}
}

// A killed process may show a shorter log after its restart.
func TestRestartedNodeMayShowLess(t *testing.T) {
	h, e := sample()
	h.reads = append(h.reads, read{
		node:    1,
		boot:    2,
		call:    7,
		ret:     8,
		handle:  handle{4},
		applied: 10,
		size:    1,
		root:    root(1),
	})
	if wrong := findings(h, e); len(wrong) > 0 {
		t.Errorf("check = %v, want nothing", wrong)
	}
}

// A write with an unknown outcome may take effect after its return, but not before its call.
func TestUnknownOutcomeMayTakeEffectLate(t *testing.T) {
	h, e := sample()
	for i, at := range map[int]time.Duration{1: 30, 7: 30, 8: 60} {
		h.writes[i].call = at
		h.writes[i].ret = at + 1
	}

	h.writes[2].ret = 6
	h.writes[6].outcome = nothing
	h.reads = nil
	h.writes[4].call = 40
	h.writes[4].ret = 41
	if wrong := findings(h, e); len(wrong) > 0 {
		t.Errorf("check(effect after the call) = %v, want nothing", wrong)
	}

	h.writes[2].call = 50
	h.writes[2].ret = 51
	if wrong := findings(h, e); len(wrong) == 0 {
		t.Error("check(effect before the call) = nothing, want a finding: a refusal had counted it")
	}
}

func TestCheckCoverage(t *testing.T) {
	good := Report{Faults: map[string]int{"kill": 8}, OnLeader: 1, Reads: least, Linear: least}
	for _, c := range []struct {
		name   string
		change func(r *Report)
		want   bool
	}{
		{"all there", func(*Report) {}, true},
		{"too few faults", func(r *Report) { r.Faults = map[string]int{"kill": 7} }, false},
		{"no fault on the leader", func(r *Report) { r.OnLeader = 0 }, false},
		{"no reads", func(r *Report) { r.Reads = 0 }, false},
		{"no linearizable reads", func(r *Report) { r.Linear = 0 }, false},
	} {
		r := good
		c.change(&r)
		if err := r.checkCoverage(Options{Faults: 8, For: time.Second}); (err == nil) != c.want {
			t.Errorf("%s: proves = %v, want void %v", c.name, err, !c.want)
		}
	}

	for _, o := range []Options{{Cuts: true}, {FullDisk: true}, {Liar: true}, {Clocks: "node"}} {
		if err := good.checkCoverage(o); err == nil {
			t.Errorf("proves(%+v) of a run without such a fault = nil, want void", o)
		}
	}

	for _, c := range []struct {
		before, after int
		want          bool
	}{{least, least, true}, {least - 1, least, false}, {least, least - 1, false}} {
		if err := checkLoad(c.before, c.after); (err == nil) != c.want {
			t.Errorf("loaded(%d, %d) = %v, want void %v", c.before, c.after, err, !c.want)
		}
	}
}

// After a restore, the writes in the backup must be unchanged, and later writes must not reappear.
func TestAfterARestore(t *testing.T) {
	h, e := sample()
	e.locate()
	next := h.after(e, savedBackup{size: 2})
	left := finalLog{batches: e.batches[:2], roots: e.roots[:3]}
	if wrong := findings(next, left); len(wrong) > 0 {
		t.Errorf("check(what the backup holds) = %v, want nothing", wrong)
	}

	if n := next.acknowledged(next.now()); n != 0 {
		t.Errorf("acknowledged() = %d, want none yet", n)
	}

	if wrong := findings(next, e); len(wrong) == 0 {
		t.Error("check(a batch that came after the backup) = nothing, want a finding")
	}

	left.batches[1].recorded++
	if wrong := findings(next, left); len(wrong) == 0 {
		t.Error("check(another time than before the restore) = nothing, want a finding")
	}
}
