package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// unlistedAuthority is a credit code of Shanghai that no trust list has.
var unlistedAuthority = trusttest.AuthorityCode(shanghai, 9)

// fromStranger lets an unlisted authority issue the code with a key of its own.
func (s *showing) fromStranger() {
	s.code.key = key("stranger")
	s.code.anchor = "stranger"
	s.code.claimed = unlistedAuthority
}

// listsAllIssuers puts the usual type into completeTypes.
func (s *showing) listsAllIssuers() {
	s.listEdits = append(s.listEdits, set("completeTypes", []string{credentialType}))
}

// verdictSigners has steps 2 to 5.
func verdictSigners() []definition {
	return slices.Concat(
		issuerSignatures(),
		coveredSigners(),
		uncoveredSigners(),
		signerChains(),
		anchorStandings(),
		provinceStandings(),
		stolenKeys(),
		issuerGrants(),
	)
}

func issuerSignatures() []definition {
	// throughCAs lets the code carry n CAs between its signer and the anchor, which is a CA below
	// parent.
	throughCAs := func(s *showing, parent *trusttest.CA, n int) {
		ca := s.anchorIsCA(parent)
		chain := []*certs.Certificate{}
		for _, name := range []string{"upper CA", "lower CA"}[:n] {
			ca = ca.NewSubordinate(name)
			chain = slices.Insert(chain, 0, ca.Certificate)
		}

		s.carry(key("signer"), slices.Insert(chain, 0, s.certify(ca, "signer"))...)
	}

	// throughIssuerWith lets the code carry one certificate with these extensions between its signer
	// and the anchor.
	throughIssuerWith := func(extensions ...[]byte) func(*showing) {
		return func(s *showing) {
			anchor := s.anchorIsCA(s.Root)
			issuer := anchor.NewSubordinate("carried issuer")
			carried := must(certs.Parse(partyOf(anchor).certify(partyOf(issuer), extensions...)))
			s.carry(key("signer"), s.certify(issuer, "signer"), carried)
		}
	}

	forged := func(s *showing) {
		id := s.code.key.Public().ID()
		s.code.key = key("stranger")
		s.code.kid = id[:8]
	}

	return []definition{
		passes(
			"V2-carried",
			"The code carries its signer's certificate, which the anchor has issued.",
			shownValid(func(s *showing) { s.anchorIsCA(s.Root) }),
		),
		passes(
			"V2-three-carried",
			"The code carries three certificates that lead to the anchor.",
			shownValid(func(s *showing) { throughCAs(s, s.Root, 2) }),
		),
		refused(
			"V2-no-trust-list",
			"The reader has no trust list of the province.",
			shownUnknown("trust-list-unavailable", func(s *showing) {
				s.published = true
				s.national(accepted)
			}),
		),
		refused(
			"V2-wrong-signature",
			"The kid is that of the anchor, but another key has signed.",
			shownInvalid("signature-invalid", forged),
		),
		refused(
			"V2-wrong-under-carried",
			"The kid is that of the carried certificate, but another key has signed.",
			shownInvalid("signature-invalid", func(s *showing) {
				s.anchorIsCA(s.Root)
				forged(s)
			}),
		),
		refused("V2-other-aad", "The signature was made with the external_aad of a status batch.",
			shownInvalid("signature-invalid", func(s *showing) {
				s.code.externalAAD = "application/vnd.hutong.status-batch+cbor"
			})),
		refused(
			"V2-no-path",
			"The carried certificate names the anchor as its issuer, but another key has signed it.",
			shownUnknown("issuer-in-doubt", func(s *showing) {
				s.anchorIsCA(s.Root)
				s.carry(key("signer"), s.certify(s.Root.NewSubordinate("issuing CA"), "signer"))
			}),
		),
		refused(
			"V2-path-without-anchor",
			"The anchor's subjects name the carried certificate, whose path to the root does not go through the anchor.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.anchorIsCA(s.Root)
				other := s.Root.NewSubordinate("other CA")
				s.carry(key("signer"), s.certify(other, "signer"), other.Certificate)
			}),
		),
		refused(
			"V2-carried-issuer-no-ca",
			"A carried certificate between the signer and the anchor is no CA.",
			shownUnknown("issuer-in-doubt", throughIssuerWith()),
		),
		refused(
			"V2-carried-issuer-unknown-critical",
			"A carried CA between the signer and the anchor has an unknown critical extension.",
			shownUnknown("issuer-in-doubt", throughIssuerWith(isCA(), unknownExtension(true))),
		),
		refused(
			"V2-path-length",
			"A carried CA exceeds the path length of a CA above the anchor.",
			shownUnknown("issuer-in-doubt", func(s *showing) {
				throughCAs(s, s.belowListedCA(certs.Template{PathLen: 1}), 1)
			}),
		),
	}
}

