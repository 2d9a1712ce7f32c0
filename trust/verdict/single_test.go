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

// central is a ministry, whose code names no province.
var central = string(must(identifier.MakeUSCC("11", "100000", "00000005")))

// underOwnCA returns a signer with a new key, under a CA that is no national root.
func underOwnCA(name string) ofdtest.Identity {
	k := keys()
	key := must(sm2sig.Generate(rand.Reader))
	t := certs.Template{CommonName: name, NotBefore: begin, NotAfter: end}
	return ofdtest.Identity{
		Certificate: holderOf(must(certs.Issue(rand.Reader, t, key.Public(), k.foreignCA, k.foreignCAKey))),
		Key:         key,
	}
}

// single makes Shanghai list by as a single signer of PDFs in place of the police.
func (w *world) single(by ofdtest.Identity, authority string) {
	w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
	w.police().Certificate = by.Certificate.Raw
	w.police().Authority = authority
	w.province(shanghai).Authorities = []string{central}
}

// alsoInZhejiang makes Zhejiang list the same signer as its harbour's.
func (w *world) alsoInZhejiang(by ofdtest.Identity) *list.Anchor {
	a := w.inZhejiang(by.Certificate.Raw)
	a.Formats = []string{pdf.Format}
	return a
}

// refuse makes nodes reject an anchor of Shanghai, for a type that the province may not grant.
func (w *world) refuse(a *list.Anchor) {
	w.province(shanghai).Types = []string{residence}
	a.CredentialTypes = []string{health}
}

func TestSignersOfPDFs(t *testing.T) {
	const (
		open = verdict.Indeterminate
		bad  = verdict.Invalid
	)
	type signer = ofdtest.Identity
	coded := underOwnCA("局 " + central)
	plain := underOwnCA("中心")
	local := underOwnCA("局 " + police)
	renewed := underOwnCA("局 " + central)
	underCA := certified("局", unenrolled)
	uncoded := certified("局", "")
	caFor := func(w *world, subject string) *list.Anchor {
		a := w.anchor(shanghai, "ca")
		a.Subjects = []string{subject}
		a.Authority = unenrolled
		a.Formats = []string{pdf.Format}
		return a
	}

	refused := codes{verdict.AnchorRefused}
	for name, row := range map[string]struct {
		by     signer
		change func(w *world, by signer)
		want   verdict.Result
		codes  codes
	}{
		"a single signer": {
			coded,
			func(w *world, by signer) { w.single(by, central) },
			open,
			codes{verdict.FileStatusNotStated},
		},
		"its next certificate": {renewed, func(w *world, _ signer) { w.single(coded, central) }, open, inDoubt},
		"a single signer that is not listed yet": {coded, func(w *world, by signer) {
			w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
		}, open, notEnrolled},
		"the same, of a listed authority": {local, func(w *world, by signer) {
			w.national.Roots = append(w.national.Roots, by.Certificate.Raw)
		}, open, notEnrolled},

		"stolen, and granted by another province": {local, func(w *world, by signer) {
			w.single(by, police)
			stolen(w.police())
			w.alsoInZhejiang(by)
		}, bad, codes{verdict.KeyCompromised}},
		"a ministry's under a company's code, withdrawn": {
			underOwnCA("局 " + string(must(identifier.MakeUSCC("91", "110108", "00000006")))),
			func(w *world, by signer) {
				w.single(by, central)
				withdraw(w.police(), issued-day)
			},
			bad,
			codes{verdict.AnchorWithdrawn},
		},
		"a ministry's, withdrawn by another province": {plain, func(w *world, by signer) {
			w.single(by, central)
			withdraw(w.alsoInZhejiang(by), issued-day)
		}, open, codes{verdict.IssuersDisagree}},
		"a ministry's with its code, granted by another province too": {coded, func(w *world, by signer) {
			w.single(by, central)
			stolen(w.police())
			w.alsoInZhejiang(by)
		}, bad, codes{verdict.KeyCompromised}},

		"a refused CA": {
			underCA,
			func(w *world, _ signer) { w.refuse(caFor(w, unenrolled)) },
			open,
			refused,
		},
		"a refused CA for others": {
			underCA,
			func(w *world, _ signer) { w.refuse(caFor(w, cityHall)) },
			open,
			notEnrolled,
		},
		"a refused and withdrawn CA": {underCA, func(w *world, _ signer) {
			w.refuse(caFor(w, unenrolled))
			withdraw(w.anchor(shanghai, "ca"), issued-day)
		}, bad, codes{verdict.AnchorWithdrawn, verdict.AnchorRefused}},
		"the same, listed again and refused again": {underCA, func(w *world, _ signer) {
			w.refuse(caFor(w, unenrolled))
			again := *w.anchor(shanghai, "ca")
			again.ID = "zz"
			withdraw(w.anchor(shanghai, "ca"), issued-day)
			w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, again)
		}, open, refused},
		"a refused CA that names the subject": {uncoded, func(w *world, by signer) {
			w.refuse(caFor(w, by.Certificate.SubjectDigest().String()))
		}, open, refused},
		"stolen, and no longer a single signer": {local, func(w *world, by signer) {
			w.single(by, police)
			w.national.Roots = w.national.Roots[:1]
			stolen(w.police())
		}, bad, codes{verdict.KeyCompromised, verdict.AnchorRefused}},
		"the same without a code": {plain, func(w *world, by signer) {
			w.single(by, central)
			w.national.Roots = w.national.Roots[:1]
			stolen(w.police())
		}, open, codes{verdict.AnchorRefused, verdict.IssuerInDoubt}},
		"stolen in a refused entry of another province": {
			plain,
			func(w *world, by signer) { stolen(w.alsoInZhejiang(by)) },
			open,
			codes{verdict.AnchorRefused, verdict.IssuerInDoubt},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.pdfWorld()
			row.change(w, row.by)
			v := w.shown().verdictOn(pdftest.Seal(t, pdftest.Document(), messageBy(row.by)).Data)
			if v.Result != row.want || !slices.Equal(findingsOf(v), row.codes) {
				t.Errorf("verdict = %s %v, want %s %v", v.Result, findingsOf(v), row.want, row.codes)
			}
		})
	}
}
