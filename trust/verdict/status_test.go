package verdict_test

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// skew is how far clocks may differ by the policy of world.
const skew = 60

func withStatus(s statuslog.Status) func(w *world) { return func(w *world) { w.logStatus(s, now) } }

// ageHeadPastGrace makes Shanghai's head one second older than the grace period allows.
func ageHeadPastGrace(w *world) { w.setHeadAge(300 + 86400 + 1) }

var statusRows = []verdictCase{
	{"valid", withStatus(statuslog.StatusValid), verdict.Valid, nil},
	{
		"positive coverage, not listed",
		withPositiveCoverage(now),
		verdict.Indeterminate,
		findingList{verdict.LicenceNotListed},
	},
	{"positive coverage, listed", inOrder(withPositiveCoverage(now), logAsListed), verdict.Valid, nil},
	{"positive coverage starts later", withPositiveCoverage(now + 1), verdict.Valid, nil},
	{"suspended", withStatus(statuslog.StatusSuspended), verdict.Invalid, findingList{verdict.CredentialSuspended}},
	{"rescinded", withStatus(statuslog.StatusRescinded), verdict.Invalid, findingList{verdict.CredentialRescinded}},
	{"cancelled", withStatus(statuslog.StatusCancelled), verdict.Invalid, findingList{verdict.CredentialCancelled}},
	{"lapsed", withStatus(statuslog.StatusLapsed), verdict.Invalid, findingList{verdict.CredentialLapsed}},
	{"revoked", withStatus(statuslog.StatusRevoked), verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"superseded", withStatus(statuslog.StatusSuperseded), verdict.Invalid, findingList{verdict.CredentialSuperseded}},
	{"not active", withStatus(statuslog.StatusNotActive), verdict.Invalid, findingList{verdict.CredentialNotActive}},
	{"a revocation that no longer counts", func(w *world) {
		w.logStatus(statuslog.StatusRevoked, now-day)
		w.voidAdverseEvents()
	}, verdict.Indeterminate, findingList{verdict.StatusInDoubt}},
	{"other", withStatus(statuslog.StatusOther), verdict.Indeterminate, findingList{verdict.CredentialStatusOther}},

	{
		"revoked a second after the requested time",
		func(w *world) { w.logStatus(statuslog.StatusRevoked, now+1) },
		verdict.Valid,
		nil,
	},
	{"asked about the second before the revocation", func(w *world) {
		w.logStatus(statuslog.StatusRevoked, now-day)
		w.input.ValidAt = now - day - 1
	}, verdict.Valid, nil},
	{"asked about the second of the revocation", func(w *world) {
		w.logStatus(statuslog.StatusRevoked, now-day)
		w.input.ValidAt = now - day
	}, verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"suspension lifted", func(w *world) {
		w.logStatus(statuslog.StatusSuspended, now-2)
		w.logStatus(statuslog.StatusValid, now-1)
	}, verdict.Valid, nil},
	{"suspension lifted, asked about a moment in it", func(w *world) {
		w.logStatus(statuslog.StatusSuspended, now-2*day)
		w.logStatus(statuslog.StatusValid, now-day)
		w.input.ValidAt = now - day - 1
	}, verdict.Invalid, findingList{verdict.CredentialSuspended}},
	{"revocation lifted by a mere word: it stands", func(w *world) {
		w.logStatus(statuslog.StatusRevoked, now-2)
		w.logStatus(statuslog.StatusValid, now-1)
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"revocation corrected", func(w *world) {
		w.logStatus(statuslog.StatusRevoked, now-2)
		w.logEvent(shanghai, police, 1, statuslog.Event{
			Status:    statuslog.StatusValid,
			Effective: now - 1,
			Corrects:  &statuslog.EventRef{},
		})
	}, verdict.Valid, nil},
	{"revoked by another authority of the province", func(w *world) {
		w.logEvent(shanghai, cityHall, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now})
	}, verdict.Valid, nil},
	{"revoked by its own authority among others", func(w *world) {
		w.logEvent(shanghai, cityHall, 0, statuslog.Event{Status: statuslog.StatusValid, Effective: now})
		w.logEvent(shanghai, police, 1, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now - 1})
		w.logEvent(shanghai, cityHall, 2, statuslog.Event{
			Status:    statuslog.StatusValid,
			Effective: now,
			Corrects:  &statuslog.EventRef{Position: 1},
		})
	}, verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{"revoked in another province's log", func(w *world) {
		w.logEvent(zhejiang, police, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now})
	}, verdict.Valid, nil},
	{"a seal with the credential's subject revoked", func(w *world) {
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindSeal,
			Status:    statuslog.StatusRevoked,
			Effective: now,
		})
	}, verdict.Valid, nil},

	{"suspended, at the end of grace", func(w *world) {
		withStatus(statuslog.StatusSuspended)(w)
		w.setHeadAge(300 + 86400)
	},
		verdict.Invalid, findingList{verdict.CredentialSuspended, verdict.StaleHead}},
	{"suspended, past grace: it may have been lifted", func(w *world) {
		withStatus(statuslog.StatusSuspended)(w)
		ageHeadPastGrace(w)
	},
		verdict.Indeterminate, findingList{verdict.CredentialSuspendedPastGrace, verdict.PastGrace}},
	{"revoked, past grace: it stays", func(w *world) {
		withStatus(statuslog.StatusRevoked)(w)
		ageHeadPastGrace(w)
	}, verdict.Invalid, findingList{verdict.CredentialRevoked, verdict.PastGrace}},
	{"revoked, equivocating province", func(w *world) {
		withStatus(statuslog.StatusRevoked)(w)
		w.equivocating[shanghai] = true
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked, verdict.ProvinceEquivocating}},
	{"expired, past grace: it stays", func(w *world) {
		w.cred.ExpiresAt = now - 1
		ageHeadPastGrace(w)
	}, verdict.Invalid, findingList{verdict.Expired, verdict.PastGrace}},

	{
		"no status log",
		func(w *world) { w.noStatusLog = true },
		verdict.Indeterminate,
		findingList{verdict.StatusNotConfigured},
	},
	{
		"status log unreadable",
		func(w *world) { w.failLogReads(shanghai, statuslog.KindCredential, credentialSubject()) },
		verdict.Indeterminate,
		findingList{verdict.StatusUnavailable},
	},
	{"no status log, no coverage stated", func(w *world) {
		w.noStatusLog = true
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	},
		verdict.Indeterminate, findingList{verdict.StatusNotConfigured}},
	{"status log unreadable, no coverage stated", func(w *world) {
		w.failLogReads(shanghai, statuslog.KindCredential, credentialSubject())
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Indeterminate, findingList{verdict.StatusUnavailable}},
	{"asked about now and skew", func(w *world) { w.input.ValidAt = now + 60 }, verdict.Valid, nil},
	{
		"asked about a second beyond skew",
		func(w *world) { w.input.ValidAt = now + 61 },
		verdict.Indeterminate,
		findingList{verdict.ValidAtInFuture},
	},
	{"unreadable start", func(w *world) {
		withUndatedCode("有效期起始日期", "见附页")(w)
	}, verdict.Indeterminate, findingList{verdict.DateUnreadable}},
	{"a past end was taken back", func(w *world) {
		w.logEvent(shanghai, police, 1, statuslog.Event{
			Status:    statuslog.StatusValid,
			Effective: issuedAt,
			Expires:   now - 1,
		})
		w.log.entries[logKey{shanghai, statuslog.KindCredential, credentialSubject()}][0].Void = true
	}, verdict.Indeterminate, findingList{verdict.StatusInDoubt}},
}

