package parse

import (
	"cmp"
	"strings"
	"unique"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Census counts the source rows whose licences are in force: they say valid, and have not expired. Each is counted
// once, by the problem that keeps it from passing, or else by its type.
type Census struct {
	problems map[rules.Problem]int
	types    map[string]*int // by the type code in the identifier; "" if there is none
}

// maxCensusTypes bounds the memory for a column of garbage. Further types count as "".
const maxCensusTypes = 1000

func newCensus() Census { return Census{problems: map[rules.Problem]int{}, types: map[string]*int{}} }

// A PackedCensus is an immutable Census in a fraction of the memory, which matters with 10,000 authorities.
type PackedCensus []packedCount

// A packedCount has either a problem or a type.
type packedCount struct {
	typeCode unique.Handle[string]
	count    int
	problem  rules.Problem
}

// Pack returns the present counts.
func (c Census) Pack() PackedCensus {
	packed := make(PackedCensus, 0, len(c.problems)+len(c.types))
	for problem, count := range c.problems {
		packed = append(packed, packedCount{problem: problem, count: count})
	}

	for code, count := range c.types {
		packed = append(packed, packedCount{typeCode: unique.Make(code), count: *count})
	}

	return packed
}

// Unpack returns a new Census with the counts of p.
func (p PackedCensus) Unpack() Census {
	c := newCensus()
	for _, entry := range p {
		if entry.problem != 0 {
			c.problems[entry.problem] = entry.count
		} else {
			c.types[entry.typeCode.Value()] = new(entry.count)
		}
	}

	return c
}

// Total returns the number of licences in force.
func (c Census) Total() (total int) {
	for _, count := range c.problems {
		total += count
	}

	for _, count := range c.types {
		total += *count
	}

	return total
}

// Summary returns the counts as a node takes them, without the name of the source.
func (c Census) Summary() api.SourceSummary {
	summary := api.SourceSummary{Problems: map[string]int{}, Types: map[string]int{}}
	for problem, count := range c.problems {
		summary.Problems[problem.String()] = count
	}

	for code, count := range c.types {
		if *count > 0 {
			summary.Types[code] = *count
		}
	}

	return summary
}

// Merge is rules.MergeRows for the parsed rows of one key, which are about the same licence. The census has counted
// each of their source rows, so Merge corrects it to count the licence once, and returns that correction.
func (c Census) Merge(group []rules.Row, now trust.Time) (merged rules.Row, correction memo.Tally) {
	countedRows := 0
	for i := range group {
		if isCountedByType(&group[i], now) {
			countedRows++
			correction.TypeCode = typeOf(&group[i])
		}
	}

	merged = rules.MergeRows(group)
	switch {
	case merged.Flaw == rules.ProblemTwice && countedRows > 0:
		correction.TypeCount = -countedRows
		correction.Problem = rules.ProblemTwice
		c.problems[rules.ProblemTwice]++
	case countedRows > 1:
		correction.TypeCount = 1 - countedRows
	default:
		return merged, memo.Tally{}
	}

	c.addType(correction.TypeCode, correction.TypeCount)
	return merged, correction
}

// Block records a problem that only the log can show. It does nothing unless r, a row as it was parsed, stands for a
// source row that has been counted by its type.
func (c Census) Block(r *rules.Row, problem rules.Problem, now trust.Time) {
	count := c.types[typeOf(r)]
	isInCensus := count != nil && *count > 0 // a poll may have stored r after the comparison that took the census
	if isInCensus && isCountedByType(r, now) {
		*count--
		c.problems[problem]++
	}
}

// isCountedByType reports whether r is the main row of a source row in force that has no flaw against it.
func isCountedByType(r *rules.Row, now trust.Time) bool {
	// The main row is that of the licence. If the source row has no name for it but a key, it is that of the file.
	isBareFile := r.AffirmsFile && (r.UsesLicenceKey || r.LicenceSubjects == nil)
	isLicence := r.Key.Kind() == statuslog.KindCredential && !isDerived(r) && !isProbablyMistyped(r)
	isSound := r.NamesValidLicence() && !r.HasBadExpires && !r.IsMissing
	isInForce := isSound && !hasExpired(r, now)
	return (isLicence || isBareFile) && isInForce
}

// addType adds to the number of licences of a type.
func (c Census) addType(code string, count int) {
	if c.types[code] == nil && len(c.types) >= maxCensusTypes {
		code = ""
	}

	if c.types[code] == nil {
		c.types[strings.Clone(code)] = new(0) // code may point into a large buffer
	}

	*c.types[code] += count
}

// A censusEntry is what the rows of one source row have in common.
type censusEntry struct {
	hasName    bool // some row names a licence or a file of the authority
	hasExpired bool
	typeCode   string
	problem    rules.Problem // the worst that keeps the licence from passing, or 0
}

// addToEntry folds r, one of the rows to which a source row expands, into the entry of that source row. A row for a
// licence key or a lower version shows that the source row names something, but its date, type and flaw are not the
// licence's own.
func (p *parser) addToEntry(entry *censusEntry, r *rules.Row) {
	entry.hasName = entry.hasName || !r.IsUnnamed()
	if isDerived(r) {
		return
	}

	entry.hasExpired = entry.hasExpired || hasExpired(r, trust.TimeOf(p.now))
	entry.typeCode = cmp.Or(entry.typeCode, typeOf(r))
	entry.problem = max(entry.problem, p.blockingFlaw(r)) // a higher number is a worse flaw
}

// blockingFlaw returns the flaw of r if that keeps its licence from passing, and otherwise 0.
func (p *parser) blockingFlaw(r *rules.Row) rules.Problem {
	// Flaws are ordered by severity. From this one on, a flaw keeps a file from being affirmed for the first time.
	preventsAffirmation := r.Flaw >= rules.ProblemBadTime

	switch {
	case r.Flaw.LeavesStatusUnknown():
		return r.Flaw
	case r.HasBadExpires:
		return rules.ProblemBadTime
	case isProbablyMistyped(r):
		return rules.ProblemOddIdentifier
	case r.AffirmsFile && preventsAffirmation && !p.isAffirmed(r):
		return r.Flaw
	}

	return 0
}

func (p *parser) isAffirmed(r *rules.Row) bool { return p.logView != nil && p.logView.IsAffirmed(r) }

// isProbablyMistyped reports whether r has an irregular identifier that the authority has not confirmed with
// identifier.VerbatimPrefix. The holder's licence is then likely to have a different one, which is not listed.
func isProbablyMistyped(r *rules.Row) bool {
	isIrregular := r.Flaw == rules.ProblemOddIdentifier || r.Flaw == rules.ProblemLowerVersions
	return isIrregular && !isVerbatim(r.Name)
}

// isDerived reports whether r is only the licence key or a lower version of its source row.
func isDerived(r *rules.Row) bool { return r.IsLicenceKey() || r.ImpliedByHigherVersion }

func hasExpired(r *rules.Row, now trust.Time) bool {
	return !r.ExpiresAt.IsZero() && r.ExpiresAt <= now
}

// typeOf returns the type code in the name of r, or "" if that name is no 证照标识.
func typeOf(r *rules.Row) string {
	parts, hasRoot := strings.CutPrefix(r.Name, identifier.RootOID+".")
	if !hasRoot || r.Version == 0 || r.Key.Kind() != statuslog.KindCredential {
		return ""
	}

	code, _, _ := strings.Cut(parts, ".")
	return code
}
