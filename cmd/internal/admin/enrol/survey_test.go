package enrol_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestWhyAFileIsSkipped(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	genuine := w.sealLicence(licence{signer: w.bureau, authority: bureauCode})
	pdfSignedWith := func(value ofdtest.Value) []byte {
		value.Signer = w.bureau
		value.Time = now()
		return pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	}

	pdf := pdfSignedWith(ofdtest.Value{})
	pdfSignedWithSHA1 := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
		Value: ofdtest.Value{Signer: ofdtest.NewRSAIdentity(t, "RSA", 2048), DigestAlgorithm: ofdtest.SHA1},
	}).Data
	headerLength := bytes.IndexByte(pdf, '\n') + 1
	copyFields := []string{"加注件制作事由", "办理居住登记", "加注件有效期截止时间", "20991231"}
	for _, test := range []struct {
		file       string
		content    []byte
		wantReason string // empty if the file counts
	}{
		{"licence.ofd", genuine.Zip(t), ""},
		{"licence.pdf", pdf, ""},
		{"certificate.CER", w.bureau.Certificate.Raw, ""},
		{"sha1.pdf", pdfSignedWithSHA1, "not accepted"},
		{"anonymous.pdf", pdfSignedWith(ofdtest.Value{NoCertificate: true}), "a form that is not accepted"},
		{"corrupt.cer", []byte("text"), "no readable certificate"},
		{"large.cer", make([]byte, 4<<20+1), "exceeds 4194304 bytes"},
		{"key.pem", []byte("-----BEGIN PRIVATE KEY-----"), "contains a private key"},
		{"seal.PFX", []byte("binary"), "contains a private key"},
		{"stranger.csv", []byte("consent\nyes\n"), "not a signed credential"},
		{"resaved.pdf", slices.Concat(pdf[:headerLength], []byte("%x\n"), pdf[headerLength:]), "re-saved"},
		{"altered.ofd", genuine.WithFile(ofdbuild.PageFile, []byte("<Page/>")).Zip(t), "sign"},
		{"forged-seal.ofd", w.sealLicence(licence{signer: w.bureau, isSealForged: true}).Zip(t), "does not verify"},
		{"copy.ofd", w.sealLicence(licence{signer: w.bureau, extraFields: copyFields}).Zip(t), "annotated copy"},
		{"early.ofd", w.sealLicence(licence{signer: w.bureau, daysAgo: 301}).Zip(t), "not in force"},
	} {
		t.Run(test.file, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), test.file)
			must(0, os.WriteFile(path, test.content, 0o600))
			survey := must(enrol.SurveyFiles(t.Context(), []string{path}, nil, ignoreProgress))

			assertEqual(t, "files", survey.FileCount, 1)
			assertEqual(t, "is skipped", len(survey.SkipGroups) > 0, test.wantReason != "")
			if test.wantReason != "" {
				assertContains(t, survey.SkipGroups[0].Reason.String(), test.wantReason)
				assertEqual(t, "licences", survey.LicenceCount, 0)
			}
		})
	}
}

func TestSurveyWalksFolders(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	must(0, os.Mkdir(filepath.Join(w.samples, "old"), 0o700))
	w.writeSample("old/b.txt", []byte("text"))
	w.writeSample("a.txt", []byte("text"))
	w.writeSample("old/ca.cer", w.ca.Certificate.Raw)
	must(0, os.Symlink("missing", filepath.Join(w.samples, "broken.ofd")))
	link := filepath.Join(t.TempDir(), "link")
	must(0, os.Symlink(w.samples, link))

	survey := must(enrol.SurveyFiles(t.Context(), []string{link}, nil, ignoreProgress))
	assertEqual(t, "files", survey.FileCount, 4)
	assertEqual(t, "reasons", len(survey.SkipGroups), 2)
	assertEqual(t, "texts", survey.SkipGroups[0].Paths, []string{link + "/a.txt", link + "/old/b.txt"})
	assertContains(t, survey.SkipGroups[1].Reason.String(), "cannot be read")

	assertEqual(t, "certificate files", must(enrol.CertificateFiles(t.Context(), link)), []string{link + "/old/ca.cer"})
	assertEqual(t, "one file", must(enrol.CertificateFiles(t.Context(), link+"/a.txt")), []string{link + "/a.txt"})

	_, err := enrol.SurveyFiles(t.Context(), []string{link + "-missing"}, nil, ignoreProgress)
	assertEqual(t, "a missing folder fails", err != nil, true)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = enrol.SurveyFiles(ctx, []string{link}, nil, ignoreProgress)
	assertEqual(t, "error after an interruption", err, context.Canceled)
}

