package province

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// listingNotice is how long an authority that was enrolled without positive coverage has to list its
// licences. It is longer than any heartbeat interval, so every connector runs in that time.
const listingNotice = 32 * 24 * time.Hour

// IsCoveredByLog reports whether the grant's anchor gets the coverage log, and so must list its licences.
// Every issuer does. Seal makers, copy makers, timestamp services and CAs have no licences.
func (g AnchorGrant) IsCoveredByLog() bool {
	roles := rolesOrIssuer(g.Roles)
	return slices.Contains(roles, list.RoleIssuer) && !slices.Contains(roles, list.RoleCopyMaker)
}

// positiveStarts maps each authority that has an issuer to the start of its positive coverage, which is
// zero if it has none.
type positiveStarts map[string]trust.Time

func findPositiveStarts(anchors []list.Anchor) positiveStarts {
	starts := positiveStarts{}
	for i := range anchors {
		a := &anchors[i]
		since := starts[a.Authority]
		if a.HasRole(list.RoleIssuer) && (since.IsZero() || a.StatusCoverage.IsPositiveAt(since)) {
			starts[a.Authority] = a.StatusCoverage.PositiveSince
		}
	}

	return starts
}

// newCoverage returns the coverage of a new anchor of authority. The log is complete from since.
func (s positiveStarts) newCoverage(authority string, grant AnchorGrant, since, now trust.Time) list.Coverage {
	if !grant.IsCoveredByLog() {
		return list.Coverage{Kind: list.CoverageNone, Interval: grant.HeartbeatInterval}
	}

	// The earliest start applies to the whole authority, so an additional anchor must not bring it
	// forward. If a listed authority has none yet, ScheduleListing sets one.
	positiveSince, isListed := s[authority]
	if !isListed {
		positiveSince = now
	}

	return list.Coverage{
		Kind:          list.CoverageLog,
		Since:         since,
		Interval:      grant.HeartbeatInterval,
		PositiveSince: positiveSince,
	}
}

// startedAfter returns the starts of the authorities that previous lists without one, earliest first.
func (s positiveStarts) startedAfter(previous positiveStarts) []trust.Time {
	started := maps.Clone(s)
	maps.DeleteFunc(started, func(authority string, since trust.Time) bool {
		previousSince, wasListed := previous[authority]
		return since.IsZero() || !wasListed || !previousSince.IsZero()
	})

	return slices.Sorted(maps.Values(started))
}

// ScheduleListing gives a start of positive coverage to each issuer that the log covers and that has
// none: the start of its authority, or else listingNotice from now.
//
// Like RaiseCoverageStarts, it changes the draft only in memory, and does nothing while a list with
// the draft's content is being signed.
func (l *TrustList) ScheduleListing(now trust.Time) {
	if pendingList, _ := l.PendingList(); l.MatchesDraft(pendingList) {
		return
	}

	starts := findPositiveStarts(l.Draft.Anchors)
	anchors := slices.Clone(l.Draft.Anchors) // a published list may share the slice
	for i := range anchors {
		coverage := &anchors[i].StatusCoverage
		if anchors[i].HasRole(list.RoleIssuer) && coverage.Kind == list.CoverageLog && coverage.PositiveSince.IsZero() {
			coverage.PositiveSince = cmp.Or(starts[anchors[i].Authority], now.Add(listingNotice))
			l.isDraftUnsaved = true
		}
	}

	l.Draft.Anchors = anchors
}
