//go:build integration

package leader

import (
	"testing"
	"testing/synctest"
	"time"
)

// A single clock never decides the time of a cluster, not even the leader's.
func TestWhoseClockIsUsed(t *testing.T) {
	const m = time.Minute
	type ahead = map[string]time.Duration
	for _, c := range []struct {
		name          string
		ahead         ahead
		voters        int
		peerOffset    time.Duration
		hasPeerOffset bool
		want          string
	}{
		{"all agree", ahead{"a": 0, "b": 30 * time.Second, "c": -30 * time.Second}, 3, 0, false, "a"},
		{"one follower is wrong", ahead{"a": 0, "b": 10 * m, "c": 0}, 3, 0, false, "a"},
		{"the leader is wrong", ahead{"a": 0, "b": 10 * m, "c": 10 * m}, 3, 0, false, "b"},
		{"the leader is wrong and one is away", ahead{"a": 0, "b": 10 * m}, 3, 0, false, ""},
		{"the same, the other provinces know better", ahead{"a": 0, "b": 10 * m}, 3, 10 * m, true, "b"},
		{"the same, the leader is right", ahead{"a": 0, "b": 10 * m}, 3, 0, true, "a"},
		{"the same, both are wrong", ahead{"a": 0, "b": 10 * m}, 3, -5 * m, true, ""},
		{"nobody was heard yet", ahead{"a": 0}, 3, 0, false, ""},
		{"one is away, the others agree", ahead{"a": 0, "c": time.Second}, 3, 0, false, "a"},
		{"three clocks, three times", ahead{"a": 0, "b": 10 * m, "c": -10 * m}, 3, 0, false, ""},
		{"two of four are not a majority", ahead{"a": 0, "b": 0, "c": m, "d": m}, 4, 0, false, ""},
		{"a majority outweighs the other provinces", ahead{"a": 0, "b": 0, "c": 0}, 3, 10 * m, true, "a"},
		{"a node alone", ahead{"a": 0}, 1, 0, false, "a"},
		{"a node alone, contradicted", ahead{"a": 0}, 1, 31 * time.Second, true, ""},
		{"a node alone, confirmed", ahead{"a": 0}, 1, 30 * time.Second, true, "a"},
	} {
		comparison := clockComparison{
			selfID:        "a",
			offsets:       c.ahead,
			voterCount:    c.voters,
			tolerance:     30 * time.Second,
			peerOffset:    c.peerOffset,
			hasPeerOffset: c.hasPeerOffset,
		}
		if got := comparison.trustedVoterID(); got != c.want {
			t.Errorf("%s: trustedVoterID() = %q, want %q", c.name, got, c.want)
		}
	}
}

// A reading expires after a while, and when this node's clock jumps.
func TestOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var readings clockReadings
		askedAt := time.Now()
		time.Sleep(2 * time.Second)

		// The clock of b is an hour ahead.
		readings.record("b", askedAt.Add(time.Second+time.Hour), time.Now(), askedAt, time.Now())
		time.Sleep(ClockReadingLifetime / 2)
		if got := readings.offsets("a", []string{"a", "b", "c"}, time.Now()); got["b"] != time.Hour || len(got) != 2 {
			t.Errorf("offsets = %v, want 0 of a and an hour of b", got)
		}

		if got := readings.offsets("a", []string{"a", "b"}, time.Now().Add(time.Hour)); len(got) != 1 {
			t.Errorf("offsets after this clock was put forward = %v, want that of a alone", got)
		}

		time.Sleep(ClockReadingLifetime)
		if got := readings.offsets("a", []string{"a", "b"}, time.Now()); len(got) != 1 {
			t.Errorf("offsets after %s more = %v, want that of a alone", ClockReadingLifetime, got)
		}
	})
}

// Node a decides from the offsets of other voters and provinces whether its clock is confirmed,
// contradicted, or neither.
func TestOnSelf(t *testing.T) {
	type offsets = map[string]time.Duration
	const h = time.Hour
	for name, c := range map[string]struct {
		comparison              clockComparison
		confirmed, contradicted bool
	}{
		"one liar":           {clockComparison{offsets: offsets{"a": 0, "b": h, "c": 0}}, true, false},
		"one liar, one down": {clockComparison{offsets: offsets{"a": 0, "b": h}}, false, false},
		"one voter and the provinces": {
			clockComparison{offsets: offsets{"a": 0, "b": h}, peerOffset: h, hasPeerOffset: true},
			false,
			true,
		},
		"a majority": {clockComparison{offsets: offsets{"a": 0, "b": -h, "c": -h}}, false, true},
		"within skew": {
			clockComparison{offsets: offsets{"a": 0, "b": time.Minute, "c": time.Minute}},
			true,
			false,
		},
		"the provinces break a tie": {
			clockComparison{offsets: offsets{"a": 0, "b": h, "c": -h}, hasPeerOffset: true},
			true,
			false,
		},
		"no samples after a jump": {clockComparison{offsets: offsets{"a": 0}, hasPeerOffset: true}, false, false},
		"a non-voter":             {clockComparison{offsets: offsets{"b": h, "c": h}}, false, true},
	} {
		c.comparison.selfID = "a"
		c.comparison.voterCount = 3
		c.comparison.tolerance = 30 * time.Second
		confirmed, contradicted := c.comparison.judgeLocalClock()
		if confirmed != c.confirmed {
			t.Errorf("%s: confirmed = %v, want %v", name, confirmed, c.confirmed)
		}

		if contradicted != c.contradicted {
			t.Errorf("%s: contradicted = %v, want %v", name, contradicted, c.contradicted)
		}
	}
}
