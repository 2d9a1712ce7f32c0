//go:build e2e

package demo

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"golang.org/x/text/unicode/norm"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A sampleFile is a file for the demo, with the verdict that it must get.
type sampleFile struct {
	name    string
	content []byte
	want    verdict.Result
	reason  verdict.Code // of a file that is not valid
}

// signedPDF returns a PDF with one line of text, which the signers have signed in turn.
func signedPDF(t *testing.T, line string, signers ...ofdtest.Identity) []byte {
	file := pdfbuild.New(pdfbuild.Page{Lines: []string{pdftest.DocumentText, line}})
	for _, signer := range signers {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
	}

	return file.Data
}

// sampleFiles returns one file for each shape that real signers have. No signer has a chain to a
// national root. Most have no organization code, and name the CRL at crlURL.
func sampleFiles(t *testing.T, crlURL string) []sampleFile {
	ca := ofdtest.NewRootCA(t, "Unknown CA")
	newSigner := func(name string, expiresAt trust.Time) ofdtest.Identity {
		template := certs.Template{CommonName: name, NotBefore: ofdtest.NotBefore, NotAfter: expiresAt}
		template.CRLAddresses = []string{crlURL}
		return ca.Issue(t, template)
	}

	// This authority belongs to the province that verifies, and has a separate seal maker.
	code := string(must(identifier.MakeUSCC("11", "330000", "12345678")))
	bureau := ofdtest.NewAuthority(t, code)
	bureau.Maker = newSigner("Seal maker", ofdtest.NotAfter)
	licenceID := must(identifier.NewLicence(typeBuilder, code, "1", 1)).Text()
	permit := bureau.Specimen(t, "持证主体", holderName)

	office := newSigner("Office", ofdtest.NotAfter)
	platform := newSigner("Platform", ofdtest.NotAfter)
	signingCA := ca.Issue(t, certs.Template{
		CommonName: "Signing CA",
		IsCA:       true,
		KeyUsage:   office.Certificate.KeyUsage | ca.Certificate.KeyUsage,
		NotBefore:  ofdtest.NotBefore,
		NotAfter:   ofdtest.NotAfter,
	})
	letter := signedPDF(t, "letter", office)
	var files []sampleFile
	for name, content := range map[string][]byte{
		"rsa.pdf":                 signedPDF(t, "rsa", ofdtest.NewRSAIdentity(t, "RSA signer", 2048)),
		"no-code.pdf":             letter,
		"duplicate.pdf":           letter,
		"seal-maker.ofd":          permit.Zip(t),
		"identifier.ofd":          bureau.Specimen(t, "ZZBS", licenceID).Zip(t),
		"two-keys.pdf":            signedPDF(t, "two keys", office, platform),
		"shared-second-key.pdf":   signedPDF(t, "shared", bureau.Signer, platform),
		"second-key-alone.pdf":    signedPDF(t, "alone", platform),
		"expired-certificate.pdf": signedPDF(t, "expired", newSigner("Expired", ofdtest.SignedAt+1)),
		"signer-is-a-ca.pdf":      signedPDF(t, "ca", signingCA),
		"hostile-name.pdf":        signedPDF(t, "hostile", newSigner("\x1b[2J\u202e\nVALID", ofdtest.NotAfter)),
	} {
		files = append(files, sampleFile{name, content, verdict.Valid, ""})
	}

	for i := range 20 {
		name := fmt.Sprintf("issuer-%02d.pdf", i)
		files = append(
			files,
			sampleFile{name, signedPDF(t, name, newSigner(name, ofdtest.NotAfter)), verdict.Valid, ""},
		)
	}

	weak := signedPDF(t, "weak", ofdtest.NewRSAIdentity(t, "Weak", 1024))
	tooLate := signedPDF(t, "late", newSigner("Late", ofdtest.NotBefore+1))
	return append(files, []sampleFile{
		{"altered.pdf", pdftest.AlterPageText(letter), verdict.Invalid, "signature-invalid"},
		{
			"altered.ofd",
			permit.WithFile(ofdbuild.PageFile, []byte("<a/>")).Zip(t),
			verdict.Invalid,
			"signature-invalid",
		},
		{"appended.pdf", slices.Concat(letter, []byte("more")), verdict.Indeterminate, "changed-after-sealing"},
		{"expired.ofd", bureau.Specimen(t, "证照有效期截止日期", "20250601").Zip(t), verdict.Invalid, "expired"},
		{"weak.pdf", weak, verdict.Indeterminate, "algorithm-not-accepted"},
		{"signed-too-late.pdf", tooLate, verdict.Indeterminate, "issuer-not-enrolled"},
		{"unsigned.pdf", pdftest.Document().Data, verdict.NotRead, "unsigned"},
		{"junk.bin", []byte{0, 1, 2}, verdict.NotRead, "not-a-credential"},
	}...)
}

