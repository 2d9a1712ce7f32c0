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

func is(s statuslog.Status) func(w *world) { return func(w *world) { w.state(s, now) } }

// graceEnds is a second past grace.
func graceEnds(w *world) { w.age(300 + 86400 + 1) }

var statusRows = []row{
	{"valid", is(statuslog.StatusValid), verdict.Valid, nil},
	{"positive coverage, not listed", positiveFrom(now), verdict.Indeterminate, codes{verdict.LicenceNotListed}},
	{"positive coverage, listed", steps(positiveFrom(now), withListing), verdict.Valid, nil},
	{"positive coverage starts later", positiveFrom(now + 1), verdict.Valid, nil},
	{"suspended", is(statuslog.StatusSuspended), verdict.Invalid, codes{verdict.CredentialSuspended}},
	{"rescinded", is(statuslog.StatusRescinded), verdict.Invalid, codes{verdict.CredentialRescinded}},
	{"cancelled", is(statuslog.StatusCancelled), verdict.Invalid, codes{verdict.CredentialCancelled}},
	{"lapsed", is(statuslog.StatusLapsed), verdict.Invalid, codes{verdict.CredentialLapsed}},
	{"revoked", is(statuslog.StatusRevoked), verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"superseded", is(statuslog.StatusSuperseded), verdict.Invalid, codes{verdict.CredentialSuperseded}},
	{"not active", is(statuslog.StatusNotActive), verdict.Invalid, codes{verdict.CredentialNotActive}},
	{"a revocation that no longer counts", func(w *world) {
		w.state(statuslog.StatusRevoked, now-day)
		w.void()
	}, verdict.Indeterminate, codes{verdict.StatusInDoubt}},
	{"other", is(statuslog.StatusOther), verdict.Indeterminate, codes{verdict.CredentialStatusOther}},

	{
		"revoked a second after the requested time",
		func(w *world) { w.state(statuslog.StatusRevoked, now+1) },
		verdict.Valid,
		nil,
	},
	{"asked about the second before the revocation", func(w *world) {
		w.state(statuslog.StatusRevoked, now-day)
		w.q.ValidAt = now - day - 1
	}, verdict.Valid, nil},
	{"asked about the second of the revocation", func(w *world) {
		w.state(statuslog.StatusRevoked, now-day)
		w.q.ValidAt = now - day
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"suspension lifted", func(w *world) {
		w.state(statuslog.StatusSuspended, now-2)
		w.state(statuslog.StatusValid, now-1)
	}, verdict.Valid, nil},
	{"suspension lifted, asked about a moment in it", func(w *world) {
		w.state(statuslog.StatusSuspended, now-2*day)
		w.state(statuslog.StatusValid, now-day)
		w.q.ValidAt = now - day - 1
	}, verdict.Invalid, codes{verdict.CredentialSuspended}},
	{"revocation lifted by a mere word: it stands", func(w *world) {
		w.state(statuslog.StatusRevoked, now-2)
		w.state(statuslog.StatusValid, now-1)
	},
		verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"revocation corrected", func(w *world) {
		w.state(statuslog.StatusRevoked, now-2)
		w.say(shanghai, police, 1, statuslog.Event{
			Status:    statuslog.StatusValid,
			Effective: now - 1,
			Corrects:  &statuslog.EventRef{},
		})
	}, verdict.Valid, nil},
	{"revoked by another authority of the province", func(w *world) {
		w.say(shanghai, cityHall, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now})
	}, verdict.Valid, nil},
	{"revoked by its own authority among others", func(w *world) {
		w.say(shanghai, cityHall, 0, statuslog.Event{Status: statuslog.StatusValid, Effective: now})
		w.say(shanghai, police, 1, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now - 1})
		w.say(shanghai, cityHall, 2, statuslog.Event{
			Status:    statuslog.StatusValid,
			Effective: now,
			Corrects:  &statuslog.EventRef{Position: 1},
		})
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{"revoked in another province's log", func(w *world) {
		w.say(zhejiang, police, 0, statuslog.Event{Status: statuslog.StatusRevoked, Effective: now})
	}, verdict.Valid, nil},
	{"a seal with the credential's subject revoked", func(w *world) {
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindSeal,
			Status:    statuslog.StatusRevoked,
			Effective: now,
		})
	}, verdict.Valid, nil},

	{"suspended, at the end of grace", func(w *world) {
		is(statuslog.StatusSuspended)(w)
		w.age(300 + 86400)
	},
		verdict.Invalid, codes{verdict.CredentialSuspended, verdict.StaleHead}},
	{"suspended, past grace: it may have been lifted", func(w *world) {
		is(statuslog.StatusSuspended)(w)
		graceEnds(w)
	},
		verdict.Indeterminate, codes{verdict.CredentialSuspendedPastGrace, verdict.PastGrace}},
	{"revoked, past grace: it stays", func(w *world) {
		is(statuslog.StatusRevoked)(w)
		graceEnds(w)
	}, verdict.Invalid, codes{verdict.CredentialRevoked, verdict.PastGrace}},
	{"revoked, equivocating province", func(w *world) {
		is(statuslog.StatusRevoked)(w)
		w.equivocating[shanghai] = true
	},
		verdict.Invalid, codes{verdict.CredentialRevoked, verdict.ProvinceEquivocating}},
	{"expired, past grace: it stays", func(w *world) {
		w.c.ExpiresAt = now - 1
		graceEnds(w)
	}, verdict.Invalid, codes{verdict.Expired, verdict.PastGrace}},

	{"no status log", func(w *world) { w.noReader = true }, verdict.Indeterminate, codes{verdict.StatusNotConfigured}},
	{
		"status log unreadable",
		func(w *world) { w.breakLog(shanghai, statuslog.KindCredential, credentialSubject()) },
		verdict.Indeterminate,
		codes{verdict.StatusUnavailable},
	},
	{"no status log, no coverage stated", func(w *world) {
		w.noReader = true
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	},
		verdict.Indeterminate, codes{verdict.StatusNotConfigured}},
	{"status log unreadable, no coverage stated", func(w *world) {
		w.breakLog(shanghai, statuslog.KindCredential, credentialSubject())
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Indeterminate, codes{verdict.StatusUnavailable}},
	{"asked about now and skew", func(w *world) { w.q.ValidAt = now + 60 }, verdict.Valid, nil},
	{
		"asked about a second beyond skew",
		func(w *world) { w.q.ValidAt = now + 61 },
		verdict.Indeterminate,
		codes{verdict.ValidAtInFuture},
	},
	{"unreadable start", func(w *world) {
		codeShowing("有效期起始日期", "见附页")(w)
	}, verdict.Indeterminate, codes{verdict.DateUnreadable}},
	{"a past end was taken back", func(w *world) {
		w.say(shanghai, police, 1, statuslog.Event{Status: statuslog.StatusValid, Effective: issued, Expires: now - 1})
		w.log.entries[subjectOf{shanghai, statuslog.KindCredential, credentialSubject()}][0].Void = true
	}, verdict.Indeterminate, codes{verdict.StatusInDoubt}},
}

