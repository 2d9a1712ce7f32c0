package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// SetCounterFields replaces the counter fields of a type in the draft. If no fields are given, it
// removes the type's entry. It refuses a type that no anchor issues, which is likely a typing
// error.
func (l *TrustList) SetCounterFields(counterFields list.CounterFields, now trust.Time) error {
	draft := l.Draft.clone()
	draft.Counter = nil
	for _, entry := range l.Draft.Counter {
		if entry.Type != counterFields.Type {
			draft.Counter = append(draft.Counter, entry)
		}
	}

	switch {
	case len(counterFields.Fields) == 0 && len(draft.Counter) == len(l.Draft.Counter):
		return fmt.Errorf("the draft has no counter fields for the type %.40q", counterFields.Type)
	case len(counterFields.Fields) == 0:
		return l.saveDraft(draft, now)
	case review.CountIssuers(draft.Anchors, counterFields.Type) == 0:
		return fmt.Errorf("no anchor in the draft issues the type %.40q", counterFields.Type)
	}

	if err := counterFields.Check(); err != nil {
		return err
	}

	draft.Counter = append(draft.Counter, counterFields)
	slices.SortFunc(draft.Counter, func(a, b list.CounterFields) int { return strings.Compare(a.Type, b.Type) })
	return l.saveDraft(draft, now)
}
