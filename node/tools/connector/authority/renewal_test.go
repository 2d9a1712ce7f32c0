package authority

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Which rows renew a licence or a file, and which only look as if they did.

// After a licence has expired, an absent or null date is only reported as [bad-time]. It takes 长期
// (permanent) to send another valid event with an expiry ("valid+end").
func TestJSONWithoutTheMemberRenewsNothing(t *testing.T) {
	n := newOffline(t)
	for _, step := range []struct{ member, want string }{
		{`,"expires":"2020-01-01"`, "valid+end"},
		{``, "[bad-time]"},
		{`,"expires":null`, "[bad-time]"},
		{`,"expires":"长期"`, "valid+end"},
	} {
		line := `{"handle":"000102030405060708090a0b0c0d0e0f","status":"valid"` + step.member + "}"
		file := source.File{Content: strings.NewReader(line), ExportedAt: time.Now()}
		if got := n.syncFile(file); got != step.want {
			t.Fatalf("syncFile(%s) = %q, want %q", line, got, step.want)
		}
	}
}

// The table can extend an expiry date that an officer has set only after it has agreed with that date.
//
// Rows are "licences,status,other columns", with one letter per licence. "officer" rows are entered by
// hand. Each step expects the events sent (+end: with an expiry date) and the [problems] reported
// (by-person: an officer's decision prevails).
func TestATableExtendsAPersonsExpiryAfterShowingIt(t *testing.T) {
	syncScenarios{
		"its own expiry date is edited": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
			{rows: "a,valid,2997-01-01", want: "[by-person]"},
			{rows: "a,valid,2997-01-02", want: "[by-person]"},
		},
		"it has shown the same expiry date": {
			{rows: "officer a,valid,2998-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: ""},
			{rows: "a,valid,2999-01-01", want: "valid+end"},
		},
		"it has shown a later expiry date that has passed too": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2020-01-02", want: ""},
			{rows: "a,valid,2999-01-01", want: "valid+end"},
		},
		"a person agrees with the table": {
			{rows: "officer a,valid,2020-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: "[by-person]"},
			{rows: "officer a,valid,2998-01-01", want: "valid+end"},
			{rows: "a,valid,2998-01-01", want: ""},
			{rows: "a,valid,2999-01-01", want: "valid+end"},
		},
	}.runWithColumns(t, "expires")
}

// A file is sealed again, which adds a second digest to its row. The new revision is affirmed once. It
// inherits the link to the licence, and an officer's expiry date unless the table has shown that date.
//
// Each step is the table's only row, for licence a or without an identifier (?). After "officer", an
// officer states it instead. 长期 means permanent.
func TestANewRevisionKeepsTheTermsOfItsFile(t *testing.T) {
	first := ",valid," + rangeText(1)
	second := first + "+" + rangeText(2)
	ended := "?" + first + ",2020-01-01"
	renewed := "?" + second + ",2999-01-01"
	for name, c := range map[string]struct {
		steps           []string
		expired, linked bool
	}{
		"a table lifts its end":        {steps: []string{ended, "?" + second + ",长期"}},
		"a key replaces no identifier": {steps: []string{"a" + first + ",长期", renewed}, linked: true},
		"a table says permanent":       {steps: []string{"officer " + ended, "?" + second + ",长期"}, expired: true},
		"a table renews it":            {steps: []string{"officer " + ended, ended, renewed}},
		"a table has not shown a person's end": {
			steps:   []string{"officer " + ended, "?" + first + ",2999-01-01", renewed},
			expired: true,
		},
	} {
		runInFakeTime(t, name, func(t *testing.T) {
			n := newOffline(t)
			n.info = newInfo(2)
			columns := []string{"digest", "expires"}
			for _, rows := range c.steps {
				time.Sleep(time.Second)
				n.syncRows(columns, rows)
			}

			n.syncRows(columns, c.steps[len(c.steps)-1])
			if n.sent != nil {
				t.Errorf("the last step again sends %v, want nothing", n.sent)
			}

			v := n.store.NewView()
			defer v.Close()

			h := v.History(statuslog.KindAffirmation, n.info.Shared.SubjectKeys[0].FileSubject(trust.Digest{2}))
			got := statuslog.Fold(h, math.MaxInt64).ApplyExpiry(trust.TimeOf(time.Now()) + 2)
			expired := got.Status == statuslog.StatusExpired
			id := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, fmt.Sprint('a'), 1)).Text()
			linked := got.Licence != nil && *got.Licence == n.info.Shared.SubjectKeys[0].Subject(id)
			if got.Entry == nil {
				t.Error("the revision is not affirmed")
			}

			if expired != c.expired {
				t.Errorf("revision has expired = %t, want %t", expired, c.expired)
			}

			if linked != c.linked {
				t.Errorf("revision is linked to the identifier = %t, want %t", linked, c.linked)
			}
		})
	}
}

