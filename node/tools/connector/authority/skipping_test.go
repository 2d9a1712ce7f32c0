package authority

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Every comparison of an offlineAuthority is also checked against one that skips nothing.

var skippingColumns = []string{"expires", "changed", "effective", "digest", "file"}

// settle repeats the comparison of a table until the memo knows all that there is to know.
func (n *offlineAuthority) settle(rows string) {
	for range 3 {
		n.syncRows(skippingColumns, rows)
		time.Sleep(2 * time.Minute)
	}
}

// compareAndDie is a comparison whose connector is killed before it stores the result.
func (n *offlineAuthority) compareAndDie(rows string) {
	n.source = newExport(skippingColumns, rows)
	c := n.newComparison()
	c.Compare(n.t.Context(), n.readShare(time.Time{}), limit.Signs{})
	trusttest.Must(0, c.err)
	c.differences.Rows.Close()
}

func TestComparisonSkipsOnlyWhatCannotHaveChanged(t *testing.T) {
	const others = " wxyz,valid" // always skipped, unless everything is dirty
	officer := func(rows string) func(*offlineAuthority) {
		return func(n *offlineAuthority) { n.syncRows(skippingColumns, "officer "+rows) }
	}

	for name, test := range map[string]struct {
		before      string
		meanwhile   func(*offlineAuthority)
		after       string // the same as before if it is empty
		want        string
		wantSkipped int
	}{
		"no change":           {before: "a,valid b,revoked c2,valid", wantSkipped: 7},
		"a silent revocation": {before: "a,valid", after: "a,revoked", want: "revoked", wantSkipped: 4},
		"a deleted row":       {before: "ab,valid", after: "b,valid", want: "other [missing]", wantSkipped: 5},
		"a contradiction":     {before: "a,valid", after: "a,valid a,revoked", want: "other [twice]", wantSkipped: 4},
		"a higher version": {
			before: "a,valid", after: "a,valid a2,valid", want: "superseded valid", wantSkipped: 4,
		},
		"an officer's reinstatement": {
			before: "a,suspended", meanwhile: officer("a,valid"), want: "suspended", wantSkipped: 4,
		},
		"an officer lists a licence without a row": {
			before: "a,valid", meanwhile: officer("b,valid"), want: "other [missing]", wantSkipped: 5,
		},
		"a new subject key": {before: "a,valid", meanwhile: (*offlineAuthority).rotateSubjectKey},
		"a word gets a different meaning": {
			before: "a,正常",
			meanwhile: func(n *offlineAuthority) {
				n.shared.StatusWords = source.StatusWords{"正常": statuslog.StatusRevoked}
			},
			want: "revoked",
		},
		"a different zone": {
			before:    "a,valid,2999-01-01",
			meanwhile: func(n *offlineAuthority) { n.shared.Zone = time.FixedZone(n.shared.Zone.String(), 9*3600) },
			want:      "valid+end",
		},
		"a second officer is required": {
			before: "a,valid",
			meanwhile: func(n *offlineAuthority) {
				n.terms.HasSecondOfficer = true
				n.store.SetTerms(n.terms)
			},
		},
		"positive coverage is postponed": {
			before:    "a,valid",
			meanwhile: func(n *offlineAuthority) { n.startCoverage(trust.TimeOf(time.Now()) + 3600) },
		},
		"a kill after a revocation was found": {
			before:    "a,valid",
			meanwhile: func(n *offlineAuthority) { n.compareAndDie("a,revoked" + others) },
			after:     "a,revoked", want: "revoked", wantSkipped: 4,
		},
		"a kill after a deletion was found": {
			before:    "ab,valid",
			meanwhile: func(n *offlineAuthority) { n.compareAndDie("b,valid" + others) },
			after:     "b,valid", want: "other [missing]", wantSkipped: 5,
		},
		"a kill after an orphan was found": {
			before: "a,valid",
			meanwhile: func(n *offlineAuthority) {
				officer("b,valid")(n)
				n.compareAndDie("a,valid" + others)
			},
			want: "other [missing]", wantSkipped: 5,
		},
		"a revocation takes effect": {
			before:    "a,revoked,,,2027-01-01+09:00",
			meanwhile: func(*offlineAuthority) { time.Sleep(time.Hour) },
			want:      "revoked", wantSkipped: 4,
		},
		"a time of change is no longer in the future": {
			before:      "a,valid,,2027-01-01+09:00",
			meanwhile:   func(*offlineAuthority) { time.Sleep(time.Hour) },
			wantSkipped: 4,
		},
		"a licence expires": {
			before:      "a,valid,2027-01-01+09:00",
			meanwhile:   func(*offlineAuthority) { time.Sleep(time.Hour) },
			wantSkipped: 4,
		},
		"a file with a digest": {before: "a,valid,长期,,," + rangeText(1), wantSkipped: 5},
		"a file with a path":   {before: "a,valid,长期,,,,absent.pdf", want: "[unreadable-file]", wantSkipped: 4},
		"a row without a name": {before: "?,valid", want: "[no-licence]", wantSkipped: 4},
		"a repeated row":       {before: "aa,valid", wantSkipped: 6},
	} {
		runInFakeTime(t, name, func(t *testing.T) {
			n := newOffline(t)
			n.settle(test.before + others)
			if test.meanwhile != nil {
				test.meanwhile(n)
			}

			n.assertSync(skippingColumns, cmp.Or(test.after, test.before)+others, test.want)
			if n.skippedRows != test.wantSkipped {
				t.Errorf("the comparison has skipped %d rows, want %d", n.skippedRows, test.wantSkipped)
			}
		})
	}
}

// The row of a missing licence has no fingerprint, but the clock still concerns it.
func TestMissingRowIsForgottenWhenItExpires(t *testing.T) {
	runInFakeTime(t, "", func(t *testing.T) {
		n := newOffline(t)
		n.settle("a,valid,2027-01-01+09:00 wxyz,valid")
		n.settle("wxyz,valid")
		n.assertSync(skippingColumns, "wxyz,valid", "[missing]")
		time.Sleep(time.Hour)
		n.assertSync(skippingColumns, "wxyz,valid", noEventsOrProblems)
	})
}

// Whether such a row belongs to a different authority depends on the trust list.
func TestRowWithUnknownIssuerIsNeverSkipped(t *testing.T) {
	n := newOffline(t)
	export := "identifier,status\n" + licenceOf(localAuthority) + ",valid\n" + licenceOf(unlistedAuthority) + ",valid"
	for range 4 {
		n.syncFile(source.File{Content: strings.NewReader(export), ExportedAt: time.Now()})
	}

	if n.skippedRows != 1 {
		t.Errorf("the comparison has skipped %d rows, want only the authority's own", n.skippedRows)
	}
}
