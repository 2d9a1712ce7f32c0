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

// revokeByRoot adds a revocation of c to the national list.
func (w *world) revokeByRoot(c *certs.Certificate, reason certs.Reason, since trust.Time) {
	w.national.RevokedCertificates = append(w.national.RevokedCertificates, national.RootCRL{
		Issuer:     c.RawIssuer,
		Series:     trust.Digest{1, byte(len(w.national.RevokedCertificates))},
		ThisUpdate: now,
		Entries:    []national.Revocation{{Serial: national.SerialOf(c.SerialDER), Since: since, Reason: reason}},
	})
}

// withRevokedCA gives the police a certificate of the CA, which the root revokes.
func withRevokedCA(reason certs.Reason, since trust.Time, then ...func(*world)) func(*world) {
	return func(w *world) {
		k := keys()
		w.policeAnchor().Certificate = issueCert("police", k.policeKey, k.ca, k.caKey, func(*certs.Template) {}).Raw
		w.revokeByRoot(k.ca, reason, since)
		for _, change := range then {
			change(w)
		}
	}
}

// withReplacedCA revokes the first of two certificates of one CA key.
func withReplacedCA(reason certs.Reason) func(*world) {
	return func(w *world) {
		withRenewedCA(certEnd, certStart)(w)
		w.revokeByRoot(mustParseCert(w.anchor(shanghai, "a-first").Certificate), reason, issuedAt-day)
	}
}

func withRevokedMakerCA(reason certs.Reason, since trust.Time) func(*world) {
	return func(w *world) {
		useMakerUnderCA(w)
		w.revokeByRoot(keys().ca, reason, since)
	}
}

// Which of two CAs with the same name is revoked.
const (
	namesakeRevoked = true
	makerCARevoked  = false
)

// withNamesakeMakerCAs lists the CA for the seal maker, and a namesake with another key. The root
// revokes one of them.
func withNamesakeMakerCAs(revokeNamesake bool) func(*world) {
	return func(w *world) {
		k := keys()
		useMakerUnderCA(w)
		namesake := issueCert("test CA", k.subCAKey, k.root, k.rootKey, func(t *certs.Template) {
			asCA(certStart, certEnd, -1)(t)
			t.Organization = "Hutong test"
		})

		maker := w.anchor(shanghai, "second")
		maker.Certificate = k.ca.Raw
		maker.Subjects = []string{stranger}
		other := *maker
		other.ID = "third"
		other.Certificate = namesake.Raw
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
		w.revokeByRoot(
			map[bool]*certs.Certificate{false: k.ca, true: namesake}[revokeNamesake],
			certs.CACompromise,
			grantedAt-day,
		)
	}
}