func TestReadSigners(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.writeSample("a.ofd", w.sealLicence(licence{signer: w.bureau, authority: taxCode}).Zip(t))
	signers, _ := enrol.ReadSigners(t.Context(), filepath.Join(w.samples, "a.ofd"))
	assertEqual(t, "authority", signers.Authority, taxCode)
	assertEqual(t, "types", signers.Types, []string{pkitest.DefaultType})
	assertEqual(t, "signers", len(signers.Signers), 2)
	assertEqual(t, "the second role", signers.Signers[1].Role, list.RoleSealMaker)

	signers, reason := enrol.ReadSigners(t.Context(), filepath.Join(w.samples, "missing.ofd"))
	assertEqual(t, "signers of a missing file", signers, nil)
	assertContains(t, reason.String(), "cannot be read")
}

func laterTaxTemplate() certs.Template {
	return certs.Template{
		CommonName:       "税务局",
		OrganizationCode: taxCode,
		NotBefore:        daysFromNow(-5),
		NotAfter:         daysFromNow(900),
	}
}

// addRevokedRenewalUnderRoot lists the anchor "tax" directly under the root, and adds a renewal of its key
// that the national list revokes.
func (w *renewalWorld) addRevokedRenewalUnderRoot(reason certs.Reason) ofdtest.Identity {
	w.ca = w.root
	old := w.issue(w.root, "税务局", taxCode)
	w.listIssuer("tax", taxCode, old)

	signer := w.recertifySameKey(old, laterTaxTemplate())
	w.revokeNationally(signer, reason)
	w.addSampleCertificate(signer)
	return signer
}

