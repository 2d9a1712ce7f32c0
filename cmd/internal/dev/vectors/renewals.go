package main

import (
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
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
