package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// carryRenewal lets the listed certificate expire before the time of issue, and makes the code
// carry a certificate from ca for the same key.
func (s *scenario) carryRenewal(ca *trusttest.CA, t certs.Template) *certs.Certificate {
	s.recertify(s.Root, certs.Template{NotAfter: timeOfIssue - day})
	t.CommonName = anchorID
	renewal := ca.Certify(t, s.authority.Key.Public())
	s.setSigner(s.authority.Key, renewal)
	return renewal
}

// unlistedRenewals covers the exception of V5 for a renewal with the same key.
func unlistedRenewals() []definition {
	const (
		incomplete = "enrolment-incomplete"
		improper   = "improperly-issued"
		revoked    = "signer-revoked"
	)
	renew := func(s *scenario) *certs.Certificate {
		return s.carryRenewal(s.Root, certs.Template{NotBefore: timeOfIssue})
	}
	renewUnderExpiredCA := func(s *scenario) *trusttest.CA {
		ca := s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1})
		s.carryRenewal(ca, certs.Template{NotAfter: start})
		return ca
	}

	return []definition{
		passes("V2-renewal-not-needed", "The code carries an unlisted renewal, and the listed certificate is in force.",
			wantValid(func(s *scenario) {
				renew(s)
				s.recertify(s.Root, certs.Template{})
			})),
		refused("V5-renewal", "The listed certificate has expired, and the code carries a renewal for its key.",
			wantUnknown(incomplete, func(s *scenario) { renew(s) })),
		refused("V5-ofd-renewal", "The listed certificate has expired, and the file carries a renewal for its key.",
			wantUnknown(incomplete, func(s *scenario) {
				s.showOFD(ofdtest.Identity{Certificate: renew(s), Key: s.authority.Key}, "证照标识", defaultIdentifier)
			})),
		refused("V5-renewal-listed-only", "The listed certificate starts later, and the code carries its predecessor.",
			wantUnknown(incomplete, func(s *scenario) {
				renew(s)
				s.recertify(s.Root, certs.Template{NotBefore: timeOfIssue + 1})
			})),
		refused("V5-renewal-complete-type", "As in V5-renewal, but the type is in completeTypes.",
			wantUnknown(incomplete, func(s *scenario) {
				renew(s)
				s.markTypeComplete()
			})),
		refused("V5-renewal-too-late", "The renewal starts a second after the time of issue.",
			wantInvalid(improper, func(s *scenario) {
				s.carryRenewal(s.Root, certs.Template{NotBefore: timeOfIssue + 1})
			})),
		refused("V5-renewal-no-path", "The renewal's CA is neither listed nor carried.",
			wantInvalid(improper, func(s *scenario) {
				s.carryRenewal(s.Root.NewSubordinate("other CA"), certs.Template{})
			})),
		refused("V5-renewal-ca-expired", "The renewal's CA has expired.",
			wantInvalid(improper, func(s *scenario) { renewUnderExpiredCA(s) })),
		refused("V5-renewal-ca-recertified", "One of the two certificates of the renewal's CA has expired.",
			wantUnknown(incomplete, func(s *scenario) { s.recertifyCA(renewUnderExpiredCA(s), onDay(1)) })),
		refused("V5-renewal-old-ca-expired", "The listed certificate's CA has expired, and the renewal has another CA.",
			wantUnknown(incomplete, func(s *scenario) {
				renew(s)
				expiredCA := s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1})
				s.recertify(expiredCA, certs.Template{NotAfter: start})
			})),
		refused("V5-renewal-revoked", "A CRL revokes the renewal from the time of issue.",
			wantInvalid(improper, func(s *scenario) {
				s.logFromCRLs(certificateEvent(renew(s), statusRevoked, timeOfIssue))
			})),
		refused("V5-renewal-withdrawn", "The renewal has an anchor of its own, which is withdrawn.",
			wantInvalid(improper, func(s *scenario) {
				s.addAnchor("police-2", defaultAuthority, renew(s)).Status = list.Withdrawn
			})),
		refused("V5-renewal-key-stolen", "As in V5-renewal, but the key is stolen from the time of issue.",
			wantInvalid(improper, func(s *scenario) {
				renew(s)
				markCompromised(s.anchor(), timeOfIssue, 0)
			})),
		refused("V5-renewal-anchor-withdrawn", "As in V5-renewal, but the anchor is withdrawn from the time of issue.",
			wantInvalid(revoked, func(s *scenario) {
				renew(s)
				s.beginPeriod(list.Withdrawn, timeOfIssue)
			})),
		refused("V5-renewal-licence-revoked", "As in V5-renewal, but the licence is revoked.",
			wantInvalid("credential-revoked", func(s *scenario) {
				renew(s)
				s.log(dayEvent(statusRevoked, 8))
			})),
	}
}

// carryEarlyRenewal is like carryRenewal, but the listed certificate is in force from day 1 to day 100.
func (s *scenario) carryEarlyRenewal(
	ca *trusttest.CA,
	notBefore, notAfter trust.Time,
) (old, renewal *certs.Certificate) {
	renewal = s.carryRenewal(ca, certs.Template{NotBefore: notBefore, NotAfter: notAfter})
	return s.recertify(s.Root, certs.Template{NotBefore: onDay(1), NotAfter: onDay(100)}), renewal
}

// logCRLEntry logs that a CRL lists c from the time of issue.
func (s *scenario) logCRLEntry(c *certs.Certificate, reason certs.Reason) {
	event := certificateEvent(c, revocation.StatusOf(reason), timeOfIssue)
	event.SourceStatusCode = reason.String()
	s.logFromCRLs(event)
}

