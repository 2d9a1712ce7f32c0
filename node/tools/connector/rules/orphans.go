package rules

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// OrphanRow returns the row that key gets if the table has none, or nil if this source need not account
// for the key. isOwn is set if a connector of this source has written the events in force.
func (v *View) OrphanRow(key RowKey, now trust.Time) (_ *Row, isOwn bool) {
	kind := key.Kind()
	if kind == statuslog.KindFile {
		kind = statuslog.KindAffirmation
	}

	h := v.historyOf(kind, key.Subject())
	logState := h.foldState()
	if mark := new(v.historyOf(key.Kind(), key.Subject())).holdMark(); mark != nil {
		logState.Entry = mark // without a row, nothing would end the mark
	} else if logState.Entry == nil || hasExpired(logState.Expires, now) || !v.needsRow(h, logState, now) {
		return nil, false
	}

	orphan := &Row{
		Key:       key,
		Name:      fmt.Sprintf("log:%d/%d", logState.Entry.Ref.Position, logState.Entry.Ref.Index),
		Status:    statuslog.StatusOther,
		IsMissing: true,
		IsOrphan:  true,
	}

	// An officer's suspension may be under another subject key, where the connector cannot find it
	// without a row. A backdated status ends only a valid one, and so does not replace the suspension.
	if len(v.SubjectKeys) > 1 {
		orphan.EffectiveAt = statuslog.MinEffectiveTime
	}

	statusEntry := cmp.Or(new(v.rowHistory(orphan)).foldState().Entry, logState.Entry)
	return orphan, isFromConnector(logState.Entry) && isFromConnector(statusEntry)
}

// WouldLeaveOrphan reports whether forgetting r would make its licence or file an orphan.
func (v *View) WouldLeaveOrphan(r *Row, now trust.Time) bool {
	return slices.ContainsFunc(r.SubjectsUnder(v.SubjectKeys), func(subject trust.Subject) bool {
		orphan, _ := v.OrphanRow(NewRowKey(r.Key.Kind(), subject), now)
		return orphan != nil
	})
}

// needsRow reports whether this source must have a row for a licence or an affirmed file with the
// history h. logState is the result of folding h, and has an entry.
func (v *View) needsRow(h history, logState statuslog.State, now trust.Time) bool {
	e := logState.Entry
	isStatedByOtherSource := func(e statuslog.Entry) bool {
		return isFromOtherSource(&e) && !isMissingFromOtherSource(&e)
	}

	switch {
	case statement.IsLicenceKey(&e.Subject), isMarkedUnlisted(e), h.isMarkedUnlisted():
		return false
	case isFromConnector(e):
		return true
	case slices.ContainsFunc(h.entries, isStatedByOtherSource):
		return false
	case e.Kind == statuslog.KindCredential:
		return v.HasCoverageStarted(now) // until then, another source may still list the licence
	}

	// A link to an identifier makes the file follow the row of that identifier.
	return logState.Licence == nil || statement.IsLicenceKey(logState.Licence)
}

// mayBeMissing reports whether r is missing, and its licence needs no row in this source.
func (v *View) mayBeMissing(r *Row, h history, now trust.Time) bool {
	if r.IsObsolete(now) && !v.outlivesRow(r, h, now) {
		return true
	}

	return r.IsMissing && v.isReleased(r, h, now)
}

// outlivesRow reports whether an officer keeps a licence valid that needs a row, although its row r
// is obsolete. The licence would become an orphan, but only in the comparison after the one that
// forgets r.
func (v *View) outlivesRow(r *Row, h history, now trust.Time) bool {
	if !r.isLicence() {
		return false // for files, see KeepUntilLoggedExpiry
	}

	logState := h.foldState()
	if !isByPerson(logState.Entry) || hasExpired(logState.Expires, now) {
		return false
	}

	return logState.Status == statuslog.StatusValid && v.needsRow(h, logState, now)
}

// isMarkedUnlisted reports whether e, which may be nil, is an officer's affirmation of a file that
// is in no table.
func isMarkedUnlisted(e *statuslog.Entry) bool {
	return e != nil && e.Kind == statuslog.KindAffirmation && e.SourceStatusCode == statement.UnlistedStatusCode
}

// isMarkedUnlisted reports whether h is the history of a licence that is in no table.
func (h *history) isMarkedUnlisted() bool {
	return len(h.entries) > 0 && h.entries[0].Kind == statuslog.KindCredential && statement.IsMarkedUnlisted(h.entries)
}

// isReleased reports whether r, a missing row with the history h, is no longer this source's concern.
func (v *View) isReleased(r *Row, h history, now trust.Time) bool {
	if h.hasMovedToOtherSource() || h.isMarkedUnlisted() {
		return true
	}

	if r.IsOrphan { // the log may have changed since the comparison
		orphan, _ := v.OrphanRow(r.Key, now)
		return orphan == nil || orphan.Name != r.Name
	}

	if !r.isFile() {
		return false
	}

	affirmations := v.historyOf(statuslog.KindAffirmation, r.SubjectsUnder(v.SubjectKeys)...)
	if affirmations.entries != nil || r.AffirmsFile {
		return isMarkedUnlisted(affirmations.foldState().Entry)
	}

	// An earlier revision without an affirmation cannot carry the mark. It is not valid by itself, so
	// an officer's reinstatement may stand, and the last revision decides.
	logState := h.foldState()
	return logState.Status == statuslog.StatusValid && isByPerson(logState.Entry)
}

// KeepUntilLoggedExpiry gives the obsolete row of a file the expiry date in the log. The row's own date
// does not reach the log while its status is not valid. If the connector forgot such a row, an
// officer's reinstatement would make the file valid without a row.
func (v *View) KeepUntilLoggedExpiry(r *Row, now trust.Time) {
	if !r.isFile() || !r.IsObsolete(now) {
		return
	}

	logState := new(v.historyOf(statuslog.KindAffirmation, r.SubjectsUnder(v.SubjectKeys)...)).foldState()
	if logState.Entry != nil && !hasExpired(logState.Expires, now) {
		r.ExpiresAt = logState.Expires
	}
}
