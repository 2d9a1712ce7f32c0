package ofd_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Real signatures omit the entry file, OFD.xml, so an attacker can rewrite it. If it is changed to
// name an unsigned file as the document, the outcome is unknown and that file is reported as
// uncovered.
func TestEntryFileNotCovered(t *testing.T) {
	const (
		folder  = "Doc_0/Signs/Sign_0/"
		root    = "Doc_0/Document.xml"
		other   = folder + "d.dat"
		version = `</ofd:DocRoot><ofd:Versions><ofd:Version ID="1" Index="1" Current="true" BaseLoc="` + other +
			`"/></ofd:Versions>`
	)
	a := ofdtest.NewAuthority(t, "")
	files := ofdtest.Document().
		WithFile("CustomDatas.xml", []byte(`<CustomDatas><CustomData Name="ZZBH">1</CustomData></CustomDatas>`)).
		Sign(t, ofdtest.SignOptions{
			Value:       newSignedValue(t, a, ofdtest.FormV4),
			ShouldCover: func(name string) bool { return name != "OFD.xml" && name != signatureList },
		}).
		WithFile(other, []byte(`<Document><Pages><Page ID="1" BaseLoc="Signs/Sign_0/p.dat"/></Pages></Document>`)).
		WithFile(folder+"p.dat", []byte(`<Page><Content>forged</Content></Page>`))
	for _, c := range []struct {
		name      string
		change    func(ofdtest.Files) ofdtest.Files
		want      sealcheck.Outcome
		uncovered string
	}{
		{"as it was signed", func(f ofdtest.Files) ofdtest.Files { return f.WithoutFile(other) }, sealcheck.Passed, ""},
		{"another root", replaceInFile("OFD.xml", root, other), sealcheck.Unknown, "/" + other},
		{"another version", replaceInFile("OFD.xml", "</ofd:DocRoot>", version), sealcheck.Unknown, "/" + other},
		{"the list as the root", replaceInFile("OFD.xml", root, signatureList), sealcheck.Unknown, "/" + signatureList},
		{"the entry file as the root", replaceInFile("OFD.xml", root, "OFD.xml"), sealcheck.Unknown, "/OFD.xml"},
	} {
		r := mustVerify(t, c.change(files).Zip(t), trustOnly(a))
		if !r.MetadataCovered && c.want == sealcheck.Passed {
			t.Errorf("%s: the metadata is not covered", c.name)
		}

		s := &r.Signatures[0]
		got, _ := s.StepOutcome(sealcheck.StepCoverage)
		if got != c.want {
			t.Errorf("%s: outcome of the coverage step = %v, want %v", c.name, got, c.want)
		}

		if r.Outcome() != c.want {
			t.Errorf("%s: Outcome() = %v, want %v", c.name, r.Outcome(), c.want)
		}

		if c.uncovered != "" && !slices.Contains(s.UncoveredFiles, c.uncovered) {
			t.Errorf("%s: UncoveredFiles = %v, want it to contain %v", c.name, s.UncoveredFiles, c.uncovered)
		}
	}
}
