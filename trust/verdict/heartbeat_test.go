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

// setHeartbeats gives the police a heartbeat interval of 60 s, on an anchor other than the
// credential's, and puts the given times into the head.
func (w *world) setHeartbeats(times ...head.HeartbeatTimes) {
	w.anchor(shanghai, "ca").StatusCoverage.Interval = 60
	w.adjustView = func(v *registry.View) {
		p := v.Provinces[shanghai]
		p.Head.TrustList.Digest = p.List.Digest
		intervals := slices.Repeat(p.List.HeartbeatIntervals[:1], len(times))
		p.Head.HeartbeatRuns, _ = head.NewHeartbeatRuns(p.Head.Issued, intervals, times)
	}
}

// setHeartbeatAge sets how old the latest heartbeat of the police was when the head was issued.
func (w *world) setHeartbeatAge(seconds trust.Time) {
	w.setHeartbeats(head.HeartbeatTimes{FirstAt: now - 10*day, LatestAt: w.heads[shanghai].Issued - seconds})
}

var (
	overdue   = findingList{verdict.HeartbeatOverdue}
	notLoaded = findingList{verdict.AuthorityNotLoaded}
)

// afterRecovery makes Shanghai the local province, with a report that nobody has acknowledged. change may
// alter that report, which is of a recovery that other provinces have completed.
func afterRecovery(change func(*registry.Loss)) func(*world) {
	return func(w *world) {
		adjustView := w.adjustView
		w.adjustView = func(v *registry.View) {
			if adjustView != nil {
				adjustView(v)
			}

			v.LocalProvince = shanghai
			v.Provinces[shanghai].IsLocal = true
			v.Provinces[zhejiang].IsLocal = false
			v.LossReport = &registry.Loss{To: registry.Extent{Epoch: v.Provinces[shanghai].Entry.Epoch}}
			change(v.LossReport)
		}
	}
}

func giveUpOnZhejiang(loss *registry.Loss) { loss.Without = []trust.Province{zhejiang} }

