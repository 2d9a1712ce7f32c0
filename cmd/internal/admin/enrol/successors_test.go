package enrol_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func daysFromNow(days int) trust.Time { return now() + trust.Time(days)*trusttest.Day }

// A renewalWorld lists a CA, a seal maker, and a bureau that has no heartbeat interval. The
// certificates of the seal maker and the bureau expire in 30 days.
type renewalWorld struct {
	*world
	root, ca, maker, bureau ofdtest.Identity
	certifiedCode           string // the credit code in the bureau's certificates, or ""
}

var bureauCode = trusttest.AuthorityCode("310000", 1)

const noCodeInCertificate = ""

func newRenewalWorld(t *testing.T, certifiedCode string) *renewalWorld {
	w := &renewalWorld{world: &world{t: t, samples: t.TempDir()}, certifiedCode: certifiedCode}
	w.province, w.root = copyAdmittedProvince(t)
	w.ca = w.listNewCA()
	template := certs.Template{CommonName: "制章系统", NotBefore: daysFromNow(-300), NotAfter: daysFromNow(30)}
	w.maker = w.ca.Issue(t, template)
	w.listAnchor(province.AnchorSpec{
		Certificate: w.maker.Certificate,
		ID:          "maker",
		Name:        "制章系统",
		Authority:   w.province.Request.Authority,
		AnchorGrant: province.AnchorGrant{Roles: []list.Role{list.RoleSealMaker}, Formats: []string{"OFD"}},
	})

	template.CommonName = "示例局"
	template.OrganizationCode = certifiedCode
	template.CRLAddresses = []string{"http://crl.example/1.crl"}
	w.bureau = w.ca.Issue(t, template)
	w.listIssuer("bureau", bureauCode, w.bureau)
	return w
}

// listNewCA lists a CA with a new key, always under the same name.
func (w *renewalWorld) listNewCA() ofdtest.Identity {
	template := certs.Template{CommonName: "CA", IsCA: true, NotBefore: daysFromNow(-900), NotAfter: daysFromNow(900)}
	ca := w.root.Issue(w.t, template)
	w.listAnchor(w.province.TrustList.CAAnchorSpec(ca.Certificate))
	return ca
}

func (w *renewalWorld) listAnchor(spec province.AnchorSpec) {
	must(w.province.TrustList.ImportAnchor(spec.Certificate.Raw, spec, daysFromNow(-1)))
}

func (w *renewalWorld) listIssuer(id, authority string, signer ofdtest.Identity) {
	w.listAnchor(province.AnchorSpec{
		Certificate: signer.Certificate,
		ID:          id,
		Name:        "Name of " + id,
		Authority:   authority,
		AnchorGrant: province.AnchorGrant{
			Types:        []string{pkitest.DefaultType},
			Formats:      []string{"OFD", "PDF"},
			StatusSigner: list.SignerOperator,
		},
	})
}

// renewalTemplate describes a genuine renewal of the bureau's certificate.
func (w *renewalWorld) renewalTemplate() certs.Template {
	return certs.Template{
		CommonName:       "示例局",
		OrganizationCode: w.certifiedCode,
		NotBefore:        daysFromNow(-5),
		NotAfter:         daysFromNow(400),
		CRLAddresses:     []string{"http://crl.example/2.crl"},
	}
}

func (w *renewalWorld) recertifySameKey(old ofdtest.Identity, template certs.Template) ofdtest.Identity {
	der := must(certs.Issue(rand.Reader, template, old.Key.Public(), w.ca.Certificate, w.ca.Key))
	return ofdtest.Identity{Certificate: must(certs.Parse(der)), Key: old.Key}
}

func (w *renewalWorld) addSampleCertificate(signer ofdtest.Identity) {
	w.writeSample(signer.Certificate.SerialText+".cer", signer.Certificate.Raw)
}

func (w *renewalWorld) addSampleSignedBy(signers ...ofdtest.Identity) {
	file := pdftest.Document()
	for _, signer := range signers {
		file = pdftest.Seal(w.t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: now()}})
	}

	w.writeSample(signers[0].Certificate.SerialText+".pdf", file.Data)
}

