package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// SetCounterFields replaces the counter fields of a type in the draft. Without fields it removes
// them. It refuses a type that no anchor issues, which is likely a typing error.
func (l *TrustList) SetCounterFields(c list.CounterFields, now trust.Time) error {
	draft := l.Draft.clone()
	draft.Counter = nil
	for _, other := range l.Draft.Counter {
		if other.Type != c.Type {
			draft.Counter = append(draft.Counter, other)
		}
	}

	switch {
	case len(c.Fields) == 0 && len(draft.Counter) == len(l.Draft.Counter):
		return fmt.Errorf("the draft has no counter fields for the type %.40q", c.Type)
	case len(c.Fields) == 0:
		return l.saveDraft(draft, now)
	case review.CountIssuers(draft.Anchors, c.Type) == 0:
		return fmt.Errorf("no anchor of the draft issues the type %.40q", c.Type)
	}

	if err := c.Check(); err != nil {
		return err
	}

	draft.Counter = append(draft.Counter, c)
	slices.SortFunc(draft.Counter, func(a, b list.CounterFields) int { return strings.Compare(a.Type, b.Type) })
	return l.saveDraft(draft, now)
}
