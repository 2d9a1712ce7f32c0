package model_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations of authorities and CAs.

const hour = 3600

func (w *world) issueCodes() bool    { return w.issue(asCode) }
func (w *world) issueFile() bool     { return w.issue(asOFD) }
func (w *world) issueAllForms() bool { return w.issue(asCode | asOFD) }

func (w *world) issue(forms formSet) bool {
	return w.issueUnder(pick(w, "anchor", w.someProvince().anchors), forms)
}

func (w *world) issueUnder(a *anchor, forms formSet) bool {
	w.signAndStore(w.newLicence(a, now(), forms))
	return true
}

// signAndStore signs a new licence, and puts its file into the store.
func (w *world) signAndStore(l *licence) {
	l.sign()
	if l.identifier != "" {
		must(l.home().store.Add(l.forms[len(l.forms)-1].data))
		if w.chance("second seals", 30) {
			w.sealAgain(l)
		}
	}

	w.notef("%s, as codes: %v, as a file: %v", l, l.hasCodes(), l.identifier != "")
	w.focusOn(l)
}

var statuses = []string{
	"suspended", "suspended", "suspended", "suspended", "suspended", "valid", "valid", "valid", "valid", "valid",
	"valid", "valid", "revoked", "revoked", "rescinded", "cancelled", "lapsed", "superseded", "transferred",
	"not-active", "other",
}

// maxEvents bounds the events about one licence. The cost of a check doubles with each event whose
// fate is open.
const maxEvents = 10

func describe(f *model.Fact) string {
	text := fmt.Sprintf("%s %s since %s", f.Subject, f.Status, trust.Time(f.EffectiveAt))
	if f.Expires != 0 {
		text += fmt.Sprint(", expires ", trust.Time(f.Expires))
	}

	if f.Supersedes != nil {
		text += fmt.Sprint(", supersedes ", f.Supersedes)
	}

	if f.Kind == model.Affirmation {
		text += ", an affirmation"
	}

	if f.PassesTo != "" {
		text += ", passes to " + f.PassesTo
	}

	if f.Corrects != nil {
		text += ", corrects (" + describe(f.Corrects) + ")"
	}

	return text
}

// A draft is an event that has not been sent.
type draft struct {
	by      *authority
	licence *licence // nil unless the event is about a licence's status, from its own authority
	fact    model.Fact
	name    object // how the request names the subject
	target  *api.Position
}

// draftEvent returns an event about some genuine licence whose cluster is running, or nil.
func (w *world) draftEvent(keep func(*licence) bool) *draft {
	l := w.someLicence(func(l *licence) bool {
		isReachKnown := l.shows == nil || w.isLinked(l)
		return l.drafts < maxEvents && len(running(l.home().nodes)) > 0 && keep(l) && isReachKnown
	})
	if l == nil {
		return nil
	}

	w.focusOn(l)
	l.drafts++
	f := model.Fact{
		Kind:        model.Event,
		Province:    l.home().name(),
		Subject:     l.truth.Licence,
		Status:      pick(w, "status", statuses),
		EffectiveAt: int64(now()),
	}
	if w.chance("late", 15) {
		f.EffectiveAt -= int64(w.drawNumber("seconds", 60))
	}

	if !model.IsFinal(f.Status) && w.chance("expires", 50) && !l.truth.IsFile {
		f.Expires = int64(pick(w, "end", []trust.Time{
			now() + 3,
			now() + 20,
			now() + hour,
			now() + year,
			statuslog.NoExpiry,
		}))
	}

	d := &draft{by: l.authority(), licence: l, fact: f, name: l.requestName(w.chance("by identifier", 50))}
	w.addImpliedEffects(d)
	return d
}

func (w *world) submitStatusEvent() bool {
	d := w.draftEvent(func(*licence) bool { return true })
	if d != nil {
		w.submit(d)
	}

	return d != nil
}

// maybeSubmitEvent sometimes has an authority of p state an event in the middle of another operation.
// Faults need that more often than chance would bring it about.
func (w *world) maybeSubmitEvent(p *province) {
	if !w.chance("an event meanwhile", 60) {
		return
	}

	if d := w.draftEvent(func(l *licence) bool { return l.home() == p && w.isInForce(l) }); d != nil {
		w.submit(d)
	}
}

// isInForce reports whether the log has nothing against l.
func (w *world) isInForce(l *licence) bool {
	return w.truth.HealedAnswers(l.home().nodes[0].truth, l.truth, model.ScopeStatus, int64(now())) == model.Valid
}

