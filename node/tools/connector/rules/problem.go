package rules

import (
	"cmp"
)

// A Problem says why a row needs a person's attention. docs/reference/connector.md explains each.
type Problem uint8

// The numbers are stored in the state directory, and must not change.
//
// The flaws of a row come first, from the mildest to the worst. Those from ProblemFuture on leave
// the row's status unknown.
const (
	ProblemFileExpiry Problem = iota + 1
	ProblemBadReason          // only in stored rows
	ProblemBadTime
	ProblemOddIdentifier
	ProblemLowerVersions
	ProblemNoKey
	ProblemBadFile
	ProblemFuture
	ProblemUnknownStatus
	ProblemMalformed
	ProblemTwice
	ProblemOtherAuthority
	ProblemNoLicence
	ProblemBadDigest
	ProblemFileIsURL
	ProblemUnreadableFile

	ProblemMissing
	ProblemFinal
	ProblemInDoubt
	ProblemOlder
	ProblemByPerson
	ProblemNotYet
	ProblemHistoryFull

	ProblemUnconfirmed // the change is held
	ProblemNoInterval  // the change waits for a heartbeat interval; only in summaries
)

var problemNames = [...]string{
	0:                     "-",
	ProblemFileExpiry:     "file-expiry",
	ProblemBadReason:      "bad-reason",
	ProblemBadTime:        "bad-time",
	ProblemOddIdentifier:  "odd-identifier",
	ProblemNoKey:          "no-key",
	ProblemBadFile:        "bad-file",
	ProblemLowerVersions:  "lower-versions",
	ProblemFuture:         "future",
	ProblemUnknownStatus:  "unknown-status",
	ProblemMalformed:      "malformed",
	ProblemTwice:          "twice",
	ProblemOtherAuthority: "other-authority",
	ProblemNoLicence:      "no-licence",
	ProblemBadDigest:      "bad-digest",
	ProblemFileIsURL:      "file-is-url",
	ProblemUnreadableFile: "unreadable-file",
	ProblemMissing:        "missing",
	ProblemFinal:          "final",
	ProblemInDoubt:        "in-doubt",
	ProblemOlder:          "older",
	ProblemByPerson:       "by-person",
	ProblemNotYet:         "not-yet",
	ProblemHistoryFull:    "history-full",
	ProblemUnconfirmed:    "unconfirmed",
	ProblemNoInterval:     "no-interval",
}

// String returns the code in the report.
func (p Problem) String() string { return problemNames[p] }

// LeavesStatusUnknown reports whether a row with this problem has no status that can be trusted.
func (p Problem) LeavesStatusUnknown() bool { return p >= ProblemFuture }

// leavesTermsUnknown reports whether a row with this flaw may be wrong about its file, its licence or
// its expiry date. Such a row neither affirms a new file nor makes a licence permanent.
func (p Problem) leavesTermsUnknown() bool { return p >= ProblemBadTime }

// ChooseProblem returns the problem that the report shows for a row with two. It prefers the first,
// except that ProblemFileExpiry, which holds nothing back, must not hide the second.
func ChooseProblem(first, second Problem) Problem {
	if first == ProblemFileExpiry {
		return cmp.Or(second, first)
	}

	return cmp.Or(first, second)
}
