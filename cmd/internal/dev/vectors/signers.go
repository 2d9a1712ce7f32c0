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

// unlistedAuthority is a Shanghai credit code that is not in any trust list.
var unlistedAuthority = trusttest.AuthorityCode(shanghai, 9)

// useUnlistedIssuer makes an unlisted authority issue the code with a key of its own.
func (s *scenario) useUnlistedIssuer() {
	s.code.key = key("stranger")
	s.code.anchor = "stranger"
	s.code.authority = unlistedAuthority
}

// markTypeComplete puts the default type into completeTypes.
func (s *scenario) markTypeComplete() {
	s.listEdits = append(s.listEdits, set("completeTypes", []string{credentialType}))
}

// signerVectors covers steps 2 to 5.
func signerVectors() []definition {
	return slices.Concat(
		issuerSignatures(),
		coveredSigners(),
		uncoveredSigners(),
		signerChains(),
		pathChoices(),
		unlistedRenewals(),
		anchorStandings(),
		provinceStandings(),
		compromisedKeys(),
		issuerGrants(),
	)
}

func issuerSignatures() []definition {
	// carryCAs makes the code carry n CAs between its signer and the anchor, which is a CA below
	// parent.
	carryCAs := func(s *scenario, parent *trusttest.CA, n int) {
		ca := s.useCAAnchor(parent)
		chain := []*certs.Certificate{}
		for _, name := range []string{"upper CA", "lower CA"}[:n] {
			ca = ca.NewSubordinate(name)
			chain = slices.Insert(chain, 0, ca.Certificate)
		}

		s.setSigner(key("signer"), slices.Insert(chain, 0, s.certify(ca, "signer"))...)
	}

	// carryIssuerWith makes the code carry one certificate with these extensions between its signer
	// and the anchor.
	carryIssuerWith := func(extensions ...[]byte) func(*scenario) {
		return func(s *scenario) {
			anchor := s.useCAAnchor(s.Root)
			issuer := anchor.NewSubordinate("carried issuer")
			issuerCert := must(certs.Parse(partyOf(anchor).certify(partyOf(issuer), extensions...)))
			s.setSigner(key("signer"), s.certify(issuer, "signer"), issuerCert)
		}
	}

	forgeSignature := func(s *scenario) {
		id := s.code.key.Public().ID()
		s.code.key = key("stranger")
		s.code.kid = id[:8]
	}

	return []definition{
		passes("V2-carried", "The code carries its signer's certificate, which the anchor has issued.",
			wantValid(func(s *scenario) { s.useCAAnchor(s.Root) })),
		passes("V2-three-carried", "The code carries three certificates that lead to the anchor.",
			wantValid(func(s *scenario) { carryCAs(s, s.Root, 2) })),
		refused(
			"V2-no-trust-list",
			"The reader has no trust list of the province.",
			wantUnknown("trust-list-unavailable", func(s *scenario) {
				s.isPublished = true
				s.offerNational(accepted)
			}),
		),
		refused("V2-wrong-signature", "The kid is that of the anchor, but another key has signed.",
			wantInvalid("signature-invalid", forgeSignature)),
		refused(
			"V2-wrong-under-carried",
			"The kid is that of the carried certificate, but another key has signed.",
			wantInvalid("signature-invalid", func(s *scenario) {
				s.useCAAnchor(s.Root)
				forgeSignature(s)
			}),
		),
		refused("V2-other-aad", "The signature was made with the external_aad of a status batch.",
			wantInvalid("signature-invalid", func(s *scenario) {
				s.code.externalAAD = "application/vnd.hutong.status-batch+cbor"
			})),
		refused(
			"V2-no-path",
			"The carried certificate names the anchor as its issuer, but another key has signed it.",
			wantUnknown("issuer-in-doubt", func(s *scenario) {
				s.useCAAnchor(s.Root)
				s.setSigner(key("signer"), s.certify(s.Root.NewSubordinate("issuing CA"), "signer"))
			}),
		),
		refused(
			"V2-path-without-anchor",
			"The anchor's subjects name the carried certificate, whose path to the root does not go through the anchor.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.useCAAnchor(s.Root)
				otherCA := s.Root.NewSubordinate("other CA")
				s.setSigner(key("signer"), s.certify(otherCA, "signer"), otherCA.Certificate)
			}),
		),
		refused("V2-carried-issuer-no-ca", "A carried certificate between the signer and the anchor is no CA.",
			wantUnknown("issuer-in-doubt", carryIssuerWith())),
		refused("V2-carried-issuer-key-usage", "The key usage of a carried CA has only digitalSignature.",
			wantUnknown("issuer-in-doubt", carryIssuerWith(basicCA(), extension(15, true, []byte{3, 2, 7, 0x80})))),
		refused("V2-carried-issuer-unknown-critical",
			"A carried CA between the signer and the anchor has an unknown critical extension.",
			wantUnknown("issuer-in-doubt", carryIssuerWith(basicCA(), unknownExtension(true)))),
		refused(
			"V2-path-length",
			"A carried CA exceeds the path length of a CA above the anchor.",
			wantUnknown("issuer-in-doubt", func(s *scenario) {
				carryCAs(s, s.addIntermediate(certs.Template{PathLen: 1}), 1)
			}),
		),
	}
}

