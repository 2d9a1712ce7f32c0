package ofd_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// Real signatures omit the entry file, so an attacker can rewrite it. It must not be able to turn
// the unsigned files next to a signature into the document.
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
			Value:       value(t, a, ofdtest.FormV4),
			ShouldCover: func(name string) bool { return name != "OFD.xml" && name != listFile },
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
		{"another root", inText("OFD.xml", root, other), sealcheck.Unknown, "/" + other},
		{"another version", inText("OFD.xml", "</ofd:DocRoot>", version), sealcheck.Unknown, "/" + other},
		{"the list as the root", inText("OFD.xml", root, listFile), sealcheck.Unknown, "/" + listFile},
		{"the entry file as the root", inText("OFD.xml", root, "OFD.xml"), sealcheck.Unknown, "/OFD.xml"},
	} {
		r := verify(t, c.change(files).Zip(t), trusting(a))
		if !r.MetadataCovered && c.want == sealcheck.Passed {
			t.Errorf("%s: the metadata is not covered", c.name)
		}

		s := &r.Signatures[0]
		got, _ := s.StepOutcome(sealcheck.StepCoverage)
		if got != c.want || r.Outcome() != c.want ||
			(c.uncovered != "" && !slices.Contains(s.UncoveredFiles, c.uncovered)) {
			t.Errorf("%s: coverage %v, uncovered %v, outcome %v, want %v with %q",
				c.name, got, s.UncoveredFiles, r.Outcome(), c.want, c.uncovered)
		}
	}
}
