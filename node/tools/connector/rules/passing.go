package rules

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// IsAffirmed reports whether the log has an affirmation of the file of r.
func (v *View) IsAffirmed(r *Row) bool {
	return v.historyOf(statuslog.KindAffirmation, r.SubjectsUnder(v.SubjectKeys)...).entries != nil
}

// LetsPass reports whether the log as it is would let the licence or file of r pass.
func (v *View) LetsPass(r *Row, now trust.Time) bool {
	h := v.rowHistory(r)
	if h.isBlockedByLowerVersion || h.foldState().ApplyExpiry(now).Status != statuslog.StatusValid {
		return false
	}

	if !r.isFile() {
		return h.entries != nil || !v.HasCoverageStarted(now)
	}

	affirmations := v.historyOf(statuslog.KindAffirmation, r.SubjectsUnder(v.SubjectKeys)...)
	return affirmations.entries != nil && affirmations.foldState().ApplyExpiry(now).Status == statuslog.StatusValid
}

// HasHoldMark reports whether a hold mark of this source keeps the licence or file of r indeterminate.
func (v *View) HasHoldMark(r *Row) bool { return new(v.rowHistory(r)).holdMark() != nil }
