package verdict_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A column is one format of the matrix, with its anchor and a constructor for a valid credential.
type column struct {
	format    string
	province  trust.Province
	anchor    string
	authority string
	make      func(w *world, at trust.Time)
}

var columns = []column{
	{"HT1", shanghai, "police", police, func(w *world, at trust.Time) {
		c := claims()
		c.Issued = at
		w.c = w.issue(c, keys().policeKey)
	}},
	{sdjwt.Format, shanghai, "police", police, func(w *world, at trust.Time) { w.sdjwt(func(c *sdjwt.Contents) { c.Issued = at }) }},
	{"OFD", shanghai, "police", police, func(w *world, at trust.Time) { w.sealed(func(x *sealing) { x.at = at }) }},
	{"HC1", austria, "at", "AT-MOH", func(w *world, at trust.Time) {
		code := qrcodetest.HC1{
			Issuer: "AT", Issued: at, Expires: now + day, Health: qrcodetest.Health("v"), KID: qrcodetest.CertificateKID(w.anchor(austria, "at").Certificate),
		}
		w.c = must(qrcode.Decode(must(code.Sign(keys().partnerKey))))
		w.c.Type = health
	}},
}

// moment is the time at which timed defects take effect.
var moment = now - 10*day

// A timing places the time of issue and the requested time relative to moment.
type timing struct {
	name            string
	issued, validAt trust.Time
}

var timings = []timing{
	{"before, −1 s", issued, moment - 1},
	{"before, +0 s", issued, moment},
	{"before, now", issued, 0},
	{"at, now", moment, 0},
	{"after, now", moment + day, 0},
}

// untimed is the timing of a defect that does not depend on time.
var untimed = []timing{{"", issued, 0}}

// A defect is one row of the matrix, or one row per timing.
type defect struct {
	name   string
	timed  bool
	not    string                                   // formats in which it cannot occur
	before func(w *world, f *column)                // changes the world, before the credential is made
	make   func(w *world, f *column, at trust.Time) // default: the format's valid credential
	after  func(w *world, f *column)                // changes the credential or the request
}

const matrixPage = "../../docs/reference/verdict-matrix.md"

// TestMatrix judges every defect in every format and timing, and compares the results with docs/reference/verdict-matrix.md. -update rewrites it.
func TestMatrix(t *testing.T) {
	var lines []string
	part := ""
	for _, d := range defects() {
		if title, isTitle := strings.CutPrefix(d.name, "#"); isTitle {
			part = title
			lines = append(lines, fmt.Sprintf("\n## %s\n\n| defect | times | HT1 | dc+sd-jwt | OFD | HC1 |\n|---|---|---|---|---|---|", title))
			continue
		}
		times := untimed
		if d.timed {
			times = timings
		}
		names, cells := []string{}, ""
		flush := func() {
			when := strings.Join(names, "; ")
			if len(names) == len(timings) {
				when = "any"
			}
			lines = append(lines, fmt.Sprintf("| %s | %s |%s", d.name, when, cells))
		}
		for _, at := range times { // timings with equal results share a row
			own := ""
			for i := range columns {
				own += " " + matrixCell(t, part, &d, at, &columns[i]) + " |"
			}
			if len(names) > 0 && own != cells {
				flush()
				names = names[:0]
			}
			names, cells = append(names, at.name), own
		}
		flush()
	}
	want := matrixIntro + strings.Join(lines, "\n") + "\n" + pdfMatrix()
	if *update {
		if err := os.WriteFile(matrixPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(matrixPage)
	if err != nil {
		t.Fatal(err)
	}
	held := strings.Split(string(page), "\n")
	for i, line := range strings.Split(want, "\n") {
		if i >= len(held) || held[i] != line {
			t.Errorf("the matrix has\n%s\nwant line %d of %s:\n%s", line, i+1, matrixPage, append(held, "")[min(i, len(held))])
		}
	}
}

func matrixCell(t *testing.T, part string, d *defect, at timing, f *column) string {
	if slices.Contains(strings.Fields(d.not), f.format) {
		return "–"
	}
	cell := ""
	t.Run(part+"/"+d.name+"/"+at.name+"/"+f.format, func(t *testing.T) {
		w := newWorld(t)
		if d.before != nil {
			d.before(w, f)
		}
		create := d.make
		if create == nil {
			create = func(w *world, f *column, at trust.Time) { f.make(w, at) }
		}
		create(w, f, at.issued)
		w.q.ValidAt = at.validAt
		if d.after != nil {
			d.after(w, f)
		}
		v := w.judge()
		checkConsistent(t, v)
		cell = string(v.Result)
		// Omit the note that every OFD and HC1 verdict has here, because no log covers their issuers.
		said := slices.DeleteFunc(codesOf(v), func(c verdict.Code) bool {
			return c == verdict.CoverageNone && (f.format == "OFD" || f.format == "HC1")
		})
		for i, c := range said {
			cell += map[bool]string{true: ": ", false: ", "}[i == 0] + "`" + string(c) + "`"
		}
		if v.Successor != nil {
			cell += fmt.Sprintf(" → %s", v.Successor.Province)
		}
	})
	return cell
}

const matrixIntro = `# Defects, formats, times

<!-- Generated by go test ./trust/verdict -update. This page is the test's expected output: review every change to it. -->

Each row gives the result and all [reasons](verdicts.md) for a credential with one defect, in each format. A dash means that the defect
cannot occur in that format. → names the province of the successor. The OFD and HC1 issuers in this test publish no statuses; their
note ` + "`coverage-none`" + ` is omitted.

Some defects take effect at a certain time. Their rows vary two things: whether the credential was issued before, at or after that time,
and the requested time, which is one second earlier (−1 s), that time (+0 s), or now (ten days later). Validity periods are inclusive.
Other tests in trust/verdict cover combined defects and the boundaries of grace and skew.
`

// anchorOf returns the anchor of a format's credential.
func (w *world) anchorOf(f *column) *list.Anchor { return w.anchor(f.province, f.anchor) }

// drop takes the format's anchor out of the list.
func drop(w *world, f *column) {
	l := w.lists[f.province]
	l.Anchors = slices.DeleteFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == f.anchor })
}
