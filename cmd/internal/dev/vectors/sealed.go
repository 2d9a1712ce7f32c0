package main

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const sealCode = "31010100000001"

// panicT lets the builders of sealed files report errors outside a test.
type panicT struct{}

func (panicT) Helper()           {}
func (panicT) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// prepareSeal prepares the lists for a file of the given format, and returns a signature value with
// a seal. The seal's maker becomes the last anchor.
func (s *scenario) prepareSeal(format string, signer ofdtest.Identity) ofdtest.Value {
	s.query.Format = format
	s.anchor().Formats = []string{format}
	s.shareSubjectKey()
	maker := ofdtest.Identity{
		Certificate: s.Root.Certify(certs.Template{CommonName: "seal maker"}, key("seal maker").Public()),
		Key:         key("seal maker"),
	}
	a := trusttest.BareAnchor("seal-maker", maker.Certificate.Raw)
	a.Roles = []list.Role{list.RoleSealMaker}
	s.NewAnchors = append(s.NewAnchors, a)
	seal := ofdtest.Seal{
		Version:   4,
		ID:        sealCode,
		Maker:     maker,
		Signers:   [][]byte{signer.Certificate.Raw},
		CreatedAt: onDay(1),
		NotBefore: onDay(1),
		NotAfter:  start + 365*day,
	}
	return ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(panicT{}), Time: timeOfIssue}
}

func (s *scenario) listedSigner() ofdtest.Identity {
	return ofdtest.Identity{Certificate: s.authority.Certificate, Key: s.authority.Key}
}

// unlistedSigner returns the signer of an unlisted authority, with a certificate from the root.
func (s *scenario) unlistedSigner() ofdtest.Identity {
	c := s.Root.Certify(
		certs.Template{CommonName: "stranger", OrganizationCode: unlistedAuthority},
		key("stranger").Public(),
	)
	return ofdtest.Identity{Certificate: c, Key: key("stranger")}
}

// showOFD shows a sealed OFD file, and returns its entries. metadata alternates names and values.
func (s *scenario) showOFD(signer ofdtest.Identity, metadata ...string) ofdtest.Files {
	files := ofdtest.Document(metadata...).Sign(panicT{}, ofdtest.SignOptions{Value: s.prepareSeal("OFD", signer)})
	s.query.Credential = files.Zip(panicT{})
	return files
}

