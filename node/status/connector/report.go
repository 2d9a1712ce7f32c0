package connector

import (
	"encoding/csv"
	"os"
	"path/filepath"
	"strings"
)

// ReportFile is the file in the state directory that lists the rows with a Problem. It has identifiers.
const ReportFile = "report.csv"

// A Problem says why a row needs a person. docs/integrate/sync.md explains each.
type Problem uint8

// The flaws of a row come first, from the mildest to the worst. Those from Future on leave its status unknown.
const (
	BadReason Problem = iota + 1
	BadTime
	OddIdentifier
	Future
	UnknownStatus
	Malformed
	Twice
	OtherAuthority
	NoLicence

	Missing
	Final
	InDoubt
	Older
	ByPerson
	NotYet
	HistoryFull

	// These hold a change back.
	Unconfirmed
	Unapproved
	Rejected
)

var problemNames = [...]string{
	0: "-", BadReason: "bad-reason", BadTime: "bad-time", OddIdentifier: "odd-identifier", Future: "future", UnknownStatus: "unknown-status",
	Malformed: "malformed", Twice: "twice", OtherAuthority: "other-authority", NoLicence: "no-licence", Missing: "missing", Final: "final",
	InDoubt: "in-doubt", Older: "older", ByPerson: "by-person", NotYet: "not-yet", HistoryFull: "history-full",
	Unconfirmed: "unconfirmed", Unapproved: "unapproved", Rejected: "rejected",
}

// String returns the code in the report.
func (p Problem) String() string { return problemNames[p] }

func (p Problem) hidesStatus() bool { return p >= Future }

// A reporter adds one line to the report.
type reporter func(r *row, p Problem)

// writeReport replaces the report with the lines that fill adds, and returns their number.
func writeReport(dir string, fill func(reporter) error) (lines int, _ error) {
	err := replace(filepath.Join(dir, ReportFile), func(f *os.File) error {
		w := csv.NewWriter(f) // it keeps its first error
		_ = w.Write([]string{"licence", "status", "problem"})
		err := fill(func(r *row, p Problem) {
			name := r.name
			if name != "" && strings.ContainsAny(name[:1], "=+-@") { // a spreadsheet would run it
				name = "'" + name
			}
			lines++
			_ = w.Write([]string{name, r.status.String(), p.String()})
		})
		if w.Flush(); err != nil {
			return err
		}
		return w.Error()
	})
	return lines, err
}
