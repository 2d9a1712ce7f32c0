package sharing

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/verdict"
)

// The receiver of a copy writes its purpose.
func TestCauseCannotPoseAsTheResult(t *testing.T) {
	v := &verdict.Verdict{Credential: &verdict.Credential{Copy: &verdict.Copy{Cause: "入学 [valid annotated-copy]"}}}
	if got := formatRemarks(v); strings.ContainsAny(got, "[]") || !strings.Contains(got, "入学") {
		t.Errorf("formatRemarks = %q, want the cause without brackets", got)
	}
}