func coveredSigners() []definition {
	// The CA's certificate has the default organization code, and may sign documents.
	signedByCA := func(subjects ...string) func(*scenario) {
		return func(s *scenario) {
			s.recertify(s.Root, certs.Template{IsCA: true, KeyUsage: certs.KeyCertSign | certs.DigitalSignature})
			s.anchor().Subjects = subjects
		}
	}

	// The carried certificate has no organization code.
	signedByClerk := func(subjects func(*certs.Certificate) []string) func(*scenario) {
		return func(s *scenario) {
			c := s.useCAAnchor(s.Root).Certify(certs.Template{CommonName: "clerk"}, key("signer").Public())
			s.setSigner(key("signer"), c)
			s.anchor().Subjects = subjects(c)
		}
	}

	return []definition{
		passes("V3-subject-digest", "The subjects have the digest of the signer's name.",
			wantValid(signedByClerk(func(c *certs.Certificate) []string {
				return []string{sm3.Sum(c.RawSubject).String()}
			}))),
		passes("V3-ca-itself", "A CA whose subjects have its own organization code signs the code.",
			wantValid(signedByCA(defaultAuthority))),
		refused("V3-not-among-subjects", "The subjects name only somebody else.",
			wantUnknown("issuer-in-doubt", signedByClerk(func(*certs.Certificate) []string {
				return []string{defaultAuthority}
			}))),
		refused("V3-empty-subjects", "The anchor has issued the carried certificate, and its subjects are empty.",
			wantUnknown("issuer-in-doubt", signedByClerk(func(*certs.Certificate) []string { return nil }))),
		refused("V3-signer-is-ca", "The subjects name the carried certificate, but it is a CA.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				template := certs.Template{
					CommonName:       "signer",
					OrganizationCode: defaultAuthority,
					IsCA:             true,
					KeyUsage:         certs.KeyCertSign | certs.DigitalSignature,
				}
				s.setSigner(key("signer"), s.useCAAnchor(s.Root).Certify(template, key("signer").Public()))
			})),
		refused("V3-rejected-lists-nobody", "An unlisted key claims an authority that has only a rejected anchor.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.useUnlistedIssuer()
				s.addAnchor("rejected", unlistedAuthority,
					selfSignedCert(certs.Template{CommonName: "other"}, key("other")))
			})),
		refused("V3-ca-not-among-subjects", "A CA with empty subjects signs the code itself.",
			wantUnknown("issuer-in-doubt", signedByCA())),
	}
}

