package queries

import (
	"strconv"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func (f *fixture) allowSearch() {
	f.cfg.Settings().Rights = append(f.cfg.Settings().Rights, rightTo("search"))
	f.restart()
}

func TestQueryHasOneMeaning(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		change func(*query.Query)
		want   string
	}{
		{func(q *query.Query) { q.Fields = map[string]string{"ZZBS": f.other} }, "two-values"},
		{func(q *query.Query) {
			q.Identifier = f.other
			q.Fields = map[string]string{fieldIdentifier: f.id}
		}, "two-values"},
		{func(q *query.Query) {
			q.Holder.Name = "示例乙"
			q.Fields = map[string]string{fieldHolderName: name}
		}, "two-values"},
		{func(q *query.Query) {
			q.Identifier = ""
			q.Holder.Name = "\u3000"
		}, "incomplete"},
		{func(q *query.Query) { q.Type = "11990000000000001G002" }, "different"},
		{func(q *query.Query) { q.Fields = map[string]string{"CZZT": name + " "} }, "same active"},
		{func(q *query.Query) {
			q.Operation = query.OpConsent
			q.Body = []byte(`{"scanned":"of an accomplice"}`)
		}, "bad-form"},
	} {
		q := f.query(query.OpCompare)
		c.change(&q)
		f.want(q, c.want)
	}
}

func TestEveryRevealedMissCounts(t *testing.T) {
	type store = func(*fixture, query.Query) query.Answer
	for what, c := range map[string]struct {
		op    query.Operation
		store store
		want  string
	}{
		"search by right": {query.OpSearch, (*fixture).honest, "not-found"},
		"the store's own code": {query.OpCompare, func(*fixture, query.Query) query.Answer {
			return query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
		}, "store-refused"},
		"the second credential fails": {query.OpCompare, func(f *fixture, q query.Query) query.Answer {
			if q.Identifier == f.other {
				return query.Answer{Outcome: query.TryLater}
			}

			return query.Answer{
				Outcome: query.Answered,
				Match:   query.Different,
				Found:   []query.SearchResult{{Identifier: f.id}, {Identifier: f.other}},
			}
		}, "cannot-tell"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			f.allowSearch()
			f.store = func(q query.Query) query.Answer { return c.store(f, q) }
			q := f.query(c.op)
			for i := range defaultMissesPerPerson {
				q.Identifier = ""
				q.Holder.Number = strconv.Itoa(i)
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
	found := []query.SearchResult{{Identifier: f.other}, {Identifier: f.id}}
	f.store = func(q query.Query) query.Answer {
		if q.Operation == query.OpSearch {
			return query.Answer{Outcome: query.Answered, Found: found}
		}

		return f.honest(q) // denies f.other
	}

	f.want(f.query(query.OpIdentity), "same")

	f.loggedCredential, found[0], found[1] = statuslog.StatusRevoked, found[1], found[0]
	if a := f.want(f.query(query.OpSearch), "cannot-tell"); len(a.Found) != 2 || a.Found[0].Identifier != f.other {
		t.Errorf("Found = %v, want the revoked credential last", a.Found)
	}
}

func TestOnlyAnIssuerRevokes(t *testing.T) {
	f := newFixture(t)
	for credentialType, want := range map[string]string{
		cardType:                "answered revoked",
		"11990000000000001G002": "answered unknown",
	} {
		f.id = trusttest.Must(identifier.NewLicence(credentialType, "440100", "A1", 1)).Text()
		f.loggedCredential = statuslog.StatusRevoked
		f.want(f.query(query.OpStatus), want)
	}
}

func TestOnlyTheHomeAnswers(t *testing.T) {
	f := newFixture(t)
	q := f.query(query.OpStatus)
	f.cfg.LocalProvince = shanghai
	q.Home = "330000"
	if got := summary(NewSender(f.cfg, nil, f.store).Ask(t.Context(), q)); got != "wrong-home" {
		t.Errorf("Ask() = %s, want wrong-home", got)
	}
}
