//go:build integration

package verdict_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A toolDir is a directory in which other programs work on files.
type toolDir string

func (dir toolDir) run(t *testing.T, args ...string) {
	t.Helper()
	command := exec.Command(tier.RequireTool(t, args[0]), args[1:]...)
	command.Dir = string(dir)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

func (dir toolDir) read(name string) []byte {
	return must(os.ReadFile(filepath.Join(string(dir), name)))
}

func (dir toolDir) write(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(dir), name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// newWorld returns a world that lists the tools' signer and timestamp authority for an algorithm,
// and affirms the named file.
func (dir toolDir) newWorld(t *testing.T, algorithm, affirmed string) *world {
	w := newWorldAffirming(t, dir.read(affirmed))
	w.national.Roots = append(w.national.Roots, dir.read(algorithm+"-root.der"))
	w.province(shanghai).Algorithms = []string{"SM2", "RS256"}
	w.policeAnchor().Certificate = dir.read(algorithm + "-signer.der")
	stamper := newAnchor("stamper", cityHall, dir.read(algorithm+"-stamper.der"))
	stamper.Roles = []list.Role{list.RoleTimestamp}
	stamper.CredentialTypes = []string{}
	stamper.Formats = w.policeAnchor().Formats
	w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, stamper)
	return w
}

// rewriters save in.pdf again as out.pdf.
var rewriters = map[string]verdict.Finding{
	"qpdf in.pdf out.pdf":                                       verdict.FileRewritten,
	"qpdf --linearize in.pdf out.pdf":                           verdict.FileRewritten,
	"qpdf --object-streams=generate in.pdf out.pdf":             verdict.FileRewritten,
	"qpdf --object-streams=generate --linearize in.pdf out.pdf": verdict.FileRewritten,
	"qpdf --qdf in.pdf out.pdf":                                 verdict.FileRewritten,
	"mutool clean in.pdf out.pdf":                               verdict.FileRewritten,
	"mutool clean -gggg -z in.pdf out.pdf":                      verdict.FileRewritten,
	"mutool run update.js in.pdf out.pdf":                       verdict.ChangedAfterSealing,
	"qpdf --encrypt user owner 256 -- in.pdf out.pdf":           verdict.FileEncrypted,
}

// updateScript is MuPDF's script for an incremental update. MuPDF appends to the file that it saves to.
const updateScript = `var document = new PDFDocument(scriptArgs[0]);
document.getTrailer().Root.Lang = "(zh-CN)";
document.save(scriptArgs[1], "incremental");`

// TestPDFTools judges files that PDFBox and BouncyCastle signed, and files that PDFBox, qpdf and
// MuPDF saved afterwards. The signed files are valid, and become invalid if a page is altered. A
// file that a tool has rewritten, updated or encrypted is neither valid nor invalid, and its
// finding says what happened. dir.newWorld trusts the signer of the named file and affirms it.
func TestPDFTools(t *testing.T) {
	var jars []string
	for name := range strings.FieldsSeq("itext5 pdfbox2 fontbox2 commons-logging bcprov bcpkix bcutil") {
		jars = append(jars, tier.RequireTool(t, "/usr/share/java/"+name+".jar"))
	}

	tier.RequireTool(t, "javac")
	dir := toolDir(t.TempDir())
	dir.run(t, "java", "-cp",
		strings.Join(jars, ":"), must(filepath.Abs("testdata/SignPDF.java")), fmt.Sprint(int64(issuedAt)))
	dir.write(t, "update.js", []byte(updateScript))

	for _, algorithm := range []string{"SM2", "RSA"} {
		for shape, want := range map[string]findingList{
			"plain":   nil,
			"direct":  nil,
			"twice":   nil,
			"stamped": {verdict.Timestamped},
		} {
			name := algorithm + "-" + shape + ".pdf"
			t.Run(name, func(t *testing.T) {
				w := dir.newWorld(t, algorithm, name)
				file := dir.read(name)
				if v := w.judgePDF(file); v.Result != verdict.Valid || !slices.Equal(findingsOf(v), want) {
					t.Errorf("verdict = %s %v, want valid %v", v.Result, v.Reasons, want)
				}

				v := w.judgePDF(bytes.Replace(file, []byte("612.0"), []byte("613.0"), 1))
				if v.Result != verdict.Invalid {
					t.Errorf("verdict with a wider page = %s %v, want invalid", v.Result, v.Reasons)
				}

				w.province(shanghai).Algorithms = []string{"SM2"}
				if v := w.judgePDF(file); algorithm == "RSA" && v.Result != verdict.Indeterminate {
					t.Errorf("verdict without a grant of RSA = %s %v, want indeterminate", v.Result, v.Reasons)
				}
			})
		}
	}

	// In a file with an owner password, PDFBox 2.0.27 pads the signature with non-zero bytes, and
	// iText 5.5.13.3 has the signing time only in the encrypted /M.
	for name, want := range map[string]findingList{
		"protected-pdfbox.pdf": nil,
		"protected-itext.pdf":  {verdict.IssueTimeAbsent},
	} {
		t.Run(name, func(t *testing.T) {
			v := dir.newWorld(t, "SM2", name).judgePDF(dir.read(name))
			if v.Result != verdict.Valid || !slices.Equal(findingsOf(v), want) {
				t.Errorf("verdict = %s %v, want valid %v", v.Result, v.Reasons, want)
			}
		})
	}

	t.Run("saved by PDFBox", func(t *testing.T) {
		for name, want := range map[string]verdict.Finding{
			"saved.pdf":     verdict.FileRewritten,
			"updated.pdf":   verdict.ChangedAfterSealing,
			"encrypted.pdf": verdict.FileEncrypted,
			"unsigned.pdf":  verdict.Unsigned,
		} {
			t.Run(name, func(t *testing.T) {
				assertUndecidedWithFinding(t, name,
					dir.newWorld(t, "SM2", "SM2-plain.pdf").judgePDF(dir.read(name)), want)
			})
		}
	})

	worlds := map[string]*world{
		"SM2-stamped.pdf": dir.newWorld(t, "SM2", "SM2-stamped.pdf"),
		"RSA-twice.pdf":   dir.newWorld(t, "RSA", "RSA-twice.pdf"),
	}
	for _, layout := range pdfLayouts {
		name := fmt.Sprintf("own-%d.pdf", layout)
		signing := policeSignatureAt(pdfbuild.Signature{AnnotationOnly: layout == pdfbuild.LayoutStreams})
		dir.write(t, name, pdftest.Seal(t, pdfbuild.New(pdfbuild.Page{Layout: layout}), signing).Data)
		dir.run(t, "qpdf", "--check", name)
		worlds[name] = newWorldAffirming(t, dir.read(name))
	}

	for name, w := range worlds {
		dir.write(t, "in.pdf", dir.read(name))
		for command, want := range rewriters {
			t.Run(name+"/"+command, func(t *testing.T) {
				dir.write(t, "out.pdf", dir.read(name))
				dir.run(t, strings.Fields(command)...)
				assertUndecidedWithFinding(t, name, w.forSubtest(t).judgePDF(dir.read("out.pdf")), want)
				if want != verdict.FileEncrypted { // or a reader that fails on the tool's output would pass
					assertReadable(t, name, dir.read("out.pdf"))
				}
			})
		}
	}
}

func assertReadable(t *testing.T, name string, file []byte) {
	t.Helper()
	f, err := objects.Open(file, nil)
	if err != nil {
		t.Errorf("%s: objects.Open() = %v, want nil", name, err)
		return
	}

	if !f.EndsRevision(len(file)) {
		t.Errorf("%s: the file does not end with a revision", name)
		return
	}

	for number := range int(must(objects.ResolveAs[int64](f, f.Trailer().Get("Size")))) {
		if _, err := f.Resolve(objects.Ref{Number: number}); err != nil {
			t.Errorf("%s: object %d: %v", name, number, err)
		}
	}
}
