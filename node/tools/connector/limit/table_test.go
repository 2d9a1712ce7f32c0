package limit

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestCustomLimitRaisesAuthorityLimits(t *testing.T) {
	for _, test := range []struct {
		name              string
		customLimit, rows int
		want              ChangeCounts
	}{
		{"no custom limit", 0, 1000, ChangeCounts{100, 100, 100, 100}},
		{"a tenth of the table", 5000, 1000, ChangeCounts{500, 500, 500, 500}},
		{"a tiny authority keeps its handful", 5000, 8, ChangeCounts{20, 20, 4, 20}},
		{"a low limit lowers only the table's", 1, 1000, ChangeCounts{100, 100, 100, 100}},
	} {
		b := &StoreTable{customLimit: test.customLimit, rowCount: 10_000}
		if got := b.AuthorityLimits(test.rows); got != test.want {
			t.Errorf("%s: AuthorityLimits(%d) = %+v, want %+v", test.name, test.rows, got, test.want)
		}
	}
}

func TestInspect(t *testing.T) {
	repeat := func(count int, share ShareSize) []ShareSize { return slices.Repeat([]ShareSize{share}, count) }
	for name, test := range map[string]struct {
		shares []ShareSize
		want   Signs
	}{
		"nothing has changed":           {repeat(200, ShareSize{Accepted: 10, Read: 10}), Signs{}},
		"everybody has lost a row":      {repeat(200, ShareSize{Accepted: 10, Read: 9}), Signs{LooksTruncated: true}},
		"one authority has lost all":    {[]ShareSize{{Accepted: 1000}, {Accepted: 1000, Read: 1000}}, Signs{}},
		"the first loads are adverse":   {repeat(200, ShareSize{Read: 3, Adverse: 2}), Signs{IsMostlyAdverse: true}},
		"accepted shares may be so too": {repeat(200, ShareSize{Accepted: 3, Read: 3, Adverse: 2}), Signs{}},
	} {
		if got := new(StoreTable).Inspect(test.shares); got != test.want {
			t.Errorf("%s: Inspect() = %+v, want %+v", name, got, test.want)
		}
	}
}

func TestMarksAreSharedByTheAuthorities(t *testing.T) {
	table := new(StoreTable)
	restarted, other := &state.Store{Record: state.Record{Marks: maxHoldMarks - 30}}, new(state.Store)
	table.Admit(restarted)
	for i, step := range []struct {
		store *state.Store
		count int
		want  bool
	}{{other, 31, false}, {other, 30, true}, {restarted, 0, true}, {other, maxHoldMarks, true}} {
		if got := table.reserveMarks(step.store, step.count); got != step.want {
			t.Errorf("step %d: reserveMarks(%d) = %t, want %t", i+1, step.count, got, step.want)
		}
	}
}

// The limit is 10 a day, so half a day makes room for five changes.
func TestBudgetDrains(t *testing.T) {
	var budget state.ChangeBudget
	for i, step := range []struct {
		at    trust.Time
		count int
		want  bool
	}{{0, 10, true}, {0, 1, false}, {trusttest.Day / 2, 6, false}, {trusttest.Day / 2, 5, true}} {
		if got := spend(&budget, ChangeCounts{Adverse: step.count}, dailyLimits(0, 10), step.at); got != step.want {
			t.Errorf("step %d: spend(%d) = %t, want %t", i+1, step.count, got, step.want)
		}
	}
}
