package main

import (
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

// panicking lets the builders of sealed files report errors outside a test.
type panicking struct{}

func (panicking) Helper()           {}
func (panicking) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// sealedValue prepares the lists for a file of a format, and returns a signature with a seal. The
// seal's maker is the last anchor.
func (s *showing) sealedValue(format string, signer ofdtest.Identity) ofdtest.Value {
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
	return ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(panicking{}), Time: timeOfIssue}
}

func (s *showing) listedSigner() ofdtest.Identity {
	return ofdtest.Identity{Certificate: s.authority.Certificate, Key: s.authority.Key}
}

// unlistedSigner returns the signer of an unlisted authority, with a certificate from the root.
func (s *showing) unlistedSigner() ofdtest.Identity {
	c := s.Root.Certify(
		certs.Template{CommonName: "stranger", OrganizationCode: unlistedAuthority},
		key("stranger").Public(),
	)
	return ofdtest.Identity{Certificate: c, Key: key("stranger")}
}

// showOFD shows a sealed OFD file, and returns its entries. metadata alternates names and values.
func (s *showing) showOFD(signer ofdtest.Identity, metadata ...string) ofdtest.Files {
	files := ofdtest.Document(metadata...).Sign(panicking{}, ofdtest.SignOptions{Value: s.sealedValue("OFD", signer)})
	s.query.Credential = files.Zip(panicking{})
	return files
}

// showPDF shows a sealed PDF, and returns the subject of its signed range.
func (s *showing) showPDF(value ofdtest.Value) trust.Subject {
	file := pdftest.Seal(panicking{}, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	from, to := pdftest.ContentsRange(file)
	s.query.Credential = file
	return subjectOfFile(newSubjectKey, sm3.Sum(file[:from], file[to:]))
}

func affirmationOf(file trust.Subject) statuslog.Event {
	return eventAbout(statuslog.KindAffirmation, file, isValid, timeOfIssue)
}

// sealedFiles follows docs/formats/ofd.md, pdf.md and signed-values.md too.
func sealedFiles() []definition { return slices.Concat(sealedOFDs(), sealedPDFs()) }

func sealedOFDs() []definition {
	// licence shows a licence with an identifier, and then calls then, which may be nil.
	licence := func(then func(*showing, ofdtest.Files), metadata ...string) func(*showing) {
		return func(s *showing) {
			files := s.showOFD(s.listedSigner(), append([]string{"证照标识", usualIdentifier}, metadata...)...)
			if then != nil {
				then(s, files)
			}
		}
	}

	logging := func(e statuslog.Event) func(*showing) { return licence(func(s *showing, _ ofdtest.Files) { s.log(e) }) }
	ofSeal := func(status statuslog.Status, since trust.Time) func(*showing) {
		return logging(eventAbout(statuslog.KindSeal, subjectOfSeal(sealCode), status, since))
	}

	return []definition{
		passes(
			"V1-ofd-valid",
			"A listed issuer has sealed an OFD licence with an identifier.",
			shownValid(licence(nil)),
		),
		refused(
			"V1-ofd-unsigned",
			"The OFD file has no signature.",
			shown("not-read", "not-a-credential", func(s *showing) {
				s.query.Format = "OFD"
				s.query.Credential = ofdtest.Document("证照标识", usualIdentifier).Zip(panicking{})
			}),
		),
		refused(
			"V2-ofd-wrong-signature",
			"Another key than that of the signer's certificate has signed.",
			shownInvalid("signature-invalid", func(s *showing) {
				s.showOFD(
					ofdtest.Identity{Certificate: s.authority.Certificate, Key: key("stranger")},
					"证照标识",
					usualIdentifier,
				)
			}),
		),
		refused(
			"V4-ofd-not-enrolled",
			"An unlisted authority has sealed its licence.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.showOFD(s.unlistedSigner(), "证照标识", identifierOf(unlistedAuthority))
			}),
		),
		refused("V9-ofd-no-format", "The anchor may issue only HT1 codes.",
			shownUnknown("enrolment-incomplete", licence(func(s *showing, _ ofdtest.Files) {
				s.anchor().Formats = []string{"HT1"}
			}))),
		refused(
			"V10-ofd-altered",
			"The page was changed after sealing.",
			shownInvalid("signature-invalid", licence(func(s *showing, files ofdtest.Files) {
				s.query.Credential = files.WithFile(
					ofdbuild.PageFile,
					append(slices.Clone(files.Data(ofdbuild.PageFile)), '\n'),
				).Zip(panicking{})
			})),
		),
		refused("V10-ofd-unlisted-maker", "No anchor covers the seal's maker.",
			shownUnknown("enrolment-incomplete", licence(func(s *showing, _ ofdtest.Files) {
				s.NewAnchors = s.NewAnchors[:1]
			}))),
		refused(
			"V10-ofd-expired",
			"The metadata ends the licence yesterday.",
			shownInvalid("expired", licence(nil, "有效期截止日期", "20270114")),
		),
		refused(
			"V11-ofd-revoked",
			"The identifier is revoked.",
			shownInvalid(
				"credential-revoked",
				logging(namedEvent(newSubjectKey, usualIdentifier, isRevoked, onDay(8))),
			),
		),
		passes(
			"V12-ofd-affirmed",
			"The file has no identifier, and the log affirms its Signature.xml.",
			shownNoted("expiry-not-stated", func(s *showing) {
				s.log(
					affirmationOf(subjectOfFile(
						newSubjectKey,
						sm3.Sum(s.showOFD(s.listedSigner()).Data("Doc_0/Signs/Sign_0/Signature.xml")),
					)),
				)
			}),
		),
		refused("V12-ofd-unaffirmed", "The file has no identifier, and the log does not affirm it.",
			shownUnknown("file-status-not-stated", func(s *showing) { s.showOFD(s.listedSigner()) })),
		passes(
			"V13-ofd-seal-ended-later",
			"The seal was cancelled after the sealing.",
			shownNoted("signer-ended-later", ofSeal(isCancelled, onDay(8))),
		),
		refused(
			"V13-ofd-seal-lost",
			"The seal was lost before the sealing.",
			shownInvalid("signer-revoked", ofSeal(isRevoked, onDay(2))),
		),
	}
}

