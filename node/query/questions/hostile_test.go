package questions

import (
	"strconv"
	"testing"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func (f *fixture) allowSearch() {
	f.cfg.Settings().Rights = append(f.cfg.Settings().Rights, rightTo("search"))
	f.restart()
}

func TestQuestionHasOneMeaning(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		change func(*ask.Question)
		want   string
	}{
		{func(q *ask.Question) { q.Fields = map[string]string{"ZZBS": f.other} }, "two-values"},
		{func(q *ask.Question) { q.Identifier, q.Fields = f.other, map[string]string{fieldIdentifier: f.id} }, "two-values"},
		{func(q *ask.Question) { q.Holder.Name, q.Fields = "示例乙", map[string]string{fieldName: name} }, "two-values"},
		{func(q *ask.Question) { q.Identifier, q.Holder.Name = "", "\u3000" }, "incomplete"},
		{func(q *ask.Question) { q.Type = "11990000000000001G002" }, "different"},
		{func(q *ask.Question) { q.Fields = map[string]string{"CZZT": name + " "} }, "same active"},
		{func(q *ask.Question) { q.Operation, q.Body = ask.Consent, []byte(`{"scanned":"of an accomplice"}`) }, "bad-form"},
	} {
		q := f.question(ask.Compare)
		c.change(&q)
		f.want(q, c.want)
	}
}

func TestEveryRevealedMissCounts(t *testing.T) {
	type store = func(*fixture, ask.Question) ask.Answer
	for what, c := range map[string]struct {
		op    ask.Operation
		store store
		want  string
	}{
		"search by right": {ask.Search, (*fixture).honest, "not-found"},
		"the store's own code": {ask.Compare, func(*fixture, ask.Question) ask.Answer {
			return ask.Answer{Outcome: ask.NotProvided, Reason: "store-refused"}
		}, "store-refused"},
		"the second credential fails": {ask.Compare, func(f *fixture, q ask.Question) ask.Answer {
			if q.Identifier == f.other {
				return ask.Answer{Outcome: ask.TryLater}
			}
			return ask.Answer{Outcome: ask.Answered, Match: ask.Different, Found: []ask.Found{{Identifier: f.id}, {Identifier: f.other}}}
		}, "cannot-tell"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			f.allowSearch()
			f.store = func(q ask.Question) ask.Answer { return c.store(f, q) }
			q := f.question(c.op)
			for i := range defaultPerPerson {
				q.Identifier, q.Holder.Number = "", strconv.Itoa(i)
				f.want(q, c.want)
			}
			f.want(q, "too-many-guesses")
			q.Holder.Name = "示例乙"
			f.want(q, c.want)
		})
	}
}

func TestEndedCredentialHidesNoOther(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	found := []ask.Found{{Identifier: f.other}, {Identifier: f.id}}
	f.store = func(q ask.Question) ask.Answer {
		if q.Operation == ask.Search {
			return ask.Answer{Outcome: ask.Answered, Found: found}
		}
		return f.honest(q) // denies f.other
	}
	f.want(f.question(ask.Identity), "same")

	f.logged, found[0], found[1] = statuslog.StatusRevoked, found[1], found[0]
	if a := f.want(f.question(ask.Search), "cannot-tell"); len(a.Found) != 2 || a.Found[0].Identifier != f.other {
		t.Errorf("Found = %v, want the revoked credential last", a.Found)
	}
}

func TestOnlyAnIssuerRevokes(t *testing.T) {
	f := newFixture(t)
	for credentialType, want := range map[string]string{cardType: "answered revoked", "11990000000000001G002": "answered unknown"} {
		f.id, f.logged = trusttest.Must(identifier.NewLicence(credentialType, "440100", "A1", 1)).Text(), statuslog.StatusRevoked
		f.want(f.question(ask.Status), want)
	}
}

func TestOnlyTheHomeAnswers(t *testing.T) {
	f := newFixture(t)
	q := f.question(ask.Status)
	f.cfg.Own, q.Home = shanghai, "330000"
	if got := summary(NewAsker(f.cfg, nil, f.store).Ask(t.Context(), q)); got != "wrong-home" {
		t.Errorf("Ask() = %s, want wrong-home", got)
	}
}
