//go:build integration

package members

import "testing"

// Duplicate processes are distinguished from restarts.
func TestProcesses(t *testing.T) {
	a := process{1}
	b := process{2}
	c := process{3}
	d := process{4}
	for _, test := range []struct {
		name string
		seen []process
		want int // index of the first that is one of two; -1: none
	}{
		{"one run", []process{a, a, a}, -1},
		{"restarts", []process{a, b, b, c, c}, -1},
		{"a late word of the run before", []process{a, b, a, b, b}, 3},
		{"one return is not enough", []process{a, b, a, a, a}, -1},
		{"a return, then a restart", []process{a, b, a, c, c}, -1},
		{"two runs return, one after the other", []process{a, b, a, c, d, c, c}, -1},
		{"in turn", []process{a, b, a, b}, 3},
		{"one of two restarts again and again", []process{a, b, a, c, a, c}, 5},
	} {
		var p processes
		got := -1
		for i, run := range test.seen {
			if p.observe("n1", run, p.now()) && got < 0 {
				got = i
			}

			if p.observe("n2", process{9}, p.now()) {
				t.Errorf("%s: n2, which runs once, is one of two", test.name)
			}
		}

		if got != test.want {
			t.Errorf("%s: two processes noticed at %d, want %d", test.name, got, test.want)
		}
	}

	var p processes
	for i := range 1000 {
		p.observe("n1", process{byte(i), byte(i >> 8)}, p.now())
	}

	if got := len(p.runs["n1"]); got > maxProcesses {
		t.Errorf("remembers %d runs, want at most %d", got, maxProcesses)
	}
}

// A node that was frozen while another restarted completes its handshakes with both runs in any order.
func TestStalledHandshakesAreNoDuplicate(t *testing.T) {
	var p processes
	old := process{1}
	restarted := process{2}
	p.observe("n1", old, p.now())
	frozen := p.now()
	for i := range 3 {
		if p.observe("n1", restarted, p.now()) || p.observe("n1", old, frozen) {
			t.Fatalf("observe() = true after %d stalled handshakes, want false", i)
		}
	}
}