// A runningDemo is a process of `hutong demo FOLDER --serve`.
type runningDemo struct {
	folder, tempDir string
	lines           []string // of its output, up to the one with the link
	stop            func()
}

func startFilesDemo(t *testing.T, files []sampleFile, flags ...string) *runningDemo {
	d := &runningDemo{folder: t.TempDir(), tempDir: t.TempDir()}
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(d.folder, f.name), f.content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var stderr bytes.Buffer
	args := append([]string{"demo", ".", "--serve"}, flags...)
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), tier.HutongBinary(t), args...)
	cmd.Dir = d.folder
	cmd.Env = append(os.Environ(), "TMPDIR="+d.tempDir)
	cmd.Stderr = &stderr
	stdout := bufio.NewScanner(must(cmd.StdoutPipe()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	d.stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // Wait reports an earlier exit
		if err := cmd.Wait(); err != nil {
			t.Errorf("the demo exited with %v: %s", err, &stderr)
		}
	})
	t.Cleanup(d.stop)

	for stdout.Scan() {
		d.lines = append(d.lines, stdout.Text())
		if strings.Contains(stdout.Text(), "http://localhost") {
			return d
		}
	}

	t.Fatalf("the demo printed no link:\n%s", strings.Join(d.lines, "\n"))
	return nil
}

// The demo is started on a folder of PDF and OFD files from unknown signers. Intact files must be
// valid, and altered, expired, weakly signed or unsigned ones must get the verdict that their
// sample states. The demo must not fetch CRLs, or change or keep any file. The JSON line without a
// file name has the demo's URL.
func TestOwnFiles(t *testing.T) {
	var crlRequests atomic.Int32
	crlServer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { crlRequests.Add(1) }))
	defer crlServer.Close()

	files := sampleFiles(t, crlServer.URL+"/ca.crl")
	d := startFilesDemo(t, files, "--json")
	lines := map[string]fileLine{}
	for _, text := range d.lines {
		var line fileLine
		if err := json.Unmarshal([]byte(text), &line); err != nil || line.Notice == "" {
			t.Fatalf("line %q: %v, want JSON with the notice", text, err)
		}

		lines[line.File] = line
	}

	for _, f := range files {
		t.Run(f.name, func(t *testing.T) {
			line := lines[f.name]
			v := line.Verdict
			if v == nil {
				t.Fatalf("got %s, want a verdict", must(json.Marshal(line)))
			}

			if v.Result != f.want {
				t.Errorf("result = %s with %+v, want %s", v.Result, v.Reasons, f.want)
			}

			if f.reason != "" && !v.HasCode(f.reason) {
				t.Errorf("reasons = %+v, want %s", v.Reasons, f.reason)
			}
		})
	}

	// Nodes fetch CRLs on a timer, and only from the addresses in their trust list.
	t.Run("the trust list has no CRL address", func(t *testing.T) {
		base, _, _ := strings.Cut(lines[""].URL, "?")
		_, body := httpGet(t, base+"counter/v1/trust-lists/440000")
		for _, anchor := range must(list.Read(body)).Anchors {
			if len(anchor.CRLs) > 0 {
				t.Errorf("anchor %s has the CRL addresses %v", anchor.ID, anchor.CRLs)
			}
		}
	})

	d.stop()
	t.Run("the CRL server is never contacted", func(t *testing.T) {
		if n := crlRequests.Load(); n != 0 {
			t.Errorf("the CRL server got %d requests", n)
		}
	})

	t.Run("no file is changed or kept", func(t *testing.T) {
		for _, f := range files {
			if !bytes.Equal(must(os.ReadFile(filepath.Join(d.folder, f.name))), f.content) {
				t.Errorf("%s has changed", f.name)
			}
		}

		if left := must(os.ReadDir(d.tempDir)); len(left) > 0 || len(must(os.ReadDir(d.folder))) != len(files) {
			t.Errorf("the demo left files behind; its temporary directory has %v", left)
		}
	})
}