// isInLog reports whether the log surely has an event.
func (w *world) isInLog(e loggedEvent) bool {
	return !e.fact.IsOpen() && slices.Contains(w.truth.Facts(), e.fact)
}

// correctEvent reverses a final event whose position is known.
func (w *world) correctEvent() bool {
	final := func(e loggedEvent) bool {
		return model.IsFinal(e.fact.Status) && w.isInLog(e) && !slices.Contains(w.moved, e.fact)
	}

	d := w.draftEvent(func(l *licence) bool {
		return l.shows == nil && slices.ContainsFunc(l.events, final)
	})
	if d == nil {
		return false
	}

	wrong := pick(w, "event", filter(d.licence.events, final))
	d.fact.Status = pick(w, "status", []string{"valid", "valid", "suspended"})
	d.fact.Corrects = wrong.fact
	d.target = &wrong.position
	if !w.relateCorrection(d) {
		return false
	}

	w.submit(d)
	return true
}

// json returns the request for the operator to sign. The reason lets resolveOpenWrites recognize the event.
func (d *draft) json(reason string) object {
	e := object{
		"status":    cmp.Or(d.fact.RequestedStatus, d.fact.Status),
		"effective": trust.Time(d.fact.EffectiveAt),
		"reason":    reason,
	}
	maps.Copy(e, d.name)

	if d.fact.Kind == model.Affirmation {
		e["expires"] = statuslog.NoExpiry
	} else if d.name["file"] != nil {
		e["neverAffirmed"] = true // the digest is right, but the log may not have an affirmation
	}

	if d.fact.Expires != 0 {
		e["expires"] = trust.Time(d.fact.Expires)
	}

	if d.target != nil {
		e["corrects"] = d.target
	}

	return object{"authority": d.by.Code, "events": []object{e}}
}

// event returns the event for the authority to sign.
func (d *draft) event(reason string) statuslog.Event {
	e := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Status:    must(statuslog.ParseStatus(d.fact.Status)),
		Reason:    reason,
		Effective: trust.Time(d.fact.EffectiveAt),
		Expires:   trust.Time(d.fact.Expires),
	}
	if d.target != nil {
		e.Corrects = &statuslog.EventRef{Position: d.target.Position, Index: d.target.Index}
	}

	switch l := d.licence; {
	case d.name["seal"] != nil:
		e.Kind = statuslog.KindSeal
		e.Subject = statuslog.SealSubject(sealID, d.name["seal"].(object)["name"].(string))
	case d.name["file"] != nil:
		e.Kind = statuslog.KindFile
		e.Subject = d.by.home.subjectKeys[0].FileSubject(d.name["file"].(trust.Digest))
		if d.fact.Kind == model.Affirmation {
			e.Kind = statuslog.KindAffirmation
		}
	case l == nil:
		e.Kind = statuslog.KindCertificate
		e.Subject = d.name["subject"].(trust.Subject)
	case d.name["identifier"] != nil:
		e.Subject = l.home().subjectKeys[0].Subject(l.identifier) // the oldest key, because the type has codes
	default:
		e.Subject = statuslog.HandleSubject(l.handle[:])
	}

	return e
}

// submit sends an event to some node of its province, and tells the model what became of it.
func (w *world) submit(d *draft) {
	a := d.by
	n := pick(w, "node", running(d.by.home.nodes))
	f := w.truth.StateFact(d.fact)
	w.notef("%s states: %s, as %v", a.ID, describe(f), d.name)
	q := request{route: "POST /v1/status-batches", token: a.Token, body: d.json(reasonOf(f))}
	wait := w.chance("wait", 60)
	if wait {
		q.route += "?wait=published"
	}

	if !a.Operated {
		q.mediaType = "application/cose"
		q.body = a.NextBatch(d.event(reasonOf(f)))
	}

	var receipt api.Receipt
	r := w.write(n, q, &receipt)
	switch r.problem.Code {
	case "wrong-number": // earlier batches were lost, and the authority gives them up
		a.Number = r.problem.Expected - 1
		q.body = a.NextBatch(d.event(reasonOf(f)))
		r = w.write(n, q, &receipt)
	case "approval-required":
		if p := w.propose(n, d, f); p != nil {
			w.approve(n, p)
		}

		return
	}

	if r.problem.Receipt != nil {
		receipt = *r.problem.Receipt
	}

	switch {
	case r.isRefused():
		w.truth.Drop(f)
	case receipt.Number != 0:
		w.recordLogged(n, d, f, api.Position{Position: receipt.Position, Index: uint32(receipt.First)}, wait && r.ok())
	}
}

