package verdict_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func tenantCode(i int) string {
	return string(must(identifier.MakeUSCC("11", "310000", fmt.Sprint(80_000_000+i))))
}

// newPlatformWorld returns a world in which the police's certificate is listed for n authorities: the
// police, and the tenants from 1 to n-1.
func newPlatformWorld(t testing.TB, n int) *world {
	w := newWorld(t)
	w.allowPDFs()
	w.policeAnchor().Formats = []string{ofd.Format, pdf.Format}
	for i := 1; i < n; i++ {
		listPoliceCertAgain(w, fmt.Sprintf("tenant-%04d", i), tenantCode(i)).Formats = w.policeAnchor().Formats
	}

	return w
}

func sealPlatformOFD(w *world, id string) []byte {
	document := ofdtest.Document("ZZBS", id, "证照类型代码", residence)
	return document.Sign(w.t, ofdtest.SignOptions{Value: policeSealSignature(w).Value}).Zip(w.t)
}

func licenceIDOf(authority string) string {
	return must(identifier.NewLicence(residence, authority, "1", 1)).Text()
}

// One certificate is listed for 140 authorities, as a shared sealing platform's is. The test checks
// which authority's anchor and events decide the verdict.
func TestCertificateSharedByManyAuthorities(t *testing.T) {
	w := newPlatformWorld(t, 140)
	issuer := tenantCode(139)
	other := tenantCode(138)
	issuerSigner := w.listNewSigner(issuer)
	withdraw(w.policeAnchor(), issuedAt-day) // the first anchor of the key must decide nothing
	view := w.view()

	assertVerdict := func(t *testing.T, what string, file []byte, result verdict.Result, findings ...verdict.Finding) {
		t.Helper()
		v := verdict.Judge(view, &w.log, must(formats.Read(string(file), nil)), w.input)
		isMissing := func(f verdict.Finding) bool { return !v.HasFinding(f) }
		if v.Result != result || slices.ContainsFunc(findings, isMissing) {
			t.Errorf("%s: verdict = %s %v, want %s %v", what, v.Result, findingsOf(v), result, findings)
		} else if result == verdict.Valid && v.Issuer.Authority != issuer {
			t.Errorf("%s: the issuer is %s, want %s", what, v.Issuer.Authority, issuer)
		}
	}

	revoke := func(by string, e statuslog.Event) {
		e.Status = statuslog.StatusRevoked
		e.Effective = now - day
		w.logEvent(shanghai, by, 8, e)
	}

	withAuthority := sealPlatformOFD(w, licenceIDOf(issuer))
	assertVerdict(t, "stated", withAuthority, verdict.Valid)
	assertVerdict(t, "withdrawn", sealPlatformOFD(w, licenceIDOf(police)), verdict.Invalid, verdict.AnchorWithdrawn)
	assertVerdict(t, "unlisted", sealPlatformOFD(w, licenceIDOf(tenantCode(500))),
		verdict.Indeterminate, verdict.IssuerNotEnrolled)

	file := pdftest.Seal(t, pdftest.Document(), policeSealSignature(w)).Data
	withAffirmation(cityHall, lastRangeDigest(file))(w) // which does not list the key
	assertVerdict(t, "unaffirmed", file, verdict.Indeterminate, verdict.FileStatusNotStated, verdict.SeveralIssuers)
	withAffirmation(issuer, lastRangeDigest(file))(w)
	assertVerdict(t, "affirmed", file, verdict.Valid)
	withFileStatus(other, lastRangeDigest(file), statuslog.StatusRevoked)(w)
	assertVerdict(t, "revoked by another", file, verdict.Indeterminate, verdict.IssuersDisagree)

	for name, by := range map[string][2]ofdtest.Identity{
		"the platform first": {policeSigner(), issuerSigner},
		"the platform last":  {issuerSigner, policeSigner()},
	} {
		t.Run(name, func(t *testing.T) {
			w := w.forSubtest(t)
			clear(w.log.entries)
			once := pdftest.Seal(t, pdftest.Document(), signatureBy(by[0]))
			twice := pdftest.Seal(t, once, signatureBy(by[1])).Data
			withAffirmation(issuer, lastRangeDigest(twice))(w)
			assertVerdict(t, "affirmed", twice, verdict.Valid)
			withFileStatus(issuer, lastRangeDigest(once.Data), statuslog.StatusRevoked)(w)
			assertVerdict(t, "revoked", twice, verdict.Invalid, verdict.CredentialRevoked)
		})
	}

	clear(w.log.entries)
	withoutAuthority := sealPlatformOFD(w, "L-1")
	assertVerdict(t, "no authority", withoutAuthority, verdict.Indeterminate)
	w.cred = must(formats.Read(string(withoutAuthority), nil))
	w.logEvent(shanghai, issuer, 7, w.issuanceEvent(issuedAt))
	assertVerdict(t, "no authority, registered", withoutAuthority, verdict.Valid)
	revoke(other, statuslog.Event{Subject: fileKey.Subject("L-1")})
	assertVerdict(t, "no authority, revoked by another", withoutAuthority,
		verdict.Indeterminate, verdict.IssuersDisagree)

	revoke(other, certRevocationEvent(keys().police))
	assertVerdict(t, "another reports a theft", withAuthority, verdict.Indeterminate, verdict.KeyInDoubt)
}

