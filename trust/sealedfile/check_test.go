package sealedfile

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func newSignedPDF(t testing.TB, signers ...ofdtest.Identity) []byte {
	file := pdftest.Document()
	for _, signer := range signers {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
	}

	return file.Data
}

type sampleFile struct {
	name        string
	content     []byte
	wantOutcome Outcome
	wantSigners int
}

// newSampleFiles returns genuine and forged files of the authority.
func newSampleFiles(t testing.TB, authority *ofdtest.Authority) []sampleFile {
	forger := ofdtest.NewRootCA(t, "Forger")
	licence := authority.Specimen(t)
	pdf := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: authority.Signer}})
	newPage := pdfbuild.Objects{pdfbuild.ContentObject: pdfbuild.ContentStream("示例证书 0002")}
	seal := ofdtest.Seal{Version: 4, Maker: authority.Maker, Signers: [][]byte{authority.Signer.Certificate.Raw}}
	copiedSeal := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: forger, Seal: seal.Make(t)}}
	signature := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: authority.Signer}}

	return []sampleFile{
		{"genuine.ofd", licence.Zip(t), Intact, 1},
		{"genuine.pdf", pdf.Data, Intact, 1},
		{"altered.ofd", licence.WithFile(ofdbuild.PageFile, []byte("<a/>")).Zip(t), Altered, 0},
		{"altered.pdf", pdftest.AlterPageText(pdf.Data), Altered, 0},
		{"appended-page.pdf", pdf.AppendRevision(newPage).Data, Unconfirmed, 0},
		{"signed-again.pdf", newSignedPDF(t, authority.Signer, forger), SignedAgain, 2},
		{"saved-again.pdf", pdftest.SimulateResave(pdf.Data), Indeterminate, 0},
		{"weak.pdf", newSignedPDF(t, ofdtest.NewRSAIdentity(t, "Weak", 1024)), Weak, 1},
		{"unsigned.pdf", pdftest.Document().Data, NotRead, 0},
		{"empty.ofd", nil, NotRead, 0},
		{"copied-seal.ofd", ofdtest.Document().Sign(t, copiedSeal).Zip(t), Invalid, 1},
		{"expired.ofd", ofdtest.Document().WithTags("有效期至", "2025年05月31日").Sign(t, signature).Zip(t), Expired, 1},
	}
}

func optionsWithRoot(root ofdtest.Identity) Options {
	return Options{Roots: trusttest.Must(NewRoots([]*certs.Certificate{root.Certificate})), Now: ofdtest.Now.Std()}
}

// Check gives each sample OFD and PDF file its expected outcome and number of signers, under the
// authority's root. Only the genuine files are intact. The others are altered, extended, signed or
// saved again, weakly signed, unsigned, empty, expired or carry a copied seal. The subtests run in
// parallel and share their roots, for the race detector.
func TestCheck(t *testing.T) {
	authority := ofdtest.NewAuthority(t, "")
	opts := optionsWithRoot(authority.CA)
	for _, file := range newSampleFiles(t, authority) {
		t.Run(file.name, func(t *testing.T) {
			t.Parallel()
			result := trusttest.Must(Check(t.Context(), file.content, opts))
			if result.Outcome != file.wantOutcome {
				t.Errorf("Outcome = %q, want %q; reasons: %v", result.Outcome, file.wantOutcome, result.Verdict.Reasons)
			}

			if len(result.Signers) != file.wantSigners {
				t.Errorf("Signers = %v, want %d of them", result.Signers, file.wantSigners)
			}
		})
	}
}

func TestUnusableRootsConfirmNobody(t *testing.T) {
	signer := ofdtest.NewAuthority(t, "").Signer
	for name, file := range map[string][]byte{"empty file": nil, "not a root": signer.Certificate.Raw} {
		roots, err := ParseRoots(file)
		if err == nil {
			t.Errorf("ParseRoots(%s) returned no error", name)
		}

		result := trusttest.Must(Check(t.Context(), newSignedPDF(t, signer), Options{Roots: roots}))
		if result.Outcome != NoChain {
			t.Errorf("%s: Outcome = %q, want %q", name, result.Outcome, NoChain)
		}
	}
}

func TestFileMustMatchItsExtension(t *testing.T) {
	pdf := newSignedPDF(t, ofdtest.NewRootCA(t, "Signer"))
	for extension, want := range map[string]Outcome{".PDF": Intact, ".html": NotRead, "html": NotRead} {
		if got := trusttest.Must(Check(t.Context(), pdf, Options{Extension: extension})).Outcome; got != want {
			t.Errorf("Outcome with the extension %q = %q, want %q", extension, got, want)
		}
	}
}

