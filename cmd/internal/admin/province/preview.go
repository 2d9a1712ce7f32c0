package province

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// fewExpiring is the number of expiring certificates that a signer reads by name.
const fewExpiring = 4

// review is Review against the last published list.
func (l *TrustList) review(d *list.Document, now trust.Time) *signing.Preview {
	return Review(l.Last(), d, l.enrollment.National, now)
}

// Review shows a signer how d differs from before, which may be nil. The national list n must have
// the province of d. It warns of anchors that nodes will reject, that expire soon or before the
// list, or whose names suggest another province.
func Review(before, d *list.Document, n *national.Document, now trust.Time) *signing.Preview {
	old := &list.List{}
	draft := draftOf(d)
	if before != nil {
		old = &before.List
	}

	entry, _ := n.Province(d.Province)
	preview := &signing.Preview{
		Title:      phrase.New("trust list %d of %s", d.Number, d.Province),
		NextUpdate: d.NextUpdate,
	}
	changes := review.Compare(old, &d.List)
	types := n.TypeCatalogue()
	preview.Changes = review.LabelTypes(types, changes.Lines())
	preview.Summary = changes.Summarize()
	for i := range preview.Summary {
		preview.Summary[i].Lines = review.LabelTypes(types, preview.Summary[i].Lines)
	}

	warn := func(format string, args ...any) {
		preview.Warnings = append(preview.Warnings, phrase.New(format, args...))
	}

	evaluated := list.Evaluate(d, entry, n.Roots)
	for _, r := range evaluated.RefusedAnchors {
		warn("every node will reject anchor %s: %s: %s", r.ID, r.Code, phrase.Message(r.Detail))
	}

	for _, c := range d.Counter {
		if t, _ := types.Find(c.Type); t.Sensitive && !slices.Contains(d.OpenedTypes, c.Type) {
			warn("%s is sensitive, so no counter sees its fields at once; `hutong province set open` changes that",
				types.Label(c.Type))
		}
	}

	for _, p := range d.Codes {
		if p.CheckGranted(entry.CodeStarts) != nil {
			warn("every node will ignore the code %s: over-claim: it is not granted", p.ID)
		}
	}

	for _, r := range evaluated.RevokedAnchors(n, now) {
		switch a := draft.find(r.ID); {
		case a == nil || a.Status != list.Granted:
		case r.CAReplaced:
			warn("anchor %s needs the new certificate of its CA: %s", r.ID, phrase.Message(r.Detail))
		default:
			warn("anchor %s can sign nothing new: %s", r.ID, phrase.Message(r.Detail))
		}
	}

	known := draftOf(&list.Document{List: *old}).stolenKeys()
	stolen := draft.stolenKeys()
	for _, a := range d.Anchors {
		if with := stolen[a.ID]; with != "" && known[a.ID] == "" {
			warn("anchor %s has the stolen key of anchor %s, so the theft applies to it too", a.ID, with)
		}
	}

	expiring := evaluated.ToIndexed().ExpiringBefore(max(now.Add(list.ExpiryWarningPeriod), d.NextUpdate))
	slices.SortStableFunc(expiring, func(a, b *list.AcceptedAnchor) int {
		return cmp.Compare(a.Certificate.NotAfter, b.Certificate.NotAfter)
	})

	for i, a := range expiring {
		if i == fewExpiring {
			warn("%d more certificates expire soon", len(expiring)-i)
			break
		}

		warn("expires soon, so list a renewed certificate with `hutong province anchor import --renews`: %s until %s",
			a.ID, a.Certificate.NotAfter)
	}

	for _, a := range d.Anchors {
		for _, other := range n.Provinces {
			if a.Status == list.Granted && other.Code != d.Province && strings.HasPrefix(a.Name, other.NameZH) {
				warn("check this name before you sign: %s is named %s, which suggests %s (%s)",
					a.ID, a.Name, other.NameZH, other.Code)
			}
		}
	}

	return preview
}
