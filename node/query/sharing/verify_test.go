package sharing

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/verdict"
)

// Whoever requests a copy chooses the text of its cause. A response gives the verdict in square
// brackets, so brackets are removed from that text.
func TestCauseCannotPoseAsTheResult(t *testing.T) {
	v := &verdict.Verdict{Credential: &verdict.Credential{Copy: &verdict.Copy{Cause: "入学 [valid annotated-copy]"}}}
	if got := formatRemarks(v); strings.ContainsAny(got, "[]") || !strings.Contains(got, "入学") {
		t.Errorf("formatRemarks = %q, want the cause without brackets", got)
	}
}
