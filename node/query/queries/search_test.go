package queries

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/query"
)

// searchFor returns a fixture whose store ignores the name in a search, and holds its licence for
// these names and numbers.
func searchFor(t *testing.T, holders, numbers string) *fixture {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("search", "identity")}
	f.restart()
	f.store = func(q query.Query) query.Answer {
		a := f.honest(q)
		if a.Fields != nil {
			a.Fields[fieldHolderName] = holders
			a.Fields[fieldHolderNumber] = numbers
		}

		return a
	}

	return f
}

func (f *fixture) search(name, want string) {
	f.Helper()
	q := f.query(query.OpSearch)
	q.Holder.Name = name
	if a := f.want(q, want); (len(a.Found) == 1) != (a.Outcome == query.Answered) {
		f.Errorf("a search for %+q is %s with %d hits", name, want, len(a.Found))
	}
}

func TestSearchComparesTheName(t *testing.T) {
	const partner = "990000199001010025"
	for _, row := range []struct{ stated, holders, numbers, want string }{
		{name, name, number, "answered"},
		{"", name, number, "answered"},
		{"示例乙", name, number, "not-found"},
		{"刘\ue863", "刘\u4dae", number, "answered"},
		{"刘\u4dae", "刘?", number, "cannot-tell"},
		{"示例乙", "示**", number, "cannot-tell"},
		{name, "示例乙、" + name, partner + "、" + number, "answered"},
		{"示例乙", "示例乙、" + name, partner + "、" + number, "not-found"},
	} {
		f := searchFor(t, row.holders, row.numbers)
		f.search(row.stated, row.want)
		if len(f.uses) != 1 {
			t.Errorf("a search for %+q left %d records, want 1", row.stated, len(f.uses))
		}
	}
}

func TestSearchesShareTheLimitOnGuesses(t *testing.T) {
	f := searchFor(t, name, number)
	for i := range defaultMissesPerPerson {
		f.search(fmt.Sprint("示例", i), "not-found")
	}

	f.search(name, "too-many-guesses")
	f.want(f.query(query.OpIdentity), "too-many-guesses")

	f = searchFor(t, "示**", number)
	for i := range defaultMissesPerPerson + 1 {
		f.search(fmt.Sprint("示例", i), "cannot-tell")
	}
}

func TestSearchInAStoreThatDemandsTheName(t *testing.T) {
	f := searchFor(t, name, number)
	f.store = func(q query.Query) query.Answer {
		if q.Operation == query.OpSearch && q.Holder.Name == "" {
			return query.Answer{Outcome: query.Malformed}
		}

		return f.honest(q)
	}

	f.search(name, "answered")
	f.search("示例乙", "not-found")
}

func TestGuessesAreLimitedInAStoreThatComparesTheName(t *testing.T) {
	f := searchFor(t, name, number)
	f.store = func(q query.Query) query.Answer {
		switch {
		case q.Operation != query.OpSearch || q.Holder.Name == name:
			return f.honest(q)
		case q.Holder.Name == "":
			return query.Answer{Outcome: query.Malformed}
		}

		return query.Answer{Outcome: query.NotFound}
	}

	for i := range defaultMissesPerPerson {
		f.search(fmt.Sprint("示例", i), "not-found")
	}

	f.search(name, "too-many-guesses")
}
