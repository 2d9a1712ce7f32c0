package overview

import (
	"cmp"
	"slices"
	"sync"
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
// than list.ExpiryWarningPeriod ago.
func authoritiesOf(view *registry.View, province *registry.Province, now trust.Time) []authority {
	const warningPeriod = trust.Time(list.ExpiryWarningPeriod / time.Second)
	isOverdueByTerm := map[list.Term]bool{}
	for _, heartbeat := range view.OverdueHeartbeats(province) {
		isOverdueByTerm[list.ByAuthority(heartbeat.Authority)] = true
	}

	issuers := province.List.Issuers()
	authorities := make([]authority, 0, len(issuers))
	for _, issuer := range issuers {
		if issuer.ExpiresAt >= now-warningPeriod {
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

// An authorityLabelCache keeps the codes and names of the authorities that have been requested, so
// that no caller can make the node read an anchor twice. It covers at most one trust list per
// member. The zero value is ready to use.
type authorityLabelCache struct {
	mu         sync.Mutex // held while anchors are read, so that anonymous callers occupy one core at most
	byProvince map[trust.Province]*listLabels
}

type listLabels struct {
	listDigest, inputDigest trust.Digest
	byTerm                  map[list.Term]authorityLabel
}

type authorityLabel struct{ code, name string }

// fillDetail adds the page of authorities that starts at offset, and the refused anchors, to
// detail. The member must be in view's national list.
func (l *authorityLabelCache) fillDetail(detail *api.MemberDetail, view *registry.View, offset int) {
	detail.Authorities = []api.MemberAuthority{}
	detail.RefusedAnchors = []api.RefusedAnchor{}
	province := provinceStateOf(view, detail.Member.Province)
	if province.List == nil {
		return
	}

	authorities := authoritiesOf(view, province, detail.Now)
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
	if len(page) > api.MaxAuthoritiesPerPage {
		page = page[:api.MaxAuthoritiesPerPage]
		detail.Next = offset + api.MaxAuthoritiesPerPage
	}

	for i, label := range l.loadLabels(province, page) {
		a := &page[i]
		heartbeat := view.HeartbeatState(province, label.code)
		detail.Authorities = append(detail.Authorities, api.MemberAuthority{
			Authority: label.code,
			Name:      label.name,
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
	for _, r := range refusals[:min(len(refusals), api.MaxAuthoritiesPerPage)] {
		detail.RefusedAnchors = append(
			detail.RefusedAnchors,
			api.RefusedAnchor{ID: r.ID, Code: string(r.Code), Detail: r.Detail},
		)
	}
}

// loadLabels returns the label of each of the province's authorities in page. It stops early if the
// trust list is corrupt.
func (l *authorityLabelCache) loadLabels(province *registry.Province, page []authority) (labels []authorityLabel) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.byProvince == nil {
		l.byProvince = map[trust.Province]*listLabels{}
	}

	cacheEntry := l.byProvince[province.Code]
	if cacheEntry == nil || cacheEntry.listDigest != province.List.Digest ||
		cacheEntry.inputDigest != province.List.InputDigest {
		cacheEntry = &listLabels{province.List.Digest, province.List.InputDigest, map[list.Term]authorityLabel{}}
		l.byProvince[province.Code] = cacheEntry
	}

	for _, a := range page {
		if _, found := cacheEntry.byTerm[a.Term]; !found {
			anchor := province.List.LastExpiringAnchor(a.Issuer)
			if anchor == nil {
				break
			}

			cacheEntry.byTerm[a.Term] = authorityLabel{anchor.Authority, anchor.Name}
		}

		labels = append(labels, cacheEntry.byTerm[a.Term])
	}

	return labels
}
