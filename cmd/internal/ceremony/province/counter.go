package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// SetCounterFields replaces the counter fields of a type in the draft. Without fields it removes them. It refuses a type that no anchor
// issues, which is likely a typing error.
func (l *TrustList) SetCounterFields(c list.CounterFields, now trust.Time) error {
	if err := l.CheckEditable(); err != nil {
		return err
	}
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
	case issuersOf(draft.Anchors, c.Type) == 0:
		return fmt.Errorf("no anchor of the draft issues the type %.40q", c.Type)
	}
	if err := c.Check(); err != nil {
		return err
	}
	draft.Counter = append(draft.Counter, c)
	slices.SortFunc(draft.Counter, func(a, b list.CounterFields) int { return strings.Compare(a.Type, b.Type) })
	return l.saveDraft(draft, now)
}

// compareCounter notes the types whose counter fields change. Only a new field is a risk.
func (d *difference) compareCounter(old, new *list.List) {
	for _, c := range new.Counter {
		was := old.CounterFieldsOf(c.Type)
		line := phrase.New("a counter sees these fields of the type %s at once: %s", c.Type, strings.Join(c.Fields, ", "))
		if slices.ContainsFunc(c.Fields, func(name string) bool { return !slices.Contains(was, name) }) {
			d.note(riskCounter, "", line)
		} else if !slices.Equal(was, c.Fields) {
			d.note(routine, "", line)
		}
	}
	for _, c := range old.Counter {
		if new.CounterFieldsOf(c.Type) == nil {
			d.note(routine, "", phrase.New("a counter sees no field of the type %s at once", c.Type))
		}
	}
}
