package federation

import (
	"testing"
	"time"
)

var historyStart = time.Unix(1_800_000_000, 0)

// addHeads makes h see one head of the epoch each second, from firstSecond to lastSecond. The
// sequence of a head is its second.
func addHeads(h *headHistory, epoch uint64, firstSecond, lastSecond int) (now time.Time) {
	for second := firstSecond; second <= lastSecond; second++ {
		now = historyStart.Add(time.Duration(second) * time.Second)
		h.add(headNumber{epoch, uint64(second)}, now)
	}

	return now
}

func TestHeadHistoryJudge(t *testing.T) {
	steady := func(h *headHistory) time.Time { return addHeads(h, 1, 1, 1000) }
	justStarted := func(h *headHistory) time.Time { return addHeads(h, 1, 900, 1000) }
	stale := func(*headHistory) time.Time { return historyStart }
	newEpoch := func(h *headHistory) time.Time {
		addHeads(h, 1, 1, 1000)
		return addHeads(h, 2, 1001, 1010)
	}
	settledEpoch := func(h *headHistory) time.Time {
		addHeads(h, 1, 1, 1000)
		return addHeads(h, 2, 1001, 1400)
	}
	paused := func(h *headHistory) time.Time {
		addHeads(h, 1, 1, 1000)
		return addHeads(h, 1, 5000, 5000)
	}

	for _, c := range []struct {
		name     string
		run      func(*headHistory) time.Time
		peerHead headNumber
		want     headState
	}{
		{"the newest head", steady, headNumber{1, 1000}, headRecent},
		{"ahead of this node", steady, headNumber{1, 1001}, headRecent},
		{"the head of five minutes ago", steady, headNumber{1, 700}, headRecent},
		{"an older head", steady, headNumber{1, 685}, headMissing},
		{"no head", steady, headNumber{}, headMissing},
		{"after a restart, the first head seen", justStarted, headNumber{1, 900}, headRecent},
		{"after a restart, an earlier head", justStarted, headNumber{1, 899}, headUndecided},
		{"after a restart, no head", justStarted, headNumber{}, headUndecided},
		{"stale at this node too", stale, headNumber{1, 5}, headUndecided},
		{"the former epoch, at first", newEpoch, headNumber{1, 1000}, headUndecided},
		{"the new epoch", newEpoch, headNumber{2, 1001}, headRecent},
		{"the former epoch with a higher sequence", settledEpoch, headNumber{1, 9000}, headMissing},
		{"the head from before a long pause", paused, headNumber{1, 1000}, headUndecided},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := headHistory{maxHeadAge: 5 * time.Minute}
			now := c.run(&h)
			if got := h.judge(c.peerHead, now); got != c.want {
				t.Errorf("judge(%v) = %d, want %d", c.peerHead, got, c.want)
			}
		})
	}
}

func TestHeadHistoryIsBounded(t *testing.T) {
	h := headHistory{maxHeadAge: 24 * time.Hour}
	addHeads(&h, 1, 1, 3*24*60*60)
	if got, limit := len(h.samples), samplesPerMaxHeadAge+2; got > limit {
		t.Errorf("len(samples) = %d, want at most %d", got, limit)
	}
}
