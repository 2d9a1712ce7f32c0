package home

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

func TestQueriesGetOneSpellingOfTheIdentifier(t *testing.T) {
	const rootless = "11100000000013338W011.11430000006122244L.20230000403.001.U"
	for _, q := range []query.Query{
		{Operation: query.OpStatus, Identifier: strings.ToLower(rootless)},
		{
			Operation:  query.OpCompare,
			Identifier: rootless,
			Fields:     map[string]string{"ZZBS": strings.ToLower(rootless)},
		},
	} {
		if err := validate.Normalize(&q); err != nil || q.Identifier != identifier.RootOID+"."+rootless {
			t.Errorf("validate.Normalize(%s) = %q, %v, want the whole identifier in upper case", q.Operation, q.Identifier, err)
		}
	}
}

const (
	rareName       = "刘\u4dae"
	number15Digits = "990000900101001" // the old form of holderNumber
)

// Names and identity numbers match across their spellings. rareName is 刘\u4dae, which old systems
// write as 刘\ue863 or 刘?. holderNumber has 18 digits and ends in the check digit 7.
func TestSpellingsOfAPerson(t *testing.T) {
	for _, c := range []struct{ storedName, storedNumber, name, number, wantMatch, wantSearch string }{
		{rareName, holderNumber, "\u202d刘\ue863\u202c", number15Digits, "same", "answered"},
		{"刘\ue863", number15Digits, rareName, "９９" + holderNumber[2:], "same", "answered"},
		{"刘?", holderNumber, rareName, holderNumber, "cannot-tell", "cannot-tell"},
		{"刘?", holderNumber, "刘?", holderNumber, "cannot-tell", "name-unclear"},
		{rareName, holderNumber, "刘\ue000", holderNumber, "cannot-tell", "name-unclear"},
		{rareName, holderNumber, "李?", holderNumber, "different", "name-unclear"},
		{rareName, holderNumber, "刘龑", holderNumber, "different", "not-found"},
		{rareName, holderNumber, rareName, holderNumber[:17] + "8", "bad-number", "bad-number"},
		{rareName, holderNumber[:17] + "8", rareName, holderNumber[:17] + "8", "same", "answered"},
		{rareName, "990000********0017", rareName, "990000********0017", "bad-number", "bad-number"},
		{rareName, holderNumber, rareName, "E12345678", "not-found", "not-found"},
		{rareName, holderNumber, rareName, "\u200b", "incomplete", "incomplete"},
	} {
		f := newFixture(t)
		f.useStoreWithCardAndTitle().licences[0].Holders = []query.Holder{{Name: c.storedName, Number: c.storedNumber}}
		for op, want := range map[query.Operation]string{
			query.OpIdentity: c.wantMatch,
			query.OpCompare:  c.wantMatch,
			query.OpSearch:   c.wantSearch,
		} {
			q := f.newMatchingQuery(op)
			q.Identifier = ""
			q.Holder = query.Holder{Name: c.name, Number: c.number}
			if op == query.OpCompare && want == "same" {
				want += " active"
			}

			a := f.assertAnswerAndNoLeak(q, want)
			if op == query.OpSearch && a.Outcome == query.Answered && len(a.Found) != 1 {
				t.Errorf("%+q finds %d licences, want 1", c.name, len(a.Found))
			}
		}
	}
}

// A search by an 18-digit identity number, which finds one licence, also tries the old 15-digit
// form. The table maps the store's outcome for the old form to the number of licences found.
func TestSearchJoinsOldAndNewNumbers(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	for old, want := range map[query.Outcome]int{query.Answered: 2, query.Malformed: 1, query.TryLater: 0} {
		f.store = func(q query.Query) query.Answer {
			if q.Holder.Number != number15Digits {
				return f.answerHonestly(q)
			} else if old != query.Answered {
				return query.Answer{Outcome: old}
			}

			return query.Answer{Outcome: old, Found: []query.SearchResult{{Identifier: f.otherLicenceID}}}
		}

		if a := f.home.Ask(t.Context(), f.newMatchingQuery(query.OpSearch)); len(a.Found) != want {
			t.Errorf("with %s for the old number: %s, %d licences, want %d", old, summarize(a), len(a.Found), want)
		}
	}
}

// Guesses count towards one limit however the identity number is written: with 18 digits, with 15,
// or with full-width digits.
func TestSpellingsShareTheLimit(t *testing.T) {
	f := newFixture(t)
	f.useStoreWithCardAndTitle().licences[0].Holders[0].Name = rareName
	q := f.newMatchingQuery(query.OpIdentity)
	for i := range defaultMissesPerPerson {
		q.Holder = query.Holder{
			Name:   "刘" + string(rune(0xe000+i)),
			Number: []string{holderNumber, number15Digits, "９９" + number15Digits[2:]}[i%3],
		}
		f.assertAnswerAndNoLeak(q, "cannot-tell")
	}

	q.Holder.Name = rareName
	f.assertAnswerAndNoLeak(q, "too-many-guesses")
}

// Names that differ only in private-use characters or question marks share one limit on guesses.
func TestPrivateCodesShareTheLimitOfAName(t *testing.T) {
	f := newFixture(t)
	f.useStoreWithCardAndTitle()
	q := f.newMatchingQuery(query.OpIdentity)
	for i := range defaultMissesPerPerson {
		q.Holder = query.Holder{Name: "刘" + string(rune(0xe000+i)), Number: "E" + strings.Repeat("1", i)}
		f.assertAnswerAndNoLeak(q, "not-found")
	}

	q.Holder = query.Holder{Name: "刘??", Number: holderNumber}
	f.assertAnswerAndNoLeak(q, "too-many-guesses")
}

// Shops have registration numbers of 15 digits, and some read as an old identity number. The store
// finds such a shop if the search has no number type. A search for a citizen's 18-digit number must
// not find it.
func TestOldNumberIsAskedAsACitizens(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	f.store = func(q query.Query) query.Answer {
		if q.Holder.Number == number15Digits && q.Holder.NumberType == "" {
			return query.Answer{Outcome: query.Answered, Found: []query.SearchResult{{Identifier: f.otherLicenceID}}}
		}

		return query.Answer{Outcome: query.NotFound}
	}

	for stated, want := range map[string]string{holderNumber: "not-found", number15Digits: "answered"} {
		q := f.newMatchingQuery(query.OpSearch)
		q.Holder = query.Holder{Number: stated}
		f.assertAnswerAndNoLeak(q, want)
	}
}
