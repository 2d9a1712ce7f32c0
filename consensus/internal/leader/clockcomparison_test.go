//go:build integration

package leader

import (
	"testing"
	"testing/synctest"
	"time"
)

// A single clock never decides the time of a cluster, not even the leader's. Node a leads. Each
// case wants the voter whose clock is trusted, or "" for none.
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
		{
			name:   "all agree",
			ahead:  ahead{"a": 0, "b": 30 * time.Second, "c": -30 * time.Second},
			voters: 3,
			want:   "a",
		},
		{name: "one follower is wrong", ahead: ahead{"a": 0, "b": 10 * m, "c": 0}, voters: 3, want: "a"},
		{name: "the leader is wrong", ahead: ahead{"a": 0, "b": 10 * m, "c": 10 * m}, voters: 3, want: "b"},
		{name: "the leader is wrong and one is away", ahead: ahead{"a": 0, "b": 10 * m}, voters: 3, want: ""},
		{
			name:          "the same, the other provinces know better",
			ahead:         ahead{"a": 0, "b": 10 * m},
			voters:        3,
			peerOffset:    10 * m,
			hasPeerOffset: true,
			want:          "b",
		},
		{
			name:          "the same, the leader is right",
			ahead:         ahead{"a": 0, "b": 10 * m},
			voters:        3,
			hasPeerOffset: true,
			want:          "a",
		},
		{
			name:          "the same, both are wrong",
			ahead:         ahead{"a": 0, "b": 10 * m},
			voters:        3,
			peerOffset:    -5 * m,
			hasPeerOffset: true,
			want:          "",
		},
		{name: "nobody was heard yet", ahead: ahead{"a": 0}, voters: 3, want: ""},
		{name: "one is away, the others agree", ahead: ahead{"a": 0, "c": time.Second}, voters: 3, want: "a"},
		{name: "three clocks, three times", ahead: ahead{"a": 0, "b": 10 * m, "c": -10 * m}, voters: 3, want: ""},
		{name: "two of four are not a majority", ahead: ahead{"a": 0, "b": 0, "c": m, "d": m}, voters: 4, want: ""},
		{
			name:          "a majority outweighs the other provinces",
			ahead:         ahead{"a": 0, "b": 0, "c": 0},
			voters:        3,
			peerOffset:    10 * m,
			hasPeerOffset: true,
			want:          "a",
		},
		{name: "a node alone", ahead: ahead{"a": 0}, voters: 1, want: "a"},
		{
			name:          "a node alone, contradicted",
			ahead:         ahead{"a": 0},
			voters:        1,
			peerOffset:    31 * time.Second,
			hasPeerOffset: true,
			want:          "",
		},
		{
			name:          "a node alone, confirmed",
			ahead:         ahead{"a": 0},
			voters:        1,
			peerOffset:    30 * time.Second,
			hasPeerOffset: true,
			want:          "a",
		},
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

// A reading expires after a while, and when this node's clock jumps. This node is a.
func TestClockReadingsExpire(t *testing.T) {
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
func TestJudgeLocalClock(t *testing.T) {
	type offsets = map[string]time.Duration
	const h = time.Hour
	for name, c := range map[string]struct {
		comparison              clockComparison
		confirmed, contradicted bool
	}{
		"one liar": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": h, "c": 0}},
			confirmed:    true,
			contradicted: false,
		},
		"one liar, one down": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": h}},
			confirmed:    false,
			contradicted: false,
		},
		"one voter and the provinces": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": h}, peerOffset: h, hasPeerOffset: true},
			confirmed:    false,
			contradicted: true,
		},
		"a majority": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": -h, "c": -h}},
			confirmed:    false,
			contradicted: true,
		},
		"within skew": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": time.Minute, "c": time.Minute}},
			confirmed:    true,
			contradicted: false,
		},
		"the provinces break a tie": {
			comparison:   clockComparison{offsets: offsets{"a": 0, "b": h, "c": -h}, hasPeerOffset: true},
			confirmed:    true,
			contradicted: false,
		},
		"no samples after a jump": {
			comparison:   clockComparison{offsets: offsets{"a": 0}, hasPeerOffset: true},
			confirmed:    false,
			contradicted: false,
		},
		"a non-voter": {
			comparison:   clockComparison{offsets: offsets{"b": h, "c": h}},
			confirmed:    false,
			contradicted: true,
		},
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
