package province

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// setHeartbeatInterval sets the interval, in seconds, of anchor and of its authority's other
// anchors that the log covers, because the shortest of their intervals would apply. It returns the
// changes to the other anchors.
func setHeartbeatInterval(anchors []list.Anchor, anchor *list.Anchor, interval uint32) (changes []phrase.Text) {
	anchor.StatusCoverage.Interval = interval
	for i := range anchors {
		if sibling := &anchors[i]; sibling.Authority == anchor.Authority &&
			sibling.StatusCoverage.Kind == list.CoverageLog {
			oldSibling := *sibling
			sibling.StatusCoverage.Interval = interval
			changes = append(changes, review.AnchorChanges(&oldSibling, sibling)...)
		}
	}

	return changes
}

// RaiseCoverageStarts moves the start of coverage of each anchor with a heartbeat interval forward
// to its authority's first heartbeat. Verdicts about earlier times are indeterminate anyway, and
// heads need not state a time that the list has (rule F5 of docs/spec.md).
//
// It changes the draft only in memory, until SignWith stores it. It does nothing while a list with
// the draft's content is being signed, because that list would lose its signatures.
func (l *TrustList) RaiseCoverageStarts(firstHeartbeats []api.FirstHeartbeat, now trust.Time) {
	if pendingList, _ := l.PendingList(); l.MatchesDraft(pendingList) {
		return
	}

	firstByAuthority := map[string]trust.Time{}
	for _, first := range firstHeartbeats {
		if first.Time <= now { // coverage that starts in the future would make current verdicts indeterminate
			firstByAuthority[first.Authority] = first.Time
		}
	}

	anchors := slices.Clone(l.Draft.Anchors) // a published list may share the slice
	for i := range anchors {
		coverage := &anchors[i].StatusCoverage
		if firstAt := firstByAuthority[anchors[i].Authority]; coverage.Interval > 0 && firstAt > coverage.Since {
			coverage.Since = firstAt
			l.isDraftUnsaved = true
		}
	}

	l.Draft.Anchors = anchors
}

// DefaultHeartbeatInterval is the heartbeat interval of a new issuer, in seconds. It ensures that
// the issuer's licences are not judged valid before its revocations have arrived.
const DefaultHeartbeatInterval = 15 * 60

// SetGrantDefaults fills the empty status terms of a new anchor of an authority. An issuer is
// covered by the log and has a heartbeat interval of DefaultHeartbeatInterval, unless interval is
// set. It signs its batches if it has a status key; otherwise the operator does. An authority that
// already reports statuses keeps its terms. Bare files need no heartbeats, because they are valid
// only once they are affirmed.
func (l *TrustList) SetGrantDefaults(grant *AnchorGrant, authority string, hasStatusKey bool, interval *uint32) {
	defaultSigner := list.SignerSelf
	defaultCoverage := list.CoverageNone
	defaultInterval := uint32(DefaultHeartbeatInterval)
	if slices.Contains(rolesOrIssuer(grant.Roles), list.RoleIssuer) {
		defaultCoverage = list.CoverageLog
	}

	if grant.IssuesOnlyBareFiles() {
		defaultInterval = 0
	}

	if grant.StatusCoverage = cmp.Or(
		grant.StatusCoverage,
		defaultCoverage,
	); grant.StatusCoverage == list.CoverageLog &&
		!hasStatusKey {
		defaultSigner = list.SignerOperator
	}

	for _, a := range l.Draft.Anchors {
		if a.Authority == authority && a.Status == list.Granted && a.StatusCoverage.Kind == list.CoverageLog {
			defaultInterval = a.StatusCoverage.Interval
			if grant.StatusCoverage == list.CoverageLog && !hasStatusKey {
				defaultSigner = a.StatusSigner
			}
		}
	}

	grant.StatusSigner = cmp.Or(grant.StatusSigner, defaultSigner)
	if interval != nil {
		grant.HeartbeatInterval = *interval
	} else if grant.StatusCoverage == list.CoverageLog {
		grant.HeartbeatInterval = defaultInterval
	}
}