// showPDF shows a sealed PDF, and returns the subject of its signed range.
func (s *scenario) showPDF(value ofdtest.Value) trust.Subject {
	file := pdftest.Seal(panicT{}, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	gapStart, gapEnd := pdftest.ContentsRange(file)
	s.query.Credential = file
	return subjectOfFile(newSubjectKey, sm3.Sum(file[:gapStart], file[gapEnd:]))
}

func affirmationOf(file trust.Subject) statuslog.Event {
	return eventAbout(statuslog.KindAffirmation, file, statusValid, timeOfIssue)
}

// sealedFileVectors also follows docs/formats/ofd.md, pdf.md and signed-values.md.
func sealedFileVectors() []definition {
	return slices.Concat(sealedOFDs(), sealedPDFs(), weakSignatures())
}

func sealedOFDs() []definition {
	// licence shows a licence with an identifier, and then calls extraStep, which may be nil.
	showLicence := func(extraStep func(*scenario, ofdtest.Files), metadata ...string) func(*scenario) {
		return func(s *scenario) {
			files := s.showOFD(s.listedSigner(), append([]string{"证照标识", defaultIdentifier}, metadata...)...)
			if extraStep != nil {
				extraStep(s, files)
			}
		}
	}

	withEvent := func(e statuslog.Event) func(*scenario) {
		return showLicence(func(s *scenario, _ ofdtest.Files) { s.log(e) })
	}
	// listed shows a licence that is listed with an expiry date, which may be zero.
	listed := func(positiveSince, expiresAt trust.Time, metadata ...string) func(*scenario) {
		return showLicence(func(s *scenario, _ ofdtest.Files) {
			s.anchor().StatusCoverage.PositiveSince = positiveSince
			listing := identifierEvent(newSubjectKey, defaultIdentifier, statusValid, statuslog.MinEffectiveTime)
			s.log(withExpiry(expiresAt, listing))
		}, metadata...)
	}
	withSealStatus := func(status statuslog.Status, since trust.Time) func(*scenario) {
		event := eventAbout(statuslog.KindSeal, subjectOfSeal(sealCode), status, since)
		return showLicence(func(s *scenario, _ ofdtest.Files) { s.log(event) }, "有效期截止日期", "长期")
	}

	return []definition{
		passes("V1-ofd-valid", "A listed issuer has sealed an OFD licence with an identifier.",
			wantValid(showLicence(nil, "有效期截止日期", "长期"))),
		passes("V10-ofd-undated", "Neither the file nor the log states an expiry date.",
			wantNote("expiry-not-stated", showLicence(nil))),
		passes("V10-ofd-placeholder", "The expiry date in the metadata is a placeholder.",
			wantNote("expiry-not-stated", showLicence(nil, "有效期截止日期", "1900-01-01"))),
		passes("V10-ofd-permanent-in-log", "The file states no expiry date, and the log declares it permanent.",
			wantValid(withEvent(
				withExpiry(lastSecond, identifierEvent(newSubjectKey, defaultIdentifier, statusValid, onDay(8))),
			))),
		refused(
			"V1-ofd-unsigned",
			"The OFD file has no signature.",
			wantVerdict("not-read", "unsigned", func(s *scenario) {
				s.query.Format = "OFD"
				s.query.Credential = ofdtest.Document("证照标识", defaultIdentifier).Zip(panicT{})
			}),
		),
		refused(
			"V2-ofd-wrong-signature",
			"Another key than that of the signer's certificate has signed.",
			wantInvalid("signature-invalid", func(s *scenario) {
				s.showOFD(ofdtest.Identity{Certificate: s.authority.Certificate, Key: key("stranger")}, "证照标识",
					defaultIdentifier)
			}),
		),
		refused(
			"V4-ofd-not-enrolled",
			"An unlisted authority has sealed its licence.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.showOFD(s.unlistedSigner(), "证照标识", identifierOf(unlistedAuthority))
			}),
		),
		refused("V4-ofd-copied-seal", "An unlisted signer has used a seal that does not list it.",
			wantInvalid("improperly-issued", func(s *scenario) {
				value := s.prepareSeal("OFD", s.listedSigner())
				value.Signer = s.unlistedSigner()
				s.query.Credential = ofdtest.Document().Sign(panicT{}, ofdtest.SignOptions{Value: value}).Zip(panicT{})
			})),
		refused("V9-ofd-no-format", "The anchor may issue only HT1 codes.",
			wantUnknown("enrolment-incomplete", showLicence(func(s *scenario, _ ofdtest.Files) {
				s.anchor().Formats = []string{"HT1"}
			}))),
		refused(
			"V10-ofd-altered",
			"The page was changed after sealing.",
			wantInvalid("signature-invalid", showLicence(func(s *scenario, files ofdtest.Files) {
				s.query.Credential = files.WithFile(
					ofdbuild.PageFile,
					append(slices.Clone(files.Data(ofdbuild.PageFile)), '\n'),
				).Zip(panicT{})
			})),
		),
		refused("V10-ofd-unlisted-maker", "No anchor covers the seal's maker.",
			wantUnknown("enrolment-incomplete", showLicence(func(s *scenario, _ ofdtest.Files) {
				s.NewAnchors = s.NewAnchors[:1]
			}))),
		refused("V14-ofd-maker-crl", "The seal maker's anchor has an address of CRLs, and none has arrived.",
			wantUnknown("crl-unavailable", showLicence(func(s *scenario, _ ofdtest.Files) {
				s.NewAnchors[1].CRLs = []string{"http://crl.example.cn/root.crl"}
			}))),
		refused("V10-ofd-expired", "The metadata ends the licence yesterday.",
			wantInvalid("expired", showLicence(nil, "有效期截止日期", "20270114"))),
		refused(
			"V11-ofd-revoked",
			"The identifier is revoked.",
			wantInvalid("credential-revoked",
				withEvent(identifierEvent(newSubjectKey, defaultIdentifier, statusRevoked, onDay(8)))),
		),
		passes(
			"V12-ofd-affirmed",
			"The file has no identifier, and the log affirms its Signature.xml.",
			wantNote("expiry-not-stated", func(s *scenario) {
				s.log(
					affirmationOf(subjectOfFile(
						newSubjectKey,
						sm3.Sum(s.showOFD(s.listedSigner()).Data("Doc_0/Signs/Sign_0/Signature.xml")),
					)),
				)
			}),
		),
		refused("V12-ofd-positive-undated", "positiveSince is now, and neither the file nor its listing has a date.",
			wantUnknown("status-unknown", listed(start, 0))),
		passes("V12-ofd-positive-undated-later", "As in V12-ofd-positive-undated, but positiveSince is a second later.",
			wantNote("expiry-not-stated", listed(start+1, 0))),
		passes("V12-ofd-positive-dated-listing", "As in V12-ofd-positive-undated, but the listing has an expiry date.",
			wantValid(listed(start, start+day))),
		passes("V12-ofd-positive-permanent-file", "As in V12-ofd-positive-undated, but the file says that it is permanent.",
			wantValid(listed(start, 0, "有效期截止日期", "长期"))),
		refused("V12-ofd-unaffirmed", "The file has no identifier, and the log does not affirm it.",
			wantUnknown("file-status-not-stated", func(s *scenario) { s.showOFD(s.listedSigner()) })),
		passes("V13-ofd-seal-ended-later", "The seal was cancelled after the sealing.",
			wantNote("signer-ended-later", withSealStatus(statusCancelled, onDay(8)))),
		refused("V13-ofd-seal-lost", "The seal was lost before the sealing.",
			wantInvalid("signer-revoked", withSealStatus(statusRevoked, onDay(2)))),
	}
}

