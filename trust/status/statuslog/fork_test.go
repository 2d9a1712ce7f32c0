package statuslog_test

import (
	"fmt"
	"io"
	"math/bits"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/statuslog/statuslogtest"
)

func newLeaves(n int, label string) (leaves [][]byte) {
	for i := range n {
		leaves = append(
			leaves,
			statuslog.Leaf{Position: uint64(i), Recorded: 1000, RawBatch: []byte(label + fmt.Sprint(i))}.Marshal(),
		)
	}

	return leaves
}

// FindFork needs one leaf from each log per bit of the shorter size. It finds nothing if one log
// extends the other.
func TestFindFork(t *testing.T) {
	common := newLeaves(40, "a")
	for _, test := range []struct{ common, a, b int }{
		{0, 1, 1}, {0, 9, 30}, {1, 1, 1}, {7, 1, 2}, {8, 8, 3}, {16, 1, 24}, {31, 2, 9}, {32, 1, 1},
		{40, 100, 1}, {40, 1, 100}, {0, 0, 0}, {0, 0, 5}, {5, 0, 0}, {5, 0, 40}, {33, 30, 0},
	} {
		t.Run(fmt.Sprintf("%d common leaves, then %d and %d", test.common, test.a, test.b), func(t *testing.T) {
			log := func(more int, label string) [][]byte {
				return append(slices.Clone(common[:test.common]), newLeaves(test.common+more, label)[test.common:]...)
			}

			a := log(test.a, "x")
			b := log(test.b, "y")
			fetchCount := 0
			left := statuslogtest.NewSide(t, a)
			right := statuslogtest.NewSide(t, b)
			leaf := right.FetchLeaf
			right.FetchLeaf = func(index uint64) (statuslog.Inclusion, error) {
				fetchCount++
				return leaf(index)
			}

			fork, err := statuslog.FindFork(left, right)
			if maxFetches := bits.Len(uint(min(len(a), len(b)))); err != nil || fetchCount > maxFetches {
				t.Errorf("FindFork(%+v) asked for %d leaves, %v, want at most %d", test, fetchCount, err, maxFetches)
			}

			if forked := test.a > 0 && test.b > 0; forked != (fork != nil) {
				t.Errorf("FindFork(%+v) = %+v, want a fork: %v", test, fork, forked)
			}

			if fork != nil && (fork.Index != uint64(test.common) || fork.Check(left.Log, right.Log) != nil) {
				t.Errorf("FindFork(%+v) = a fork at %d, Check() = %v, want one at %d that holds",
					test, fork.Index, fork.Check(left.Log, right.Log), test.common)
			}
		})
	}
}

// FindFork fails if a side returns an error or a leaf that does not match its root.
func TestFindForkOfALiar(t *testing.T) {
	honest := statuslogtest.NewSide(t, newLeaves(9, "a"))
	for name, test := range map[string]struct {
		leaf func(index uint64) (statuslog.Inclusion, error)
		want trust.RefusalCode
	}{
		"leaves of another log": {statuslogtest.NewSide(t, newLeaves(9, "b")).FetchLeaf, trust.RootMismatch},
		"no path": {
			func(uint64) (statuslog.Inclusion, error) { return statuslog.Inclusion{Leaf: []byte{1}}, nil },
			trust.Malformed,
		},
		"silence": {
			func(uint64) (statuslog.Inclusion, error) { return statuslog.Inclusion{}, io.EOF },
			"error",
		},
	} {
		t.Run(name, func(t *testing.T) {
			fork, err := statuslog.FindFork(honest, statuslog.LogSide{Log: honest.Log, FetchLeaf: test.leaf})
			if fork != nil || refusalCode(err) != test.want {
				t.Errorf("FindFork() = %v, %v, want %q", fork, err, test.want)
			}
		})
	}
}

// The two logs have 9 and 12 leaves, and share the first 5.
func TestForkCheckRefusesAlteredProofs(t *testing.T) {
	a := newLeaves(9, "a")
	b := append(newLeaves(5, "a"), newLeaves(12, "b")[5:]...)
	stateA := statuslogtest.NewSide(t, a).Log
	stateB := statuslogtest.NewSide(t, b).Log
	if fork := statuslogtest.FindFork(t, a, b); fork.Check(stateA, stateB) != nil {
		t.Fatalf("Check() = %v, want no error", fork.Check(stateA, stateB))
	}

	for _, test := range []struct {
		name   string
		want   trust.RefusalCode
		change func(f *statuslog.Fork, a, b *national.LogState)
	}{
		{"same leaf", trust.Malformed, func(f *statuslog.Fork, _, _ *national.LogState) { f.B = f.A }},
		{"index beyond", trust.Malformed, func(f *statuslog.Fork, _, _ *national.LogState) { f.Index = 9 }},
		{"index moved", trust.RootMismatch, func(f *statuslog.Fork, _, _ *national.LogState) { f.Index = 4 }},
		{"path cut", trust.Malformed, func(f *statuslog.Fork, _, _ *national.LogState) { f.A.Path = f.A.Path[1:] }},
		{"path changed", trust.RootMismatch, func(f *statuslog.Fork, _, _ *national.LogState) { f.B.Path[0][0] ^= 1 }},
		{"no leaf", trust.Malformed, func(f *statuslog.Fork, _, _ *national.LogState) { f.A.Leaf = []byte{1} }},
		{"another root", trust.RootMismatch, func(_ *statuslog.Fork, _, b *national.LogState) { b.Root[0] ^= 1 }},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := *statuslogtest.FindFork(t, a, b)
			x := stateA
			y := stateB
			test.change(&f, &x, &y)
			if got := refusalCode(f.Check(x, y)); got != test.want {
				t.Errorf("Check(%s) = %q, want %q", test.name, got, test.want)
			}
		})
	}
}

// refusalCode returns the refusal's code, "" for nil and "error" for any other error.
func refusalCode(err error) trust.RefusalCode {
	if err == nil {
		return ""
	}

	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return "error"
}
