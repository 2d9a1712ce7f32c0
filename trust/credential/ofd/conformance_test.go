//go:build integration

package ofd_test

import (
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

type sampleCert struct {
	SM3 string `json:"sm3Der"`
	PEM string `json:"pem"`
}

type sampleSeal struct {
	HeaderVersion int        `json:"headerVersion"`
	ID            string     `json:"esId"`
	Name          string     `json:"name"`
	From          string     `json:"validStart"`
	Until         string     `json:"validEnd"`
	Maker         sampleCert `json:"maker"`
	Valid         bool       `json:"makerSignatureValid"`
	Signers       []string   `json:"certListSm3"`
}

type sampleSignature struct {
	ID         string `json:"id"`
	File       string `json:"signatureXml"`
	Form       string `json:"format"`
	References struct {
		Total, Match        int
		Mismatched, Missing []string
	} `json:"references"`
	NotReferenced  []string   `json:"packageFilesNotReferenced"`
	DataHash       *bool      `json:"dataHashMatch"`
	Valid          bool       `json:"sm2SignatureValid"`
	Signer         sampleCert `json:"signer"`
	InList         *bool      `json:"signerInSealCertList"`
	SealFile       *bool      `json:"sealFileEqualsEmbeddedSeal"`
	Seal           *sampleSeal
	Time           struct{ TBSTimeInfo string }
	InSignerWindow *bool  `json:"signingTimeInSignerCertValidity"`
	InSealWindow   *bool  `json:"signingTimeInSealValidity"`
	Verdict        string `json:"verdict"`
}

type sampleFile struct {
	File       string
	Signatures []sampleSignature
	Pins       []string
	Verdict    string
}

type samples struct {
	Files []sampleFile
	Seals []struct {
		File       string
		Seal       *sampleSeal
		Verdict    string
		MadeInTime *bool `json:"createDateInMakerCertValidity"`
	}
}

func readExpectedResults(t *testing.T) (dir string, s samples) {
	t.Helper()
	dir = filepath.Join(conformance.Dir(t), "ofd")
	data, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	if os.IsNotExist(err) {
		t.Fatalf("no expected.json in %s", dir)
	}

	if err != nil {
		t.Fatal(err)
	}

	if err := json.Unmarshal(data, &s); err != nil {
		t.Fatal(err)
	}

	return dir, s
}

func readCertificate(t *testing.T, dir, name string) *certs.Certificate {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}

	block, _ := pem.Decode(data)
	if block == nil {
		block = &pem.Block{Bytes: data}
	}

	c, err := certs.Parse(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}

	return c
}

// Each third-party OFD file is verified, and the signer, seal and step outcomes of each signature
// must match expected.json. Malformed, unsigned and tampered files must not pass. Signer and maker
// certificates are supplied directly, because their CA is missing keyCertSign (see
// TestConformanceOFDStrictChain).
func TestConformanceOFDFiles(t *testing.T) {
	dir, all := readExpectedResults(t)
	found, err := filepath.Glob(filepath.Join(dir, "*.ofd"))
	if err != nil {
		t.Fatal(err)
	}

	for _, file := range found {
		if !slices.ContainsFunc(all.Files, func(f sampleFile) bool { return f.File == filepath.Base(file) }) {
			assertDoesNotPassUntrusted(t, file)
		}
	}

	for _, f := range all.Files {
		t.Run(f.File, func(t *testing.T) {
			data, err := os.ReadFile(filepath.Join(dir, f.File))
			if err != nil {
				t.Fatal(err)
			}

			pinned := readPinnedCertificates(t, dir, f.Pins, f.Signatures)
			p, err := ofd.Open(data, nil)
			if f.Verdict == "malformed" {
				if err == nil {
					_, err = p.Verify(sealcheck.TrustOptions{})
				}

				if err == nil {
					t.Error("Open, Verify passed, want a refusal")
				}

				return
			}

			var r *ofd.Report
			if err == nil {
				assertStreamingReaderAgrees(t, data, p)
				r, err = p.Verify(
					sealcheck.TrustOptions{
						Now:              year2100,
						JudgeKey:         ofdtest.AcceptWhileInForce,
						CandidateSigners: pinned,
					},
				)
			}

			if err != nil && (f.Verdict == "unsigned" || f.Verdict == "tampered") {
				t.Logf("rejected, which is not a pass: %v", err)
				return
			}

			if err != nil {
				t.Fatal(err)
			}

			if len(r.Signatures) != len(f.Signatures) {
				t.Fatalf("%d signatures, want %d", len(r.Signatures), len(f.Signatures))
			}

			for i := range f.Signatures {
				assertSignatureMatches(t, &r.Signatures[i], &f.Signatures[i])
			}

			if (f.Verdict == "unsigned" && r.Outcome() == sealcheck.Passed) ||
				(f.Verdict == "tampered" && r.Outcome() == sealcheck.Passed) {
				t.Errorf("Outcome() = %v for a file that is %s", r.Outcome(), f.Verdict)
			}
		})
	}
}

