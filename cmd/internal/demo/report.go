package demo

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A Line is one step of the story. With --json, it is printed as one object with all fields present.
type Line struct {
	// English in JSON
	Step phrase.Text `json:"step"`
	// code of the issuing province
	From string `json:"from"`
	// code of the province where the step ran
	At string `json:"at"`
	// valid, invalid, indeterminate or not-read, or a query's result; else empty
	Verdict string `json:"verdict"`
	// code of the first reason
	Reason string `json:"reason"`
	// verdict
	Expected string `json:"expected"`
	// empty accepts any reason
	ExpectedReason string `json:"expectedReason"`
	// duration; for a status change, measured from its acknowledgement
	MS float64 `json:"ms"`
}

// expect is an expected verdict with an optional reason.
type expect struct{ verdict, reason string }

// wrong reports whether the verdict or its reason is unexpected.
func (l Line) wrong() bool {
	return (l.Expected != "" && l.Verdict != l.Expected) || (l.ExpectedReason != "" && l.Reason != l.ExpectedReason)
}

// A Form is a way to print the story.
type Form int

// The forms of the story.
const (
	Short Form = iota // a sentence for each chapter, and the lines that are wrong
	Table             // every line
	JSON              // every line, as one object
)

// A report prints lines immediately and records the wrong ones.
type report struct {
	out    i18n.Printer
	form   Form
	lines  int
	wrongs []Line
	delays []float64 // from the acknowledgement of a status change to the verdict in another province
}

// Column widths. The table is 80 columns wide.
const (
	stepWidth    = 31
	verdictWidth = 13
	reasonWidth  = 22
)

func (r *report) heading(text string) {
	if r.form == Table {
		r.out.Printf("\n%s\n", r.out.Text(text))
	}
}

func (r *report) columnHeadings() {
	if r.form == Table {
		r.out.Printf(
			"%s %s %s %s\n",
			pad(r.out.Text("step"), stepWidth+3),
			pad(r.out.Text("verdict"), verdictWidth),
			pad(r.out.Text("reason"), reasonWidth),
			r.out.Pick("    毫秒", "      ms"),
		)
		r.out.Printf("%s\n", strings.Repeat("─", 80))
	}
}

func (r *report) add(l Line) {
	r.lines++
	if l.wrong() {
		r.wrongs = append(r.wrongs, l)
	}

	if r.form == JSON {
		l.Step = phrase.Word(strings.TrimSpace(l.Step.String()))
		_ = json.NewEncoder(r.out.Out).Encode(l) // writing the summary reports a broken pipe
		return
	}

	if r.form == Short && !l.wrong() {
		return
	}

	mark := " "
	if l.wrong() {
		mark = "✗"
	} else if l.Expected != "" {
		mark = "✓"
	}

	step := r.out.Sprintf("%s", l.Step)
	reason := l.Reason
	if reason == altered { // the only reason that is no code
		reason = r.out.Text(reason)
	}

	r.out.Printf("%s %s  %s %s %8.1f\n",
		mark, pad(step, stepWidth), pad(r.out.Text(l.Verdict), verdictWidth), pad(reason, reasonWidth), l.MS)
	if l.wrong() {
		r.out.Printf("  expected %s %s\n", phrase.Word(l.Expected), l.ExpectedReason)
	}
}

// conclude prints the moral of a chapter in the short story.
func (r *report) conclude(moral phrase.Text, right bool) {
	if r.form != Short {
		return
	}

	mark := "✓"
	if !right {
		mark = "✗"
	}

	r.out.Printf("%s %s\n", mark, moral)
}

// delayed adds a line and records its duration as a propagation delay.
func (r *report) delayed(l Line) {
	r.delays = append(r.delays, l.MS)
	r.add(l)
}

// percentile returns the p-quantile of the delays, 0 ≤ p ≤ 1.
func (r *report) percentile(p float64) float64 {
	if len(r.delays) == 0 {
		return 0
	}

	sorted := slices.Sorted(slices.Values(r.delays))
	return sorted[int(p*float64(len(sorted)-1)+0.5)]
}

// pad pads or truncates s to width terminal columns.
func pad(s string, width int) string {
	used := 0
	for i, c := range s {
		w := columns(c)
		if used+w > width {
			return s[:i] + strings.Repeat(" ", width-used)
		}

		used += w
	}

	return s + strings.Repeat(" ", width-used)
}

// columns returns the terminal width of a character. It covers the wide blocks of Unicode TR11 that
// occur here.
func columns(c rune) int {
	if c >= 0x1100 && (c <= 0x115f ||
		(c >= 0x2e80 && c <= 0xa4cf) ||
		(c >= 0xac00 && c <= 0xd7a3) ||
		(c >= 0xf900 && c <= 0xfaff) ||
		(c >= 0xfe30 && c <= 0xfe6f) ||
		(c >= 0xff00 && c <= 0xff60) ||
		(c >= 0xffe0 && c <= 0xffe6) ||
		(c >= 0x20000 && c <= 0x3fffd)) {
		return 2
	}

	return 1
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