func sealedPDFs() []definition {
	// affirmed shows an affirmed PDF with a seal, and then calls extraStep, which may be nil.
	showAffirmed := func(extraStep func(s *scenario, file trust.Subject)) func(*scenario) {
		return func(s *scenario) {
			file := s.showPDF(s.prepareSeal("PDF", s.listedSigner()))
			s.log(affirmationOf(file))
			if extraStep != nil {
				extraStep(s, file)
			}
		}
	}

	showChanged := func(change func([]byte) []byte) func(*scenario) {
		return showAffirmed(func(s *scenario, _ trust.Subject) { s.query.Credential = change(s.query.Credential) })
	}

	return []definition{
		passes("V1-pdf-valid", "A listed issuer has sealed a PDF, and the log affirms it.",
			wantNote("expiry-not-stated", showAffirmed(nil))),
		passes(
			"V1-pdf-signed-message",
			"The affirmed PDF has a signed message in place of a seal.",
			wantNote("expiry-not-stated", func(s *scenario) {
				s.query.Format = "PDF"
				s.anchor().Formats = []string{"PDF"}
				s.shareSubjectKey()
				s.log(affirmationOf(s.showPDF(ofdtest.Value{Signer: s.listedSigner(), Time: timeOfIssue})))
			}),
		),
		refused("V1-pdf-unsigned", "The PDF has no signature.",
			wantVerdict("not-read", "unsigned", func(s *scenario) {
				s.query.Format = "PDF"
				s.query.Credential = pdftest.Document().Data
			})),
		refused("V1-pdf-appended", "A line follows the sealed bytes.",
			wantUnknown("changed-after-sealing", showChanged(func(file []byte) []byte {
				return append(file, "%appended\n"...)
			}))),
		refused("V4-pdf-not-enrolled", "An unlisted authority has sealed the PDF.",
			wantUnknown("issuer-not-enrolled", func(s *scenario) {
				s.showPDF(s.prepareSeal("PDF", s.unlistedSigner()))
			})),
		refused("V6-pdf-withdrawn", "The anchor was withdrawn before the sealing.",
			wantInvalid("signer-revoked", showAffirmed(func(s *scenario, _ trust.Subject) {
				s.beginPeriod(list.Withdrawn, onDay(2))
			}))),
		refused("V10-pdf-altered", "The page was changed after sealing.",
			wantInvalid("signature-invalid", showChanged(pdftest.AlterPageText))),
		passes("V10-pdf-permanent", "The latest affirmation declares the file permanent.",
			wantValid(showAffirmed(func(s *scenario, file trust.Subject) {
				s.log(withExpiry(lastSecond, affirmationOf(file)))
			}))),
		passes("V10-pdf-no-longer-permanent", "An affirmation without a date follows a permanent one.",
			wantNote("expiry-not-stated", showAffirmed(func(s *scenario, file trust.Subject) {
				s.log(withExpiry(lastSecond, affirmationOf(file)))
				s.log(affirmationOf(file))
			}))),
		refused(
			"V10-pdf-expired",
			"The latest affirmation ended a second before now.",
			wantInvalid("expired", showAffirmed(func(s *scenario, file trust.Subject) {
				s.log(withExpiry(start-1, affirmationOf(file)))
			})),
		),
		refused(
			"V11-pdf-revoked",
			"The affirmed file is revoked.",
			wantInvalid("credential-revoked", showAffirmed(func(s *scenario, file trust.Subject) {
				s.log(eventAbout(statuslog.KindFile, file, statusRevoked, onDay(8)))
			})),
		),
		refused(
			"V11-pdf-licence-suspended",
			"The affirmation names a licence that is suspended.",
			wantInvalid("credential-suspended", showAffirmed(func(s *scenario, file trust.Subject) {
				linked := affirmationOf(file)
				linked.Licence = &defaultSubject
				s.log(linked, dayEvent(statusSuspended, 8))
			})),
		),
		refused("V12-pdf-positive-undated", "positiveSince is now, and the affirmation has no expiry date.",
			wantUnknown("status-unknown", showAffirmed(func(s *scenario, _ trust.Subject) {
				s.anchor().StatusCoverage.PositiveSince = start
			}))),
		refused("V12-pdf-unaffirmed", "The log does not affirm the PDF.",
			wantUnknown("file-status-not-stated", func(s *scenario) {
				s.showPDF(s.prepareSeal("PDF", s.listedSigner()))
			})),
		passes(
			"V13-pdf-affirmed-earlier",
			"The affirmation was recorded a second before the certificate's revocation.",
			wantNote("signer-ended-later", func(s *scenario) {
				file := s.showPDF(s.prepareSeal("PDF", s.listedSigner()))
				affirmation := affirmationOf(file)
				affirmation.Expires = onDay(365)
				s.logAtPosition(0, onDay(8)-1, affirmation)
				s.log(certificateEvent(s.authority.Certificate, statusRevoked, onDay(8)))
			}),
		),
		passes(
			"V2-pdf-platform",
			"The signer's certificate is listed for 129 authorities, and one of them has affirmed the file.",
			wantNote("expiry-not-stated", showAffirmed(func(s *scenario, _ trust.Subject) {
				for i := range 128 {
					tenant := *s.anchor()
					tenant.ID = fmt.Sprintf("tenant-%03d", i)
					tenant.Authority = string(must(identifier.MakeUSCC("11", "310000", fmt.Sprint(80_000_000+i))))
					tenant.StatusKeys = []list.StatusKey{}
					s.NewAnchors = append(s.NewAnchors, tenant)
				}
			})),
		),
		refused(
			"V13-pdf-certificate-revoked",
			"The signer's certificate was revoked after the sealing.",
			wantUnknown("signer-unconfirmed", showAffirmed(func(s *scenario, _ trust.Subject) {
				s.log(certificateEvent(s.authority.Certificate, statusRevoked, onDay(8)))
			})),
		),
	}
}