var coverageRows = []row{
	{
		"absent, covered since the requested time",
		func(w *world) { w.police().StatusCoverage.Since = now },
		verdict.Valid,
		nil,
	},
	{
		"absent, covered a second later",
		func(w *world) { w.police().StatusCoverage.Since = now + 1 },
		verdict.Indeterminate,
		codes{verdict.StatusNotCovered},
	},
	{"revoked before the coverage: known events count", func(w *world) {
		w.police().StatusCoverage.Since = now + 1
		is(statuslog.StatusRevoked)(w)
	},
		verdict.Invalid, codes{verdict.CredentialRevoked}},
	{
		"absent, no coverage",
		func(w *world) { w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone} },
		verdict.Valid,
		codes{verdict.StatusNotPublished},
	},
	{"revoked, no coverage: known events count", func(w *world) {
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		is(statuslog.StatusRevoked)(w)
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{
		"no handle, covered",
		func(w *world) { w.c.Handle = nil },
		verdict.Indeterminate,
		codes{verdict.StatusSubjectMissing},
	},
	{
		"handle of another length",
		func(w *world) { w.c.Handle = w.c.Handle[:15] },
		verdict.Indeterminate,
		codes{verdict.StatusSubjectMissing},
	},
	{"no handle, no coverage", func(w *world) {
		w.c.Handle = nil
		w.police().StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}, verdict.Valid, codes{verdict.StatusNotPublished}},
}

func certificateIs(der []byte, authority string, s statuslog.Status, t trust.Time) func(w *world) {
	return func(w *world) {
		w.carry(keys().deepLeaf, keys().subCA.Raw)
		w.say(shanghai, authority, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(der),
			Status:    s,
			Effective: t,
		})
	}
}