var coverageRows = []verdictCase{
	{
		"absent, covered since the requested time",
		func(w *world) { w.policeAnchor().StatusCoverage.Since = now },
		verdict.Valid,
		nil,
	},
	{
		"absent, covered a second later",
		func(w *world) { w.policeAnchor().StatusCoverage.Since = now + 1 },
		verdict.Indeterminate,
		findingList{verdict.StatusNotCovered},
	},
	{"revoked before the coverage: known events count", func(w *world) {
		w.policeAnchor().StatusCoverage.Since = now + 1
		withStatus(statuslog.StatusRevoked)(w)
	},
		verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{
		"absent, no coverage",
		func(w *world) { w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone} },
		verdict.Valid,
		findingList{verdict.StatusNotPublished},
	},
	{"revoked, no coverage: known events count", func(w *world) {
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		withStatus(statuslog.StatusRevoked)(w)
	}, verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{
		"no handle, covered",
		func(w *world) { w.cred.Handle = nil },
		verdict.Indeterminate,
		findingList{verdict.StatusSubjectMissing},
	},
	{
		"handle of another length",
		func(w *world) { w.cred.Handle = w.cred.Handle[:15] },
		verdict.Indeterminate,
		findingList{verdict.StatusSubjectMissing},
	},
	{"no handle, no coverage", func(w *world) {
		w.cred.Handle = nil
		w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Valid, findingList{verdict.StatusNotPublished}},
}

func withCertStatus(der []byte, authority string, s statuslog.Status, t trust.Time) func(w *world) {
	return func(w *world) {
		w.useCodeWithChain(keys().deepLeaf, keys().subCA.Raw)
		w.logEvent(shanghai, authority, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(der),
			Status:    s,
			Effective: t,
		})
	}
}

// voidAdverseEvents makes all adverse events void.
func (w *world) voidAdverseEvents() {
	for _, entries := range w.log.entries {
		for i := range entries {
			entries[i].Void = entries[i].IsAdverse()
		}
	}
}

// logCRL logs the import of a CRL issued a day before its next update.
func (w *world) logCRL(ca *certs.Certificate, nextUpdate trust.Time) {
	w.logEvent(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
		Kind:      statuslog.KindCRL,
		Subject:   statuslog.CRLSubject(ca, nil),
		Status:    statuslog.StatusValid,
		Effective: nextUpdate - day,
		Expires:   nextUpdate,
	})
}