// Each case adds samples, and returns the certificate whose row is examined. That row has exactly the
// wanted remarks, in order.
func TestProposalForOneCertificate(t *testing.T) {
	type identity = ofdtest.Identity
	const identityCard = otherType
	addTaxLicence := func(w *renewalWorld, l licence) identity {
		l.signer = w.issue(w.ca, "税务局", taxCode)
		w.addLicence(l)
		return l.signer
	}

	for _, test := range []struct {
		name        string
		prepare     func(*renewalWorld) identity
		wantRemarks []string
		wantConsent bool
	}{
		{"a state organ's licence", func(w *renewalWorld) identity {
			return addTaxLicence(w, licence{authority: taxCode})
		}, nil, true},
		{"an identity card", func(w *renewalWorld) identity {
			return addTaxLicence(w, licence{authority: taxCode, typeCode: identityCard})
		}, nil, true},
		{"a file without an identifier", func(w *renewalWorld) identity {
			return addTaxLicence(w, licence{})
		}, []string{"companies and individuals sign files too"}, false},
		{"a licence that names a different authority", func(w *renewalWorld) identity {
			return addTaxLicence(w, licence{authority: healthCode})
		}, []string{"cannot be imported as it is"}, false},
		{"a listed signer", func(w *renewalWorld) identity {
			w.addSampleSignedBy(w.bureau)
			return w.bureau
		}, nil, true},
		{"a listed signer's bare certificate", func(w *renewalWorld) identity {
			w.addSampleCertificate(w.bureau)
			return w.bureau
		}, nil, true},
		{"a listed seal maker's bare certificate", func(w *renewalWorld) identity {
			w.addSampleCertificate(w.maker)
			return w.maker
		}, nil, true},
		{"a listed signer that has only co-signed", func(w *renewalWorld) identity {
			w.addSampleSignedBy(w.issue(w.ca, "某公司", ""), w.bureau)
			return w.bureau
		}, nil, true},
		{"a listed signer with a new type", func(w *renewalWorld) identity {
			w.addLicence(licence{signer: w.bureau, authority: bureauCode, typeCode: otherType})
			return w.bureau
		}, []string{"not listed yet: " + otherType}, true},
		{"a suspended signer", func(w *renewalWorld) identity {
			w.changeStatus("bureau", list.Suspended)
			w.addSampleSignedBy(w.bureau)
			return w.bureau
		}, []string{"the anchor is suspended"}, false},
		{"a listed certificate in a new role", func(w *renewalWorld) identity {
			w.addSampleSignedBy(w.maker)
			return w.maker
		}, []string{"companies and individuals", "`authority` is empty"}, false},
		{"a platform's certificate for a new authority", func(w *renewalWorld) identity {
			platform := w.issue(w.ca, "平台", "")
			w.listIssuer("platform", healthCode, platform)
			w.addLicence(licence{signer: platform, authority: taxCode})
			return platform
		}, []string{"also listed as platform", "no authority code"}, false},
		{"a bare certificate", func(w *renewalWorld) identity {
			signer := w.issue(w.ca, "税务局", taxCode)
			w.addSampleCertificate(signer)
			return signer
		}, []string{"signed no sample", "missing credential format"}, false},
		{"a co-signer", func(w *renewalWorld) identity {
			holder := w.issue(w.ca, "张三", "")
			w.addSampleSignedBy(w.bureau, holder)
			return holder
		}, []string{"only co-signed", "`authority` is empty"}, false},
		{"a timestamping service", func(w *renewalWorld) identity {
			stamper := w.issueTimestamper()
			addTaxLicence(w, licence{authority: taxCode, timestamper: &stamper})
			return stamper
		}, []string{"anybody can add a timestamp"}, false},
		{"a listed seal maker that a stranger uses", func(w *renewalWorld) identity {
			w.addLicence(licence{signer: w.issue(w.ca, "某公司", ""), authority: taxCode})
			return w.maker
		}, nil, true},
		{"a stranger's seal maker", func(w *renewalWorld) identity {
			maker := w.issue(w.ca, "新系统", "")
			w.addLicence(licence{signer: w.issue(w.ca, "某公司", ""), authority: taxCode, maker: maker})
			return maker
		}, []string{"no signer with consent"}, false},
		{"an expired seal maker", func(w *renewalWorld) identity {
			template := certs.Template{CommonName: "旧系统", NotBefore: daysFromNow(-90), NotAfter: daysFromNow(-9)}
			maker := w.ca.Issue(w.t, template)
			addTaxLicence(w, licence{authority: taxCode, maker: maker})
			return maker
		}, []string{"after its certificate had expired"}, true},
		{"a listed CA that no sample needs", func(w *renewalWorld) identity {
			w.addSampleCertificate(w.ca)
			return w.ca
		}, nil, true},
		{"a new CA that no sample needs", func(w *renewalWorld) identity {
			ca := w.issueCA("新CA")
			w.addSampleCertificate(ca)
			return ca
		}, []string{"no sample needs this CA"}, false},
		{"a CA's second certificate", func(w *renewalWorld) identity {
			ca := w.recertifyCA()
			w.addSampleCertificate(ca)
			return ca
		}, []string{"an additional certificate for the key of a CA"}, true},
		{"a CA without a chain", func(w *renewalWorld) identity {
			w.setGrantForSingleSigners(true)
			ca := ofdtest.NewRootCA(w.t, "Private CA")
			w.addSampleCertificate(ca)
			return ca
		}, []string{"cannot be imported: no chain"}, false},
		{"a signer without a chain", func(w *renewalWorld) identity {
			signer := w.issueWithoutChain("专利局", taxCode)
			w.addLicence(licence{signer: signer, authority: taxCode})
			return signer
		}, []string{"cannot be imported: no chain"}, false},
		{"a signer without a chain, with the grant", func(w *renewalWorld) identity {
			w.setGrantForSingleSigners(true)
			signer := w.issueWithoutChain("专利局", taxCode)
			w.addLicence(licence{signer: signer, authority: taxCode})
			return signer
		}, []string{"may vouch for it as a single signer"}, false},
		{"a listed signer whose root was removed, without the grant", func(w *renewalWorld) identity {
			w.removeRoot()
			w.addSampleSignedBy(w.bureau)
			return w.bureau
		}, []string{"cannot be imported: no chain"}, false},
		{"a listed CA whose root was removed, with the grant", func(w *renewalWorld) identity {
			w.setGrantForSingleSigners(true)
			w.removeRoot()
			w.addSampleCertificate(w.ca)
			return w.ca
		}, []string{"cannot be imported: no chain"}, false},
		{"a stranger's seal maker without a chain", func(w *renewalWorld) identity {
			maker := w.issueWithoutChain("新系统", "")
			w.addLicence(licence{signer: w.issue(w.ca, "某公司", ""), authority: taxCode, maker: maker})
			return maker
		}, []string{"cannot be imported: no chain"}, false},
		{"a seal maker that has the issuer's code", func(w *renewalWorld) identity {
			maker := w.issue(w.ca, "新系统", taxCode)
			addTaxLicence(w, licence{authority: taxCode, maker: maker})
			return maker
		}, nil, true},
		{"a seal maker that has the code of an expiring issuer", func(w *renewalWorld) identity {
			maker := w.issue(w.ca, "新系统", bureauCode)
			w.addLicence(licence{signer: w.bureau, authority: bureauCode, maker: maker})
			return maker
		}, nil, true},
		{"a co-signer that has the code of an expiring issuer", func(w *renewalWorld) identity {
			second := w.issue(w.ca, "审批专用章", bureauCode)
			w.addSampleSignedBy(w.bureau, second)
			return second
		}, []string{"only co-signed"}, false},
		{"a listed second seal of an expiring issuer", func(w *renewalWorld) identity {
			second := w.issue(w.ca, "审批专用章", bureauCode)
			w.listIssuer("second", bureauCode, second)
			w.addSampleSignedBy(second)
			return second
		}, nil, true},
		{"a listed timestamping service", func(w *renewalWorld) identity {
			stamper := w.issueTimestamper()
			w.listAnchor(province.AnchorSpec{
				Certificate: stamper.Certificate,
				ID:          "stamp",
				Name:        "时间戳",
				Authority:   healthCode,
				AnchorGrant: province.AnchorGrant{Roles: []list.Role{list.RoleTimestamp}, Formats: []string{"OFD"}},
			})
			addTaxLicence(w, licence{authority: taxCode, timestamper: &stamper})
			return stamper
		}, nil, true},
		{"a listed authority", func(w *renewalWorld) identity {
			signer := addTaxLicence(w, licence{authority: taxCode})
			_, rows := w.discover()
			w.importRows(rows)
			w.samples = w.t.TempDir()
			w.addLicence(licence{signer: signer})
			return signer
		}, nil, true},
		{"a certificate that is listed twice, once for the sample's format", func(w *renewalWorld) identity {
			w.listIssuer("a-first", bureauCode, w.bureau)
			w.changeTerms("a-first", province.AnchorTermsChange{DropFormats: []string{"PDF"}})
			w.listIssuer("z-last", bureauCode, w.bureau)
			w.changeStatus("z-last", list.Suspended)
			w.addSampleSignedBy(w.bureau)
			return w.bureau
		}, nil, true},
		{"a CA that is listed as an issuer", func(w *renewalWorld) identity {
			ca := w.issueCA("新CA")
			w.listAnchor(province.AnchorSpec{
				Certificate: ca.Certificate,
				ID:          "tax",
				Name:        "税务局",
				Authority:   taxCode,
				Subjects:    []string{taxCode},
				AnchorGrant: province.AnchorGrant{StatusSigner: list.SignerOperator, Formats: []string{"PDF"}},
			})
			w.addSampleCertificate(ca)
			return ca
		}, nil, true},
		{"a CA's second certificate that is listed", func(w *renewalWorld) identity {
			ca := w.recertifyCA()
			w.listAnchor(w.province.TrustList.CAAnchorSpec(ca.Certificate))
			w.addSampleCertificate(ca)
			return ca
		}, nil, true},
		{"a CA's second certificate that is revoked", func(w *renewalWorld) identity {
			ca := w.recertifyCA()
			w.revokeNationally(ca, certs.Superseded)
			w.addSampleCertificate(ca)
			return ca
		}, []string{"no sample needs this CA"}, false},
		{"a new CA in use", func(w *renewalWorld) identity {
			ca := w.issueCA("新CA")
			w.addSampleCertificate(ca)
			w.addSampleSignedBy(w.issue(ca, "税务局", taxCode))
			return ca
		}, nil, true},
		{"a listed namesake that is not a successor", func(w *renewalWorld) identity {
			template := w.renewalTemplate()
			template.NotBefore = daysFromNow(-200)
			signer := w.ca.Issue(w.t, template)
			w.listIssuer("finance", bureauCode, signer)
			w.addSampleSignedBy(signer)
			return signer
		}, nil, true},
		{"a withdrawn seal's renewal", func(w *renewalWorld) identity {
			w.changeStatus("bureau", list.Withdrawn)
			signer := w.recertifySameKey(w.bureau, w.renewalTemplate())
			w.addSampleCertificate(signer)
			return signer
		}, []string{"cannot be renewed; consent lists", "was suspended or withdrawn"}, false},
		{"a renewal that has only co-signed in a different format", func(w *renewalWorld) identity {
			w.changeTerms("bureau", province.AnchorTermsChange{DropFormats: []string{"PDF"}})
			signer := w.recertifySameKey(w.bureau, w.renewalTemplate())
			w.addSampleSignedBy(w.issue(w.ca, "某公司", ""), signer)
			return signer
		}, nil, true},
		{"a platform's renewal with a type that only another authority has", func(w *renewalWorld) identity {
			platform := w.issue(w.ca, "平台", "")
			w.listIssuer("tax", taxCode, platform)
			w.listIssuer("health", healthCode, platform)
			w.changeTerms("health", province.AnchorTermsChange{AddTypes: []string{otherType}})
			template := certs.Template{CommonName: "平台", NotBefore: daysFromNow(-5), NotAfter: daysFromNow(900)}
			signer := w.recertifySameKey(platform, template)
			w.addLicence(licence{signer: signer, authority: taxCode, typeCode: otherType})
			return signer
		}, []string{"the samples include " + otherType, "renews 2 anchors"}, false},
		{"a renewal of a certificate that the national list revokes", func(w *renewalWorld) identity {
			w.ca = w.root
			old := w.issue(w.root, "税务局", taxCode)
			w.listIssuer("tax", taxCode, old)
			w.revokeNationally(old, certs.Superseded)
			signer := w.recertifySameKey(old, laterTaxTemplate())
			w.addSampleCertificate(signer)
			return signer
		}, []string{"the national list revokes"}, false},
		{"a renewal that the national list reports as stolen", func(w *renewalWorld) identity {
			return w.addRevokedRenewalUnderRoot(certs.KeyCompromise)
		}, []string{"revoked as stolen", "cannot be imported as it is"}, false},
		{"a renewal that the national list reports as superseded", func(w *renewalWorld) identity {
			return w.addRevokedRenewalUnderRoot(certs.Superseded)
		}, []string{"cannot be imported as it is"}, false},
		{"a stolen renewal of an anchor that is already marked as stolen", func(w *renewalWorld) identity {
			signer := w.addRevokedRenewalUnderRoot(certs.KeyCompromise)
			theft := province.AnchorStatusChange{Status: list.Withdrawn, CompromisedSince: daysFromNow(-1)}
			must(w.province.TrustList.ChangeAnchorStatus("tax", theft, now()))
			return signer
		}, []string{"cannot be renewed", "has been compromised", "was suspended or withdrawn"}, false},
		{"a suspended renewal", func(w *renewalWorld) identity {
			signer := w.recertifySameKey(w.bureau, w.renewalTemplate())
			w.addSampleCertificate(signer)
			w.reportCertificate(signer, statuslog.StatusSuspended)
			w.reports.Certificates[0].Authority = statuslog.CRLAuthority
			return signer
		}, []string{"as revoked, suspended or ended"}, false},
		{"a listed certificate that is revoked as stolen", func(w *renewalWorld) identity {
			w.addSampleSignedBy(w.bureau)
			w.reportCertificate(w.bureau, statuslog.StatusRevoked)
			w.reports.Certificates[0].Authority = statuslog.CRLAuthority
			return w.bureau
		}, nil, true},
		{"a successor whose predecessor gains a format", func(w *renewalWorld) identity {
			next := w.listRenewalWithoutPDF(w.renewalTemplate())
			w.addSampleSignedBy(w.bureau)
			return next
		}, []string{"not listed yet: PDF", "as the successor of anchor bureau"}, true},
		{"a successor whose authority has lost a seal", func(w *renewalWorld) identity {
			next := w.listRenewalWithoutPDF(w.renewalTemplate())
			w.addSampleSignedBy(w.bureau)
			w.reports.Authorities = []api.SignerReport{{Authority: bureauCode, Recorded: now()}}
			return next
		}, []string{"reported a seal as lost", "not listed yet: PDF", "as the successor"}, false},
		{"an unrecorded successor under a different CA key", func(w *renewalWorld) identity {
			w.ca = w.listNewCA()
			next := w.listRenewalWithoutPDF(w.renewalTemplate())
			w.province.TrustList.Draft.AnchorsOf(bureauCode)[1].Reason = ""
			w.addSampleSignedBy(w.bureau)
			return next
		}, []string{"ask the authority whether", "not listed yet: PDF", "as the successor"}, false},
		{"a recorded successor under a different CA key", func(w *renewalWorld) identity {
			w.ca = w.listNewCA()
			next := w.listRenewalWithoutPDF(w.renewalTemplate())
			w.addSampleSignedBy(w.bureau)
			return next
		}, []string{"not listed yet: PDF", "as the successor"}, true},
		{"one of two successors", func(w *renewalWorld) identity {
			next := w.listRenewalWithoutPDF(w.renewalTemplate())
			other := w.ca.Issue(w.t, w.renewalTemplate())
			must(w.province.TrustList.RenewAnchor("bureau", other.Certificate.Raw, withoutForce, now()))
			w.addSampleSignedBy(w.bureau)
			return next
		}, []string{"several certificates could renew", "not listed yet: PDF", "as the successor"}, false},
		{"a renewal", func(w *renewalWorld) identity {
			signer := w.ca.Issue(w.t, w.renewalTemplate())
			w.addLicence(licence{signer: signer, authority: bureauCode})
			return signer
		}, nil, true},
		{"a listed renewal", func(w *renewalWorld) identity {
			signer := w.ca.Issue(w.t, w.renewalTemplate())
			w.listIssuer("next", bureauCode, signer)
			w.addSampleSignedBy(signer)
			return signer
		}, nil, true},
		{"a seal maker's renewal with a new key", func(w *renewalWorld) identity {
			maker := w.issue(w.ca, "制章系统", "")
			w.addLicence(licence{signer: w.bureau, authority: bureauCode, maker: maker})
			return maker
		}, []string{"namesake"}, false},
		{"an expired renewal", func(w *renewalWorld) identity {
			template := w.renewalTemplate()
			template.NotAfter = daysFromNow(-1)
			signer := w.recertifySameKey(w.bureau, template)
			w.addSampleCertificate(signer)
			return signer
		}, []string{"cannot be a renewal", "is not its successor"}, false},
		{"a renewal whose seal is suspended", func(w *renewalWorld) identity {
			signer := w.recertifySameKey(w.bureau, w.renewalTemplate())
			file := w.sealLicence(licence{signer: signer, authority: bureauCode}).Zip(w.t)
			w.writeSample("a.ofd", file)
			seal := must(formats.ReadAs(string(file), "ofd", nil)).Seals[0]
			w.reports.Seals = []api.SignerReport{{Subject: seal.Subject, Status: statuslog.StatusSuspended}}
			return signer
		}, []string{"a seal in the samples"}, false},
		{"a second seal that has all the expiring anchor's grants", func(w *renewalWorld) identity {
			w.changeTerms("bureau", province.AnchorTermsChange{DropFormats: []string{"PDF"}})
			signer := w.issue(w.ca, "审批专用章", bureauCode)
			w.addLicence(licence{signer: signer, authority: bureauCode})
			return signer
		}, nil, true},
		{"a second seal beside the renewal", func(w *renewalWorld) identity {
			w.addSampleCertificate(w.recertifySameKey(w.bureau, w.renewalTemplate()))
			signer := w.issue(w.ca, "审批专用章", bureauCode)
			w.addLicence(licence{signer: signer, authority: bureauCode})
			return signer
		}, nil, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			signer := test.prepare(w)
			_, rows := w.discover()
			row := w.rowOf(rows, signer)

			if len(row.Remarks) != len(test.wantRemarks) {
				t.Fatalf("remarks = %q, want %q", remarks(row), test.wantRemarks)
			}

			for i, want := range test.wantRemarks {
				assertContains(t, row.Remarks[i].String(), want)
			}

			assertEqual(t, "consent", row.HasConsent, test.wantConsent)
		})
	}
}

