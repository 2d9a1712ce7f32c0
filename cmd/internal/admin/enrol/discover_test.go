//go:build integration

package enrol_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

const otherType = "11100000000013127D001"

func TestDiscoverAndImportTwice(t *testing.T) {
	w := newWorld(t)
	first := w.Authorities[0]
	second := w.Authorities[1]
	expired := w.Issue(pkitest.Profile{Name: first.Name, Code: first.Code, NotAfter: time.Now().AddDate(0, -6, 0)})
	w.seal("old", pkitest.Licence{Signer: expired})
	os.Remove(filepath.Join(w.samples, "ca.cer"))
	_, rows := w.discover()
	if slices.ContainsFunc(rows, func(r *enrol.Row) bool {
		return r.HasConsent || !strings.Contains(remarks(r), w.CA.Name)
	}) {
		t.Error("without the CA a row has consent, or does not name the CA")
	}

	w.put(
		"chain.p7b",
		must(
			exec.Command(
				"openssl",
				"crl2pkcs7",
				"-nocrl",
				"-certfile",
				w.Root.CertificateFile,
				"-certfile",
				w.CA.CertificateFile,
				"-outform",
				"DER",
			).Output(),
		),
	)

	_, rows = w.discover()
	sheet := enrol.EncodeSheet(rows, i18n.EN)
	if bytes.Contains(sheet, []byte(pkitest.HolderName)) || bytes.Contains(sheet, []byte("1.2.156.3005")) {
		t.Error("the spreadsheet has a holder's name or an identifier")
	}

	_, plan, err := w.load(rows)
	if err != nil || len(w.p.TrustList.Draft.Anchors) != 5 {
		t.Fatalf("import = %d anchors, %v, want the CA, the maker and three signers",
			len(w.p.TrustList.Draft.Anchors), err)
	}

	listed := must(w.p.TrustList.AnchorSummaries(now()))
	a := listed[slices.IndexFunc(listed, func(a province.AnchorSummary) bool { return a.Authority == second.Code })]
	if a.Since != second.Certificate.NotBefore ||
		a.Signer != list.SignerOperator ||
		a.Coverage.Interval != province.DefaultHeartbeatInterval ||
		!slices.Equal(a.CRLs, []string{w.DistributionPoint(1)}) ||
		!slices.Equal(a.Types, []string{pkitest.DefaultType}) ||
		a.Name != second.Name ||
		a.Stage != province.StageNew {
		t.Errorf("anchor = %+v, want the terms that its certificate and licence imply", a)
	}

	if slices.ContainsFunc(listed, func(a province.AnchorSummary) bool { return a.NeedsRenewal || a.Problem != "" }) {
		t.Errorf("anchors = %+v, want no problem, and no renewal of a certificate that expired long ago", listed)
	}

	// An officer's token does not replace that of the authority's programs.
	must(access.AddPrincipal(w.p.AccessFilePath(), access.Principal{Name: "officer", Authority: first.Code}))

	// A crash left a file whose token never counted.
	dir := t.TempDir()
	file := filepath.Join(dir, first.Code+".profile")
	err = cmp.Or(
		os.WriteFile(file, []byte("ht_left"), 0o644),
		w.p.CreateAuthorityProfiles(dir, must(w.p.AuthoritiesWithoutToken(plan)), func(int) {}),
	)
	if err != nil {
		t.Fatal(err)
	}

	who, err := must(access.OpenTokens(w.p.AccessFilePath())).Principal(must(profile.Read(file)).Token)
	mode := must(os.Stat(file)).Mode()
	files := len(must(os.ReadDir(dir)))
	if err != nil || who.Authority != first.Code || mode != 0o600 || files != 2 {
		t.Errorf("token = %+v, %v, mode %v, one of %d files, want the authority's, 0600, one of 2",
			who, err, mode, files)
	}

	w.seal("new type", pkitest.Licence{Signer: second, Type: otherType})
	_, rows = w.discover()
	_, plan, err = w.load(rows)
	var gains []string
	for i, r := range plan.Results {
		gains = append(gains, r.AddedGrants...)
		if r.IsNew || len(r.Warnings) > 0 || !rows[i].IsListed {
			t.Errorf("second import of %s: new %v, warnings %v, want a listed anchor", r.Anchor.ID, r.IsNew, r.Warnings)
		}
	}

	lacking := must(w.p.AuthoritiesWithoutToken(plan))
	if err != nil || len(plan.Results) != 5 || !slices.Equal(gains, []string{otherType}) || lacking != nil {
		t.Errorf("second import = %v, gains %v, tokens for %v, want only the new type", err, gains, lacking)
	}
}