// revokedRenewals covers the carried certificate as an additional source of V13.
func revokedRenewals() []definition {
	const unconfirmed = "signer-unconfirmed"
	endRenewal := func(reason certs.Reason) func(*scenario) {
		return func(s *scenario) {
			_, renewal := s.carryEarlyRenewal(s.Root, onDay(2), onDay(200))
			s.logCRLEntry(renewal, reason)
		}
	}

	return []definition{
		refused("V13-carried-stolen", "The listed certificate is in force, and a CRL revokes the carried renewal as stolen.",
			wantUnknown(unconfirmed, endRenewal(certs.KeyCompromise))),
		refused("V13-carried-on-hold", "The listed certificate is in force, and the carried renewal is on hold.",
			wantUnknown(unconfirmed, endRenewal(certs.CertificateHold))),
		passes("V13-carried-superseded", "The listed certificate is in force, and the carried renewal is superseded.",
			wantValid(endRenewal(certs.Superseded))),
		refused("V13-carried-no-path", "As in V13-carried-stolen, but the renewal's CA is neither listed nor carried.",
			wantUnknown(unconfirmed, func(s *scenario) {
				_, renewal := s.carryEarlyRenewal(s.Root.NewSubordinate("other CA"), onDay(2), onDay(200))
				s.logCRLEntry(renewal, certs.KeyCompromise)
			})),
		passes("V13-stolen-not-carried", "As in V13-carried-stolen, but the code carries the listed certificate.",
			wantValid(func(s *scenario) {
				endRenewal(certs.KeyCompromise)(s)
				s.setSigner(s.authority.Key, s.authority.Certificate)
			})),
	}
}

// replacedCertificates covers the row of V13 for a listed certificate that a renewal has replaced.
func replacedCertificates() []definition {
	const (
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	replace := func(reason certs.Reason, notBefore, notAfter trust.Time) func(*scenario) {
		return func(s *scenario) {
			old, _ := s.carryEarlyRenewal(s.Root, notBefore, notAfter)
			s.logCRLEntry(old, reason)
		}
	}

	return []definition{
		refused("V13-renewed-superseded", "The listed certificate is superseded, and the code carries a renewal for its key.",
			wantUnknown(unconfirmed, replace(certs.Superseded, onDay(2), onDay(200)))),
		refused("V13-renewed-ceased", "As in V13-renewed-superseded, but the reason is cessationOfOperation.",
			wantUnknown(unconfirmed, replace(certs.CessationOfOperation, onDay(2), onDay(200)))),
		refused("V13-renewed-no-reason", "As in V13-renewed-superseded, but the CRL gives no reason.",
			wantUnknown(unconfirmed, replace(certs.Unspecified, onDay(2), onDay(200)))),
		refused("V13-renewed-stolen", "As in V13-renewed-superseded, but the reason is keyCompromise.",
			wantInvalid(revoked, replace(certs.KeyCompromise, onDay(2), onDay(200)))),
		refused("V13-renewed-on-hold", "As in V13-renewed-superseded, but the listed certificate is on hold.",
			wantInvalid(revoked, replace(certs.CertificateHold, onDay(2), onDay(200)))),
		refused("V13-renewed-same-expiry", "The renewal expires with the superseded certificate, and starts a second later.",
			wantUnknown(unconfirmed, replace(certs.Superseded, onDay(1)+1, onDay(100)))),
		refused("V13-renewed-same-dates", "The carried certificate has the dates of the superseded one, so it is not newer.",
			wantInvalid(revoked, replace(certs.Superseded, onDay(1), onDay(100)))),
		refused("V13-renewed-shorter", "The carried certificate starts later but expires earlier, so it is not newer.",
			wantInvalid(revoked, replace(certs.Superseded, onDay(2), onDay(100)-1))),
		refused("V13-renewed-too-late", "The renewal of the superseded certificate starts after the time of issue.",
			wantInvalid(revoked, replace(certs.Superseded, timeOfIssue+1, onDay(200)))),
		refused("V13-renewed-no-path", "The renewal of the superseded certificate has no path to a root.",
			wantInvalid(revoked, func(s *scenario) {
				old, _ := s.carryEarlyRenewal(s.Root.NewSubordinate("other CA"), onDay(2), onDay(200))
				s.logCRLEntry(old, certs.Superseded)
			})),
		refused("V13-renewed-both-ended", "Both the listed certificate and the carried renewal are superseded.",
			wantInvalid(revoked, func(s *scenario) {
				old, renewal := s.carryEarlyRenewal(s.Root, onDay(2), onDay(200))
				s.logCRLEntry(old, certs.Superseded)
				s.logCRLEntry(renewal, certs.Superseded)
			})),
		refused("V13-renewed-withdrawn", "The renewal of the superseded certificate has an anchor, which is withdrawn.",
			wantInvalid(revoked, func(s *scenario) {
				old, renewal := s.carryEarlyRenewal(s.Root, onDay(2), onDay(200))
				s.addAnchor("police-2", defaultAuthority, renewal).Status = list.Withdrawn
				s.logCRLEntry(old, certs.Superseded)
			})),
		passes("V13-ofd-renewal-listed", "A file's renewal is listed. It expires with the superseded certificate, and starts later.",
			wantValid(func(s *scenario) {
				old, renewal := s.carryEarlyRenewal(s.Root, onDay(2), onDay(100))
				signer := ofdtest.Identity{Certificate: renewal, Key: s.authority.Key}
				s.showOFD(signer, "证照标识", defaultIdentifier, "有效期截止日期", "长期")
				anchor := s.addAnchor("police-2", defaultAuthority, renewal)
				anchor.Formats = s.anchor().Formats
				anchor.StatusCoverage = s.anchor().StatusCoverage
				s.logCRLEntry(old, certs.Superseded)
			})),
	}
}
