package home

import (
	"strconv"
	"testing"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func (f *fixture) allowSearch() {
	f.cfg.Settings().Rights = append(f.cfg.Settings().Rights, rightTo("search"))
	f.restartHome()
}

// TestQueryHasOneMeaning checks the answers to queries that state a value twice or ambiguously.
// ZZBS is another name for the identifier field, and CZZT for the holder's name. Each case changes
// a comparison that would match the stored, active licence. "two-values" is the refusal of a query
// that contradicts itself.
func TestQueryHasOneMeaning(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		change func(*query.Query)
		want   string
	}{
		{func(q *query.Query) { q.Fields = map[string]string{"ZZBS": f.otherLicenceID} }, "two-values"},
		{func(q *query.Query) {
			q.Identifier = f.otherLicenceID
			q.Fields = map[string]string{dialect.FieldIdentifier: f.licenceID}
		}, "two-values"},
		{func(q *query.Query) {
			q.Holder.Name = "示例乙"
			q.Fields = map[string]string{dialect.FieldHolderName: holderName}
		}, "two-values"},
		{func(q *query.Query) {
			q.Identifier = ""
			q.Holder.Name = "\u3000"
		}, "incomplete"},
		{func(q *query.Query) { q.Type = "11990000000000001G002" }, "different"},
		{func(q *query.Query) { q.Fields = map[string]string{"CZZT": holderName + " "} }, "same active"},
		{func(q *query.Query) {
			q.Operation = query.OpConsent
			q.Body = []byte(`{"scanned":"of an accomplice"}`)
		}, "bad-form"},
	} {
		q := f.newMatchingQuery(query.OpCompare)
		c.change(&q)
		f.assertAnswerAndNoLeak(q, c.want)
	}
}

// An office guesses identity numbers for one name. Each case is an answer from which it could tell
// that a guess was wrong. After defaultMissesPerPerson such answers, queries about that name are
// refused, while a different name still gets the same answer as before.
func TestEveryRevealedMissCounts(t *testing.T) {
	type store = func(*fixture, query.Query) query.Answer
	for what, c := range map[string]struct {
		op    query.Operation
		store store
		want  string
	}{
		"a search in a store that requires the name": {query.OpSearch, func(f *fixture, q query.Query) query.Answer {
			if q.Holder.Name == "" {
				return query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
			}

			return f.answerHonestly(q)
		}, "not-found"},
		"the store's own code": {query.OpCompare, func(*fixture, query.Query) query.Answer {
			return query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
		}, "store-refused"},
		"the second credential fails": {query.OpCompare, func(f *fixture, q query.Query) query.Answer {
			if q.Identifier == f.otherLicenceID {
				return query.Answer{Outcome: query.TryLater}
			}

			return query.Answer{
				Outcome: query.Answered,
				Match:   query.Different,
				Found:   []query.SearchResult{{Identifier: f.licenceID}, {Identifier: f.otherLicenceID}},
			}
		}, "cannot-tell"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			f.allowSearch()
			f.store = func(q query.Query) query.Answer { return c.store(f, q) }
			q := f.newMatchingQuery(c.op)
			for i := range defaultMissesPerPerson {
				q.Identifier = ""
				q.Holder.Number = strconv.Itoa(i)
				f.assertAnswerAndNoLeak(q, c.want)
			}

			f.assertAnswerAndNoLeak(q, "too-many-guesses")
			q.Holder.Name = "示例乙"
			f.assertAnswerAndNoLeak(q, c.want)
		})
	}
}

// A search of the store finds two licences of one holder. An identity check matches although the
// store then denies that the first exists. After the second is revoked, a search still returns
// both, with the revoked one last.
func TestEndedCredentialHidesNoOther(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	found := []query.SearchResult{{Identifier: f.otherLicenceID}, {Identifier: f.licenceID}}
	f.store = func(q query.Query) query.Answer {
		if q.Operation == query.OpSearch {
			return query.Answer{Outcome: query.Answered, Found: found}
		}

		return f.answerHonestly(q) // denies f.otherLicenceID
	}

	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpIdentity), "same")

	// Revoke f.licenceID, and make the store list it first.
	f.loggedStatus = statuslog.StatusRevoked
	found[0], found[1] = found[1], found[0]
	a := f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpSearch), "cannot-tell")
	if len(a.Found) != 2 || a.Found[0].Identifier != f.otherLicenceID {
		t.Errorf("Found = %v, want the revoked credential last", a.Found)
	}
}

// The fixture's authority issues only cardType. If it revokes a licence of a different type, the
// status is unknown.
func TestOnlyAnIssuerRevokes(t *testing.T) {
	f := newFixture(t)
	for credentialType, want := range map[string]string{
		cardType:                "answered revoked",
		"11990000000000001G002": "answered unknown",
	} {
		f.licenceID = trusttest.Must(identifier.NewLicence(credentialType, "440100", "A1", 1)).Text()
		f.loggedStatus = statuslog.StatusRevoked
		f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), want)
	}
}

// A query about a licence of Guangdong is refused if it names a different province as the home.
func TestOnlyTheHomeAnswers(t *testing.T) {
	f := newFixture(t)
	q := f.newMatchingQuery(query.OpStatus)
	f.cfg.LocalProvince = shanghai
	q.Home = "330000"
	if got := summarize(newSender(f.cfg, noLocalHome, f.store).Ask(t.Context(), q)); got != "wrong-home" {
		t.Errorf("Ask() = %s, want wrong-home", got)
	}
}