// withDeltaCRLUntil logs a complete CRL of the root from an hour ago, and a delta CRL with this
// next update.
func withDeltaCRLUntil(nextUpdate trust.Time) func(*world) {
	return func(w *world) {
		w.logCRL(keys().root, now+day-3600)
		w.logEvent(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
			Kind:      statuslog.KindCRL,
			Subject:   statuslog.DeltaCRLSubject(statuslog.CRLSubject(keys().root, nil)),
			Status:    statuslog.StatusValid,
			Effective: nextUpdate - 60,
			Expires:   nextUpdate,
		})
	}
}

const (
	crlAddress = "ldap://ca.example/cn=crl1"
	crlPoint   = "cn=crl1"
)

// logPartitionCRL gives an anchor an address, and logs a CRL from there.
func (w *world) logPartitionCRL(a *list.Anchor, ca *certs.Certificate, nextUpdate trust.Time) {
	a.CRLs = []string{crlAddress}
	w.logEvent(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
		Kind:      statuslog.KindCRL,
		Subject:   statuslog.CRLPartitionSubject(ca, crlPoint),
		Status:    statuslog.StatusValid,
		Effective: nextUpdate - day,
		Expires:   nextUpdate,
	})
}

// listRefusedCA lists a CA for the city hall with a type that Shanghai may not grant.
func (w *world) listRefusedCA(ca []byte) {
	a := newAnchor("their-ca", cityHall, ca)
	a.CredentialTypes = []string{health}
	w.province(shanghai).Types = []string{residence}
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
}

// usingKeys defers access to the keys until the test runs.
func usingKeys(f func(k *keyring) func(w *world)) func(w *world) {
	return func(w *world) { f(keys())(w) }
}