func coveredSigners() []definition {
	// The CA's certificate has the usual organization code, and may sign documents.
	signsItself := func(subjects ...string) func(*showing) {
		return func(s *showing) {
			s.recertify(s.Root, certs.Template{IsCA: true, KeyUsage: certs.KeyCertSign | certs.DigitalSignature})
			s.anchor().Subjects = subjects
		}
	}

	// The carried certificate has no organization code.
	ofClerk := func(subjects func(*certs.Certificate) []string) func(*showing) {
		return func(s *showing) {
			c := s.anchorIsCA(s.Root).Certify(certs.Template{CommonName: "clerk"}, key("signer").Public())
			s.carry(key("signer"), c)
			s.anchor().Subjects = subjects(c)
		}
	}

	return []definition{
		passes("V3-subject-digest", "The subjects have the digest of the signer's name.",
			shownValid(ofClerk(func(c *certs.Certificate) []string {
				return []string{sm3.Sum(c.RawSubject).String()}
			}))),
		passes(
			"V3-ca-itself",
			"A CA whose subjects have its own organization code signs the code.",
			shownValid(signsItself(usualAuthority)),
		),
		refused("V3-not-among-subjects", "The subjects name only somebody else.",
			shownUnknown("issuer-in-doubt", ofClerk(func(*certs.Certificate) []string {
				return []string{usualAuthority}
			}))),
		refused("V3-empty-subjects", "The anchor has issued the carried certificate, and its subjects are empty.",
			shownUnknown("issuer-in-doubt", ofClerk(func(*certs.Certificate) []string { return nil }))),
		refused(
			"V3-ca-not-among-subjects",
			"A CA with empty subjects signs the code itself.",
			shownUnknown("issuer-in-doubt", signsItself()),
		),
	}
}

