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

// revokeByRoot puts a certificate that the root issued into the first national list's
// revokedCertificates.
func (s *scenario) revokeByRoot(c *certs.Certificate, reason certs.Reason, since trust.Time) {
	s.nationalEdits = append(s.nationalEdits, set("revokedCertificates", []national.RootCRL{{
		Issuer:     s.Root.Certificate.RawSubject,
		Series:     trust.Digest(subjectOfCRL(s.Root.Certificate)),
		ThisUpdate: start,
		Entries:    []national.Revocation{{Serial: hex.EncodeToString(c.SerialDER[2:]), Since: since, Reason: reason}},
	}}))
}

// revocationVectors covers the part of step 8 that concerns certificates.
func revocationVectors() []definition {
	return slices.Concat(
		certificateStates(),
		revocationSources(),
		revocationsWithoutReason(),
		replacedCAs(),
		revokedRenewals(),
		replacedCertificates(),
		crlAges(),
	)
}

func certificateStates() []definition {
	const (
		endedLater  = "signer-ended-later"
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	afterIssue := timeOfIssue + 1
	withStatus := func(status statuslog.Status, since trust.Time) func(*scenario) {
		return func(s *scenario) { s.log(certificateEvent(s.authority.Certificate, status, since)) }
	}

	// The certificate has the status from day 8.
	issuanceRecorded := func(recordedAt trust.Time, status statuslog.Status) func(*scenario) {
		return func(s *scenario) {
			s.logAtPosition(0, recordedAt, s.issuanceEvent())
			withStatus(status, onDay(8))(s)
		}
	}

	queryBefore := func(status statuslog.Status) func(*scenario) {
		return func(s *scenario) {
			withStatus(status, onDay(8))(s)
			s.query.ValidAt = onDay(7)
		}
	}

	voidRevocation := func(s *scenario) {
		s.logWithKey(key("stranger"), nil, certificateEvent(s.authority.Certificate, statusRevoked, onDay(8)))
	}

	return []definition{
		passes("V13-revoked-later-proven", "The issuance was recorded a second before the certificate's revocation.",
			wantNote(endedLater, issuanceRecorded(onDay(8)-1, statusRevoked))),
		passes("V13-ended-later", "The certificate was superseded a second after the time of issue.",
			wantNote(endedLater, withStatus(statuslog.StatusSuperseded, afterIssue))),
		passes("V13-before-suspension", "The requested time is before the certificate's suspension.",
			wantValid(queryBefore(statusSuspended))),
		passes("V13-revocation-not-effective", "The certificate's revocation takes effect a second after now.",
			wantValid(withStatus(statusRevoked, start+1))),
		refused("V13-revocation-replaces-final",
			"The certificate was superseded before the requested time, and revoked after it.",
			wantUnknown(unconfirmed, func(s *scenario) {
				withStatus(statuslog.StatusSuperseded, afterIssue)(s)
				queryBefore(statusRevoked)(s)
			})),
		refused("V13-revoked", "The certificate is revoked from the time of issue.",
			wantInvalid(revoked, withStatus(statusRevoked, timeOfIssue))),
		refused("V13-revoked-later", "The certificate was revoked a second after the time of issue.",
			wantUnknown(unconfirmed, withStatus(statusRevoked, afterIssue))),
		refused("V13-issuance-too-late", "The issuance was recorded at the time of the certificate's revocation.",
			wantUnknown(unconfirmed, issuanceRecorded(onDay(8), statusRevoked))),
		refused("V13-before-revocation",
			"The requested time is before the certificate's revocation, which applies nevertheless.",
			wantUnknown(unconfirmed, queryBefore(statusRevoked))),
		refused("V13-ended", "The certificate is cancelled from the time of issue.",
			wantInvalid(revoked, withStatus(statusCancelled, timeOfIssue))),
		refused("V13-suspended", "The certificate is suspended from the time of issue.",
			wantInvalid(revoked, withStatus(statusSuspended, timeOfIssue))),
		refused("V13-suspended-later", "The certificate was suspended later, and an earlier issuance does not help.",
			wantUnknown(unconfirmed, issuanceRecorded(onDay(7), statusSuspended))),
		refused(
			"V13-suspended-past-grace",
			"The certificate is suspended from the time of issue, and the data has expired.",
			wantUnknown("data-past-grace", func(s *scenario) {
				withStatus(statusSuspended, timeOfIssue)(s)
				s.publish()
				s.clock += 2 * day
			}),
		),
		refused("V13-other", "The certificate has the status other.",
			wantUnknown(unconfirmed, withStatus(statuslog.StatusOther, timeOfIssue))),
		refused("V13-in-doubt", "A revocation of the certificate is void.",
			wantUnknown("status-unknown", voidRevocation)),
		refused(
			"V13-before-doubt",
			"The requested time is before a void revocation of the certificate, which applies nevertheless.",
			wantUnknown("status-unknown", func(s *scenario) {
				voidRevocation(s)
				s.query.ValidAt = onDay(7)
			}),
		),
		refused(
			"V13-doubt-beside-end",
			"The certificate was superseded later, and a revocation of it is void.",
			wantUnknown("status-unknown", func(s *scenario) {
				withStatus(statuslog.StatusSuperseded, afterIssue)(s)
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
	byRoot := func(reason certs.Reason, since trust.Time) func(*scenario) {
		return func(s *scenario) { s.revokeByRoot(s.authority.Certificate, reason, since) }
	}

	otherCertificate := func(status statuslog.Status) func(*scenario) {
		return func(s *scenario) {
			c := s.Root.Certify(certs.Template{CommonName: anchorID}, s.authority.Key.Public())
			s.addAnchor("police-2", defaultAuthority, c)
			s.log(certificateEvent(c, status, onDay(1)))
		}
	}

	byOtherAuthority := func(listsCertificate bool) func(*scenario) {
		return func(s *scenario) {
			s.logBy(s.addSecondAuthority(), certificateEvent(s.authority.Certificate, statusRevoked, onDay(1)))
			if listsCertificate {
				s.NewAnchors[1].Certificate = s.authority.Certificate.Raw
			}
		}
	}

	return []definition{
		passes("V13-root", "An event revokes the root above the anchor.", wantValid(func(s *scenario) {
			s.log(certificateEvent(s.Root.Certificate, statusRevoked, onDay(1)))
		})),
		passes("V13-national-orderly-end",
			"The national list has the certificate with cessationOfOperation after the time of issue.",
			wantNote("signer-ended-later", byRoot(certs.CessationOfOperation, timeOfIssue+1))),
		passes("V13-other-certificate-ended", "Another listed certificate of the key is superseded.",
			wantValid(otherCertificate(statuslog.StatusSuperseded))),
		passes("V13-unrelated-authority", "An authority that does not list the key has revoked the certificate.",
			wantValid(byOtherAuthority(false))),
		refused("V13-ca", "A CA between the anchor and the root is revoked.",
			wantInvalid(revoked, func(s *scenario) {
				s.log(certificateEvent(s.addIntermediate(certs.Template{}).Certificate, statusRevoked, onDay(1)))
			})),
		refused("V13-carried", "The carried certificate is revoked.", wantInvalid(revoked, func(s *scenario) {
			s.useCAAnchor(s.Root)
			s.log(certificateEvent(s.code.chain[0], statusRevoked, onDay(1)))
		})),
		refused(
			"V13-sources-apart",
			"A CRL suspends the certificate, and the authority's later valid event does not lift that.",
			wantInvalid(revoked, func(s *scenario) {
				s.logFromCRLs(certificateEvent(s.authority.Certificate, statusSuspended, onDay(1)))
				s.log(certificateEvent(s.authority.Certificate, statusValid, onDay(2)))
			}),
		),
		refused("V13-national-hold", "The national list has the certificate on hold from the time of issue.",
			wantInvalid(revoked, byRoot(certs.CertificateHold, timeOfIssue))),
		refused(
			"V13-national-unspecified",
			"The national list has the certificate with the reason unspecified, from after the requested time.",
			wantUnknown(unconfirmed, func(s *scenario) {
				byRoot(certs.Unspecified, onDay(8))(s)
				s.query.ValidAt = onDay(7)
			}),
		),
		refused("V13-other-certificate-revoked", "Another listed certificate of the key is revoked.",
			wantUnknown(unconfirmed, otherCertificate(statusRevoked))),
		refused("V13-authority-with-same-key", "Another authority that lists the certificate has revoked it.",
			wantUnknown(unconfirmed, byOtherAuthority(true))),
	}
}

func revocationsWithoutReason() []definition {
	const unconfirmed = "signer-unconfirmed"
	revocation := func(s *scenario, reason string, since trust.Time) statuslog.Event {
		e := certificateEvent(s.authority.Certificate, statusRevoked, since)
		e.SourceStatusCode = reason
		return e
	}

	// lateIssuance records the issuance on day 9, and an entry of a CRL for each reason.
	lateIssuance := func(since trust.Time, reasons ...string) func(*scenario) {
		return func(s *scenario) {
			s.logAtPosition(0, onDay(9), s.issuanceEvent())
			for _, reason := range reasons {
				s.logFromCRLs(revocation(s, reason, since))
			}
		}
	}

	byRoot := func(reason certs.Reason) func(*scenario) {
		return func(s *scenario) {
			s.revokeByRoot(s.authority.Certificate, reason, onDay(8))
			s.logAtPosition(0, onDay(9), s.issuanceEvent())
		}
	}

	return []definition{
		passes("V13-no-reason",
			"A CRL revokes the certificate without a reason, and the issuance was recorded after that.",
			wantNote("signer-ended-later", lateIssuance(onDay(8), "unspecified"))),
		passes("V13-no-reason-national",
			"The national list has the certificate with unspecified, and the issuance was recorded after that.",
			wantNote("signer-ended-later", byRoot(certs.Unspecified))),
		refused("V13-national-theft",
			"The national list has the certificate with keyCompromise, and the issuance was recorded after that.",
			wantUnknown(unconfirmed, byRoot(certs.KeyCompromise))),
		refused("V13-no-reason-no-issuance",
			"A CRL revokes the certificate without a reason, and the log has no issuance.",
			wantUnknown(unconfirmed, func(s *scenario) { s.logFromCRLs(revocation(s, "unspecified", onDay(8))) })),
		refused("V13-no-reason-before-issue",
			"A CRL revokes the certificate without a reason from the time of issue, and an issuance does not help.",
			wantInvalid("signer-revoked", lateIssuance(timeOfIssue, "unspecified"))),
		refused("V13-no-reason-then-theft",
			"One CRL gives no reason and the next keyCompromise, so a late issuance does not help.",
			wantUnknown(unconfirmed, lateIssuance(onDay(8), "unspecified", "keyCompromise"))),
		refused(
			"V13-no-reason-by-authority",
			"The authority itself revokes the certificate as unspecified, so a late issuance does not help.",
			wantUnknown(unconfirmed, func(s *scenario) {
				s.logAtPosition(0, onDay(9), s.issuanceEvent())
				s.log(revocation(s, "unspecified", onDay(8)))
			}),
		),
		refused(
			"V8-no-reason",
			"A CRL gives no reason, but the trust list states a theft before the issuance's position.",
			wantUnknown(unconfirmed, func(s *scenario) {
				s.logFromCRLs(revocation(s, "unspecified", onDay(8)))
				s.log(s.issuanceEvent())
				s.anchor().CompromisedSince = onDay(8)
				s.anchor().LastTrustedIndex = new(uint64(0))
			}),
		),
	}
}

func crlAges() []definition {
	// nextUpdates logs a CRL of the root for each time.
	nextUpdates := func(times ...trust.Time) func(*scenario) {
		return func(s *scenario) {
			for i, t := range times {
				s.logFromCRLs(withExpiry(
					t,
					eventAbout(
						statuslog.KindCRL,
						subjectOfCRL(s.Root.Certificate),
						statusValid,
						onDay(1)+trust.Time(i),
					),
				))
			}
		}
	}

	return []definition{
		passes("V14-current", "Now is the next-update of the newest CRL, and an earlier CRL is long past its own.",
			wantValid(nextUpdates(onDay(2), start))),
		passes("V14-single-signer", "A single signer names a CRL, and its anchor has the address.",
			wantNote("note", func(s *scenario) {
				addresses := []string{"http://crl.example.cn/ca.crl"}
				c := selfSignedCert(certs.Template{CommonName: anchorID, CRLAddresses: addresses}, s.authority.Key)
				s.anchor().Certificate = c.Raw
				s.anchor().CRLs = addresses
				s.nationalEdits = []edit{set("roots.1", c.Raw)}
			})),
		passes("V14-late", "Now is a second after the CRL's next-update.", wantNote("note", nextUpdates(start-1))),
		passes("V14-end-of-grace", "Now is the last second of the CRL's grace.",
			wantNote("note", nextUpdates(start-defaultGrace))),
		passes(
			"V14-requested-time",
			"The CRL is past its grace now, but was current at the requested time.",
			wantValid(func(s *scenario) {
				nextUpdates(onDay(8))(s)
				s.query.ValidAt = onDay(8)
			}),
		),
		passes(
			"V14-certificate-ended",
			"The CRL is past its grace now, but was current when the certificate ended.",
			wantValid(func(s *scenario) {
				s.recertify(s.Root, certs.Template{NotAfter: onDay(8)})
				nextUpdates(onDay(8))(s)
			}),
		),
		refused("V14-past-grace", "Now is a second after the CRL's grace.",
			wantUnknown("crl-unavailable", nextUpdates(start-defaultGrace-1))),
		refused("V14-last-event", "The newest CRL is past its grace, although an earlier one is not.",
			wantUnknown("crl-unavailable", nextUpdates(start+day, onDay(8)))),
		refused("V14-not-arrived", "The anchor has an address of CRLs, and none has arrived.",
			wantUnknown("crl-unavailable", func(s *scenario) {
				s.anchor().CRLs = []string{"http://crl.example.cn/root.crl"}
			})),
	}
}