var certificateStatusRows = []verdictCase{
	{"signer's own anchor revoked", func(w *world) {
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt,
		})
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"single signer's certificate revoked", func(w *world) {
		w.makePoliceSingleSigner(keys().police)
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt,
		})
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"the CA between anchor and root revoked", func(w *world) {
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, newAnchor("under-ca", police, keys().leaf))
		c := defaultClaims()
		c.Anchor = "under-ca"
		w.cred = w.issueCode(c, keys().leafKey)
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().ca.Raw),
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt,
		})
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"a second after the requested time", func(w *world) {
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: now + 1,
		})
	}, verdict.Valid, nil},
	{"another certificate revoked", func(w *world) {
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().second),
			Status:    statuslog.StatusRevoked,
			Effective: now,
		})
	}, verdict.Valid, nil},
	{"carried signer revoked", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, police, statuslog.StatusRevoked, issuedAt)
	}), verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"carried CA revoked", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.subCA.Raw, police, statuslog.StatusCancelled, issuedAt)
	}), verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{
		"the anchor's CA revoked",
		usingKeys(func(k *keyring) func(*world) {
			return withCertStatus(k.ca.Raw, police, statuslog.StatusRevoked, issuedAt)
		}),
		verdict.Invalid,
		findingList{verdict.CertificateRevoked},
	},
	{
		"the national root: the national list decides",
		usingKeys(func(k *keyring) func(*world) {
			return withCertStatus(k.root.Raw, police, statuslog.StatusRevoked, now)
		}),
		verdict.Valid,
		nil,
	},
	{"revoked by another authority", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, cityHall, statuslog.StatusRevoked, now)
	}), verdict.Valid, nil},
	{
		"valid",
		usingKeys(func(k *keyring) func(*world) {
			return withCertStatus(k.deepLeaf, police, statuslog.StatusValid, now)
		}),
		verdict.Valid,
		nil,
	},
	{"suspended", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, police, statuslog.StatusSuspended, issuedAt)
	}), verdict.Invalid, findingList{verdict.CertificateSuspended}},
	{"suspended, past grace", usingKeys(func(k *keyring) func(*world) {
		return func(w *world) {
			withCertStatus(k.deepLeaf, police, statuslog.StatusSuspended, now)(w)
			ageHeadPastGrace(w)
		}
	}), verdict.Indeterminate, findingList{verdict.CertificateSuspendedPastGrace, verdict.PastGrace}},
	{"revoked, past grace", usingKeys(func(k *keyring) func(*world) {
		return func(w *world) {
			withCertStatus(k.deepLeaf, police, statuslog.StatusRevoked, issuedAt)(w)
			ageHeadPastGrace(w)
		}
	}), verdict.Invalid, findingList{verdict.CertificateRevoked, verdict.PastGrace}},
	{"revoked a second after the signing, by its own word", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, police, statuslog.StatusRevoked, issuedAt+1)
	}), verdict.Indeterminate, findingList{verdict.CertificateRevokedUnproven}},
	{"revoked later, the log knew the credential before", func(w *world) {
		withCertStatus(keys().deepLeaf, police, statuslog.StatusRevoked, issuedAt+2)(w)
		w.logEvent(shanghai, police, 1, w.issuanceEvent(issuedAt+1))
	}, verdict.Valid, findingList{verdict.CertificateRevokedLater}},
	{"revoked later, the log knew only the handle before", func(w *world) {
		withCertStatus(keys().deepLeaf, police, statuslog.StatusRevoked, issuedAt+2)(w)
		w.logStatus(statuslog.StatusValid, issuedAt+1)
	}, verdict.Indeterminate, findingList{verdict.CertificateRevokedUnproven}},
	{"revoked later, the log knew the credential no earlier", func(w *world) {
		withCertStatus(keys().deepLeaf, police, statuslog.StatusRevoked, issuedAt+2)(w)
		w.logEvent(shanghai, police, 1, w.issuanceEvent(issuedAt+2))
	}, verdict.Indeterminate, findingList{verdict.CertificateRevokedUnproven}},
	{"replaced later", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, police, statuslog.StatusSuperseded, issuedAt+1)
	}), verdict.Valid, findingList{verdict.CertificateRevokedLater}},
	{"the CA cancelled later", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.ca.Raw, police, statuslog.StatusCancelled, issuedAt+1)
	}), verdict.Valid, findingList{verdict.CertificateRevokedLater}},
	{"suspended later", usingKeys(func(k *keyring) func(*world) {
		return withCertStatus(k.deepLeaf, police, statuslog.StatusSuspended, issuedAt+1)
	}), verdict.Indeterminate, findingList{verdict.CertificateSuspendedLater}},
	{"replaced later, no time of issue stated", func(w *world) {
		withCertStatus(keys().deepLeaf, police, statuslog.StatusSuperseded, issuedAt+1)(w)
		w.cred.IssuedAt = 0
		w.cred.NotBefore = issuedAt
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"revoked by another authority that lists its CA", func(w *world) {
		withCertStatus(keys().subCA.Raw, cityHall, statuslog.StatusRevoked, issuedAt)(w)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, newAnchor("their-ca", cityHall, keys().ca.Raw))
	}, verdict.Valid, nil},
	{"revoked by a CRL whose importer's entry is refused", func(w *world) {
		withCertStatus(keys().subCA.Raw, statuslog.CRLAuthority, statuslog.StatusRevoked, issuedAt)(w)
		w.listRefusedCA(keys().ca.Raw)
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"revoked by a CRL, corrected by its own authority", func(w *world) {
		withCertStatus(keys().deepLeaf, statuslog.CRLAuthority, statuslog.StatusRevoked, issuedAt)(w)
		e := certRevocationEvent(keys().deepLeaf)
		e.Status = statuslog.StatusValid
		e.Corrects = &statuslog.EventRef{}
		w.logEvent(shanghai, police, 1, e)
	}, verdict.Invalid, findingList{verdict.CertificateRevoked}},
	{"certificate suspended at issue, revoked since, asked about a day between", func(w *world) {
		suspended := certRevocationEvent(w.policeAnchor().Certificate)
		revoked := certRevocationEvent(w.policeAnchor().Certificate)
		suspended.Status = statuslog.StatusSuspended
		suspended.Effective = issuedAt - 1
		revoked.Effective = now - day
		w.logEvent(shanghai, police, 0, suspended)
		w.logEvent(shanghai, police, 1, revoked)
		w.input.ValidAt = now - 2*day
	}, verdict.Invalid, findingList{verdict.CertificateSuspended}},
	{"CRL of the root, current", func(w *world) { w.logCRL(keys().root, now) }, verdict.Valid, nil},
	{
		"CRL a second past its next update",
		func(w *world) { w.logCRL(keys().root, now-1) },
		verdict.Valid,
		findingList{verdict.CRLStale},
	},
	{
		"CRL at the end of grace",
		func(w *world) { w.logCRL(keys().root, now-86400) },
		verdict.Valid,
		findingList{verdict.CRLStale},
	},
	{
		"CRL past grace",
		func(w *world) { w.logCRL(keys().root, now-86401) },
		verdict.Indeterminate,
		findingList{verdict.CRLPastGrace},
	},
	{"CRL past grace, under a key of the CA that only a refused entry has", func(w *world) {
		w.useCodeWithChain(keys().leaf)
		template := certs.Template{
			CommonName:   "test CA",
			Organization: "Hutong test",
			NotBefore:    certStart,
			NotAfter:     certEnd,
			IsCA:         true,
			PathLen:      -1,
		}
		rekeyed := must(certs.Issue(rand.Reader, template, keys().subCAKey.Public(), keys().root, keys().rootKey))
		w.listRefusedCA(rekeyed)
		w.logCRL(mustParseCert(rekeyed), now-2*day)
	}, verdict.Indeterminate, findingList{verdict.CRLPastGrace}},
	{"CRL past grace, asked about a moment before", func(w *world) {
		w.logCRL(keys().root, now-2*day)
		w.input.ValidAt = now - 2*day
	}, verdict.Valid, nil},
	{"CRL past grace, then the next", func(w *world) {
		w.logCRL(keys().root, now-2*day)
		w.logCRL(keys().root, now+day)
	}, verdict.Valid, nil},
	{"CRL past grace, the certificate had ended", func(w *world) {
		w.useCodeWithChain(keys().shortLeaf)
		w.logCRL(keys().ca, now-10*day)
	}, verdict.Valid, nil},
	{"partition current, the complete CRL past grace", func(w *world) {
		w.logPartitionCRL(w.policeAnchor(), keys().root, now)
		w.logCRL(keys().root, now-2*day)
	}, verdict.Valid, nil},
	{
		"partition past its next update",
		func(w *world) { w.logPartitionCRL(w.policeAnchor(), keys().root, now-1) },
		verdict.Valid,
		findingList{verdict.CRLStale},
	},
	{"partition past grace, a CRL without a name current", func(w *world) {
		w.logPartitionCRL(w.policeAnchor(), keys().root, now-86401)
		w.logCRL(keys().root, now+day)
	}, verdict.Indeterminate, findingList{verdict.CRLPastGrace}},
	{"another anchor's partition past grace", func(w *world) {
		other := *w.policeAnchor()
		other.ID = "zz"
		other.Certificate = keys().ca.Raw
		w.logPartitionCRL(&other, keys().root, now-2*day)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
	}, verdict.Valid, nil},
	{
		"partition never fetched",
		func(w *world) { w.policeAnchor().CRLs = []string{crlAddress} },
		verdict.Indeterminate,
		findingList{verdict.CRLNotLoaded},
	},
	{"partition never fetched, the complete CRL current", func(w *world) {
		w.policeAnchor().CRLs = []string{crlAddress}
		w.logCRL(keys().root, now)
	}, verdict.Valid, nil},
	{"delta CRL current", withDeltaCRLUntil(now), verdict.Valid, nil},
	{"delta CRL overdue", withDeltaCRLUntil(now - 1), verdict.Valid, findingList{verdict.CRLNotChecked}},
	{"delta CRLs ended before the complete CRL", withDeltaCRLUntil(now - 3601), verdict.Valid, nil},
	{"CRL past grace, and revoked", func(w *world) {
		w.logCRL(keys().root, now-2*day)
		w.logEvent(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issuedAt,
		})
	}, verdict.Invalid, findingList{verdict.CertificateRevoked, verdict.CRLPastGrace}},
	{
		"CRLs unreadable",
		func(w *world) { w.failLogReads(shanghai, statuslog.KindCRL, statuslog.CRLSubject(keys().root, nil)) },
		verdict.Indeterminate,
		findingList{verdict.StatusUnavailable},
	},
	{"a revocation that no longer counts, asked about an earlier day", func(w *world) {
		withCertStatus(keys().deepLeaf, police, statuslog.StatusRevoked, now)(w)
		w.voidAdverseEvents()
		w.input.ValidAt = now - 1
	}, verdict.Indeterminate, findingList{verdict.StatusInDoubt}},
	{
		"other",
		usingKeys(func(k *keyring) func(*world) {
			return withCertStatus(k.deepLeaf, police, statuslog.StatusOther, now)
		}),
		verdict.Indeterminate,
		findingList{verdict.CertificateStatusOther},
	},
	{
		"unreadable",
		func(w *world) { w.failLogReads(shanghai, statuslog.KindCertificate, certificateSubject(keys().police)) },
		verdict.Indeterminate,
		findingList{verdict.StatusUnavailable},
	},
	{"the CRL of a withdrawn province does not age", func(w *world) {
		w.logCRL(keys().root, now-86401)
		setProvinceStatus(w.province(shanghai), national.Withdrawn, now-2*day)
	}, verdict.Indeterminate, findingList{verdict.ProvinceWithdrawnLater}},
}