func uncoveredSigners() []definition {
	return []definition{
		passes(
			"V4-covered",
			"The type is in completeTypes, and an anchor covers the credential.",
			shownValid((*showing).listsAllIssuers),
		),
		refused(
			"V4-rejected-anchor",
			"The named anchor has no path to a root.",
			shownUnknown("enrolment-incomplete", func(s *showing) {
				s.anchor().Certificate = selfCertified(certs.Template{CommonName: anchorID}, s.authority.Key).Raw
			}),
		),
		refused("V4-impersonated", "The code names the anchor, has another key, and carries no certificate.",
			shownInvalid("issuer-impersonated", func(s *showing) { s.code.key = key("stranger") })),
		refused(
			"V4-complete-type",
			"An unlisted authority issues a type that its home has in completeTypes.",
			shownInvalid("improperly-issued", func(s *showing) {
				s.listsAllIssuers()
				s.fromStranger()
			}),
		),
		refused(
			"V4-complete-but-suspended",
			"The type is in completeTypes, but the standing of the home is not fresh.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.listsAllIssuers()
				s.fromStranger()
				s.publish()
				s.changeMembership(national.Suspended, start)
			}),
		),
		refused(
			"V4-claims-listed-authority",
			"The code claims a listed authority under a self-signed certificate.",
			shownUnknown("issuer-in-doubt", func(s *showing) {
				s.carry(
					key("stranger"),
					selfCertified(
						certs.Template{CommonName: "stranger", OrganizationCode: usualAuthority},
						key("stranger"),
					),
				)
			}),
		),
		refused(
			"V4-own-certificate",
			"The code claims a listed authority under that authority's unlisted certificate from the root.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.carry(key("signer"), s.certify(s.Root, "signer"))
			}),
		),
		refused(
			"V4-covered-by-another",
			"A listed key signs a code that names an unlisted anchor and authority.",
			shownUnknown("issuer-in-doubt", func(s *showing) {
				s.code.anchor = "stranger"
				s.code.claimed = unlistedAuthority
			}),
		),
		refused(
			"V4-not-enrolled",
			"No list has the anchor, the authority or the key.",
			shownUnknown("issuer-not-enrolled", (*showing).fromStranger),
		),
		refused(
			"V4-unknown-province",
			"The national list lacks the credential's province.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.fromStranger()
				s.code.province = zhejiang
				s.code.claimed = trusttest.AuthorityCode(zhejiang, 1)
			}),
		),
	}
}

func signerChains() []definition {
	const (
		serverAuth = "1.3.6.1.5.5.7.3.1"
		clientAuth = "1.3.6.1.5.5.7.3.2"
	)
	under := func(t certs.Template) func(*showing) { return func(s *showing) { s.recertify(s.Root, t) } }
	purposes := func(oids ...string) func(*showing) { return under(certs.Template{ExtendedKeyUsage: oids}) }
	return []definition{
		passes(
			"V5-first-second",
			"The time of issue is the certificate's first second.",
			shownValid(under(certs.Template{NotBefore: timeOfIssue})),
		),
		passes(
			"V5-last-second",
			"The time of issue is the last second of a certificate that has expired since.",
			shownValid(under(certs.Template{NotAfter: timeOfIssue})),
		),
		passes(
			"V5-non-repudiation",
			"The key usage has only nonRepudiation.",
			shownValid(under(certs.Template{KeyUsage: certs.NonRepudiation})),
		),
		passes(
			"V5-document-signing",
			"The purposes are serverAuth and documentSigning.",
			shownValid(purposes(serverAuth, "1.3.6.1.5.5.7.3.36")),
		),
		passes("V5-client-auth", "The only purpose is clientAuth.", shownValid(purposes(clientAuth))),
		passes("V5-private-purpose", "The only purpose is outside 1.3.6.1.5.5.7.3.", shownValid(purposes("1.2.3.4"))),
		passes(
			"V5-single-signer",
			"A single signer has only the purpose serverAuth.",
			shownNoted("note", func(s *showing) {
				c := selfCertified(
					certs.Template{CommonName: anchorID, ExtendedKeyUsage: []string{serverAuth}},
					s.authority.Key,
				)
				s.anchor().Certificate = c.Raw
				s.nationalEdits = []edit{set("roots.1", c.Raw)}
			}),
		),
		refused(
			"V5-before-certificate",
			"The time of issue is a second before the certificate.",
			shownInvalid("improperly-issued", under(certs.Template{NotBefore: timeOfIssue + 1})),
		),
		refused(
			"V5-after-certificate",
			"The time of issue is a second after the certificate.",
			shownInvalid("improperly-issued", under(certs.Template{NotAfter: timeOfIssue - 1})),
		),
		passes("V5-before-ca", "The time of issue is a second before the certificate of a CA in the path.",
			shownNoted("note", func(s *showing) { s.belowListedCA(certs.Template{NotBefore: timeOfIssue + 1}) })),
		passes("V5-between-ca-certificates", "One certificate of the CA has expired, and the other starts later.",
			shownNoted("note", func(s *showing) {
				s.recertifyCA(s.belowListedCA(certs.Template{NotAfter: timeOfIssue - 1}), timeOfIssue+1)
			})),
		refused("V5-after-ca", "The time of issue is a second after the certificate of a CA in the path.",
			shownInvalid("improperly-issued", func(s *showing) {
				s.belowListedCA(certs.Template{NotAfter: timeOfIssue - 1})
			})),
		refused(
			"V5-key-usage",
			"The key usage has only keyEncipherment.",
			shownUnknown("enrolment-incomplete", under(certs.Template{KeyUsage: certs.KeyEncipherment})),
		),
		refused(
			"V5-server",
			"The purposes are serverAuth and clientAuth.",
			shownUnknown("enrolment-incomplete", purposes(serverAuth, clientAuth)),
		),
		refused(
			"V5-excepted-purpose",
			"The only purpose is 1.3.6.1.4.1.311.10.3.3.",
			shownUnknown("enrolment-incomplete", purposes("1.3.6.1.4.1.311.10.3.3")),
		),
		refused("V5-purpose-of-ca", "A CA in the path has only the purpose serverAuth.",
			shownUnknown("enrolment-incomplete", func(s *showing) {
				s.belowListedCA(certs.Template{ExtendedKeyUsage: []string{serverAuth}})
			})),
	}
}

