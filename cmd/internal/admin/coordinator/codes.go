package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// GrantCodePrefix changes the draft to let a member list codes that start with a given prefix. It
// replaces any grant of the same prefix. Unless allowOverlap is set, a prefix that overlaps another
// member's is refused as OverClaim. The empty prefix is always shared.
func (c *Coordinator) GrantCodePrefix(
	province trust.Province,
	grant pattern.Grant,
	allowOverlap bool,
	now trust.Time,
) error {
	oldEntry, err := c.editableEntry(province)
	if err != nil {
		return err
	}

	if err := grant.Check("code"); err != nil {
		return err
	}

	draftList := national.List{Provinces: c.Draft.Provinces, OutsideCodes: c.Draft.OutsideCodes}
	overlappingProvinces := draftList.MembersWithOverlappingStart(province, grant.Start)
	if len(overlappingProvinces) > 0 && grant.Start != "" && !allowOverlap {
		return trust.Refuse(trust.OverClaim,
			"the prefix overlaps a prefix of %s, whose codes could then be sent to %s; if both really use it, add --shared",
			overlappingProvinces[0], province)
	}

	entry := *oldEntry
	entry.CodeStarts = append(withoutGrant(entry.CodeStarts, grant.Start), grant)
	slices.SortFunc(entry.CodeStarts, func(a, b pattern.Grant) int { return cmp.Compare(a.Start, b.Start) })
	return c.saveDraft(c.Draft.withProvince(entry), now)
}

// WithdrawCodePrefix removes a grant from the draft, even if the province has been withdrawn.
func (c *Coordinator) WithdrawCodePrefix(province trust.Province, prefix string, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	oldEntry := c.draftEntry(province)
	if oldEntry == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the draft", province)
	}

	entry := *oldEntry
	if entry.CodeStarts = withoutGrant(entry.CodeStarts, prefix); len(entry.CodeStarts) == len(oldEntry.CodeStarts) {
		return fmt.Errorf("%s has not been granted this code prefix; see `hutong national set code`", province)
	}

	return c.saveDraft(c.Draft.withProvince(entry), now)
}

func withoutGrant(grants []pattern.Grant, prefix string) (rest []pattern.Grant) {
	for _, g := range grants {
		if g.Start != prefix {
			rest = append(rest, g)
		}
	}

	return rest
}

// AddOutsideCode adds to the draft a code of a ministry that has not joined. It replaces any code
// with the same id.
func (c *Coordinator) AddOutsideCode(code pattern.OutsideCode, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	if err := code.Check("code"); err != nil {
		return err
	}

	draft := c.Draft
	draft.OutsideCodes = append(withoutOutsideCode(draft.OutsideCodes, code.Pattern.ID), code)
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
	draft.OutsideCodes = withoutOutsideCode(draft.OutsideCodes, id)
	if len(draft.OutsideCodes) == len(c.Draft.OutsideCodes) {
		return fmt.Errorf("the draft has no code with id %.32q", id)
	}

	return c.saveDraft(draft, now)
}

func withoutOutsideCode(codes []pattern.OutsideCode, id string) (rest []pattern.OutsideCode) {
	for _, o := range codes {
		if o.Pattern.ID != id {
			rest = append(rest, o)
		}
	}

	return rest
}
