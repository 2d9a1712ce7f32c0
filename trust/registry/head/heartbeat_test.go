package head_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const secondsPerDay = 24 * 3600

// authorities is the true state of a province's authorities at the time of a head.
type authorities struct {
	intervals []list.HeartbeatInterval
	times     []head.HeartbeatTimes
}

// shares gives the probabilities of the states that make a head longer.
type shares struct {
	overdue, withoutHeartbeat float64
	newlyLoaded               float64 // the first heartbeat is later than the trust list says
}

func randomAuthorities(count int, s shares) authorities {
	random := rand.New(rand.NewPCG(uint64(count), 1))
	randomBelow := func(limit trust.Time) trust.Time { return trust.Time(random.Int64N(int64(limit))) }
	issuedAt := newHead().Issued
	var a authorities
	for range count {
		interval := []trust.Time{60, 900, 3600, secondsPerDay}[random.IntN(4)]
		since := issuedAt - 100*secondsPerDay - randomBelow(1000*secondsPerDay)
		times := head.HeartbeatTimes{FirstAt: since - randomBelow(2), LatestAt: issuedAt - randomBelow(interval+1)}
		if random.Float64() < s.newlyLoaded {
			times.FirstAt = since + 1 + randomBelow(30*secondsPerDay)
		}

		if random.Float64() < s.overdue {
			times.LatestAt = issuedAt - interval - 1 - randomBelow(10*secondsPerDay)
		}

		if random.Float64() < s.withoutHeartbeat {
			times.LatestAt = 0
		}

		a.intervals = append(a.intervals, list.HeartbeatInterval{Interval: uint32(interval), Since: since})
		a.times = append(a.times, times)
	}

	return a
}

// signedHead returns the head that describes a, as another province receives it.
func (a authorities) signedHead(t *testing.T) (doc *head.Document, omittedCount int) {
	t.Helper()
	h := newHead()
	runs, omittedCount := head.NewHeartbeatRuns(h.Issued, a.intervals, a.times)
	h.Heartbeats = runs.Encode(h.Issued)
	raw, err := h.Sign(keys()[0])
	if err != nil {
		t.Fatalf("Sign() with %d bytes of heartbeats = %v", len(h.Heartbeats), err)
	}

	return must(head.ReadCompact(must(head.Read(raw)).MarshalCompact())), omittedCount
}

// losses counts the authorities that are on time, but whose verdicts a head makes worse.
type losses struct {
	overdue          int
	establishedStart int // the trust list has the first heartbeat, but the head states a later one
}

// assertNeverBetter fails the test if doc gives an authority a better state than it has.
func (a authorities) assertNeverBetter(t *testing.T, doc *head.Document) (lost losses) {
	t.Helper()
	for i, truth := range a.times {
		got, isOverdue := doc.Heartbeat(a.intervals, i)
		isTrulyOverdue := truth.IsOverdueAt(a.intervals[i].Interval, doc.Issued)
		switch {
		case got.LatestAt > max(truth.LatestAt, 1): // the log is always complete up to 1970
			t.Fatalf("authority %d: latest heartbeat = %s, want at most %s", i, got.LatestAt, truth.LatestAt)
		case got.LatestAt.IsZero() && !truth.LatestAt.IsZero():
			t.Fatalf("authority %d has no latest heartbeat, so its suspensions would never become uncertain", i)
		case !isOverdue && isTrulyOverdue:
			t.Fatalf("authority %d with the heartbeats %+v is on time, want overdue", i, truth)
		case !isOverdue && got.FirstAt < truth.FirstAt:
			t.Fatalf("authority %d: first heartbeat = %s, want at least %s", i, got.FirstAt, truth.FirstAt)
		case isOverdue && !isTrulyOverdue:
			lost.overdue++
		case truth.FirstAt <= a.intervals[i].Since && got.FirstAt > a.intervals[i].Since:
			lost.establishedStart++
		}
	}

	return lost
}

