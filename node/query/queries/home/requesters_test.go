package home

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newIdentityCheck returns a check of the stored number under name, from the office-th office of 上海.
func (f *fixture) newIdentityCheck(office int, name string) query.Query {
	q := f.newMatchingQuery(query.OpIdentity)
	q.Authority = identifier.USCC(trusttest.AuthorityCode(shanghai, office))
	q.Holder.Name = name
	return q
}

func TestOneOfficeCannotLockAPersonOut(t *testing.T) {
	const hotel, hall, bank = 1, 2, 3

	f := newFixture(t)
	for range defaultMissesPerPerson {
		f.assertAnswerAndNoLeak(f.newIdentityCheck(hotel, "示例乙"), "different")
	}

	f.assertAnswerAndNoLeak(f.newIdentityCheck(hotel, holderName), "too-many-guesses")
	f.assertAnswerAndNoLeak(f.newIdentityCheck(hall, holderName), "same")
	if got := f.home.LimitedOffices(); got != nil {
		t.Errorf("LimitedOffices() = %v, want none for the limit per person", got)
	}

	// Two offices together reach the province's limit.
	for range defaultMissesPerPerson {
		f.assertAnswerAndNoLeak(f.newIdentityCheck(hall, "示例丙"), "different")
	}

	f.assertAnswerAndNoLeak(f.newIdentityCheck(bank, holderName), "too-many-guesses")
}

func TestLimitedOfficeIsRememberedUntilItsLimitOrTheHourChanges(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().MissesPerRequester = 1
	miss := f.newIdentityCheck(1, "示例乙")
	office := Office{Province: shanghai, Authority: miss.Authority}
	assertLimited := func(want ...Office) {
		t.Helper()
		if got := f.home.LimitedOffices(); !slices.Equal(got, want) {
			t.Errorf("LimitedOffices() = %v, want %v", got, want)
		}
	}

	f.assertAnswerAndNoLeak(miss, "different")
	f.assertAnswerAndNoLeak(miss, "too-many-guesses")
	assertLimited(office)

	f.cfg.Settings().Requesters = []config.Requester{{Province: "310000", Authority: string(miss.Authority), Misses: 2}}
	assertLimited()
	f.assertAnswerAndNoLeak(miss, "different")
	f.assertAnswerAndNoLeak(miss, "too-many-guesses")
	assertLimited(office)

	f.now += guessWindowSeconds
	assertLimited()
}

func TestLimitedOfficesUseBoundedMemory(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().MissesPerRequester = 1
	f.cfg.Settings().MissesPerPerson = 1000
	for office := range 2 * maxLimitedOffices {
		f.assertAnswerAndNoLeak(f.newIdentityCheck(office, "示例乙"), "different")
		f.assertAnswerAndNoLeak(f.newIdentityCheck(office, "示例乙"), "too-many-guesses")
	}

	if got := len(f.home.LimitedOffices()); got != maxLimitedOffices {
		t.Errorf("%d offices are remembered, want %d", got, maxLimitedOffices)
	}
}

func TestRightListsOfficesAndOneIsBlocked(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{{
		Province:    "310000",
		Authorities: []string{trusttest.AuthorityCode(shanghai, 1), string(requestingOffice)},
		Operations:  []string{"identity"},
	}}
	f.cfg.Settings().Requesters = []config.Requester{
		{Province: "310000", Authority: string(requestingOffice), Blocked: true},
	}
	f.assertAnswerAndNoLeak(f.newIdentityCheck(1, holderName), "same")
	f.assertAnswerAndNoLeak(f.newIdentityCheck(2, holderName), "right-needed")
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpIdentity), "requester-blocked")
	f.assertAnswerAndNoLeak(f.newQueryWithHolderCode(query.OpInfo), "requester-blocked")
}

// The name is looked up when the request is read, so it may be added after the request.
func TestHolderSeesTheOfficeByName(t *testing.T) {
	const name = "示例区政务服务中心"
	f := newFixture(t)
	q := f.newMatchingQuery(query.OpConsent)
	q.Body = trusttest.Must(strictjson.Marshal(query.ConsentRequest{Operation: query.OpCopy}))
	f.home.Ask(t.Context(), q)
	f.cfg.Settings().Offices = map[string]string{string(requestingOffice): name}

	requests := trusttest.Must(f.home.PendingConsents(t.Context(), ""))
	if len(requests) != 1 || requests[0].AuthorityName != name {
		t.Errorf("PendingConsents() = %+v, want one request from %s", requests, name)
	}
}

func TestSearchListsTheLicenceInForceFirst(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	f.store = func(q query.Query) query.Answer {
		a := f.answerHonestly(q)
		a.Found = []query.SearchResult{{Identifier: f.otherLicenceID}, {Identifier: f.licenceID}}
		if q.Identifier == f.otherLicenceID {
			return query.Answer{Outcome: query.Answered, Status: expired}
		}

		return a
	}

	found := f.home.Ask(t.Context(), f.newMatchingQuery(query.OpSearch)).Found
	if len(found) != 2 || found[0].Identifier != f.licenceID {
		t.Errorf("Found = %v, want %s and then the expired licence", found, f.licenceID)
	}
}

func TestSearchesForNamesakesLockNobodyOut(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("search")}
	f.store = func(q query.Query) query.Answer {
		if q.Operation == query.OpSearch && q.Holder.Name == "" {
			return query.Answer{Outcome: query.NotProvided, Reason: "store-refused"}
		}

		return f.answerHonestly(q)
	}

	for office := range 30 {
		q := f.newIdentityCheck(office, holderName)
		q.Operation = query.OpSearch
		q.Identifier = ""
		q.Holder.Number = fmt.Sprint("E100", office)
		f.assertAnswerAndNoLeak(q, "not-found")
	}
}
