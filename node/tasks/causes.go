package tasks

import "github.com/hutong-project/hutong/node/api"

// The causes for which licences in force would be turned away, besides the problems of rows.
const (
	CauseTypeNotGranted = "type-not-granted"
	CauseStray          = "stray"
)

// A Cause says why licences would be turned away. Its texts are English; see package i18n.
type Cause struct {
	Why    string // a clause about one licence, without a capital or a full stop
	Who    string // who must act
	Remedy string // whole sentences
}

const (
	remedyCorrectRow = "Correct the rows that the connector's report.csv lists."
	remedyCheckFile  = "Put the paths of the intact sealed files into the rows that the connector's report.csv lists."
	remedyReinstate  = "If the rows in the connector's report.csv are right, an officer reinstates their licences."
)

// causes has every name for which api.IsBlockingProblem is true.
var causes = map[string]Cause{
	CauseTypeNotGranted: {
		"the type is not granted to the authority",
		WhoListSigners,
		"Collect sealed samples with `hutong issuer sync --samples`, and pass them to `hutong province enrol`.",
	},
	CauseStray: {
		"the row belongs to no connected authority",
		WhoOperator,
		"Enrol the authorities that the connector's authorities.csv shows as not connected, and give the connector their profiles.",
	},

	"bad-time":        {"a date in the row is missing or unreadable", WhoAuthority, remedyCorrectRow},
	"malformed":       {"the row has an unreadable date or another unreadable cell", WhoAuthority, remedyCorrectRow},
	"future":          {"the row takes effect in the future", WhoAuthority, remedyCorrectRow},
	"twice":           {"two rows contradict each other", WhoAuthority, remedyCorrectRow},
	"no-licence":      {"the row does not identify a licence", WhoAuthority, remedyCorrectRow},
	"other-authority": {"the row names a licence of a different authority", WhoAuthority, remedyCorrectRow},
	"no-key":          {"the row has a file but no licence key", WhoAuthority, remedyCorrectRow},
	"bad-digest":      {"the row's digest is invalid", WhoAuthority, remedyCorrectRow},
	"unknown-status": {
		"the row's status is empty or an unknown word",
		WhoAuthority,
		"Correct the rows that the connector's report.csv lists, or map the word with `--map`.",
	},
	"odd-identifier": {
		"the row's identifier is irregular, and probably mistyped",
		WhoAuthority,
		"Correct the rows that the connector's report.csv lists. If the licences really carry those identifiers, put `verbatim:` before them.",
	},
	api.ProblemNotLoaded: {
		"the authority's rows have a status word that is not mapped, so none is loaded",
		WhoAuthority,
		"Map the words that the connector names with `--map`.",
	},
	"missing": {
		"the table has no row for the licence",
		WhoAuthority,
		"Restore the rows that the connector's report.csv lists, or include them in the query.",
	},

	"bad-file":    {"the row's file is missing or has been altered", WhoAuthority, remedyCheckFile},
	"file-is-url": {"the row has a URL instead of a file", WhoAuthority, remedyCheckFile},
	"unreadable-file": {
		"the row's file is unreadable, or its seal is not enrolled",
		WhoAuthority,
		"Check the paths that the connector's report.csv lists. If the files have a new seal, send a sample to the province's operator.",
	},

	"older":     {"the row is older than the status or date in the log", WhoAuthority, remedyReinstate},
	"by-person": {"an officer's decision overrides the row", WhoAuthority, remedyReinstate},
	"not-yet":   {"the row may not lift the status yet", WhoAuthority, remedyReinstate},
	"final": {
		"the row would undo a final status",
		WhoAuthority,
		"If the rows in the connector's report.csv are right, an officer runs `hutong issuer reinstate --corrects`.",
	},
	"in-doubt": {
		"an earlier change of the status was voided",
		WhoAuthority,
		"Resolve the statuses that `hutong issuer show --doubts` lists.",
	},
	"history-full": {
		"the licence has too many changes to become valid again",
		WhoAuthority,
		"Issue successors for the licences that the connector's report.csv lists.",
	},
	"unconfirmed": {
		"the row is part of a mass change that waits for confirmation",
		WhoAuthority,
		"Read the connector's report.csv, and then repair the table or run `hutong issuer confirm`.",
	},
	"no-interval": {
		"the authority has no heartbeat interval, so its connector may not send the row",
		WhoListSigners,
		"Set an interval with `hutong province anchor change --interval`, and then run `hutong province publish`.",
	},
}

// ExplainCause words one of the Cause constants, or a problem of a row by its name in the
// connector's report. It returns false for a problem that turns no licence away.
func ExplainCause(name string) (Cause, bool) {
	cause, ok := causes[name]
	return cause, ok
}
