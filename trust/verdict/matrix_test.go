package verdict_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A column is one format of the matrix, with a constructor for a valid credential.
type column struct {
	format string
	issue  func(w *world, at trust.Time)
}

var columns = []column{
	{"HT1", func(w *world, at trust.Time) {
		c := defaultClaims()
		c.IssuedAt = at
		w.cred = w.issueCode(c, keys().policeKey)
	}},
	{"OFD", func(w *world, at trust.Time) { w.useSealedOFD(func(x *ofdOptions) { x.signedAt = at }) }},
}

// eventAt is the time at which timed defects take effect.
var eventAt = now - 10*day

// A timing places the time of issue and the requested time relative to eventAt.
type timing struct {
	name            string
	issued, validAt trust.Time
}

var timings = []timing{
	{"before, −1 s", issuedAt, eventAt - 1},
	{"before, +0 s", issuedAt, eventAt},
	{"before, now", issuedAt, 0},
	{"at, now", eventAt, 0},
	{"after, now", eventAt + day, 0},
}

// untimed is the timing of a defect that does not depend on time.
var untimed = []timing{{"", issuedAt, 0}}

// A defect is one row of the matrix, or one row per timing.
type defect struct {
	name        string
	timed       bool
	skipFormats string                                   // formats in which it cannot occur
	beforeIssue func(w *world, f *column)                // changes the world, before the credential is made
	issue       func(w *world, f *column, at trust.Time) // default: the format's valid credential
	afterIssue  func(w *world, f *column)                // changes the credential or the request
}

const matrixFile = "testdata/matrix.txt"

// TestMatrix issues a QR code (HT1) and an OFD with each defect, such as an altered byte or an
// unlisted issuer, and judges them. A defect that starts at a certain time is tried with
// credentials issued before, at and after that time. Each result and its findings form a cell of a
// Markdown table, which must equal testdata/matrix.txt. -update rewrites that file.
func TestMatrix(t *testing.T) {
	page, err := os.ReadFile(matrixFile)
	if err != nil && !*update {
		t.Fatal(err)
	}

	var lines []string
	complete := true
	part := ""
	for _, d := range defects() {
		if title, isTitle := strings.CutPrefix(d.name, "#"); isTitle {
			part = title
			lines = append(lines, fmt.Sprintf("\n## %s\n\n| defect | times | HT1 | OFD |\n|---|---|---|---|", title))
			continue
		}

		times := untimed
		if d.timed {
			times = timings
		}

		names := []string{}
		cells := ""
		flush := func() {
			when := strings.Join(names, "; ")
			if len(names) == len(timings) {
				when = "any"
			}

			lines = append(lines, fmt.Sprintf("| %s | %s |%s", d.name, when, cells))
		}

		for _, at := range times { // timings with equal results share a row
			timingCells := ""
			for i := range columns {
				want := recordedCell(string(page), part, d.name, at.name, i)
				cell := runMatrixCell(t, part, &d, at, &columns[i], want)
				complete = complete && cell != ""
				timingCells += " " + cell + " |"
			}

			if len(names) > 0 && timingCells != cells {
				flush()
				names = names[:0]
			}

			names = append(names, at.name)
			cells = timingCells
		}

		flush()
	}

	if !complete {
		return // the file as a whole can be compared or rewritten only if every subtest has run
	}

	want := matrixIntro + strings.Join(lines, "\n") + "\n" + pdfMatrix()
	if *update {
		if err := os.WriteFile(matrixFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}

		return
	}

	recordedLines := strings.Split(string(page), "\n")
	for i, line := range strings.Split(want, "\n") {
		if i >= len(recordedLines) || recordedLines[i] != line {
			t.Errorf("the matrix has\n%s\nwant line %d of %s:\n%s",
				line, i+1, matrixFile, append(recordedLines, "")[min(i, len(recordedLines))])
		}
	}
}

// recordedCell returns one cell of the recorded matrix, or "" if the matrix has no such row.
func recordedCell(page, part, defectName, timingName string, columnIndex int) string {
	_, section, _ := strings.Cut(page, "\n## "+part+"\n")
	for line := range strings.Lines(section) {
		row, found := strings.CutPrefix(line, "| "+defectName+" | ")
		if !found {
			continue
		}

		fields := strings.Split(row, " |")
		if fields[0] == "any" || slices.Contains(strings.Split(fields[0], "; "), timingName) {
			return strings.TrimSpace(fields[1+columnIndex])
		}
	}

	return ""
}

// runMatrixCell checks one cell in a subtest and returns its text, or "" if the subtest was not
// selected or did not finish.
func runMatrixCell(t *testing.T, part string, d *defect, at timing, f *column, want string) string {
	if slices.Contains(strings.Fields(d.skipFormats), f.format) {
		return "–"
	}

	cell := ""
	t.Run(part+"/"+d.name+"/"+at.name+"/"+f.format, func(t *testing.T) {
		w := newWorld(t)
		if d.beforeIssue != nil {
			d.beforeIssue(w, f)
		}

		create := d.issue
		if create == nil {
			create = func(w *world, f *column, at trust.Time) { f.issue(w, at) }
		}

		create(w, f, at.issued)
		w.input.ValidAt = at.validAt
		if d.afterIssue != nil {
			d.afterIssue(w, f)
		}

		v := w.judge()
		assertVerdictInvariants(t, v)
		assertStandaloneAgrees(t, w, v)
		cell = string(v.Result)

		// Omit the note that every OFD verdict has here, because no log covers its issuer.
		findings := slices.DeleteFunc(findingsOf(v), func(c verdict.Finding) bool {
			return c == verdict.StatusNotPublished && f.format == "OFD"
		})

		cell += formatFindings(findings)
		if v.Successor != nil {
			cell += fmt.Sprintf(" → %s", v.Successor.Province)
		}

		if cell != want && !*update {
			t.Errorf("verdict = %q, want %q as in %s", cell, want, matrixFile)
		}
	})

	return cell
}

// formatFindings names each finding by its code, followed by its own name if that differs.
func formatFindings(findings []verdict.Finding) (text string) {
	separator := ": "
	for _, f := range findings {
		code := string(f.Reason().Code)
		text += separator + code
		if code != string(f) {
			text += "/" + string(f)
		}

		separator = ", "
	}

	return text
}

const matrixIntro = `# Defects, formats, times

Generated by go test ./trust/verdict -update. This file is the test's expected output: review every change to it.

Each row gives the result and all reasons (code/finding) for a credential with one defect, in each format. A dash means that the defect
cannot occur in that format. → names the province of the successor. The OFD issuer in this test publishes no statuses; its
note status-not-published is omitted.

Some defects take effect at a certain time. Their rows vary two things: whether the credential was issued before, at or after that time,
and the requested time, which is one second earlier (−1 s), that time (+0 s), or now (ten days later). Validity periods are inclusive.
Other tests in trust/verdict cover combined defects and the boundaries of grace and skew.
`

// removeAnchor takes an anchor out of Shanghai's list.
func removeAnchor(w *world, id string) {
	l := w.lists[shanghai]
	l.Anchors = slices.DeleteFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == id })
}
