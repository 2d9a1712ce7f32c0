package records

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A counter tracks verifications of an authority's files that were refused because of its
// enrolment. A new trust list marks the problem as resolved only if it changes what caused the
// refusals. A refusal from before that list does not reopen the problem, but a later one does.
func TestOnlyARelevantChangeResolvesRefusals(t *testing.T) {
	grantType := func(a *list.Anchor) { a.CredentialTypes = []string{"licence", "permit"} }
	rename := func(a *list.Anchor) { a.Name = "公安局" }
	for name, test := range map[string]struct {
		reason         verdict.Code
		change         func(*list.Anchor)
		wantUnresolved bool
	}{
		"unlisted seal, new name": {reasonNotEnrolled, rename, true},
		"unlisted seal, new type": {reasonNotEnrolled, grantType, true},
		"missing grant, new name": {reasonIncomplete, rename, true},
		"missing grant, new type": {reasonIncomplete, grantType, false},
	} {
		world := trusttest.NewWorld(trusttest.Config{})
		province := world.Admit("310000")
		authority := province.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}})
		roots := world.NextNational(nil).Roots
		oldList := province.NextList(nil)
		newList := province.NextList(func(l *list.List) {
			l.Anchors = slices.Clone(l.Anchors)
			test.change(&l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == "police" })])
		})

		counter := refusalCounter{Authority: authority.Code, Reason: test.reason}
		counter.updateFrom(list.Evaluate(oldList, &province.Entry, roots).ToIndexed())
		counter.add(newList.Issued - 2)
		counter.updateFrom(list.Evaluate(newList, &province.Entry, roots).ToIndexed())
		counter.add(newList.Issued - 1) // a delayed record
		if counter.Unresolved != test.wantUnresolved {
			t.Errorf("%s: Unresolved = %t, want %t", name, counter.Unresolved, test.wantUnresolved)
		}

		counter.add(newList.Issued + 1)
		if !counter.Unresolved {
			t.Errorf("%s: Unresolved = false after a new refusal, want true", name)
		}
	}
}
