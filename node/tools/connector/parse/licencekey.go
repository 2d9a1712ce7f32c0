package parse

import (
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A licence key is the primary key of a licence in the authority's own system. It stands in for the
// identifier that many sealed files do not have.
//
// The connector derives a subject from the key, and links each file of the licence to that subject.
// When an officer suspends or revokes one file, package statement passes the status on to the
// subject. The status thus reaches every copy, including those that the system generates later.
//
// The connector writes the table's adverse statuses and expiry dates only against files, because
// an officer cannot name a key and so could not correct them. It keeps a row for each key to report
// an officer's status that contradicts the table, to lift a suspension (see replacementProblem), and
// to stop the key (see withStops).

// isEmptyCell reports whether text is empty or stands for a missing value. Exports from MySQL and
// PostgreSQL write NULL as \N.
func isEmptyCell(text string) bool {
	return text == `\N` || fields.IsEmpty(text)
}

// isUsableLicenceKey reports whether text can identify one licence. Unrelated licences would share
// a placeholder or a rounded number, so that revoking one of them would revoke them all.
func isUsableLicenceKey(text string) bool {
	return !isEmptyCell(text) && !sheet.IsRoundedNumber(text)
}

// namesLicence reports whether sourceRow has a name for its licence that takes precedence over a
// licence key.
func namesLicence(sourceRow *source.Row) bool {
	return !isEmptyCell(sourceRow.Fields[source.ColumnIdentifier]) ||
		!isEmptyCell(sourceRow.Fields[source.ColumnHandle]) ||
		!isEmptyCell(sourceRow.Fields[source.ColumnSubject])
}

// parseLicenceKey returns the row for the licence key of sourceRow. The parser must have a subject
// key.
func (p *parser) parseLicenceKey(sourceRow *source.Row) (rules.Row, error) {
	r, err := p.parse(sourceRow, func(sourceRow *source.Row, r *rules.Row) error {
		r.Name = sourceRow.Fields[source.ColumnLicenceKey]
		r.UsesLicenceKey = true

		oldestKey := p.subjectKeys[len(p.subjectKeys)-1]
		subject := statement.LicenceKeySubject(oldestKey, p.authority.Authority, p.sourceName, r.Name)
		r.Key = rules.NewRowKey(statuslog.KindCredential, subject)
		return nil
	})

	r.ExpiresAt = 0
	if !r.Flaw.LeavesStatusUnknown() {
		r.Flaw = 0 // the file's row reports the flaw
	}

	return r, err
}

// A source row whose file contains an identifier gives its licence two names: that identifier, and the licence key.
// An officer's action against either name stops the other, so that no copy of the licence passes; see rules.View.Stops.

// withStops returns a function that passes the rows of such a source row on to visit, together with any stop.
func (p *parser) withStops(sourceRow *source.Row, visit func(rules.Row) error) (func(rules.Row) error, error) {
	if p.logView == nil || !isUsableLicenceKey(sourceRow.Fields[source.ColumnLicenceKey]) {
		return visit, nil
	}

	keyRow, err := p.parseLicenceKey(sourceRow)
	if err != nil {
		return visit, err
	}

	hasEndedWithoutPenalty := keyRow.Status.IsFinal() && !statement.CastsDoubt(keyRow.Status)
	if hasEndedWithoutPenalty { // the key may have passed to a new licence
		return visit, nil
	}

	return stopper{logView: p.logView, keyRow: keyRow, next: visit}.visit, nil
}

// A stopper carries an officer's action from one name of a licence to the other.
type stopper struct {
	logView *state.View
	keyRow  rules.Row
	next    func(rules.Row) error
}

// visit passes r on to s.next. Only the row of the identifier itself can stop the key, or be stopped by it.
func (s stopper) visit(r rules.Row) error {
	if r.IsUnnamed() || r.ImpliedByHigherVersion {
		return s.next(r)
	}

	if identifierStopsKey := s.logView.Stops(&r); identifierStopsKey {
		stoppedKeyRow := s.keyRow
		stoppedKeyRow.IsStopped = true
		if err := s.next(stoppedKeyRow); err != nil {
			return err
		}
	}

	hasTableEndedLicence := s.keyRow.Status.IsFinal()
	r.IsStopped = !hasTableEndedLicence && s.logView.Stops(&s.keyRow)
	return s.next(r)
}
