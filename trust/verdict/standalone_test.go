package verdict_test

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/verdict"
)

type standaloneCase struct {
	name      string
	input     []byte
	want      verdict.Result
	findings  findingList
	disclosed bool
}

func standaloneCases(t *testing.T) []standaloneCase {
	a := ofdtest.NewAuthority(t, stranger)
	licence := a.Specimen(t)
	altered := licence.WithFile(pageFile, []byte("<a/>"))
	extended := licence.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
	signedBy := func(h ofdtest.Identity) []byte {
		return pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: h}}).Data
	}

	letter := signedBy(a.Signer)
	forged := signedBy(ofdtest.Identity{Certificate: a.Signer.Certificate, Key: a.Maker.Key})
	sealedBy := func(signer ofdtest.Identity, seal ofdtest.Seal, metadata ...string) []byte {
		seal.Version = 4
		seal.Maker = a.Maker
		seal.Signers = [][]byte{a.Signer.Certificate.Raw}
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(t)}
		return ofdtest.Document(metadata...).Sign(t, ofdtest.SignOptions{Value: value}).Zip(t)
	}

	lateSigner := a.Issue(t, certs.Template{CommonName: "late", NotBefore: ofdtest.Now, NotAfter: ofdtest.NotAfter})
	const indeterminate = verdict.Indeterminate
	const invalid = verdict.Invalid
	return []standaloneCase{
		{"OFD", licence.Zip(t), indeterminate, findingList{verdict.NoListAsked}, true},
		{"altered OFD", altered.Zip(t), verdict.Invalid, findingList{verdict.ContentAltered}, false},
		{
			"added page",
			extended.Zip(t),
			indeterminate,
			findingList{verdict.NoListAsked, verdict.ContentNotCovered},
			false,
		},
		// Anybody can copy a bureau's seal from one of its files. That was once reported as intact.
		{"copied seal", sealedBy(a.Maker, ofdtest.Seal{}), invalid, findingList{verdict.SealOfOthers}, true},
		{
			"expired seal",
			sealedBy(a.Signer, ofdtest.Seal{NotAfter: ofdtest.SignedAt - day}),
			invalid,
			findingList{verdict.SealNotInForce},
			true,
		},
		{
			"expired licence",
			sealedBy(a.Signer, ofdtest.Seal{}, "有效期至", "20250601"),
			invalid,
			findingList{verdict.Expired, verdict.NoListAsked},
			true,
		},
		{
			"certificate not yet in force",
			signedBy(lateSigner),
			indeterminate,
			findingList{verdict.NoListAsked, verdict.RenewalNotChecked},
			true,
		},
		// Fully digital tax invoices (数电票) have no signature, and their QR code is not a secret.
		{"unsigned OFD", ofdtest.Document().Zip(t), verdict.NotRead, findingList{verdict.Unsigned}, false},
		{
			"code of a digital invoice",
			[]byte("01,32,,26990000000000000001,100.00,20260101,,0000"),
			verdict.NotRead,
			findingList{verdict.InvoiceCode},
			false,
		},
		{
			"code of an older invoice",
			[]byte("01,10,099000000000,00000001,88.50,20200101,00000000000000000000,0A1B,\r\n"),
			verdict.NotRead,
			findingList{verdict.InvoiceCode},
			false,
		},
		{"PDF", letter, indeterminate, findingList{verdict.NoListAsked}, true},
		{"altered PDF", pdftest.AlterPageText(letter), verdict.Invalid, findingList{verdict.ContentAltered}, false},
		{"forged PDF", forged, verdict.Invalid, findingList{verdict.SignatureInvalid}, false},
		{"rewritten PDF", pdftest.SimulateResave(letter), indeterminate, findingList{verdict.FileRewritten}, false},
		{"unsigned PDF", pdftest.Document().Data, verdict.NotRead, findingList{verdict.Unsigned}, false},
		{"app's code", []byte(appCode), indeterminate, findingList{verdict.CodeMayNeedHome}, false},
		{
			"number",
			[]byte("沪卫证字2026第17号"),
			verdict.NotRead,
			findingList{verdict.OnlyANumber, verdict.CodeMayNeedHome},
			false,
		},
	}
}

func judgeStandalone(input string, r verdict.Request) *verdict.Verdict {
	work := budget.New(verdict.MaxWork, nil)
	c, err := formats.Read(input, work)
	return verdict.JudgeStandalone(c, err, verdict.Input{Request: r, Now: now, Budget: work})
}

// Without a trust list, an intact OFD or PDF is indeterminate and its content is disclosed. An
// altered file, a copied or expired seal and an expired licence are still invalid. Unsigned files
// and invoice codes are not read. For a file, the reported signer and defects must equal those from
// a node that does not list the file's issuer.
func TestJudgeStandalone(t *testing.T) {
	for _, r := range standaloneCases(t) {
		t.Run(r.name, func(t *testing.T) {
			v := judgeStandalone(string(r.input), verdict.Request{Disclose: true})
			if v.Result != r.want || !slices.Equal(findingsOf(v), r.findings) {
				t.Errorf("JudgeStandalone() = %s %v, want %s %v", v.Result, findingsOf(v), r.want, r.findings)
			}

			if v.HasDisclosure() != r.disclosed {
				t.Errorf("HasDisclosure() = %v, want %v", v.HasDisclosure(), r.disclosed)
			}

			if formats.IsFile(string(r.input)) {
				assertVerdictInvariants(t, v)
				assertSameFactsWithoutLists(t, string(r.input))
			}
		})
	}
}

