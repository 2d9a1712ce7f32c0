//go:build integration

package verdict_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

func passesOrIsGenuine(v *verdict.Verdict) bool {
	return v.Result == verdict.Valid || v.HasFinding(verdict.FileStatusNotStated)
}

// TestNeverValidPDF flips a bit in every byte of a signed PDF, under a log that affirms the file
// and one that revokes it. After a change to a signed byte, the file is neither valid nor reported
// as genuine. No change or truncation makes the revoked file pass, and a change to an unsigned byte
// does not hide the revocation while the issuer is still recognized.
func TestNeverValidPDF(t *testing.T) {
	for name, signings := range map[string]func(*world) []pdftest.SignatureSpec{
		"a seal": func(w *world) []pdftest.SignatureSpec { return []pdftest.SignatureSpec{policeSealSignature(w)} },
		"two messages": func(*world) []pdftest.SignatureSpec {
			return []pdftest.SignatureSpec{policeSignature(), policeSignature()}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			good := newWorld(t)
			revoked := newWorld(t)
			good.allowPDFs()
			revoked.allowPDFs()
			f := pdftest.Document()
			for _, s := range signings(good) {
				f = pdftest.Seal(t, f, s)
				for _, w := range []*world{good, revoked} {
					withAffirmation(police, lastRangeDigest(f.Data))(w)
				}

				withFileStatus(police, lastRangeDigest(f.Data), statuslog.StatusRevoked)(revoked)
			}

			ifAffirmed := good.newVerifier()
			ifRevoked := revoked.newVerifier()
			a := ifAffirmed.judgeFile(f.Data)
			b := ifRevoked.judgeFile(f.Data)
			if a.Result != verdict.Valid {
				t.Fatalf("verdict on the affirmed file = %s %v, want valid", a.Result, findingsOf(a))
			}

			if !b.HasFinding(verdict.CredentialRevoked) {
				t.Fatalf("findings on the revoked file = %v, want credential-revoked", findingsOf(b))
			}

			from, to := pdftest.ContentsRange(f.Data)
			file := bytes.Clone(f.Data)
			for at := range file {
				file[at] ^= 1 << (at % 8)
				signed := at < from || at >= to
				v := ifRevoked.judgeFile(file)
				if signed && passesOrIsGenuine(ifAffirmed.judgeFile(file)) {
					t.Errorf("the affirmed file passes with signed byte %d of %d changed", at, len(file))
				}

				if passesOrIsGenuine(v) {
					t.Errorf("the revoked file passes with byte %d of %d changed", at, len(file))
				}

				if !signed && v.Issuer != nil && !v.HasFinding(verdict.CredentialRevoked) {
					t.Errorf("unsigned byte %d hides the revocation: %v", at, findingsOf(v))
				}

				file[at] = f.Data[at]
				if at%7 == 0 && passesOrIsGenuine(ifRevoked.judgeFile(file[:at])) {
					t.Errorf("the first %d bytes of the revoked file pass", at)
				}
			}
		})
	}
}

// TestNeverValidOFD flips a sample of the signed bytes and signature bytes in each sealed form and
// checks the verdict. Package ofd tests every byte.
func TestNeverValidOFD(t *testing.T) {
	const stride = 7 // bytes between flips

	for version, form := range map[int]string{1: ofdtest.FormV1, 4: ofdtest.FormV4, 5: ofdtest.FormV5} {
		t.Run(fmt.Sprintf("version %d", version), func(t *testing.T) {
			w := newWorld(t)
			var files ofdtest.Files
			w.useSealedOFD(func(x *ofdOptions) {
				x.form = form
				x.seal.Version = version
				x.editFiles = func(f ofdtest.Files) ofdtest.Files {
					files = f
					return f
				}
			})

			s := w.newVerifier()
			for _, file := range files {
				if strings.HasSuffix(file.Name, "Signatures.xml") {
					continue // not signed: it only says where the signatures are
				}

				s.assertNoBitFlipIsValid(t, fmt.Sprint(form, " ", file.Name), file.Data, stride, func(b []byte) string {
					return string(files.WithFile(file.Name, b).Zip(t))
				})
			}
		})
	}
}

func TestCostlyPDFs(t *testing.T) {
	const revisions, pageTreeNodes = 8, 200_000

	huge := make([]byte, 100<<20) // never touched, so it takes no memory
	copy(huge, "%PDF-1.7\n")
	_, err := pdf.Read(huge, budget.New(0, nil))
	w := newWorld(t)
	assertUndecidedWithFinding(t, "100 MB", verdict.JudgeReadError(w.view(), err, w.input), verdict.TooLarge)
	assertUndecidedWithFinding(t, "many values in every revision", w.judgePDF(costly.PDF(revisions, pageTreeNodes)),
		verdict.TooCostly)
}