func uncoveredSigners() []definition {
	return []definition{
		passes("V4-covered", "The type is in completeTypes, and an anchor covers the credential.",
			wantValid((*scenario).markTypeComplete)),
		refused(
			"V4-rejected-anchor",
			"The named anchor has no path to a root.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				s.anchor().Certificate = selfSignedCert(certs.Template{CommonName: anchorID}, s.authority.Key).Raw
			}),
		),
		refused("V4-impersonated", "The code names the anchor, has another key, and carries no certificate.",
			wantInvalid("issuer-impersonated", func(s *scenario) { s.code.key = key("stranger") })),
		refused(
			"V4-complete-type",
			"An unlisted authority issues a type that its home has in completeTypes.",
			wantInvalid("improperly-issued", func(s *scenario) {
				s.markTypeComplete()
				s.useUnlistedIssuer()
			}),
		),
		refused(
			"V4-complete-but-suspended",
			"The type is in completeTypes, but the standing of the home is not fresh.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.markTypeComplete()
				s.useUnlistedIssuer()
				s.publish()
				s.changeMembership(national.Suspended, start)
			}),
		),
		refused(
			"V4-claims-listed-authority",
			"The code claims a listed authority under a self-signed certificate.",
			wantUnknown("issuer-in-doubt", func(s *scenario) {
				s.setSigner(
					key("stranger"),
					selfSignedCert(
						certs.Template{CommonName: "stranger", OrganizationCode: defaultAuthority},
						key("stranger"),
					),
				)
			}),
		),
		refused(
			"V4-own-certificate",
			"The code claims a listed authority under that authority's unlisted certificate from the root.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.setSigner(key("signer"), s.certify(s.Root, "signer"))
			}),
		),
		refused(
			"V4-covered-by-another",
			"A listed key signs a code that names an unlisted anchor and authority.",
			wantUnknown("issuer-in-doubt", func(s *scenario) {
				s.code.anchor = "stranger"
				s.code.authority = unlistedAuthority
			}),
		),
		refused("V4-not-enrolled", "No list has the anchor, the authority or the key.",
			wantUnknown("issuer-not-enrolled", (*scenario).useUnlistedIssuer)),
		refused(
			"V4-unknown-province",
			"The national list lacks the credential's province.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.useUnlistedIssuer()
				s.code.province = zhejiang
				s.code.authority = trusttest.AuthorityCode(zhejiang, 1)
			}),
		),
	}
}

func signerChains() []definition {
	const (
		serverAuth = "1.3.6.1.5.5.7.3.1"
		clientAuth = "1.3.6.1.5.5.7.3.2"
	)
	withCert := func(t certs.Template) func(*scenario) { return func(s *scenario) { s.recertify(s.Root, t) } }
	purposes := func(oids ...string) func(*scenario) { return withCert(certs.Template{ExtendedKeyUsage: oids}) }
	return []definition{
		passes("V5-first-second", "The time of issue is the certificate's first second.",
			wantValid(withCert(certs.Template{NotBefore: timeOfIssue}))),
		passes("V5-last-second", "The time of issue is the last second of a certificate that has expired since.",
			wantValid(withCert(certs.Template{NotAfter: timeOfIssue}))),
		passes("V5-non-repudiation", "The key usage has only nonRepudiation.",
			wantValid(withCert(certs.Template{KeyUsage: certs.NonRepudiation}))),
		passes("V5-document-signing", "The purposes are serverAuth and documentSigning.",
			wantValid(purposes(serverAuth, "1.3.6.1.5.5.7.3.36"))),
		passes("V5-client-auth", "The only purpose is clientAuth.", wantValid(purposes(clientAuth))),
		passes("V5-private-purpose", "The only purpose is outside 1.3.6.1.5.5.7.3.", wantValid(purposes("1.2.3.4"))),
		passes(
			"V5-single-signer",
			"A single signer has only the purpose serverAuth.",
			wantNote("note", func(s *scenario) {
				c := selfSignedCert(
					certs.Template{CommonName: anchorID, ExtendedKeyUsage: []string{serverAuth}},
					s.authority.Key,
				)
				s.anchor().Certificate = c.Raw
				s.nationalEdits = []edit{set("roots.1", c.Raw)}
			}),
		),
		refused("V5-before-certificate", "The time of issue is a second before the certificate.",
			wantInvalid("improperly-issued", withCert(certs.Template{NotBefore: timeOfIssue + 1}))),
		refused("V5-after-certificate", "The time of issue is a second after the certificate.",
			wantInvalid("improperly-issued", withCert(certs.Template{NotAfter: timeOfIssue - 1}))),
		passes("V5-before-ca", "The time of issue is a second before the certificate of a CA in the path.",
			wantNote("note", func(s *scenario) { s.addIntermediate(certs.Template{NotBefore: timeOfIssue + 1}) })),
		passes("V5-between-ca-certificates", "One certificate of the CA has expired, and the other starts later.",
			wantNote("note", func(s *scenario) {
				s.recertifyCA(s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1}), timeOfIssue+1)
			})),
		refused("V5-after-ca", "The time of issue is a second after the certificate of a CA in the path.",
			wantInvalid("improperly-issued", func(s *scenario) {
				s.addIntermediate(certs.Template{NotAfter: timeOfIssue - 1})
			})),
		refused("V5-key-usage", "The key usage has only keyEncipherment.",
			wantUnknown("enrolment-incomplete", withCert(certs.Template{KeyUsage: certs.KeyEncipherment}))),
		refused("V5-server", "The purposes are serverAuth and clientAuth.",
			wantUnknown("enrolment-incomplete", purposes(serverAuth, clientAuth))),
		refused("V5-excepted-purpose", "The only purpose is 1.3.6.1.4.1.311.10.3.3.",
			wantUnknown("enrolment-incomplete", purposes("1.3.6.1.4.1.311.10.3.3"))),
		refused("V5-purpose-of-ca", "A CA in the path has only the purpose serverAuth.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				s.addIntermediate(certs.Template{ExtendedKeyUsage: []string{serverAuth}})
			})),
	}
}

