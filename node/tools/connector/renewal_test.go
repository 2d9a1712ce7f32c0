package connector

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

func TestJSONWithoutTheMemberRenewsNothing(t *testing.T) {
	n := newOfflineConnector(t)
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

func TestATableExtendsAPersonsExpiryAfterShowingIt(t *testing.T) {
	syncScenarios{
		"its own end is edited": {
			{"officer a,valid,2020-01-01", "valid+end"},
			{"a,valid,2998-01-01", "[by-person]"},
			{"a,valid,2997-01-01", "[by-person]"},
			{"a,valid,2997-01-02", "[by-person]"},
		},
		"it has shown the same end": {
			{"officer a,valid,2998-01-01", "valid+end"},
			{"a,valid,2998-01-01", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
		"it has shown a later end that has passed too": {
			{"officer a,valid,2020-01-01", "valid+end"},
			{"a,valid,2020-01-02", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
		"a person agrees with the table": {
			{"officer a,valid,2020-01-01", "valid+end"},
			{"a,valid,2998-01-01", "[by-person]"},
			{"officer a,valid,2998-01-01", "valid+end"},
			{"a,valid,2998-01-01", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
	}.runWithColumns(t, "expires")
}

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
		t.Run(name, func(t *testing.T) {
			n := newOfflineConnector(t)
			n.authority = newParserWithKeys(2).authorityInfo
			columns := []string{"digest", "expires"}
			for _, rows := range c.steps {
				n.syncRows(columns, rows)
			}

			n.syncRows(columns, c.steps[len(c.steps)-1])
			if n.sent != nil {
				t.Errorf("the last step again sends %v, want nothing", n.sent)
			}

			v := n.store.newView()
			defer v.close()

			h := v.History(statuslog.KindAffirmation, n.authority.subjectKeys[0].FileSubject(trust.Digest{2}))
			got := statuslog.Fold(h, math.MaxInt64).ApplyExpiry(trust.TimeOf(time.Now()) + 2)
			expired := got.Status == statuslog.StatusExpired
			id := trusttest.Must(identifier.NewLicence(licenceType, localAuthority, fmt.Sprint('a'), 1)).Text()
			linked := got.Licence != nil && *got.Licence == n.authority.subjectKeys[0].Subject(id)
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

func TestAnEarlierRevisionEndsWithItsFile(t *testing.T) {
	first := ",valid," + rangeText(1)
	second := first + "+" + rangeText(2)
	const one = "affirmation-valid+end"
	const both = one + " " + one
	syncScenarios{
		"a table shortens the end": {
			{"?" + first + ",2999-01-01", one},
			{"?" + second + ",2999-01-01", one},
			{"?" + second + ",2998-01-01", both},
			{"?" + second + ",2020-01-01", both},
			{"?" + second + ",2020-01-01", ""},
		},
		"it was permanent": {
			{"?" + first + ",长期", "affirmation-valid"},
			{"?" + second + ",2020-01-01", both},
			{"?" + second + ",2020-01-01", ""},
		},
		"it is not renewed": {
			{"?" + first + ",2020-01-01", one},
			{"?" + second + ",2999-01-01", one},
			{"?" + second + ",长期", "affirmation-valid"},
		},
		"it gets no first affirmation": {
			{"?" + second + ",2999-01-01", one},
			{"?" + second + ",2020-01-01", one},
		},
		"its own row has no date, and the later one is permanent": {
			{"?" + first + ", ?" + second + ",长期", "affirmation-valid [bad-time]"},
		},
		"its own row in a table keeps its end": {
			{"?" + first + ",2020-01-01", one},
			{"?" + first + ",2020-01-01 ?" + second + ",2999-01-01", one},
		},
		"its own row in a table is restricted": {
			{"?" + first + ",2999-01-01 ?" + second + ",2999-01-01", both},
			{"?" + first + ",2999-01-01 ?" + second + ",2020-01-01", both},
			{"?" + second + ",2020-01-01 ?" + first + ",2999-01-01", ""},
		},
		"its own row has no date": {
			{"?" + first + ",2997-01-01", one},
			{"?" + second + ",2999-01-01 ?" + first + ",", one + " [bad-time]"},
			{"?" + second + ",2020-01-01 ?" + first + ",", both + " [bad-time]"},
		},
		"it keeps its own licence": {
			{"a" + first + ",长期", "affirmation-valid valid"},
			{"a,valid b" + second + ",长期", "affirmation-valid valid"},
		},
	}.runWithColumns(t, "digest", "expires")
}

func TestANewRevisionCannotLeaveARevokedLicence(t *testing.T) {
	first := rangeText(1)
	syncScenarios{
		"it is reported and not affirmed": {
			{"a,valid,长期," + first, "affirmation-valid valid"},
			{"officer a,revoked", "revoked"},
			{"b,valid,长期," + first + "+" + rangeText(2), "valid [by-person]"},
		},
	}.runWithColumns(t, "expires", "digest")
}