func TestForgeriesEnrolNobody(t *testing.T) {
	w := newWorld(t)
	victim := w.Authorities[0]
	fakeCA := pkitest.New(t, t.TempDir(), pkitest.Options{AuthorityCount: 1}) // the same names and codes
	w.put("fake.pem",
		slices.Concat(must(os.ReadFile(fakeCA.CA.CertificateFile)), must(os.ReadFile(fakeCA.Root.CertificateFile))))
	fake := fakeCA.Authorities[0]
	company := w.Issue(pkitest.Profile{Name: victim.Name + " " + victim.Code, Code: w.CreditCode("91", 0)})
	person := w.Issue(pkitest.Profile{Name: victim.Name})
	named := w.Issue(pkitest.Profile{Name: victim.Code + victim.Name})
	stamper := w.Issue(pkitest.Profile{Name: "时间戳", Extensions: []string{"extendedKeyUsage=critical,timeStamping"}})
	plainStamper := w.Issue(pkitest.Profile{Name: "无用途的时间戳"})
	ownMaker := w.Issue(pkitest.Profile{Name: "伪造者的制章系统", NotAfter: time.Now().AddDate(0, -18, 0)})
	w.seal("1", pkitest.Licence{Signer: fake})
	w.seal("2", pkitest.Licence{Signer: company, Authority: victim.Code, SealMaker: ownMaker, Timestamper: stamper})
	w.seal("3", pkitest.Licence{Signer: company, Timestamper: plainStamper})
	w.seal("4", pkitest.Licence{Signer: person, Authority: victim.Code})
	w.seal("5", pkitest.Licence{Signer: named, Authority: victim.Code})
	w.seal("6", pkitest.Licence{Signer: w.Authorities[1], Authority: victim.Code, Type: otherType})

	// Each of these would add a type to the victim's row.
	genuine := w.Seal(pkitest.Licence{Signer: victim})
	wanted := w.Seal(pkitest.Licence{Signer: victim, Type: otherType})
	altered := genuine.WithFile("OFD.xml", wanted.Data("OFD.xml"))
	byCompany := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: company.Identity}}
	impostor := *victim
	impostor.Key = company.Key
	w.put("altered.ofd", altered.Zip(t))
	w.put("altered and signed again.ofd", altered.Sign(t, byCompany).Zip(t))
	w.put("uncovered.ofd", ofdtest.Document("证照类型代码", otherType).Sign(t, ofdtest.SignOptions{
		Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: victim.Identity, Time: now()},
		ShouldCover: func(name string) bool { return name != "OFD.xml" },
	}).Zip(t))
	w.seal("another key", pkitest.Licence{Signer: &impostor, Type: otherType})
	w.seal("too early", pkitest.Licence{Signer: victim, Type: otherType, SealedAt: time.Now().AddDate(-3, 0, 0)})

	survey, rows := w.discover()
	if survey.LicenceCount != 8 {
		t.Errorf("%d licences count, want 8", survey.LicenceCount)
	}

	for _, c := range []struct {
		party      *pkitest.Party
		code, says string
	}{
		{fake, "", "no chain"},
		{fakeCA.CA, "", "no chain"},
		{fakeCA.Root, "", "no chain"},
		{company, victim.Code, "names the authority " + company.Code},
		{company, company.Code, "not the code of a state organ"},
		{person, "", "has no authority code"},
		{named, "", "only in the certificate's name"},
		{w.Authorities[1], victim.Code, "names the authority"},
		{ownMaker, "", "no signer with consent"},
		{ownMaker, "", "after its certificate had expired"},
		{stamper, "", "anybody can add"},
		{plainStamper, "", "anybody can add"},
	} {
		if r := w.rowOf(rows, c.party, c.code); r.HasConsent || !strings.Contains(remarks(r), c.says) {
			t.Errorf("row of %s: consent %v, remarks %q, want none and %q",
				c.party.Name, r.HasConsent, remarks(r), c.says)
		}
	}

	_, _, err := w.load(rows)
	if err != nil || len(w.p.TrustList.Draft.Anchors) != 4 ||
		slices.ContainsFunc(w.p.TrustList.Draft.Anchors, func(a list.Anchor) bool { return a.IssuesType(otherType) }) {
		t.Fatalf("import = %d anchors, %v, want the four genuine ones without the other type",
			len(w.p.TrustList.Draft.Anchors), err)
	}

	for _, r := range rows { // a careless person
		r.HasConsent = true
	}

	read, _, err := w.load(rows)
	if err == nil || len(w.p.TrustList.Draft.Anchors) != 4 {
		t.Errorf("import of every row = %v with %d anchors, want an error and no change",
			err, len(w.p.TrustList.Draft.Anchors))
	}

	for _, r := range []*enrol.Row{
		w.rowOf(read, fake, ""),
		w.rowOf(read, fakeCA.Root, ""),
		w.rowOf(read, company, victim.Code),
	} {
		if r.Err == nil {
			t.Errorf("row %d of %s has no fault", r.Number, r.Name)
		}
	}
}