// recordLogged tells the model that the cluster has acknowledged an event.
func (w *world) recordLogged(n *member, d *draft, f *model.Fact, at api.Position, published bool) {
	if d.licence != nil {
		d.licence.events = append(d.licence.events, loggedEvent{f, at})
	}

	if published {
		w.truth.Publish(f)
	}

	w.acknowledge(n, func(other *model.Fact) bool { return other == f })
	if n.home.oldEpoch {
		w.truth.Truncate(f)
	}
}

// A proposal is an event that waits for a second officer.
type proposal struct {
	*draft
	id     string
	stated *model.Fact // its label is the event's reason
	seen   int         // number of the licence's events at the time
}

func (w *world) propose(n *member, d *draft, f *model.Fact) *proposal {
	w.truth.Drop(f) // it has no effect before the approval
	var out struct{ ID string }
	propose := request{
		route: "POST /v1/status-proposals",
		token: d.by.Token,
		key:   rand.Text(),
		body:  d.json(reasonOf(f)),
	}
	if !w.write(n, propose, &out).ok() {
		return nil
	}

	p := &proposal{draft: d, id: out.ID, stated: f}
	n.home.proposed = append(n.home.proposed, p)
	if d.licence != nil {
		p.seen = len(d.licence.events)
	}

	return p
}

func (w *world) approve(n *member, p *proposal) {
	f := w.truth.Repeat(p.stated)
	var out struct{ Position *uint64 }
	r := w.write(n, request{route: "POST /v1/status-proposals/" + p.id + "/approve", token: p.by.secondToken}, &out)
	switch {
	case r.isRefused():
		w.truth.Drop(f)
	case r.ok() && p.licence != nil && slices.ContainsFunc(p.licence.events[p.seen:], w.isInLog):
		w.failf("the approval has succeeded, although %s has changed since the proposal", p.licence)
	case out.Position != nil:
		w.recordLogged(n, p.draft, f, api.Position{Position: *out.Position}, false)
	}
}

func (w *world) proposeEvent() bool {
	d := w.draftEvent(func(l *licence) bool { return l.authority().Operated && !l.hasOtherNames() })
	if d == nil {
		return false
	}

	w.notef("an officer proposes: %s", describe(&d.fact))
	if p := w.propose(pick(w, "node", running(d.by.home.nodes)), d, w.truth.StateFact(d.fact)); p != nil {
		w.proposals = append(w.proposals, p)
	}

	return true
}

func (w *world) approveProposal() bool {
	i := slices.IndexFunc(w.proposals, func(p *proposal) bool { return len(running(p.by.home.nodes)) > 0 })
	if i < 0 {
		return false
	}

	p := w.proposals[i]
	w.proposals = slices.Delete(w.proposals, i, i+1)
	w.notef("a second officer approves: %s", describe(p.stated))
	w.focusOn(p.licence)
	w.approve(pick(w, "node", running(p.by.home.nodes)), p)
	return true
}

// usedAnchor returns the anchor of some licence whose cluster is running, or nil.
func (w *world) usedAnchor(keep func(*anchor) bool) *anchor {
	anyStatus := w.chance("whatever its status", 30)
	l := w.someLicence(func(l *licence) bool {
		return keep(l.anchor) && len(running(l.home().nodes)) > 0 && (anyStatus || w.isInForce(l))
	})
	if l == nil {
		return nil
	}

	w.focusOn(l)
	return l.anchor
}

// certificateDraft returns an event of an authority about the certificate of an anchor.
func (w *world) certificateDraft(by *authority, about *anchor, status string) *draft {
	since := now() - trust.Time(w.drawNumber("hours ago", 2)*hour)
	return &draft{
		by: by,
		fact: model.Fact{
			Kind:        model.Certificate,
			Province:    by.home.name(),
			Subject:     about.id,
			Status:      status,
			EffectiveAt: int64(since),
		},
		name: object{
			"kind":    "certificate",
			"subject": statuslog.CertificateSubject(about.certificate.Issuer(), about.certificate.SerialDER),
		},
	}
}

func (w *world) ownCertificateEvent() bool {
	a := w.usedAnchor(isUnshared)
	if a != nil {
		w.submit(w.certificateDraft(a.authority, a, pick(w, "status", []string{
			"suspended",
			"valid",
			"valid",
			"cancelled",
			"revoked",
		})))
	}

	return a != nil
}