var revokedCARows = []verdictCase{
	{
		"ceased before the issue",
		withRevokedCA(certs.CessationOfOperation, issuedAt),
		verdict.Invalid,
		findingList{verdict.CertificateRevoked},
	},
	{
		"superseded before the issue",
		withRevokedCA(certs.Superseded, issuedAt),
		verdict.Indeterminate,
		findingList{verdict.CAReplaced},
	},
	{
		"without a reason before the issue",
		withRevokedCA(certs.Unspecified, issuedAt),
		verdict.Indeterminate,
		findingList{verdict.CAReplaced},
	},
	{
		"superseded above the seal maker",
		withRevokedMakerCA(certs.Superseded, grantedAt),
		verdict.Indeterminate,
		findingList{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{
		"superseded after the issue",
		withRevokedCA(certs.Superseded, issuedAt+1),
		verdict.Valid,
		findingList{verdict.CertificateRevokedLater},
	},
	{
		"without a reason after the issue",
		withRevokedCA(certs.Unspecified, issuedAt+1),
		verdict.Indeterminate,
		findingList{verdict.CertificateRevokedUnproven},
	},
	{
		"stolen after the requested time",
		withRevokedCA(certs.CACompromise, now-10, func(w *world) { w.input.ValidAt = now - 100 }),
		verdict.Indeterminate,
		findingList{verdict.CertificateRevokedUnproven},
	},
	{
		"superseded after the requested time",
		withRevokedCA(certs.Superseded, now-10, func(w *world) { w.input.ValidAt = now - 100 }),
		verdict.Valid,
		nil,
	},
	{
		"on hold",
		withRevokedCA(certs.CertificateHold, issuedAt),
		verdict.Invalid,
		findingList{verdict.CertificateSuspended},
	},
	{
		"on hold after the issue",
		withRevokedCA(certs.CertificateHold, issuedAt+1),
		verdict.Indeterminate,
		findingList{verdict.CertificateSuspendedLater},
	},
	{"the province's log calls it valid", withRevokedCA(certs.CertificateHold, issuedAt, func(w *world) {
		lift := certRevocationEvent(keys().ca.Raw)
		lift.Status = statuslog.StatusValid
		lift.Effective = now - 1
		w.logEvent(shanghai, police, 0, lift)
		w.logEvent(shanghai, statuslog.CRLAuthority, 1, lift)
	}), verdict.Invalid, findingList{verdict.CertificateSuspended}},
	{"another CA", func(w *world) { w.revokeByRoot(keys().ca, certs.CACompromise, certStart) }, verdict.Valid, nil},
	{"the same serial under another root", withRevokedCA(certs.CACompromise, certStart, func(w *world) {
		w.national.RevokedCertificates[0].Issuer = keys().foreignCA.RawSubject
	}), verdict.Valid, nil},
	{"two CRLs of one name, of which the worse counts", withRevokedCA(certs.Unspecified, issuedAt+day, func(w *world) {
		w.revokeByRoot(keys().ca, certs.Superseded, issuedAt+1)
	}), verdict.Indeterminate, findingList{verdict.CertificateRevokedUnproven}},
	{"above a carried certificate", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		w.revokeByRoot(keys().ca, certs.CACompromise, issuedAt)
	},
		verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"superseded by a certificate for the same key", withReplacedCA(certs.Superseded), verdict.Valid, nil},
	{
		"stolen, with another certificate for the same key",
		withReplacedCA(certs.CACompromise),
		verdict.Invalid,
		findingList{verdict.CertificateRevoked},
	},

	{
		"above the seal maker",
		withRevokedMakerCA(certs.CessationOfOperation, grantedAt),
		verdict.Invalid,
		findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{"above the seal maker, by a CRL in the province's log", func(w *world) {
		useMakerUnderCA(w)
		revocation := certRevocationEvent(keys().ca.Raw)
		revocation.Status = statuslog.StatusRevoked
		revocation.Effective = grantedAt
		w.logEvent(shanghai, statuslog.CRLAuthority, 0, revocation)
	}, verdict.Invalid, findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished}},
	{
		"above the seal maker, on hold",
		withRevokedMakerCA(certs.CertificateHold, issuedAt),
		verdict.Indeterminate,
		findingList{verdict.SealUndecided, verdict.StatusNotPublished},
	},
	{
		"above the seal maker, after the seal was made",
		withRevokedMakerCA(certs.Superseded, grantedAt+1),
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{
		"the CA that is listed for seal makers",
		withNamesakeMakerCAs(makerCARevoked),
		verdict.Invalid,
		findingList{verdict.SealMakerRevoked, verdict.StatusNotPublished},
	},
	{
		"a namesake of that CA",
		withNamesakeMakerCAs(namesakeRevoked),
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{"above the timestamp authority", func(w *world) {
		k := keys()
		c := issueCert("stamper", k.harbourKey, k.ca, k.caKey, func(t *certs.Template) {
			t.ExtendedKeyUsage = []string{certs.Timestamping}
		})

		withTimestampedOFD(issuedAt+3600, func(s *ofdtest.Stamp) { s.Signer.Certificate = c })(w)
		w.anchor(shanghai, "stamper").Certificate = c.Raw
		if !w.judge().HasFinding(verdict.Timestamped) {
			w.t.Error("the stamp does not count without the revocation")
		}

		w.revokeByRoot(k.ca, certs.CACompromise, now-1)
	}, verdict.Valid, findingList{verdict.TimestampIgnored, verdict.StatusNotPublished}},

	{"the role ca links a path, whatever its status", func(w *world) {
		k := keys()
		w.policeAnchor().Certificate = issueCert("police", k.policeKey, k.ca, k.caKey, func(*certs.Template) {}).Raw
		withdraw(restrictToRoleCA(w.anchor(shanghai, "ca")), issuedAt-day)
	}, verdict.Valid, nil},
	{"the role ca vouches for nobody", func(w *world) {
		restrictToRoleCA(w.anchor(shanghai, "ca"))
		w.useCodeWithChain(keys().leaf)
	}, verdict.Indeterminate, findingList{verdict.IssuerNotEnrolled}},
}

func restrictToRoleCA(a *list.Anchor) *list.Anchor {
	a.Roles = []list.Role{list.RoleCA}
	a.Subjects = nil
	a.CredentialTypes = nil
	a.Formats = nil
	a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	return a
}