func TestRowsSummarizeTheirSamples(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	newSigner := w.issue(w.ca, "税务局", taxCode)
	renewed := w.ca.Issue(t, w.renewalTemplate())
	unnamed := w.issue(w.ca, "卫健委", healthCode)
	for _, daysAgo := range []int{2, 4, 3} {
		w.addLicence(licence{signer: newSigner, authority: taxCode, daysAgo: daysAgo})
		w.addLicence(licence{signer: renewed, authority: bureauCode, daysAgo: daysAgo})
	}

	w.addSampleSignedBy(unnamed)
	w.addSampleCertificate(newSigner)
	w.addSampleCertificate(w.root)
	w.addSampleCertificate(w.ca)
	_, rows := w.discover()

	assertEqual(t, "rows, those to decide first", strings.Join(namesOf(rows), " "), "卫健委 CA 示例局 税务局 制章系统")
	for code, signer := range map[string]ofdtest.Identity{taxCode: newSigner, bureauCode: renewed} {
		row := w.rowOf(rows, signer)
		assertEqual(t, "samples", row.SampleCount, 3)
		assertEqual(t, "days between the first and the last", (row.LastSignedAt-row.FirstSignedAt+3600)/86400, 2)
		assertEqual(t, "code in the licences", row.ClaimedAuthority, code)
		assertEqual(t, "needs", namesOf(row.Needs), []string{"CA", "制章系统"})
	}

	assertEqual(t, "code in a PDF", w.rowOf(rows, unnamed).ClaimedAuthority, "")
	assertEqual(t, "code in the certificate", w.rowOf(rows, unnamed).Authority, healthCode)
}

