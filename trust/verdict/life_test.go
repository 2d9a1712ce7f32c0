package verdict_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// promise has the police promise 60 s under another anchor than the credential's. The head has these signs.
func (w *world) promise(signs ...head.Signs) {
	w.anchor(shanghai, "ca").StatusCoverage.Interval = 60
	w.adjust = func(v *registry.View) {
		p := v.Provinces[shanghai]
		p.Head.TrustList.Digest, p.Head.Signs = p.List.Digest, signs
	}
}

// signedAgo gives the police a latest sign that was so many seconds old when the head was issued.
func (w *world) signedAgo(seconds trust.Time) {
	w.promise(head.Signs{First: now - 10*day, Latest: w.heads[shanghai].Issued - seconds})
}

var (
	silent    = codes{verdict.AuthoritySilent}
	notLoaded = codes{verdict.AuthorityNotLoaded}
)

var lifeRows = []row{
	{"at the end of the promise", func(w *world) { w.signedAgo(60) }, verdict.Valid, nil},
	{"a second past the promise", func(w *world) { w.signedAgo(61) }, verdict.Indeterminate, silent},
	{"the shortest interval counts", func(w *world) { w.signedAgo(31); w.police().StatusCoverage.Interval = 30 }, verdict.Indeterminate, silent},
	{"another authority is silent", func(w *world) { w.anchor(shanghai, "second").StatusCoverage.Interval = 60 }, verdict.Valid, nil},
	{"no sign yet", func(w *world) { w.promise(head.Signs{}) }, verdict.Indeterminate, notLoaded},
	{"the head lacks signs", func(w *world) { w.promise() }, verdict.Indeterminate, notLoaded},
	{"the head has too many signs", func(w *world) { s := head.Signs{First: 1, Latest: now}; w.promise(s, s) }, verdict.Indeterminate, notLoaded},

	{"punctual, under an old head", func(w *world) { w.age(300); w.signedAgo(60) }, verdict.Valid, nil},
	{"punctual, under a stale head", func(w *world) { w.age(301); w.signedAgo(60) }, verdict.Indeterminate, codes{verdict.StaleHead}},
	{"punctual, stale data accepted", func(w *world) { w.age(301); w.signedAgo(60); w.q.AcceptStale = true }, verdict.Valid, codes{verdict.StaleAccepted}},
	{"silent, stale data accepted", func(w *world) { w.signedAgo(61); w.q.AcceptStale = true }, verdict.Indeterminate, silent},

	{"silent, logged as valid", func(w *world) { w.signedAgo(61); w.state(statuslog.StatusValid, now-day) }, verdict.Indeterminate, silent},
	{"silent, revoked", func(w *world) { w.signedAgo(2 * day); w.state(statuslog.StatusRevoked, now-3*day) },
		verdict.Invalid, codes{verdict.CredentialRevoked, verdict.AuthoritySilent}},
	{"silent, suspended", func(w *world) { w.signedAgo(day + 50); w.state(statuslog.StatusSuspended, now-3*day) },
		verdict.Invalid, codes{verdict.CredentialSuspended, verdict.AuthoritySilent}},
	{"silent past grace, suspended", func(w *world) { w.signedAgo(day + 51); w.state(statuslog.StatusSuspended, now-3*day) },
		verdict.Indeterminate, codes{verdict.AuthoritySilent, verdict.CredentialSuspendedPastGrace}},
	{"revoked during the first load", func(w *world) { w.promise(head.Signs{}); w.state(statuslog.StatusRevoked, now-day) },
		verdict.Invalid, codes{verdict.CredentialRevoked, verdict.AuthorityNotLoaded}},

	{"asked about the second of the first sign", func(w *world) { w.signedAgo(0); w.q.ValidAt = now - 10*day }, verdict.Valid, nil},
	{"asked about the second before", func(w *world) { w.signedAgo(0); w.q.ValidAt = now - 10*day - 1 }, verdict.Indeterminate, codes{verdict.StatusNotCovered}},
	{"the first sign is ahead of this clock", func(w *world) { w.age(-5); w.promise(head.Signs{First: now + 5, Latest: now}) }, verdict.Valid, nil},
}

func TestVerdictHasTheAgeOfTheAuthority(t *testing.T) {
	w := newWorld(t)
	if got := w.judge().Evidence.Authority; got != nil {
		t.Errorf("without a promise, Evidence.Authority = %+v, want nil", got)
	}
	w.signedAgo(45)
	if got := w.judge().Evidence.Authority; got.IntervalSeconds != 60 || got.AsOf != now-55 || *got.AgeSeconds != 55 {
		t.Errorf("Evidence.Authority = %+v, want an interval of 60 s and an age of 55 s", got)
	}
}
