package list

import (
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// An anchor may record which anchor it renews. For an anchor without such a record,
// the reports infer it. In doubt, an anchor has no successor: a needless reminder costs less than a
// missed expiry. No verdict depends on a record or an inference.

const renewalReasonPrefix = "renews "

// RenewalReason returns the reason of an anchor's first period that records it as the renewal of the
// anchor oldID.
func RenewalReason(oldID string) string { return renewalReasonPrefix + oldID }

// RenewedID returns the ID of the anchor that a is recorded to renew, or "".
func (a *Anchor) RenewedID() string {
	reason := a.Reason
	if len(a.History) > 0 {
		reason = a.History[0].Reason
	}

	if id, isRecord := strings.CutPrefix(reason, renewalReasonPrefix); isRecord {
		return id
	}

	return ""
}

// RenewalRecords maps the IDs of one authority's anchors to their RenewedID.
type RenewalRecords map[string]string

// Renews reports whether the anchor newID renews the anchor oldID, directly or through others.
func (r RenewalRecords) Renews(newID, oldID string) bool {
	id := r[newID]
	for steps := 0; id != "" && steps < len(r); steps++ { // mistaken records may form a cycle
		if id == oldID {
			return true
		}

		id = r[id]
	}

	return false
}

// IsNewer reports whether cert expires later than other, or expires together with other and starts
// later (rule V13).
func IsNewer(cert, other *certs.Certificate) bool {
	if cert.NotAfter != other.NotAfter {
		return cert.NotAfter > other.NotAfter
	}

	return cert.NotBefore > other.NotBefore
}

// RenewalWindow is how long before or after the expiry of a certificate its successor may start, if
// the successor has a new key. At other times, a new key is more likely to belong to a second seal.
const RenewalWindow = 90 * 24 * time.Hour

// hasSuccessor reports whether the authority has an anchor that lasts longer than a, has all its
// grants, and stands for the same signer.
func (h *Indexed) hasSuccessor(a *AcceptedAnchor) bool {
	lastsLonger := func(other *AcceptedAnchor) bool {
		return other.isExpiryMonitored(other.Certificate.NotAfter, h.Issued) && other.UsableUntil() > a.UsableUntil()
	}

	return h.findSuccessor(a, lastsLonger, a.Certificate.NotAfter.Add(-RenewalWindow))
}

// HasReplacement reports whether a has a successor, given that its CA or authority ended its
// certificate at endedAt. Such a successor need only be newer. It loads only the anchors of a's
// authority.
func (h *Indexed) HasReplacement(a *AcceptedAnchor, endedAt trust.Time) bool {
	isNewer := func(other *AcceptedAnchor) bool { return IsNewer(other.Certificate, a.Certificate) }
	return h.findSuccessor(a, isNewer, min(endedAt, a.Certificate.NotAfter).Add(-RenewalWindow))
}

// findSuccessor reports whether a granted anchor satisfies isLater, has all the grants of a, and
// stands for the same signer. A seal with a new key and no record must not start before earliestStart.
func (h *Indexed) findSuccessor(a *AcceptedAnchor, isLater func(*AcceptedAnchor) bool, earliestStart trust.Time) bool {
	var candidates []*AcceptedAnchor
	records := RenewalRecords{}
	isRenewed := map[string]bool{}
	for other := range h.Select(ByAuthority(a.Authority)).Anchors() {
		if other.Authority != a.Authority {
			continue
		}

		records[other.ID] = other.RenewedID()
		if other.Status == Granted && other.hasGrantsOf(a) {
			candidates = append(candidates, other)
			isRenewed[other.RenewedID()] = true
		}
	}

	ownKey := a.Certificate.CanonicalKeyID()
	expiringKeys := map[trust.KeyID]bool{ownKey: true}
	newKeys := map[trust.KeyID]bool{}
	for _, other := range candidates {
		key := other.Certificate.CanonicalKeyID()
		needsRenewal := !isRenewed[other.ID] && other.isExpiryMonitored(other.Certificate.NotAfter, h.Issued)
		switch {
		case isLater(other) && (key == ownKey || records.Renews(other.ID, a.ID)):
			return true
		case isLater(other) && other.RenewedID() == "" && a.mayBeReplacedBy(other.Certificate, earliestStart):
			newKeys[key] = true
		case needsRenewal && a.isSeal() && a.expiresWithNamesake(other):
			expiringKeys[key] = true
		}
	}

	// One new certificate cannot renew two seals of the same name.
	return len(newKeys) >= len(expiringKeys)
}

// mayBeReplacedBy reports whether newCert, which has a different key, looks like a renewal of a.
func (a *AcceptedAnchor) mayBeReplacedBy(newCert *certs.Certificate, earliestStart trust.Time) bool {
	oldCert := a.Certificate
	hasAnchorName := func(c *certs.Certificate) bool {
		return c.DisplayName() == a.Name || c.InstitutionName() == a.Name
	}

	// The operator confirms a new name by giving it to the old anchor.
	isRenamed := hasAnchorName(newCert) && !hasAnchorName(oldCert)
	switch {
	case !a.isSeal(): // seal makers and CAs may roll over long in advance
		return isRenamed || newCert.DisplayName() == oldCert.DisplayName()
	case !isRenamed && newCert.Subject() != oldCert.Subject():
		return false
	case a.isLimitedByCA(): // the seal must be replaced before its own expiry
		return true
	}

	return newCert.NotBefore > oldCert.NotBefore && newCert.NotBefore >= earliestStart
}

// expiresWithNamesake reports whether other has a's subject, and expires at about the same time.
func (a *AcceptedAnchor) expiresWithNamesake(other *AcceptedAnchor) bool {
	distance := a.Certificate.NotAfter.Std().Sub(other.Certificate.NotAfter.Std()).Abs()
	return other.Certificate.Subject() == a.Certificate.Subject() && distance <= RenewalWindow
}

func (a *AcceptedAnchor) isSeal() bool { return !a.Certificate.IsCA && !a.HasRole(RoleSealMaker) }

func (a *AcceptedAnchor) isLimitedByCA() bool {
	return a.Certificate.IsCA || a.UsableUntil() < a.Certificate.NotAfter
}

// isStillNeeded reports whether a is a seal maker or a CA with subjects, and its authority has no
// granted anchor with the same roles that lasts longer.
func (h *Indexed) isStillNeeded(a *AcceptedAnchor) bool {
	if !a.HasRole(RoleSealMaker) && len(a.Subjects) == 0 {
		return false
	}

	for other := range h.Select(ByAuthority(a.Authority)).Anchors() {
		canTakeOver := other.Authority == a.Authority && other.Status == Granted && isSubset(a.Roles, other.Roles)
		if canTakeOver && other.UsableUntil() > a.UsableUntil() {
			return false
		}
	}

	return true
}

func (a *AcceptedAnchor) hasGrantsOf(other *AcceptedAnchor) bool {
	return isSubset(other.Roles, a.Roles) &&
		isSubset(other.CredentialTypes, a.CredentialTypes) &&
		isSubset(other.Formats, a.Formats)
}

func isSubset[T comparable](subset, superset []T) bool {
	return !slices.ContainsFunc(subset, func(x T) bool { return !slices.Contains(superset, x) })
}
