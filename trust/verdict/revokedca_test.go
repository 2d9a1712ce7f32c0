package verdict_test

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// rootRevokes puts c into the national list.
func (w *world) rootRevokes(c *certs.Certificate, reason certs.Reason, since trust.Time) {
	w.national.RevokedCertificates = append(w.national.RevokedCertificates, national.RootCRL{
		Issuer:     c.RawIssuer,
		Series:     trust.Digest{1, byte(len(w.national.RevokedCertificates))},
		ThisUpdate: now,
		Entries:    []national.Revocation{{Serial: national.SerialOf(c.SerialDER), Since: since, Reason: reason}},
	})
}

// underRevokedCA gives the police a certificate of the CA, which the root revokes.
func underRevokedCA(reason certs.Reason, since trust.Time, then ...func(*world)) func(*world) {
	return func(w *world) {
		k := keys()
		w.police().Certificate = certify("police", k.policeKey, k.ca, k.caKey, func(*certs.Template) {}).Raw
		w.rootRevokes(k.ca, reason, since)
		for _, change := range then {
			change(w)
		}
	}
}

// replacedCA revokes the first of two certificates of one CA key.
func replacedCA(reason certs.Reason) func(*world) {
	return func(w *world) {
		renewedCA(end, begin)(w)
		w.rootRevokes(holderOf(w.anchor(shanghai, "a-first").Certificate), reason, issued-day)
	}
}

func makerUnderRevokedCA(reason certs.Reason, since trust.Time) func(*world) {
	return func(w *world) {
		makerUnderCA(w)
		w.rootRevokes(keys().ca, reason, since)
	}
}

// makerCAs lists the CA for the seal maker, and a namesake with another key. The root revokes one
// of them.
func makerCAs(revokeNamesake bool) func(*world) {
	return func(w *world) {
		k := keys()
		makerUnderCA(w)
		namesake := certify("test CA", k.subCAKey, k.root, k.rootKey, func(t *certs.Template) {
			authorityOf(begin, end, -1)(t)
			t.Organization = "Hutong test"
		})

		maker := w.anchor(shanghai, "second")
		maker.Certificate = k.ca.Raw
		maker.Subjects = []string{stranger}
		other := *maker
		other.ID = "third"
		other.Certificate = namesake.Raw
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
		w.rootRevokes(
			map[bool]*certs.Certificate{false: k.ca, true: namesake}[revokeNamesake],
			certs.CACompromise,
			grant-day,
		)
	}
}

