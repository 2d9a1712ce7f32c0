package coordinator

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// DiscardDraft resets the draft to the last published list. If there is none, it removes all
// provinces and keeps the coordinator's keys, roots and CRLs. It deletes no key files or
// certificates.
func (c *Coordinator) DiscardDraft(now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Provinces = []national.Province{}
	if lastList := c.LastPublished(); lastList != nil {
		draft = draftFromList(lastList)
	}

	return c.saveDraft(draft, now)
}

// draftFromList returns the draft of a successor that changes nothing but an outdated format.
func draftFromList(doc *national.Document) Draft {
	return Draft{
		Operator:            doc.Operator,
		Keys:                doc.Keys,
		Threshold:           doc.Threshold,
		Roots:               doc.List.Roots,
		Provinces:           doc.Provinces,
		Policy:              doc.Policy,
		RevokedCertificates: doc.RevokedCertificates,
		OutsideCodes:        doc.OutsideCodes,
		Catalogue:           doc.Catalogue,
		Extensions:          doc.Extensions,
	}.migrated()
}

// DiscardProvinceChanges resets one province to its entry in the last published list and returns
// that entry. If the province was never published, DiscardProvinceChanges removes it and returns
// nil.
func (c *Coordinator) DiscardProvinceChanges(province trust.Province, now trust.Time) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if c.draftEntry(province) == nil { // the draft has every province that was published
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the draft", province)
	}

	if publishedEntry := c.publishedEntry(province); publishedEntry != nil {
		return publishedEntry, c.saveDraft(c.Draft.withProvince(*publishedEntry), now)
	}

	return nil, c.saveDraft(c.Draft.withoutProvince(province), now)
}

// publishedEntry returns the province's entry in the last published list, or nil.
func (c *Coordinator) publishedEntry(province trust.Province) *national.Province {
	if c.LastPublished() == nil {
		return nil
	}

	entry, _ := c.LastPublished().Province(province)
	return entry
}

// CheckHeadWithDraftKeys verifies h with the province's keys in the draft. A node that joins later
// verifies a last head with the same keys. Refusals: UnknownProvince and those of
// head.Document.CheckSigned.
func (c *Coordinator) CheckHeadWithDraftKeys(province trust.Province, h *head.Document) error {
	entry := c.draftEntry(province)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the draft", province)
	}

	return h.CheckSigned(entry)
}

// CheckHead is like CheckHeadWithDraftKeys but also accepts the keys in the last published list.
// While a head key is being replaced, nodes still have heads that the old key signed.
func (c *Coordinator) CheckHead(province trust.Province, h *head.Document) error {
	err := c.CheckHeadWithDraftKeys(province, h)
	publishedEntry := c.publishedEntry(province)
	if err != nil && publishedEntry != nil && h.CheckSigned(publishedEntry) == nil {
		return nil
	}

	return err
}

// draftEntry returns the province's entry in the draft, or nil.
func (c *Coordinator) draftEntry(province trust.Province) *national.Province {
	for i := range c.Draft.Provinces {
		if c.Draft.Provinces[i].Code == province {
			return &c.Draft.Provinces[i]
		}
	}

	return nil
}

// saveDraft stores d if it yields a well-formed list.
func (c *Coordinator) saveDraft(d Draft, now trust.Time) error {
	d = d.migrated()
	if err := d.checkRootCount(); err != nil {
		return err
	}

	if _, err := c.buildNextList(d, now, signing.DefaultLifetimeDays); err != nil {
		return err
	}

	if err := keydir.WriteJSON(filepath.Join(c.dir, draftFile), d); err != nil {
		return err
	}

	c.Draft = d
	return nil
}

// withoutProvince returns a copy of d without the province.
func (d Draft) withoutProvince(province trust.Province) Draft {
	d.Provinces = slices.DeleteFunc(
		slices.Clone(d.Provinces),
		func(p national.Province) bool { return p.Code == province },
	)
	return d
}

// withProvince returns a copy of d in which entry is added or replaced.
func (d Draft) withProvince(entry national.Province) Draft {
	d.Provinces = append(d.withoutProvince(entry.Code).Provinces, entry)
	slices.SortFunc(d.Provinces, func(a, b national.Province) int { return cmp.Compare(a.Code, b.Code) })
	return d
}
