package statement

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// UnlistedStatusCode is the source status code with which an officer affirms a file, or lists a
// licence, that belongs to no table. Connectors do not expect a row for it.
const UnlistedStatusCode = "unlisted"

// missingRowCodeSuffix ends the source status code of a connector's report that a licence or a file
// has no row.
const missingRowCodeSuffix = ":missing"

// The refusals that keep every affirmed file accounted for. No revocation in a table can reach a
// file without a row, so a connector lets such a file stay valid only if it is linked to an
// identifier or marked as unlisted.
var (
	// ErrAffirmInTable is returned for a first affirmation that a connector would undo.
	ErrAffirmInTable = trust.Refuse(trust.Contradiction,
		"the authority has a connector, so a file stays valid only if it is accounted for; add the file to the table, link it to its licence's identifier (--identifier), or affirm it as unlisted (--unlisted) if no table has its licence")
	// ErrMissingFromTable is returned for an affirmation that would leave a file reported as missing.
	ErrMissingFromTable = trust.Refuse(trust.Contradiction,
		"the connector found no row for the file; add the file to the table, or affirm it as unlisted (--unlisted) if its licence is in force and no table has it")
	// ErrRevisionNotInTable is returned for the first affirmation of a later revision of a table's
	// file. A connector knows only the ranges of the file in its row.
	ErrRevisionNotInTable = trust.Refuse(trust.Contradiction,
		"the earlier revision of the file comes from the authority's table, and a new expiry date there would not reach this revision; put this file into the licence's row instead")
	// ErrUnlistedInBulk is returned if an affirmation of many files would take a file away from its
	// table. A table may have dropped the row because the licence was cancelled.
	ErrUnlistedInBulk = trust.Refuse(trust.Contradiction,
		"a connector affirmed the file from its table; if the licence is in force and no table has it any more, affirm this file by itself")
)

// checkAccountedFor refuses an affirmation after which a connector would report the file as missing,
// or would mistake it for the file of a row.
func (a Affirmation) checkAccountedFor(ranges []Range) error {
	isFromTable := slices.ContainsFunc(ranges, Range.isFromTable)
	isNewRevision := ranges[len(ranges)-1].AffirmedTerms == nil
	switch {
	case a.IsAbsentFromTables && a.InBulk && isFromTable:
		return ErrUnlistedInBulk
	case a.IsAbsentFromTables, a.Identifier != "" && !isFromTable:
		return nil
	case slices.ContainsFunc(ranges, Range.isMissingFromTable):
		return ErrMissingFromTable
	case isNewRevision && lastAffirmedRange(ranges).isFromTable():
		return ErrRevisionNotInTable
	case a.HasSource && isNewRevision && !slices.ContainsFunc(ranges, Range.isAccountedFor):
		return ErrAffirmInTable
	}

	return nil
}

// lastAffirmedRange returns the range whose terms a new revision inherits, or the zero Range.
func lastAffirmedRange(ranges []Range) Range {
	for _, r := range slices.Backward(ranges) {
		if r.AffirmedTerms != nil {
			return r
		}
	}

	return Range{}
}

// isFromTable reports whether a connector wrote the range's deciding affirmation.
func (r Range) isFromTable() bool {
	return r.AffirmedTerms != nil && IsFromConnector(r.AffirmedTerms.SourceStatusCode)
}

// isAccountedFor reports whether the range's affirmation comes from a table, names an identifier or
// is marked as unlisted.
func (r Range) isAccountedFor() bool {
	if r.AffirmedTerms == nil {
		return false
	}

	namesIdentifier := r.AffirmedTerms.Licence != nil && !IsLicenceKey(r.AffirmedTerms.Licence)
	return r.isFromTable() || namesIdentifier || r.AffirmedTerms.SourceStatusCode == UnlistedStatusCode
}

// isMissingFromTable reports whether the range's status says only that a connector found no row.
func (r Range) isMissingFromTable() bool { return isMissingRowReport(r.FileState) }

func isMissingRowReport(state statuslog.State) bool {
	if state.Status != statuslog.StatusOther {
		return false
	}

	code := state.Entry.SourceStatusCode
	return IsFromConnector(code) && strings.HasSuffix(code, missingRowCodeSuffix)
}

// reinstateMissingRanges returns a reinstatement of each range that a connector reported as missing.
func reinstateMissingRanges(ranges []Range) (statements []Statement) {
	for _, r := range ranges {
		if r.isMissingFromTable() {
			event := statuslog.Event{Kind: statuslog.KindFile, Subject: r.Subject, Status: statuslog.StatusValid}
			statements = append(statements, Statement{Event: event})
		}
	}

	return statements
}

func addsUnlistedMark(e statuslog.Event, previousTerms *Terms) bool {
	return e.SourceStatusCode == UnlistedStatusCode && previousTerms.SourceStatusCode != UnlistedStatusCode
}
