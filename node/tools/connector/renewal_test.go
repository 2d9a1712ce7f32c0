package connector

import (
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Which rows renew a licence or a file, and which only look as if they did.

func TestJSONWithoutTheMemberRenewsNothing(t *testing.T) {
	n := newNodeless(t)
	for _, step := range []struct{ member, want string }{
		{`,"expires":"2020-01-01"`, "valid+end"},
		{``, ""},
		{`,"expires":null`, "valid+end"},
	} {
		line := `{"handle":"000102030405060708090a0b0c0d0e0f","status":"valid"` + step.member + "}"
		file := source.File{Content: strings.NewReader(line), Written: time.Now()}
		if got := n.load(file, false); got != step.want {
			t.Fatalf("load(%s) = %q, want %q", line, got, step.want)
		}
	}
}

func TestATableExtendsAPersonsEndAfterShowingIt(t *testing.T) {
	stories{
		"its own end is edited": {
			{"list a,valid,2020-01-01", "valid+end"},
			{"a,valid,2998-01-01", "[by-person]"},
			{"a,valid,2997-01-01", "[by-person]"},
			{"a,valid,2997-01-02", "[by-person]"},
		},
		"it has shown the same end": {
			{"list a,valid,2998-01-01", "valid+end"},
			{"a,valid,2998-01-01", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
		"it has shown a later end that has passed too": {
			{"list a,valid,2020-01-01", "valid+end"},
			{"a,valid,2020-01-02", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
		"a person agrees with the table": {
			{"list a,valid,2020-01-01", "valid+end"},
			{"a,valid,2998-01-01", "[by-person]"},
			{"list a,valid,2998-01-01", "valid+end"},
			{"a,valid,2998-01-01", ""},
			{"a,valid,2999-01-01", "valid+end"},
		},
	}.run(t, "expires")
}

// An officer may keep one spreadsheet, add rows to it, and apply all of it again.
func TestAListThatIsSavedAgainRenewsNothing(t *testing.T) {
	present := trust.TimeOf(time.Now().Add(clockSlack)).String() // not before the earlier steps
	file := "list ?,valid," + trust.Digest{1}.String()
	stories{
		"a licence": {
			{"list a,valid,,2999-01-01", "valid+end"},
			{"list a,valid,,2020-01-01", "valid+end"},
			{"list a,valid,,2999-01-01", "[older]"},
			{"list a,valid,,长期,2019-01-01", "[older]"},
			{"list a,valid,,2999-01-01," + present, "valid+end"},
		},
		"a file": {
			{file + ",2999-01-01", "affirmation-valid+end"},
			{file + ",2020-01-01", "affirmation-valid+end"},
			{file + ",2999-01-01", "[older]"},
			{file + ",长期,2019-01-01", "[older]"},
			{file + ",2999-01-01," + present, "affirmation-valid+end"},
		},
	}.run(t, "digest", "expires", "effective")
}

func TestANewRevisionKeepsTheTermsOfItsFile(t *testing.T) {
	first := ",valid," + trust.Digest{1}.String()
	second := first + "+" + trust.Digest{2}.String()
	ended := "?" + first + ",2020-01-01"
	renewed := "?" + second + ",2999-01-01"
	for name, c := range map[string]struct {
		steps           []string
		expired, linked bool
	}{
		"a list has no end":     {steps: []string{ended, "list ?" + second}, expired: true},
		"a list has a new end":  {steps: []string{ended, "list " + renewed}},
		"a list lifts the end":  {steps: []string{ended, "list ?" + second + ",长期"}},
		"a list has no licence": {steps: []string{"a" + first, "list ?" + second}, linked: true},
		"a table lifts its end": {steps: []string{ended, "?" + second}},
		"a table has no end":    {steps: []string{"list " + ended, "?" + second}, expired: true},
		"an old row is applied twice": {
			steps:   []string{"list ?" + first + ",2999-01-01", "list " + ended, "list " + renewed},
			expired: true,
		},
		"a table repeats a person's end and empties it": {
			steps:   []string{"list " + ended, "?" + second + ",2020-01-01", "?" + second},
			expired: true,
		},
		"a table renews it": {steps: []string{"list " + ended, ended, renewed}},
		"a table has not shown a person's end": {
			steps:   []string{"list " + ended, "?" + first + ",2999-01-01", renewed},
			expired: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNodeless(t)
			n.authority = testParser(2).authority
			columns := []string{"digest", "expires"}
			for _, rows := range c.steps {
				n.step(columns, rows)
			}

			n.step(columns, c.steps[len(c.steps)-1])
			if n.sent != nil {
				t.Errorf("the last step again sends %v, want nothing", n.sent)
			}

			v := n.store.view()
			defer v.close()

			h := v.historyOf(statuslog.KindAffirmation, n.authority.keys[0].File(trust.Digest{2}))
			got := h.state().At(trust.TimeOf(time.Now()) + 2)
			expired := got.Status == statuslog.StatusExpired
			linked := got.Licence != nil
			if got.Entry == nil || expired != c.expired || linked != c.linked {
				t.Errorf("the revision is %+v, want it affirmed, expired: %t, linked: %t", got, c.expired, c.linked)
			}
		})
	}
}

func TestAnEarlierRevisionEndsWithItsFile(t *testing.T) {
	first := ",valid," + trust.Digest{1}.String()
	second := first + "+" + trust.Digest{2}.String()
	const one = "affirmation-valid+end"
	const both = one + " " + one
	stories{
		"a table shortens the end": {
			{"?" + first + ",2999-01-01", one},
			{"?" + second + ",2999-01-01", one},
			{"?" + second + ",2998-01-01", both},
			{"?" + second + ",2020-01-01", both},
			{"?" + second + ",2020-01-01", ""},
		},
		"a list gives the first end": {
			{"list ?" + first, "affirmation-valid"},
			{"list ?" + second + ",2020-01-01", both},
			{"list ?" + second + ",2020-01-01", ""},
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
		"it gets the licence and keeps its end": {
			{"?" + first + ",2998-01-01", one},
			{"a" + second, "affirmation-valid " + one + " valid"},
			{"a" + second, ""},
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
		"its own row in a list shortens it": {
			{"list ?" + first + ",2999-01-01", one},
			{"list ?" + first + ",2997-01-01 ?" + second + ",2999-01-01", both},
		},
		"its own row in a list has no end": {
			{"list ?" + first + ",2997-01-01", one},
			{"list ?" + second + ",2999-01-01 ?" + first + ",", one},
			{"list ?" + second + ",2020-01-01 ?" + first + ",", both},
		},
		"it keeps its own licence": {
			{"list a" + first, "affirmation-valid valid"},
			{"list b" + second, "affirmation-valid valid"},
		},
	}.run(t, "digest", "expires")
}

func TestANewRevisionCannotLeaveARevokedLicence(t *testing.T) {
	first := trust.Digest{1}.String()
	stories{
		"it is reported and not affirmed": {
			{"a,valid," + first, "affirmation-valid valid"},
			{"list a,revoked", "revoked"},
			{"list b,valid," + first + "+" + trust.Digest{2}.String(), "valid [by-person]"},
		},
	}.run(t, "digest")
}
