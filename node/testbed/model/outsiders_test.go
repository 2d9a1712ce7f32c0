package model_test

import (
	"crypto/rand"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const notJoined = "530000"

var outsiders = map[model.Outsider]string{
	model.Stranger:   "stranger",
	model.Unenrolled: "unenrolled",
	model.Renewed:    "renewed",
	model.Moved:      "moved",
	model.Impostor:   "impostor",
}

// isEnrolled reports whether a listed authority issued l under an anchor, and so keeps its status.
func (l *licence) isEnrolled() bool { return !l.truth.IsForged && l.truth.Outsider == 0 }

func newSelfSigned(name, code string, key *sm2sig.PrivateKey) *certs.Certificate {
	t := certs.Template{CommonName: name, OrganizationCode: code, NotBefore: now() - year, NotAfter: now() + year}
	return must(certs.Parse(must(certs.CreateSelfSigned(rand.Reader, t, key))))
}

// sealAsOutsider has somebody seal a file under a certificate that no list has.
func (w *world) sealAsOutsider() bool {
	p := w.someProvince()
	kind := model.Outsider(1 + w.drawNumber("outsider", len(outsiders)))
	a := &anchor{
		id:        fmt.Sprint(outsiders[kind], ".", len(w.history)),
		authority: pick(w, "authority", p.authorities),
		key:       trusttest.NewKey(),
	}
	region := p.name()
	ca := p.CA
	if kind == model.Stranger {
		region = notJoined
		ca = w.Root
	}

	if kind == model.Moved {
		ca = w.Root
	}

	if kind == model.Stranger || kind == model.Unenrolled {
		a.authority = &authority{
			Authority: &trusttest.Authority{
				AuthorityConfig: trusttest.AuthorityConfig{
					Code: string(must(identifier.MakeUSCC("11", region, "99999999"))),
				},
			},
			home: p,
		}
	}

	a.certificate = ca.Certify(certs.Template{CommonName: a.id, OrganizationCode: a.authority.Code}, a.key.Public())
	if kind == model.Impostor {
		a.certificate = newSelfSigned(a.id, a.authority.Code, a.key)
	}

	l := w.newLicence(a, now(), asOFD)
	l.truth.Outsider = kind
	l.truth.Province = region
	l.sign()
	w.notef("an outsider seals %s in the name of %s", l, a.authority.Code)
	w.focusOn(l)
	return true
}

// sealWithWithdrawnKey withdraws an anchor, whose key then seals a file under a self-made certificate. That
// must not make it an outsider.
func (w *world) sealWithWithdrawnKey() bool {
	listed := w.usedAnchor(isUnshared)
	if listed == nil {
		return false
	}

	if p := listed.authority.home; entryIn(&p.list().List, listed.id).Status != list.Withdrawn {
		w.publishList(p, func(l *list.List) { w.setStanding(listed, entryIn(l, listed.id), list.Withdrawn) })
	}

	time.Sleep(time.Second)
	a := *listed
	a.certificate = newSelfSigned("somebody else", "", a.key)
	l := w.newLicence(&a, now(), asOFD)
	l.truth.IsForged = true
	l.sign()
	w.notef("the withdrawn key seals %s under a self-made certificate", l)
	w.focusOn(l)
	return true
}

// toggleCompleteness has a province state that it has listed all issuers of the licences, or take that back.
func (w *world) toggleCompleteness() bool {
	p := w.someProvince()
	types := []string{licenceType}
	status := "stated"
	if len(p.list().CompleteTypes) > 0 {
		types = nil
		status = "dropped"
	}

	w.notef("completeness of %s", describe(w.stateFact(p, model.Completeness, p.name(), status, now())))
	w.publishList(p, func(l *list.List) { l.CompleteTypes = types })
	w.focusOnProvince(p)
	return true
}
