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

// Discovery proposes consent only once it has the CA's certificate. The import lists the signers
// with default terms, and a second import adds only a new type. The samples start with the CA's
// certificate and a genuine licence from each of two authorities.
func TestDiscoverAndImportTwice(t *testing.T) {
	w := newWorld(t)
	first := w.Authorities[0]
	second := w.Authorities[1]
	expired := w.Issue(pkitest.Profile{Name: first.Name, Code: first.Code, NotAfter: time.Now().AddDate(0, -6, 0)})
	w.writeLicence("old", pkitest.Licence{Signer: expired})
	os.Remove(filepath.Join(w.samples, "ca.cer"))
	_, rows := w.discover()
	if slices.ContainsFunc(rows, func(r *enrol.Row) bool {
		return r.HasConsent || !strings.Contains(remarks(r), w.CA.Name)
	}) {
		t.Error("without the CA a row has consent, or does not name the CA")
	}

	toPKCS7 := exec.Command("openssl", "crl2pkcs7", "-nocrl", "-outform", "DER",
		"-certfile", w.Root.CertificateFile, "-certfile", w.CA.CertificateFile)
	w.writeSample("chain.p7b", must(toPKCS7.Output()))

	_, rows = w.discover()
	sheet := enrol.EncodeSheet(rows, i18n.EN)
	if bytes.Contains(sheet, []byte(pkitest.HolderName)) {
		t.Error("the spreadsheet has a holder's name")
	}

	if bytes.Contains(sheet, []byte("1.2.156.3005")) {
		t.Error("the spreadsheet has a licence identifier")
	}

	_, plan, err := w.importViaSheet(rows)
	if err != nil || len(w.province.TrustList.Draft.Anchors) != 5 {
		t.Fatalf("import = %d anchors, %v, want the CA, the maker and three signers",
			len(w.province.TrustList.Draft.Anchors), err)
	}

	listed := must(w.province.TrustList.AnchorSummaries(now()))
	a := listed[slices.IndexFunc(listed, func(a province.AnchorSummary) bool { return a.Authority == second.Code })]
	if a.Since != second.Certificate.NotBefore {
		t.Errorf("anchor: Since = %v, want %v", a.Since, second.Certificate.NotBefore)
	}

	if a.Signer != list.SignerOperator {
		t.Errorf("anchor: Signer = %v, want %v", a.Signer, list.SignerOperator)
	}

	if a.Coverage.Interval != province.DefaultHeartbeatInterval {
		t.Errorf("anchor: Coverage.Interval = %v, want %v", a.Coverage.Interval, province.DefaultHeartbeatInterval)
	}

	if !slices.Equal(a.CRLs, []string{w.DistributionPoint(1)}) {
		t.Errorf("anchor: CRLs = %v, want %v", a.CRLs, []string{w.DistributionPoint(1)})
	}

	if !slices.Equal(a.Types, []string{pkitest.DefaultType}) {
		t.Errorf("anchor: Types = %v, want %v", a.Types, []string{pkitest.DefaultType})
	}

	if a.Name != second.Name {
		t.Errorf("anchor: Name = %v, want %v", a.Name, second.Name)
	}

	if a.Stage != province.StageNew {
		t.Errorf("anchor: Stage = %v, want %v", a.Stage, province.StageNew)
	}

	if slices.ContainsFunc(listed, func(a province.AnchorSummary) bool { return a.NeedsRenewal || a.Problem != "" }) {
		t.Errorf("anchors = %+v, want no problem, and no renewal of a certificate that expired long ago", listed)
	}

	// An officer's token does not replace that of the authority's programs.
	must(access.AddPrincipal(w.province.AccessFilePath(), access.Principal{Name: "officer", Authority: first.Code}))

	// A crash left a file whose token never counted.
	dir := t.TempDir()
	file := filepath.Join(dir, first.Code+".profile")
	err = cmp.Or(
		os.WriteFile(file, []byte("ht_left"), 0o644),
		w.province.CreateAuthorityProfiles(dir, "", must(w.province.AuthoritiesWithoutToken(plan)), func(int) {}),
	)
	if err != nil {
		t.Fatal(err)
	}

	principal, err := must(access.OpenTokens(w.province.AccessFilePath())).Principal(must(profile.Read(file)).Token)
	mode := must(os.Stat(file)).Mode()
	files := len(must(os.ReadDir(dir)))
	if err != nil {
		t.Fatalf("profile: %v", err)
	}

	if principal.Authority != first.Code {
		t.Errorf("profile: Authority = %v, want %v", principal.Authority, first.Code)
	}

	if mode != 0o600 {
		t.Errorf("profile: mode = %v, want 0600", mode)
	}

	if files != 2 {
		t.Errorf("profile: files = %v, want 2", files)
	}

	w.writeLicence("new type", pkitest.Licence{Signer: second, Type: otherType})
	_, rows = w.discover()
	_, plan, err = w.importViaSheet(rows)
	var gains []string
	for i, r := range plan.Results {
		gains = append(gains, r.AddedGrants...)
		if r.IsNew {
			t.Errorf("second import of %s: IsNew = true, want false", r.Anchor.ID)
		}

		if len(r.Warnings) > 0 {
			t.Errorf("second import of %s: Warnings = %v, want none", r.Anchor.ID, r.Warnings)
		}

		if !rows[i].IsListed {
			t.Errorf("second import of %s: rows[i].IsListed = false, want true", r.Anchor.ID)
		}
	}

	withoutToken := must(w.province.AuthoritiesWithoutToken(plan))
	if err != nil {
		t.Fatalf("second import: %v", err)
	}

	if len(plan.Results) != 5 {
		t.Errorf("second import: len(plan.Results) = %v, want 5", len(plan.Results))
	}

	if !slices.Equal(gains, []string{otherType}) {
		t.Errorf("second import: gains = %v, want %v", gains, []string{otherType})
	}

	if withoutToken != nil {
		t.Errorf("second import: authorities without a token = %v, want none", withoutToken)
	}
}