// beginsPeriod gives the usual anchor a further period.
func (s *showing) beginsPeriod(status list.Status, since trust.Time) {
	a := s.anchor()
	a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since})
	a.Status = status
	a.Since = since
}

func anchorStandings() []definition {
	from := func(status list.Status, since trust.Time) func(*showing) {
		return func(s *showing) { s.beginsPeriod(status, since) }
	}

	return []definition{
		passes("V6-first-second", "The anchor is granted from the time of issue.", shownValid(func(s *showing) {
			s.anchor().Since = timeOfIssue
		})),
		passes(
			"V6-withdrawn-later",
			"The anchor was withdrawn a second after the time of issue.",
			shownNoted("signer-ended-later", from(list.Withdrawn, timeOfIssue+1)),
		),
		passes(
			"V6-suspended-later",
			"The anchor was suspended a second after the time of issue.",
			shownNoted("signer-ended-later", from(list.Suspended, timeOfIssue+1)),
		),
		refused(
			"V6-withdrawn",
			"The anchor is withdrawn from the time of issue.",
			shownInvalid("signer-revoked", from(list.Withdrawn, timeOfIssue)),
		),
		refused(
			"V6-suspended",
			"The anchor was suspended at the time of issue, and is granted again.",
			shownUnknown("signer-unconfirmed", func(s *showing) {
				s.beginsPeriod(list.Suspended, timeOfIssue)
				s.beginsPeriod(list.Granted, timeOfIssue+1)
			}),
		),
		refused("V6-not-yet-granted", "The anchor is granted from a second after the time of issue.",
			shownUnknown("enrolment-incomplete", func(s *showing) { s.anchor().Since = timeOfIssue + 1 })),
	}
}

