package parse

import (
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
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

// withStops wraps visit for a source row whose file contains an identifier. Such a licence has two names, its key and
// that identifier, and an officer's action against one stops the other; see rules.View.Stops. If the key stops the
// identifier, the licence's row is marked as stopped. If the identifier stops the key, a stopped row for the key
// is added.
//
// The key of a row that has ended without a penalty may have passed to a new licence, so that row stops nothing.
func (p *parser) withStops(sourceRow *source.Row, visit func(rules.Row) error) (func(rules.Row) error, error) {
	if p.logView == nil || !isUsableLicenceKey(sourceRow.Fields[source.ColumnLicenceKey]) {
		return visit, nil
	}

	keyRow, err := p.parseLicenceKey(sourceRow)
	if err != nil {
		return visit, err
	}

	hasEndedWithoutPenalty := keyRow.Status.IsFinal() && !statement.CastsDoubt(keyRow.Status)
	if hasEndedWithoutPenalty {
		return visit, nil
	}

	isStoppedByKey := !keyRow.Status.IsFinal() && p.logView.Stops(&keyRow)
	keyRow.IsStopped = true
	return func(r rules.Row) error {
		if r.IsUnnamed() || r.ImpliedByHigherVersion {
			return visit(r)
		}

		if p.logView.Stops(&r) {
			if err := visit(keyRow); err != nil {
				return err
			}
		}

		r.IsStopped = isStoppedByKey
		return visit(r)
	}, nil
}
