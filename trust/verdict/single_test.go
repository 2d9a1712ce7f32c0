package verdict_test

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// centralAuthority is a ministry, whose code names no province.
var centralAuthority = string(must(identifier.MakeUSCC("11", "100000", "00000005")))

// newSignerUnderPrivateCA returns a signer with a new key, under a CA that is no national root.
func newSignerUnderPrivateCA(name string) ofdtest.Identity {
	k := keys()
	key := must(sm2sig.Generate(rand.Reader))
	t := certs.Template{CommonName: name, NotBefore: certStart, NotAfter: certEnd}
	return ofdtest.Identity{
		Certificate: mustParseCert(must(certs.Issue(rand.Reader, t, key.Public(), k.foreignCA, k.foreignCAKey))),
		Key:         key,
	}
}

// listSingleSigner makes Shanghai list by as a single signer of PDFs in place of the police.
func (w *world) listSingleSigner(by ofdtest.Identity, authority string) {
	w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
	w.policeAnchor().Certificate = by.Certificate.Raw
	w.policeAnchor().Authority = authority
	w.province(shanghai).Authorities = []string{centralAuthority}
}

// listPDFSignerInZhejiang makes Zhejiang list the same signer as its harbour's.
func (w *world) listPDFSignerInZhejiang(by ofdtest.Identity) *list.Anchor {
	a := w.listInZhejiang(by.Certificate.Raw)
	a.Formats = []string{pdf.Format}
	return a
}

// makeAnchorRefused makes nodes reject an anchor of Shanghai, for a type that the province may not
// grant.
func (w *world) makeAnchorRefused(a *list.Anchor) {
	w.province(shanghai).Types = []string{residence}
	a.CredentialTypes = []string{health}
}

// TestSignersOfPDFs checks PDFs from single signers, whose own certificates are national roots, and
// from signers whose anchors are refused. Each case changes the lists, and judges a PDF that its
// signer has sealed but not affirmed, so the best outcome is file-status-not-stated. A code here is
// the authority's code in the certificate.
func TestSignersOfPDFs(t *testing.T) {
	const (
		indeterminate = verdict.Indeterminate
		invalid       = verdict.Invalid
	)
	type signer = ofdtest.Identity
	withCode := newSignerUnderPrivateCA("局 " + centralAuthority)
	withoutCode := newSignerUnderPrivateCA("中心")
	local := newSignerUnderPrivateCA("局 " + police)
	renewed := newSignerUnderPrivateCA("局 " + centralAuthority)
	underCA := newCertifiedSigner("局", unenrolled)
	uncoded := newCertifiedSigner("局", "")
	listCAFor := func(w *world, subject string) *list.Anchor {
		a := w.anchor(shanghai, "ca")
		a.Subjects = []string{subject}
		a.Authority = unenrolled
		a.Formats = []string{pdf.Format}
		return a
	}

	refused := findingList{verdict.AnchorRefused}
	for name, row := range map[string]struct {
		by       signer
		change   func(w *world, by signer)
		want     verdict.Result
		findings findingList
	}{
		"a single signer": {
			by:       withCode,
			change:   func(w *world, by signer) { w.listSingleSigner(by, centralAuthority) },
			want:     indeterminate,
			findings: findingList{verdict.FileStatusNotStated},
		},
		"its next certificate": {
			by:       renewed,
			change:   func(w *world, _ signer) { w.listSingleSigner(withCode, centralAuthority) },
			want:     indeterminate,
			findings: inDoubt,
		},
		"a single signer that is not listed yet": {
			by: withCode,
			change: func(w *world, by signer) {
				w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
			},
			want:     indeterminate,
			findings: notEnrolled,
		},
		"the same, of a listed authority": {
			by: local,
			change: func(w *world, by signer) {
				w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
			},
			want:     indeterminate,
			findings: notEnrolled,
		},

		"stolen, and granted by another province": {
			by: local,
			change: func(w *world, by signer) {
				w.listSingleSigner(by, police)
				markKeyStolen(w.policeAnchor())
				w.listPDFSignerInZhejiang(by)
			},
			want:     invalid,
			findings: findingList{verdict.KeyCompromised},
		},
		"a ministry's under a company's code, withdrawn": {
			by: newSignerUnderPrivateCA("局 " + string(must(identifier.MakeUSCC("91", "110108", "00000006")))),
			change: func(w *world, by signer) {
				w.listSingleSigner(by, centralAuthority)
				withdraw(w.policeAnchor(), issuedAt-day)
			},
			want:     invalid,
			findings: findingList{verdict.AnchorWithdrawn},
		},
		"a ministry's, withdrawn by another province": {
			by: withoutCode,
			change: func(w *world, by signer) {
				w.listSingleSigner(by, centralAuthority)
				withdraw(w.listPDFSignerInZhejiang(by), issuedAt-day)
			},
			want:     indeterminate,
			findings: findingList{verdict.IssuersDisagree},
		},
		"a ministry's with its code, granted by another province too": {
			by: withCode,
			change: func(w *world, by signer) {
				w.listSingleSigner(by, centralAuthority)
				markKeyStolen(w.policeAnchor())
				w.listPDFSignerInZhejiang(by)
			},
			want:     invalid,
			findings: findingList{verdict.KeyCompromised},
		},

		"a refused CA": {
			by:       underCA,
			change:   func(w *world, _ signer) { w.makeAnchorRefused(listCAFor(w, unenrolled)) },
			want:     indeterminate,
			findings: refused,
		},
		"a refused CA for others": {
			by:       underCA,
			change:   func(w *world, _ signer) { w.makeAnchorRefused(listCAFor(w, cityHall)) },
			want:     indeterminate,
			findings: notEnrolled,
		},
		"a refused and withdrawn CA": {
			by: underCA,
			change: func(w *world, _ signer) {
				w.makeAnchorRefused(listCAFor(w, unenrolled))
				withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
			},
			want:     invalid,
			findings: findingList{verdict.AnchorWithdrawn, verdict.AnchorRefused},
		},
		"the same, listed again and refused again": {
			by: underCA,
			change: func(w *world, _ signer) {
				w.makeAnchorRefused(listCAFor(w, unenrolled))
				again := *w.anchor(shanghai, "ca")
				again.ID = "zz"
				withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
				w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, again)
			},
			want:     indeterminate,
			findings: refused,
		},
		"a refused and withdrawn CA, listed again for others": {
			by: underCA,
			change: func(w *world, _ signer) {
				w.makeAnchorRefused(listCAFor(w, unenrolled))
				again := *w.anchor(shanghai, "ca")
				again.ID = "zz"
				again.Subjects = []string{cityHall}
				withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
				w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, again)
			},
			want:     invalid,
			findings: findingList{verdict.AnchorWithdrawn, verdict.AnchorRefused},
		},
		"a refused and withdrawn CA, listed again and withdrawn again": {
			by: underCA,
			change: func(w *world, _ signer) {
				w.makeAnchorRefused(listCAFor(w, unenrolled))
				again := *w.anchor(shanghai, "ca")
				again.ID = "zz"
				withdraw(&again, issuedAt-day)
				withdraw(w.anchor(shanghai, "ca"), issuedAt-day)
				w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, again)
			},
			want:     invalid,
			findings: findingList{verdict.AnchorWithdrawn, verdict.AnchorRefused},
		},
		"a refused CA that names the subject": {
			by: uncoded,
			change: func(w *world, by signer) {
				w.makeAnchorRefused(listCAFor(w, by.Certificate.SubjectDigest().String()))
			},
			want:     indeterminate,
			findings: refused,
		},
		"stolen, and no longer a single signer": {
			by: local,
			change: func(w *world, by signer) {
				w.listSingleSigner(by, police)
				w.national.Roots = w.national.Roots[:1]
				markKeyStolen(w.policeAnchor())
			},
			want:     invalid,
			findings: findingList{verdict.KeyCompromised, verdict.AnchorRefused},
		},
		"the same without a code": {
			by: withoutCode,
			change: func(w *world, by signer) {
				w.listSingleSigner(by, centralAuthority)
				w.national.Roots = w.national.Roots[:1]
				markKeyStolen(w.policeAnchor())
			},
			want:     indeterminate,
			findings: findingList{verdict.AnchorRefused, verdict.IssuerInDoubt},
		},
		"stolen in a refused entry of another province": {
			by:       withoutCode,
			change:   func(w *world, by signer) { markKeyStolen(w.listPDFSignerInZhejiang(by)) },
			want:     indeterminate,
			findings: findingList{verdict.AnchorRefused, verdict.IssuerInDoubt},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.allowPDFs()
			row.change(w, row.by)
			v := w.newVerifier().judgeFile(pdftest.Seal(t, pdftest.Document(), signatureBy(row.by)).Data)
			if v.Result != row.want || !slices.Equal(findingsOf(v), row.findings) {
				t.Errorf("verdict = %s %v, want %s %v", v.Result, findingsOf(v), row.want, row.findings)
			}
		})
	}
}

