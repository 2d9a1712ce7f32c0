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

// An authority is one that may issue, or could until recently.
type authority struct {
	list.Issuer
	overdue, ending bool
}

// authoritiesOf returns p's authorities. It omits those whose last certificate expired more than
// list.ExpiryWarning ago.
func authoritiesOf(v *registry.View, p *registry.Province, now trust.Time) []authority {
	const warning = trust.Time(list.ExpiryWarningPeriod / time.Second)
	overdue := map[list.Term]bool{}
	for _, heartbeat := range v.OverdueHeartbeats(p) {
		overdue[list.ByAuthority(heartbeat.Authority)] = true
	}

	issuers := p.List.Issuers()
	all := make([]authority, 0, len(issuers))
	for _, is := range issuers {
		if is.ExpiresAt >= now-warning {
			all = append(all, authority{is, overdue[is.Term], is.ExpiresAt < now+warning})
		}
	}

	return all
}

func count(all []authority) (n api.AuthorityCounts) {
	for _, a := range all {
		n.Total = n.Total + 1
		n.Overdue = n.Overdue + one(a.overdue)
		n.Ending = n.Ending + one(a.ending)
		n.None = n.None + one(a.HasUncoveredAnchor)
		n.Log = n.Log + one(!a.HasUncoveredAnchor)
		n.FirstEnd = earlier(n.FirstEnd, a.ExpiresAt)
	}

	return n
}

func one(b bool) int {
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

// labels keeps the codes and names of the authorities that somebody has asked for, so that no
// caller makes the node read an anchor twice. It has at most one list of each member. The zero
// value is ready to use.
type labels struct {
	mu sync.Mutex // held while anchors are read, so that strangers occupy one core at most
	of map[trust.Province]*listLabels
}

type listLabels struct {
	list, grounds trust.Digest
	byTerm        map[list.Term]label
}

type label struct{ code, name string }

// fill adds the page of authorities that starts at from, and the rejected anchors. v's national
// list must have the member.
func (l *labels) fill(d *api.MemberDetail, v *registry.View, from int) {
	d.Authorities = []api.MemberAuthority{}
	d.RefusedAnchors = []api.RefusedAnchor{}
	p := provinceOf(v, d.Member.Province)
	if p.List == nil {
		return
	}

	all := authoritiesOf(v, p, d.Now)
	slices.SortFunc(all, func(a, b authority) int {
		return cmp.Or(one(b.overdue)-one(a.overdue), one(b.ending)-one(a.ending), one(b.HasUncoveredAnchor)-one(a.HasUncoveredAnchor),
			cmp.Compare(a.ExpiresAt, b.ExpiresAt), cmp.Compare(a.Term, b.Term))
	})

	page := all[min(from, len(all)):]
	if len(page) > api.MaxAuthorities {
		page = page[:api.MaxAuthorities]
		d.Next = from + api.MaxAuthorities
	}

	for i, named := range l.read(p, page) {
		a := &page[i]
		heartbeat := v.HeartbeatState(p, named.code)
		d.Authorities = append(d.Authorities, api.MemberAuthority{
			Authority: named.code,
			Name:      named.name,
			Anchors:   a.AnchorCount,
			Coverage:  a.coverage(),
			Until:     a.ExpiresAt,
			Ending:    a.ending,
			Interval:  heartbeat.Interval,
			Overdue:   a.overdue,
			AsOf:      heartbeat.LatestAt,
		})
	}

	refused := p.List.Refusals()
	for _, r := range refused[:min(len(refused), api.MaxAuthorities)] {
		d.RefusedAnchors = append(d.RefusedAnchors, api.RefusedAnchor{ID: r.ID, Code: string(r.Code), Detail: r.Detail})
	}
}

// read returns the label of each of p's authorities in page. It stops early if the list is damaged.
func (l *labels) read(p *registry.Province, page []authority) (all []label) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.of == nil {
		l.of = map[trust.Province]*listLabels{}
	}

	known := l.of[p.Code]
	if known == nil || known.list != p.List.Digest || known.grounds != p.List.InputDigest {
		known = &listLabels{p.List.Digest, p.List.InputDigest, map[list.Term]label{}}
		l.of[p.Code] = known
	}

	for _, a := range page {
		if _, found := known.byTerm[a.Term]; !found {
			anchor := p.List.LastExpiringAnchor(a.Issuer)
			if anchor == nil {
				break
			}

			known.byTerm[a.Term] = label{anchor.Authority, anchor.Name}
		}

		all = append(all, known.byTerm[a.Term])
	}

	return all
}
