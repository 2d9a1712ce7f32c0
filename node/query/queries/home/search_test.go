package home

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
)

// newFixtureWithHolders returns a fixture whose store ignores the name in a search, and holds its
// licence for these names and numbers.
func newFixtureWithHolders(t *testing.T, holders, numbers string) *fixture {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("search", "identity")}
	f.restartHome()
	f.store = func(q query.Query) query.Answer {
		a := f.answerHonestly(q)
		if a.Fields != nil {
			a.Fields[dialect.FieldHolderName] = holders
			a.Fields[dialect.FieldHolderNumber] = numbers
		}

		return a
	}

	return f
}

func (f *fixture) assertSearchByName(name, want string) {
	f.Helper()
	q := f.newMatchingQuery(query.OpSearch)
	q.Holder.Name = name
	if a := f.assertAnswerAndNoLeak(q, want); (len(a.Found) == 1) != (a.Outcome == query.Answered) {
		f.Errorf("a search for %+q is %s with %d hits", name, want, len(a.Found))
	}
}

// The store searches by holderNumber alone, so the node compares the stated name with the stored
// one. Co-owners are separated by 、.
func TestSearchComparesTheName(t *testing.T) {
	const partner = "990000199001010025"
	for _, row := range []struct{ statedName, storedNames, storedNumbers, want string }{
		{holderName, holderName, holderNumber, "answered"},
		{"", holderName, holderNumber, "answered"},
		{"示例乙", holderName, holderNumber, "not-found"},
		{"刘\ue863", "刘\u4dae", holderNumber, "answered"}, // two encodings of one character
		{"刘\u4dae", "刘?", holderNumber, "cannot-tell"},
		{"示例乙", "示**", holderNumber, "cannot-tell"},
		{holderName, "示例乙、" + holderName, partner + "、" + holderNumber, "answered"},
		{"示例乙", "示例乙、" + holderName, partner + "、" + holderNumber, "not-found"},
	} {
		f := newFixtureWithHolders(t, row.storedNames, row.storedNumbers)
		f.assertSearchByName(row.statedName, row.want)
		if len(f.usageRecords) != 1 {
			t.Errorf("a search for %+q left %d records, want 1", row.statedName, len(f.usageRecords))
		}
	}
}

// Searches with the right number and a wrong name block both searches and identity checks for that
// person. They do not count if the stored name is masked, because they then reveal nothing.
func TestSearchesShareTheLimitOnGuesses(t *testing.T) {
	f := newFixtureWithHolders(t, holderName, holderNumber)
	for i := range defaultMissesPerPerson {
		f.assertSearchByName(fmt.Sprint("示例", i), "not-found")
	}

	f.assertSearchByName(holderName, "too-many-guesses")
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpIdentity), "too-many-guesses")

	f = newFixtureWithHolders(t, "示**", holderNumber)
	for i := range defaultMissesPerPerson + 1 {
		f.assertSearchByName(fmt.Sprint("示例", i), "cannot-tell")
	}
}

// The store rejects a search without a name, but then matches only the identity number. A search
// with the right number must find the licence with the holder's name, and not with a different
// name.
func TestSearchInAStoreThatDemandsTheName(t *testing.T) {
	f := newFixtureWithHolders(t, holderName, holderNumber)
	f.store = func(q query.Query) query.Answer {
		if q.Operation == query.OpSearch && q.Holder.Name == "" {
			return query.Answer{Outcome: query.Malformed}
		}

		return f.answerHonestly(q)
	}

	f.assertSearchByName(holderName, "answered")
	f.assertSearchByName("示例乙", "not-found")
}

// The store itself requires and compares the name. After defaultMissesPerPerson searches with the
// right identity number and wrong names, even the right name is refused.
func TestGuessesAreLimitedInAStoreThatComparesTheName(t *testing.T) {
	f := newFixtureWithHolders(t, holderName, holderNumber)
	f.store = func(q query.Query) query.Answer {
		switch {
		case q.Operation != query.OpSearch || q.Holder.Name == holderName:
			return f.answerHonestly(q)
		case q.Holder.Name == "":
			return query.Answer{Outcome: query.Malformed}
		}

		return query.Answer{Outcome: query.NotFound}
	}

	for i := range defaultMissesPerPerson {
		f.assertSearchByName(fmt.Sprint("示例", i), "not-found")
	}

	f.assertSearchByName(holderName, "too-many-guesses")
}