// Five authorities promise a heartbeat every 60 s. Two are on time, one is overdue, one has sent
// none, and one began an hour ago. The head must encode them as in the specification. If it is read
// with the wrong number of authorities, even a punctual one is overdue.
func TestHeartbeatRunsKnownAnswer(t *testing.T) {
	issuedAt := newHead().Issued
	a := authorities{
		intervals: slices.Repeat([]list.HeartbeatInterval{{Interval: 60, Since: issuedAt - secondsPerDay}}, 5),
		times: []head.HeartbeatTimes{
			{FirstAt: issuedAt - secondsPerDay, LatestAt: issuedAt},
			{FirstAt: issuedAt - secondsPerDay, LatestAt: issuedAt - 60},
			{FirstAt: issuedAt - secondsPerDay, LatestAt: issuedAt - 61},
			{},
			{FirstAt: issuedAt - 3600, LatestAt: issuedAt},
		},
	}
	doc, _ := a.signedHead(t)
	want := []byte{0x05, 0x00, 0x02, 0x3e, 0x02, 0x00, 0x03, 0x91, 0x1c} // the example in the specification
	if !bytes.Equal(doc.Heartbeats, want) {
		t.Errorf("Heartbeats = %x, want %x", doc.Heartbeats, want)
	}

	for _, intervals := range [][]list.HeartbeatInterval{a.intervals[:4], append(a.intervals, a.intervals[0])} {
		if _, isOverdue := doc.Heartbeat(intervals, 0); !isOverdue {
			t.Errorf("with runs for 5 of %d authorities, the first is on time, want overdue", len(intervals))
		}
	}
}

// A head compresses the heartbeats of random authorities into a bounded size. That may make an
// authority look worse than it is, but never better. shares are the fractions of authorities in
// each state. lost counts the punctual authorities that appear overdue, and those whose first
// heartbeat appears later than it was.
func TestHeadIsNeverBetterThanTheTruth(t *testing.T) {
	for name, c := range map[string]struct {
		count          int
		shares         shares
		maxBytes       int
		mayDelayStarts bool
		wantOmissions  bool
	}{
		"all on time":          {count: 10_000, maxBytes: 4},
		"the most authorities": {count: list.MaxAnchors, maxBytes: 4},
		"a small province": {
			count:    200,
			shares:   shares{overdue: 0.2, withoutHeartbeat: 0.2, newlyLoaded: 0.2},
			maxBytes: 1 << 10,
		},
		"a few percent overdue": {
			count:    10_000,
			shares:   shares{overdue: 0.03, withoutHeartbeat: 0.01, newlyLoaded: 0.005},
			maxBytes: 3 << 10,
		},
		"all newly loaded":  {count: 10_000, shares: shares{newlyLoaded: 1}, maxBytes: 8},
		"all overdue":       {count: 10_000, shares: shares{overdue: 1}, maxBytes: 8},
		"half newly loaded": {count: 10_000, shares: shares{newlyLoaded: 0.5}, maxBytes: 8, mayDelayStarts: true},
		"half overdue":      {count: 10_000, shares: shares{overdue: 0.5}, maxBytes: 16 << 10},
		"during a restore":  {count: 10_000, shares: shares{withoutHeartbeat: 0.5}, maxBytes: 11 << 10},
		"too many runs": {
			count:          30_000,
			shares:         shares{overdue: 0.3, withoutHeartbeat: 0.3, newlyLoaded: 0.3},
			maxBytes:       24 << 10,
			mayDelayStarts: true,
			wantOmissions:  true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := randomAuthorities(c.count, c.shares)
			doc, omittedCount := a.signedHead(t)
			lost := a.assertNeverBetter(t, doc)
			t.Logf("%d bytes, %+v", len(doc.Heartbeats), lost)
			if len(doc.Heartbeats) > c.maxBytes {
				t.Errorf("the heartbeats take %d bytes, want at most %d", len(doc.Heartbeats), c.maxBytes)
			}

			if lost.overdue != omittedCount || (omittedCount > 0) != c.wantOmissions {
				t.Errorf("%d punctual authorities are overdue and %d are reported as omitted, want omissions: %t",
					lost.overdue, omittedCount, c.wantOmissions)
			}

			if lost.establishedStart > 0 && !c.mayDelayStarts {
				t.Errorf("%d authorities got the first heartbeat of a neighbour, want 0", lost.establishedStart)
			}
		})
	}
}