func sealedPDFs() []definition {
	// affirmed shows an affirmed PDF with a seal, and then calls then, which may be nil.
	affirmed := func(then func(s *showing, file trust.Subject)) func(*showing) {
		return func(s *showing) {
			file := s.showPDF(s.sealedValue("PDF", s.listedSigner()))
			s.log(affirmationOf(file))
			if then != nil {
				then(s, file)
			}
		}
	}

	changed := func(change func([]byte) []byte) func(*showing) {
		return affirmed(func(s *showing, _ trust.Subject) { s.query.Credential = change(s.query.Credential) })
	}

	return []definition{
		passes(
			"V1-pdf-valid",
			"A listed issuer has sealed a PDF, and the log affirms it.",
			shownNoted("expiry-not-stated", affirmed(nil)),
		),
		passes(
			"V1-pdf-signed-message",
			"The affirmed PDF has a signed message in place of a seal.",
			shownNoted("expiry-not-stated", func(s *showing) {
				s.query.Format = "PDF"
				s.anchor().Formats = []string{"PDF"}
				s.shareSubjectKey()
				s.log(affirmationOf(s.showPDF(ofdtest.Value{Signer: s.listedSigner(), Time: timeOfIssue})))
			}),
		),
		refused("V1-pdf-unsigned", "The PDF has no signature.",
			shown("not-read", "not-a-credential", func(s *showing) {
				s.query.Format = "PDF"
				s.query.Credential = pdftest.Document().Data
			})),
		refused("V1-pdf-appended", "A line follows the sealed bytes.",
			shownUnknown("changed-after-sealing", changed(func(file []byte) []byte {
				return append(file, "%appended\n"...)
			}))),
		refused("V4-pdf-not-enrolled", "An unlisted authority has sealed the PDF.",
			shownUnknown("issuer-not-enrolled", func(s *showing) {
				s.showPDF(s.sealedValue("PDF", s.unlistedSigner()))
			})),
		refused("V6-pdf-withdrawn", "The anchor was withdrawn before the sealing.",
			shownInvalid("signer-revoked", affirmed(func(s *showing, _ trust.Subject) {
				s.beginsPeriod(list.Withdrawn, onDay(2))
			}))),
		refused(
			"V10-pdf-altered",
			"The page was changed after sealing.",
			shownInvalid("signature-invalid", changed(pdftest.Alter)),
		),
		refused(
			"V10-pdf-expired",
			"The latest affirmation ended a second before now.",
			shownInvalid("expired", affirmed(func(s *showing, file trust.Subject) {
				s.log(expiring(start-1, affirmationOf(file)))
			})),
		),
		refused(
			"V11-pdf-revoked",
			"The affirmed file is revoked.",
			shownInvalid("credential-revoked", affirmed(func(s *showing, file trust.Subject) {
				s.log(eventAbout(statuslog.KindFile, file, isRevoked, onDay(8)))
			})),
		),
		refused(
			"V11-pdf-licence-suspended",
			"The affirmation names a licence that is suspended.",
			shownInvalid("credential-suspended", affirmed(func(s *showing, file trust.Subject) {
				linked := affirmationOf(file)
				linked.Licence = &usualSubject
				s.log(linked, dayEvent(isSuspended, 8))
			})),
		),
		refused("V12-pdf-unaffirmed", "The log does not affirm the PDF.",
			shownUnknown("file-status-not-stated", func(s *showing) {
				s.showPDF(s.sealedValue("PDF", s.listedSigner()))
			})),
		passes(
			"V13-pdf-affirmed-earlier",
			"The affirmation was recorded a second before the certificate's revocation.",
			shownNoted("signer-ended-later", func(s *showing) {
				file := s.showPDF(s.sealedValue("PDF", s.listedSigner()))
				affirmation := affirmationOf(file)
				affirmation.Expires = onDay(365)
				s.logAtPosition(0, onDay(8)-1, affirmation)
				s.log(certificateEvent(s.authority.Certificate, isRevoked, onDay(8)))
			}),
		),
		passes(
			"V2-pdf-platform",
			"The signer's certificate is listed for 129 authorities, and one of them has affirmed the file.",
			shownNoted("expiry-not-stated", affirmed(func(s *showing, _ trust.Subject) {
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
			shownUnknown("signer-unconfirmed", affirmed(func(s *showing, _ trust.Subject) {
				s.log(certificateEvent(s.authority.Certificate, isRevoked, onDay(8)))
			})),
		),
	}
}