// foreignCertificateEvent has an authority revoke the certificate of another. That must have no effect.
func (w *world) foreignCertificateEvent() bool {
	a := w.usedAnchor(isUnshared)
	if a == nil {
		return false
	}

	others := filter(a.authority.home.authorities, func(other *authority) bool { return other != a.authority })
	by := others[w.drawNumber("authority", 4)/3] // mostly the one that lists the CA
	d := w.certificateDraft(by, a, "revoked")
	d.fact.Subject += ", which is not its own," // so the fact concerns no credential
	w.submit(d)
	return true
}

var crlStatuses = map[certs.Reason]string{
	certs.Unspecified:          "revoked",
	certs.KeyCompromise:        "revoked",
	certs.CessationOfOperation: "cancelled",
	certs.CertificateHold:      "suspended",
	certs.RemoveFromCRL:        "valid",
}

// importCRL has the CA list a certificate or lift its hold, in a complete CRL or in a delta. The
// authority that lists the CA imports the CRL.
func (w *world) importCRL() bool {
	a := w.usedAnchor(func(a *anchor) bool { return !a.otherCA })
	if a == nil {
		return false
	}

	p := a.authority.home
	time.Sleep(time.Second) // CRLs differ in their dates
	entries := p.crl.Entries
	i := slices.IndexFunc(entries, func(e certs.RevokedEntry) bool {
		return slices.Equal(e.SerialDER, a.certificate.SerialDER)
	})

	switch {
	case i < 0:
		reason := pick(w, "reason", []certs.Reason{
			certs.Unspecified,
			certs.KeyCompromise,
			certs.CessationOfOperation,
			certs.CertificateHold,
			certs.CertificateHold,
		})
		entries = append(entries, certs.RevokedEntry{
			SerialDER: a.certificate.SerialDER,
			Reason:    reason,
			RevokedAt: now() - trust.Time(w.drawNumber("hours ago", 2)*hour),
		})
	case entries[i].Reason == certs.Unspecified:
		entries[i].Reason = certs.KeyCompromise
	case entries[i].Reason == certs.CertificateHold:
		entries[i].Reason = certs.RemoveFromCRL
		entries[i].RevokedAt = now()
	}

	w.affected = p
	p.crl = certs.CRLTemplate{
		Number:     big.NewInt(int64(now())),
		ThisUpdate: now(),
		NextUpdate: now() + year,
		Entries:    entries,
	}
	published := p.crl
	delta := w.chance("a delta CRL", 30)
	published.Entries = filter(entries, func(e certs.RevokedEntry) bool { return e.Reason != certs.RemoveFromCRL })
	if delta { // it has only this certificate, and its removeFromCRL states nothing
		same := func(e certs.RevokedEntry) bool { return slices.Equal(e.SerialDER, a.certificate.SerialDER) }
		published.BaseNumber = big.NewInt(1)
		published.Entries, entries = filter(entries, same), filter(published.Entries, same)
	}

	var stated []*model.Fact
	for _, e := range entries {
		i := slices.IndexFunc(p.anchors, func(a *anchor) bool {
			return slices.Equal(e.SerialDER, a.certificate.SerialDER)
		})

		f := w.stateFact(p, model.CRL, p.anchors[i].keyName(), crlStatuses[e.Reason], e.RevokedAt)
		f.NoReason = e.Reason == certs.Unspecified
		stated = append(stated, f)
		w.notef("the CA states: %s (%s)", describe(f), e.Reason)
	}

	n := pick(w, "node", running(p.nodes))
	r := w.write(n, request{
		route:     "POST /v1/crls",
		token:     p.authorities[0].Token,
		mediaType: api.CRLMediaType,
		body:      p.CA.SignCRL(published),
	}, nil)
	for _, f := range w.truth.Facts() {
		if r.ok() &&
			!delta &&
			f.Kind == model.CRL &&
			f.Province == p.name() &&
			!p.oldEpoch &&
			!slices.Contains(stated, f) {
			w.truth.Restate(f, int64(now())) // this CRL repeats or replaces what was lost
		}
	}

	for _, f := range stated {
		if r.isRefused() {
			w.truth.Drop(f)
		} else if r.ok() {
			w.recordLogged(n, new(draft), f, api.Position{}, false)
		}
	}

	return true
}