var revokedCARows = []row{
	{
		"ceased before the issue",
		underRevokedCA(certs.CessationOfOperation, issued),
		verdict.Invalid,
		codes{verdict.CertificateRevoked},
	},
	{
		"superseded before the issue",
		underRevokedCA(certs.Superseded, issued),
		verdict.Indeterminate,
		codes{verdict.CAReplaced},
	},
	{
		"without a reason before the issue",
		underRevokedCA(certs.Unspecified, issued),
		verdict.Indeterminate,
		codes{verdict.CAReplaced},
	},
	{
		"superseded above the seal maker",
		makerUnderRevokedCA(certs.Superseded, grant),
		verdict.Indeterminate,
		codes{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{
		"superseded after the issue",
		underRevokedCA(certs.Superseded, issued+1),
		verdict.Valid,
		codes{verdict.CertificateRevokedLater},
	},
	{
		"without a reason after the issue",
		underRevokedCA(certs.Unspecified, issued+1),
		verdict.Indeterminate,
		codes{verdict.CertificateRevokedUnproven},
	},
	{
		"stolen after the requested time",
		underRevokedCA(certs.CACompromise, now-10, func(w *world) { w.q.ValidAt = now - 100 }),
		verdict.Indeterminate,
		codes{verdict.CertificateRevokedUnproven},
	},
	{
		"superseded after the requested time",
		underRevokedCA(certs.Superseded, now-10, func(w *world) { w.q.ValidAt = now - 100 }),
		verdict.Valid,
		nil,
	},
	{"on hold", underRevokedCA(certs.CertificateHold, issued), verdict.Invalid, codes{verdict.CertificateSuspended}},
	{
		"on hold after the issue",
		underRevokedCA(certs.CertificateHold, issued+1),
		verdict.Indeterminate,
		codes{verdict.CertificateSuspendedLater},
	},
	{"the province's log calls it valid", underRevokedCA(certs.CertificateHold, issued, func(w *world) {
		lift := certificateEvent(keys().ca.Raw)
		lift.Status = statuslog.StatusValid
		lift.Effective = now - 1
		w.say(shanghai, police, 0, lift)
		w.say(shanghai, statuslog.CRLAuthority, 1, lift)
	}), verdict.Invalid, codes{verdict.CertificateSuspended}},
	{"another CA", func(w *world) { w.rootRevokes(keys().ca, certs.CACompromise, begin) }, verdict.Valid, nil},
	{"the same serial under another root", underRevokedCA(certs.CACompromise, begin, func(w *world) {
		w.national.RevokedCertificates[0].Issuer = keys().foreignCA.RawSubject
	}), verdict.Valid, nil},
	{"two CRLs of one name, of which the worse counts", underRevokedCA(certs.Unspecified, issued+day, func(w *world) {
		w.rootRevokes(keys().ca, certs.Superseded, issued+1)
	}), verdict.Indeterminate, codes{verdict.CertificateRevokedUnproven}},
	{"above a carried certificate", func(w *world) {
		w.carry(keys().leaf)
		w.rootRevokes(keys().ca, certs.CACompromise, issued)
	},
		verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"superseded by a certificate for the same key", replacedCA(certs.Superseded), verdict.Valid, nil},
	{
		"stolen, with another certificate for the same key",
		replacedCA(certs.CACompromise),
		verdict.Invalid,
		codes{verdict.CertificateRevoked},
	},

	{
		"above the seal maker",
		makerUnderRevokedCA(certs.CessationOfOperation, grant),
		verdict.Invalid,
		codes{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{"above the seal maker, by a CRL in the province's log", func(w *world) {
		makerUnderCA(w)
		revocation := certificateEvent(keys().ca.Raw)
		revocation.Status = statuslog.StatusRevoked
		revocation.Effective = grant
		w.say(shanghai, statuslog.CRLAuthority, 0, revocation)
	}, verdict.Invalid, codes{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{
		"above the seal maker, on hold",
		makerUnderRevokedCA(certs.CertificateHold, issued),
		verdict.Indeterminate,
		codes{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{
		"above the seal maker, after the seal was made",
		makerUnderRevokedCA(certs.Superseded, grant+1),
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{
		"the CA that is listed for seal makers",
		makerCAs(false),
		verdict.Invalid,
		codes{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{"a namesake of that CA", makerCAs(true), verdict.Valid, codes{verdict.StatusNotPublished}},
	{"above the timestamp authority", func(w *world) {
		k := keys()
		c := certify("stamper", k.harbourKey, k.ca, k.caKey, func(t *certs.Template) {
			t.ExtendedKeyUsage = []string{certs.Timestamping}
		})

		stampedAt(issued+3600, func(s *ofdtest.Stamp) { s.Signer.Certificate = c })(w)
		w.anchor(shanghai, "stamper").Certificate = c.Raw
		if !w.judge().HasFinding(verdict.Timestamped) {
			w.t.Error("the stamp does not count without the revocation")
		}

		w.rootRevokes(k.ca, certs.CACompromise, now-1)
	}, verdict.Valid, codes{verdict.TimestampIgnored, verdict.StatusNotPublished}},

	{"the role ca links a path, whatever its status", func(w *world) {
		k := keys()
		w.police().Certificate = certify("police", k.policeKey, k.ca, k.caKey, func(*certs.Template) {}).Raw
		withdraw(asCA(w.anchor(shanghai, "ca")), issued-day)
	}, verdict.Valid, nil},
	{"the role ca vouches for nobody", func(w *world) {
		asCA(w.anchor(shanghai, "ca"))
		w.carry(keys().leaf)
	}, verdict.Indeterminate, codes{verdict.IssuerNotEnrolled}},
}

func asCA(a *list.Anchor) *list.Anchor {
	a.Roles = []list.Role{list.RoleCA}
	a.Subjects = nil
	a.CredentialTypes = nil
	a.Formats = nil
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	return a
}
