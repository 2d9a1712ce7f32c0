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
	if l := c.Last(); l != nil {
		draft = draftOf(l)
	}

	return c.saveDraft(draft, now)
}

func draftOf(l *national.Document) Draft {
	return Draft{
		Operator:            l.Operator,
		Keys:                l.Keys,
		Threshold:           l.Threshold,
		Roots:               l.List.Roots,
		Provinces:           l.Provinces,
		Policy:              l.Policy,
		RevokedCertificates: l.RevokedCertificates,
		OutsideCodes:        l.OutsideCodes,
		Catalogue:           l.Catalogue,
		Extensions:          l.Extensions,
	}
}

// DiscardChanges resets one province to its entry in the last published list and returns that
// entry. If the province was never published, DiscardChanges removes it and returns nil.
func (c *Coordinator) DiscardChanges(code trust.Province, now trust.Time) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if c.entry(code) == nil { // the draft has every province that was published
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the draft", code)
	}

	if published := c.published(code); published != nil {
		return published, c.saveDraft(c.Draft.with(*published), now)
	}

	return nil, c.saveDraft(c.Draft.without(code), now)
}

// published returns the province's entry in the last published list, or nil.
func (c *Coordinator) published(code trust.Province) *national.Province {
	if c.Last() == nil {
		return nil
	}

	entry, _ := c.Last().Province(code)
	return entry
}

// CheckLastHead verifies h with the province's keys in the draft. A node that joins later verifies
// a last head with the same keys. Refusals: UnknownProvince and those of head.Document.CheckSigned.
func (c *Coordinator) CheckLastHead(code trust.Province, h *head.Document) error {
	entry := c.entry(code)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the draft", code)
	}

	return h.CheckSigned(entry)
}

// CheckHead is like CheckLastHead but also accepts the keys in the last published list. While a
// head key is being replaced, nodes still have heads that the old key signed.
func (c *Coordinator) CheckHead(code trust.Province, h *head.Document) error {
	err := c.CheckLastHead(code, h)
	if published := c.published(code); err != nil && published != nil && h.CheckSigned(published) == nil {
		return nil
	}

	return err
}

// entry returns the province's entry in the draft, or nil.
func (c *Coordinator) entry(code trust.Province) *national.Province {
	for i := range c.Draft.Provinces {
		if c.Draft.Provinces[i].Code == code {
			return &c.Draft.Provinces[i]
		}
	}

	return nil
}

// saveDraft stores d if it yields a well-formed list.
func (c *Coordinator) saveDraft(d Draft, now trust.Time) error {
	if _, err := c.next(d, now, signing.DefaultDays); err != nil {
		return err
	}

	if err := keydir.WriteJSON(filepath.Join(c.dir, draftFile), d); err != nil {
		return err
	}

	c.Draft = d
	return nil
}

// without returns a copy of d that lacks the province.
func (d Draft) without(code trust.Province) Draft {
	d.Provinces = slices.DeleteFunc(slices.Clone(d.Provinces), func(p national.Province) bool { return p.Code == code })
	return d
}

// with returns a copy of d in which e is added or replaced.
func (d Draft) with(e national.Province) Draft {
	d.Provinces = append(d.without(e.Code).Provinces, e)
	slices.SortFunc(d.Provinces, func(a, b national.Province) int { return cmp.Compare(a.Code, b.Code) })
	return d
}