// weakSignatures has the PDFs of a listed issuer with an RSA key, in a province that may use RSA.
func weakSignatures() []definition {
	strong := ofdtest.Value{Form: ofdtest.FormMessage}
	withSHA1 := ofdtest.Value{Form: ofdtest.FormMessage, DigestAlgorithm: ofdtest.SHA1}
	bare := ofdtest.Value{Form: ofdtest.FormBareRSA}
	withoutDigestInfo := withSHA1
	withoutDigestInfo.RSAPayload = bytes.Clone

	// show signs a PDF once for each value, and affirms every range.
	show := func(key func() *rsa.PrivateKey, values ...ofdtest.Value) func(*scenario) {
		return func(s *scenario) {
			subject := nonSM2Party(key(), crypto.SHA256)
			certificate := partyOf(s.Root).certify(subject)
			s.query.Format = "PDF"
			s.anchor().Formats = []string{"PDF"}
			s.anchor().Certificate = certificate
			s.nationalEdits = append(s.nationalEdits, setEntry("algorithms.1", "RS256"))
			s.shareSubjectKey()

			file := pdftest.Document()
			for _, value := range values {
				value.Signer = ofdtest.Identity{Certificate: must(certs.Parse(certificate)), RSAKey: key()}
				value.Time = timeOfIssue
				file = pdftest.Seal(panicT{}, file, pdftest.SignatureSpec{Value: value})
				gapStart, gapEnd := pdftest.ContentsRange(file.Data)
				s.log(affirmationOf(subjectOfFile(newSubjectKey, sm3.Sum(file.Data[:gapStart], file.Data[gapEnd:]))))
			}

			s.query.Credential = file.Data
		}
	}

	altered := func(steps func(*scenario)) func(*scenario) {
		return func(s *scenario) {
			steps(s)
			s.query.Credential = pdftest.AlterPageText(s.query.Credential)
		}
	}

	const notAccepted = "algorithm-not-accepted"
	return []definition{
		passes("V2-pdf-rsa", "The affirmed PDF is signed with RSA-2048 and SHA-256.",
			wantNote("expiry-not-stated", show(rsaKey, strong))),
		refused("V2-pdf-sha1", "The affirmed PDF is signed with SHA-1.",
			wantUnknown(notAccepted, show(rsaKey, withSHA1))),
		refused("V2-pdf-short-key", "The affirmed PDF is signed with RSA-1024.",
			wantUnknown(notAccepted, show(shortRSAKey, strong))),
		refused("V2-pdf-bare-rsa", "The affirmed PDF has the form adbe.x509.rsa_sha1, with RSA-2048 and SHA-256.",
			wantUnknown(notAccepted, show(rsaKey, bare))),
		refused("V2-pdf-sha1-altered", "The page was changed after it was signed with SHA-1.",
			wantInvalid("signature-invalid", altered(show(rsaKey, withSHA1)))),
		refused("V2-pdf-short-key-altered", "The page was changed after it was signed with RSA-1024.",
			wantInvalid("signature-invalid", altered(show(shortRSAKey, strong)))),
		refused("V2-pdf-bare-rsa-altered", "The page was changed after it was signed as adbe.x509.rsa_sha1.",
			wantInvalid("signature-invalid", altered(show(rsaKey, bare)))),
		refused("V2-pdf-unknown-variant", "The key has signed a SHA-1 digest without a DigestInfo.",
			wantUnknown(notAccepted, show(rsaKey, withoutDigestInfo))),
		refused("V2-pdf-weak-later", "Only a later signature with SHA-1 reaches the last byte.",
			wantUnknown("changed-after-sealing", show(rsaKey, strong, withSHA1))),
		refused("V2-pdf-weak-first", "A signature with SHA-256 follows the first signature, which has SHA-1.",
			wantUnknown(notAccepted, show(rsaKey, withSHA1, strong))),
	}
}