func (w *renewalWorld) changeTerms(id string, change province.AnchorTermsChange) {
	if _, _, err := w.province.TrustList.ChangeAnchorTerms(id, change, now()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *renewalWorld) changeStatus(id string, status list.Status) {
	must(w.province.TrustList.ChangeAnchorStatus(id, province.AnchorStatusChange{Status: status}, now()))
}

func (w *renewalWorld) reportCertificate(signer ofdtest.Identity, status statuslog.Status) {
	subject := statuslog.CertificateSubject(signer.Certificate.Issuer(), signer.Certificate.SerialDER)
	w.reports.Certificates = append(w.reports.Certificates, api.SignerReport{Subject: subject, Status: status})
}

// importRows imports the rows that have consent, and returns the new anchors.
func (w *renewalWorld) importRows(rows []*enrol.Row) (anchors []list.Anchor) {
	w.t.Helper()
	_, plan, err := w.importViaSheet(rows)
	if err != nil {
		w.t.Fatal(err)
	}

	for _, result := range plan.Results {
		if result.IsNew {
			anchors = append(anchors, result.Anchor)
		}
	}

	return anchors
}

// summarizeChangesSince returns the headings that `publish` would show.
func (w *renewalWorld) summarizeChangesSince(oldList *list.Document) (headings []string) {
	newList := must(w.province.TrustList.DraftList(now()))
	preview := province.PreviewList(nil, oldList, newList, w.province.NationalList, now())
	for _, section := range preview.Summary {
		headings = append(headings, section.Heading.String())
	}

	return headings
}

func assertEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s = %+v, want %+v", what, got, want)
	}
}

func assertContains(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Errorf("got %q, want it to contain %q", text, want)
	}
}

// Routine renewals of a listed issuer and seal maker are imported by default, once, and on the old
// anchors' terms. With changed terms, the summary no longer calls the certificate a renewal.
func TestSuccessorsInheritAllTerms(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	oldList := must(w.province.TrustList.DraftList(now()))
	want := *w.province.TrustList.Draft.AnchorsOf(bureauCode)[0]
	next := w.ca.Issue(t, w.renewalTemplate())
	w.addSampleSignedBy(next)
	makerTemplate := w.renewalTemplate()
	makerTemplate.CommonName = "制章系统"
	makerTemplate.OrganizationCode = ""
	w.addSampleCertificate(w.recertifySameKey(w.maker, makerTemplate))

	// Neither an orderly replacement nor a loss before the old certificate is an obstacle.
	w.reportCertificate(w.bureau, statuslog.StatusSuperseded)
	w.reports.Authorities = []api.SignerReport{{Authority: bureauCode, Recorded: daysFromNow(-301)}}

	_, rows := w.discover()
	added := w.importRows(rows)
	assertEqual(t, "new anchors", len(added), 2)

	want.ID = province.ProposeAnchorID("bureau", next.Certificate)
	want.Certificate = next.Certificate.Raw
	want.Reason = "renews bureau"
	want.Since = next.Certificate.NotBefore
	want.CRLs = []string{"http://crl.example/2.crl"}
	assertEqual(t, "the bureau's successor", added[0], want)
	assertEqual(t, "the roles of the seal maker's successor", added[1].Roles, []list.Role{list.RoleSealMaker})
	assertEqual(t, "summary", w.summarizeChangesSince(oldList),
		[]string{"Renewals on unchanged terms: 2 (1 with a new key)"})
	assertEqual(t, "new anchors of a second import", len(w.importRows(rows)), 0)

	_, rows = w.discover()
	assertEqual(t, "remarks of a second discovery", remarks(rows[0]), "")
	assertEqual(t, "new anchors after a second discovery", len(w.importRows(rows)), 0)

	w.changeTerms(want.ID, province.AnchorTermsChange{AddTypes: []string{otherType}})
	assertContains(t, w.summarizeChangesSince(oldList)[0], "An additional certificate")
}

// The bureau is in the draft, but has no token. Importing its sample offers a token only until the
// list is signed.
func TestListedCertificateLeftInFolderCreatesNoToken(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.addSampleSignedBy(w.bureau)
	listNewTokens := func() []string {
		_, rows := w.discover()
		_, plan, err := w.importViaSheet(rows)
		return must(w.province.AuthoritiesWithoutToken(must(plan, err)))
	}

	assertEqual(t, "new tokens after an interrupted import", listNewTokens(), []string{bureauCode})

	must(w.province.TrustList.Sign(w.province.ListKeyFile(0), protector, now(), 30))
	assertEqual(t, "new tokens once the list is signed", listNewTokens(), nil)
}

