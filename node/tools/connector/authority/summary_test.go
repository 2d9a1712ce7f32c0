package authority

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// summarize returns the counts of the summary. Types that are not licenceType show their codes.
func (n *offlineAuthority) summarize() string {
	summary := trusttest.Must(n.countLicences())
	counts := maps.Clone(summary.Problems)
	for code, count := range summary.Types {
		counts[cmp.Or(strings.Replace(code, licenceType, "typed", 1), "untyped")] = count
	}

	if summary.Held > 0 {
		counts["held"] = summary.Held
	}

	return strings.TrimSuffix(strings.TrimPrefix(fmt.Sprint(counts), "map["), "]")
}

// Each case has the steps of syncRows with the columns expires and digest. want is the summary after the last.
func TestSummaryCountsEachLicenceInForceOnce(t *testing.T) {
	file := "," + rangeText(1)
	for name, test := range map[string]struct {
		steps []string
		want  string
	}{
		"adverse and expired rows": {[]string{"ab,valid c,revoked d,valid,2020-01-01"}, "typed:2"},
		"a higher version":         {[]string{"a2,valid"}, "typed:1"},
		"an unreadable date":       {[]string{"a,valid,soon b,valid c,revoked,soon"}, "bad-time:1 typed:1"},
		"an empty status":          {[]string{"a, b,valid c,,2020-01-01"}, "typed:1 unknown-status:1"},
		"no identifier":            {[]string{"a,valid ?,valid ?,revoked"}, "no-licence:1 typed:1"},
		"two rows that disagree": {
			[]string{"abc,valid a,revoked d,revoked d,cancelled"}, "twice:1 typed:2",
		},
		"a repeated row":                      {[]string{"aab,valid"}, "typed:2"},
		"a repeated row that is contradicted": {[]string{"aab,valid a,revoked"}, "twice:1 typed:1"},
		"a file with an identifier":           {[]string{"a,valid,长期" + file}, "typed:1"},
		"a file without one":                  {[]string{"?,valid,长期" + file}, "untyped:1"},
		"a new file without a date":           {[]string{"a,valid ?,valid," + file}, "bad-time:1 typed:1"},
		"an affirmed file loses its":          {[]string{"?,valid,长期" + file, "?,valid," + file}, "untyped:1"},
		"an officer's suspension":             {[]string{"officer a,suspended", "ab,valid"}, "by-person:1 typed:1"},
		"an officer's revocation":             {[]string{"officer a,revoked", "ab,valid"}, "final:1 typed:1"},
		"that of an expired licence":          {[]string{"officer a,revoked", "a,valid,2020-01-01 b,valid"}, "typed:1"},
		"an officer's earlier date that has not come yet": {
			[]string{"officer a,valid,2027-01-10", "a,valid,2999-01-01"}, "typed:1",
		},
		"held revocations": {[]string{"abcd,valid", "abc,revoked d,valid"}, "held:3 typed:1"},
		"confirmed revocations": {
			[]string{"abcd,valid", "abc,revoked d,valid", "confirm abc,revoked d,valid"}, "typed:1",
		},
		"held reinstatements": {[]string{"abc,suspended def,valid", "abcdef,valid"}, "typed:3 unconfirmed:3"},
		"a held first load":   {[]string{"abc,revoked d,valid"}, "unconfirmed:1"},
	} {
		runInFakeTime(t, name, func(t *testing.T) {
			n := newOffline(t)
			for _, rows := range test.steps {
				time.Sleep(time.Second)
				n.syncRows([]string{"expires", "digest"}, rows)
			}

			for range 2 { // counting changes nothing
				if got := n.summarize(); got != test.want {
					t.Errorf("summary = %q, want %q", got, test.want)
				}
			}
		})
	}
}

func TestSummaryCountsRowsThatWaitForInterval(t *testing.T) {
	runInFakeTime(t, "a reinstatement and a new licence", func(t *testing.T) {
		const rows = "abcd,valid"
		n := newOffline(t)
		n.syncRows(nil, "ab,valid c,suspended")

		time.Sleep(time.Second)
		n.info.Interval = 0
		n.syncRows(nil, rows)
		if got, want := n.summarize(), "no-interval:2 typed:2"; got != want {
			t.Errorf("summary without an interval = %q, want %q", got, want)
		}

		n.info.Interval = 3600
		n.syncRows(nil, rows)
		if got, want := n.summarize(), "typed:4"; got != want {
			t.Errorf("summary with an interval = %q, want %q", got, want)
		}
	})
}

func TestGapsNameUngrantedTypes(t *testing.T) {
	summary := api.SourceSummary{Problems: map[string]int{"twice": 1}, Types: map[string]int{"A": 2, "B": 4, "": 8}}
	anchors := []list.Anchor{
		{Roles: []list.Role{list.RoleIssuer}, CredentialTypes: []string{"A"}},
		{CredentialTypes: []string{"B"}}, // it may not issue anything
	}

	want := Gaps{InForce: 15, Problems: summary.Problems, Ungranted: map[string]int{"B": 4}}
	if got := findGaps(&summary, anchors); !reflect.DeepEqual(got, want) {
		t.Errorf("findGaps() = %+v, want %+v", got, want)
	}
}

func TestIrregularIdentifierCountsUnlessItIsVerbatim(t *testing.T) {
	n := newOffline(t)
	n.syncFile(exportOf("identifier,status", numberedRows(1, 3, "$ID,正常")+"1.2.X1,正常\nverbatim:1.2.X2,正常\n"))
	if got, want := n.summarize(), "odd-identifier:1 typed:3 untyped:1"; got != want {
		t.Errorf("summary = %q, want %q", got, want)
	}
}
