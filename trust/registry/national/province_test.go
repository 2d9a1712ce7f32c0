package national_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestMayGrant(t *testing.T) {
	for _, test := range []struct {
		types []string
		asked string
		want  bool
	}{
		{[]string{"*"}, "11100000MB0306696G016", true},
		{[]string{"*"}, "", false},
		{nil, "test", false},
		{[]string{"test"}, "test", true},
		{[]string{"test"}, "Test", false},
		{[]string{"test"}, "test2", false},
		{[]string{"test"}, "tes", false},
		{[]string{"111*"}, "11100", true},
		{[]string{"111*"}, "111", true},
		{[]string{"111*"}, "11", false},
		{[]string{"a", "b*"}, "bc", true},
		{[]string{"a", "b*"}, "*", false},
	} {
		e := national.Province{Types: test.types}
		if got := e.MayGrantType(test.asked); got != test.want {
			t.Errorf("MayGrantType(%q) with %q = %v, want %v", test.asked, test.types, got, test.want)
		}
	}
}

func TestStatusAt(t *testing.T) {
	e := national.Province{
		History: []national.Period{
			{Status: national.Admitted, Since: 100},
			{Status: national.Suspended, Since: 200, Reason: "audit"},
		},
		Status: national.Admitted,
		Since:  300,
		Reason: "audit ended",
	}
	for _, test := range []struct {
		at     trust.Time
		status national.Status
		since  trust.Time
		reason string
	}{
		{99, "", 0, ""}, {100, national.Admitted, 100, ""}, {199, national.Admitted, 100, ""},
		{200, national.Suspended, 200, "audit"}, {299, national.Suspended, 200, "audit"},
		{300, national.Admitted, 300, "audit ended"}, {1 << 40, national.Admitted, 300, "audit ended"},
	} {
		status, since, reason := e.StatusAt(test.at)
		if status != test.status {
			t.Errorf("StatusAt(%d): status = %q, want %q", test.at, status, test.status)
		}

		if since != test.since {
			t.Errorf("StatusAt(%d): since = %v, want %v", test.at, since, test.since)
		}

		if reason != test.reason {
			t.Errorf("StatusAt(%d): reason = %q, want %q", test.at, reason, test.reason)
		}
	}

	if got := e.JoinedAt(); got != 100 {
		t.Errorf("JoinedAt() = %d, want 100", got)
	}
}

func TestEffectiveClocks(t *testing.T) {
	l := newFirstList()
	if got := entryOf(l, "330000").EffectiveClocks(l.Policy); got != l.Policy.Clocks {
		t.Errorf("EffectiveClocks() without own clocks = %v, want the policy's", got)
	}

	own := national.Clocks{HeadInterval: 1, MaxHeadAge: 2}
	entryOf(l, "330000").Clocks = &own
	if got := entryOf(l, "330000").EffectiveClocks(l.Policy); got != own {
		t.Errorf("EffectiveClocks() = %v, want its own %v", got, own)
	}
}

// The first list has the provinces 310000, 330000 and 820000. Key 12 is the head key of 310000.
func TestDiff(t *testing.T) {
	first := signWithQuorum(t, newFirstList())
	if got := national.Diff(&first.List, &first.List); len(got) != 0 {
		t.Errorf("Diff(a list, itself) = %q, want nothing", got)
	}

	l := newSuccessor(first)
	l.Threshold = 3
	l.Policy.Clocks.Grace = 3600
	withdraw(entryOf(l, "330000"), start)
	e := entryOf(l, "310000")
	e.HeadKeys = []national.Key{newProvedKey(70, national.RoleHead, "310000")}
	withRetiredKeys(12)(l)
	e.Types = []string{"111*"}
	l.Provinces = append(l.Provinces[:2:2], newProvince("440000", 60), l.Provinces[2])
	got := trusttest.English(national.Diff(&first.List, l))
	for _, want := range []string{
		"sequence: 1 → 2",
		"threshold: 2 of 3 → 3 of 3",
		"policy grace (s): 86400 → 3600",
		"310000 + head key " + testKey(70).Public().ID().String(),
		"310000 − head key " + testKey(12).Public().ID().String(),
		"310000 + retired head key " + testKey(12).Public().ID().String() + ", for receipts until 2026-11-22T08:00:00Z",
		"310000 + type 111*",
		"310000 − type *",
		"330000 status: admitted since 2026-08-14T08:00:00Z → withdrawn since 2026-11-22T08:00:00Z (merged)",
		"330000 + past status admitted from 2026-08-14T08:00:00Z to 2026-11-22T08:00:00Z",
		"440000 joins",
		"440000 epoch: 1",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("Diff() is missing %q, got\n%s", want, strings.Join(got, "\n"))
		}
	}

	lines := trusttest.English(national.Diff(nil, &first.List))
	if !slices.Contains(lines, "330000 epoch: 1") || !slices.Contains(lines, "threshold: 2 of 3") {
		t.Errorf("Diff(nil, list) = %q, want the whole list", lines)
	}

	lines = trusttest.English(national.Diff(&first.List, &national.List{}))
	if !slices.Contains(lines, "820000 is removed, which no node will accept") {
		t.Errorf("Diff(list, empty) = %q, want that 820000 vanishes", lines)
	}
}