var successorSubject = trust.Subject{9, 9}

func transferOut(w *world) {
	w.logEvent(shanghai, police, 0, statuslog.Event{
		Status:    statuslog.StatusTransferred,
		Effective: now - day,
		Successor: &statuslog.Link{Province: zhejiang, Subject: successorSubject},
	})
}

var transferRows = []verdictCase{
	{"with a successor", transferOut, verdict.Indeterminate, findingList{verdict.TransferPending}},
	{"the successor is valid", func(w *world) {
		transferOut(w)
		logTransferIn(w, nil)
	}, verdict.Indeterminate, findingList{verdict.TransferPending}},
	{"without a successor", func(w *world) {
		w.logStatus(statuslog.StatusTransferred, now)
	}, verdict.Indeterminate, findingList{verdict.TransferPending}},
	{"completed by its authority", func(w *world) {
		transferOut(w)
		w.logStatus(statuslog.StatusSuperseded, now)
	}, verdict.Invalid, findingList{verdict.CredentialSuperseded}},
	{"called off", func(w *world) {
		transferOut(w)
		w.logStatus(statuslog.StatusValid, now)
	}, verdict.Valid, nil},
	{"asked about a moment before", func(w *world) {
		transferOut(w)
		w.input.ValidAt = now - day - 1
	}, verdict.Valid, nil},
}

