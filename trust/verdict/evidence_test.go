package verdict_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/verdict"
)

type proof struct {
	kind         string
	showsForgery bool
	findings     string
}

// invalidityProofs lists the findings that make a credential invalid, by what proves it. A gap in a
// list or a lapse of the issuer proves nothing, so its outcome must be Unknown. Only the first
// three kinds may suspect a forgery.
var invalidityProofs = []proof{
	{
		"a broken signature",
		true,
		"signature-invalid algorithm-mismatch seal-invalid time-stamp-invalid other-signature-bad",
	},
	{"altered content", true, "content-altered seal-file-differs"},
	{"an impersonation", true, "issuer-impersonated authority-mismatch"},
	{
		"a revocation",
		false,
		`anchor-withdrawn key-compromised province-withdrawn certificate-revoked certificate-suspended seal-maker-revoked
		other-signature-revoked seal-lost seal-ended seal-suspended credential-suspended credential-rescinded
		credential-cancelled
		credential-lapsed credential-revoked credential-superseded credential-not-active`,
	},
	{"a province's statement", false, "issuer-ruled-out"},
	{
		"a signed limit",
		false,
		`expired not-yet-valid code-ended copy-ended certificate-not-in-force seal-not-in-force seal-of-others
		presentation-unbounded`,
	},
}

// invalidityProofs must list exactly the findings that make a credential invalid. Advice may speak
// of forgery only if the listed evidence shows one.
func TestInvalidNeedsEvidence(t *testing.T) {
	failing := map[string]bool{}
	for _, r := range verdict.AllReasons() {
		at := slices.IndexFunc(invalidityProofs, func(e proof) bool {
			return slices.Contains(strings.Fields(e.findings), string(r.Finding))
		})

		failing[string(r.Finding)] = r.Outcome == verdict.Failed
		if r.Outcome == verdict.Failed && at < 0 {
			t.Errorf("%s makes a credential invalid: name its evidence in this test, or make it Unknown", r.Finding)
		}

		suspectsForgery := strings.Contains(r.Advice.EN, "suspected forger") || strings.Contains(r.Advice.ZH, "涉嫌伪造")
		if suspectsForgery && (at < 0 || !invalidityProofs[at].showsForgery) {
			t.Errorf("the advice of %s suspects a forgery without evidence of one", r.Finding)
		}
	}

	for _, e := range invalidityProofs {
		for code := range strings.FieldsSeq(e.findings) {
			if !failing[code] {
				t.Errorf("%s is listed as %s, but does not make a credential invalid", code, e.kind)
			}
		}
	}
}
