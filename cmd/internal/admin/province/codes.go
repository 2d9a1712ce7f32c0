package province

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// AddCodePattern puts the pattern of one of the province's own codes into the draft. It replaces
// any pattern with the same id. A prefix that the imported national list does not grant is refused
// as OverClaim.
func (l *TrustList) AddCodePattern(codePattern pattern.Pattern, now trust.Time) error {
	if err := l.checkHasNationalList(); err != nil {
		return err
	}

	if err := codePattern.Check("code"); err != nil {
		return err
	}

	if err := l.CheckCodePattern(codePattern); err != nil {
		return fmt.Errorf("%w; ask the coordinator to run `hutong national set code`, then import the new list with `hutong province join`",
			err)
	}

	draft := l.Draft.clone()
	draft.Codes = append(withoutCodePattern(draft.Codes, codePattern.ID), codePattern)
	slices.SortFunc(draft.Codes, func(a, b pattern.Pattern) int { return cmp.Compare(a.ID, b.ID) })
	return l.saveDraft(draft, now)
}

// CheckCodePattern returns an OverClaim refusal if nodes with the imported national list ignore
// codePattern.
func (l *TrustList) CheckCodePattern(codePattern pattern.Pattern) error {
	var grants []pattern.Grant
	if entry := l.membership.NationalEntry(); entry != nil {
		grants = entry.CodeStarts
	}

	return codePattern.CheckGranted(grants)
}

// RemoveCodePattern undoes AddCodePattern.
func (l *TrustList) RemoveCodePattern(id string, now trust.Time) error {
	draft := l.Draft.clone()
	if draft.Codes = withoutCodePattern(draft.Codes, id); len(draft.Codes) == len(l.Draft.Codes) {
		return fmt.Errorf("the draft has no code with id %.32q", id)
	}

	return l.saveDraft(draft, now)
}

func withoutCodePattern(patterns []pattern.Pattern, id string) (rest []pattern.Pattern) {
	for _, p := range patterns {
		if p.ID != id {
			rest = append(rest, p)
		}
	}

	return rest
}
