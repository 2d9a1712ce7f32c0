package limit

import (
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// A Hold is something that waits for a person's confirmation: a mass change, unless one of the
// fields after Contained is set.
type Hold struct {
	Code string `json:"code"` // a person confirms the hold with it
	Rows int    `json:"rows"` // the current number of rows in the source
	ChangeCounts

	// Contained is set if only the changed licences wait. During any other hold, the log may leave a
	// licence wrongly valid, so no issuer heartbeat is sent.
	Contained bool `json:"contained,omitzero"`

	// Replaces is set if another state directory has used the source's name. The first load then
	// sends nothing.
	Replaces bool `json:"replaces,omitzero"`
	// TakenOver is set, with Replaces, if that directory has replaced this one. Nothing is sent.
	TakenOver bool `json:"takenOver,omitzero"`
	// AddsSource is set if the source's name is new and the authority has other sources. The first load
	// then sends nothing, because the name may be mistyped, and a source's first heartbeat makes all
	// verdicts about earlier times indeterminate for good.
	AddsSource bool `json:"addsSource,omitzero"`
	// WithoutRow counts the valid files and licences in the log for which a new state directory has
	// found no row. They become indeterminate after the confirmation. Unless Replaces is set too, they
	// hold back only the heartbeats.
	WithoutRow int `json:"withoutRow,omitzero"`

	hasTooManyMarks bool // the table as a whole has no room for the hold marks of this change
}

// StopsHeartbeat reports whether h, which may be nil, withholds the issuer heartbeat.
func (h *Hold) StopsHeartbeat() bool { return h != nil && !h.Contained }

// MayEndWithRepair reports whether h, which may be nil, is likely to end when the table is loaded again.
func (h *Hold) MayEndWithRepair() bool {
	return h.StopsHeartbeat() && h.WithoutRow == 0
}

// MayMark reports whether the licence of a held row gets a hold mark. hold may be nil.
func MayMark(s *state.Store, r *rules.Row, hold *Hold) bool {
	switch {
	case hold == nil:
		return false
	case hold.Contained:
		return true // the heartbeat relies on the mark
	case s.IsFirstLoad():
		return false // a first load that looks wrong may be the wrong table altogether
	case r.IsUnreadable():
		return false // see pendingCounts.isMostlyGarbled
	}

	return hold.Adverse <= maxHoldMarks && !hold.hasTooManyMarks
}

// maxHoldMarks bounds the events that one faulty UPDATE adds to every node's log.
const maxHoldMarks = 100_000
