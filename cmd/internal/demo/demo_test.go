//go:build integration

package demo

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
)

func TestLinesFit80Columns(t *testing.T) {
	var out bytes.Buffer
	r := &stepReporter{out: i18n.EN.NewPrinter(&out), format: FormatTable}
	r.addLine(StepLine{
		Step:     phrase.Word(strings.Repeat("证照", 40)),
		Verdict:  "indeterminate",
		Reason:   strings.Repeat("x", 60),
		Expected: "indeterminate",
		MS:       12345.6,
	})
	r.addLine(StepLine{Step: phrase.Word("kill -9 330000-1")})
	for line := range strings.Lines(out.String()) {
		width := 0
		for _, c := range strings.TrimRight(line, "\n") {
			width += terminal.RuneWidth(c)
		}

		if width != 80 {
			t.Errorf("a line takes %d columns, want 80: %q", width, line)
		}
	}
}

func TestReportIsInOneLanguage(t *testing.T) {
	for language, want := range map[i18n.Language]string{
		i18n.EN: "step verdict reason ms ✓ Shanghai revokes invalid expired 1.0",
		i18n.ZH: "步骤 判定 原因 毫秒 ✓ 上海吊销 无效 expired 1.0",
	} {
		var out strings.Builder
		r := &stepReporter{out: language.NewPrinter(&out), format: FormatTable}
		r.printColumnHeadings()
		r.addLine(StepLine{
			Step:     phrase.New("%s revokes", phrase.Word("Shanghai")),
			Verdict:  "invalid",
			Reason:   "expired",
			Expected: "invalid",
			MS:       1,
		})
		if got := i18n.CatalogueKey(strings.ReplaceAll(out.String(), "─", "")); got != want {
			t.Errorf("%s: printed %q, want %q", language, got, want)
		}
	}
}

func TestShortStoryShowsOnlyWrongLines(t *testing.T) {
	const chapterFailed = false
	var out strings.Builder
	r := &stepReporter{out: i18n.EN.NewPrinter(&out)}
	r.printHeading("heading")
	r.addLine(StepLine{Step: phrase.Word("right"), Verdict: "valid", Expected: "valid"})
	r.addLine(StepLine{Step: phrase.Word("wrong"), Verdict: "valid", Expected: "invalid"})
	r.printChapterSummary(phrase.Word("moral"), chapterFailed)
	if got, want := i18n.CatalogueKey(out.String()), "✗ wrong valid 0.0 expected invalid ✗ moral"; got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
}

func TestChapterSummariesFit80Columns(t *testing.T) {
	for _, c := range slices.Concat(newStory(Options{}).chapters(), newStory(Options{GM: true}).chapters()) {
		for _, language := range []i18n.Language{i18n.EN, i18n.ZH} {
			if line := language.Sprintf("✓ %s", c.summary); !strings.HasPrefix(padOrTruncate(line, 80), line) {
				t.Errorf("a line is wider than 80 columns: %s", line)
			}
		}
	}
}

func TestStepLineIsUnexpected(t *testing.T) {
	for _, c := range []struct {
		line StepLine
		want bool
	}{
		{StepLine{}, false},
		{StepLine{Verdict: "valid", Expected: "valid"}, false},
		{StepLine{Verdict: "valid", Reason: "signer-ended-later", Expected: "valid"}, false},
		{StepLine{Verdict: "invalid", Expected: "valid"}, true},
		{StepLine{Verdict: "", Expected: "valid"}, true},
		{StepLine{Verdict: "invalid", Reason: "expired", Expected: "invalid", ExpectedReason: "expired"}, false},
		{
			StepLine{Verdict: "invalid", Reason: "credential-revoked", Expected: "invalid", ExpectedReason: "expired"},
			true,
		},
		{StepLine{Verdict: "indeterminate", Reason: "expired", Expected: "invalid", ExpectedReason: "expired"}, true},
	} {
		if got := c.line.isUnexpected(); got != c.want {
			t.Errorf("isUnexpected(%+v) = %v, want %v", c.line, got, c.want)
		}
	}
}

func TestReportCountsWhatDiffers(t *testing.T) {
	var out bytes.Buffer
	s := &story{stepReporter: &stepReporter{out: i18n.EN.NewPrinter(&out), format: FormatJSON}}
	s.addPropagationLine(StepLine{Step: phrase.Word("a"), Verdict: "valid", Expected: "valid", MS: 10})
	if err := s.checkNoUnexpectedVerdicts(); err != nil {
		t.Errorf("outcome after an expected verdict = %v, want nil", err)
	}

	s.addPropagationLine(StepLine{Step: phrase.Word("b"), Verdict: "valid", Expected: "invalid", MS: 30})
	if err := s.checkNoUnexpectedVerdicts(); err == nil {
		t.Error("outcome after an unexpected verdict = nil, want an error")
	}

	if got := s.delayPercentile(1); got != 30 {
		t.Errorf("delayPercentile(1) = %v, want 30", got)
	}

	dec := json.NewDecoder(&out)
	for i := range 2 {
		var l struct{ Step string }
		if err := dec.Decode(&l); err != nil {
			t.Fatalf("line %d of --json: %v", i, err)
		}
	}
}

func TestForgedCredentialReadsAndDoesNotVerify(t *testing.T) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	expiry := now() - 1
	text, err := qrcode.Encode(qrcode.Claims{
		Province:  "310000",
		Anchor:    "issuer-1",
		Type:      typeIdentity,
		Authority: "11310000000000003L",
		Handle:    [16]byte{1},
		IssuedAt:  expiry - 60,
		ExpiresAt: expiry,
	}, key, nil)
	if err != nil {
		t.Fatal(err)
	}

	forged, err := forgeExpiry(text, expiry)
	if err != nil {
		t.Fatal(err)
	}

	c, err := formats.Read(forged, nil)
	if err != nil {
		t.Fatalf("Read(forged) = %v, want a readable credential", err)
	}

	if c.ExpiresAt != expiry.Add(year) {
		t.Errorf("the forged credential ends at %v, want %v", c.ExpiresAt, expiry.Add(year))
	}

	if key.Public().VerifyRaw(c.Message, c.Signature) {
		t.Error("the forged credential verifies")
	}
}
