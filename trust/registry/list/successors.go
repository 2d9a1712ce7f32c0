package list

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A list does not record which anchor renews which, so the reports infer it. In doubt, an anchor has
// no successor: a needless reminder costs less than a missed expiry.

// RenewalWindow is how long before or after the expiry of a certificate its successor may start, if
// the successor has a new key. At other times, a new key is more likely to belong to a second seal.
const RenewalWindow = 90 * 24 * time.Hour

// hasSuccessor reports whether the authority has an anchor that lasts longer than a, has all its
// grants, and stands for the same signer.
func (h *Indexed) hasSuccessor(a *AcceptedAnchor) bool {
	ownKey := a.Certificate.CanonicalKeyID()
	expiringKeys := map[trust.KeyID]bool{ownKey: true}
	newKeys := map[trust.KeyID]bool{}
	for other := range h.Select(ByAuthority(a.Authority)).WithFlags(FlagExpiryMonitored).Anchors() {
		if other.Authority != a.Authority || !other.hasGrantsOf(a) {
			continue
		}

		key := other.Certificate.CanonicalKeyID()
		lastsLonger := other.UsableUntil() > a.UsableUntil()
		switch {
		case lastsLonger && key == ownKey:
			return true
		case lastsLonger && a.mayBeReplacedBy(other.Certificate):
			newKeys[key] = true
		case a.isSeal() && a.expiresWithNamesake(other):
			expiringKeys[key] = true
		}
	}

	// One new certificate cannot renew two seals of the same name.
	return len(newKeys) >= len(expiringKeys)
}

// mayBeReplacedBy reports whether newCert, which has a different key, looks like a renewal of a.
func (a *AcceptedAnchor) mayBeReplacedBy(newCert *certs.Certificate) bool {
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

	return newCert.NotBefore > oldCert.NotBefore && newCert.NotBefore >= oldCert.NotAfter.Add(-RenewalWindow)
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
