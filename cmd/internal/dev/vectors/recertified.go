package main

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// recertifyCA lists a second certificate with the name and key of ca, after all other anchors.
func (s *scenario) recertifyCA(ca *trusttest.CA, notBefore trust.Time) *certs.Certificate {
	template := certs.Template{CommonName: ca.Certificate.DisplayName(), IsCA: true, NotBefore: notBefore}
	c := s.Root.Certify(template, ca.Key.Public())
	a := trusttest.BareAnchor("z-ca-2", c.Raw)
	a.Roles = []list.Role{list.RoleCA}
	s.NewAnchors = append(s.NewAnchors, a)
	return c
}

// rejectLastAnchor makes the last anchor an over-claim: an issuer from a different province.
func (s *scenario) rejectLastAnchor() {
	a := &s.NewAnchors[len(s.NewAnchors)-1]
	a.Roles = []list.Role{list.RoleIssuer}
	a.Authority = trusttest.AuthorityCode(zhejiang, 1)
}

// pathChoices covers the part of V5 that chooses among the certificates of one CA.
func pathChoices() []definition {
	forServers := certs.Template{ExtendedKeyUsage: []string{"1.3.6.1.5.5.7.3.1"}}
	return []definition{
		passes("V5-only-rejected-ca", "The only path leads through the CA of a rejected anchor.",
			wantValid(func(s *scenario) {
				s.addIntermediate(certs.Template{})
				s.rejectLastAnchor()
			})),
		refused("V5-rejected-ca-not-chosen",
			"The CA's certificate has expired, and its other certificate is in a later anchor that is rejected.",
			wantInvalid("improperly-issued", func(s *scenario) {
				s.recertifyCA(s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1}), onDay(1))
				s.rejectLastAnchor()
			})),
		passes("V5-rejected-ca-first",
			"The CA's certificate is in a rejected anchor, and its other certificate, in a later anchor, starts later.",
			wantValid(func(s *scenario) {
				ca := s.addIntermediate(certs.Template{})
				s.rejectLastAnchor()
				s.recertifyCA(ca, timeOfIssue+1)
			})),
		passes("V5-purpose-ranks-below-note",
			"One certificate of the CA has only the purpose serverAuth, and the other starts later.",
			wantNote("note", func(s *scenario) { s.recertifyCA(s.addIntermediate(forServers), timeOfIssue+1) })),
		refused("V5-purpose-ranks-above-failure",
			"One certificate of the CA has only the purpose serverAuth, and the other fails V13.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				otherCert := s.recertifyCA(s.addIntermediate(forServers), onDay(1))
				s.revokeByRoot(otherCert, certs.CessationOfOperation, timeOfIssue)
			})),
	}
}

// replacedCAs covers the part of V13 about CAs whose key a root certifies again.
func replacedCAs() []definition {
	const (
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	revokeOnly := func(reason certs.Reason) func(*scenario) {
		return func(s *scenario) {
			s.revokeByRoot(s.addIntermediate(certs.Template{}).Certificate, reason, timeOfIssue)
		}
	}

	revokeOneOfTwo := func(index int, reason certs.Reason, since trust.Time) func(*scenario) {
		return func(s *scenario) {
			ca := s.addIntermediate(certs.Template{})
			caCerts := []*certs.Certificate{ca.Certificate, s.recertifyCA(ca, onDay(1))}
			s.revokeByRoot(caCerts[index], reason, since)
		}
	}

	return []definition{
		passes("V13-ca-replaced-first", "The first of two certificates of the CA's key is revoked without a reason.",
			wantValid(revokeOneOfTwo(0, certs.Unspecified, timeOfIssue))),
		passes("V13-ca-replaced-second", "The second of two certificates of the CA's key is revoked without a reason.",
			wantValid(revokeOneOfTwo(1, certs.Unspecified, timeOfIssue))),
		passes("V13-ca-replaced-in-log", "A CRL in the log supersedes one of two certificates of the CA's key.",
			wantValid(func(s *scenario) {
				ca := s.addIntermediate(certs.Template{})
				s.recertifyCA(ca, onDay(1))
				s.logFromCRLs(certificateEvent(ca.Certificate, statuslog.StatusSuperseded, timeOfIssue))
			})),
		passes("V13-anchor-ca-replaced", "The anchor is a superseded CA, whose new certificate has the role ca.",
			wantValid(func(s *scenario) {
				ca := s.useCAAnchor(s.Root)
				s.recertifyCA(ca, onDay(1))
				s.revokeByRoot(ca.Certificate, certs.Superseded, timeOfIssue)
			})),
		refused("V13-ca-superseded", "The CA's only certificate is superseded from the time of issue.",
			wantUnknown(unconfirmed, revokeOnly(certs.Superseded))),
		refused("V13-ca-no-reason", "The CA's only certificate is revoked without a reason from the time of issue.",
			wantUnknown(unconfirmed, revokeOnly(certs.Unspecified))),
		refused("V13-ca-ceased",
			"The CA's only certificate is revoked with cessationOfOperation from the time of issue.",
			wantInvalid(revoked, revokeOnly(certs.CessationOfOperation))),
		refused("V13-ca-affiliation-changed",
			"The CA's only certificate is revoked with affiliationChanged from the time of issue.",
			wantInvalid(revoked, revokeOnly(certs.AffiliationChanged))),
		refused("V13-ca-key-in-doubt", "A revocation of one of two certificates of the CA's key is void.",
			wantUnknown("status-unknown", func(s *scenario) {
				otherCert := s.recertifyCA(s.addIntermediate(certs.Template{}), onDay(1))
				s.logWithKey(key("stranger"), nil, certificateEvent(otherCert, statusRevoked, onDay(8)))
			})),
		refused("V13-ca-compromised-first",
			"The first of two certificates of the CA's key is revoked with cACompromise.",
			wantInvalid(revoked, revokeOneOfTwo(0, certs.CACompromise, timeOfIssue))),
		refused("V13-ca-compromised-second",
			"The second of two certificates of the CA's key is revoked with cACompromise.",
			wantInvalid(revoked, revokeOneOfTwo(1, certs.CACompromise, timeOfIssue))),
		refused("V13-ca-compromised-later",
			"One of two certificates of the CA's key is revoked with keyCompromise after the time of issue.",
			wantUnknown(unconfirmed, revokeOneOfTwo(1, certs.KeyCompromise, timeOfIssue+1))),
	}
}
