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

func TestClockEvidence(t *testing.T) {
	const day = 24 * time.Hour
	world := trusttest.NewWorld(trusttest.Config{})
	codes := []trust.Province{"310000", "320000", "330000"}
	for _, code := range codes {
		world.Admit(code)
	}

	held := registry.View{
		National:          world.NextNational(nil),
		LatestCommandTime: world.Now(),
		Provinces:         map[trust.Province]*registry.Province{},
	}
	for code, p := range world.Provinces {
		p.NextList(nil)
		held.Provinces[code] = &registry.Province{Code: code, Head: p.NextHead(held.LatestCommandTime, nil)}
	}

	view := registry.NewView(held)
	signed := view.LatestCommandTime.Std()
	for name, c := range map[string]struct {
		own      time.Duration   // the mirror's clock, after the held heads
		upstream []time.Duration // the same of each upstream
		future   int             // provinces whose heads of a day later were refused
		arrived  bool
		want     string
	}{
		"all agree":                     {upstream: []time.Duration{time.Second}, arrived: true},
		"cut off for a day":             {own: day},
		"an upstream that is cut off":   {own: day, upstream: []time.Duration{day}, arrived: true},
		"set back":                      {own: -day, want: "is behind"},
		"slow, with old data":           {future: 2, want: "is behind"},
		"one province's clock is fast":  {future: 1},
		"the same while cut off":        {own: day / 2, future: 1},
		"one of two upstreams is wrong": {upstream: []time.Duration{day, time.Second}},
		"corrected after it was slow":   {own: day, future: 3},
		"slow, by the upstream":         {upstream: []time.Duration{day}, want: "its upstream"},
		"fast, by the upstream":         {own: day, upstream: []time.Duration{time.Second}, want: "its upstream"},
		"the heads refute the upstream": {upstream: []time.Duration{-day}},
		"fast behind a gate":            {own: day, arrived: true, want: "the clock is ahead"},
		"fast, and the upstream is wrong": {
			own:      day,
			upstream: []time.Duration{-day},
			arrived:  true,
			want:     "the clock is ahead",
		},
		"a slow gate": {own: 10 * time.Minute, arrived: true},
	} {
		now := signed.Add(c.own)
		status := files.Status{}
		status.Upstreams = []files.UpstreamStatus{{Name: "a directory", LastContactAt: now}}
		for _, theirs := range c.upstream {
			status.Upstreams = append(
				status.Upstreams,
				files.UpstreamStatus{RemoteTime: signed.Add(theirs), ObservedAt: now},
			)
		}

		w := newClockWatch(func() time.Time { return now }, func() *registry.View { return view }, func() files.Status {
			return status
		})

		for _, code := range codes[:c.future] {
			w.futureHeadTimes[code] = view.LatestCommandTime.Add(day)
		}

		if c.arrived {
			w.lastHeadArrivedAt = time.Now()
		}

		if got := w.doubtReason(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: doubtReason() = %q, want %q", name, got, c.want)
		}
	}
}
