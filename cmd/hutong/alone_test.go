//go:build integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// writeStrangersFiles is the script command strangers-files. It writes files whose signers nobody
// lists.
func writeStrangersFiles(ts *testscript.TestScript, _ bool, _ []string) {
	const controls = "a\u009b2J\u202eb\nVALID"
	t := scriptT{ts}
	a := ofdtest.NewAuthority(t, "")
	pdfSignedBy := func(h ofdtest.Identity) []byte {
		value := ofdtest.Value{Signer: h, Time: ofdtest.NotBefore}
		return pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	}

	licence := a.Specimen(t, "持证主体", "示例甲")
	letter := pdfSignedBy(a.Signer)
	rsaLetter := pdfSignedBy(ofdtest.NewRSAIdentity(t, "RSA", 2048))
	signedAgain := pdftest.Document()
	for _, signer := range []ofdtest.Identity{a.Signer, a.Maker} {
		signedAgain = pdftest.Seal(t, signedAgain, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
	}

	weakLetter := pdfSignedBy(ofdtest.NewRSAIdentity(t, "Weak", 1024))
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	copiedSeal := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Maker, Seal: seal}}
	hostile := certs.Template{CommonName: "\x1b" + controls, NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter}
	for name, content := range map[string][]byte{
		"intact.ofd":       licence.Zip(t),
		"changed.ofd":      licence.WithFile(ofdbuild.PageFile, []byte("<Page/>")).Zip(t),
		"hostile.ofd":      a.Specimen(t, "持证主体", controls, controls, "x").Zip(t),
		"intact.pdf":       letter,
		"changed.pdf":      pdftest.AlterPageText(letter),
		"changed-rsa.pdf":  pdftest.AlterPageText(rsaLetter),
		"rsa.pdf":          rsaLetter,
		"weak.pdf":         weakLetter,
		"changed-weak.pdf": pdftest.AlterPageText(weakLetter),
		"copied-seal.ofd":  ofdtest.Document().Sign(t, copiedSeal).Zip(t),
		"twice.pdf":        signedAgain.Data,
		"expired.ofd":      a.Specimen(t, "证照有效期截止日期", "20250601").Zip(t),
		"root.cer":         a.CA.Certificate.Raw,
		"signer.cer":       a.Signer.Certificate.Raw,
		"longer.pdf":       slices.Concat(letter, []byte("more")),
		"rewritten.pdf":    pdftest.SimulateResave(letter),
		"unsigned.pdf":     pdftest.Document().Data,
		"forged.pdf":       pdfSignedBy(ofdtest.Identity{Certificate: a.Signer.Certificate, Key: a.Maker.Key}),
		"hostile.pdf":      pdfSignedBy(a.Issue(t, hostile)),
	} {
		ts.Check(os.WriteFile(ts.MkAbs(name), content, 0o600))
	}
}

// BenchmarkWithoutNode runs `hutong verify` on a PDF of 1.3 MB and `hutong version` in turns, and
// reports the median CPU time of each process.
func BenchmarkWithoutNode(b *testing.B) {
	program := tier.HutongBinary(b)
	b.Setenv(cli.NodeVariable, "")
	cpuMillisOf := func(b *testing.B, want int, args ...string) float64 {
		c := exec.Command(program, args...)
		if got := exitCodeOf(c.Run()); got != want {
			b.Fatalf("%v: exit code %d, want %d", args, got, want)
		}

		return 1000 * (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds()
	}

	a := ofdtest.NewAuthority(b, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: seal.Make(b)}
	scan := pdfbuild.New(pdfbuild.Page{PaddingBytes: 1_300_000})
	for _, kind := range []string{"usual", "patent"} {
		file := filepath.Join(b.TempDir(), "scan.pdf")
		sealed := pdftest.Seal(b, scan, pdftest.SignatureSpec{Value: value, HashWithZ: kind == "patent"})
		if err := os.WriteFile(file, sealed.Data, 0o600); err != nil {
			b.Fatal(err)
		}

		for _, language := range []string{"en", "zh"} {
			b.Run(kind+"/"+language, func(b *testing.B) {
				var verify, version []float64
				for b.Loop() {
					verify = append(verify, cpuMillisOf(b, cli.ExitIndeterminate, "verify", file, "--lang", language))
					version = append(version, cpuMillisOf(b, cli.ExitOK, "version", "--lang", language))
				}

				slices.Sort(verify)
				slices.Sort(version)
				middle := len(verify) / 2
				b.ReportMetric(verify[middle], "verify-ms")
				b.ReportMetric(version[middle], "version-ms")
				b.ReportMetric(verify[middle]/version[middle], "ratio")
			})
		}
	}
}
