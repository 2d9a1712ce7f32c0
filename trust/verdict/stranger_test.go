package verdict_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// judgeBeforeAndAfterRevocation returns the verdicts on an OFD file while the police have said nothing about
// its identifier, and after they have revoked it.
func judgeBeforeAndAfterRevocation(t *testing.T, change func(*world, *ofdOptions)) (before, after *verdict.Verdict) {
	w := newWorld(t)
	withLicenceOFD(onlyKey1, onlyKey1)(w)
	coverage := w.policeAnchor().StatusCoverage
	w.useSealedOFD(func(x *ofdOptions) { change(w, x) })
	w.policeAnchor().StatusCoverage = coverage
	before = w.judge()

	withStatusUnderKey(subjectKey1, police, 3, statuslog.StatusRevoked)(w)
	w.cred = must(ofd.Read(w.file, nil))
	return before, w.judge()
}

func replaceIn(name, old, replacement string) func(ofdtest.Files) ofdtest.Files {
	return func(files ofdtest.Files) ofdtest.Files {
		return files.Replace(name, old, replacement)
	}
}

func coversOnlyThePage(name string) bool { return name == pageFile }

func TestAnUnsignedIdentifierRevealsNothing(t *testing.T) {
	editIdentifier := replaceIn("OFD.xml", "20260001", "20260002")
	for name, change := range map[string]func(*world, *ofdOptions){
		"edited":   func(_ *world, x *ofdOptions) { x.editFiles = editIdentifier },
		"unsigned": func(_ *world, x *ofdOptions) { x.signing.ShouldCover = coversOnlyThePage },
		"edited, and signed again by anybody": func(_ *world, x *ofdOptions) {
			x.editFiles = editIdentifier
			x.laterSignature = func(o *ofdtest.SignOptions) { o.Value.Signer = newSelfSigner("店", "", keys().leafKey) }
		},
		"self-sealed in the authority's name": func(_ *world, x *ofdOptions) {
			x.signer = newSelfSigner("局", police, keys().leafKey)
		},
		"sealed by a company": func(_ *world, x *ofdOptions) { x.signer = newCertifiedSigner("店", stranger) },
		"sealed by another authority": func(w *world, x *ofdOptions) {
			x.signer = w.listNewSigner(library)
		},
		"sealed by a namesake with its own code": func(_ *world, x *ofdOptions) {
			x.signer = newCertifiedSigner("police", stranger)
		},
		"sealed by a listed namesake": func(w *world, x *ofdOptions) {
			x.signer = w.listSigner(library, newCertifiedSigner("police", ""))
		},
		"edited under a renewal": func(_ *world, x *ofdOptions) {
			x.signer = newCertifiedSigner("局", police)
			x.editFiles = editIdentifier
		},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := judgeBeforeAndAfterRevocation(t, change)
			hasSameReasons := reflect.DeepEqual(before.Reasons, after.Reasons)
			if before.Result != after.Result || !hasSameReasons || after.StatusSince != 0 {
				t.Errorf("the revocation changes the verdict from %v to %v", findingsOf(before), findingsOf(after))
			}

			if !after.Subject.IsZero() && name != "unsigned" { // that file is known by its signed range
				t.Error("the verdict has a subject for its usage record")
			}
		})
	}
}

func TestASignedIdentifierIsLookedUp(t *testing.T) {
	for name, change := range map[string]func(*world, *ofdOptions){
		"under a renewal": func(_ *world, x *ofdOptions) { x.signer = newCertifiedSigner("局", police) },
		"on an altered page": func(_ *world, x *ofdOptions) {
			x.editFiles = replaceIn(pageFile, "<", " <")
		},
		"by the issuer's second signature": func(_ *world, x *ofdOptions) {
			x.signing.ShouldCover = coversOnlyThePage
			x.laterSignature = func(*ofdtest.SignOptions) {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			if _, after := judgeBeforeAndAfterRevocation(t, change); !after.HasFinding(verdict.CredentialRevoked) {
				t.Errorf("Judge() = %v, want the revocation", findingsOf(after))
			}
		})
	}
}