// An authority with several anchors must not appear to be the issuer of a file that nobody affirmed.
func TestPlatformSampleHasDistinctAuthorities(t *testing.T) {
	w := newPlatformWorld(t, 6)
	w.anchor(shanghai, "tenant-0001").Authority = police
	file := pdftest.Seal(t, pdftest.Document(), policeSignature()).Data
	if v := w.judgeAndDisclose(file); !v.HasFinding(verdict.SeveralIssuers) {
		t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), verdict.SeveralIssuers)
	}
}

// A platform seals a file for an unlisted authority, with a type that none of its tenants may issue.
func TestPlatformSealsForRuledOutIssuer(t *testing.T) {
	w := newPlatformWorld(t, 140)
	for i := range w.lists[shanghai].Anchors {
		w.lists[shanghai].Anchors[i].CredentialTypes = []string{health}
	}

	declareAllIssuersListed(w, shanghai)
	if v := w.judgeAndDisclose(sealPlatformOFD(w, licenceIDOf(unenrolled))); !v.HasFinding(verdict.IssuerRuledOut) {
		t.Errorf("verdict = %s %v, want %s", v.Result, findingsOf(v), verdict.IssuerRuledOut)
	}
}

// Each authority lists the same CA for its own certificates.
func TestManyAuthoritiesUnderOneCA(t *testing.T) {
	w := newWorld(t)
	for i := range 130 {
		a := newAnchor(fmt.Sprintf("tenant-%04d", i), tenantCode(i), keys().ca.Raw)
		a.Subjects = []string{tenantCode(i)}
		w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, a)
	}

	w.useCodeWithChain(keys().leaf)
	w.cred.Anchor = ""
	w.cred.Authority = ""
	if v := w.judge(); v.Result != verdict.Valid {
		t.Errorf("verdict = %s %v, want valid", v.Result, findingsOf(v))
	}
}

// BenchmarkPlatform reads and judges a sealed file whose certificate is listed for one authority or
// for 2,000. The second should cost at most 1.5 times the first. The status log is in memory.
func BenchmarkPlatform(b *testing.B) {
	for _, n := range []int{1, 2000} {
		w := newPlatformWorld(b, n)
		w.adjustView = func(v *registry.View) { // as on a node, with the usual cache
			p := v.Provinces[shanghai]
			raw := p.List.ReadRaw()
			d := must(list.Read(raw))
			findings := list.ComputeFindings(d, p.Entry, v.National.Roots)
			source := list.Source{Read: func() ([]byte, error) { return raw, nil }}
			p.List = list.NewIndexed(source, d.Summary(), &findings, v.National.Roots)
		}

		view := w.view()
		run := func(format string, file []byte) {
			judge := func(b *testing.B) {
				w.input.Budget = budget.New(verdict.MaxWork, nil)
				c := must(formats.Read(string(file), w.input.Budget))
				if v := verdict.Judge(view, &w.log, c, w.input); v.Result != verdict.Valid {
					b.Fatalf("verdict = %s %v, want valid", v.Result, findingsOf(v))
				}
			}

			b.Run(fmt.Sprintf("%s/authorities=%d", format, n), func(b *testing.B) {
				judge(b) // the first verdict under a list fills its caches
				b.ReportAllocs()
				for b.Loop() {
					judge(b)
				}
			})
		}

		file := pdftest.Seal(b, pdftest.Document(), policeSealSignature(w)).Data
		withAffirmation(police, lastRangeDigest(file))(w)
		run(pdf.Format, file)
		run(ofd.Format, sealPlatformOFD(w, licenceIDOf(police)))
	}
}
