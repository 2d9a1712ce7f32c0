package model_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The ceremonies of provinces and of the coordinator.

// listAnchor publishes a trust list with a new anchor of an authority.
func (w *world) listAnchor(of *authority, since trust.Time, ca *trusttest.CA) *anchor {
	p := of.home
	a := newAnchor(fmt.Sprintf("%s.%d", of.ID, len(w.history)), of, ca)
	p.anchors = append(p.anchors, a)
	p.NewAnchors = []list.Anchor{w.newAnchorEntry(a, since)}
	w.notef("%s is granted since %s", a.id, since)
	w.publishList(p, func(*list.List) {})
	return a
}

func (w *world) addAnchor() bool {
	p := w.someProvince()
	w.listAnchor(pick(w, "authority", p.authorities), now(), p.CA)
	return true
}

func entryIn(l *list.List, id string) *list.Anchor {
	return &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == id })]
}

// setStanding gives the entry of a a new status from now on.
func (w *world) setStanding(a *anchor, e *list.Anchor, status list.Status) {
	e.History = append(slices.Clone(e.History), list.Period{Status: e.Status, Since: e.Since})
	e.Status = status
	e.Since = max(now(), e.Since+1)
	w.notef("%s", describe(w.stateFact(a.authority.home, model.Standing, a.id, string(status), e.Since)))
}

// changeAnchorStanding suspends, grants or withdraws an anchor.
func (w *world) changeAnchorStanding() bool {
	a := w.usedAnchor(isUnshared)
	if a == nil || entryIn(&a.authority.home.list().List, a.id).Status == list.Withdrawn {
		return false
	}

	w.publishList(a.authority.home, func(l *list.List) {
		e := entryIn(l, a.id)
		next := list.Granted
		if e.Status == list.Granted {
			next = pick(w, "status", []list.Status{list.Suspended, list.Suspended, list.Withdrawn})
		}

		w.setStanding(a, e, next)
	})

	return true
}

// nextPosition heals the federation and returns the position of the next batch of p.
func (w *world) nextPosition(p *province) uint64 {
	w.heal()
	s, _ := w.stateOf(p.nodes[0])
	return provinceIn(s, p).Log.NextPosition
}

// toggleGrant has the coordinator take away or give back a type that one authority claims. Without it,
// the authority's anchors are refused.
func (w *world) toggleGrant() bool {
	p := w.someProvince()
	types := []string{"*"}
	status := "granted"
	refused := slices.IndexFunc(p.authorities, func(a *authority) bool {
		return !w.nationalEntry(p).MayGrantType(a.ownType)
	})
	if refused < 0 {
		refused = max(w.drawNumber("authority", 4)-1, 0)
		types = []string{licenceType}
		status = "refused"
		for _, a := range slices.Delete(slices.Clone(p.authorities), refused, refused+1) {
			types = append(types, a.ownType)
		}
	}

	w.stateFact(p, model.Grant, p.authorities[refused].Code, status, now())
	w.notef("the anchors of %s are %s", p.authorities[refused].ID, status)
	w.signNational(p, func(e *national.Province) { e.Types = types })
	w.announceNationalList()
	w.focusOnProvince(p)
	return true
}

func (w *world) setMembership(p *province, status national.Status, change func(*national.Province)) {
	if w.restored != nil {
		w.heal()
	}

	w.expelled = true
	time.Sleep(time.Second) // periods differ in their dates
	w.signNational(p, func(e *national.Province) {
		e.History = append(slices.Clone(e.History), national.Period{Status: e.Status, Since: e.Since})
		e.Status = status
		e.Since = now()
		change(e)
	})

	w.notef("%s", describe(w.stateFact(p, model.Membership, p.name(), string(status), now())))
	w.announceNationalList()
}

// excludedProvince returns the province that is not admitted, or nil. There is at most one, so that a
// recovery finds its witnesses.
func (w *world) excludedProvince() *province {
	if all := filter(w.provinces, func(p *province) bool { return !w.isAdmitted(p) }); len(all) > 0 {
		return all[0]
	}

	return nil
}

// toggleMembership suspends a province, or admits the suspended one again.
func (w *world) toggleMembership() bool {
	p := w.excludedProvince()
	next := national.Admitted
	if p == nil {
		p = w.someProvince()
		next = national.Suspended
	}

	if w.nationalEntry(p).Status == national.Withdrawn {
		return false
	}

	w.focusOnProvince(p)
	if p.pinned > 0 {
		w.replaceStolenKeys(p)
	} else {
		w.setMembership(p, next, func(*national.Province) {})
	}

	return true
}

// lastHead returns the head of p that another province has.
func (w *world) lastHead(p *province) *head.Document {
	var heads []struct {
		Province trust.Province
		Envelope json.RawMessage
	}
	w.call(filter(w.provinces, w.isAdmitted)[0].nodes[0], request{route: "GET /v1/heads"}, &heads)
	for _, h := range heads {
		if h.Province == p.Code {
			return must(head.Read(h.Envelope))
		}
	}

	return nil
}

func refOf(h *head.Document) *national.HeadRef {
	return &national.HeadRef{Epoch: h.Epoch, Sequence: h.Sequence, Digest: h.Digest}
}

func (w *world) withdrawProvince() bool {
	p := w.excludedProvince()
	if p == nil || w.nationalEntry(p).Status == national.Withdrawn {
		return false
	}

	w.heal()
	h := w.lastHead(p)
	if h == nil || h.Epoch != w.nationalEntry(p).Epoch {
		return false
	}

	w.focusOnProvince(p)
	w.setMembership(p, national.Withdrawn, func(e *national.Province) { e.LastHead = refOf(h) })
	return true
}

// newEpoch starts a new epoch of a province from a log on which all once agreed. Its later events
// are truncated.
func (w *world) newEpoch() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) {
		return false
	}

	if w.chance("from the whole log", 40) {
		w.heal()
	} else {
		w.maybeSubmitEvent(p)
	}

	w.beginEpoch(p, p.checkpoints[max(0, len(p.checkpoints)-1-w.drawNumber("checkpoints back", 3)/2)])
	w.announceNationalList()
	if nodes := running(p.nodes); len(nodes) > 0 && w.chance("list at once", 50) {
		w.sendList(nodes[0])
	}

	w.focusOnProvince(p)
	return true
}

// beginEpoch starts an epoch from a checkpoint, which truncates the later facts.
func (w *world) beginEpoch(p *province, from checkpoint) {
	p.checkpoints = []checkpoint{from}
	for _, f := range w.truth.Facts() {
		if f.Province == p.name() && f.Kind.Record() == model.StatusLog && !from.facts[f] {
			w.notef("cut: %s", describe(f))
			w.truth.Truncate(f)
			if w.restored == p {
				w.truth.Lose(f) // `hutong national new-epoch` asks the coordinator to accept that
			}
		}
	}

	w.signEpoch(p, from.log)
}

// signEpoch signs the lists of a new epoch.
func (w *world) signEpoch(p *province, from national.LogState) {
	p.oldEpoch = true
	p.inCeremony = true
	w.signNational(p, func(e *national.Province) {
		e.Epoch++
		e.LogState = &from
	})

	w.notef("%s begins epoch %d from %d leaves", p.Code, w.nationalEntry(p).Epoch, from.Size)
	w.signFirstList(p)
}

// signFirstList signs the first trust list of the province's new epoch.
func (w *world) signFirstList(p *province) {
	p.signList(func(l *list.List) {
		l.Epoch = w.nationalEntry(p).Epoch
		l.Number = 1
		l.Previous = trust.Digest{}
	})
}