// Zhejiang has reported a platform's key as stolen. Shanghai lists that key too, and affirms a file. A
// certificate that Shanghai has made itself, with one of its own codes, must achieve no more than the
// platform's real certificate.
func TestMarkedCertificateCannotChangeTheHomeOfAKey(t *testing.T) {
	platform := newCertifiedSigner("平台", string(must(identifier.MakeUSCC("91", "110000", "00000005"))))
	template := certs.Template{CommonName: "局", OrganizationCode: police, NotBefore: certStart, NotAfter: certEnd}
	k := keys()
	selfMade := must(certs.Issue(rand.Reader, template, platform.Key.Public(), k.foreignCA, k.foreignCAKey))
	file := pdftest.Seal(t, pdftest.Document(), signatureBy(platform)).Data

	judgeWith := func(certificate []byte, isMarked bool, change func(*world)) *verdict.Verdict {
		w := newWorldAffirming(t, file)
		w.province(shanghai).SingleSigners = true
		w.policeAnchor().Certificate = certificate
		w.policeAnchor().Single = isMarked
		change(w)
		return w.newVerifier().judgeFile(file)
	}

	if v := judgeWith(selfMade, true, func(*world) {}); v.Result != verdict.Valid {
		t.Fatalf("verdict without Zhejiang's anchor = %s %v, want valid", v.Result, findingsOf(v))
	}

	reportTheft := func(w *world) {
		w.province(zhejiang).SingleSigners = true
		anchor := w.listPDFSignerInZhejiang(platform)
		anchor.Single = true
		markKeyStolen(anchor)
	}

	want := judgeWith(platform.Certificate.Raw, false, reportTheft)
	if got := judgeWith(selfMade, true, reportTheft); got.Result != want.Result || got.Result == verdict.Valid {
		t.Errorf("verdict = %s %v, want %s as with the real certificate, and not valid",
			got.Result, findingsOf(got), want.Result)
	}
}