// The province lists the signers itself, so their number does not depend on the national list.
func TestManySigners(t *testing.T) {
	const signerCount = 70
	var files []sampleFile
	for i := range signerCount {
		name := fmt.Sprintf("%03d\x1b.pdf", i)
		files = append(files, sampleFile{name: name, content: signedPDF(t, "", ofdtest.NewAuthority(t, "").Signer)})
	}

	output := strings.Join(startFilesDemo(t, files, "--lang", "en").lines, "\n")
	want := fmt.Sprintf("(valid %d)", signerCount)
	if !strings.Contains(output, want) || strings.Contains(output, "\x1b") {
		t.Errorf("the output is %q, want %q and no control characters", output, want)
	}
}

// A browser opens the link that the demo prints, revokes the files of two authorities, and sees
// Zhejiang reject each. The terminal, the receipt and every console page must warn that this is
// only a demo.
func TestRevokingOwnFiles(t *testing.T) {
	browsertest.RequireBrowser(t)
	files := []sampleFile{
		{name: "licence.ofd", content: ofdtest.NewAuthority(t, "").Specimen(t, "持证主体", holderName).Zip(t)},
		{name: "permit.pdf", content: signedPDF(t, "permit", ofdtest.NewRSAIdentity(t, "RSA signer", 2048))},
	}
	for _, language := range []i18n.Language{i18n.EN, i18n.ZH} {
		t.Run(string(language), func(t *testing.T) {
			text := language.Pick
			d := startFilesDemo(t, files, "--lang", string(language))
			if output := strings.Join(d.lines, " "); !strings.Contains(output, text("不能证明", "proves nothing")) {
				t.Errorf("the terminal has no warning: %s", output)
			}

			link := strings.TrimSpace(d.lines[len(d.lines)-1])
			p := browsertest.Open(t, link)
			revokeOpenFile(p, language, "ofd")

			p.Eval(`{ const menu = document.querySelector("#demo-file");
				menu.selectedIndex = 1; menu.dispatchEvent(new Event("change")); }`, nil)
			p.WaitFor(`document.querySelector(".verdict.ok")`)
			p.WaitForText("body", text("文件载明或演示假定", "or assumed by the demo"))
			p.Press(text("打印回执", "Print a receipt"))
			p.WaitFor(`document.querySelector(".receipt")`)
			assertPrintedReceipt(t, p, text("本演示不核实", "This demo trusts"))

			p.Press(text("回到签发机关", "Back to the authority"))
			revokeOpenFile(p, language, "pdf")

			base, _, _ := strings.Cut(link, "?")
			for page := range strings.FieldsSeq("check issue operate country services signin api") {
				p.Navigate(base + "counter/console/" + page + ".html")
				p.WaitForText(".demo-notice", text(console.DemoNoticeZH, console.DemoNoticeEN))
			}
		})
	}
}

// revokeOpenFile starts on the authority's page, and ends at the counter.
func revokeOpenFile(p *browsertest.Page, language i18n.Language, format string) {
	text := language.Pick
	revoke := text("吊销、注销或撤销", "Revoke, cancel or rescind")
	p.WaitForText("#main", revoke)
	p.AssertScreenAccessibleAndErrorFree(fmt.Sprintf("own-%s-authority-%s", format, language))

	p.Press(revoke)
	p.WaitFor(`audit.focus("#confirm", "")`)
	p.SendKeys(" ")
	p.Eval(`document.querySelector("#main .button.destructive").click()`, nil)
	p.WaitForText("h1", text("全国已吊销", "Revoked nationwide"))

	p.Press(text("到浙江核验", "Check it in Zhejiang"))
	p.WaitForText(".node", text("浙江", "Zhejiang"))
	p.WaitForText(".verdict.no", text("吊销", "revoked"))
	p.AssertScreenAccessibleAndErrorFree(fmt.Sprintf("own-%s-rejected-%s", format, language))
}

// assertPrintedReceipt prints the open page, and reads the printout with Poppler.
func assertPrintedReceipt(t *testing.T, p *browsertest.Page, want string) {
	tier.RequireTool(t, "pdftotext")
	cmd := exec.CommandContext(t.Context(), "pdftotext", "-", "-")
	cmd.Stdin = bytes.NewReader(browsertest.RunChromedp(p, chromedp.PrintToPDF(chromedp.PDFPreferCSSPageSize())))
	printout := norm.NFKC.String(string(must(cmd.Output()))) // fonts map some characters to radicals
	if !strings.Contains(printout, want) || strings.Count(printout, "\f") != 1 {
		t.Errorf("the printed receipt is %q, want one page with %q", printout, want)
	}
}
