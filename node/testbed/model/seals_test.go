package model_test

import (
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
)

// sealID is the esID of all seals, as with a real vendor. Their names differ.
const sealID = "esID"

// sealEvent has an authority state the status of some anchor's seal. Only the anchor's own
// authority and the seal's maker count.
func (w *world) sealEvent() bool {
	l := w.someLicence(func(l *licence) bool {
		return (l.identifier != "" || l.truth.IsFile) &&
			isUnshared(l.anchor) &&
			l.anchor.sealDrafts < maxSealEvents &&
			len(running(l.home().nodes)) > 0
	})
	if l == nil {
		return false
	}

	w.focusOn(l)
	a := l.anchor
	p := l.home()
	a.sealDrafts++
	by := pick(w, "authority", append([]*authority{a.authority}, p.authorities...))
	f := model.Fact{
		Kind:        model.Seal,
		Province:    p.name(),
		Subject:     model.SealOf(a.id),
		EffectiveAt: int64(now() - trust.Time(w.drawNumber("hours ago", 3)/2*hour)),
		Status: pick(w, "status", []string{
			"suspended", "suspended", "valid", "valid", "valid", "cancelled", "revoked",
		}),
	}
	switch by {
	case a.authority:
	case p.authorities[0]:
		f.Kind = model.SealByMaker
	default:
		f.Subject += ", which is not its own," // so the fact concerns no credential
	}

	w.submit(&draft{by: by, fact: f, name: object{"seal": object{"id": sealID, "name": a.id}}})
	return true
}

// maxSealEvents bounds the events about one seal, like maxEvents.
const maxSealEvents = 6