// A program's token needs no second officer. So where a second officer is required, only an authority
// with a heartbeat interval, which has a connector, gets a token.
func TestWhoGetsAToken(t *testing.T) {
	for name, test := range map[string]struct {
		approvalAbove   uint32
		intervalSeconds uint32
		want            []string
	}{
		"one officer, with a connector":  {intervalSeconds: 300, want: []string{bureauCode}},
		"one officer, in the browser":    {want: []string{bureauCode}},
		"two officers, with a connector": {approvalAbove: 10, intervalSeconds: 300, want: []string{bureauCode}},
		"two officers, in the browser":   {approvalAbove: 10, want: []string{}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, noCodeInCertificate)
			w.addSampleSignedBy(w.bureau)
			w.province.TrustList.Draft.ApprovalAbove = test.approvalAbove
			anchors := w.province.TrustList.Draft.Anchors
			i := slices.IndexFunc(anchors, func(a list.Anchor) bool { return a.ID == "bureau" })
			anchors[i].StatusCoverage.Interval = test.intervalSeconds

			_, rows := w.discover()
			_, plan, err := w.importViaSheet(rows)
			assertEqual(t, "new tokens", must(w.province.AuthoritiesToGetToken(must(plan, err))), test.want)
		})
	}
}

// The draft starts with the issuer "bureau", whose certificate is about to expire. Each case adds
// samples that are not a routine renewal. Their row has a remark and needs consent, and the new
// anchor inherits the bureau's name and interval.
func TestDoubtfulRenewalsNeedConsent(t *testing.T) {
	// next is the template of a routine renewal.
	doubtfulRenewals := []struct {
		name, wantRemark string
		prepare          func(w *renewalWorld, next certs.Template)
	}{
		{"finance seal", "within 90 days", func(w *renewalWorld, next certs.Template) {
			next.NotBefore = daysFromNow(-61)
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
		}},
		{"finance seal beside the renewal", "several certificates", func(w *renewalWorld, next certs.Template) {
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"seal for other documents", "the samples include PDF", func(w *renewalWorld, next certs.Template) {
			w.changeTerms("bureau", province.AnchorTermsChange{DropFormats: []string{"PDF"}})
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
		}},
		{"two listed seals", "may renew either", func(w *renewalWorld, next certs.Template) {
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
			next.NotBefore = daysFromNow(-301)
			next.NotAfter = daysFromNow(29)
			w.listIssuer("second", bureauCode, w.ca.Issue(w.t, next))
		}},
		{"retired key", "may renew either", func(w *renewalWorld, next certs.Template) {
			w.addSampleCertificate(w.recertifySameKey(w.bureau, next))
			next.NotBefore = daysFromNow(-100)
			w.listIssuer("second", bureauCode, w.ca.Issue(w.t, next))
		}},
		{"timestamping key", "key usages are different", func(w *renewalWorld, next certs.Template) {
			next.ExtendedKeyUsage = []string{certs.Timestamping, certs.DocumentSigning}
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
		}},
		{"bare certificate with a new key", "has a new key", func(w *renewalWorld, next certs.Template) {
			w.addSampleCertificate(w.ca.Issue(w.t, next))
		}},
		{"signature added by a stranger", "has a new key", func(w *renewalWorld, next certs.Template) {
			w.addSampleSignedBy(w.bureau, w.ca.Issue(w.t, next))
		}},
		{"older certificate", "start and expire later", func(w *renewalWorld, next certs.Template) {
			next.NotBefore = daysFromNow(-400)
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"different CA with the same name", "same CA key", func(w *renewalWorld, next certs.Template) {
			w.ca = w.listNewCA()
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"different subject", "subject name is different", func(w *renewalWorld, next certs.Template) {
			next.CommonName = "示例委员会"
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"withdrawn authority", "suspended or withdrawn", func(w *renewalWorld, next certs.Template) {
			w.changeStatus("bureau", list.Withdrawn)
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"suspended second seal", "suspended or withdrawn", func(w *renewalWorld, next certs.Template) {
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
			next.CommonName = "示例局审批专用章"
			w.listIssuer("second", bureauCode, w.ca.Issue(w.t, next))
			w.changeStatus("second", list.Suspended)
		}},
		{"suspension that has ended", "granted only since", func(w *renewalWorld, next certs.Template) {
			w.changeStatus("bureau", list.Suspended)
			w.changeStatus("bureau", list.Granted)
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"key of a listed seal maker", "already belongs to anchor maker", func(w *renewalWorld, next certs.Template) {
			w.addSampleSignedBy(w.recertifySameKey(w.maker, next))
		}},
		{"lost seal", "reported a seal as lost", func(w *renewalWorld, next certs.Template) {
			w.reports.Authorities = []api.SignerReport{{Authority: bureauCode, Recorded: now()}}
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"revoked old certificate", "as revoked", func(w *renewalWorld, next certs.Template) {
			w.reportCertificate(w.bureau, statuslog.StatusRevoked)
			w.addSampleSignedBy(w.ca.Issue(w.t, next))
		}},
		{"superseded new certificate", "as revoked", func(w *renewalWorld, next certs.Template) {
			signer := w.ca.Issue(w.t, next)
			w.reportCertificate(signer, statuslog.StatusSuperseded)
			w.addSampleSignedBy(signer)
		}},
		{"unreadable log", "could not be read", func(w *renewalWorld, next certs.Template) {
			w.reportsErr = errors.New("no route")
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"intranet copy of the CRL", "http://10.0.0.1/1.crl", func(w *renewalWorld, next certs.Template) {
			w.changeTerms("bureau", province.AnchorTermsChange{AddCRLs: []string{"http://10.0.0.1/1.crl"}})
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"new CRL server", "new.example:80 is new", func(w *renewalWorld, next certs.Template) {
			next.CRLAddresses = []string{"http://new.example/2.crl"}
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
		{"no CRL address", "its renewal has none", func(w *renewalWorld, next certs.Template) {
			next.CRLAddresses = nil
			w.addSampleSignedBy(w.recertifySameKey(w.bureau, next))
		}},
	}

	for _, test := range doubtfulRenewals {
		for _, certifiedCode := range []string{noCodeInCertificate, bureauCode} {
			t.Run(test.name+"/code="+certifiedCode, func(t *testing.T) {
				w := newRenewalWorld(t, certifiedCode)
				test.prepare(w, w.renewalTemplate())
				_, rows := w.discover()
				assertContains(t, remarks(rows[0]), test.wantRemark)
				assertEqual(t, "new anchors by default", len(w.importRows(rows)), 0)

				rows[0].HasConsent = true
				added := w.importRows(rows)
				assertEqual(t, "new anchors with consent", len(added), 1)
				assertEqual(t, "name", added[0].Name, "Name of bureau")
				assertEqual(t, "heartbeat interval", added[0].StatusCoverage.Interval, 0)
			})
		}
	}
}

// The draft starts with the issuer "bureau", whose certificate is about to expire. Neither a
// certificate for its finance seal nor certificates from an untrusted CA are imported as its
// renewal.
func TestStrangersCertificatesAreNotEnrolled(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	template := w.renewalTemplate()
	template.CommonName = "示例局财务专用章"
	w.addSampleCertificate(w.ca.Issue(t, template))

	w.ca = ofdtest.NewRootCA(t, "CA")
	w.addSampleCertificate(w.ca)
	w.addSampleCertificate(w.recertifySameKey(w.bureau, w.renewalTemplate()))
	w.addSampleSignedBy(w.ca.Issue(t, w.renewalTemplate()))

	_, rows := w.discover()
	assertEqual(t, "new anchors", len(w.importRows(rows)), 0)
}

// The listed issuer "bureau" has no heartbeat interval. A second seal of that authority gets the
// same coverage and interval, and these remain the defaults after all its anchors are withdrawn.
func TestNewAnchorKeepsStatusTermsOfItsAuthority(t *testing.T) {
	const withoutStatusKey = false
	w := newRenewalWorld(t, noCodeInCertificate)
	w.changeTerms("bureau", province.AnchorTermsChange{Name: "示例局"})
	template := w.renewalTemplate()
	template.CommonName = "示例局审批专用章"
	w.addSampleSignedBy(w.ca.Issue(t, template))

	_, rows := w.discover()
	rows[0].HasConsent = true
	rows[0].Authority = bureauCode
	added := w.importRows(rows)[0]
	assertEqual(t, "coverage from a spreadsheet", added.StatusCoverage.Kind, list.CoverageLog)
	assertEqual(t, "interval from a spreadsheet", added.StatusCoverage.Interval, 0)

	w.changeStatus("bureau", list.Withdrawn)
	w.changeStatus(added.ID, list.Withdrawn)
	var grant province.AnchorGrant
	w.province.TrustList.SetGrantDefaults(&grant, bureauCode, withoutStatusKey, nil)
	assertEqual(t, "default interval", grant.HeartbeatInterval, 0)
}

// "bureau" and two more anchors share one certificate. Consent to one row renews both granted
// anchors, each on its own terms, but not the withdrawn one.
func TestPlatformIsRenewedWithOneDecision(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.listIssuer("closed-network", trusttest.AuthorityCode("310000", 2), w.bureau)
	w.changeTerms("closed-network", province.AnchorTermsChange{
		DropCRLs:          w.bureau.Certificate.CRLAddresses(),
		HeartbeatInterval: new(uint32(3600)),
	})
	w.listIssuer("dissolved", trusttest.AuthorityCode("310000", 3), w.bureau)
	w.changeStatus("dissolved", list.Withdrawn)
	w.addSampleCertificate(w.ca.Issue(t, w.renewalTemplate()))

	_, rows := w.discover()
	assertContains(t, remarks(rows[0]), "renews 2 anchors")
	assertContains(t, remarks(rows[1]), "dissolved was suspended or withdrawn")

	rows[0].HasConsent = true
	var got []string
	for _, a := range w.importRows(rows) {
		got = append(got, fmt.Sprint(a.Name, " ", a.StatusCoverage.Interval, a.CRLs))
	}

	assertEqual(t, "new anchors", got,
		[]string{"Name of bureau 0 [http://crl.example/2.crl]", "Name of closed-network 3600 []"})
	assertEqual(t, "new anchors of a second import", len(w.importRows(rows)), 0)
}

// A row that renews the listed issuer "bureau" is refused if its terms were edited, or if the
// anchor was withdrawn after discovery.
func TestImportChecksRenewalsAgain(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.addSampleCertificate(w.recertifySameKey(w.bureau, w.renewalTemplate()))
	_, rows := w.discover()
	row := rows[slices.IndexFunc(rows, func(r *enrol.Row) bool { return r.Renews == "bureau" })]

	row.Formats = []string{"PDF"}
	_, _, err := w.importViaSheet(rows)
	assertContains(t, fmt.Sprint(err), "the terms in the row differ")

	row.Formats = nil
	w.changeStatus("bureau", list.Withdrawn)
	_, _, err = w.importViaSheet(rows)
	assertContains(t, fmt.Sprint(err), "the anchor is withdrawn")
}

// Two anchors share a certificate, and one of them, "bureau", was suspended for a while. Only the
// other is renewed by default. The bureau's renewal needs consent, and starts when the suspension
// ended.
func TestRenewalDoesNotUndoPastSuspension(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.listIssuer("same-platform", trusttest.AuthorityCode("310000", 2), w.bureau)
	w.changeStatus("bureau", list.Suspended)
	w.changeStatus("bureau", list.Granted)
	grantedAgainAt := w.province.TrustList.Draft.AnchorsOf(bureauCode)[0].Since
	w.addSampleCertificate(w.recertifySameKey(w.bureau, w.renewalTemplate()))

	_, rows := w.discover()
	assertEqual(t, "new anchors by default", len(w.importRows(rows)), 1)

	rows[0].HasConsent = true
	assertEqual(t, "start of the bureau's renewal", w.importRows(rows)[0].Since, grantedAgainAt)
}

// If the new certificate's validity covers a past suspension, the summary shows it as an additional
// certificate instead of a routine renewal.
func TestRenewalOverPastSuspensionIsNotRoutine(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.changeStatus("bureau", list.Suspended)
	w.changeStatus("bureau", list.Granted)
	oldList := must(w.province.TrustList.DraftList(now()))

	next := w.recertifySameKey(w.bureau, w.renewalTemplate())
	must(w.province.TrustList.RenewAnchor("bureau", next.Certificate.Raw, withoutForce, now()))
	assertContains(t, w.summarizeChangesSince(oldList)[0], "An additional certificate")
}

// listRenewalWithoutPDF restricts the bureau to OFD, and then lists a renewal with a new key.
func (w *renewalWorld) listRenewalWithoutPDF(template certs.Template) ofdtest.Identity {
	w.changeTerms("bureau", province.AnchorTermsChange{Name: "示例局", DropFormats: []string{"PDF"}})
	next := w.ca.Issue(w.t, template)
	must(w.province.TrustList.RenewAnchor("bureau", next.Certificate.Raw, withoutForce, now()))
	return next
}

func TestListedSuccessorGainsGrantsWithOldAnchor(t *testing.T) {
	for name, test := range map[string]struct {
		startDay    int
		isRevoked   bool
		isRecorded  bool
		wantFormats []string
	}{
		"renewal":                {startDay: -5, wantFormats: []string{"OFD", "PDF"}},
		"revoked renewal":        {startDay: -5, isRevoked: true, wantFormats: []string{"OFD"}},
		"recorded early renewal": {startDay: -100, isRecorded: true, wantFormats: []string{"OFD", "PDF"}},
		"second seal":            {startDay: -100, wantFormats: []string{"OFD"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRenewalWorld(t, bureauCode)
			template := w.renewalTemplate()
			template.NotBefore = daysFromNow(test.startDay)
			next := w.listRenewalWithoutPDF(template)
			if !test.isRecorded { // a list need not record a renewal
				w.province.TrustList.Draft.AnchorsOf(bureauCode)[1].Reason = ""
			}

			if test.isRevoked {
				w.reportCertificate(next, statuslog.StatusRevoked)
			}

			w.addSampleSignedBy(w.bureau)
			_, rows := w.discover()
			w.importRows(rows)

			anchors := w.province.TrustList.Draft.AnchorsOf(bureauCode)
			assertEqual(t, "formats of the old anchor", anchors[0].Formats, []string{"OFD", "PDF"})
			assertEqual(t, "formats of the new anchor", anchors[1].Formats, test.wantFormats)
		})
	}
}

// A difference that is already in the draft may be intended, so its row needs a decision.
func TestListedSuccessorCatchesUpWithConsent(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	w.addSampleCertificate(w.listRenewalWithoutPDF(w.renewalTemplate()))
	w.changeTerms("bureau", province.AnchorTermsChange{AddTypes: []string{otherType}})

	_, rows := w.discover()
	assertContains(t, remarks(rows[0]), "anchor bureau already has "+otherType)
	assertEqual(t, "consent", rows[0].HasConsent, false)

	rows[0].HasConsent = true
	w.importRows(rows)
	anchors := w.province.TrustList.Draft.AnchorsOf(bureauCode)
	assertEqual(t, "types of the successor", anchors[1].CredentialTypes, anchors[0].CredentialTypes)

	_, rows = w.discover()
	assertEqual(t, "remarks of a second discovery", remarks(rows[0]), "")
}

func TestANamesakeIsNotProposed(t *testing.T) {
	w := newRenewalWorld(t, noCodeInCertificate)
	w.addSampleSignedBy(w.ca.Issue(t, w.renewalTemplate()))
	_, rows := w.discover()
	assertEqual(t, "consent", rows[0].HasConsent, false)
	assertContains(t, remarks(rows[0]), "namesake")
}

func TestACertificateWithAnIdentityNumberIsNotEnrolled(t *testing.T) {
	w := newRenewalWorld(t, bureauCode)
	template := w.renewalTemplate()
	template.CommonName = "041@011010519491231002X@张三@00000001"
	for _, role := range []list.Role{list.RoleIssuer, list.RoleSealMaker, list.RoleTimestamp} {
		spec := province.AnchorSpec{ID: "employee", Name: "示例局", Authority: bureauCode}
		spec.Certificate = w.ca.Issue(t, template).Certificate
		spec.Roles = []list.Role{role}
		spec.Formats = []string{"PDF"}
		spec.StatusSigner = list.SignerOperator
		spec.Force = true
		_, err := w.province.TrustList.ImportAnchor(spec.Certificate.Raw, spec, now())
		if !errors.Is(err, review.ErrIdentityNumber) {
			t.Errorf("ImportAnchor(%s) = %v, want ErrIdentityNumber", role, err)
		}
	}
}