func TestProposalNeedsANationalList(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.province.NationalList = nil
	_, err := new(enrol.Survey).ProposeRows(w.province, enrol.WithoutLog, now())
	assertEqual(t, "error", err, province.ErrNoNationalList)
}

// A certificate without a code is surveyed twice if only some of its samples name the authority.
func TestRepeatedCertificatesGetOneRow(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	renewed := w.ca.Issue(t, w.renewalTemplate())
	w.addLicence(licence{signer: renewed, authority: bureauCode})
	w.addLicence(licence{signer: renewed})
	bare := w.issue(w.ca, "税务局", taxCode)
	w.addSampleCertificate(bare)
	w.writeSample("copy.cer", bare.Certificate.Raw)

	_, rows := w.discover()
	assertEqual(t, "rows", namesOf(rows), []string{"示例局", "税务局", "CA", "制章系统"})
	assertEqual(t, "needs", namesOf(w.rowOf(rows, renewed).Needs), []string{"CA", "制章系统"})
	assertEqual(t, "samples", w.rowOf(rows, renewed).SampleCount, 2)
}

func TestUnrelatedSamplesExtendNoSuccessor(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.listRenewalWithoutPDF(w.renewalTemplate())
	w.changeTerms("bureau", province.AnchorTermsChange{AddTypes: []string{otherType}})
	w.addSampleSignedBy(w.issue(w.ca, "税务局", taxCode))

	_, rows := w.discover()
	assertEqual(t, "rows", namesOf(rows), []string{"税务局", "CA"})
}

