package verdict

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An outsider is a credential that no anchor covers. Absence from the lists is no evidence, so it is invalid only if something speaks
// against it. What a home of its authority says is evidence. What another province says only casts doubt. See docs/explain/unlisted.md.
type outsider struct {
	*judgement
	claim
	v       *Verdict
	doubted string // the first cause for doubt
}

// unlisted returns the verdict on an outsider. detail says why no anchor covers it.
func (j *judgement) unlisted(detail string) *Verdict {
	o := &outsider{judgement: j, claim: j.readClaim(), v: newVerdict(j.in)}
	if o.signed == errWrongSignature {
		return j.withoutSigner(SignatureInvalid, "under the certificate that the credential carries")
	}
	v := o.v
	v.Credential, v.Claimed = describe(j.cred), o.describe(j.cred)
	v.Evidence.NationalList = j.view.National.Sequence
	v.pass(StepStructure)
	o.judgeContent()
	o.judgeListedKey()
	o.judgeRevocations()
	if refused := o.judgeRefused(); o.rsaUngranted(o.searched()...) { // no list could have its key, so its absence shows nothing
		o.once(AlgorithmNotAccepted, rsaDetail)
	} else if !refused {
		o.judgeClaim()
	}
	if o.unreadable != nil {
		v.report(ChainUnreadable, o.unreadable.Error())
	}
	failed := slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.Outcome == Failed })
	if !failed && o.doubted != "" {
		v.report(IssuerInDoubt, o.doubted)
	}
	if !failed && !v.Has(AnchorRefused) && !v.Has(AlgorithmNotAccepted) {
		v.report(IssuerNotEnrolled, detail)
		if !o.current() {
			v.report(IssuerUnknownInOldList, "")
		}
	}
	if p := listedProvince(j.view, j.cred.Province); p != nil {
		j.cite(v, p)
		j.judgeFreshness(v, j.cred.Province)
	}
	return v.conclude()
}

// once reports a finding unless the verdict has it already.
func (o *outsider) once(code Code, detail string) {
	if !o.v.Has(code) {
		o.v.report(code, detail)
	}
}

func (o *outsider) doubt(format string, args ...any) {
	o.doubted = cmp.Or(o.doubted, fmt.Sprintf(format, args...))
}

// judgeContent reports what is wrong with a sealed document whoever sealed it. Findings that need a list are left out.
func (o *outsider) judgeContent() {
	if o.cred.Sealed == nil {
		return
	}
	none := func(*certs.Certificate) bool { return false }
	nobody := credential.SealTrust{
		Now: o.in.Now, Skew: o.skew, MayMake: none, MaySign: none,
		TimeStamper: func(trust.Time, func(*certs.Certificate) bool) *certs.Certificate { return nil },
		Revoked:     func(*certs.Certificate) (trust.Time, error) { return 0, nil },
	}
	for _, f := range o.cred.Sealed.CheckSeals(nobody) {
		r := reasons[Code(f.Code)]
		if r.Advice == suspectForgery || r.Outcome == Unknown && !slices.Contains([]Code{SealUndecided, SealMakerLapse, OtherSignatureOpen}, r.Code) {
			o.v.report(r.Code, f.Detail)
		}
	}
}

// judgeListedKey finds the anchors that cover the signer although the credential points elsewhere. Otherwise a thief of a key would
// escape its anchor's withdrawal by naming another anchor, province or key.
func (o *outsider) judgeListedKey() {
	anywhere, anyKey := *o.cred, *o.cred
	anywhere.Province, anywhere.Anchor = "", ""
	anyKey.Anchor, anyKey.KID = "", nil
	probes := []*credential.Credential{&anywhere}
	if o.cred.Province != "" {
		probes = append(probes, &anyKey)
	}
	for _, probe := range probes {
		search := signerSearch{view: o.view, cred: probe, budget: o.in.Budget}
		signers, _, _ := search.run()
		for i := range signers {
			s := &signers[i]
			o.doubt("its signer is listed as %s of %s, which does not cover this credential", s.anchor.ID, s.anchor.Province)
			if slices.Contains(o.homes, s.anchor.Province) {
				o.keep(o.assess(s), func(r Reason) bool { return r.Outcome == Failed && (r.Step == StepStanding || r.Step == StepStatus) })
			}
		}
		if len(signers) > 0 {
			return
		}
	}
}

func (o *outsider) keep(found *Verdict, wanted func(Reason) bool) {
	for _, r := range found.Reasons {
		if wanted(r) {
			o.once(r.Code, r.Detail)
		}
	}
	o.v.StatusSince = max(o.v.StatusSince, found.StatusSince)
}

