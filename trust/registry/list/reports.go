package list

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A reportCache caches the reports about a list that operators request repeatedly. It holds no
// certificates.
type reportCache struct {
	refusalsOnce     sync.Once
	refusals         []RefusedAnchor
	anchorsToCorrect atomic.Pointer[anchorsToCorrectCache]
	expiryWarnings   atomic.Pointer[expiryWarningsCache]
	directoryOnce    sync.Once
	directory        []DirectoryEntry
}

// An anchorsToCorrectCache is the result of AnchorsToCorrect under one national list in one hour.
// Time matters only when a CA's renewal becomes valid or expires.
type anchorsToCorrectCache struct {
	nationalDigest trust.Digest
	hour           trust.Time
	anchors        []RefusedAnchor
}

func (r *RefusedAnchor) summary() RefusedAnchor {
	return RefusedAnchor{ID: r.ID, Code: r.Code, Detail: r.Detail, CAReplaced: r.CAReplaced}
}

// walkAnchors calls visit for each anchor whose outcome satisfies mayMatch. It does not change the
// cache.
func (h *Indexed) walkAnchors(mayMatch func(outcome int32) bool, visit func(*parsedAnchor)) {
	t := h.loadTable()
	for pos := 0; t != nil && pos < len(t.ByAnchor) && h.CorruptionErr() == nil; pos++ {
		if !mayMatch(t.ByAnchor[pos]) {
			continue
		}

		anchor := t.slots[pos].Load()
		if anchor == nil {
			anchor = h.parseAnchor(uint32(pos))
		}

		visit(anchor)
	}
}

// Refusals returns the anchors that do not count, without Certificate and Entry. The result is
// cached and must not be modified.
func (h *Indexed) Refusals() []RefusedAnchor {
	h.refusalsOnce.Do(func() {
		h.walkAnchors(func(outcome int32) bool { return outcome < 0 }, func(anchor *parsedAnchor) {
			if anchor.refusedAnchor != nil {
				h.refusals = append(h.refusals, anchor.refusedAnchor.summary())
			}
		})
	})

	return h.refusals
}

// AnchorsToCorrect returns the anchors that the province's operator must correct or withdraw,
// without Certificate and Entry: those that are refused, and those that Evaluated.RevokedAnchors
// names under nationalList, which may be nil. It omits withdrawn anchors, because no list can
// remove them. The result is cached and must not be modified.
func (h *Indexed) AnchorsToCorrect(nationalList *national.Document, now trust.Time) []RefusedAnchor {
	if nationalList == nil || (h.RefusedCount == 0 && len(nationalList.RevokedCertificates) == 0) {
		return nil
	}

	hour := now / 3600
	if cache := h.anchorsToCorrect.Load(); cache != nil && cache.nationalDigest == nationalList.Digest &&
		cache.hour == hour {
		return cache.anchors
	}

	var anchors, revokedAnchors []RefusedAnchor
	h.walkAnchors(
		func(outcome int32) bool { return outcome < 0 || len(nationalList.RevokedCertificates) > 0 },
		func(anchor *parsedAnchor) {
			switch {
			case anchor.entry == nil || anchor.entry.Status == Withdrawn:
			case anchor.refusedAnchor != nil:
				anchors = append(anchors, anchor.refusedAnchor.summary())
			case anchor.acceptedAnchor != nil:
				if r := anchor.acceptedAnchor.revocationRefusal(nationalList, now); r != nil {
					revokedAnchors = append(revokedAnchors, r.summary())
				}
			}
		},
	)

	anchors = append(anchors, revokedAnchors...)
	h.anchorsToCorrect.Store(&anchorsToCorrectCache{nationalList.Digest, hour, anchors})
	return anchors
}

// ExpiryWarningPeriod is how long in advance operators are warned that an anchor's certificate will
// expire. Renewal takes time: the authority must request a new anchor, and the list keys must sign
// it.
const ExpiryWarningPeriod = 30 * 24 * time.Hour

// isExpiryMonitored reports whether the anchor is granted and, in a list issued at issuedAt, is not
// listed merely for old credentials. notAfter is that of its certificate.
func (a *Anchor) isExpiryMonitored(notAfter, issuedAt trust.Time) bool {
	return a.Status == Granted && notAfter.Add(ExpiryWarningPeriod) >= issuedAt
}

// ExpiringBefore returns, in list order, the granted anchors with a certificate in their path that
// expires before deadline. Signatures made before the expiry remain valid. It omits anchors that
// were renewed, and those that are listed only for old credentials: their own certificate had
// expired ExpiryWarningPeriod before the list was issued.
func (h *Indexed) ExpiringBefore(deadline trust.Time) (anchors []*AcceptedAnchor) {
	for a := range h.SelectByFlags(FlagExpiryMonitored).ExpiringBetween(math.MinInt64, deadline) {
		laterAnchors := h.Select(ByAuthority(a.Authority)).
			WithFlags(FlagExpiryMonitored).
			ExpiringBetween(deadline, math.MaxInt64)
		renewal := FindFirst(laterAnchors, func(next *AcceptedAnchor) bool {
			return next.Authority == a.Authority && a.isRenewedBy(next)
		})
		if renewal == nil {
			anchors = append(anchors, a)
		}
	}

	slices.SortFunc(anchors, func(a, b *AcceptedAnchor) int { return strings.Compare(a.ID, b.ID) })
	return anchors
}

// An ExpiryWarning names an anchor that ExpiringBefore reports.
type ExpiryWarning struct {
	ID        string
	ExpiresAt trust.Time // see AcceptedAnchor.ExpiresAt
}

// An expiryWarningsCache is the result of ExpiryWarnings for every deadline before which
// candidateCount of the monitored anchors expire.
type expiryWarningsCache struct {
	candidateCount int
	warnings       []ExpiryWarning
}

// ExpiryWarnings is ExpiringBefore for callers that poll. It parses anchors only when the deadline
// has passed another anchor's expiry. The result must not be modified.
func (h *Indexed) ExpiryWarnings(deadline trust.Time) []ExpiryWarning {
	candidates := h.SelectByFlags(FlagExpiryMonitored).sortedByExpiry(math.MinInt64, deadline)
	if cache := h.expiryWarnings.Load(); cache != nil && cache.candidateCount == len(candidates.positions) {
		return cache.warnings
	}

	var warnings []ExpiryWarning
	for _, a := range h.ExpiringBefore(deadline) {
		warnings = append(warnings, ExpiryWarning{strings.Clone(a.ID), a.ExpiresAt()})
	}

	h.expiryWarnings.Store(&expiryWarningsCache{len(candidates.positions), warnings})
	return warnings
}

// isRenewedBy reports whether next has a later certificate for the same subject and every grant
// that this anchor has.
func (a *AcceptedAnchor) isRenewedBy(next *AcceptedAnchor) bool {
	return next.Certificate.NotAfter > a.Certificate.NotAfter &&
		next.Certificate.Subject() == a.Certificate.Subject() &&
		isSubset(a.Roles, next.Roles) &&
		isSubset(a.CredentialTypes, next.CredentialTypes) &&
		isSubset(a.Formats, next.Formats)
}

func isSubset[T comparable](subset, superset []T) bool {
	return !slices.ContainsFunc(subset, func(x T) bool { return !slices.Contains(superset, x) })
}