var heartbeatRows = []verdictCase{
	{"a complete recovery", afterRecovery(func(*registry.Loss) {}), verdict.Valid, nil},
	{
		"a recovery that gave up on a province",
		afterRecovery(giveUpOnZhejiang),
		verdict.Indeterminate,
		findingList{verdict.StatusesMayBeLost},
	},
	{
		"a recovery that ended with a new epoch",
		afterRecovery(func(loss *registry.Loss) { loss.To.Epoch-- }),
		verdict.Indeterminate,
		findingList{verdict.StatusesMayBeLost},
	},
	{"a loss is acknowledged", afterRecovery(func(loss *registry.Loss) {
		giveUpOnZhejiang(loss)
		loss.Acknowledged = now
	}), verdict.Valid, nil},
	{"a loss does not concern an authority with heartbeats", func(w *world) {
		w.setHeartbeatAge(0)
		afterRecovery(giveUpOnZhejiang)(w)
	}, verdict.Valid, nil},
	{"at the end of the interval", func(w *world) { w.setHeartbeatAge(60) }, verdict.Valid, nil},
	{"a second past the interval", func(w *world) { w.setHeartbeatAge(61) }, verdict.Indeterminate, overdue},
	{"the shortest interval counts", func(w *world) {
		w.setHeartbeatAge(31)
		w.policeAnchor().StatusCoverage.Interval = 30
	}, verdict.Indeterminate, overdue},
	{
		"another authority is overdue",
		func(w *world) { w.anchor(shanghai, "second").StatusCoverage.Interval = 60 },
		verdict.Valid,
		nil,
	},
	{"no heartbeat yet", func(w *world) { w.setHeartbeats(head.HeartbeatTimes{}) }, verdict.Indeterminate, notLoaded},
	{"the head is missing heartbeats", func(w *world) { w.setHeartbeats() }, verdict.Indeterminate, notLoaded},
	{"the head has too many heartbeats", func(w *world) {
		s := head.HeartbeatTimes{FirstAt: 1, LatestAt: now}
		w.setHeartbeats(s, s)
	}, verdict.Indeterminate, notLoaded},

	{"punctual, under an old head", func(w *world) {
		w.setHeadAge(300)
		w.setHeartbeatAge(60)
	}, verdict.Valid, nil},
	{"punctual, under a stale head", func(w *world) {
		w.setHeadAge(301)
		w.setHeartbeatAge(60)
	}, verdict.Indeterminate, findingList{verdict.StaleHead}},
	{"punctual, stale data accepted", func(w *world) {
		w.setHeadAge(301)
		w.setHeartbeatAge(60)
		w.input.AcceptStale = true
	}, verdict.Valid, findingList{verdict.StaleAccepted}},
	{"overdue, stale data accepted", func(w *world) {
		w.setHeartbeatAge(61)
		w.input.AcceptStale = true
	}, verdict.Indeterminate, overdue},

	{"overdue, logged as valid", func(w *world) {
		w.setHeartbeatAge(61)
		w.logStatus(statuslog.StatusValid, now-day)
	}, verdict.Indeterminate, overdue},
	{"overdue, revoked", func(w *world) {
		w.setHeartbeatAge(2 * day)
		w.logStatus(statuslog.StatusRevoked, now-3*day)
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked, verdict.HeartbeatOverdue}},
	{"overdue, suspended", func(w *world) {
		w.setHeartbeatAge(day + 50)
		w.logStatus(statuslog.StatusSuspended, now-3*day)
	},
		verdict.Invalid, findingList{verdict.CredentialSuspended, verdict.HeartbeatOverdue}},
	{"overdue past grace, suspended", func(w *world) {
		w.setHeartbeatAge(day + 51)
		w.logStatus(statuslog.StatusSuspended, now-3*day)
	},
		verdict.Indeterminate, findingList{verdict.HeartbeatOverdue, verdict.CredentialSuspendedPastGrace}},
	{"revoked during the first load", func(w *world) {
		w.setHeartbeats(head.HeartbeatTimes{})
		w.logStatus(statuslog.StatusRevoked, now-day)
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked, verdict.AuthorityNotLoaded}},

	{"asked about the second of the first heartbeat", func(w *world) {
		w.setHeartbeatAge(0)
		w.input.ValidAt = now - 10*day
	}, verdict.Valid, nil},
	{"asked about the second before", func(w *world) {
		w.setHeartbeatAge(0)
		w.input.ValidAt = now - 10*day - 1
	}, verdict.Indeterminate, findingList{verdict.StatusNotCovered}},
	{"the first heartbeat is ahead of this clock", func(w *world) {
		w.setHeadAge(-5)
		w.setHeartbeats(head.HeartbeatTimes{FirstAt: now + 5, LatestAt: now})
	}, verdict.Valid, nil},
}

func TestVerdictHasTheAgeOfTheAuthority(t *testing.T) {
	w := newWorld(t)
	if got := w.judge().Evidence.Authority; got != nil {
		t.Errorf("without an interval, Evidence.Authority = %+v, want nil", got)
	}

	// This also sets an interval of 60 s. The head is 10 s old, and says only that the heartbeat
	// was on time, so the heartbeat may be up to 70 s old.
	w.setHeartbeatAge(45)
	got := w.judge().Evidence.Authority
	if got.IntervalSeconds != 60 {
		t.Errorf("IntervalSeconds = %d, want 60", got.IntervalSeconds)
	}

	if got.AsOf != now-70 {
		t.Fatalf("AsOf = %v, want %v", got.AsOf, now-70)
	}

	if *got.AgeSeconds != 70 {
		t.Errorf("AgeSeconds = %d, want 70", *got.AgeSeconds)
	}
}

func TestUnknownHeartbeatAgeIsOmitted(t *testing.T) {
	for name, change := range map[string]worldChange{
		"no heartbeat":   func(w *world) { w.setHeartbeats() },
		"clock in doubt": func(w *world) { w.input.ClockInDoubt = true },
	} {
		w := newWorld(t)
		w.setHeartbeatAge(10)
		change(w)
		if age := w.judge().Evidence.Authority.AgeSeconds; age != nil {
			t.Errorf("%s: AgeSeconds = %d, want nil", name, *age)
		}
	}
}
