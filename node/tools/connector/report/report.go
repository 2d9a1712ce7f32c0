package report

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// A LineFunc adds one line to the report. p is 0 for an event of a dry run.
type LineFunc func(r *rules.Row, p rules.Problem)

// WriteReport replaces the report with the lines that writeLines adds, and returns the number of
// those with a problem. It does not touch a report that is unchanged.
func (f *Folder) WriteReport(writeLines func(LineFunc) error) (problemCount int, _ error) {
	err := atomicfile.Write(f.ReportPath(), func(file *os.File) error {
		w := sheet.NewFileWriter(file)
		w.Write([]string{"licence", "status", "problem", "column", "example"})
		err := writeLines(func(r *rules.Row, p rules.Problem) {
			w.Write(reportLine(r, p))
			if p != 0 {
				problemCount++
				f.logAdvice(p)
			}
		})
		if err != nil {
			return err
		}

		if err := w.Flush(); err != nil {
			return err
		}

		if haveSameContent(file.Name(), f.ReportPath()) {
			return errReportUnchanged // an error makes atomicfile.Write keep the old file
		}

		return nil
	})

	if errors.Is(err, errReportUnchanged) {
		return problemCount, nil
	}

	return problemCount, err
}

var errReportUnchanged = errors.New("the report is unchanged")

// haveSameContent reports whether two files are readable and equal.
func haveSameContent(pathA, pathB string) bool {
	digestA := fileDigest(pathA)
	return digestA != nil && bytes.Equal(digestA, fileDigest(pathB))
}

// fileDigest returns nil if the file is unreadable.
func fileDigest(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()

	hash := sm3.New()
	if _, err := bufio.NewReader(f).WriteTo(hash); err != nil {
		return nil
	}

	return hash.Sum(nil)
}

func reportLine(r *rules.Row, p rules.Problem) []string {
	column, example := badCell(r, p)
	return []string{r.Name, r.Status.String(), p.String(), column, example}
}

// badCell returns the column that has caused a problem, and an example of a value that works. Both
// are empty if the problem is not about one cell.
func badCell(r *rules.Row, p rules.Problem) (column, example string) {
	switch {
	case p == rules.ProblemMalformed && r.HasBadEffective:
		return "effective", "2026-06-30 16:00:00"
	case p == rules.ProblemMalformed && r.HasBadExpires:
		return badCells[rules.ProblemBadTime].column, badCells[rules.ProblemBadTime].example
	case p == rules.ProblemBadTime && r.HasBadChanged:
		return "changed", "2026-06-30 16:00:00"
	}

	return badCells[p].column, badCells[p].example
}

const exampleIdentifier = "1.2.156.3005.2.11100000000013338W011.11310000002420084Y.1.001.P"

var badCells = map[rules.Problem]struct{ column, example string }{
	rules.ProblemBadTime:        {"expires", "2036-06-30 | 长期"},
	rules.ProblemUnknownStatus:  {"status", "正常 | 暂扣 | 吊销 | 注销"},
	rules.ProblemOddIdentifier:  {"identifier", exampleIdentifier},
	rules.ProblemNoLicence:      {"identifier/handle", exampleIdentifier + " | 000102030405060708090a0b0c0d0e0f"},
	rules.ProblemNoKey:          {"licence", "10001"},
	rules.ProblemBadDigest:      {"digest", "range:" + strings.Repeat("0f", 32)},
	rules.ProblemFileIsURL:      {"file", "archive/10001.pdf"},
	rules.ProblemUnreadableFile: {"file", "archive/10001.pdf"},
}

// logAdvice explains how to fix a problem that usually comes from the query. It logs each problem once.
func (f *Folder) logAdvice(p rules.Problem) {
	wasLogged := f.shared.adviceLogged[p].Swap(true)
	if wasLogged {
		return
	}

	log := f.log.With("problem", p, "file", f.ReportPath())
	switch p {
	case rules.ProblemFileExpiry:
		log.Warn(statement.WarnFileExpiryApplies)
	case rules.ProblemLowerVersions:
		log.Warn(statement.WarnLowerVersionsRemain)
	case rules.ProblemBadTime:
		log.Warn("a date is missing or invalid; set the column expires to the last day of validity, or to 长期 for a permanent licence, and check the columns effective and changed")
	case rules.ProblemNoKey:
		log.Warn("a file has no licence key, so it cannot be affirmed; set the column licence to the licence's primary key in your system")
	case rules.ProblemBadDigest:
		log.Warn("invalid digest; it must start with range: and cover the signed range, not the whole file; if in doubt, use the column file instead")
	case rules.ProblemUnreadableFile:
		log.Warn("a file cannot be used; unless a warning says that its certificate is not enrolled, check its path (relative to the working directory) and permissions, then run `hutong verify` on it")
	case rules.ProblemFileIsURL:
		log.Warn("the column file contains a URL; export the files to a folder or mount the bucket, and put their paths in the column file")
	}
}
