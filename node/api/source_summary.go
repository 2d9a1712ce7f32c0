package api

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The limits of a SourceSummary.
const (
	MaxSummaryTypes = 64
	MaxSummaryBytes = 8 << 10
	maxSummaryCount = 1_000_000_000
)

// A SourceSummary counts the licences in force in one source of the calling authority: the rows that
// say valid and have not expired. Each is counted once, in problems, types or otherTypes. A summary
// has no identifier and no other cell. It is not replicated state, and no verdict depends on it.
type SourceSummary struct {
	Source string `json:"source"` // the source's name, as in its heartbeats
	// the licences that a problem of their row keeps from passing, by the problem's name in the
	// connector's report
	Problems map[string]int `json:"problems,omitempty"`
	// the other licences, by the 21-character type code in their identifier; at most 64 types
	Types map[string]int `json:"types,omitempty"`
	// the licences of any further type, and those whose row does not show a type
	OtherTypes int `json:"otherTypes,omitzero"`
	// the licences and files that are indeterminate until a person confirms a mass change
	Held int `json:"held,omitzero"`
	// for a table with many authorities, 16 hexadecimal digits that distinguish it from other such tables
	Store string `json:"store,omitzero"`
	// the licences in force in that table that belong to no authority; the latest summary with the same
	// store counts, and no authority sees the number
	Strays int `json:"strays,omitzero"`
}

// A SummaryReceipt confirms that a node has taken a SourceSummary.
type SummaryReceipt struct {
	Received trust.Time `json:"received"`
}

// ProblemNotLoaded stands in a summary for all licences of an authority whose first load has been refused.
const ProblemNotLoaded = "not-loaded"

// storeIDDigits is the length of SourceSummary.Store.
const storeIDDigits = 16

// The problems that a summary may name. docs/reference/connector.md explains them.
var (
	// harmlessProblems are reported although the licence can pass.
	harmlessProblems = []string{"file-expiry", "bad-reason", "lower-versions"}
	blockingProblems = []string{
		"bad-time", "no-key", "bad-file", "future", "unknown-status", "malformed", "twice", "other-authority",
		"no-licence", "bad-digest", "file-is-url", "unreadable-file", "missing", "final", "in-doubt", "older",
		"by-person", "not-yet", "history-full", "unconfirmed", "no-interval", "odd-identifier", ProblemNotLoaded,
	}
)

// IsBlockingProblem reports whether name is a problem of a row that keeps its licence from passing.
func IsBlockingProblem(name string) bool { return slices.Contains(blockingProblems, name) }

// isTypeCode reports whether text has the form of a 证照类型代码: a credit code and three digits. A
// citizen number in the credit code's place would be personal data.
func isTypeCode(text string) bool {
	const creditCodeBytes, typeCodeBytes = 18, 21
	if len(text) != typeCodeBytes {
		return false
	}

	definer, number := text[:creditCodeBytes], text[creditCodeBytes:]
	return characters.ConsistsOf(definer, characters.Upper+characters.Digits, creditCodeBytes) &&
		characters.ConsistsOf(number, characters.Digits, len(number)) &&
		!identifier.CheckCitizenNumber(definer).OK()
}

// LimitTypes keeps the MaxSummaryTypes most frequent type codes in s.Types. It moves the counts of
// all other keys, including the empty one, to s.OtherTypes.
func (s *SourceSummary) LimitTypes() {
	codes := slices.SortedFunc(maps.Keys(s.Types), func(a, b string) int {
		return cmp.Or(cmp.Compare(s.Types[b], s.Types[a]), cmp.Compare(a, b))
	})

	keptCount := 0
	for _, code := range codes {
		if keptCount < MaxSummaryTypes && isTypeCode(code) {
			keptCount++
			continue
		}

		s.OtherTypes += s.Types[code]
		delete(s.Types, code)
	}
}

// Check returns a Malformed refusal unless s has only known names and plausible counts. The refusal
// quotes nothing, because a faulty sender may have put a cell where a name belongs.
func (s *SourceSummary) Check() error {
	if err := statuslog.CheckSourceName(s.Source); err != nil {
		return err
	}

	if len(s.Types) > MaxSummaryTypes {
		return trust.BadField("types", "has %d entries, must have at most %d", len(s.Types), MaxSummaryTypes)
	}

	isStoreID := len(s.Store) == storeIDDigits &&
		characters.ConsistsOf(s.Store, characters.Digits+"abcdef", storeIDDigits)
	if !isStoreID && (s.Store != "" || s.Strays != 0) {
		return trust.BadField("store", "must have %d lower-case hexadecimal digits", storeIDDigits)
	}

	counts := []int{s.OtherTypes, s.Held, s.Strays}
	for code, count := range s.Types {
		if !isTypeCode(code) {
			return trust.BadField("types", "must have only type codes of 21 characters; count the rest in otherTypes")
		}

		counts = append(counts, count)
	}

	for name, count := range s.Problems {
		if !IsBlockingProblem(name) && !slices.Contains(harmlessProblems, name) {
			return trust.BadField("problems", "must have only the names of problems in the connector's report")
		}

		counts = append(counts, count)
	}

	if slices.Min(counts) < 0 || slices.Max(counts) > maxSummaryCount {
		return trust.Refuse(trust.Malformed, "each count of a summary must be 0 to %d", maxSummaryCount)
	}

	return nil
}