// The real files chain to no national root. Their certificates are found, and the tampered invoice
// contributes nothing.
func TestConformanceDiscover(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "ofd")
	survey := must(enrol.SurveyFiles(t.Context(), []string{dir}, ignoreProgress))
	rows := must(survey.ProposeRows(admitted(t, ofdtest.NewRootCA(t, "root").Certificate), enrol.WithoutLog, now()))
	tax := must(
		certs.ParseFile(must(os.ReadFile(filepath.Join(dir, "certs", "taxtest-ca2-signer-030000003265.pem")))),
	)[0]
	if !slices.ContainsFunc(rows, func(r *enrol.Row) bool {
		return r.Certificate.Digest() == tax.Digest() && len(r.CRLAddresses) > 0
	}) {
		t.Error("no row for the tax office's signer with its CRL address")
	}

	if slices.ContainsFunc(rows, func(r *enrol.Row) bool { return r.HasConsent || r.ChainsToRoot }) {
		t.Error("a row has consent or a chain")
	}

	remarks := fmt.Sprint(rows[0].Remarks)
	if strings.Contains(remarks, "forg") || !strings.Contains(remarks, "national root add") {
		t.Errorf("the remarks are %s, want the remedy and no accusation", remarks)
	}

	tampered := must(
		enrol.SurveyFiles(t.Context(), []string{filepath.Join(dir, "tampered-invoice.ofd")}, ignoreProgress),
	)
	if tampered.LicenceCount != 0 {
		t.Error("the tampered invoice counts")
	}
}

func TestDiscoverFindsEachKeyOfAFile(t *testing.T) {
	w := newWorld(t)
	first := w.Issue(pkitest.Profile{Name: "示例大学", Code: w.Authorities[0].Code})
	second := w.Issue(pkitest.Profile{Name: "Example University_2"})
	file := pdftest.Document()
	for _, by := range []ofdtest.Identity{first.Identity, second.Identity} {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: by, Time: now()}})
	}

	w.put("transcript.pdf", file.Data)
	_, rows := w.discover()
	a := w.rowOf(rows, first, "")
	b := w.rowOf(rows, second, "")
	if !a.IssuesOnlyBareFiles() || !b.IssuesOnlyBareFiles() {
		t.Errorf("rows = %+v and %+v, want two signers of files", a, b)
	}

	if b.HasConsent || !strings.Contains(remarks(b), "second key") || strings.Contains(remarks(a), "second key") {
		t.Errorf("rows = %+v and %+v, want only the second marked as an additional signer, without consent", a, b)
	}
}

func TestDiscoverPDF(t *testing.T) {
	w := newWorld(t)
	office := w.Issue(pkitest.Profile{Name: "示例登记中心", Code: w.Authorities[0].Code})
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
		Value: ofdtest.Value{Signer: office.Identity, Time: now()},
	}).Data
	w.put("issued.pdf", file)
	w.put("saved.pdf", pdftest.Rewrite(file))
	w.put("altered.pdf", pdftest.Alter(file))
	s, rows := w.discover()
	r := w.rowOf(rows, office, "")
	if r.HasConsent ||
		r.SampleCount != 1 ||
		!r.IssuesOnlyBareFiles() ||
		len(r.Types) > 0 ||
		len(r.Remarks) != 1 ||
		len(s.SkipGroups) != 2 {
		t.Fatalf("row = %+v, %d reasons to skip, want one sample, no type, and one remark in place of consent",
			r, len(s.SkipGroups))
	}

	if r.HeartbeatInterval == 0 {
		t.Error("the row has no heartbeat interval, so the authority's connector would refuse to start")
	}

	r.HasConsent = true
	_, _, err := w.load(rows)
	if err != nil ||
		!slices.ContainsFunc(w.p.TrustList.Draft.Anchors, func(a list.Anchor) bool { return a.AllowsFormat("PDF") }) {
		t.Errorf("import = %v, want an anchor for PDF", err)
	}
}