// year2100 is a verification time after all signing times.
const year2100 = trust.Time(4102444800) // 2100

// assertDoesNotPassUntrusted checks that a file without expected results does not pass when there
// are no anchors.
func assertDoesNotPassUntrusted(t *testing.T, file string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	p, err := ofd.Open(data, nil)
	if err != nil {
		t.Logf("%s: %v", filepath.Base(file), err)
		return
	}

	if r, err := p.Verify(sealcheck.TrustOptions{Now: year2100}); err == nil && r.Outcome() == sealcheck.Passed {
		t.Errorf("%s: passed, although nobody is trusted", filepath.Base(file))
	}
}

func readPinnedCertificates(
	t *testing.T,
	dir string,
	names []string,
	signatures []sampleSignature,
) (all []*certs.Certificate) {
	for _, s := range signatures {
		names = append(names, s.Signer.PEM)
		if s.Seal != nil {
			names = append(names, s.Seal.Maker.PEM)
		}
	}

	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name != "" {
			all = append(all, readCertificate(t, dir, name))
		}
	}

	return all
}

func assertSignatureMatches(t *testing.T, got *ofd.Signature, want *sampleSignature) {
	t.Helper()
	assertEqual := func(what string, got, want any) {
		t.Helper()
		if got != want {
			t.Errorf("a signature's %s = %v, want %v", what, got, want)
		}
	}

	assertStepPassed := func(step sealcheck.Step, want *bool) {
		t.Helper()
		if want == nil {
			return // no expected result
		}

		if outcome, checked := got.StepOutcome(step); (checked && outcome == sealcheck.Passed) != *want {
			t.Errorf("signature %s: step %s = %v (checked %v), want passed %v; checks %v",
				got.ID, step, outcome, checked, *want, got.Checks)
		}
	}

	assertEqual("id", got.ID, want.ID)
	assertEqual("file", got.File, want.File)

	// Only the sealed forms have standard names.
	if (got.Seal != nil || want.Seal != nil) && got.Form != want.Form {
		t.Errorf("signature %s: form %s, want %s", got.ID, got.Form, want.Form)
	}

	assertStepPassed(sealcheck.StepSignature, &want.Valid)
	if want.Signer.SM3 != "" && (got.Signer == nil || got.Signer.Digest().String() != want.Signer.SM3) {
		t.Errorf("signature %s: another signer", got.ID)
	}

	if !got.HasCode(sealcheck.CodeCheckMethodUnsupported) { // otherwise the references were not compared
		assertReferencesMatch(t, got, want)
	}

	assertStepPassed(sealcheck.StepSigner, want.InSignerWindow)
	assertStepPassed(sealcheck.StepContent, want.DataHash)
	assertStepPassed(sealcheck.StepSealSigner, want.InList)
	assertStepPassed(sealcheck.StepSealFile, want.SealFile)
	assertStepPassed(sealcheck.StepSealTime, want.InSealWindow)
	if want.Seal != nil {
		assertSealMatches(t, got.Seal, want.Seal)
		assertEqual("maker's signature", !got.HasCode(sealcheck.CodeMakerSignatureInvalid), want.Seal.Valid)
	}

	pinned := want.Signer.PEM != "" && (want.Seal == nil || want.Seal.Maker.PEM != "")
	if want.Verdict == "intact" && pinned && len(got.UncoveredFiles) == 0 && got.Outcome() != sealcheck.Passed {
		t.Errorf("signature %s: Outcome() = %v, want passed; checks %v", got.ID, got.Outcome(), got.Checks)
	}

	if want.Verdict != "intact" && got.Outcome() == sealcheck.Passed {
		t.Errorf("signature %s: Outcome() = passed for one that is %s", got.ID, want.Verdict)
	}
}

