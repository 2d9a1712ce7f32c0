package coordinator

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/national"
)

// DiscardDraft takes the draft back to the last published list. Where none was published, the provinces leave it and the
// coordinator's own keys stay. Key files and certificates that were made for the draft stay, too.
func (c *Coordinator) DiscardDraft(now trust.Time) error {
	if c.pending != nil {
		return ErrPending
	}
	draft := c.Draft
	draft.Provinces = []national.Province{}
	if l := c.last; l != nil {
		draft = Draft{Operator: l.Operator, Keys: l.Keys, Threshold: l.Threshold, Roots: l.List.Roots, Provinces: l.Provinces, Policy: l.Policy}
	}
	return c.saveDraft(draft, now)
}

// DiscardChanges takes one province of the draft back to how the last published list has it; one that was never published
// leaves the draft, and the entry returned is nil.
func (c *Coordinator) DiscardChanges(code trust.Province, now trust.Time) (*national.Province, error) {
	if c.pending != nil {
		return nil, ErrPending
	}
	if c.entry(code) == nil { // the draft has every province that was published
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the draft", code)
	}
	draft := c.Draft
	published := c.published(code)
	if published == nil {
		draft.Provinces = slices.DeleteFunc(slices.Clone(draft.Provinces), func(p national.Province) bool { return p.Code == code })
	} else {
		draft.Provinces = put(draft.Provinces, *published)
	}
	return published, c.saveDraft(draft, now)
}

// published returns the province's entry in the last published list, nil when it has none.
func (c *Coordinator) published(code trust.Province) *national.Province {
	if c.last == nil {
		return nil
	}
	entry, _ := c.last.Province(code)
	return entry
}

// CheckLastHead says whether the province signed h by the keys of the draft: by these who joins later checks the head that a list
// names as the last. Refusals are those of head.Document.CheckSigned, and UnknownProvince.
func (c *Coordinator) CheckLastHead(code trust.Province, h *head.Document) error {
	entry := c.entry(code)
	if entry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the draft", code)
	}
	return h.CheckSigned(entry)
}

// CheckHead says whether the province signed h, by the keys of the draft, or else by those of the last published list:
// while a head key is being replaced, nodes hold what the old one signed. Refusals are those of CheckLastHead.
func (c *Coordinator) CheckHead(code trust.Province, h *head.Document) error {
	err := c.CheckLastHead(code, h)
	if published := c.published(code); err != nil && published != nil && h.CheckSigned(published) == nil {
		return nil
	}
	return err
}