// void makes all adverse events void.
func (w *world) void() {
	for _, entries := range w.log.entries {
		for i := range entries {
			entries[i].Void = entries[i].IsAdverse()
		}
	}
}

// crl logs the import of a CRL issued a day before its next update.
func (w *world) crl(ca *certs.Certificate, nextUpdate trust.Time) {
	w.say(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
		Kind:      statuslog.KindCRL,
		Subject:   statuslog.CRLSubject(ca, nil),
		Status:    statuslog.StatusValid,
		Effective: nextUpdate - day,
		Expires:   nextUpdate,
	})
}

// deltaUntil logs a complete CRL of the root from an hour ago, and a delta CRL with this next update.
func deltaUntil(nextUpdate trust.Time) func(*world) {
	return func(w *world) {
		w.crl(keys().root, now+day-3600)
		w.say(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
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

// partition gives an anchor an address, and logs a CRL from there.
func (w *world) partition(a *list.Anchor, ca *certs.Certificate, nextUpdate trust.Time) {
	a.CRLs = []string{crlAddress}
	w.say(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
		Kind:      statuslog.KindCRL,
		Subject:   statuslog.CRLPartitionSubject(ca, crlPoint),
		Status:    statuslog.StatusValid,
		Effective: nextUpdate - day,
		Expires:   nextUpdate,
	})
}

// listRefused lists a CA for the city hall with a type that Shanghai may not grant.
func (w *world) listRefused(ca []byte) {
	a := anchor("their-ca", cityHall, ca)
	a.CredentialTypes = []string{health}
	w.province(shanghai).Types = []string{residence}
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
}

// late defers access to the keys until the test runs.
func late(f func(k *keyring) func(w *world)) func(w *world) {
	return func(w *world) { f(keys())(w) }
}

var certificateStatusRows = []row{
	{"signer's own anchor revoked", func(w *world) {
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issued,
		})
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"single signer's certificate revoked", func(w *world) {
		w.singleUnder(keys().police)
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issued,
		})
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"the CA between anchor and root revoked", func(w *world) {
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, anchor("under-ca", police, keys().leaf))
		c := claims()
		c.Anchor = "under-ca"
		w.c = w.issue(c, keys().leafKey)
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().ca.Raw),
			Status:    statuslog.StatusRevoked,
			Effective: issued,
		})
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"a second after the requested time", func(w *world) {
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: now + 1,
		})
	}, verdict.Valid, nil},
	{"another certificate revoked", func(w *world) {
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().second),
			Status:    statuslog.StatusRevoked,
			Effective: now,
		})
	}, verdict.Valid, nil},
	{"carried signer revoked", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, police, statuslog.StatusRevoked, issued)
	}), verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"carried CA revoked", late(func(k *keyring) func(*world) {
		return certificateIs(k.subCA.Raw, police, statuslog.StatusCancelled, issued)
	}), verdict.Invalid, codes{verdict.CertificateRevoked}},
	{
		"the anchor's CA revoked",
		late(func(k *keyring) func(*world) { return certificateIs(k.ca.Raw, police, statuslog.StatusRevoked, issued) }),
		verdict.Invalid,
		codes{verdict.CertificateRevoked},
	},
	{
		"the national root: the national list decides",
		late(func(k *keyring) func(*world) { return certificateIs(k.root.Raw, police, statuslog.StatusRevoked, now) }),
		verdict.Valid,
		nil,
	},
	{"revoked by another authority", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, cityHall, statuslog.StatusRevoked, now)
	}), verdict.Valid, nil},
	{
		"valid",
		late(func(k *keyring) func(*world) { return certificateIs(k.deepLeaf, police, statuslog.StatusValid, now) }),
		verdict.Valid,
		nil,
	},
	{"suspended", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, police, statuslog.StatusSuspended, issued)
	}), verdict.Invalid, codes{verdict.CertificateSuspended}},
	{"suspended, past grace", late(func(k *keyring) func(*world) {
		return func(w *world) {
			certificateIs(k.deepLeaf, police, statuslog.StatusSuspended, now)(w)
			graceEnds(w)
		}
	}), verdict.Indeterminate, codes{verdict.CertificateSuspendedPastGrace, verdict.PastGrace}},
	{"revoked, past grace", late(func(k *keyring) func(*world) {
		return func(w *world) {
			certificateIs(k.deepLeaf, police, statuslog.StatusRevoked, issued)(w)
			graceEnds(w)
		}
	}), verdict.Invalid, codes{verdict.CertificateRevoked, verdict.PastGrace}},
	{"revoked a second after the signing, by its own word", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, police, statuslog.StatusRevoked, issued+1)
	}), verdict.Indeterminate, codes{verdict.CertificateRevokedUnproven}},
	{"revoked later, the log knew the credential before", func(w *world) {
		certificateIs(keys().deepLeaf, police, statuslog.StatusRevoked, issued+2)(w)
		w.say(shanghai, police, 1, w.issuance(issued+1))
	}, verdict.Valid, codes{verdict.CertificateRevokedLater}},
	{"revoked later, the log knew only the handle before", func(w *world) {
		certificateIs(keys().deepLeaf, police, statuslog.StatusRevoked, issued+2)(w)
		w.state(statuslog.StatusValid, issued+1)
	}, verdict.Indeterminate, codes{verdict.CertificateRevokedUnproven}},
	{"revoked later, the log knew the credential no earlier", func(w *world) {
		certificateIs(keys().deepLeaf, police, statuslog.StatusRevoked, issued+2)(w)
		w.say(shanghai, police, 1, w.issuance(issued+2))
	}, verdict.Indeterminate, codes{verdict.CertificateRevokedUnproven}},
	{"replaced later", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, police, statuslog.StatusSuperseded, issued+1)
	}), verdict.Valid, codes{verdict.CertificateRevokedLater}},
	{"the CA cancelled later", late(func(k *keyring) func(*world) {
		return certificateIs(k.ca.Raw, police, statuslog.StatusCancelled, issued+1)
	}), verdict.Valid, codes{verdict.CertificateRevokedLater}},
	{"suspended later", late(func(k *keyring) func(*world) {
		return certificateIs(k.deepLeaf, police, statuslog.StatusSuspended, issued+1)
	}), verdict.Indeterminate, codes{verdict.CertificateSuspendedLater}},
	{"replaced later, no time of issue stated", func(w *world) {
		certificateIs(keys().deepLeaf, police, statuslog.StatusSuperseded, issued+1)(w)
		w.c.IssuedAt = 0
		w.c.NotBefore = issued
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"revoked by another authority that lists its CA", func(w *world) {
		certificateIs(keys().subCA.Raw, cityHall, statuslog.StatusRevoked, issued)(w)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, anchor("their-ca", cityHall, keys().ca.Raw))
	}, verdict.Valid, nil},
	{"revoked by a CRL whose importer's entry is refused", func(w *world) {
		certificateIs(keys().subCA.Raw, statuslog.CRLAuthority, statuslog.StatusRevoked, issued)(w)
		w.listRefused(keys().ca.Raw)
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"revoked by a CRL, corrected by its own authority", func(w *world) {
		certificateIs(keys().deepLeaf, statuslog.CRLAuthority, statuslog.StatusRevoked, issued)(w)
		e := certificateEvent(keys().deepLeaf)
		e.Status = statuslog.StatusValid
		e.Corrects = &statuslog.EventRef{}
		w.say(shanghai, police, 1, e)
	}, verdict.Invalid, codes{verdict.CertificateRevoked}},
	{"certificate suspended at issue, revoked since, asked about a day between", func(w *world) {
		suspended := certificateEvent(w.police().Certificate)
		revoked := certificateEvent(w.police().Certificate)
		suspended.Status = statuslog.StatusSuspended
		suspended.Effective = issued - 1
		revoked.Effective = now - day
		w.say(shanghai, police, 0, suspended)
		w.say(shanghai, police, 1, revoked)
		w.q.ValidAt = now - 2*day
	}, verdict.Invalid, codes{verdict.CertificateSuspended}},
	{"CRL of the root, current", func(w *world) { w.crl(keys().root, now) }, verdict.Valid, nil},
	{
		"CRL a second past its next update",
		func(w *world) { w.crl(keys().root, now-1) },
		verdict.Valid,
		codes{verdict.CRLStale},
	},
	{
		"CRL at the end of grace",
		func(w *world) { w.crl(keys().root, now-86400) },
		verdict.Valid,
		codes{verdict.CRLStale},
	},
	{
		"CRL past grace",
		func(w *world) { w.crl(keys().root, now-86401) },
		verdict.Indeterminate,
		codes{verdict.CRLPastGrace},
	},
	{"CRL past grace, under a key of the CA that only a refused entry has", func(w *world) {
		w.carry(keys().leaf)
		template := certs.Template{
			CommonName:   "test CA",
			Organization: "Hutong test",
			NotBefore:    begin,
			NotAfter:     end,
			IsCA:         true,
			PathLen:      -1,
		}
		rekeyed := must(certs.Issue(rand.Reader, template, keys().subCAKey.Public(), keys().root, keys().rootKey))
		w.listRefused(rekeyed)
		w.crl(holderOf(rekeyed), now-2*day)
	}, verdict.Indeterminate, codes{verdict.CRLPastGrace}},
	{"CRL past grace, asked about a moment before", func(w *world) {
		w.crl(keys().root, now-2*day)
		w.q.ValidAt = now - 2*day
	}, verdict.Valid, nil},
	{"CRL past grace, then the next", func(w *world) {
		w.crl(keys().root, now-2*day)
		w.crl(keys().root, now+day)
	}, verdict.Valid, nil},
	{"CRL past grace, the certificate had ended", func(w *world) {
		w.carry(keys().shortLeaf)
		w.crl(keys().ca, now-10*day)
	}, verdict.Valid, nil},
	{"partition current, the complete CRL past grace", func(w *world) {
		w.partition(w.police(), keys().root, now)
		w.crl(keys().root, now-2*day)
	}, verdict.Valid, nil},
	{
		"partition past its next update",
		func(w *world) { w.partition(w.police(), keys().root, now-1) },
		verdict.Valid,
		codes{verdict.CRLStale},
	},
	{"partition past grace, a CRL without a name current", func(w *world) {
		w.partition(w.police(), keys().root, now-86401)
		w.crl(keys().root, now+day)
	}, verdict.Indeterminate, codes{verdict.CRLPastGrace}},
	{"another anchor's partition past grace", func(w *world) {
		other := *w.police()
		other.ID = "zz"
		other.Certificate = keys().ca.Raw
		w.partition(&other, keys().root, now-2*day)
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, other)
	}, verdict.Valid, nil},
	{
		"partition never fetched",
		func(w *world) { w.police().CRLs = []string{crlAddress} },
		verdict.Indeterminate,
		codes{verdict.CRLNotLoaded},
	},
	{"partition never fetched, the complete CRL current", func(w *world) {
		w.police().CRLs = []string{crlAddress}
		w.crl(keys().root, now)
	}, verdict.Valid, nil},
	{"delta CRL current", deltaUntil(now), verdict.Valid, nil},
	{"delta CRL overdue", deltaUntil(now - 1), verdict.Valid, codes{verdict.CRLNotChecked}},
	{"delta CRLs ended before the complete CRL", deltaUntil(now - 3601), verdict.Valid, nil},
	{"CRL past grace, and revoked", func(w *world) {
		w.crl(keys().root, now-2*day)
		w.say(shanghai, police, 0, statuslog.Event{
			Kind:      statuslog.KindCertificate,
			Subject:   certificateSubject(keys().police),
			Status:    statuslog.StatusRevoked,
			Effective: issued,
		})
	}, verdict.Invalid, codes{verdict.CertificateRevoked, verdict.CRLPastGrace}},
	{
		"CRLs unreadable",
		func(w *world) { w.breakLog(shanghai, statuslog.KindCRL, statuslog.CRLSubject(keys().root, nil)) },
		verdict.Indeterminate,
		codes{verdict.StatusUnavailable},
	},
	{"a revocation that no longer counts, asked about an earlier day", func(w *world) {
		certificateIs(keys().deepLeaf, police, statuslog.StatusRevoked, now)(w)
		w.void()
		w.q.ValidAt = now - 1
	}, verdict.Indeterminate, codes{verdict.StatusInDoubt}},
	{
		"other",
		late(func(k *keyring) func(*world) { return certificateIs(k.deepLeaf, police, statuslog.StatusOther, now) }),
		verdict.Indeterminate,
		codes{verdict.CertificateStatusOther},
	},
	{
		"unreadable",
		func(w *world) { w.breakLog(shanghai, statuslog.KindCertificate, certificateSubject(keys().police)) },
		verdict.Indeterminate,
		codes{verdict.StatusUnavailable},
	},
	{"the CRL of a withdrawn province does not age", func(w *world) {
		w.crl(keys().root, now-86401)
		preferGoodStanding(w.province(shanghai), national.Withdrawn, now-2*day)
	}, verdict.Indeterminate, codes{verdict.ProvinceWithdrawnLater}},
}

