package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// Standing is how a province stands with those who rely on its data, in one word of a closed set.
type Standing string

// The standings, from which the first that fits is given: what people must know first. That an authority's changes of
// status are not covered by a log is no standing of a province, but a word of each verdict.
const (
	StandingWithdrawn    Standing = "withdrawn"
	StandingSuspended    Standing = "suspended"
	StandingEquivocating Standing = "equivocating" // it contradicted itself in this session
	StandingDiverged     Standing = "diverged"     // the own log is not the one that the national list names
	StandingUnavailable  Standing = "unavailable"  // there is no list, or no head
	StandingExpired      Standing = "expired"      // past grace
	StandingStale        Standing = "stale"
	StandingFresh        Standing = "fresh"
)

// Standings are all of them, in their order.
var Standings = []Standing{
	StandingWithdrawn, StandingSuspended, StandingEquivocating, StandingDiverged, StandingUnavailable, StandingExpired,
	StandingStale, StandingFresh,
}

// Standing returns how a province of the national list stands at now.
func (v *View) Standing(code trust.Province, now trust.Time) Standing {
	p := v.Provinces[code]
	switch {
	case p == nil || p.Entry == nil:
		return StandingUnavailable
	case p.Entry.Status == national.Withdrawn:
		return StandingWithdrawn
	case p.Entry.Status == national.Suspended:
		return StandingSuspended
	case p.Equivocation != nil:
		return StandingEquivocating
	case p.Diverged:
		return StandingDiverged
	}
	return Standing(v.Age(code, now).Freshness.String()) // the remaining standings are named after the freshness
}