func provinceStandings() []definition {
	from := func(status national.Status, since trust.Time) func(*showing) {
		return func(s *showing) {
			s.publish()
			s.changeMembership(status, since)
		}
	}

	interrupted := func(since, until trust.Time) func(*showing) {
		return func(s *showing) {
			from(national.Suspended, since)(s)
			s.changeMembership(national.Admitted, until)
		}
	}

	return []definition{
		passes(
			"V7-admitted-again",
			"The province was suspended from a second after the time of issue until now.",
			shownValid(interrupted(timeOfIssue+1, start)),
		),
		passes(
			"V7-before-admission",
			"The credential was issued before the province's first period.",
			shownValid(func(s *showing) { s.Entry.Since = timeOfIssue + 1 }),
		),
		refused(
			"V7-withdrawn",
			"The province is withdrawn from the time of issue.",
			shownInvalid("signer-revoked", from(national.Withdrawn, timeOfIssue)),
		),
		refused(
			"V7-suspended",
			"The province was suspended at the time of issue.",
			shownUnknown("signer-unconfirmed", interrupted(timeOfIssue, timeOfIssue+1)),
		),
		refused(
			"V7-withdrawn-later",
			"The province was withdrawn a second after the time of issue.",
			shownUnknown("status-unknown", from(national.Withdrawn, timeOfIssue+1)),
		),
		refused(
			"V7-suspended-by-status",
			"The entry's status is suspended, from a time after now.",
			shownUnknown("status-unknown", from(national.Suspended, start+hour)),
		),
		refused(
			"V7-suspended-now",
			"The entry's status is admitted, but only from a second after now.",
			shownUnknown("status-unknown", interrupted(timeOfIssue+1, start+1)),
		),
	}
}

func markStolen(a *list.Anchor, since trust.Time, lastTrusted uint64) {
	a.CompromisedSince = since
	a.LastTrustedIndex = &lastTrusted
}

func stolenKeys() []definition {
	const (
		proven   = "signer-ended-later"
		unproven = "signer-unconfirmed"
		stolen   = "signer-revoked"
	)
	later := timeOfIssue + 1

	// loggedAt has the issuance at a position, a second before the theft, and 3 as the last trusted position.
	loggedAt := func(position uint64, since trust.Time) func(*showing) {
		return func(s *showing) {
			markStolen(s.anchor(), since, 3)
			s.logAtPosition(position, since-1, s.issuance())
		}
	}

	// A CA above the usual anchor is an issuer too, with a theft before the time of issue.
	higherCA := func(subject string) func(*showing) {
		return func(s *showing) {
			ca := s.Root.NewSubordinate("higher CA")
			s.recertify(ca, certs.Template{})
			a := s.addAnchor("z-ca", unlistedAuthority, ca.Certificate)
			a.Subjects = []string{subject}
			markStolen(a, timeOfIssue, 0)
		}
	}

	// Zhejiang lists the signer's key as stolen from day 8.
	elsewhere := func(issuanceRecorded trust.Time) func(*showing) {
		return func(s *showing) {
			z := s.admit(zhejiang)
			z.NewAnchors[0].Certificate = s.authority.Certificate.Raw
			markStolen(&z.NewAnchors[0], onDay(8), 0)
			s.logAtPosition(0, issuanceRecorded, s.issuance())
			s.publish()
			z.head(accepted)
		}
	}

	return []definition{
		passes(
			"V8-issuance-trusted",
			"The theft is a second after the time of issue, and the issuance is at the last trusted position.",
			shownNoted(proven, loggedAt(3, later)),
		),
		passes(
			"V8-higher-ca-of-others",
			"A CA above the anchor was stolen, but its subjects do not name the signer.",
			shownValid(higherCA(unlistedAuthority)),
		),
		passes(
			"V8-elsewhere-proven",
			"Another province states a later theft, and the issuance was recorded a second before it.",
			shownNoted(proven, elsewhere(onDay(8)-1)),
		),
		refused(
			"V8-stolen",
			"The theft is at the time of issue, so the issuance does not help.",
			shownInvalid(stolen, loggedAt(3, timeOfIssue)),
		),
		refused(
			"V8-issuance-too-late",
			"The issuance is one position after the last trusted one.",
			shownUnknown(unproven, loggedAt(4, later)),
		),
		refused(
			"V8-recorded-at-theft",
			"The issuance is at the last trusted position, but was recorded at the time of the theft.",
			shownUnknown(unproven, func(s *showing) {
				markStolen(s.anchor(), later, 3)
				s.logAtPosition(3, later, s.issuance())
			}),
		),
		refused(
			"V8-only-the-handle",
			"The log has an early valid event about the handle, but no issuance.",
			shownUnknown(unproven, func(s *showing) {
				markStolen(s.anchor(), later, 3)
				s.logAtPosition(0, timeOfIssue, event(isValid, timeOfIssue))
			}),
		),
		refused(
			"V8-issuance-by-another",
			"Another authority has logged the issuance.",
			shownUnknown(unproven, func(s *showing) {
				markStolen(s.anchor(), start+1, 3)
				s.logBy(s.secondAuthority(), s.issuance())
			}),
		),
		refused(
			"V8-lowest-index",
			"A second anchor of the key states a later theft with a lower position.",
			shownUnknown(unproven, func(s *showing) {
				loggedAt(3, later)(s)
				markStolen(s.addAnchor("police-2", usualAuthority, s.authority.Certificate), start, 2)
			}),
		),
		refused(
			"V8-rejected-anchor",
			"A rejected anchor with the signer's key states the theft.",
			shownInvalid(stolen, func(s *showing) {
				markStolen(
					s.addAnchor(
						"police-2",
						usualAuthority,
						selfCertified(certs.Template{CommonName: anchorID}, s.authority.Key),
					),
					timeOfIssue,
					0,
				)
			}),
		),
		refused(
			"V8-anchor-ca",
			"The anchor that issued the carried certificate was stolen.",
			shownInvalid(stolen, func(s *showing) {
				s.anchorIsCA(s.Root)
				markStolen(s.anchor(), timeOfIssue, 0)
			}),
		),
		refused(
			"V8-higher-ca",
			"A CA above the anchor was stolen, and its subjects name the signer.",
			shownInvalid(stolen, higherCA(usualAuthority)),
		),
		refused(
			"V8-elsewhere",
			"Another province states a later theft, and the issuance was recorded at that time.",
			shownUnknown(unproven, elsewhere(onDay(8))),
		),
	}
}