var dateRows = []verdictCase{
	{"last second", func(w *world) { w.cred.ExpiresAt = now }, verdict.Valid, nil},
	{"a second after", func(w *world) { w.cred.ExpiresAt = now - 1 }, verdict.Invalid, findingList{verdict.Expired}},
	{"no expiry: for ever", func(w *world) { w.cred.ExpiresAt = 0 }, verdict.Valid, nil},
	{"expired, asked about its last second", func(w *world) {
		w.cred.ExpiresAt = now - day
		w.input.ValidAt = now - day
	}, verdict.Valid, nil},
	{"expired, asked about a second after", func(w *world) {
		w.cred.ExpiresAt = now - day
		w.input.ValidAt = now - day + 1
	}, verdict.Invalid, findingList{verdict.Expired}},
	{"issued this second", func(w *world) { w.cred.IssuedAt = now }, verdict.Valid, nil},
	{
		"issued by a clock that is as far ahead as clocks may be",
		func(w *world) { w.cred.IssuedAt = now + skew },
		verdict.Valid,
		nil,
	},
	{
		"issued a second further ahead",
		func(w *world) { w.cred.IssuedAt = now + skew + 1 },
		verdict.Invalid,
		findingList{verdict.NotYetValid},
	},
	{"valid from this second", func(w *world) { w.cred.NotBefore = now }, verdict.Valid, nil},
	{"valid from as far ahead as clocks may be", func(w *world) { w.cred.NotBefore = now + skew }, verdict.Valid, nil},
	{
		"valid from a second later",
		func(w *world) { w.cred.NotBefore = now + skew + 1 },
		verdict.Invalid,
		findingList{verdict.NotYetValid},
	},
	{"valid from before its issue, asked about the day between", func(w *world) {
		w.cred.NotBefore = issuedAt - day
		w.input.ValidAt = issuedAt - skew - 1
	}, verdict.Invalid, findingList{verdict.NotYetValid}},

	{"presentation of 24 hours", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = now - 1
		w.cred.ExpiresAt = now - 1 + day
	}, verdict.Valid, nil},
	{"presentation of a second more", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = now - 1
		w.cred.ExpiresAt = now + day
	}, verdict.Invalid, findingList{verdict.PresentationUnbounded}},
	{"presentation of more than a duration can hold", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = now
		w.cred.ExpiresAt = 1 << 62
	}, verdict.Invalid, findingList{verdict.PresentationUnbounded}},
	{"presentation without expiry", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = now
		w.cred.ExpiresAt = 0
	}, verdict.Invalid, findingList{verdict.PresentationUnbounded}},
	{"presentation without issue", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = 0
		w.cred.ExpiresAt = 5
	}, verdict.Invalid,
		findingList{verdict.PresentationUnbounded, verdict.CodeEnded, verdict.IssueTimeAbsent}},
	{"presentation expired", func(w *world) {
		w.cred.IsPresentation = true
		w.cred.IssuedAt = now - 60
		w.cred.ExpiresAt = now - 1
	}, verdict.Invalid, findingList{verdict.CodeEnded}},
}

