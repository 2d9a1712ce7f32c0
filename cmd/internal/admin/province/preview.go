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

// maxExpiryWarnings is the number of expiring certificates that a preview lists by name.
const maxExpiryWarnings = 4

// maxRefusalWarnings is the number of rejected anchors that a preview lists by name.
const maxRefusalWarnings = 20

// previewList calls PreviewList with the last published list.
func (l *TrustList) previewList(doc *list.Document, now trust.Time) *signing.Preview {
	return PreviewList(l.Evaluator, l.LastPublished(), doc, l.membership.NationalList, now)
}

// PreviewList shows a signer how doc differs from prev, which may be nil. nationalList must include
// the province of doc. The preview warns about anchors that nodes will reject, that expire soon or
// before the list does, or whose names suggest a different province. evaluator may be nil.
func PreviewList(
	evaluator *list.Evaluator,
	prev, doc *list.Document,
	nationalList *national.Document,
	now trust.Time,
) *signing.Preview {
	oldList := &list.List{}
	draft := draftFromList(doc)
	if prev != nil {
		oldList = &prev.List
	}

	entry, _ := nationalList.Province(doc.Province)
	preview := &signing.Preview{
		Title:      phrase.New("trust list %d of %s", doc.Number, doc.Province),
		NextUpdate: doc.NextUpdate,
	}
	evaluation := evaluator.Evaluate(doc, entry, nationalList.Roots)
	changes := review.Compare(oldList, &doc.List)
	changes.RecognizeSuccessors(evaluation)
	catalogue := nationalList.TypeCatalogue()
	preview.Changes = review.LabelTypes(catalogue, changes.Lines())
	preview.Summary = changes.Summarize()
	for i := range preview.Summary {
		preview.Summary[i].Lines = review.LabelTypes(catalogue, preview.Summary[i].Lines)
	}

	warn := func(format string, args ...any) {
		preview.Warnings = append(preview.Warnings, phrase.New(format, args...))
	}

	if starts := findPositiveStarts(doc.Anchors).startedAfter(findPositiveStarts(oldList.Anchors)); len(starts) > 0 {
		warn("authorities that must now list their licences: %d; from %s, a licence is valid only if it is listed and its expiry date is known; before then, each must run its connector with a heartbeat interval, or affirm its licences with `hutong issuer affirm`",
			len(starts), starts[0])
	}

	for i, r := range evaluation.RefusedAnchors {
		if i == maxRefusalWarnings {
			warn("every node will reject %d more anchors; `hutong province anchor list` shows them",
				len(evaluation.RefusedAnchors)-i)
			break
		}

		warn("every node will reject anchor %s: %s: %s", r.ID, r.Code, phrase.Message(r.Detail))
	}

	for _, c := range doc.Counter {
		if t, _ := catalogue.Find(c.Type); t.Sensitive && !slices.Contains(doc.OpenedTypes, c.Type) {
			warn("%s is sensitive, so counters do not see its fields immediately; change this with `hutong province set open`",
				catalogue.Label(c.Type))
		}
	}

	for _, p := range doc.Codes {
		if p.CheckGranted(entry.CodeStarts) != nil {
			warn("every node will ignore the code %s: over-claim: the code is not granted", p.ID)
		}
	}

	for _, r := range evaluation.RevokedAnchors(nationalList, now) {
		switch a := draft.findAnchor(r.ID); {
		case a == nil || a.Status != list.Granted:
		case r.CAReplaced:
			warn("anchor %s needs the new certificate of its CA: %s", r.ID, phrase.Message(r.Detail))
		default:
			warn("anchor %s cannot sign anything new: %s", r.ID, phrase.Message(r.Detail))
		}
	}

	oldCompromisedIDsByAnchor := draftFromList(&list.Document{List: *oldList}).anchorsWithStolenKey()
	compromisedIDsByAnchor := draft.anchorsWithStolenKey()
	for _, a := range doc.Anchors {
		if compromisedID := compromisedIDsByAnchor[a.ID]; compromisedID != "" && oldCompromisedIDsByAnchor[a.ID] == "" {
			warn("anchor %s has the stolen key of anchor %s, so the theft applies to it too", a.ID, compromisedID)
		}
	}

	expiringAnchors := evaluation.ToIndexed().ExpiringBefore(max(now.Add(list.ExpiryWarningPeriod), doc.NextUpdate))
	slices.SortStableFunc(expiringAnchors, func(a, b *list.AcceptedAnchor) int {
		return cmp.Compare(a.Certificate.NotAfter, b.Certificate.NotAfter)
	})

	for i, a := range expiringAnchors {
		if i == maxExpiryWarnings {
			warn("%d more certificates expire soon", len(expiringAnchors)-i)
			break
		}

		warn("a certificate expires soon, so list a renewed one with `hutong province enrol`: %s is valid until %s",
			a.ID, a.Certificate.NotAfter)
	}

	for _, a := range doc.Anchors {
		for _, otherProvince := range nationalList.Provinces {
			if a.Status == list.Granted && otherProvince.Code != doc.Province &&
				strings.HasPrefix(a.Name, otherProvince.NameZH) {
				warn("check this name before you sign: %s is named %s, which suggests %s (%s)",
					a.ID, a.Name, otherProvince.NameZH, otherProvince.Code)
			}
		}
	}

	return preview
}
