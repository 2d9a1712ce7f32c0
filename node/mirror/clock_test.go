//go:build integration

package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A mirror compares its clock with the signing times of the provinces' heads, and with the clocks
// of its upstream servers. want is a part of the reason for which it distrusts its clock, or empty
// if it trusts it. A gate is a one-way file transfer, which reports no time.
func TestClockEvidence(t *testing.T) {
	const day = 24 * time.Hour
	world := trusttest.NewWorld(trusttest.Config{})
	codes := []trust.Province{"310000", "320000", "330000"}
	for _, code := range codes {
		world.Admit(code)
	}

	stored := registry.View{
		National:          world.NextNational(nil),
		LatestCommandTime: world.Now(),
		Provinces:         map[trust.Province]*registry.Province{},
	}
	for code, p := range world.Provinces {
		p.NextList(nil)
		stored.Provinces[code] = &registry.Province{Code: code, Head: p.NextHead(stored.LatestCommandTime, nil)}
	}

	view := registry.NewView(stored)
	signedAt := view.LatestCommandTime.Std()
	for name, c := range map[string]struct {
		localOffset     time.Duration   // the mirror's clock, relative to the stored heads
		upstreamOffsets []time.Duration // each upstream's clock, likewise
		futureHeadCount int             // provinces whose heads of a day later were refused
		headJustArrived bool
		want            string
	}{
		"all agree":         {upstreamOffsets: []time.Duration{time.Second}, headJustArrived: true},
		"cut off for a day": {localOffset: day},
		"an upstream that is cut off": {
			localOffset:     day,
			upstreamOffsets: []time.Duration{day},
			headJustArrived: true,
		},
		"set back":                      {localOffset: -day, want: "is behind"},
		"slow, with old data":           {futureHeadCount: 2, want: "is behind"},
		"one province's clock is fast":  {futureHeadCount: 1},
		"the same while cut off":        {localOffset: day / 2, futureHeadCount: 1},
		"one of two upstreams is wrong": {upstreamOffsets: []time.Duration{day, time.Second}},
		"corrected after it was slow":   {localOffset: day, futureHeadCount: 3},
		"slow, by the upstream":         {upstreamOffsets: []time.Duration{day}, want: "its upstream"},
		"fast, by the upstream": {
			localOffset:     day,
			upstreamOffsets: []time.Duration{time.Second},
			want:            "its upstream",
		},
		"the heads refute the upstream": {upstreamOffsets: []time.Duration{-day}},
		"fast behind a gate":            {localOffset: day, headJustArrived: true, want: "the clock is ahead"},
		"fast, and the upstream is wrong": {
			localOffset:     day,
			upstreamOffsets: []time.Duration{-day},
			headJustArrived: true,
			want:            "the clock is ahead",
		},
		"a slow gate": {localOffset: 10 * time.Minute, headJustArrived: true},
	} {
		now := signedAt.Add(c.localOffset)
		status := files.Status{}
		status.Upstreams = []files.UpstreamStatus{{Name: "a directory", LastContactAt: now}}
		for _, offset := range c.upstreamOffsets {
			status.Upstreams = append(status.Upstreams, files.UpstreamStatus{
				RemoteTime: signedAt.Add(offset),
				ObservedAt: now,
			})
		}

		w := newClockWatch(func() time.Time { return now }, func() *registry.View { return view }, func() files.Status {
			return status
		})

		for _, code := range codes[:c.futureHeadCount] {
			w.futureHeadTimes[code] = view.LatestCommandTime.Add(day)
		}

		if c.headJustArrived {
			w.lastHeadArrivedAt = time.Now()
		}

		if got := w.doubtReason(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: doubtReason() = %q, want %q", name, got, c.want)
		}
	}
}