// Forged samples get no consent and add no type to a genuine authority, and a sheet that consents
// to all of them is refused. The samples start with the CA's certificate and a genuine licence from
// each of two authorities.
func TestForgeriesEnrolNobody(t *testing.T) {
	w := newWorld(t)
	victim := w.Authorities[0]
	fakeCA := pkitest.New(t, t.TempDir(), pkitest.Options{AuthorityCount: 1}) // the same names and codes
	w.writeSample("fake.pem",
		slices.Concat(must(os.ReadFile(fakeCA.CA.CertificateFile)), must(os.ReadFile(fakeCA.Root.CertificateFile))))
	fake := fakeCA.Authorities[0]
	company := w.Issue(pkitest.Profile{Name: victim.Name + " " + victim.Code, Code: w.CreditCode("91", 0)})
	person := w.Issue(pkitest.Profile{Name: victim.Name})
	named := w.Issue(pkitest.Profile{Name: victim.Code + victim.Name})
	stamper := w.Issue(pkitest.Profile{Name: "时间戳", Extensions: []string{"extendedKeyUsage=critical,timeStamping"}})
	plainStamper := w.Issue(pkitest.Profile{Name: "无用途的时间戳"})
	ownMaker := w.Issue(pkitest.Profile{Name: "伪造者的制章系统", NotAfter: time.Now().AddDate(0, -18, 0)})
	w.writeLicence("1", pkitest.Licence{Signer: fake})
	w.writeLicence("2",
		pkitest.Licence{Signer: company, Authority: victim.Code, SealMaker: ownMaker, Timestamper: stamper})
	w.writeLicence("3", pkitest.Licence{Signer: company, Timestamper: plainStamper})
	w.writeLicence("4", pkitest.Licence{Signer: person, Authority: victim.Code})
	w.writeLicence("5", pkitest.Licence{Signer: named, Authority: victim.Code})
	w.writeLicence("6", pkitest.Licence{Signer: w.Authorities[1], Authority: victim.Code, Type: otherType})

	// Each of these would add a type to the victim's row.
	genuine := w.Seal(pkitest.Licence{Signer: victim})
	wanted := w.Seal(pkitest.Licence{Signer: victim, Type: otherType})
	altered := genuine.WithFile("OFD.xml", wanted.Data("OFD.xml"))
	byCompany := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: company.Identity}}
	impostor := *victim
	impostor.Key = company.Key
	w.writeSample("altered.ofd", altered.Zip(t))
	w.writeSample("altered and signed again.ofd", altered.Sign(t, byCompany).Zip(t))
	w.writeSample("uncovered.ofd", ofdtest.Document("证照类型代码", otherType).Sign(t, ofdtest.SignOptions{
		Value:       ofdtest.Value{Form: ofdtest.FormMessage, Signer: victim.Identity, Time: now()},
		ShouldCover: func(name string) bool { return name != "OFD.xml" },
	}).Zip(t))
	w.writeLicence("another key", pkitest.Licence{Signer: &impostor, Type: otherType})
	w.writeLicence("too early",
		pkitest.Licence{Signer: victim, Type: otherType, SealedAt: time.Now().AddDate(-3, 0, 0)})

	survey, rows := w.discover()
	if survey.LicenceCount != 8 {
		t.Errorf("%d licences count, want 8", survey.LicenceCount)
	}

	for _, c := range []struct {
		party            *pkitest.Party
		code, wantRemark string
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
		r := w.findRowOfAuthority(rows, c.party, c.code)
		if r.HasConsent {
			t.Errorf("row of %s: HasConsent = true, want false", c.party.Name)
		}

		if !strings.Contains(remarks(r), c.wantRemark) {
			t.Errorf("row of %s: remarks(r) = %q, want it to contain %q", c.party.Name, remarks(r), c.wantRemark)
		}
	}

	_, _, err := w.importViaSheet(rows)
	if err != nil {
		t.Fatalf("import: %v", err)
	}

	if len(w.province.TrustList.Draft.Anchors) != 4 {
		t.Fatalf("import: %d anchors, want the four genuine ones", len(w.province.TrustList.Draft.Anchors))
	}

	issuesForgedType := func(a list.Anchor) bool { return a.IssuesType(otherType) }
	if slices.ContainsFunc(w.province.TrustList.Draft.Anchors, issuesForgedType) {
		t.Fatalf("import: an anchor may issue the forged type %s", otherType)
	}

	for _, r := range rows { // a careless person
		r.HasConsent = true
	}

	read, _, err := w.importViaSheet(rows)
	if err == nil || len(w.province.TrustList.Draft.Anchors) != 4 {
		t.Errorf("import of every row = %v with %d anchors, want an error and no change",
			err, len(w.province.TrustList.Draft.Anchors))
	}

	for _, r := range []*enrol.Row{
		w.findRow(read, fake),
		w.findRow(read, fakeCA.Root),
		w.findRowOfAuthority(read, company, victim.Code),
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
	survey := must(enrol.SurveyFiles(t.Context(), []string{dir}, nil, ignoreProgress))
	p := newAdmittedProvince(t, ofdtest.NewRootCA(t, "root").Certificate)
	rows := must(survey.ProposeRows(p, enrol.WithoutLog, now()))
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
		enrol.SurveyFiles(t.Context(), []string{filepath.Join(dir, "tampered-invoice.ofd")}, nil, ignoreProgress),
	)
	if tampered.LicenceCount != 0 {
		t.Error("the tampered invoice counts")
	}
}