func assertReferencesMatch(t *testing.T, got *ofd.Signature, want *sampleSignature) {
	t.Helper()
	if len(got.CoveredFiles) != want.References.Match || got.MissingCount != len(want.References.Missing) {
		t.Errorf("signature %s: %d references match, %d are missing, want %d and %d",
			got.ID, len(got.CoveredFiles), got.MissingCount, want.References.Match, len(want.References.Missing))
	}

	slices.Sort(got.AlteredFiles)
	slices.Sort(want.References.Mismatched)
	if !slices.Equal(got.AlteredFiles, want.References.Mismatched) {
		t.Errorf("signature %s: altered %v, want %v", got.ID, got.AlteredFiles, want.References.Mismatched)
	}

	outcome, _ := got.StepOutcome(sealcheck.StepReferences)
	intact := len(want.References.Mismatched)+len(want.References.Missing) == 0
	if intact != (outcome == sealcheck.Passed) {
		t.Errorf("signature %s: step references = %v, want passed %v", got.ID, outcome, intact)
	}

	uncovered := slices.Concat(got.UncoveredFiles, got.UndisplayedFiles)
	for _, file := range want.NotReferenced {
		if !slices.Contains(uncovered, file) {
			t.Errorf("signature %s: %s is covered, want it not referenced", got.ID, file)
		}
	}

	for _, file := range uncovered {
		// A signature cannot reference its own files, so expected.json leaves them out.
		if !slices.Contains(want.NotReferenced, file) && filepath.Dir(file) != filepath.Dir(got.File) {
			t.Errorf("signature %s: %s is not covered, want it referenced", got.ID, file)
		}
	}
}

func assertSealMatches(t *testing.T, got *eseal.Seal, want *sampleSeal) {
	t.Helper()
	if got == nil {
		t.Fatal("no seal")
	}

	from, _, _ := eseal.ParseTimeText(want.From)
	until, _, _ := eseal.ParseTimeText(want.Until)
	if got.HeaderVersion != want.HeaderVersion {
		t.Errorf("seal: HeaderVersion = %v, want %v", got.HeaderVersion, want.HeaderVersion)
	}

	if got.ID != want.ID {
		t.Errorf("seal: ID = %v, want %v", got.ID, want.ID)
	}

	if got.Name != want.Name {
		t.Errorf("seal: Name = %v, want %v", got.Name, want.Name)
	}

	if got.NotBefore != from {
		t.Errorf("seal: NotBefore = %v, want %v", got.NotBefore, from)
	}

	if got.NotAfter != until {
		t.Errorf("seal: NotAfter = %v, want %v", got.NotAfter, until)
	}

	var signers []string
	for _, der := range got.Signers {
		signers = append(signers, sm3.Sum(der).String())
	}

	for _, d := range got.SignerDigests {
		signers = append(signers, hex.EncodeToString(d.Value))
	}

	if !slices.Equal(signers, want.Signers) {
		t.Errorf("seal lists %v, want %v", signers, want.Signers)
	}
}