var successorSubject = trust.Subject{9, 9}

func transferOut(w *world) {
	w.say(shanghai, police, 0, statuslog.Event{
		Status:    statuslog.StatusTransferred,
		Effective: now - day,
		Successor: &statuslog.Link{Province: zhejiang, Subject: successorSubject},
	})
}

var transferRows = []row{
	{"with a successor", transferOut, verdict.Indeterminate, codes{verdict.TransferPending}},
	{"the successor is valid", func(w *world) {
		transferOut(w)
		arrive(w, nil)
	}, verdict.Indeterminate, codes{verdict.TransferPending}},
	{"without a successor", func(w *world) {
		w.state(statuslog.StatusTransferred, now)
	}, verdict.Indeterminate, codes{verdict.TransferPending}},
	{"completed by its authority", func(w *world) {
		transferOut(w)
		w.state(statuslog.StatusSuperseded, now)
	}, verdict.Invalid, codes{verdict.CredentialSuperseded}},
	{"called off", func(w *world) {
		transferOut(w)
		w.state(statuslog.StatusValid, now)
	}, verdict.Valid, nil},
	{"asked about a moment before", func(w *world) {
		transferOut(w)
		w.q.ValidAt = now - day - 1
	}, verdict.Valid, nil},
}

var dateRows = []row{
	{"last second", func(w *world) { w.c.ExpiresAt = now }, verdict.Valid, nil},
	{"a second after", func(w *world) { w.c.ExpiresAt = now - 1 }, verdict.Invalid, codes{verdict.Expired}},
	{"no expiry: for ever", func(w *world) { w.c.ExpiresAt = 0 }, verdict.Valid, nil},
	{"expired, asked about its last second", func(w *world) {
		w.c.ExpiresAt = now - day
		w.q.ValidAt = now - day
	}, verdict.Valid, nil},
	{"expired, asked about a second after", func(w *world) {
		w.c.ExpiresAt = now - day
		w.q.ValidAt = now - day + 1
	}, verdict.Invalid, codes{verdict.Expired}},
	{"issued this second", func(w *world) { w.c.IssuedAt = now }, verdict.Valid, nil},
	{
		"issued by a clock that is as far ahead as clocks may be",
		func(w *world) { w.c.IssuedAt = now + skew },
		verdict.Valid,
		nil,
	},
	{
		"issued a second further ahead",
		func(w *world) { w.c.IssuedAt = now + skew + 1 },
		verdict.Invalid,
		codes{verdict.NotYetValid},
	},
	{"valid from this second", func(w *world) { w.c.NotBefore = now }, verdict.Valid, nil},
	{"valid from as far ahead as clocks may be", func(w *world) { w.c.NotBefore = now + skew }, verdict.Valid, nil},
	{
		"valid from a second later",
		func(w *world) { w.c.NotBefore = now + skew + 1 },
		verdict.Invalid,
		codes{verdict.NotYetValid},
	},
	{"valid from before its issue, asked about the day between", func(w *world) {
		w.c.NotBefore = issued - day
		w.q.ValidAt = issued - skew - 1
	}, verdict.Invalid, codes{verdict.NotYetValid}},

	{"presentation of 24 hours", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = now - 1
		w.c.ExpiresAt = now - 1 + day
	}, verdict.Valid, nil},
	{"presentation of a second more", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = now - 1
		w.c.ExpiresAt = now + day
	}, verdict.Invalid, codes{verdict.PresentationUnbounded}},
	{"presentation of more than a duration can hold", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = now
		w.c.ExpiresAt = 1 << 62
	}, verdict.Invalid, codes{verdict.PresentationUnbounded}},
	{"presentation without expiry", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = now
		w.c.ExpiresAt = 0
	}, verdict.Invalid, codes{verdict.PresentationUnbounded}},
	{"presentation without issue", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = 0
		w.c.ExpiresAt = 5
	}, verdict.Invalid,
		codes{verdict.PresentationUnbounded, verdict.CodeEnded, verdict.IssueTimeAbsent}},
	{"presentation expired", func(w *world) {
		w.c.IsPresentation = true
		w.c.IssuedAt = now - 60
		w.c.ExpiresAt = now - 1
	}, verdict.Invalid, codes{verdict.CodeEnded}},
}

