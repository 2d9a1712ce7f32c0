package demo

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A StepLine is one step of the story. With --json, it is printed as one object with all fields
// present.
type StepLine struct {
	// Step names the step. In JSON it is always in English.
	Step phrase.Text `json:"step"`
	// From is the code of the issuing province.
	From string `json:"from"`
	// At is the code of the province where the step ran.
	At string `json:"at"`
	// Verdict is valid, invalid, indeterminate, not-read or the result of a query. It is empty for
	// other steps.
	Verdict string `json:"verdict"`
	// Reason is the code of the first reason.
	Reason string `json:"reason"`
	// Expected is the expected verdict.
	Expected string `json:"expected"`
	// ExpectedReason is the expected reason. If it is empty, any reason is accepted.
	ExpectedReason string `json:"expectedReason"`
	// MS is the duration in milliseconds. For a status change, it is measured from the
	// acknowledgement.
	MS float64 `json:"ms"`
}

// An outcome is the expected or actual verdict of a step, with an optional reason.
type outcome struct{ verdict, reason string }

// isUnexpected reports whether the verdict or its reason is unexpected.
func (l StepLine) isUnexpected() bool {
	hasWrongVerdict := l.Expected != "" && l.Verdict != l.Expected
	hasWrongReason := l.ExpectedReason != "" && l.Reason != l.ExpectedReason
	return hasWrongVerdict || hasWrongReason
}

// A Format is a way to print the story.
type Format int

// The output formats.
const (
	FormatShort Format = iota // a sentence for each chapter, plus any unexpected lines
	FormatTable               // every line
	FormatJSON                // every line, as one object
)

// A stepReporter prints lines immediately and records those with an unexpected result.
type stepReporter struct {
	out         i18n.Printer
	format      Format
	lineCount   int
	failedLines []StepLine
	delaysMS    []float64 // from the acknowledgement of a status change to the verdict in another province
}

// Column widths. The table is 80 columns wide.
const (
	stepWidth    = 31
	verdictWidth = 13
	reasonWidth  = 22
)

func (r *stepReporter) printHeading(text string) {
	if r.format == FormatTable {
		r.out.Printf("\n%s\n", r.out.Translate(text))
	}
}

func (r *stepReporter) printColumnHeadings() {
	if r.format == FormatTable {
		r.out.Printf("%s %s %s %s\n",
			padOrTruncate(r.out.Translate("step"), stepWidth+3),
			padOrTruncate(r.out.Translate("verdict"), verdictWidth),
			padOrTruncate(r.out.Translate("reason"), reasonWidth), r.out.Pick("    毫秒", "      ms"))
		r.out.Printf("%s\n", strings.Repeat("─", 80))
	}
}

func (r *stepReporter) addLine(line StepLine) {
	r.lineCount++
	if line.isUnexpected() {
		r.failedLines = append(r.failedLines, line)
	}

	if r.format == FormatJSON {
		line.Step = phrase.Word(strings.TrimSpace(line.Step.String()))
		_ = json.NewEncoder(r.out.Out).Encode(line) // a broken pipe is reported when the summary is written
		return
	}

	if r.format == FormatShort && !line.isUnexpected() {
		return
	}

	mark := " "
	if line.isUnexpected() {
		mark = "✗"
	} else if line.Expected != "" {
		mark = "✓"
	}

	step := r.out.Sprintf("%s", line.Step)
	reason := line.Reason
	if reason == reasonAltered { // the only reason that is not a code
		reason = r.out.Translate(reason)
	}

	r.out.Printf("%s %s  %s %s %8.1f\n",
		mark, padOrTruncate(step, stepWidth), padOrTruncate(r.out.Translate(line.Verdict), verdictWidth),
		padOrTruncate(reason, reasonWidth), line.MS)
	if line.isUnexpected() {
		r.out.Printf("  expected %s %s\n", phrase.Word(line.Expected), line.ExpectedReason)
	}
}

// printChapterSummary prints the summary of a chapter. It does so only in the short format.
func (r *stepReporter) printChapterSummary(summary phrase.Text, passed bool) {
	if r.format != FormatShort {
		return
	}

	mark := "✓"
	if !passed {
		mark = "✗"
	}

	r.out.Printf("%s %s\n", mark, summary)
}

// addPropagationLine adds a line and records its duration as a propagation delay.
func (r *stepReporter) addPropagationLine(l StepLine) {
	r.delaysMS = append(r.delaysMS, l.MS)
	r.addLine(l)
}

// delayPercentile returns the p-quantile of the delays, 0 ≤ p ≤ 1.
func (r *stepReporter) delayPercentile(p float64) float64 {
	if len(r.delaysMS) == 0 {
		return 0
	}

	sorted := slices.Sorted(slices.Values(r.delaysMS))
	return sorted[int(p*float64(len(sorted)-1)+0.5)]
}

// terminal counts characters of ambiguous width, such as ✓ and ─, as one column in every locale.
var terminal = &runewidth.Condition{StrictEmojiNeutral: true}

// padOrTruncate pads or truncates s to width terminal columns.
func padOrTruncate(s string, width int) string {
	return terminal.FillRight(terminal.Truncate(s, width, ""), width)
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
