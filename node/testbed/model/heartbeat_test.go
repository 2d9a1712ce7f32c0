package model_test

import (
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations of authorities that have a heartbeat interval.

// coveredAuthority returns the authority of some licence that the log covers, or nil.
func (w *world) coveredAuthority() *authority {
	l := w.someLicence(func(l *licence) bool { return l.authority().covered && w.isInForce(l) })
	if l == nil {
		return nil
	}

	w.focusOn(l)
	return l.authority()
}

// toggleInterval has the province list or drop the heartbeat interval of an authority. Only one of
// its anchors has it.
func (w *world) toggleInterval(a *authority) {
	interval := uint32(model.HeartbeatIntervalSeconds)
	status := "made"
	if a.hasInterval = !a.hasInterval; !a.hasInterval {
		interval = 0
		status = "dropped"
	}

	a.reporting = true
	w.notef("%s", describe(w.stateFact(a.home, model.HeartbeatInterval, a.Code, status, now())))
	w.publishList(a.home, func(l *list.List) { entryIn(l, a.ID).StatusCoverage.Interval = interval })
}

func (w *world) changeInterval() bool {
	a := w.coveredAuthority()
	if a != nil {
		w.toggleInterval(a)
	}

	return a != nil
}

// changeHeartbeats has an authority report, stop its heartbeats and report again. All endpoints
// must follow each time.
func (w *world) changeHeartbeats() bool {
	a := w.coveredAuthority()
	if a == nil {
		return false
	}

	if !a.hasInterval {
		w.toggleInterval(a)
		w.isHealed = false
	}

	w.healAndWaitForAnswers()
	w.notef("%s stops its heartbeats", a.ID)
	a.reporting = false
	time.Sleep((model.HeartbeatIntervalSeconds + 1) * time.Second)
	w.waitForModelAnswers(w.recent[0])
	a.reporting = true
	w.waitForModelAnswers(w.recent[0])
	if w.chance("has a second source", 50) {
		w.loseSource(a)
	}

	if w.chance("drops its interval", 50) { // or most of its licences would be unknown from now on
		w.toggleInterval(a)
	}

	return true
}

// loseSource has a second source report once, while the first goes on, and then retires it.
func (w *world) loseSource(a *authority) {
	if w.nationalEntry(a.home).Status == national.Withdrawn {
		return // a withdrawn province refuses every heartbeat
	}

	var profile api.AuthorityProfile
	answer := w.call(running(a.home.nodes)[0], request{route: "GET /v1/authority", token: a.Token}, &profile)
	if answer.ok() && profile.Interval == 0 {
		return // the list with its interval was sent while the cluster had no leader
	}

	w.notef("a second source of %s reports and stops", a.ID)
	if !w.sendHeartbeat(a, "second", "") {
		w.failf("a healthy cluster has refused the second source of %s", a.ID)
	}

	w.truth.StopSource(a.Code, int64(now()))
	time.Sleep((model.HeartbeatIntervalSeconds + 1) * time.Second)
	w.waitForModelAnswers(w.recent[0])

	w.notef("%s retires its second source", a.ID)
	w.truth.RetireSource(a.Code)
	w.sendHeartbeat(a, "second", statuslog.RetireSource)
	w.waitForModelAnswers(w.recent[0])
}

// sendDefaultHeartbeat sends an issuer heartbeat of the authority's first source.
func (w *world) sendDefaultHeartbeat(a *authority) { w.sendHeartbeat(a, statuslog.DefaultSource, "") }

// sendHeartbeat uses the generation that the authority's profile shows. It reports success.
func (w *world) sendHeartbeat(a *authority, source string, action statuslog.SourceAction) bool {
	nodes := running(a.home.nodes)
	if len(nodes) == 0 {
		return false
	}

	n := pick(w, "node", nodes)
	var profile api.AuthorityProfile
	if !w.call(n, request{route: "GET /v1/authority", token: a.Token}, &profile).ok() {
		return false
	}

	sign := profile.NewHeartbeat(source, time.Now())
	sign.Batch = profile.LastBatch
	sign.Instance = profile.HighestSourceInstance(source) // it stands in for a connector that keeps running
	sign.Action = action
	q := request{route: "POST /v1/issuer-heartbeats", token: a.Token, body: sign}
	if !a.Operated {
		q.mediaType = api.EnvelopeMediaType
		q.body = must(sign.Sign(a.StatusKey))
	}

	if source == statuslog.DefaultSource {
		w.truth.RecordHeartbeat(a.Code, int64(now()))
	}

	return w.write(n, q, nil).ok()
}