var freshnessRows = []verdictCase{
	{"head at its greatest age", func(w *world) { w.setHeadAge(300) }, verdict.Valid, nil},
	{
		"head a second older",
		func(w *world) { w.setHeadAge(301) },
		verdict.Indeterminate,
		findingList{verdict.StaleHead},
	},
	{"head a second older, accepted", func(w *world) {
		w.setHeadAge(301)
		w.input.AcceptStale = true
	}, verdict.Valid, findingList{verdict.StaleAccepted}},
	{"head at the end of grace, accepted", func(w *world) {
		w.setHeadAge(300 + 86400)
		w.input.AcceptStale = true
	}, verdict.Valid, findingList{verdict.StaleAccepted}},
	{"head past grace, accepted", func(w *world) {
		ageHeadPastGrace(w)
		w.input.AcceptStale = true
	}, verdict.Indeterminate, findingList{verdict.PastGrace}},
	{"trust list at its next update", func(w *world) { w.lists[shanghai].NextUpdate = now }, verdict.Valid, nil},
	{
		"trust list a second later",
		func(w *world) { w.lists[shanghai].NextUpdate = now - 1 },
		verdict.Indeterminate,
		findingList{verdict.StaleTrustList},
	},
	{"trust list at the end of grace", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day
		w.lists[shanghai].Issued = now - 2*day
	}, verdict.Indeterminate, findingList{verdict.StaleTrustList}},
	{"trust list past grace", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day - 1
		w.lists[shanghai].Issued = now - 2*day
	}, verdict.Indeterminate, findingList{verdict.PastGrace}},
	{"national list at its next update", func(w *world) { w.national.NextUpdate = now }, verdict.Valid, nil},
	{
		"national list a second later",
		func(w *world) { w.national.NextUpdate = now - 1 },
		verdict.Indeterminate,
		findingList{verdict.StaleNationalList},
	},
	{"national list past grace", func(w *world) {
		w.national.NextUpdate = now - day - 1
		w.national.Issued = now - 2*day
	}, verdict.Indeterminate, findingList{verdict.PastGrace}},
	{
		"rules in force that this program does not know",
		func(w *world) { w.national.Policy.FormatVersion = national.NewestFormatVersion + 1 },
		verdict.Indeterminate,
		findingList{verdict.FormatNotRead},
	},
	{"the worst part counts: list past grace, head stale", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day - 1
		w.lists[shanghai].Issued = now - 2*day
		makeHeadStale(w)
		w.input.AcceptStale = true
	}, verdict.Indeterminate, findingList{verdict.PastGrace}},
	{
		"contested national list",
		func(w *world) { w.contested = true },
		verdict.Indeterminate,
		findingList{verdict.NationalListContested},
	},
	{"contested national list, accepted", func(w *world) {
		w.contested = true
		w.input.AcceptStale = true
	}, verdict.Valid, findingList{verdict.StaleAccepted}},
	{
		"the province's head names a newer national list",
		func(w *world) { w.heads[shanghai].NationalList.Sequence = 2 },
		verdict.Indeterminate,
		findingList{verdict.NationalListBehind},
	},
	{
		"another province's head names a newer national list",
		func(w *world) { w.heads[zhejiang].NationalList.Sequence = 2 },
		verdict.Valid,
		nil,
	},
	{
		"equivocating province",
		func(w *world) { w.equivocating[shanghai] = true },
		verdict.Indeterminate,
		findingList{verdict.ProvinceEquivocating},
	},
	{"equivocating province, accepted", func(w *world) {
		w.equivocating[shanghai] = true
		w.input.AcceptStale = true
	}, verdict.Valid, findingList{verdict.StaleAccepted}},
	{"equivocating province, past grace", func(w *world) {
		w.equivocating[shanghai] = true
		w.input.AcceptStale = true
		ageHeadPastGrace(w)
	}, verdict.Indeterminate, findingList{verdict.PastGrace}},
	{"another province equivocates", func(w *world) { w.equivocating[zhejiang] = true }, verdict.Valid, nil},
	{"another province is stale", func(w *world) { w.heads[zhejiang].Issued = now - 2*day }, verdict.Valid, nil},
	{"freshness is asked at now, whatever moment is asked about", func(w *world) {
		makeHeadStale(w)
		w.input.ValidAt = now - 400
	}, verdict.Indeterminate, findingList{verdict.StaleHead}},
}

