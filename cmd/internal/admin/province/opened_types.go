package province

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// SetTypeOpened adds a credential type to list.List.OpenedTypes in the draft, or removes it. It
// refuses to add a type that no anchor issues, which is likely a typing error, and to remove one
// that is not there.
func (l *TrustList) SetTypeOpened(credentialType string, isOpened bool, now trust.Time) error {
	draft := l.Draft.clone()
	draft.OpenedTypes = slices.DeleteFunc(slices.Clone(draft.OpenedTypes), func(t string) bool {
		return t == credentialType
	})

	switch {
	case !isOpened && len(draft.OpenedTypes) == len(l.Draft.OpenedTypes):
		return fmt.Errorf("the type %.40q is not opened in the draft", credentialType)
	case isOpened && review.CountIssuers(draft.Anchors, credentialType) == 0:
		return fmt.Errorf("no anchor in the draft issues the type %.40q", credentialType)
	case isOpened:
		draft.OpenedTypes = append(draft.OpenedTypes, credentialType)
	}

	slices.Sort(draft.OpenedTypes)
	if len(draft.OpenedTypes) == 0 {
		draft.OpenedTypes = nil
	}

	return l.saveDraft(draft, now)
}
