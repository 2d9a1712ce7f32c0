//go:build integration

package verify

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestVerdictFitsTheScreen(t *testing.T) {
	position := uint64(123_456_789)
	long := strings.Repeat("新疆维吾尔自治区生态环境厅 ", 6)
	v := &verdict.Verdict{
		Result:  verdict.Indeterminate,
		ValidAt: 1_800_000_000,
		Reasons: []verdict.Reason{{
			Code:   "file-status-not-stated",
			ZH:     long,
			EN:     strings.Repeat("words ", 40),
			Detail: strings.Repeat("x", 200),
		}},
		Checks: []verdict.Check{
			{Step: 1, Name: "structure", Outcome: verdict.Passed},
			{Step: 8, Name: "status", Outcome: verdict.Unknown, Code: "file-status-not-stated"},
		},
		Credential: &verdict.Credential{
			Format:       "HT1",
			Type:         strings.Repeat("1", 64),
			Presentation: true,
			Issued:       1_700_000_000,
			NotBefore:    1_700_000_001,
			Expires:      1_900_000_000,
			Fields:       []verdict.Claim{{Name: "姓名", Value: long}},
		},
		Issuer: &verdict.Issuer{
			Province:  "650000",
			Anchor:    strings.Repeat("a", 64),
			Name:      long,
			Authority: strings.Repeat("9", 64),
			Status:    "granted",
		},
		Evidence: verdict.Evidence{
			NationalList: 1 << 50,
			TrustList:    &verdict.ListVersion{Version: 1 << 50},
			Head:         &verdict.HeadVersion{Sequence: 1 << 50, AgeSeconds: 1 << 40},
			Log:          &verdict.LogVersion{Size: 1 << 50, Position: &position},
		},
	}
	var b bytes.Buffer
	printVerdict(i18n.EN.NewPrinter(&b), v)
	clitest.AssertFitsScreen(t, b.String())
	for _, want := range []string{"INDETERMINATE\n", "file-status-not-stated", "presentation code", "position"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table is missing %q:\n%s", want, b.String())
		}
	}
}

func TestClaimsAreNotTranslated(t *testing.T) {
	var b strings.Builder
	t.Setenv("HUTONG_LANG", "zh")
	c := cli.Root()
	c.SetOut(&b)
	printVerdict(cli.Stdout(c), &verdict.Verdict{
		Credential: &verdict.Credential{Fields: []verdict.Claim{{Name: "address", Value: "no leader"}}},
	})
	for _, want := range []string{"\n证照", "address  no leader"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table is missing %q:\n%s", want, &b)
		}
	}
}

// Chinese is the default language, and a wrong word in the catalogue would be a wrong verdict at
// the counter.
func TestResultsInChinese(t *testing.T) {
	for result, want := range map[verdict.Result][2]string{
		verdict.Valid:         {"有效", "回执属实"},
		verdict.Invalid:       {"无效", "回执不属实"},
		verdict.Indeterminate: {"无法判定", "回执无法判定"},
		verdict.NotRead:       {"未识别到证照", "未识别到回执"},
	} {
		reason := verdict.Reason{Code: "file-status-not-stated", ZH: "原因", EN: "reason"}
		reason.Advice.ZH = "建议"
		reason.Advice.EN = "advice"
		var b strings.Builder
		printVerdict(i18n.ZH.NewPrinter(&b), &verdict.Verdict{Result: result, Reasons: []verdict.Reason{reason}})
		if start := want[0] + "\n  file-status-not-stated：原因\n    → 建议\n"; !strings.HasPrefix(b.String(), start) {
			t.Errorf("the verdict %s is\n%s\nwant it to start with\n%s", result, &b, start)
		}

		for outcome, o := range receiptOutcomes {
			if got := i18n.ZH.Sprintf("%s", o.headline); o.result == result && got != want[1] {
				t.Errorf("a receipt that is %s = %s, want %s", outcome, got, want[1])
			}
		}
	}
}

func TestAnswerInChinese(t *testing.T) {
	t.Setenv("HUTONG_LANG", "zh")
	for status, want := range map[string]string{
		"active":        "有效",
		"suspended":     "已暂扣",
		"revoked":       "已吊销",
		"not-yet-valid": "尚未生效",
	} {
		var b strings.Builder
		c := cli.Root()
		a := api.Answer{}
		c.SetOut(&b)
		a.Status = status
		_ = emitQueryResponse(c, queryResult{Answer: a})
		if !strings.Contains(b.String(), "\n状态 "+want+"\n") {
			t.Errorf("the answer for %s is\n%s\nwant %s", status, &b, want)
		}
	}
}