func issuerGrants() []definition {
	const (
		incomplete = "enrolment-incomplete"
		improper   = "improperly-issued"
	)
	lacksType := func(s *showing) { s.anchor().CredentialTypes = []string{"11100000000013127D002"} }
	return []definition{
		passes(
			"V9-other-spelling",
			"The authority is a credit code with a wrong check character.",
			shownNoted("note", func(s *showing) {
				s.code.claimed = usualAuthority[:17] + unlistedAuthority[17:]
			}),
		),
		refused("V9-no-role", "The anchor is only a seal maker.", shownUnknown(incomplete, func(s *showing) {
			s.anchor().Roles = []list.Role{list.RoleSealMaker}
		})),
		refused("V9-no-type", "The anchor lacks the type.", shownUnknown(incomplete, lacksType)),
		refused(
			"V9-no-format",
			"The anchor lacks the format, and the type is in completeTypes.",
			shownUnknown(incomplete, func(s *showing) {
				s.anchor().Formats = []string{"OFD"}
				s.listsAllIssuers()
			}),
		),
		refused(
			"V9-no-complete-type",
			"The anchor lacks the type, which is in completeTypes.",
			shownInvalid(improper, func(s *showing) {
				lacksType(s)
				s.listsAllIssuers()
			}),
		),
		refused("V9-other-credit-code", "The code names an unlisted authority with a correct credit code.",
			shownInvalid(improper, func(s *showing) { s.code.claimed = unlistedAuthority })),
		refused(
			"V9-other-listed-authority",
			"The code names another listed authority, whose code is no credit code.",
			shownInvalid(improper, func(s *showing) {
				s.code.claimed = s.AddAuthority(trusttest.AuthorityConfig{ID: "transport", Code: "310101"}).Code
			}),
		),
		refused(
			"V9-identifier-of-another",
			"The identifier has another listed authority as its issuer.",
			shownInvalid(improper, func(s *showing) {
				s.shareSubjectKey()
				s.statesIdentifier(identifierOf(s.secondAuthority().Code))
			}),
		),
	}
}
