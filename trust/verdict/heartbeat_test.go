package verdict_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// setInterval gives the police a heartbeat interval of 60 s under another anchor than the
// credential's. The head has these times.
func (w *world) setInterval(times ...head.HeartbeatTimes) {
	w.anchor(shanghai, "ca").StatusCoverage.Interval = 60
	w.adjust = func(v *registry.View) {
		p := v.Provinces[shanghai]
		p.Head.TrustList.Digest = p.List.Digest
		intervals := slices.Repeat(p.List.HeartbeatIntervals[:1], len(times))
		p.Head.HeartbeatRuns, _ = head.NewHeartbeatRuns(p.Head.Issued, intervals, times)
	}
}

// heartbeatAgo gives the police a latest heartbeat that was so many seconds old when the head was
// issued.
func (w *world) heartbeatAgo(seconds trust.Time) {
	w.setInterval(head.HeartbeatTimes{FirstAt: now - 10*day, LatestAt: w.heads[shanghai].Issued - seconds})
}

var (
	overdue   = codes{verdict.HeartbeatOverdue}
	notLoaded = codes{verdict.AuthorityNotLoaded}
)

var heartbeatRows = []row{
	{"at the end of the interval", func(w *world) { w.heartbeatAgo(60) }, verdict.Valid, nil},
	{"a second past the interval", func(w *world) { w.heartbeatAgo(61) }, verdict.Indeterminate, overdue},
	{"the shortest interval counts", func(w *world) {
		w.heartbeatAgo(31)
		w.police().StatusCoverage.Interval = 30
	}, verdict.Indeterminate, overdue},
	{
		"another authority is overdue",
		func(w *world) { w.anchor(shanghai, "second").StatusCoverage.Interval = 60 },
		verdict.Valid,
		nil,
	},
	{"no heartbeat yet", func(w *world) { w.setInterval(head.HeartbeatTimes{}) }, verdict.Indeterminate, notLoaded},
	{"the head is missing heartbeats", func(w *world) { w.setInterval() }, verdict.Indeterminate, notLoaded},
	{"the head has too many heartbeats", func(w *world) {
		s := head.HeartbeatTimes{FirstAt: 1, LatestAt: now}
		w.setInterval(s, s)
	}, verdict.Indeterminate, notLoaded},

	{"punctual, under an old head", func(w *world) {
		w.age(300)
		w.heartbeatAgo(60)
	}, verdict.Valid, nil},
	{"punctual, under a stale head", func(w *world) {
		w.age(301)
		w.heartbeatAgo(60)
	}, verdict.Indeterminate, codes{verdict.StaleHead}},
	{"punctual, stale data accepted", func(w *world) {
		w.age(301)
		w.heartbeatAgo(60)
		w.q.AcceptStale = true
	}, verdict.Valid, codes{verdict.StaleAccepted}},
	{"overdue, stale data accepted", func(w *world) {
		w.heartbeatAgo(61)
		w.q.AcceptStale = true
	}, verdict.Indeterminate, overdue},

	{"overdue, logged as valid", func(w *world) {
		w.heartbeatAgo(61)
		w.state(statuslog.StatusValid, now-day)
	}, verdict.Indeterminate, overdue},
	{"overdue, revoked", func(w *world) {
		w.heartbeatAgo(2 * day)
		w.state(statuslog.StatusRevoked, now-3*day)
	},
		verdict.Invalid, codes{verdict.CredentialRevoked, verdict.HeartbeatOverdue}},
	{"overdue, suspended", func(w *world) {
		w.heartbeatAgo(day + 50)
		w.state(statuslog.StatusSuspended, now-3*day)
	},
		verdict.Invalid, codes{verdict.CredentialSuspended, verdict.HeartbeatOverdue}},
	{"overdue past grace, suspended", func(w *world) {
		w.heartbeatAgo(day + 51)
		w.state(statuslog.StatusSuspended, now-3*day)
	},
		verdict.Indeterminate, codes{verdict.HeartbeatOverdue, verdict.CredentialSuspendedPastGrace}},
	{"revoked during the first load", func(w *world) {
		w.setInterval(head.HeartbeatTimes{})
		w.state(statuslog.StatusRevoked, now-day)
	},
		verdict.Invalid, codes{verdict.CredentialRevoked, verdict.AuthorityNotLoaded}},

	{"asked about the second of the first heartbeat", func(w *world) {
		w.heartbeatAgo(0)
		w.q.ValidAt = now - 10*day
	}, verdict.Valid, nil},
	{"asked about the second before", func(w *world) {
		w.heartbeatAgo(0)
		w.q.ValidAt = now - 10*day - 1
	}, verdict.Indeterminate, codes{verdict.StatusNotCovered}},
	{"the first heartbeat is ahead of this clock", func(w *world) {
		w.age(-5)
		w.setInterval(head.HeartbeatTimes{FirstAt: now + 5, LatestAt: now})
	}, verdict.Valid, nil},
}

func TestVerdictHasTheAgeOfTheAuthority(t *testing.T) {
	w := newWorld(t)
	if got := w.judge().Evidence.Authority; got != nil {
		t.Errorf("without an interval, Evidence.Authority = %+v, want nil", got)
	}

	// The head is 10 s old, and says only that the heartbeat was on time.
	w.heartbeatAgo(45)
	got := w.judge().Evidence.Authority
	if got.IntervalSeconds != 60 {
		t.Errorf("IntervalSeconds = %d, want 60", got.IntervalSeconds)
	}

	if got.AsOf != now-70 {
		t.Errorf("AsOf = %v, want %v", got.AsOf, now-70)
	}

	if *got.AgeSeconds != 70 {
		t.Errorf("AgeSeconds = %d, want 70", *got.AgeSeconds)
	}
}