// beginPeriod begins a new status period for the default anchor.
func (s *scenario) beginPeriod(status list.Status, since trust.Time) {
	a := s.anchor()
	a.History = append(a.History, list.Period{Status: a.Status, Since: a.Since})
	a.Status = status
	a.Since = since
}

func anchorStandings() []definition {
	withStatus := func(status list.Status, since trust.Time) func(*scenario) {
		return func(s *scenario) { s.beginPeriod(status, since) }
	}

	return []definition{
		passes("V6-first-second", "The anchor is granted from the time of issue.", wantValid(func(s *scenario) {
			s.anchor().Since = timeOfIssue
		})),
		passes("V6-withdrawn-later", "The anchor was withdrawn a second after the time of issue.",
			wantNote("signer-ended-later", withStatus(list.Withdrawn, timeOfIssue+1))),
		passes("V6-suspended-later", "The anchor was suspended a second after the time of issue.",
			wantNote("signer-ended-later", withStatus(list.Suspended, timeOfIssue+1))),
		refused("V6-withdrawn", "The anchor is withdrawn from the time of issue.",
			wantInvalid("signer-revoked", withStatus(list.Withdrawn, timeOfIssue))),
		refused(
			"V6-suspended",
			"The anchor was suspended at the time of issue, and is granted again.",
			wantUnknown("signer-unconfirmed", func(s *scenario) {
				s.beginPeriod(list.Suspended, timeOfIssue)
				s.beginPeriod(list.Granted, timeOfIssue+1)
			}),
		),
		refused("V6-not-yet-granted", "The anchor is granted from a second after the time of issue.",
			wantUnknown("enrolment-incomplete", func(s *scenario) { s.anchor().Since = timeOfIssue + 1 })),
	}
}