func TestRSANeedsNoGrantWithoutLists(t *testing.T) {
	w := newWorld(t)
	withRSAOFD(2048, rsaGranted, nil)(w) // JudgeStandalone never sees this grant

	got := findingsOf(verdict.JudgeStandalone(w.cred, nil, w.input))
	want := findingList{verdict.NoListAsked}
	if !slices.Equal(got, want) {
		t.Errorf("JudgeStandalone finds %v, want %v", got, want)
	}
}

// A CA may renew a certificate for the same key, while the sealing software keeps attaching the old
// one. A node accepts such a file, so it must not be invalid without a node.
func TestFileWithOutdatedCertificate(t *testing.T) {
	w := newWorld(t)
	w.allowPDFs()
	k := keys()
	template := certs.Template{CommonName: "police", NotBefore: certStart, NotAfter: issuedAt - 2*day}
	outdated := mustParseCert(must(certs.Issue(rand.Reader, template, k.policeKey.Public(), k.root, k.rootKey)))
	value := ofdtest.Value{Signer: ofdtest.Identity{Certificate: outdated, Key: k.policeKey}, Time: issuedAt}
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	withAffirmation(police, lastRangeDigest(file))(w)
	w.cred = must(formats.Read(string(file), nil))

	if v := w.judge(); v.Result != verdict.Valid {
		t.Errorf("Judge = %s %v, want valid", v.Result, findingsOf(v))
	}

	alone := verdict.JudgeStandalone(w.cred, nil, w.input)
	if alone.Result != verdict.Indeterminate || !alone.HasFinding(verdict.RenewalNotChecked) {
		t.Errorf("JudgeStandalone = %s %v, want indeterminate with renewal-not-checked", alone.Result, findingsOf(alone))
	}
}

// findingsThatNeedAList are the failures that cannot be known from a sealed file alone.
var findingsThatNeedAList = findingList{
	verdict.IssuerRuledOut, verdict.AuthorityMismatch, verdict.TimestampInvalid,
	verdict.CredentialRevoked, verdict.CredentialSuspended, verdict.CredentialCancelled, verdict.CredentialRescinded,
	verdict.CredentialLapsed, verdict.CredentialSuperseded, verdict.CredentialNotActive,
}

// needsList reports whether a node's reason against c depends on the lists or the status log. A new
// finding counts as not needing them until it is classified here.
func needsList(c *credential.Credential, v *verdict.Verdict, r verdict.Reason) bool {
	switch r.Finding {
	case verdict.Expired: // the log may state an earlier date than the file
		_, expiresAt := c.Period()
		return expiresAt.IsZero() || expiresAt >= v.ValidAt
	case verdict.CertificateNotInForce: // the lists supply the CAs, and other certificates for the key
		return c.Signer.InForce(cmp.Or(c.IssuedAt, v.ValidAt)) || v.HasFinding(verdict.Timestamped)
	case verdict.SealNotInForce:
		return v.HasFinding(verdict.Timestamped)
	}

	return r.Code == verdict.KeyCompromised.Reason().Code || slices.Contains(findingsThatNeedAList, r.Finding)
}

// assertStandaloneAgrees compares v, a node's verdict on the credential of w, with the verdict
// without a node. Whatever the node rejects for a reason that needs no list must be reported, and
// nothing that the node accepts may be rejected.
func assertStandaloneAgrees(t *testing.T, w *world, v *verdict.Verdict) {
	t.Helper()
	alone := verdict.JudgeStandalone(w.cred, nil, w.input)
	if alone.Result == verdict.Valid || (alone.Result == verdict.Invalid && v.Result == verdict.Valid) {
		t.Errorf("JudgeStandalone = %s %v, beside %s with lists", alone.Result, findingsOf(alone), v.Result)
	}

	if w.cred == nil || w.cred.SealedDocument == nil { // a code need not carry its certificate
		return
	}

	for _, r := range v.Reasons {
		want := r.Finding
		if want == verdict.CertificateNotInForce {
			want = verdict.RenewalNotChecked
		}

		if r.Outcome == verdict.Failed && !needsList(w.cred, v, r) && !alone.HasFinding(want) {
			t.Errorf("JudgeStandalone = %s %v, want it to report %s", alone.Result, findingsOf(alone), want)
		}
	}
}

// assertSameFactsWithoutLists compares the verdict on a file alone with that under lists that are
// missing its issuer.
func assertSameFactsWithoutLists(t *testing.T, file string) {
	t.Helper()
	got := factsOf(judgeStandalone(file, verdict.Request{}))
	want := factsOf(newWorld(t).newVerifier().judgeFile([]byte(file)))
	if got != want {
		t.Errorf("alone:\n%s\nwant, as with lists:\n%s", got, want)
	}
}

// factsOf returns v as text. It omits the messages that are about the lists, and the comparison of
// dates, which a node makes only for a listed issuer.
func factsOf(v *verdict.Verdict) string {
	facts := []any{v.Claimed}
	if v.Credential != nil {
		facts = append(facts, v.Credential.Digest, v.Credential.Defects, v.Credential.SealedBytes)
	}

	for _, r := range v.Reasons {
		switch {
		case r.Step == verdict.StepChain || r.Step == verdict.StepDates:
		case r.Finding == verdict.IssuerInDoubt: // the file resembles an entry of the lists
		case r.Finding == verdict.IssuerNotEnrolled, r.Finding == verdict.NoListAsked:
			facts = append(facts, r.Code)
		case r.Finding == verdict.AlgorithmNotAccepted: // only the RSA grant is missing
			facts = append(facts, verdict.IssuerNotEnrolled.Reason().Code)
		default:
			facts = append(facts, r.Finding, r.Detail)
		}
	}

	return string(must(json.Marshal(facts)))
}
