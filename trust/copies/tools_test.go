//go:build integration

package copies

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var pictures = flag.String("pictures", "", "keep the copies and their renderings in this directory")

// A workDir runs programs that see no font of the machine.
type workDir string

func (dir workDir) runCommand(t *testing.T, line string) string {
	t.Helper()
	words := strings.Fields(line)
	command := exec.Command(tier.RequireTool(t, words[0]), words[1:]...)
	command.Dir = string(dir)
	command.Env = append(os.Environ(), "FONTCONFIG_FILE="+filepath.Join(string(dir), "fonts.conf"))
	out, err := command.CombinedOutput()
	if err != nil && words[0] != "pdfsig" { // it fails for a signature that it cannot verify
		t.Fatalf("%s: %v\n%s", line, err, out)
	}

	return string(out)
}

func (dir workDir) writeFile(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(dir), name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A PDF copy has the licence on page 1, followed by notes with a QR code. qpdf accepts it, Poppler
// and MuPDF extract its text, and the QR code in their renderings identifies the licence. The test
// also needs ZXingReader and Noto Serif CJK. No font has the character U+E000.
func TestPDFInOtherPrograms(t *testing.T) {
	const (
		holder = "王𠅤明"
		issuer = "示例市行政审批局"
	)
	dir := workDir(*pictures)
	if dir == "" {
		dir = workDir(t.TempDir())
	}

	a := ofdtest.NewAuthority(t, authority)
	o := asPDF(copyOptions)
	gaps := Gaps{}
	o.OnGaps = func(g Gaps) { gaps = g }
	original := a.Specimen(
		t, "证照名称", "示例执业证", "证照编号", "示例第0001号", "持证主体", holder, "曾用名", "王\ue000明",
		"证照颁发机构", issuer, "证照颁发日期", "2025-01-01", "证照标识", licenceID,
	)
	set := must(fonts.New(must(os.ReadFile("/usr/share/fonts/opentype/noto/NotoSerifCJK-Regular.ttc"))))
	dir.writeFile(t, "copy.pdf", must(Make(original.Zip(t), o, Sealer{Key: a.Signer.Key, Fonts: set})))
	dir.writeFile(t, "fonts.conf", []byte("<fontconfig/>"))
	if gaps.MissingGlyphCount != 1 {
		t.Errorf("gaps.MissingGlyphCount = %v, want 1", gaps.MissingGlyphCount)
	}

	if gaps.OmissionCodes != nil {
		t.Errorf("gaps.OmissionCodes = %v, want nil", gaps.OmissionCodes)
	}

	if gaps.NoQRCode {
		t.Error("gaps.NoQRCode = true, want false")
	}

	onLicence := []string{holder, "王\ue000明", "示例执业证"}
	inNotes := []string{holder, issuer, "示例区教育局（招生办）", "入学登记", "2026-01-3100:00:00", "方框代表"}
	for line, texts := range map[string][]string{
		"qpdf --check copy.pdf":                {"Nosyntaxorstreamencodingerrors"},
		"pdfsig copy.pdf":                      {"Signature#1:", "SignatureFieldName:Seal", "Totaldocumentsigned"},
		"pdftotext -raw -l 1 copy.pdf -":       append(onLicence, "加注件"),
		"pdftotext -raw -f 2 copy.pdf -":       inNotes,
		"mutool draw -F txt -o - copy.pdf 1":   onLicence,
		"mutool draw -F txt -o - copy.pdf 2-N": inNotes,
	} {
		out := strings.Join(strings.Fields(dir.runCommand(t, line)), "")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("%s is missing %q:\n%s", line, text, out)
			}
		}
	}

	for _, page := range []string{"1", "2"} {
		for _, line := range []string{
			"pdftotext -f " + page + " -l " + page + " copy.pdf -",
			"mutool draw -F txt -o - copy.pdf " + page,
		} {
			words := strings.Fields(dir.runCommand(t, line))
			if !slices.Contains(words, licenceID) || !slices.Contains(words, "2025-01-01") {
				t.Errorf("%s = %q, want the identifier and the date, each as one word", line, words)
			}
		}
	}

	out := dir.runCommand(t, "pdffonts copy.pdf")
	if !regexp.MustCompile(`-\n[A-Z]{6}\+.* yes yes yes .*\n$`).MatchString(out) {
		t.Errorf("pdffonts = %s, want one embedded subset with Unicode", out)
	}

	for prefix, line := range map[string]string{
		"poppler": "pdftoppm -r 150 -png copy.pdf poppler",
		"mupdf":   "mutool draw -q -r 150 -o mupdf-%d.png copy.pdf",
	} {
		if out := dir.runCommand(t, line); strings.Contains(strings.ToLower(out), "error") {
			t.Errorf("%s: %s", line, out)
		}

		picture := string(must(os.ReadFile(filepath.Join(string(dir), prefix+"-2.png"))))

		// Without -format, ZXingReader sometimes also finds a linear barcode among the modules.
		scanned := dir.runCommand(t, "ZXingReader -format QRCode -bytes "+prefix+"-2.png")
		for _, shown := range []string{picture, scanned} {
			c, err := formats.Read(shown, nil)
			if err != nil {
				t.Errorf("%s: Read() = %v, want nil", prefix, err)
				continue
			}

			if !c.IsPrintout {
				t.Errorf("%s: IsPrintout = false, want true", prefix)
			}

			if !hasCopyClaims(c) {
				t.Errorf("%s: Read() = %+v, want all the claims of a copy", prefix, c)
			}

			if c.Identifier != licenceID {
				t.Errorf("%s: Identifier = %v, want %v", prefix, c.Identifier, licenceID)
			}

			if !slices.Contains(c.Fields, credential.Claim{Name: "持证主体", Value: holder}) {
				t.Errorf("%s: Fields = %v, want it to contain %v",
					prefix, c.Fields, credential.Claim{Name: "持证主体", Value: holder})
			}
		}
	}
}
