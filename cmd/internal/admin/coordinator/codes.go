package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// GrantStart lets a member list codes with a start, in the draft. It replaces a grant of the same
// start. Unless shared is set, a start that overlaps another member's is refused as OverClaim. The
// empty start is always shared.
func (c *Coordinator) GrantStart(code trust.Province, g pattern.Grant, shared bool, now trust.Time) error {
	old, err := c.changeable(code)
	if err != nil {
		return err
	}

	if err := g.Check("code"); err != nil {
		return err
	}

	drafted := national.List{Provinces: c.Draft.Provinces, OutsideCodes: c.Draft.OutsideCodes}
	if rivals := drafted.OverlappingMembers(code, g.Start); len(rivals) > 0 && g.Start != "" && !shared {
		return trust.Refuse(
			trust.OverClaim,
			"the start overlaps one of %s, whose codes %s could be sent; if both really use it, add --shared",
			rivals[0], code,
		)
	}

	e := *old
	e.CodeStarts = append(withoutStart(e.CodeStarts, g.Start), g)
	slices.SortFunc(e.CodeStarts, func(a, b pattern.Grant) int { return cmp.Compare(a.Start, b.Start) })
	return c.saveDraft(c.Draft.with(e), now)
}

// WithdrawStart ends a grant in the draft, also one of a withdrawn province.
func (c *Coordinator) WithdrawStart(code trust.Province, start string, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	old := c.entry(code)
	if old == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the draft", code)
	}

	e := *old
	if e.CodeStarts = withoutStart(e.CodeStarts, start); len(e.CodeStarts) == len(old.CodeStarts) {
		return fmt.Errorf("%s has no such grant; see `hutong national set code`", code)
	}

	return c.saveDraft(c.Draft.with(e), now)
}

func withoutStart(all []pattern.Grant, start string) (rest []pattern.Grant) {
	for _, g := range all {
		if g.Start != start {
			rest = append(rest, g)
		}
	}

	return rest
}

// AddOutsideCode names a code of a ministry that has not joined, in the draft. It replaces one with
// the same id.
func (c *Coordinator) AddOutsideCode(o pattern.OutsideCode, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	if err := o.Check("code"); err != nil {
		return err
	}

	draft := c.Draft
	draft.OutsideCodes = append(withoutCode(draft.OutsideCodes, o.Pattern.ID), o)
	slices.SortFunc(draft.OutsideCodes, func(a, b pattern.OutsideCode) int {
		return cmp.Compare(a.Pattern.ID, b.Pattern.ID)
	})

	return c.saveDraft(draft, now)
}

// RemoveOutsideCode undoes AddOutsideCode.
func (c *Coordinator) RemoveOutsideCode(id string, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	if draft.OutsideCodes = withoutCode(draft.OutsideCodes, id); len(draft.OutsideCodes) == len(c.Draft.OutsideCodes) {
		return fmt.Errorf("the draft has no code with id %.32q", id)
	}

	return c.saveDraft(draft, now)
}

func withoutCode(all []pattern.OutsideCode, id string) (rest []pattern.OutsideCode) {
	for _, o := range all {
		if o.Pattern.ID != id {
			rest = append(rest, o)
		}
	}

	return rest
}