func provinceStandings() []definition {
	withStatus := func(status national.Status, since trust.Time) func(*scenario) {
		return func(s *scenario) {
			s.publish()
			s.changeMembership(status, since)
		}
	}

	suspendBetween := func(since, until trust.Time) func(*scenario) {
		return func(s *scenario) {
			withStatus(national.Suspended, since)(s)
			s.changeMembership(national.Admitted, until)
		}
	}

	return []definition{
		passes("V7-admitted-again", "The province was suspended from a second after the time of issue until now.",
			wantValid(suspendBetween(timeOfIssue+1, start))),
		passes("V7-before-admission", "The credential was issued before the province's first period.",
			wantValid(func(s *scenario) { s.Entry.Since = timeOfIssue + 1 })),
		refused("V7-withdrawn", "The province is withdrawn from the time of issue.",
			wantInvalid("signer-revoked", withStatus(national.Withdrawn, timeOfIssue))),
		refused("V7-suspended", "The province was suspended at the time of issue.",
			wantUnknown("signer-unconfirmed", suspendBetween(timeOfIssue, timeOfIssue+1))),
		refused("V7-withdrawn-later", "The province was withdrawn a second after the time of issue.",
			wantUnknown("status-unknown", withStatus(national.Withdrawn, timeOfIssue+1))),
		refused("V7-suspended-by-status", "The entry's status is suspended, from a time after now.",
			wantUnknown("status-unknown", withStatus(national.Suspended, start+hour))),
		refused("V7-suspended-now", "The entry's status is admitted, but only from a second after now.",
			wantUnknown("status-unknown", suspendBetween(timeOfIssue+1, start+1))),
	}
}

func markCompromised(a *list.Anchor, since trust.Time, lastTrustedIndex uint64) {
	a.CompromisedSince = since
	a.LastTrustedIndex = &lastTrustedIndex
}

func compromisedKeys() []definition {
	const (
		endedLater  = "signer-ended-later"
		unconfirmed = "signer-unconfirmed"
		revoked     = "signer-revoked"
	)
	afterIssue := timeOfIssue + 1

	// issuanceAt logs the issuance at the given position, one second before the key is compromised.
	// The last trusted position is 3.
	issuanceAt := func(position uint64, compromisedAt trust.Time) func(*scenario) {
		return func(s *scenario) {
			markCompromised(s.anchor(), compromisedAt, 3)
			s.logAtPosition(position, compromisedAt-1, s.issuanceEvent())
		}
	}

	// A CA above the default anchor is also an issuer, and is compromised from the time of issue.
	higherCA := func(subject string) func(*scenario) {
		return func(s *scenario) {
			ca := s.Root.NewSubordinate("higher CA")
			s.recertify(ca, certs.Template{})
			a := s.addAnchor("z-ca", unlistedAuthority, ca.Certificate)
			a.Subjects = []string{subject}
			markCompromised(a, timeOfIssue, 0)
		}
	}

	// Zhejiang lists the signer's key as compromised from day 8.
	listedInZhejiang := func(recordedAt trust.Time) func(*scenario) {
		return func(s *scenario) {
			z := s.admitProvince(zhejiang)
			z.NewAnchors[0].Certificate = s.authority.Certificate.Raw
			markCompromised(&z.NewAnchors[0], onDay(8), 0)
			s.logAtPosition(0, recordedAt, s.issuanceEvent())
			s.publish()
			z.offerHead(accepted)
		}
	}

	return []definition{
		passes("V8-issuance-trusted",
			"The theft is a second after the time of issue, and the issuance is at the last trusted position.",
			wantNote(endedLater, issuanceAt(3, afterIssue))),
		passes("V8-higher-ca-of-others", "A CA above the anchor was stolen, but its subjects do not name the signer.",
			wantValid(higherCA(unlistedAuthority))),
		passes("V8-elsewhere-proven",
			"Another province states a later theft, and the issuance was recorded a second before it.",
			wantNote(endedLater, listedInZhejiang(onDay(8)-1))),
		refused("V8-stolen", "The theft is at the time of issue, so the issuance does not help.",
			wantInvalid(revoked, issuanceAt(3, timeOfIssue))),
		refused("V8-issuance-too-late", "The issuance is one position after the last trusted one.",
			wantUnknown(unconfirmed, issuanceAt(4, afterIssue))),
		refused(
			"V8-recorded-at-theft",
			"The issuance is at the last trusted position, but was recorded at the time of the theft.",
			wantUnknown(unconfirmed, func(s *scenario) {
				markCompromised(s.anchor(), afterIssue, 3)
				s.logAtPosition(3, afterIssue, s.issuanceEvent())
			}),
		),
		refused(
			"V8-only-the-handle",
			"The log has an early valid event about the handle, but no issuance.",
			wantUnknown(unconfirmed, func(s *scenario) {
				markCompromised(s.anchor(), afterIssue, 3)
				s.logAtPosition(0, timeOfIssue, event(statusValid, timeOfIssue))
			}),
		),
		refused(
			"V8-issuance-by-another",
			"Another authority has logged the issuance.",
			wantUnknown(unconfirmed, func(s *scenario) {
				markCompromised(s.anchor(), start+1, 3)
				s.logBy(s.addSecondAuthority(), s.issuanceEvent())
			}),
		),
		refused(
			"V8-lowest-index",
			"A second anchor of the key states a later theft with a lower position.",
			wantUnknown(unconfirmed, func(s *scenario) {
				issuanceAt(3, afterIssue)(s)
				markCompromised(s.addAnchor("police-2", defaultAuthority, s.authority.Certificate), start, 2)
			}),
		),
		refused(
			"V8-rejected-anchor",
			"A rejected anchor with the signer's key states the theft.",
			wantInvalid(revoked, func(s *scenario) {
				markCompromised(
					s.addAnchor("police-2",
						defaultAuthority, selfSignedCert(certs.Template{CommonName: anchorID}, s.authority.Key)),
					timeOfIssue,
					0,
				)
			}),
		),
		refused(
			"V8-anchor-ca",
			"The anchor that issued the carried certificate was stolen.",
			wantInvalid(revoked, func(s *scenario) {
				s.useCAAnchor(s.Root)
				markCompromised(s.anchor(), timeOfIssue, 0)
			}),
		),
		refused("V8-higher-ca", "A CA above the anchor was stolen, and its subjects name the signer.",
			wantInvalid(revoked, higherCA(defaultAuthority))),
		refused("V8-elsewhere", "Another province states a later theft, and the issuance was recorded at that time.",
			wantUnknown(unconfirmed, listedInZhejiang(onDay(8)))),
	}
}

