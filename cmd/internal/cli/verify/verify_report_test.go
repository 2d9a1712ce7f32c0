package verify

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/ops/words"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestVerdictFitsTheScreen(t *testing.T) {
	position := uint64(123_456_789)
	long := strings.Repeat("新疆维吾尔自治区生态环境厅 ", 6)
	v := &verdict.Verdict{
		Result: verdict.Indeterminate, ValidAt: 1_800_000_000,
		Reasons: []verdict.Reason{{Code: verdict.CertificateSuspendedPastGrace, ZH: long, EN: strings.Repeat("words ", 40), Detail: strings.Repeat("x", 200)}},
		Checks:  []verdict.Check{{Step: 1, Name: "structure", Outcome: verdict.Passed}, {Step: 8, Name: "status", Outcome: verdict.Unknown, Code: verdict.CertificateSuspendedPastGrace}},
		Credential: &verdict.Credential{
			Format: "HT1", Type: strings.Repeat("1", 64), Presentation: true, Issued: 1_700_000_000, NotBefore: 1_700_000_001, Expires: 1_900_000_000,
			Face: []verdict.Claim{{Name: "姓名", Value: long}},
		},
		Issuer: &verdict.Issuer{Province: "650000", Anchor: strings.Repeat("a", 64), Name: long, Authority: strings.Repeat("9", 64), Status: "granted"},
		Evidence: verdict.Evidence{
			NationalList: 1 << 50, TrustList: &verdict.ListVersion{Version: 1 << 50}, Head: &verdict.HeadVersion{Sequence: 1 << 50, AgeSeconds: 1 << 40},
			Log: &verdict.LogVersion{Size: 1 << 50, Position: &position},
		},
	}
	var b bytes.Buffer
	printVerdict(words.EN.To(&b), v)
	clitest.CheckWidth(t, b.String())
	for _, want := range []string{"INDETERMINATE\n", "certificate-suspended-past-grace", "presentation code", "position"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, b.String())
		}
	}
}

func TestClaimsAreNotTranslated(t *testing.T) {
	var b strings.Builder
	t.Setenv("HUTONG_LANG", "zh")
	c := cli.Root()
	c.SetOut(&b)
	printVerdict(cli.Stdout(c), &verdict.Verdict{Credential: &verdict.Credential{Face: []verdict.Claim{{Name: "address", Value: "no leader"}}}})
	for _, want := range []string{"\n证照", "address  no leader"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &b)
		}
	}
}