// A PDF has two signatures. Discovery proposes a row for each signer, but marks the later one as a
// second key and does not select it for import.
func TestDiscoverFindsEachKeyOfAFile(t *testing.T) {
	w := newWorld(t)
	first := w.Issue(pkitest.Profile{Name: "示例大学", Code: w.Authorities[0].Code})
	second := w.Issue(pkitest.Profile{Name: "Example University_2"})
	file := pdftest.Document()
	for _, by := range []ofdtest.Identity{first.Identity, second.Identity} {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: by, Time: now()}})
	}

	w.writeSample("transcript.pdf", file.Data)
	_, rows := w.discover()
	a := w.findRow(rows, first)
	b := w.findRow(rows, second)
	if !a.IssuesOnlyBareFiles() || !b.IssuesOnlyBareFiles() {
		t.Errorf("rows = %+v and %+v, want two signers of files", a, b)
	}

	if b.HasConsent {
		t.Error("the second signer has consent")
	}

	if !strings.Contains(remarks(b), "second key") {
		t.Errorf("remarks on the second signer = %q, want it marked as a second key", remarks(b))
	}

	if strings.Contains(remarks(a), "second key") {
		t.Errorf("remarks on the first signer = %q, want no mention of a second key", remarks(a))
	}
}

// The signer of a PDF gets a row without consent or types, which can be imported with consent. A
// rewritten and an altered copy are skipped.
func TestDiscoverPDF(t *testing.T) {
	w := newWorld(t)
	office := w.Issue(pkitest.Profile{Name: "示例登记中心", Code: w.Authorities[0].Code})
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
		Value: ofdtest.Value{Signer: office.Identity, Time: now()},
	}).Data
	w.writeSample("issued.pdf", file)
	w.writeSample("saved.pdf", pdftest.SimulateResave(file))
	w.writeSample("altered.pdf", pdftest.AlterPageText(file))
	s, rows := w.discover()
	r := w.findRow(rows, office)
	if r.HasConsent {
		t.Fatal("HasConsent = true, want false")
	}

	if r.SampleCount != 1 {
		t.Fatalf("SampleCount = %v, want 1", r.SampleCount)
	}

	if !r.IssuesOnlyBareFiles() {
		t.Fatal("IssuesOnlyBareFiles() = false, want true")
	}

	if len(r.Types) > 0 {
		t.Fatalf("Types = %v, want none", r.Types)
	}

	if len(r.Remarks) != 1 {
		t.Fatalf("len(Remarks) = %v, want 1", len(r.Remarks))
	}

	if len(s.SkipGroups) != 2 {
		t.Fatalf("len(SkipGroups) = %v, want 2", len(s.SkipGroups))
	}

	if r.HeartbeatInterval == 0 {
		t.Error("the row has no heartbeat interval, so the authority's connector would refuse to start")
	}

	r.HasConsent = true
	_, _, err := w.importViaSheet(rows)
	allowsPDF := func(a list.Anchor) bool { return a.AllowsFormat("PDF") }
	if err != nil || !slices.ContainsFunc(w.province.TrustList.Draft.Anchors, allowsPDF) {
		t.Errorf("import = %v, want an anchor for PDF", err)
	}
}
