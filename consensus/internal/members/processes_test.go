//go:build integration

package members

import "testing"

// Duplicate processes are distinguished from restarts.
func TestDuplicateProcessesAreDetected(t *testing.T) {
	a := processID{1}
	b := processID{2}
	c := processID{3}
	d := processID{4}
	for _, test := range []struct {
		name string
		seen []processID
		want int // index of the first that is one of two; -1: none
	}{
		{"one run", []processID{a, a, a}, -1},
		{"restarts", []processID{a, b, b, c, c}, -1},
		{"a late word of the run before", []processID{a, b, a, b, b}, 3},
		{"one return is not enough", []processID{a, b, a, a, a}, -1},
		{"a return, then a restart", []processID{a, b, a, c, c}, -1},
		{"two runs return, one after the other", []processID{a, b, a, c, d, c, c}, -1},
		{"in turn", []processID{a, b, a, b}, 3},
		{"one of two restarts again and again", []processID{a, b, a, c, a, c}, 5},
	} {
		var tracker processTracker
		got := -1
		for i, run := range test.seen {
			if tracker.observeAndDetectDuplicate("n1", run, tracker.currentSequence()) && got < 0 {
				got = i
			}

			if tracker.observeAndDetectDuplicate("n2", processID{9}, tracker.currentSequence()) {
				t.Errorf("%s: n2, which runs once, is one of two", test.name)
			}
		}

		if got != test.want {
			t.Errorf("%s: two processes noticed at %d, want %d", test.name, got, test.want)
		}
	}

	var tracker processTracker
	for i := range 1000 {
		tracker.observeAndDetectDuplicate("n1", processID{byte(i), byte(i >> 8)}, tracker.currentSequence())
	}

	if got := len(tracker.runsByNodeID["n1"]); got > maxRunsPerNode {
		t.Errorf("remembers %d runs, want at most %d", got, maxRunsPerNode)
	}
}

// A node that was frozen while another restarted completes its handshakes with both runs in any order.
func TestStalledHandshakesAreNotDuplicates(t *testing.T) {
	var tracker processTracker
	old := processID{1}
	restarted := processID{2}
	tracker.observeAndDetectDuplicate("n1", old, tracker.currentSequence())
	frozen := tracker.currentSequence()
	for i := range 3 {
		if tracker.observeAndDetectDuplicate("n1", restarted, tracker.currentSequence()) {
			t.Fatalf("after %d stalled handshakes: the restarted process is reported as a duplicate", i)
		}

		if tracker.observeAndDetectDuplicate("n1", old, frozen) {
			t.Fatalf("after %d stalled handshakes: the old process is reported as a duplicate", i)
		}
	}
}
