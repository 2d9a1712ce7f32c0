package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An authority is an issuing authority that may issue credentials, or could until recently.
type authority struct {
	list.Issuer
	isOverdue, isExpiring bool
}

// authoritiesOf returns province's authorities. It omits those whose last certificate expired more
// than list.ExpiredReportPeriod ago.
func authoritiesOf(view *registry.View, province *registry.Province, now trust.Time) []authority {
	const warningPeriod = trust.Time(list.ExpiryWarningPeriod / time.Second)
	isOverdueByTerm := map[list.Term]bool{}
	for _, heartbeat := range view.OverdueHeartbeats(province) {
		isOverdueByTerm[list.ByAuthority(heartbeat.Authority)] = true
	}

	issuers := province.List.Issuers()
	authorities := make([]authority, 0, len(issuers))
	for _, issuer := range issuers {
		if issuer.ExpiresAt >= now.Add(-list.ExpiredReportPeriod) {
			authorities = append(
				authorities,
				authority{issuer, isOverdueByTerm[issuer.Term], issuer.ExpiresAt < now+warningPeriod},
			)
		}
	}

	return authorities
}

func countAuthorities(authorities []authority) (counts api.AuthorityCounts) {
	for _, a := range authorities {
		counts.Total++
		counts.Overdue += boolToInt(a.isOverdue)
		counts.Ending += boolToInt(a.isExpiring)
		counts.None += boolToInt(a.HasUncoveredAnchor)
		counts.Log = counts.Log + boolToInt(!a.HasUncoveredAnchor)
		counts.FirstEnd = earliestNonZero(counts.FirstEnd, a.ExpiresAt)
	}

	return counts
}

func boolToInt(b bool) int {
	if b {
		return 1
	}

	return 0
}

func (a *authority) coverage() string {
	if a.HasUncoveredAnchor {
		return "none"
	}

	return "log"
}

// fillDetail adds the refused anchors to detail, and the page that starts at offset among the
// authorities that match words. The member must be in view's national list.
func (h *handler) fillDetail(detail *api.MemberDetail, view *registry.View, words []string, offset, limit int) {
	h.detailMu.Lock()
	defer h.detailMu.Unlock()

	detail.Authorities = []api.MemberAuthority{}
	detail.RefusedAnchors = []api.RefusedAnchor{}
	province := provinceStateOf(view, detail.Member.Province)
	if province.List == nil {
		return
	}

	directory := province.List.Directory()
	if directory == nil { // the list is corrupt
		return
	}

	authorities := slices.DeleteFunc(authoritiesOf(view, province, detail.Now), func(a authority) bool {
		return !directory[a.LastExpiringPos].Matches(words)
	})
	detail.Matches = len(authorities)
	slices.SortFunc(authorities, func(a, b authority) int {
		return cmp.Or(
			boolToInt(b.isOverdue)-boolToInt(a.isOverdue),
			boolToInt(b.isExpiring)-boolToInt(a.isExpiring),
			boolToInt(b.HasUncoveredAnchor)-boolToInt(a.HasUncoveredAnchor),
			cmp.Compare(a.ExpiresAt, b.ExpiresAt),
			cmp.Compare(a.Term, b.Term),
		)
	})

	page := authorities[min(offset, len(authorities)):]
	if len(page) > limit {
		page = page[:limit]
		detail.Next = offset + limit
	}

	for _, a := range page {
		anchor := &directory[a.LastExpiringPos]
		heartbeat := view.HeartbeatState(province, anchor.Authority)
		detail.Authorities = append(detail.Authorities, api.MemberAuthority{
			Authority: anchor.Authority,
			Name:      anchor.Name,
			Anchors:   a.AnchorCount,
			Coverage:  a.coverage(),
			Until:     a.ExpiresAt,
			Ending:    a.isExpiring,
			Interval:  heartbeat.Interval,
			Overdue:   a.isOverdue,
			AsOf:      heartbeat.LatestAt,
		})
	}

	refusals := province.List.Refusals()
	for _, r := range refusals[:min(len(refusals), limit)] {
		detail.RefusedAnchors = append(
			detail.RefusedAnchors,
			api.RefusedAnchor{ID: r.ID, Code: string(r.Code), Detail: r.Detail},
		)
	}
}
