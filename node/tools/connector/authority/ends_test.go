package authority

import (
	"testing"
	"time"
)

// Filling in a missing or unreadable date is not a renewal, so an officer's earlier date stays. "soon" is
// an unreadable date.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. "officer"
// rows are entered by hand. Each step expects the events sent (+end: with an expiry date; other:
// indeterminate) and the [problems] reported (by-person: an officer's decision prevails; held: waits for
// "confirm").
func TestARepairIsNotAnEditOfTheExpiry(t *testing.T) {
	digest := rangeText(1)
	syncScenarios{
		"the expiry date was unreadable": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
			{rows: "a,valid,soon", want: "other [malformed]"},
			{rows: "a,valid,2998-01-01", want: "valid"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
		},
		"the expiry date was empty": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
			{rows: "a,valid", want: "[bad-time]"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
		},
		"a permanent file gets a date": {
			{rows: "?,valid,长期," + digest, want: "affirmation-valid"},
			{rows: "officer ?,valid,2020-01-01," + digest, want: "affirmation-valid+end"},
			{rows: "?,valid,2998-01-01," + digest, want: "[by-person]"},
		},
		"the mass-change limit still counts it": {
			{rows: "abc,valid", want: ""},
			{rows: "abc,valid,soon", want: "other other other [held] [malformed]"},
			{rows: "confirm abc,valid,soon", want: "[malformed]"},
			{rows: "abc,valid,2020-01-01", want: "[held] [malformed] [unconfirmed]"},
		},
	}.runWithColumns(t, "expires", "digest")
}

// A file's row with an empty, unreadable ("soon") or future time is reported. Its other changes are
// still sent, except for a first affirmation.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. Each step
// expects the events sent (+end: with an expiry date; other: indeterminate) and the [problems] reported.
func TestABadTimeLeavesTheRestOfAFilesRow(t *testing.T) {
	file := ",valid," + rangeText(1)
	syncScenarios{
		"a change in the future": {
			{rows: "?" + file + ",长期", want: "affirmation-valid"},
			{rows: "?" + file + ",2020-01-01,,2999-01-01", want: "affirmation-valid+end [bad-time]"},
		},
		"an empty expiry date changes nothing, and the link is sent": {
			{rows: "?" + file + ",2998-01-01", want: "affirmation-valid+end"},
			{rows: "?" + file + ",", want: "[bad-time]"},
			{rows: "a" + file + ",", want: "affirmation-valid+end [bad-time]"},
		},
		"a first affirmation waits": {
			{rows: "a,valid ?" + file + ",2998-01-01,,soon", want: "[bad-time]"},
		},
	}.runWithColumns(t, "digest", "expires", "effective", "changed")
}

// The authority may have meant to shorten the file's validity, so the date in the log cannot be trusted.
// The notation is that of TestABadTimeLeavesTheRestOfAFilesRow.
func TestUnreadableExpiryMakesFileIndeterminate(t *testing.T) {
	file := "?,valid," + rangeText(1)
	syncScenarios{
		"the date is shortened with a typing error": {
			{rows: file + ",2998-01-01", want: "affirmation-valid+end"},
			{rows: file + ",2020-13-01", want: "file-other [malformed]"},
			{rows: file + ",2020-13-01", want: "[malformed]"},
			{rows: file + ",2020-12-01", want: "affirmation-valid+end file-valid"},
		},
		"the date is restored": {
			{rows: file + ",长期", want: "affirmation-valid"},
			{rows: file + ",####", want: "file-other [malformed]"},
			{rows: file + ",长期", want: "file-valid"},
		},
		"the cell was empty before": {
			{rows: file + ",2998-01-01", want: "affirmation-valid+end"},
			{rows: file + ",", want: "[bad-time]"},
			{rows: file + ",6/30/2020", want: "file-other [malformed]"},
			{rows: file + ",", want: "file-valid [bad-time]"},
		},
		"an officer has affirmed the file, and its row is new": {
			{rows: "a,valid", want: ""},
			{rows: "officer " + file + ",2998-01-01", want: "affirmation-valid+end"},
			{rows: "a,valid " + file + ",6/30/2020", want: "file-other [malformed]"},
		},
		"a new file is affirmed once its date is repaired": {
			{rows: "a,valid " + file + ",soon", want: "file-other [malformed]"},
			{rows: "a,valid " + file + ",2998-01-01", want: "affirmation-valid+end file-valid"},
		},
	}.runWithColumns(t, "digest", "expires")
}

