package statement_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func affirmedRange(sourceStatusCode string) statement.Range {
	return statement.Range{AffirmedTerms: &statement.Terms{Since: 10, Expires: 200, SourceStatusCode: sourceStatusCode}}
}

func withFileStatus(r statement.Range, status statuslog.Status, sourceStatusCode string) statement.Range {
	r.FileState = rangeWithStatus(status, 0).FileState
	r.FileState.Entry.SourceStatusCode = sourceStatusCode
	return r
}

// TestAffirmingBesideConnector checks manual affirmations by an authority whose connector also
// publishes statuses from a table.
func TestAffirmingBesideConnector(t *testing.T) {
	const now = 100

	type (
		given  = statement.Affirmation
		ranges = []statement.Range
	)

	byHand := affirmedRange("")
	marked := affirmedRange(statement.UnlistedStatusCode)
	inTable := affirmedRange("sync@drugs")
	missing := withFileStatus(byHand, statuslog.StatusOther, "sync:missing")
	dropped := withFileStatus(inTable, statuslog.StatusOther, "sync@drugs:missing")
	unlisted := given{IsAbsentFromTables: true}
	unlistedInBulk := given{IsAbsentFromTables: true, InBulk: true}
	for name, c := range map[string]struct {
		ranges  ranges
		given   given
		want    string // the kind and source status code of each statement
		wantErr error
	}{
		"first, no choice":  {ranges{{}}, given{ExpiresAt: 200}, "", statement.ErrAffirmInTable},
		"first, identifier": {ranges{{}}, given{ExpiresAt: 200, Identifier: "1"}, "affirmation:", nil},
		"first, unlisted":   {ranges{{}}, given{ExpiresAt: 200, IsAbsentFromTables: true}, "affirmation:unlisted", nil},

		"marking an archive":  {ranges{byHand}, unlistedInBulk, "affirmation:unlisted", nil},
		"marking again":       {ranges{marked}, unlistedInBulk, "", nil},
		"marking revisions":   {ranges{byHand, byHand}, unlisted, "affirmation:unlisted affirmation:unlisted", nil},
		"renewal, marked":     {ranges{marked}, given{ExpiresAt: 300}, "affirmation:unlisted", nil},
		"revision, marked":    {ranges{marked, {}}, given{}, "affirmation:unlisted", nil},
		"revision, unmarked":  {ranges{byHand, {}}, given{}, "", statement.ErrAffirmInTable},
		"table's file":        {ranges{inTable}, unlisted, "affirmation:unlisted", nil},
		"table's file, bulk":  {ranges{inTable}, unlistedInBulk, "", statement.ErrUnlistedInBulk},
		"missing, no choice":  {ranges{missing}, given{}, "", statement.ErrMissingFromTable},
		"missing, unlisted":   {ranges{missing}, unlistedInBulk, "affirmation:unlisted file:", nil},
		"missing, identifier": {ranges{missing}, given{Identifier: "1"}, "affirmation: file:", nil},
		"dropped, unlisted":   {ranges{dropped}, unlisted, "affirmation:unlisted file:", nil},
		"dropped, bulk":       {ranges{dropped}, unlistedInBulk, "", statement.ErrUnlistedInBulk},
		"dropped, identifier": {ranges{dropped}, given{Identifier: "1"}, "", statement.ErrMissingFromTable},

		"resealed":             {ranges{inTable, {}}, given{}, "", statement.ErrRevisionNotInTable},
		"resealed, identifier": {ranges{inTable, {}}, given{Identifier: "1"}, "", statement.ErrRevisionNotInTable},
		"resealed, unlisted":   {ranges{inTable, {}}, unlisted, "affirmation:unlisted affirmation:unlisted", nil},
		"resealed, marked":     {ranges{inTable, marked, {}}, given{}, "affirmation:unlisted", nil},
	} {
		t.Run(name, func(t *testing.T) {
			c.given.HasSource = true
			statements, err := c.given.Statements(c.ranges, now)
			if !errors.Is(err, c.wantErr) {
				t.Fatalf("Statements() = %v, want %v", err, c.wantErr)
			}

			var events []statuslog.Event
			var got []string
			for _, stmt := range statements {
				events = append(events, stmt.Event)
				got = append(got, stmt.Kind.String()+":"+stmt.SourceStatusCode)
			}

			if err == nil && c.given.IsRedundant(c.ranges, events) {
				got = nil
			}

			if !slices.Equal(got, strings.Fields(c.want)) {
				t.Errorf("Statements() = %q, want %q", got, c.want)
			}
		})
	}
}

// Affirming a file as absent from the tables lifts only the status "other" that a connector gave it
// for being missing.
func TestUnlistedLiftsNoOtherStatus(t *testing.T) {
	const now = 100

	for name, r := range map[string]statement.Range{
		"suspended in the table": withFileStatus(affirmedRange(""), statuslog.StatusSuspended, "sync:missing"),
		"contradictory rows":     withFileStatus(affirmedRange(""), statuslog.StatusOther, "sync:twice"),
		"stated by an officer":   withFileStatus(affirmedRange(""), statuslog.StatusOther, "case:missing"),
	} {
		_, err := statement.Affirmation{IsAbsentFromTables: true}.Statements([]statement.Range{r}, now)
		if err == nil {
			t.Errorf("%s: Statements() succeeds, want a refusal", name)
		}
	}
}