var clockRows = []verdictCase{
	{"newest command as far ahead as skew", func(w *world) { w.latestCommandAt = now + 60 }, verdict.Valid, nil},
	{
		"newest command a second further",
		func(w *world) { w.latestCommandAt = now + 61 },
		verdict.Indeterminate,
		findingList{verdict.ClockInDoubt, verdict.ClockInDoubt},
	},
	{"revoked at a moment that this clock has not reached", func(w *world) {
		w.latestCommandAt = now + 60
		w.logStatus(statuslog.StatusRevoked, now+30)
	}, verdict.Invalid, findingList{verdict.CredentialRevoked}},
	{
		"in doubt",
		func(w *world) { w.input.ClockInDoubt = true },
		verdict.Indeterminate,
		findingList{verdict.ClockInDoubt, verdict.ClockInDoubt},
	},
	{"in doubt, expired: unknown", func(w *world) {
		w.input.ClockInDoubt = true
		w.cred.ExpiresAt = now - 1
	}, verdict.Indeterminate, findingList{verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, stale accepted: unknown", func(w *world) {
		w.input.ClockInDoubt = true
		w.input.AcceptStale = true
		makeHeadStale(w)
	}, verdict.Indeterminate, findingList{verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, revoked: it stays", func(w *world) {
		w.input.ClockInDoubt = true
		withStatus(statuslog.StatusRevoked)(w)
	}, verdict.Invalid,
		findingList{verdict.CredentialRevoked, verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, forged: it stays", func(w *world) {
		w.input.ClockInDoubt = true
		w.cred.Message[40] ^= 1
	}, verdict.Invalid, findingList{verdict.SignatureInvalid, verdict.ClockInDoubt}},
}

// countingLog counts the lookups of events.
type countingLog struct {
	*fakeLog
	lookups int
}

func (c *countingLog) Events(
	p trust.Province,
	authority string,
	k statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	c.lookups++
	return c.fakeLog.Events(p, authority, k, s)
}

func TestLookupsDoNotGrowWithTheAuthorities(t *testing.T) {
	countLookups := func(authorities int) int {
		w := newWorld(t)
		w.useSealedOFD(func(x *ofdOptions) {
			x.signerUnderCA = true
			x.seal.Maker = ofdtest.Identity{Certificate: mustParseCert(keys().leaf), Key: keys().leafKey}
		})

		for i := range authorities {
			a := newAnchor(
				fmt.Sprint("z", i),
				string(must(identifier.MakeUSCC("11", "310000", fmt.Sprint(10000000+i)))),
				keys().ca.Raw,
			)
			a.Roles = []list.Role{list.RoleSealMaker}
			a.CredentialTypes = []string{}
			a.Subjects = []string{police}
			w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
		}

		counted := &countingLog{fakeLog: &w.log}
		if v := verdict.Judge(w.view(), counted, w.cred, w.input); v.Result != verdict.Valid {
			t.Fatalf("with %d authorities: %s %v, want valid", authorities, v.Result, v.Reasons)
		}

		return counted.lookups
	}

	few := countLookups(1)
	many := countLookups(8)
	if many > few {
		t.Errorf("%d lookups with 8 authorities under the CA, want at most %d as with one", many, few)
	}
}