func TestContainerIsOpenedOnlyOnRequest(t *testing.T) {
	licence := ofdtest.NewAuthority(t, "").Specimen(t).Zip(t)
	archive := ofdtest.Files{}.WithFile("licence.ofd", licence).Zip(t)
	if got := trusttest.Must(Check(t.Context(), archive, Options{Extension: "ZIP"})).Outcome; got != NotRead {
		t.Errorf("Outcome by default = %q, want %q", got, NotRead)
	}

	result := trusttest.Must(Check(t.Context(), archive, Options{Extension: "ZIP", OpenContainers: true}))
	if !slices.Contains(result.NotChecked, SurroundingContent) {
		t.Errorf("NotChecked with OpenContainers = %v, want it to contain %s", result.NotChecked, SurroundingContent)
	}
}

// NotChecked lists the certificate's period if it began after the signing time, and the seal's
// owner if the seal's maker has an RSA-1024 certificate.
func TestIncompleteChecksAreReported(t *testing.T) {
	authority := ofdtest.NewAuthority(t, "")
	validAfterSigning := certs.Template{CommonName: "Late", NotBefore: ofdtest.Now, NotAfter: ofdtest.NotAfter}
	rsaMaker := authority.Maker
	rsaMaker.Certificate = ofdtest.NewRSAIdentity(t, "Maker", 1024).Certificate
	seal := ofdtest.Seal{Version: 4, Maker: rsaMaker, Signers: [][]byte{authority.Signer.Certificate.Raw}}
	withUncheckableSeal := ofdtest.Value{Form: ofdtest.FormV4, Signer: authority.Signer, Seal: seal.Make(t)}

	for want, file := range map[Aspect][]byte{
		CertificatePeriod: newSignedPDF(t, authority.Issue(t, validAfterSigning)),
		SealOwner:         ofdtest.Document().Sign(t, ofdtest.SignOptions{Value: withUncheckableSeal}).Zip(t),
	} {
		result := trusttest.Must(Check(t.Context(), file, Options{}))
		if !slices.Contains(result.NotChecked, want) {
			t.Errorf("NotChecked = %v, want it to contain %s", result.NotChecked, want)
		}
	}
}

func TestOversizedFileIsNotRead(t *testing.T) {
	result := trusttest.Must(Check(t.Context(), make([]byte, MaxSize+1), Options{}))
	if result.Outcome != NotRead {
		t.Errorf("Outcome = %q, want %q", result.Outcome, NotRead)
	}

	if !result.Verdict.HasFinding(verdict.TooLarge) {
		t.Errorf("reasons = %v, want %s", result.Verdict.Reasons, verdict.TooLarge)
	}
}

func TestCanceledCheckHasNoOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	result, err := Check(ctx, newSignedPDF(t, ofdtest.NewRootCA(t, "Signer")), Options{})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Check returned the error %v, want %v", err, context.Canceled)
	}

	if result.Outcome != "" {
		t.Errorf("Outcome = %q, want none", result.Outcome)
	}
}

// FuzzCheck checks that no input is intact under a root that has certified nobody, and that an intact
// file has one signer and no failed check.
func FuzzCheck(f *testing.F) {
	for _, file := range newSampleFiles(f, ofdtest.NewAuthority(f, "")) {
		f.Add(file.content)
	}

	withUnusedRoot := optionsWithRoot(ofdtest.NewRootCA(f, "Unused"))
	f.Fuzz(func(t *testing.T, content []byte) {
		result := trusttest.Must(Check(t.Context(), content, Options{Now: ofdtest.Now.Std()}))
		if result.Outcome != Intact {
			return
		}

		if len(result.Signers) != 1 {
			t.Errorf("an intact file has the signers %v, want one", result.Signers)
		}

		isFailure := func(r verdict.Reason) bool { return r.Outcome == verdict.Failed }
		if slices.ContainsFunc(result.Verdict.Reasons, isFailure) {
			t.Errorf("an intact file has the reasons %v, want no failure", result.Verdict.Reasons)
		}

		if got := trusttest.Must(Check(t.Context(), content, withUnusedRoot)).Outcome; got != NoChain {
			t.Errorf("Outcome under an unused root = %q, want %q", got, NoChain)
		}
	})
}
