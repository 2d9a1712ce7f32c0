package compare

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An orphan is a file or a licence that the log keeps valid, although neither the table nor the
// state directory has a row for it. An officer may have affirmed the file by hand, or its row may
// have been deleted while the state directory was lost. No revocation in the table can reach an
// orphan, so the connector gives it a row of its own making, which is always missing.
//
// A new state directory may belong to a second table that nobody has named, or to a table that has
// only some of an archive's files. So it asks before it acts on orphans; see limit.Checker.Orphans.

// An orphanFinder finds the orphans during a comparison. It walks the copy of the log alongside the
// rows, which are in the same order, so its memory does not grow with either.
type orphanFinder struct {
	memo        *memo.Memo
	view        *state.View // that of the memo
	now         trust.Time  // that of the memo
	isConfirmed bool        // see state.Record.OrphansConfirmed
	log         *state.LogScanner

	// candidates has a missing row for each key that has no row of the table. It also has a row that
	// is not missing for each subject that a row of the table has under a newer subject key.
	candidates *state.Sorter
}

func newOrphanFinder(m *memo.Memo, scope state.Scope, isConfirmed bool) *orphanFinder {
	return &orphanFinder{
		memo:        m,
		view:        m.View,
		now:         m.Now,
		isConfirmed: isConfirmed,
		log:         m.View.ScanLog(scope),
		candidates:  m.Store.NewSorter(),
	}
}

func (f *orphanFinder) close() {
	f.log.Close()
	f.candidates.Close()
}

// visitRow must be called with each row of the table or the store, in the order of their keys. The keys that the log
// has before r have no row, so they become candidates. So does r if it is a stored orphan.
func (f *orphanFinder) visitRow(r *rules.Row) error {
	if err := f.advanceLog(&r.Key); err != nil {
		return err
	}

	if r.IsOrphan {
		return f.candidates.Add(r)
	}

	return f.addNewerSubjects(r)
}

// addNewerSubjects records that r accounts for its subjects under the newer subject keys. Their events are not
// under r.Key, so they would otherwise be taken for orphans.
func (f *orphanFinder) addNewerSubjects(r *rules.Row) error {
	if len(f.view.SubjectKeys) < 2 || !f.view.HasEvents() {
		return nil
	}

	for _, subject := range r.SubjectsUnder(f.view.SubjectKeys) {
		if subject == r.Key.Subject() {
			continue
		}

		f.memo.Trace.AddSubject(subject)
		if err := f.candidates.Add(&rules.Row{Key: rules.NewRowKey(r.Key.Kind(), subject)}); err != nil {
			return err
		}
	}

	return nil
}

// advanceLog moves past the log's events up to and including those of nextRowKey, or to the end if
// that is nil. The licences and files before that key become candidates.
func (f *orphanFinder) advanceLog(nextRowKey *rules.RowKey) error {
	var prevKey rules.RowKey
	for ; f.log.IsValid(); f.log.Next() {
		key, belongsToRow := rowKeyOfEvent(f.log.Key())
		if !belongsToRow {
			continue
		}

		if nextRowKey != nil && nextRowKey.Less(key) {
			break
		}

		hasRow := nextRowKey != nil && key == *nextRowKey
		if hasRow || key == prevKey { // a key repeats for each of its events
			continue
		}

		prevKey = key
		if err := f.candidates.Add(&rules.Row{Key: key, IsMissing: true}); err != nil {
			return err
		}
	}

	return nil
}

// rowKeyOfEvent returns the key of the row that would account for an event, and reports whether any row could. A
// file's affirmations and statuses all belong to its one row. Keys sort by their subjects, so the order is kept.
func rowKeyOfEvent(eventKey rules.RowKey) (_ rules.RowKey, belongsToRow bool) {
	if eventKey.Kind().HasFileSubject() {
		return rules.NewRowKey(statuslog.KindFile, eventKey.Subject()), true
	}

	return eventKey, eventKey.Kind() == statuslog.KindCredential
}

// finish calls emit with the row of each orphan that needs attention, and with a row that is not
// missing for each stored orphan that no longer is one. It returns the number of valid orphans.
func (f *orphanFinder) finish(ctx context.Context, emit func(*rules.Row) error) (validCount int, _ error) {
	if err := f.advanceLog(nil); err != nil {
		return 0, err
	}

	for group, err := range f.candidates.Groups(ctx) {
		if err != nil {
			return 0, err
		}

		change, isValid := f.judgeCandidate(group)
		if isValid {
			validCount++
		}

		if change == nil { // time alone makes no orphan, so the key needs no record
			f.memo.Trace.Reset()
			continue
		}

		f.memo.Trace.Unsettle() // the change may never be stored
		if err := errors.Join(emit(change), f.memo.RecordKey(change, memo.Tally{})); err != nil {
			return 0, err
		}
	}

	return validCount, nil
}

// judgeCandidate takes the candidates with one key. It returns the row for finish to emit, or nil,
// and reports whether the key belongs to an orphan that is still valid.
func (f *orphanFinder) judgeCandidate(group []rules.Row) (change *rules.Row, isValid bool) {
	var stored *rules.Row // the orphan that an earlier comparison has stored
	if i := slices.IndexFunc(group, func(r rules.Row) bool { return r.IsOrphan }); i >= 0 {
		stored = &group[i]
	}

	isInTable := slices.ContainsFunc(group, func(r rules.Row) bool { return !r.IsMissing })
	if isInTable {
		return removalOf(stored), false
	}

	orphan, isFromThisSource := f.view.OrphanRow(group[0].Key, f.now)
	if orphan == nil {
		return removalOf(stored), false
	}

	return f.judgeOrphan(orphan, stored, isFromThisSource)
}

// judgeOrphan is judgeCandidate for a key that the log keeps without a row. orphan and isFromThisSource are the results
// of rules.View.OrphanRow, and stored may be nil.
func (f *orphanFinder) judgeOrphan(orphan, stored *rules.Row, isFromThisSource bool) (change *rules.Row, isValid bool) {
	d := f.view.Decide(orphan, f.now)
	isValid = d.Events != nil // the missing row needs an event only while the log keeps the key valid
	isReported := stored != nil && f.view.LookupRow(state.TableProblems, orphan.Key) != nil
	isStillPending := stored != nil && !isReported && stored.Name == orphan.Name // the name is that of its last event
	switch {
	case d.Problem == 0: // the key needs no row after all
		return removalOf(stored), false
	case isReported && !isValid: // the log and the report are up to date
		return nil, false
	case isStillPending:
		return orphan, isValid
	case f.isConfirmed && isFromThisSource:
		// This directory has dealt with all earlier orphans. So a second one with the same source name has written the
		// event since then, and has the row.
		return removalOf(stored), false
	}

	return orphan, isValid
}

// removalOf returns the row that deletes a stored orphan, or nil if stored is nil.
func removalOf(stored *rules.Row) *rules.Row {
	if stored == nil {
		return nil
	}

	return &rules.Row{Key: stored.Key, IsOrphan: true, IsMissing: false}
}