// Each third-party seal in expected.json parses, unless it is listed as malformed. Its fields and
// the validity of its maker's signature must match. Other seal files must only not cause a panic.
func TestConformanceOFDSeals(t *testing.T) {
	dir, all := readExpectedResults(t)
	found, err := filepath.Glob(filepath.Join(dir, "*.esl"))
	if err != nil {
		t.Fatal(err)
	}

	for _, file := range found {
		if data, err := os.ReadFile(file); err != nil {
			t.Fatal(err)
		} else if s, err := eseal.ParseSeal(data); err != nil {
			t.Logf("%s: %v", filepath.Base(file), err)
		} else if _, err := certs.Parse(s.Maker); err != nil {
			t.Logf("%s: the maker's certificate: %v", filepath.Base(file), err)
		}
	}

	for _, want := range all.Seals {
		data, err := os.ReadFile(filepath.Join(dir, want.File))
		if err != nil {
			t.Fatal(err)
		}

		s, err := eseal.ParseSeal(data)
		if err != nil {
			if want.Verdict != "malformed" {
				t.Errorf("ParseSeal(%s): %v, want a seal that is %s", want.File, err, want.Verdict)
			}

			continue
		}

		if want.Seal == nil {
			continue
		}

		assertSealMatches(t, s, want.Seal)
		maker, err := certs.Parse(s.Maker)
		if err != nil {
			t.Fatal(err)
		}

		if got := s.VerifyMaker(maker) == nil; got != want.Seal.Valid {
			t.Errorf("%s: VerifyMaker = %v, want %v", want.File, got, want.Seal.Valid)
		}

		if want.MadeInTime != nil && maker.InForce(s.CreatedAt) != *want.MadeInTime {
			t.Errorf("%s: made while the maker's certificate was in force = %v, want %v",
				want.File, !*want.MadeInTime, *want.MadeInTime)
		}
	}
}

// No signature passes under a CA without keyCertSign, even though that CA signed the signer's
// certificate.
func TestConformanceOFDStrictChain(t *testing.T) {
	dir, all := readExpectedResults(t)
	const ca = "certs/ofdrw-root.pem"
	if _, err := os.Stat(filepath.Join(dir, ca)); err != nil {
		t.Fatalf("no %s in %s", ca, dir)
	}

	root := readCertificate(t, dir, ca)
	checked := 0
	for _, f := range all.Files {
		if !slices.Contains(f.Pins, ca) || len(f.Pins) > 1 {
			continue
		}

		data, err := os.ReadFile(filepath.Join(dir, f.File))
		if err != nil {
			t.Fatal(err)
		}

		p, err := ofd.Open(data, nil)
		if err != nil {
			t.Fatal(err)
		}

		r, err := p.Verify(sealcheck.TrustOptions{Now: year2100})
		if err != nil {
			t.Fatal(err)
		}

		for i := range r.Signatures {
			s := &r.Signatures[i]
			checked++
			_, err := certs.NewPool([]*certs.Certificate{root}, nil).FindPath(s.Signer, certs.PathOptions{}, nil)
			if err == nil {
				t.Errorf("%s, signature %s: FindPath() = nil, want no path under a CA without keyCertSign",
					f.File, s.ID)
			}

			if !s.Signer.VerifiesUnder(root) {
				t.Errorf("%s, signature %s: Signer.VerifiesUnder(root) = false, want true", f.File, s.ID)
			}
		}
	}

	if checked == 0 {
		t.Fatal("no file of the folder is pinned to that CA alone")
	}
}

// Tax invoices tag their fields, and state no period of validity.
func TestConformanceTags(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(conformance.Dir(t), "ofd", "*.ofd"))
	if err != nil {
		t.Fatal(err)
	}

	var invoices []string
	for _, path := range paths {
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		c, err := ofd.Read(file, nil)
		if err != nil || c.Tags == nil {
			continue
		}

		if start, expires := c.Tags.Period(); !start.IsZero() || !expires.IsZero() {
			t.Errorf("%s: Period() = %s, %s, want no dates", path, start, expires)
		}

		claims := c.Tags.Fields()
		t.Logf("%s has %d tagged fields", filepath.Base(path), len(claims))
		for _, claim := range claims {
			if claim.Name == "InvoiceCode" && regexp.MustCompile(`^\d{12}$`).MatchString(claim.Value) {
				invoices = append(invoices, filepath.Base(path))
			}
		}
	}

	if want := []string{"999.ofd", "draw_param_ref.ofd"}; !slices.Equal(invoices, want) {
		t.Errorf("files with a tagged invoice code = %v, want %v", invoices, want)
	}
}
