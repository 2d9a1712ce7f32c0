package rules

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A source row that has a licence key, and a file with an identifier, gives its licence two names: that
// identifier, and the key, to which the files without an identifier are linked. An officer's status reaches
// only one of them. The connector therefore stops the other name with a stop mark, which is the status
// "other", for as long as the officer's status lasts.

// Stops reports whether the name of r stops the other name of its licence. That is the case while it has an
// officer's adverse status, or is a version that a lower one blocks. A superseded copy has been replaced, and
// says nothing against the others.
func (v *View) Stops(r *Row) bool {
	h := v.rowHistory(r)
	if h.isBlockedByLowerVersion {
		return true
	}

	logState := h.foldState()
	if logState.Status == statuslog.StatusValid || logState.Status == statuslog.StatusSuperseded {
		return false
	}

	e := h.attributedEntry(logState.Entry)
	return isByPerson(e) && !isFromOtherSource(e)
}

// mustBeStopped reports whether r is stopped, and has no adverse status of its own to send.
func (r *Row) mustBeStopped() bool {
	return r.IsStopped && !r.IsMissing && (r.IsLicenceKey() || r.isKnownValid())
}

// hasStopMark reports whether the event in force is a stop mark of this source.
func (h *history) hasStopMark() bool {
	e := h.attributedEntry(h.foldState().Entry)
	return e != nil && !e.Void && isCausedBy(e, ProblemByPerson)
}

// stopEvent returns the stop mark for a row that must be stopped, or nil if the log has an adverse status that
// must stay. The mark does replace a status that the row would lift. Otherwise two names that officers have both
// suspended would wait for each other.
func stopEvent(r *Row, h history, logState statuslog.State, now trust.Time) *statuslog.Event {
	if logState.Status == statuslog.StatusValid || h.holdMark() != nil {
		return newStopMark(r, h, logState, now)
	}

	if h.hasStopMark() || !r.isKnownValid() {
		return nil
	}

	if mayLift, _ := mayChangeStatus(r, h, logState, now); !mayLift {
		return nil
	}

	return newStopMark(r, h, logState, now)
}

// newStopMark returns the event that keeps the licence of r indeterminate until an officer has acted, or
// nil if its history is full.
func newStopMark(r *Row, h history, logState statuslog.State, now trust.Time) *statuslog.Event {
	mark := Row{Key: r.Key, Status: statuslog.StatusOther, SourceStatus: connectorStatusCode(ProblemByPerson.String())}
	e, _ := newStatusEvent(&mark, h, logState, now)
	return e
}

// newKeyRelease is newStatusEvent for the end of a licence key's stop mark. The status in the key's rows
// does not matter, because it is written against their files.
func newKeyRelease(r *Row, h history, logState statuslog.State, now trust.Time) (*statuslog.Event, Problem) {
	release := Row{Key: r.Key, Status: statuslog.StatusValid, SourceStatus: connectorCodePrefix}
	return newStatusEvent(&release, h, logState, now)
}
