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

// An officer affirms a file by hand, while the authority's connector also publishes statuses from a
// table. The officer must link the file to an identifier or mark it as unlisted (in no table). Each
// range is one signed revision of the file, and {} is one that was never affirmed. Source status
// codes that start with "sync" are the connector's. In want, "affirmation:unlisted file:" means an
// affirmation marked as unlisted, followed by a file status without a code.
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
		"third revision, of which the table has the first": {
			ranges: ranges{inTable, byHand, {}},
			given:  given{HasSource: true},
			want:   "affirmation:",
		},
		"first, no choice": {
			ranges:  ranges{{}},
			given:   given{ExpiresAt: 200},
			wantErr: statement.ErrAffirmInTable,
		},
		"first, identifier": {
			ranges: ranges{{}},
			given:  given{ExpiresAt: 200, Identifier: "1"},
			want:   "affirmation:",
		},
		"first, unlisted": {
			ranges: ranges{{}},
			given:  given{ExpiresAt: 200, IsAbsentFromTables: true},
			want:   "affirmation:unlisted",
		},

		"marking an archive": {ranges: ranges{byHand}, given: unlistedInBulk, want: "affirmation:unlisted"},
		"marking again":      {ranges: ranges{marked}, given: unlistedInBulk},
		"marking revisions": {
			ranges: ranges{byHand, byHand},
			given:  unlisted,
			want:   "affirmation:unlisted affirmation:unlisted",
		},
		"renewal, marked":    {ranges: ranges{marked}, given: given{ExpiresAt: 300}, want: "affirmation:unlisted"},
		"revision, marked":   {ranges: ranges{marked, {}}, given: given{}, want: "affirmation:unlisted"},
		"revision, unmarked": {ranges: ranges{byHand, {}}, given: given{}, wantErr: statement.ErrAffirmInTable},
		"table's file":       {ranges: ranges{inTable}, given: unlisted, want: "affirmation:unlisted"},
		"table's file, bulk": {
			ranges:  ranges{inTable},
			given:   unlistedInBulk,
			wantErr: statement.ErrUnlistedInBulk,
		},
		"missing, no choice":  {ranges: ranges{missing}, given: given{}, wantErr: statement.ErrMissingFromTable},
		"missing, unlisted":   {ranges: ranges{missing}, given: unlistedInBulk, want: "affirmation:unlisted file:"},
		"missing, identifier": {ranges: ranges{missing}, given: given{Identifier: "1"}, want: "affirmation: file:"},
		"dropped, unlisted":   {ranges: ranges{dropped}, given: unlisted, want: "affirmation:unlisted file:"},
		"dropped, bulk": {
			ranges:  ranges{dropped},
			given:   unlistedInBulk,
			wantErr: statement.ErrUnlistedInBulk,
		},
		"dropped, identifier": {
			ranges:  ranges{dropped},
			given:   given{Identifier: "1"},
			wantErr: statement.ErrMissingFromTable,
		},

		"resealed": {
			ranges:  ranges{inTable, {}},
			given:   given{},
			wantErr: statement.ErrRevisionNotInTable,
		},
		"resealed, identifier": {
			ranges:  ranges{inTable, {}},
			given:   given{Identifier: "1"},
			wantErr: statement.ErrRevisionNotInTable,
		},
		"resealed, unlisted": {
			ranges: ranges{inTable, {}},
			given:  unlisted,
			want:   "affirmation:unlisted affirmation:unlisted",
		},
		"resealed, marked": {ranges: ranges{inTable, marked, {}}, given: given{}, want: "affirmation:unlisted"},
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