// Anybody can add a seal to a genuine file, and that must not get the seal's maker proposed.
func TestSealAddedByAStrangerBringsNoMaker(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	stranger := w.issue(w.ca, "某公司", "")
	maker := w.issue(w.ca, "新系统", "")
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     maker,
		Signers:   [][]byte{stranger.Certificate.Raw},
		CreatedAt: daysFromNow(-1),
		NotBefore: daysFromNow(-1),
		NotAfter:  daysFromNow(1),
	}
	genuine := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: w.bureau, Time: now()}}
	file := pdftest.Seal(t, pdftest.Document(), genuine)
	file = pdftest.Seal(t, file, pdftest.SignatureSpec{
		Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: stranger, Seal: seal.Make(t), Time: now()},
	})
	w.writeSample("a.pdf", file.Data)

	menu := w.newMenu()
	assertEqual(t, "menu", namesOf(menu.Entries), []string{"某公司", "新系统"})
	assertEqual(t, "HasProposal", menu.HasProposal(), false)
}

// The bureau and the tax office share a certificate. A second certificate with its name is listed for the
// bureau alone, and is proposed for the tax office only if it is the sole successor.
func TestListedCertificateRenewsTheRestOfAPlatform(t *testing.T) {
	for name, test := range map[string]struct {
		startDay                  int
		isBare, hasRival, wantRow bool
	}{
		"a successor":             {startDay: -5, wantRow: true},
		"a finance seal":          {startDay: -200},
		"its bare certificate":    {startDay: -200, isBare: true},
		"one of two certificates": {startDay: -5, hasRival: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, noCodeInCertificate)
			w.listIssuer("tax", taxCode, w.bureau)
			template := w.renewalTemplate()
			template.NotBefore = daysFromNow(test.startDay)
			second := w.ca.Issue(t, template)
			w.listIssuer("second", bureauCode, second)
			if test.hasRival {
				template.NotBefore = daysFromNow(-1)
				w.listIssuer("rival", bureauCode, w.ca.Issue(t, template))
			}

			if test.isBare {
				w.addSampleCertificate(second)
			} else {
				w.addSampleSignedBy(second)
			}

			_, rows := w.discover()
			renewsTax := slices.ContainsFunc(rows, func(row *enrol.Row) bool { return row.Renews == "tax" })
			assertEqual(t, "has a row that renews the tax office", renewsTax, test.wantRow)
		})
	}
}
