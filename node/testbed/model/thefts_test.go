package model_test

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// anchorTheft has an attacker forge a licence with a stolen key.
func (w *world) anchorTheft() bool {
	l := w.someLicence(func(l *licence) bool {
		return !l.anchor.stolen && !l.truth.IsFile && len(l.events) > 0 && w.isAdmitted(l.home())
	})
	if l != nil {
		w.stealKeyAndForge(l)
	}

	return l != nil
}

// stealKeyAndForge has an attacker forge l with its key. The province then lists the key as compromised, but only
// at one anchor: if the certificate is shared, at the other authority's.
func (w *world) stealKeyAndForge(l *licence) {
	a := l.anchor
	last := max(w.nextPosition(l.home()), 1) - 1
	time.Sleep(time.Second)
	a.stolen = true
	if a.twin != nil {
		a, a.twin.stolen = a.twin, true
		w.outcomes.add("operations", "theft of a shared key", "run")
	}

	w.focusOn(w.forge(l))
	w.notef("an attacker has the key of %s, and makes %s", a.id, w.recent[0])
	w.stateFact(l.home(), model.Compromise, a.keyName(), "", now())
	w.publishList(l.home(), func(next *list.List) {
		e := entryIn(next, a.id)
		e.CompromisedSince = now()
		e.LastTrustedIndex = &last
		if e.Status != list.Withdrawn {
			w.setStanding(a, e, list.Withdrawn)
		}
	})
}

// stealProvince is stealKeysOf for some province. It returns nil if one is not admitted.
func (w *world) stealProvince() (*province, []*model.Fact) {
	if w.excludedProvince() != nil {
		return nil, nil
	}

	return w.stealKeysOf(w.someProvince())
}

// stealKeysOf has an attacker with a province's keys list a backdated anchor, issue under it, and
// declare a licence valid. It returns the province and the attacker's statements.
func (w *world) stealKeysOf(p *province) (*province, []*model.Fact) {
	w.heal()
	honest := len(w.truth.Facts())
	time.Sleep(time.Second)
	a := w.listAnchor(p.authorities[0], now()-100*trusttest.Day, p.CA)
	p.anchors = p.anchors[:len(p.anchors)-1] // no honest operation uses it
	time.Sleep(time.Second)
	d := w.draftEvent(func(l *licence) bool { return l.home() == p && l.authority().Operated && !l.hasOtherNames() })
	if d != nil {
		d.fact.Status = "valid"
		w.submit(d)
	}

	l := w.newLicence(a, now()-50*trusttest.Day, asCode|asOFD)
	l.truth.IsForged = true
	l.sign()
	w.notef("an attacker has listed %s, and makes %s", a.id, l)
	w.focusOnProvince(p)
	w.focusOn(l)
	w.isHealed = false
	return p, w.truth.Facts()[honest:]
}

// provinceTheft has the coordinator answer a theft with a suspension alone.
func (w *world) provinceTheft() bool {
	p, _ := w.stealProvince()
	if p != nil {
		w.setMembership(p, national.Suspended, func(*national.Province) {})
	}

	return p != nil
}

// stealProvinceAndPin has the coordinator answer a theft with a pin. Sometimes the attacker also destroys the
// cluster.
func (w *world) stealProvinceAndPin() bool {
	p, stolen := w.stealProvince()
	if p == nil {
		return false
	}

	w.pinHonestHead(p, stolen)
	if len(p.backups) > 0 && w.chance("ransomware", 40) {
		w.notef("%s is lost and restored", p.Code)
		w.loseCluster(p)
		w.restoreFrom(p, pick(w, "backup", p.backups))
		w.replaceStolenKeys(p)
	}

	return true
}

// pinHonestHead has the coordinator pin the last head of p with an honest trust list.
func (w *world) pinHonestHead(p *province, stolen []*model.Fact) {
	w.maybeSubmitEvent(p) // the pin truncates it for good
	time.Sleep(time.Second)
	var history struct{ Heads [][]byte }
	witness := filter(w.provinces, func(other *province) bool { return other != p })[0].nodes[0]
	w.write(witness, request{route: "GET /v1/trust-lists/" + p.name() + "/history"}, &history)
	var last *head.Document
	for _, raw := range history.Heads {
		if h := must(head.Read(raw)); h.TrustList.Digest == p.Lists[len(p.Lists)-2].Digest {
			last = h
		}
	}

	if last == nil {
		w.failf("%s remembers no head with the last honest trust list of %s", witness.name, p.Code)
	}

	w.notef("the coordinator pins the head of %s, with %d leaves", last.Issued, last.Log.Size)
	p.pinned = len(p.Lists) - 1
	pin := w.stateFact(p, model.Pin, p.name(), "pinned", now())
	for _, f := range w.truth.Facts() {
		if slices.Contains(stolen, f) {
			f.VoidedBy = pin
		}

		if f.Province == p.name() && f.Kind.Record() == model.StatusLog && !f.AcknowledgedBefore(int64(last.Issued)) {
			w.truth.Lose(f)
		}
	}

	w.setMembership(p, national.Suspended, func(e *national.Province) {
		e.Compromised = &national.Compromise{Head: *refOf(last), TrustList: last.TrustList.Digest, Log: last.Log}
	})
}

// replaceStolenKeys brings a compromised province back: with new keys, in an epoch that continues
// the pinned list and log.
func (w *world) replaceStolenKeys(p *province) {
	headKeys := w.newHeadKey(p)
	w.setMembership(p, national.Admitted, func(e *national.Province) {
		e.Epoch++
		e.LogState = &e.Compromised.Log
		e.ListKeys = p.newListKey()
		e.HeadKeys = headKeys
	})

	p.Lists = p.Lists[:p.pinned]
	p.pinned = 0
	p.checkpoints = nil
	w.signFirstList(p)
	w.isHealed = false
	if w.chance("a mirror that never had the truncated events", 50) {
		w.wipeMirror(pick(w, "mirror", w.mirrors))
	}

	w.heal()
	for _, l := range filter(w.licences, func(l *licence) bool { return l.home() == p && len(l.events) > 0 }) {
		w.waitForModelAnswers(l)
	}
}
