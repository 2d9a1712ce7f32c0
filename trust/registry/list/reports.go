package list

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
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

// EachCertificate calls visit for each anchor with a readable certificate. path starts with that
// certificate, and has nothing else if the anchor does not count. It parses the whole list, which takes
// about 70 µs for each anchor, but keeps nothing in memory. Check CorruptionErr afterwards.
func (h *Indexed) EachCertificate(visit func(entry *Anchor, path []*certs.Certificate)) {
	h.walkAnchors(func(int32) bool { return true }, func(anchor *parsedAnchor) {
		if anchor.acceptedAnchor != nil {
			visit(anchor.entry, anchor.acceptedAnchor.Path)
		} else if anchor.refusedAnchor != nil && anchor.refusedAnchor.Certificate != nil {
			visit(anchor.entry, []*certs.Certificate{anchor.refusedAnchor.Certificate})
		}
	})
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
	cache := h.anchorsToCorrect.Load()
	if cache != nil && cache.nationalDigest == nationalList.Digest && cache.hour == hour {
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

// ExpiryWarningPeriod is how long in advance operators are warned that a list or a certificate will
// expire. Renewal takes time: an authority must apply to its CA, and the list keys must sign the
// result.
const ExpiryWarningPeriod = 60 * 24 * time.Hour

// ExpiredReportPeriod is how long an expired anchor is still reported. After that, the expiry is
// assumed to be intended. The stored index depends on this value.
const ExpiredReportPeriod = 30 * 24 * time.Hour

// isExpiryMonitored reports whether the anchor is granted and, in a list issued at issuedAt, is not
// listed merely for old credentials. notAfter is that of its certificate.
func (a *Anchor) isExpiryMonitored(notAfter, issuedAt trust.Time) bool {
	return a.Status == Granted && notAfter.Add(ExpiredReportPeriod) >= issuedAt
}

// ExpiringBefore returns, in list order, the granted anchors with a certificate in their path that
// expires before deadline. Signatures made before the expiry remain valid. It omits anchors that
// were renewed, and those that are listed only for old credentials: their own certificate had
// expired ExpiredReportPeriod before the list was issued.
func (h *Indexed) ExpiringBefore(deadline trust.Time) (anchors []*AcceptedAnchor) {
	for a := range h.SelectByFlags(FlagExpiryMonitored).ExpiringBetween(math.MinInt64, deadline) {
		if a.UsableUntil() < deadline && !h.hasSuccessor(a) {
			anchors = append(anchors, a)
		}
	}

	slices.SortFunc(anchors, func(a, b *AcceptedAnchor) int { return strings.Compare(a.ID, b.ID) })
	return anchors
}

// UsableUntil is like ExpiresAt, but a CA or root lasts as long as the latest of its Renewals.
func (a *AcceptedAnchor) UsableUntil() trust.Time {
	until := trust.Time(math.MaxInt64)
	for _, c := range a.Path {
		notAfter := c.NotAfter
		if c.IsCA {
			for _, renewal := range a.Renewals(c) {
				notAfter = max(notAfter, renewal.NotAfter)
			}
		}

		until = min(until, notAfter)
	}

	return until
}

// An ExpiryWarning describes an anchor that needs a successor.
type ExpiryWarning struct {
	ID, Name, Authority string
	Roles               []Role
	ExpiresAt           trust.Time // see AcceptedAnchor.UsableUntil
	IsLimitedByCA       bool       // a CA or root expires before the signer's own certificate
	// RetiresAt is when the expiry is assumed to be intended. That never happens to a seal maker or
	// CA that is still needed.
	RetiresAt trust.Time
}

// An expiryWarningsCache describes those of the first candidateCount monitored anchors to expire
// that have no successor.
type expiryWarningsCache struct {
	candidateCount int
	warnings       []ExpiryWarning // earliest first
}

// ExpiryWarnings is ExpiringBefore for callers that poll, with the earliest expiry first. It also
// reports the seal makers and CAs that expired long ago but are still needed. It parses anchors only
// when the deadline has passed another anchor's expiry. The result must not be modified.
func (h *Indexed) ExpiryWarnings(deadline trust.Time) []ExpiryWarning {
	const flags = FlagExpiryMonitored | flagRoleSealMaker | FlagCoveringCA
	candidates := h.SelectByFlags(flags).sortedByExpiry(math.MinInt64, deadline)
	cache := h.expiryWarnings.Load()
	if cache == nil || cache.candidateCount < len(candidates.positions) {
		cache = &expiryWarningsCache{len(candidates.positions), h.describeUnrenewed(candidates)}
		h.expiryWarnings.Store(cache)
	}

	count := sort.Search(len(cache.warnings), func(i int) bool { return cache.warnings[i].ExpiresAt >= deadline })
	return cache.warnings[:count:count]
}

func (h *Indexed) describeUnrenewed(candidates Selection) (warnings []ExpiryWarning) {
	for a := range candidates.Anchors() {
		if a.Status != Granted {
			continue
		}

		retiresAt := a.Certificate.NotAfter.Add(ExpiredReportPeriod)
		if h.isStillNeeded(a) {
			retiresAt = math.MaxInt64
		}

		if retiresAt < h.Issued || h.hasSuccessor(a) {
			continue
		}

		warning := ExpiryWarning{
			ID:            strings.Clone(a.ID),
			Name:          intern(a.Name),
			Authority:     intern(a.Authority),
			ExpiresAt:     a.UsableUntil(),
			IsLimitedByCA: a.isLimitedByCA(),
			RetiresAt:     retiresAt,
		}
		for _, role := range a.Roles {
			warning.Roles = append(warning.Roles, intern(role))
		}

		warnings = append(warnings, warning)
	}

	slices.SortStableFunc(warnings, func(a, b ExpiryWarning) int { return cmp.Compare(a.ExpiresAt, b.ExpiresAt) })
	return warnings
}