// A file is sealed again, which adds a second digest to its row. Shortening the row's expiry date
// reaffirms both revisions with that date. A renewal or a first affirmation covers only the later one.
//
// Rows are "licences,status,other columns", with one letter per licence and ? for no identifier. Each step
// expects the events sent (+end: with an expiry date) and the [problems] reported.
func TestAnEarlierRevisionEndsWithItsFile(t *testing.T) {
	first := ",valid," + rangeText(1)
	second := first + "+" + rangeText(2)
	const one = "affirmation-valid+end"
	const both = one + " " + one
	syncScenarios{
		"a table shortens the expiry date": {
			{rows: "?" + first + ",2999-01-01", want: one},
			{rows: "?" + second + ",2999-01-01", want: one},
			{rows: "?" + second + ",2998-01-01", want: both},
			{rows: "?" + second + ",2020-01-01", want: both},
			{rows: "?" + second + ",2020-01-01", want: ""},
		},
		"it was permanent": {
			{rows: "?" + first + ",长期", want: "affirmation-valid"},
			{rows: "?" + second + ",2020-01-01", want: both},
			{rows: "?" + second + ",2020-01-01", want: ""},
		},
		"it is not renewed": {
			{rows: "?" + first + ",2020-01-01", want: one},
			{rows: "?" + second + ",2999-01-01", want: one},
			{rows: "?" + second + ",长期", want: "affirmation-valid"},
		},
		"it gets no first affirmation": {
			{rows: "?" + second + ",2999-01-01", want: one},
			{rows: "?" + second + ",2020-01-01", want: one},
		},
		"its own row has no date, and the later one is permanent": {
			{rows: "?" + first + ", ?" + second + ",长期", want: "affirmation-valid [bad-time]"},
		},
		"its own row in a table keeps its expiry date": {
			{rows: "?" + first + ",2020-01-01", want: one},
			{rows: "?" + first + ",2020-01-01 ?" + second + ",2999-01-01", want: one},
		},
		"its own row in a table is restricted": {
			{rows: "?" + first + ",2999-01-01 ?" + second + ",2999-01-01", want: both},
			{rows: "?" + first + ",2999-01-01 ?" + second + ",2020-01-01", want: both},
			{rows: "?" + second + ",2020-01-01 ?" + first + ",2999-01-01", want: ""},
		},
		"its own row has no date": {
			{rows: "?" + first + ",2997-01-01", want: one},
			{rows: "?" + second + ",2999-01-01 ?" + first + ",", want: one + " [bad-time]"},
			{rows: "?" + second + ",2020-01-01 ?" + first + ",", want: both + " [bad-time]"},
		},
		"it keeps its own licence": {
			{rows: "a" + first + ",长期", want: "affirmation-valid valid+end"},
			{rows: "a,valid b" + second + ",长期", want: "affirmation-valid valid+end"},
		},
	}.runWithColumns(t, "digest", "expires")
}

// An officer revokes licence a. Its file is sealed again and appears in the row of licence b. The
// connector must not affirm that revision.
//
// Rows are "licences,status,other columns", with one letter per licence. "officer" rows are entered by
// hand. Each step expects the events sent and the [problems] reported (by-person: an officer's decision
// prevails).
func TestANewRevisionCannotLeaveARevokedLicence(t *testing.T) {
	first := rangeText(1)
	syncScenarios{
		"it is reported and not affirmed": {
			{rows: "a,valid,长期," + first, want: "affirmation-valid valid+end"},
			{rows: "officer a,revoked", want: "revoked"},
			{rows: "b,valid,长期," + first + "+" + rangeText(2), want: "valid+end [by-person]"},
		},
	}.runWithColumns(t, "expires", "digest")
}

// The table may say that a licence has expired, but only its date ends it, so that it can be renewed.
func TestWordForExpired(t *testing.T) {
	runInFakeTime(t, "steps", func(t *testing.T) {
		n := newOffline(t)
		n.shared.StatusWords = source.StatusWords{"过期": statuslog.StatusExpired}
		for _, step := range []struct{ rows, want string }{
			{"a,过期,2020-01-01 b,过期,2999-01-01 c,过期 d,valid", "other other valid+end [unknown-status]"},
			{"a,正常,2999-01-01 b,过期,2020-01-01 c,过期 d,valid", "valid+end valid+end [unknown-status]"},
		} {
			time.Sleep(time.Second)
			n.assertSync([]string{"expires"}, step.rows, step.want)
		}
	})
}