// judgeRevocations looks up the carried certificates everywhere, and the credential and its seals under the authorities that it claims.
func (o *outsider) judgeRevocations() {
	for at, c := range o.path {
		o.judgeEnded(nationalState(o.view.National, c, o.validAt), at, "the national list")
		for _, code := range o.view.Codes() {
			p := o.view.Provinces[code]
			if !p.Counts() {
				continue
			}
			log := certificateLog{province: p, national: o.view.National, now: o.in.Now, validAt: o.validAt}
			log.log, log.incomplete = o.log(code)
			home := slices.Contains(o.homes, code)
			if !home && len(p.CAs(c.Issuer())) == 0 {
				continue
			}
			switch since, err := log.revoked(c, o.authoritiesIn(code)...); {
			case since != 0 && home:
				o.judgeEnded(statuslog.State{Status: statuslog.StatusRevoked, Since: since}, at, string(code))
			case since != 0 || errors.Is(err, errSuspended):
				o.doubt("%s has certificate %d of the path as revoked or suspended", code, at+1)
			}
		}
	}
	seen := map[[2]string]bool{}
	for _, a := range o.anchors {
		key := [2]string{string(a.Province), a.Authority}
		if seen[key] {
			continue
		}
		seen[key] = true
		s, found := &signer{anchor: a, province: o.view.Provinces[a.Province]}, newVerdict(o.in)
		f := o.readStatus(s)
		if f.incomplete != nil {
			continue
		}
		l := licenceOf(o.cred, &a.Anchor)
		names := l.names(s.province, o.in.SubjectKeys)
		if _, err := o.judgeNames(found, &f.log, l, &names); err != nil {
			found.report(statusErrorCode(err), "")
		}
		o.judgeSealStatuses(found, s, f)
		o.keep(found, func(r Reason) bool { return r.Outcome != Passed && r.Code != NotKnownOffline })
	}
}

// judgeEnded reports the state of a carried certificate. Nothing proves the time that an outsider states.
func (o *outsider) judgeEnded(state statuslog.State, at int, source string) {
	if state.Status == 0 {
		return
	}
	before, later := CertificateRevoked, CertificateRevokedUnproven
	if state.Status == statuslog.StatusSuspended {
		before, later = CertificateSuspended, CertificateSuspendedLater
	}
	if detail := fmt.Sprintf("certificate %d of the path: since %s, says %s", at+1, state.Since, source); state.Since <= o.issued {
		o.once(before, detail)
	} else {
		o.once(later, detail)
	}
}

// judgeRefused reports whether a home lists the signer in an entry that nodes reject.
func (o *outsider) judgeRefused() (found bool) {
	search := signerSearch{view: o.view, cred: o.cred, budget: o.in.Budget}
	for _, code := range o.searched() {
		p := listedProvince(o.view, code)
		if !p.Counts() {
			continue
		}
		refused, own := p.Refused(o.cred, func(c *certs.Certificate) bool { return search.verifyUnder(c) == nil })
		ok := own
		if !ok && o.leaf != nil {
			refused, ok = o.refusedCA(p)
			own = ok && o.among(refused.Entry.Subjects)
		}
		if !ok {
			continue
		}
		if found = true; o.rsaUngranted(code) {
			o.once(AlgorithmNotAccepted, rsaDetail)
		} else {
			o.once(AnchorRefused, fmt.Sprintf("anchor %s of %s: %s", refused.ID, code, refused.Code))
		}
		if own {
			o.judgeEntry(code, refused.Entry)
		}
	}
	return found
}

// judgeEntry keeps what an entry that was not used says against its signer. Removing a stolen signer's root must not hide the theft.
func (o *outsider) judgeEntry(code trust.Province, a *list.Anchor) {
	then, since, _ := a.StatusAt(o.issued)
	replaces := func(other *list.Anchor) bool { // an operator corrects an entry by withdrawing it and listing the certificate again
		return other.Status == list.Granted && bytes.Equal(other.Certificate, a.Certificate) && other.ID != a.ID && slices.Equal(other.Subjects, a.Subjects)
	}
	switch stolen := !a.CompromisedSince.IsZero(); {
	case !stolen && (then != list.Withdrawn || list.First(o.view.Provinces[code].List.Select(list.ByCertificate(sm3.Sum(a.Certificate))).Entries(), replaces) != nil):
	case !slices.Contains(o.homes, code):
		o.doubt("%s has its signer as withdrawn or compromised, in anchor %s", code, a.ID)
	case stolen && o.issued >= a.CompromisedSince:
		o.once(KeyCompromised, sinceText(a.CompromisedSince, o.issued))
	case then == list.Withdrawn:
		o.once(AnchorWithdrawn, sinceText(since, o.issued))
	default:
		o.once(KeyCompromisedUnproven, sinceText(a.CompromisedSince, o.issued))
	}
}

