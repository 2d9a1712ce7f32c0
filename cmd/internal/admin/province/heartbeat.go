package province

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// setInterval gives a and the other covered anchors of its authority an interval in seconds,
// because the shortest of them would count. It returns the changes of the others.
func setInterval(anchors []list.Anchor, a *list.Anchor, interval uint32) (changes []phrase.Text) {
	a.StatusCoverage.Interval = interval
	for i := range anchors {
		if other := &anchors[i]; other.Authority == a.Authority && other.StatusCoverage.Kind == list.CoverageLog {
			before := *other
			other.StatusCoverage.Interval = interval
			changes = append(changes, review.AnchorChanges(&before, other)...)
		}
	}

	return changes
}

// DefaultInterval is the heartbeat interval of a new issuer, in seconds. Its licences are then not
// valid before its revocations have arrived.
const DefaultInterval = 15 * 60

// SetDefaults fills the empty status terms of a new anchor of an authority. An issuer is covered by the
// log and has a heartbeat interval of DefaultInterval, unless interval is set. It signs its batches if
// it brings a status key; otherwise the operator does. An authority that already reports keeps its
// terms. Bare files need no heartbeats, because they are valid only once they are affirmed.
func (l *TrustList) SetDefaults(g *AnchorGrant, authority string, hasStatusKey bool, interval *uint32) {
	signer := list.SignerSelf
	coverage := list.CoverageNone
	seconds := uint32(DefaultInterval)
	if slices.Contains(rolesOrIssuer(g.Roles), list.RoleIssuer) {
		coverage = list.CoverageLog
	}

	if g.OnlyBareFiles() {
		seconds = 0
	}

	if g.Coverage = cmp.Or(g.Coverage, coverage); g.Coverage == list.CoverageLog && !hasStatusKey {
		signer = list.SignerOperator
	}

	for _, a := range l.Draft.Anchors {
		if a.Authority == authority && a.Status == list.Granted && a.StatusCoverage.Kind == list.CoverageLog {
			seconds = a.StatusCoverage.Interval
			if g.Coverage == list.CoverageLog && !hasStatusKey {
				signer = a.StatusSigner
			}
		}
	}

	g.Signer = cmp.Or(g.Signer, signer)
	if interval != nil {
		g.Interval = *interval
	} else if g.Coverage == list.CoverageLog {
		g.Interval = seconds
	}
}