var freshnessRows = []row{
	{"head at its greatest age", func(w *world) { w.age(300) }, verdict.Valid, nil},
	{"head a second older", func(w *world) { w.age(301) }, verdict.Indeterminate, codes{verdict.StaleHead}},
	{"head a second older, accepted", func(w *world) {
		w.age(301)
		w.q.AcceptStale = true
	}, verdict.Valid, codes{verdict.StaleAccepted}},
	{"head at the end of grace, accepted", func(w *world) {
		w.age(300 + 86400)
		w.q.AcceptStale = true
	}, verdict.Valid, codes{verdict.StaleAccepted}},
	{"head past grace, accepted", func(w *world) {
		graceEnds(w)
		w.q.AcceptStale = true
	}, verdict.Indeterminate, codes{verdict.PastGrace}},
	{"trust list at its next update", func(w *world) { w.lists[shanghai].NextUpdate = now }, verdict.Valid, nil},
	{
		"trust list a second later",
		func(w *world) { w.lists[shanghai].NextUpdate = now - 1 },
		verdict.Indeterminate,
		codes{verdict.StaleTrustList},
	},
	{"trust list at the end of grace", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day
		w.lists[shanghai].Issued = now - 2*day
	}, verdict.Indeterminate, codes{verdict.StaleTrustList}},
	{"trust list past grace", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day - 1
		w.lists[shanghai].Issued = now - 2*day
	}, verdict.Indeterminate, codes{verdict.PastGrace}},
	{"national list at its next update", func(w *world) { w.national.NextUpdate = now }, verdict.Valid, nil},
	{
		"national list a second later",
		func(w *world) { w.national.NextUpdate = now - 1 },
		verdict.Indeterminate,
		codes{verdict.StaleNationalList},
	},
	{"national list past grace", func(w *world) {
		w.national.NextUpdate = now - day - 1
		w.national.Issued = now - 2*day
	}, verdict.Indeterminate, codes{verdict.PastGrace}},
	{
		"rules in force that this program does not know",
		func(w *world) { w.national.Policy.FormatVersion = national.NewestFormatVersion + 1 },
		verdict.Indeterminate,
		codes{verdict.FormatNotRead},
	},
	{"the worst part counts: list past grace, head stale", func(w *world) {
		w.lists[shanghai].NextUpdate = now - day - 1
		w.lists[shanghai].Issued = now - 2*day
		stale(w)
		w.q.AcceptStale = true
	}, verdict.Indeterminate, codes{verdict.PastGrace}},
	{
		"contested national list",
		func(w *world) { w.contested = true },
		verdict.Indeterminate,
		codes{verdict.NationalListContested},
	},
	{"contested national list, accepted", func(w *world) {
		w.contested = true
		w.q.AcceptStale = true
	}, verdict.Valid, codes{verdict.StaleAccepted}},
	{
		"the province's head names a newer national list",
		func(w *world) { w.heads[shanghai].NationalList.Sequence = 2 },
		verdict.Indeterminate,
		codes{verdict.NationalListBehind},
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
		codes{verdict.ProvinceEquivocating},
	},
	{"equivocating province, accepted", func(w *world) {
		w.equivocating[shanghai] = true
		w.q.AcceptStale = true
	}, verdict.Valid, codes{verdict.StaleAccepted}},
	{"equivocating province, past grace", func(w *world) {
		w.equivocating[shanghai] = true
		w.q.AcceptStale = true
		graceEnds(w)
	}, verdict.Indeterminate, codes{verdict.PastGrace}},
	{"another province equivocates", func(w *world) { w.equivocating[zhejiang] = true }, verdict.Valid, nil},
	{"another province is stale", func(w *world) { w.heads[zhejiang].Issued = now - 2*day }, verdict.Valid, nil},
	{"freshness is asked at now, whatever moment is asked about", func(w *world) {
		stale(w)
		w.q.ValidAt = now - 400
	}, verdict.Indeterminate, codes{verdict.StaleHead}},
}

