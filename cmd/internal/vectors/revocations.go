package main

import (
	"encoding/hex"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func certificateEvent(c *certs.Certificate, status statuslog.Status, effective trust.Time) statuslog.Event {
	return eventAbout(statuslog.KindCertificate, subjectOfCertificate(c), status, effective)
}

// rootRevokes puts a certificate of the root into the first national list's revokedCertificates.
func (s *showing) rootRevokes(c *certs.Certificate, reason certs.Reason, since trust.Time) {
	s.nationalEdits = append(s.nationalEdits, set("revokedCertificates", []national.RootCRL{{
		Issuer:     s.Root.Certificate.RawSubject,
		Series:     trust.Digest(subjectOfCRL(s.Root.Certificate)),
		ThisUpdate: start,
		Entries:    []national.Revocation{{Serial: hex.EncodeToString(c.SerialDER[2:]), Since: since, Reason: reason}},
	}}))
}

// verdictCertificates has the part of step 8 that concerns certificates.
func verdictCertificates() []definition {
	return slices.Concat(certificateStates(), revocationSources(), revocationsWithoutReason(), replacedCAs(), crlAges())
}

func certificateStates() []definition {
	const (
		ended       = "signer-ended-later"
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	later := timeOfIssue + 1
	has := func(status statuslog.Status, since trust.Time) func(*showing) {
		return func(s *showing) { s.log(certificateEvent(s.authority.Certificate, status, since)) }
	}

	// The certificate has the status from day 8.
	issuanceRecorded := func(recorded trust.Time, status statuslog.Status) func(*showing) {
		return func(s *showing) {
			s.logAtPosition(0, recorded, s.issuance())
			has(status, onDay(8))(s)
		}
	}

	askedBefore := func(status statuslog.Status) func(*showing) {
		return func(s *showing) {
			has(status, onDay(8))(s)
			s.query.ValidAt = onDay(7)
		}
	}

	voidRevocation := func(s *showing) {
		s.logSigned(key("stranger"), nil, certificateEvent(s.authority.Certificate, isRevoked, onDay(8)))
	}

	return []definition{
		passes(
			"V13-revoked-later-proven",
			"The issuance was recorded a second before the certificate's revocation.",
			shownNoted(ended, issuanceRecorded(onDay(8)-1, isRevoked)),
		),
		passes(
			"V13-ended-later",
			"The certificate was superseded a second after the time of issue.",
			shownNoted(ended, has(statuslog.StatusSuperseded, later)),
		),
		passes(
			"V13-before-suspension",
			"The requested time is before the certificate's suspension.",
			shownValid(askedBefore(isSuspended)),
		),
		refused(
			"V13-revoked",
			"The certificate is revoked from the time of issue.",
			shownInvalid(revoked, has(isRevoked, timeOfIssue)),
		),
		refused(
			"V13-revoked-later",
			"The certificate was revoked a second after the time of issue.",
			shownUnknown(unconfirmed, has(isRevoked, later)),
		),
		refused(
			"V13-issuance-too-late",
			"The issuance was recorded at the time of the certificate's revocation.",
			shownUnknown(unconfirmed, issuanceRecorded(onDay(8), isRevoked)),
		),
		refused(
			"V13-before-revocation",
			"The requested time is before the certificate's revocation, which applies nevertheless.",
			shownUnknown(unconfirmed, askedBefore(isRevoked)),
		),
		refused(
			"V13-ended",
			"The certificate is cancelled from the time of issue.",
			shownInvalid(revoked, has(isCancelled, timeOfIssue)),
		),
		refused(
			"V13-suspended",
			"The certificate is suspended from the time of issue.",
			shownInvalid(revoked, has(isSuspended, timeOfIssue)),
		),
		refused(
			"V13-suspended-later",
			"The certificate was suspended later, and an earlier issuance does not help.",
			shownUnknown(unconfirmed, issuanceRecorded(onDay(7), isSuspended)),
		),
		refused(
			"V13-suspended-past-grace",
			"The certificate is suspended from the time of issue, and the data has expired.",
			shownUnknown("data-past-grace", func(s *showing) {
				has(isSuspended, timeOfIssue)(s)
				s.publish()
				s.clock += 2 * day
			}),
		),
		refused(
			"V13-other",
			"The certificate has the status other.",
			shownUnknown(unconfirmed, has(statuslog.StatusOther, timeOfIssue)),
		),
		refused(
			"V13-in-doubt",
			"A revocation of the certificate is void.",
			shownUnknown("status-unknown", voidRevocation),
		),
		refused(
			"V13-before-doubt",
			"The requested time is before a void revocation of the certificate, which applies nevertheless.",
			shownUnknown("status-unknown", func(s *showing) {
				voidRevocation(s)
				s.query.ValidAt = onDay(7)
			}),
		),
		refused(
			"V13-doubt-beside-end",
			"The certificate was superseded later, and a revocation of it is void.",
			shownUnknown("status-unknown", func(s *showing) {
				has(statuslog.StatusSuperseded, later)(s)
				voidRevocation(s)
			}),
		),
	}
}

func revocationSources() []definition {
	const (
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	byRoot := func(reason certs.Reason, since trust.Time) func(*showing) {
		return func(s *showing) { s.rootRevokes(s.authority.Certificate, reason, since) }
	}

	otherCertificate := func(status statuslog.Status) func(*showing) {
		return func(s *showing) {
			c := s.Root.Certify(certs.Template{CommonName: anchorID}, s.authority.Key.Public())
			s.addAnchor("police-2", usualAuthority, c)
			s.log(certificateEvent(c, status, onDay(1)))
		}
	}

	byNeighbour := func(listsIt bool) func(*showing) {
		return func(s *showing) {
			s.logBy(s.secondAuthority(), certificateEvent(s.authority.Certificate, isRevoked, onDay(1)))
			if listsIt {
				s.NewAnchors[1].Certificate = s.authority.Certificate.Raw
			}
		}
	}

	return []definition{
		passes("V13-root", "An event revokes the root above the anchor.", shownValid(func(s *showing) {
			s.log(certificateEvent(s.Root.Certificate, isRevoked, onDay(1)))
		})),
		passes(
			"V13-national-orderly-end",
			"The national list has the certificate with cessationOfOperation after the time of issue.",
			shownNoted("signer-ended-later", byRoot(certs.CessationOfOperation, timeOfIssue+1)),
		),
		passes(
			"V13-other-certificate-ended",
			"Another listed certificate of the key is superseded.",
			shownValid(otherCertificate(statuslog.StatusSuperseded)),
		),
		passes(
			"V13-unrelated-authority",
			"An authority that does not list the key has revoked the certificate.",
			shownValid(byNeighbour(false)),
		),
		refused("V13-ca", "A CA between the anchor and the root is revoked.",
			shownInvalid(revoked, func(s *showing) {
				s.log(certificateEvent(s.belowListedCA(certs.Template{}).Certificate, isRevoked, onDay(1)))
			})),
		refused("V13-carried", "The carried certificate is revoked.", shownInvalid(revoked, func(s *showing) {
			s.anchorIsCA(s.Root)
			s.log(certificateEvent(s.code.carried[0], isRevoked, onDay(1)))
		})),
		refused(
			"V13-sources-apart",
			"A CRL suspends the certificate, and the authority's later valid event does not lift that.",
			shownInvalid(revoked, func(s *showing) {
				s.logFromCRLs(certificateEvent(s.authority.Certificate, isSuspended, onDay(1)))
				s.log(certificateEvent(s.authority.Certificate, isValid, onDay(2)))
			}),
		),
		refused(
			"V13-national-hold",
			"The national list has the certificate on hold from the time of issue.",
			shownInvalid(revoked, byRoot(certs.CertificateHold, timeOfIssue)),
		),
		refused(
			"V13-national-unspecified",
			"The national list has the certificate with the reason unspecified, from after the requested time.",
			shownUnknown(unconfirmed, func(s *showing) {
				byRoot(certs.Unspecified, onDay(8))(s)
				s.query.ValidAt = onDay(7)
			}),
		),
		refused(
			"V13-other-certificate-revoked",
			"Another listed certificate of the key is revoked.",
			shownUnknown(unconfirmed, otherCertificate(isRevoked)),
		),
		refused(
			"V13-authority-with-same-key",
			"Another authority that lists the certificate has revoked it.",
			shownUnknown(unconfirmed, byNeighbour(true)),
		),
	}
}

func revocationsWithoutReason() []definition {
	const unconfirmed = "signer-unconfirmed"
	revocation := func(s *showing, reason string, since trust.Time) statuslog.Event {
		e := certificateEvent(s.authority.Certificate, isRevoked, since)
		e.SourceStatusCode = reason
		return e
	}

	// issuedLate records the issuance on day 9, and an entry of a CRL for each reason.
	issuedLate := func(since trust.Time, reasons ...string) func(*showing) {
		return func(s *showing) {
			s.logAtPosition(0, onDay(9), s.issuance())
			for _, reason := range reasons {
				s.logFromCRLs(revocation(s, reason, since))
			}
		}
	}

	byRoot := func(reason certs.Reason) func(*showing) {
		return func(s *showing) {
			s.rootRevokes(s.authority.Certificate, reason, onDay(8))
			s.logAtPosition(0, onDay(9), s.issuance())
		}
	}

	return []definition{
		passes(
			"V13-no-reason",
			"A CRL revokes the certificate without a reason, and the issuance was recorded after that.",
			shownNoted("signer-ended-later", issuedLate(onDay(8), "unspecified")),
		),
		passes(
			"V13-no-reason-national",
			"The national list has the certificate with unspecified, and the issuance was recorded after that.",
			shownNoted("signer-ended-later", byRoot(certs.Unspecified)),
		),
		refused(
			"V13-national-theft",
			"The national list has the certificate with keyCompromise, and the issuance was recorded after that.",
			shownUnknown(unconfirmed, byRoot(certs.KeyCompromise)),
		),
		refused(
			"V13-no-reason-no-issuance",
			"A CRL revokes the certificate without a reason, and the log has no issuance.",
			shownUnknown(unconfirmed, func(s *showing) { s.logFromCRLs(revocation(s, "unspecified", onDay(8))) }),
		),
		refused(
			"V13-no-reason-before-issue",
			"A CRL revokes the certificate without a reason from the time of issue, and an issuance does not help.",
			shownInvalid("signer-revoked", issuedLate(timeOfIssue, "unspecified")),
		),
		refused(
			"V13-no-reason-then-theft",
			"One CRL gives no reason and the next keyCompromise, so a late issuance does not help.",
			shownUnknown(unconfirmed, issuedLate(onDay(8), "unspecified", "keyCompromise")),
		),
		refused(
			"V13-no-reason-by-authority",
			"The authority itself revokes the certificate as unspecified, so a late issuance does not help.",
			shownUnknown(unconfirmed, func(s *showing) {
				s.logAtPosition(0, onDay(9), s.issuance())
				s.log(revocation(s, "unspecified", onDay(8)))
			}),
		),
		refused(
			"V8-no-reason",
			"A CRL gives no reason, but the trust list states a theft before the issuance's position.",
			shownUnknown(unconfirmed, func(s *showing) {
				s.logFromCRLs(revocation(s, "unspecified", onDay(8)))
				s.log(s.issuance())
				s.anchor().CompromisedSince = onDay(8)
				s.anchor().LastTrustedIndex = new(uint64(0))
			}),
		),
	}
}

func crlAges() []definition {
	// nextUpdates logs a CRL of the root for each time.
	nextUpdates := func(times ...trust.Time) func(*showing) {
		return func(s *showing) {
			for i, t := range times {
				s.logFromCRLs(expiring(
					t,
					eventAbout(statuslog.KindCRL, subjectOfCRL(s.Root.Certificate), isValid, onDay(1)+trust.Time(i)),
				))
			}
		}
	}

	return []definition{
		passes(
			"V14-current",
			"Now is the next-update of the newest CRL, and an earlier CRL is long past its own.",
			shownValid(nextUpdates(onDay(2), start)),
		),
		passes("V14-single-signer", "A single signer names a CRL, and its anchor has the address.",
			shownNoted("note", func(s *showing) {
				addresses := []string{"http://crl.example.cn/ca.crl"}
				c := selfCertified(certs.Template{CommonName: anchorID, CRLAddresses: addresses}, s.authority.Key)
				s.anchor().Certificate = c.Raw
				s.anchor().CRLs = addresses
				s.nationalEdits = []edit{set("roots.1", c.Raw)}
			})),
		passes("V14-late", "Now is a second after the CRL's next-update.", shownNoted("note", nextUpdates(start-1))),
		passes(
			"V14-end-of-grace",
			"Now is the last second of the CRL's grace.",
			shownNoted("note", nextUpdates(start-usualGrace)),
		),
		passes(
			"V14-requested-time",
			"The CRL is past its grace now, but was current at the requested time.",
			shownValid(func(s *showing) {
				nextUpdates(onDay(8))(s)
				s.query.ValidAt = onDay(8)
			}),
		),
		passes(
			"V14-certificate-ended",
			"The CRL is past its grace now, but was current when the certificate ended.",
			shownValid(func(s *showing) {
				s.recertify(s.Root, certs.Template{NotAfter: onDay(8)})
				nextUpdates(onDay(8))(s)
			}),
		),
		refused(
			"V14-past-grace",
			"Now is a second after the CRL's grace.",
			shownUnknown("crl-unavailable", nextUpdates(start-usualGrace-1)),
		),
		refused(
			"V14-last-event",
			"The newest CRL is past its grace, although an earlier one is not.",
			shownUnknown("crl-unavailable", nextUpdates(start+day, onDay(8))),
		),
		refused("V14-not-arrived", "The anchor has an address of CRLs, and none has arrived.",
			shownUnknown("crl-unavailable", func(s *showing) {
				s.anchor().CRLs = []string{"http://crl.example.cn/root.crl"}
			})),
	}
}