// A run describes consecutive authorities up to the index End. They are on time, overdue (only Time
// is set), or without a heartbeat (neither is set). HasSameStates compares these states and ignores
// the times.
func TestHasSameStates(t *testing.T) {
	published := head.HeartbeatRuns{{End: 1, IsOnTime: true}, {End: 2, IsOnTime: true, Time: 5}, {End: 4, Time: 7}}
	for name, c := range map[string]struct {
		runs head.HeartbeatRuns
		want bool
	}{
		"other times":  {head.HeartbeatRuns{{End: 2, IsOnTime: true}, {End: 3, Time: 8}, {End: 4, Time: 9}}, true},
		"one recovers": {head.HeartbeatRuns{{End: 3, IsOnTime: true}, {End: 4, Time: 7}}, false},
		"a reset":      {head.HeartbeatRuns{{End: 2, IsOnTime: true}, {End: 4}}, false},
		"no runs":      {nil, false},
	} {
		if got := c.runs.HasSameStates(published); got != c.want {
			t.Errorf("%s: HasSameStates() = %t, want %t", name, got, c.want)
		}
	}
}

// A run is two varints: twice its number of authorities plus an on-time bit, and an age.
func TestMalformedHeartbeats(t *testing.T) {
	for name, encoded := range map[string][]byte{
		"no age":               {3},
		"a truncated number":   {3, 0x80},
		"a padded count":       {0x83, 0, 0},
		"a padded age":         {3, 0x80, 0},
		"an empty run":         {1, 0},
		"in 1970":              binary.AppendUvarint([]byte{3}, uint64(newHead().Issued)+1),
		"above 64 bits":        bytes.Repeat([]byte{0xff}, 11),
		"a count that wraps":   append(binary.AppendUvarint([]byte{3, 0}, 1<<64-1), 0),
		"too many authorities": append(binary.AppendUvarint(nil, 2*list.MaxAnchors), 0, 2, 0),
	} {
		h := newHead()
		h.Heartbeats = encoded
		_, err := h.Payload()
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Malformed {
			t.Errorf("%s: Payload() = %v, want malformed", name, err)
		}
	}
}

func FuzzHeartbeats(f *testing.F) {
	f.Add([]byte{0x05, 0x00, 0x02, 0x3e, 0x02, 0x00, 0x03, 0x91, 0x1c})
	f.Fuzz(func(t *testing.T, encoded []byte) {
		h := newHead()
		h.Heartbeats = encoded
		raw, err := h.Sign(keys()[0])
		if err != nil {
			return
		}

		runs := must(head.Read(raw)).HeartbeatRuns
		start := 0
		for _, run := range runs {
			if run.End <= start || run.End > list.MaxAnchors {
				t.Fatalf("End = %d, want %d to %d", run.End, start+1, list.MaxAnchors)
			}

			if run.Time < 0 || run.Time > h.Issued {
				t.Fatalf("Time = %d, want 0 to %d", run.Time, h.Issued)
			}

			start = run.End
		}

		if got := runs.Encode(h.Issued); !bytes.Equal(got, encoded) {
			t.Errorf("Encode() = %x, want %x", got, encoded)
		}
	})
}

// FuzzNewHeartbeatRuns takes three bytes for each authority, which put its times around the head's.
// It repeats the authorities to reach the sizes at which runs are merged.
func FuzzNewHeartbeatRuns(f *testing.F) {
	f.Add([]byte{0, 0, 0, 20, 200, 20, 200, 20, 20, 20, 1, 20, 20, 20, 200}, uint16(1))
	f.Add([]byte{20, 30, 200, 20, 40, 200, 200, 20, 20, 0, 0, 0}, uint16(4000))
	f.Fuzz(func(t *testing.T, data []byte, repeats uint16) {
		issuedAt := newHead().Issued
		timeOf := func(b byte) trust.Time { return issuedAt + 10 - trust.Time(b) }
		var a authorities
		for b := range slices.Chunk(bytes.Repeat(data[:min(len(data)/3, 8)*3], int(repeats)%5000), 3) {
			times := head.HeartbeatTimes{LatestAt: timeOf(b[0]), FirstAt: timeOf(b[1])}
			if b[0] == 0 {
				times.LatestAt = 0
			}

			a.intervals = append(a.intervals, list.HeartbeatInterval{Interval: 60, Since: timeOf(b[2])})
			a.times = append(a.times, times)
		}

		doc, _ := a.signedHead(t)
		a.assertNeverBetter(t, doc)
	})
}
