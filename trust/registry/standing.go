package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Standing summarises the state of a province as one of a fixed set of words.
type Standing string

// The standings, most important first. The first one that applies is reported. Missing status
// coverage is reported per verdict instead.
const (
	StandingWithdrawn    Standing = "withdrawn"
	StandingSuspended    Standing = "suspended"
	StandingEquivocating Standing = "equivocating" // it contradicted itself in this epoch
	StandingDiverged     Standing = "diverged"     // the local log differs from the one that the national list names
	StandingUnavailable  Standing = "unavailable"  // there is no list, or no head
	StandingExpired      Standing = "expired"      // past the grace period
	StandingStale        Standing = "stale"
	StandingFresh        Standing = "fresh"
)

// Standing returns the standing of a province at now.
func (v *View) Standing(province trust.Province, now trust.Time) Standing {
	p := v.Provinces[province]
	switch {
	case p == nil || p.Entry == nil:
		return StandingUnavailable
	case p.Entry.Status == national.Withdrawn:
		return StandingWithdrawn
	case p.Entry.Status == national.Suspended:
		return StandingSuspended
	case p.Equivocation != nil:
		return StandingEquivocating
	case p.HasDiverged:
		return StandingDiverged
	}

	return Standing(v.Age(province, now).Freshness.String()) // the remaining standings are named after the freshness
}
