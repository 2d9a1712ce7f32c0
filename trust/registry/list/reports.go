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

// reports caches what operators ask about a list again and again. It keeps no certificates.
type reports struct {
	refusing    sync.Once
	refusals    []RefusedAnchor
	corrections atomic.Pointer[correctionCache]
}

// A correctionCache is the result of NeedCorrection under one national list in one hour. Time
// matters only when a CA's renewal starts or ends.
type correctionCache struct {
	national trust.Digest
	hour     trust.Time
	anchors  []RefusedAnchor
}

func (r *RefusedAnchor) brief() RefusedAnchor {
	return RefusedAnchor{ID: r.ID, Code: r.Code, Detail: r.Detail, CAReplaced: r.CAReplaced}
}

// walk visits the anchors whose outcome may fit, and leaves the cache as it is.
func (h *Indexed) walk(mayFit func(outcome int32) bool, visit func(*item)) {
	t := h.table()
	for at := 0; t != nil && at < len(t.Of) && h.Damage() == nil; at++ {
		if !mayFit(t.Of[at]) {
			continue
		}

		x := t.slots[at].Load()
		if x == nil {
			x = h.parse(uint32(at))
		}

		visit(x)
	}
}

// Refusals returns the anchors that do not count, without Certificate and Entry. The result is
// cached and must not be modified.
func (h *Indexed) Refusals() []RefusedAnchor {
	h.refusing.Do(func() {
		h.walk(func(n int32) bool { return n < 0 }, func(x *item) {
			if x.refused != nil {
				h.refusals = append(h.refusals, x.refused.brief())
			}
		})
	})

	return h.refusals
}

// NeedCorrection returns the anchors that the province's operator must correct or withdraw, without
// Certificate and Entry: those that are refused, and those that Evaluated.Revoked names under n,
// which may be nil. It omits withdrawn anchors, because no list can remove them. The result is
// cached and must not be modified.
func (h *Indexed) NeedCorrection(n *national.Document, now trust.Time) []RefusedAnchor {
	if n == nil || (h.Refused == 0 && len(n.RevokedCertificates) == 0) {
		return nil
	}

	hour := now / 3600
	if m := h.corrections.Load(); m != nil && m.national == n.Digest && m.hour == hour {
		return m.anchors
	}

	var anchors, revoked []RefusedAnchor
	h.walk(func(outcome int32) bool { return outcome < 0 || len(n.RevokedCertificates) > 0 }, func(x *item) {
		switch {
		case x.entry == nil || x.entry.Status == Withdrawn:
		case x.refused != nil:
			anchors = append(anchors, x.refused.brief())
		case x.anchored != nil:
			if r := x.anchored.revoked(n, now); r != nil {
				revoked = append(revoked, r.brief())
			}
		}
	})

	anchors = append(anchors, revoked...)
	h.corrections.Store(&correctionCache{n.Digest, hour, anchors})
	return anchors
}

// ExpiryWarning is how long before an anchor's certificate expires operators are warned. Renewal
// takes time: the authority must request a new anchor, and the list keys must sign it.
const ExpiryWarning = 30 * 24 * time.Hour

// watched reports whether the anchor is granted, and not listed only for old credentials in a list
// that was issued at a time.
func (a *Anchored) watched(issued trust.Time) bool {
	return a.Status == Granted && a.Certificate.NotAfter.Add(ExpiryWarning) >= issued
}

// Expiring returns, in list order, the granted anchors with a certificate in their path that
// expires before by. Signatures made before the expiry remain valid. It omits anchors that were
// renewed, and those that are listed only for old credentials: their own certificate had expired
// ExpiryWarning before the list was issued.
func (h *Indexed) Expiring(by trust.Time) (ending []*Anchored) {
	for a := range h.Flagged(Watched).Ending(math.MinInt64, by) {
		lasting := h.Select(ByAuthority(a.Authority)).Flagged(Watched).Ending(by, math.MaxInt64)
		renewal := First(lasting, func(next *Anchored) bool {
			return next.Authority == a.Authority && a.renewedBy(next)
		})
		if renewal == nil {
			ending = append(ending, a)
		}
	}

	slices.SortFunc(ending, func(a, b *Anchored) int { return strings.Compare(a.ID, b.ID) })
	return ending
}

// renewedBy reports whether next has a later certificate for the same subject, and every grant of a.
func (a *Anchored) renewedBy(next *Anchored) bool {
	return next.Certificate.NotAfter > a.Certificate.NotAfter &&
		next.Certificate.Subject() == a.Certificate.Subject() &&
		subset(a.Roles, next.Roles) &&
		subset(a.CredentialTypes, next.CredentialTypes) &&
		subset(a.Formats, next.Formats)
}

func subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(x T) bool { return !slices.Contains(all, x) })
}