func issuerGrants() []definition {
	const (
		incomplete = "enrolment-incomplete"
		improper   = "improperly-issued"
	)
	grantOtherType := func(s *scenario) { s.anchor().CredentialTypes = []string{"11100000000013127D002"} }
	return []definition{
		passes(
			"V9-other-spelling",
			"The authority is a credit code with a wrong check character.",
			wantNote("note", func(s *scenario) {
				s.code.authority = defaultAuthority[:17] + unlistedAuthority[17:]
			}),
		),
		refused("V9-no-role", "The anchor is only a seal maker.", wantUnknown(incomplete, func(s *scenario) {
			s.anchor().Roles = []list.Role{list.RoleSealMaker}
		})),
		refused("V9-no-type", "The anchor lacks the type.", wantUnknown(incomplete, grantOtherType)),
		refused(
			"V9-no-format",
			"The anchor lacks the format, and the type is in completeTypes.",
			wantUnknown(incomplete, func(s *scenario) {
				s.anchor().Formats = []string{"OFD"}
				s.markTypeComplete()
			}),
		),
		refused(
			"V9-no-complete-type",
			"The anchor lacks the type, which is in completeTypes.",
			wantInvalid(improper, func(s *scenario) {
				grantOtherType(s)
				s.markTypeComplete()
			}),
		),
		refused("V9-other-credit-code", "The code names an unlisted authority with a correct credit code.",
			wantInvalid(improper, func(s *scenario) { s.code.authority = unlistedAuthority })),
		refused(
			"V9-other-listed-authority",
			"The code names another listed authority, whose code is no credit code.",
			wantInvalid(improper, func(s *scenario) {
				s.code.authority = s.AddAuthority(trusttest.AuthorityConfig{ID: "transport", Code: "310101"}).Code
			}),
		),
		refused(
			"V9-identifier-of-another",
			"The identifier has another listed authority as its issuer.",
			wantInvalid(improper, func(s *scenario) {
				s.shareSubjectKey()
				s.addIdentifier(identifierOf(s.addSecondAuthority().Code))
			}),
		),
	}
}
