package model_test

import (
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/model"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The operations of authorities that promise signs of life.

// promise has the province list or drop the promise of an authority. Only one of its anchors has it.
func (w *world) promise() bool {
	l := w.someLicence(func(l *licence) bool { return l.authority().covered })
	if l == nil {
		return false
	}
	a := l.authority()
	interval, status := uint32(model.Interval), "made"
	if a.promises = !a.promises; !a.promises {
		interval, status = 0, "dropped"
	}
	a.reporting = w.chance("reporting", 50)
	w.notef("%s", describe(w.state(a.home, model.Promise, a.Code, status, now())))
	w.publishList(a.home, func(l *list.List) { entryIn(l, a.ID).StatusCoverage.Interval = interval })
	w.touch(l)
	return true
}

// silence has an authority give a last sign of life, or start again. Then all doors must follow.
func (w *world) silence() bool {
	l := w.someLicence(func(l *licence) bool { return l.authority().promises })
	if l == nil {
		return false
	}
	a := l.authority()
	w.signOfLife(a)
	if a.reporting = !a.reporting; !a.reporting {
		w.notef("%s falls silent", a.ID)
		time.Sleep((model.Interval + 1) * time.Second)
	}
	w.touch(l)
	w.calm = false
	return w.healAndExpect()
}

// signOfLife sends a sign of life under the epoch that the authority's profile shows.
func (w *world) signOfLife(a *authority) {
	nodes := running(a.home.nodes)
	if len(nodes) == 0 {
		return
	}
	n := pick(w, "node", nodes)
	var profile api.AuthorityProfile
	if !w.call(n, request{route: "GET /v1/authority", token: a.Token}, &profile).ok() {
		return
	}
	sign := api.SignOfLife{Province: a.home.Code, Authority: a.Code, Epoch: profile.Epoch, Time: now(), Batch: profile.LastBatch}
	q := request{route: "POST /v1/signs-of-life", token: a.Token, body: sign}
	if !a.Operated {
		q.mediaType, q.body = api.EnvelopeType, must(sign.Sign(a.StatusKey))
	}
	w.truth.SignOfLife(a.Code, int64(now()))
	w.write(n, q, nil)
}