// refusedCA returns a rejected anchor that issued the carried certificate and has it among its subjects. In a home, any that issued it
// will do if no path leads from the certificate to a root.
func (o *outsider) refusedCA(p *registry.Province) (found list.RefusedAnchor, ok bool) {
	tried, anyCA := 0, !o.rooted && slices.Contains(o.homes, p.Code)
	for r := range p.List.Select(list.ByName(o.leaf.Issuer())).Refused() {
		if r.Certificate == nil || r.Certificate.Subject() != o.leaf.Issuer() {
			continue
		}
		covers := o.among(r.Entry.Subjects)
		if !covers && (ok || !anyCA) {
			continue
		}
		if tried++; tried > maxCandidates || o.in.Budget.Verify(len(o.leaf.Raw)) != nil {
			break
		}
		if o.leaf.VerifiesUnder(r.Certificate) {
			if found, ok = *r, true; covers {
				break
			}
		}
	}
	return found, ok
}

// judgeClaim compares who the credential says that it is from with the lists.
func (o *outsider) judgeClaim() {
	renewed := o.rooted && slices.ContainsFunc(o.named, o.belongsTo)
	for _, a := range o.anchors {
		if why := o.impersonates(a); why != "" && !renewed {
			o.once(IssuerImpersonated, fmt.Sprintf("anchor %s of %s is impersonated: %s", a.ID, a.Province, why))
			return
		}
	}
	for _, code := range o.owners {
		p := listedProvince(o.view, code)
		listed := renewed && slices.ContainsFunc(o.named, func(a *list.Anchored) bool { return a.IssuesType(o.cred.Type) })
		if !listed && o.rulesOut(p) {
			o.once(IssuerRuledOut, fmt.Sprintf("%s has listed all its issuers of the type %s", code, typeLabel(o.view.National, o.cred.Type)))
			return
		}
	}
	for _, a := range o.anchors {
		switch {
		case a.Status != list.Granted || !a.CompromisedSince.IsZero():
			o.doubt("it claims to be from the authority of %s of %s, which is withdrawn, suspended or compromised", a.ID, a.Province)
		case !renewed:
			o.doubt("it claims to be from the authority of %s of %s, which has listed other keys", a.ID, a.Province)
		}
	}
	for _, code := range o.homes {
		if p := listedProvince(o.view, code); p != nil && (p.Shrunk != "" || p.Entry.Compromised != nil) {
			o.doubt("entries of %s were dropped, or discarded after a theft of its keys", code)
		}
	}
	if o.leaf != nil && !renewed {
		o.judgeLikeness()
	}
}

// impersonates returns why the credential cannot be from the authority of a, an anchor of its home, or "".
func (o *outsider) impersonates(a *list.Anchored) string {
	switch {
	case o.leaf == nil && a.Province == o.cred.Province && a.ID == o.cred.Anchor && !a.Certificate.CA:
		return "it names the anchor and has another key" // an anchor never changes its key, so no newer list can help
	case o.leaf == nil || !o.fresh(a.Province):
		return ""
	case !o.rooted && slices.ContainsFunc(o.anchors, (*list.Anchored).SingleSigner):
		return "" // the authority has a single signer because its CA is under no root, and neither is its next certificate
	case !o.rooted:
		return "it claims to be from that authority, under a certificate that leads to no national root"
	case o.code != "" && !o.belongsTo(a):
		return "it claims to be from that authority, under a certificate of " + o.code
	}
	return ""
}

// judgeLikeness casts doubt on a certificate that resembles a listed one. Anybody can choose a name, and so can any province.
func (o *outsider) judgeLikeness() {
	if o.miscertified {
		o.doubt("its certificate names a known CA, but no path leads through it")
	}
	for _, code := range o.view.Codes() {
		p := o.view.Provinces[code]
		if !p.Counts() {
			continue
		}
		for _, text := range append([]string{o.leaf.DisplayName(), o.leaf.SubjectDigest().String()}, o.codes...) {
			for known := range p.Known(text) {
				o.doubt("its signer has the name or the code of %s of %s, under another certificate", known.ID, code)
				return
			}
		}
	}
}

// rulesOut reports whether p's statement that it has listed all issuers of the credential's type is in force.
func (j *judgement) rulesOut(p *registry.Province) bool {
	return p.Counts() && p.Complete(j.cred.Type) && j.fresh(p.Code)
}

// fresh reports whether a province is admitted and its data is current. Only then does an absence from its list prove anything.
func (j *judgement) fresh(code trust.Province) bool {
	return !j.clockInDoubt && j.view.Standing(code, j.in.Now) == registry.StandingFresh
}

// searched returns the provinces in which the issuer would be listed: its homes, or all if the credential does not say where it is from.
func (o *outsider) searched() (codes []trust.Province) {
	if o.placed {
		return o.homes
	}
	for i := range o.view.National.Provinces {
		codes = append(codes, o.view.National.Provinces[i].Code)
	}
	return codes
}

// current reports whether no newer list can have the issuer.
func (o *outsider) current() bool {
	return !slices.ContainsFunc(o.searched(), func(code trust.Province) bool {
		return o.clockInDoubt || o.view.Age(code, o.in.Now).Freshness != registry.Fresh
	})
}