// An officer has made licence a expire. When its row vanishes and returns with a later date, the connector
// sends the status again, but not that date.
//
// Rows are "licences,status,other columns", with one letter per licence. "officer" rows are entered by
// hand. Each step expects the events sent (+end: with an expiry date; other: indeterminate) and the
// [problems] reported (by-person: an officer's decision prevails).
func TestAReinstatementLeavesAPersonsExpiry(t *testing.T) {
	dueRow := ",valid," + time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	syncScenarios{
		"the row is restored": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "ab" + dueRow, want: "valid+end [by-person]"},
			{rows: "b" + dueRow, want: "other [missing]"},
			{rows: "ab" + dueRow, want: "valid"},
			{rows: "ab" + dueRow, want: "[by-person]"},
		},
		"it returns with an edited expiry date": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01 b,valid", want: "[by-person]"},
			{rows: "b,valid", want: "other [missing]"},
			{rows: "b,valid a" + dueRow, want: "valid"},
			{rows: "b,valid a" + dueRow, want: "[by-person]"},
		},
	}.runWithColumns(t, "expires")
}

// The table can extend an expiry date that an officer gave a file only after it has shown that date
// itself.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. "officer"
// rows are entered by hand. Each step expects the events sent (+end: with an expiry date) and the
// [problems] reported (by-person: an officer's decision prevails).
func TestAnOfficersExpiryDateOfAFile(t *testing.T) {
	file := "?,valid," + rangeText(1)
	syncScenarios{
		"it stays until the table has shown it": {
			{rows: "officer " + file + ",2020-01-01", want: "affirmation-valid+end"},
			{rows: file + ",2998-01-01", want: "[by-person]"},
			{rows: file + ",2999-01-01", want: "[by-person]"},
			{rows: file + ",2020-01-01", want: ""},
			{rows: file + ",2999-01-01", want: "affirmation-valid+end"},
		},
		"a table without expiry dates leaves it": {
			{rows: file + ",长期", want: "affirmation-valid"},
			{rows: "officer " + file + ",2020-01-01", want: "affirmation-valid+end"},
			{rows: file, want: "[bad-time]"},
		},
	}.runWithColumns(t, "digest", "expires")
}

// Only "never" or 长期 (permanent) lifts an expiry date, and not one that an officer has set. An empty or
// placeholder date is reported and sends nothing.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. "officer"
// rows are entered by hand. Each step expects the events sent (+end: with an expiry date) and the
// [problems] reported (by-person: an officer's decision prevails).
func TestAPermanentExpiryIsNotAnEmptyOne(t *testing.T) {
	file := "," + rangeText(1)
	syncScenarios{
		"only an explicit word makes a licence permanent": {
			{rows: "a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid", want: "[bad-time]"},
			{rows: "a,valid,1900-01-01", want: "[bad-time]"},
			{rows: "a,valid,never", want: "valid+end"},
		},
		"a table contradicts a person about a licence": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid", want: "[bad-time]"},
			{rows: "a,valid,长期", want: "[by-person]"},
		},
		"a table contradicts a person about a file": {
			{rows: "officer ?,valid,2020-01-01" + file, want: "affirmation-valid+end"},
			{rows: "?,valid,长期" + file, want: "[by-person]"},
		},
	}.runWithColumns(t, "expires", "digest")
}
