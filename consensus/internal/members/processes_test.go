//go:build integration

package members

import "testing"

// Each case lists the processes that successively claim to be n1. Restarts are harmless, but two
// processes that alternate are reported as duplicates.
func TestDuplicateProcessesAreDetected(t *testing.T) {
	a := processID{1}
	b := processID{2}
	c := processID{3}
	d := processID{4}
	for _, test := range []struct {
		name           string
		seen           []processID
		wantDetectedAt int // index of the first that is one of two; -1: none
	}{
		{name: "one run", seen: []processID{a, a, a}, wantDetectedAt: -1},
		{name: "restarts", seen: []processID{a, b, b, c, c}, wantDetectedAt: -1},
		{name: "a late word of the run before", seen: []processID{a, b, a, b, b}, wantDetectedAt: 3},
		{name: "one return is not enough", seen: []processID{a, b, a, a, a}, wantDetectedAt: -1},
		{name: "a return, then a restart", seen: []processID{a, b, a, c, c}, wantDetectedAt: -1},
		{
			name:           "two runs return, one after the other",
			seen:           []processID{a, b, a, c, d, c, c},
			wantDetectedAt: -1,
		},
		{name: "in turn", seen: []processID{a, b, a, b}, wantDetectedAt: 3},
		{name: "one of two restarts again and again", seen: []processID{a, b, a, c, a, c}, wantDetectedAt: 5},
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

		if got != test.wantDetectedAt {
			t.Errorf("%s: two processes noticed at %d, want %d", test.name, got, test.wantDetectedAt)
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

// Node n1 restarts while this node is frozen. Handshakes with the old process, which began before
// the freeze, then alternate with those of the new one. Neither is reported as a duplicate.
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