var clockRows = []row{
	{"newest command as far ahead as skew", func(w *world) { w.newest = now + 60 }, verdict.Valid, nil},
	{
		"newest command a second further",
		func(w *world) { w.newest = now + 61 },
		verdict.Indeterminate,
		codes{verdict.ClockInDoubt, verdict.ClockInDoubt},
	},
	{"revoked at a moment that this clock has not reached", func(w *world) {
		w.newest = now + 60
		w.state(statuslog.StatusRevoked, now+30)
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
	{
		"in doubt",
		func(w *world) { w.q.ClockInDoubt = true },
		verdict.Indeterminate,
		codes{verdict.ClockInDoubt, verdict.ClockInDoubt},
	},
	{"in doubt, expired: unknown", func(w *world) {
		w.q.ClockInDoubt = true
		w.c.ExpiresAt = now - 1
	}, verdict.Indeterminate, codes{verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, stale accepted: unknown", func(w *world) {
		w.q.ClockInDoubt = true
		w.q.AcceptStale = true
		stale(w)
	}, verdict.Indeterminate, codes{verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, revoked: it stays", func(w *world) {
		w.q.ClockInDoubt = true
		is(statuslog.StatusRevoked)(w)
	}, verdict.Invalid,
		codes{verdict.CredentialRevoked, verdict.ClockInDoubt, verdict.ClockInDoubt}},
	{"in doubt, forged: it stays", func(w *world) {
		w.q.ClockInDoubt = true
		w.c.Message[40] ^= 1
	}, verdict.Invalid, codes{verdict.SignatureInvalid, verdict.ClockInDoubt}},
}

// countedLogs counts the lookups of events.
type countedLogs struct {
	*logs
	lookups int
}

func (c *countedLogs) Events(
	p trust.Province,
	authority string,
	k statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	c.lookups++
	return c.logs.Events(p, authority, k, s)
}

func TestLookupsDoNotGrowWithTheAuthorities(t *testing.T) {
	lookups := func(authorities int) int {
		w := newWorld(t)
		w.sealed(func(x *sealing) {
			x.carried = true
			x.seal.Maker = ofdtest.Identity{Certificate: holderOf(keys().leaf), Key: keys().leafKey}
		})

		for i := range authorities {
			a := anchor(
				fmt.Sprint("z", i),
				string(must(identifier.MakeUSCC("11", "310000", fmt.Sprint(10000000+i)))),
				keys().ca.Raw,
			)
			a.Roles = []list.Role{list.RoleSealMaker}
			a.CredentialTypes = []string{}
			a.Subjects = []string{police}
			w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
		}

		counted := &countedLogs{logs: &w.log}
		if v := verdict.Judge(w.view(), counted, w.c, w.q); v.Result != verdict.Valid {
			t.Fatalf("with %d authorities: %s %v, want valid", authorities, v.Result, v.Reasons)
		}

		return counted.lookups
	}

	few := lookups(1)
	many := lookups(8)
	if many > few {
		t.Errorf("%d lookups with 8 authorities under the CA, want at most %d as with one", many, few)
	}
}
