package home

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	localNumber = "440300202000082VM3"
	titleType   = "11990000000000001G002"
)

// A fakeAdapter is an adapter over a list. Its codes show the first licence.
type fakeAdapter struct {
	licences       []adapter.Licence
	ignoresFilters bool                      // returns all licences, whatever was asked
	onFind         func(adapter.FindRequest) // may be nil
	file           []byte                    // of every licence; nil if the store offers no files
}

func (s *fakeAdapter) Find(_ context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if s.onFind != nil {
		s.onFind(r)
	}

	return adapter.FindResponse{
		Licences: slices.DeleteFunc(append([]adapter.Licence{}, s.licences...), func(l adapter.Licence) bool {
			return !s.ignoresFilters &&
				(l.Type != r.Type ||
					(r.Identifier != "" && l.Identifier != r.Identifier) ||
					l.MatchHolder(r.Holder) == query.Different ||
					(r.LocalNumber != "" && !strings.EqualFold(strings.TrimSpace(l.LocalNumber), r.LocalNumber)))
		}),
	}, nil
}

func (s *fakeAdapter) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	return adapter.Resolution{State: adapter.CodeGood, Licences: slices.Clone(s.licences[:1])}, nil
}

func (s *fakeAdapter) Copy(context.Context, adapter.CopyRequest) (adapter.CopyResponse, error) {
	if s.file == nil {
		return adapter.CopyResponse{}, adapter.ErrNotOffered
	}

	return adapter.CopyResponse{File: s.file}, nil
}

// registryWithRevocation is a registry whose log has revoked one name.
type registryWithRevocation struct {
	*fixture
	name string
}

func (r registryWithRevocation) Read(read func(*registry.View, registry.StatusReader)) {
	read(r.view, r)
}

func (r registryWithRevocation) Events(
	_ trust.Province,
	_ string,
	kind statuslog.Kind,
	s trust.Subject,
) ([]statuslog.Entry, error) {
	if s != r.key.Subject(r.name) {
		return nil, nil
	}

	return []statuslog.Entry{{
		Authority: r.police.Code,
		Recorded:  r.now,
		Event:     statuslog.Event{Kind: kind, Subject: s, Status: statuslog.StatusRevoked, Effective: r.now},
	}}, nil
}

// useStoreWithCardAndTitle gives the home one store with local numbers. It has a card, and a shared title with
// the same number.
func (f *fixture) useStoreWithCardAndTitle() *fakeAdapter {
	owner := query.Holder{Name: holderName, Number: holderNumber, NumberType: "111"}
	s := &fakeAdapter{licences: []adapter.Licence{
		{
			Identifier:  f.licenceID,
			LocalNumber: strings.ToLower(localNumber) + "  ",
			Authority:   f.police.Code,
			Type:        cardType,
			Holders:     []query.Holder{owner},
			Status:      active,
		},
		{
			LocalNumber: localNumber,
			Authority:   f.police.Code,
			Type:        titleType,
			Holders:     []query.Holder{{Name: "示例乙", Number: "2"}, owner},
			Status:      active,
		},
	}}
	f.cfg.Stores = []Store{{Settings: config.Store{LocalNumbers: true, AllIdentifiers: true}, Adapter: s}}
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("search", "info", "copy", "identity")}
	f.restartHome()
	return s
}

func (f *fixture) newQueryAbout(op query.Operation, name string) query.Query {
	q := f.newMatchingQuery(op)
	q.Identifier = name
	q.Type = ""
	return q
}

// TestOneLicenceHasOneStatus checks that a licence has the same status whether a query names it by
// its identifier, its local number, its holder or a code. Only a revocation of the identifier
// counts, and it does not affect a title with the same local number.
func TestOneLicenceHasOneStatus(t *testing.T) {
	f := newFixture(t)
	s := f.useStoreWithCardAndTitle()
	local := identifier.LocalName(cardType, f.police.Code, localNumber)
	bare := s.licences[0]
	bare.LocalNumber = "" // a resolver that is not the licence's store
	f.cfg.Stores = append(f.cfg.Stores, Store{
		Settings: config.Store{Patterns: []string{"app"}},
		Adapter:  &fakeAdapter{licences: []adapter.Licence{bare}},
	})
	for revokedName, status := range map[string]string{
		"":          active,
		f.licenceID: revoked,
		local:       active,
	} {
		f.cfg.Registry = registryWithRevocation{f, revokedName}
		f.restartHome()
		for _, asked := range []string{
			f.licenceID,
			local,
			identifier.LocalName(cardType, "", " "+strings.ToLower(localNumber)),
		} {
			f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, asked), "answered "+status)
			f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpInfo, asked), "answered "+status)
			f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpCompare, asked), "same "+status)
			if status == revoked {
				f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpCopy, asked), "not-in-force")
			}
		}

		byHolder := f.newMatchingQuery(query.OpCompare)
		byHolder.Identifier = ""
		f.assertAnswerAndNoLeak(byHolder, "same "+status)
		title := identifier.LocalName(titleType, f.police.Code, localNumber)
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, title), "answered active")

		r := responder{home: f.home, cfg: &f.home.cfg, query: f.newMatchingQuery(query.OpStatus)}
		creds, err := r.resolveCode(t.Context(), "app", []byte("code"))
		if err != nil || creds[0].MergeStoreStatus(active) != status {
			t.Errorf("a code shows %+v, %v, want the status %s", creds, err, status)
		}
	}
}

// The store calls the licence active, but also returns an expiry date. If that date has passed,
// status, info and compare queries all report the licence as expired.
func TestFieldsOfADialectBearOnEveryAnswer(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	f.restartHome()
	for expiryDate, status := range map[string]string{
		"2999-01-31": active,
		"2020-01-31": query.StatusExpired,
	} {
		f.store = func(q query.Query) query.Answer {
			a := f.answerHonestly(q)
			a.Fields["certificateExpiringDate"] = expiryDate
			return a
		}

		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, f.licenceID), "answered "+status)
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpInfo, f.licenceID), "answered "+status)
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpCompare, f.licenceID), "same "+status)
	}
}

// The store returns its card whatever is requested. The node rejects a record that is incomplete or
// is not the requested licence.
func TestAnAdapterMustNameTheLicenceFully(t *testing.T) {
	f := newFixture(t)
	for what, corrupt := range map[string]func(*adapter.Licence){
		"no local number":      func(l *adapter.Licence) { l.LocalNumber = "" },
		"a blank local number": func(l *adapter.Licence) { l.LocalNumber = " " },
		"another identifier":   func(l *adapter.Licence) { l.Identifier = f.otherLicenceID },
		"another authority":    func(l *adapter.Licence) { l.Authority = string(requestingOffice) },
		"a hidden identifier": func(l *adapter.Licence) {
			l.Fields = map[string]string{dialect.FieldIdentifier: f.otherLicenceID}
		},
		"a status of its own":   func(l *adapter.Licence) { l.Status = "ISSUED" },
		"no holder":             func(l *adapter.Licence) { l.Holders = nil },
		"a malformed one, 证照标识": func(l *adapter.Licence) { l.Identifier = localNumber },
	} {
		s := f.useStoreWithCardAndTitle()
		s.licences = s.licences[:1]
		s.ignoresFilters = true
		corrupt(&s.licences[0])
		got := summarize(f.home.Ask(t.Context(), f.newQueryAbout(query.OpStatus, f.licenceID)))
		if got != "bad-store-answer" {
			t.Errorf("with %s, status = %s, want bad-store-answer", what, got)
		}
	}

	s := f.useStoreWithCardAndTitle()

	// The store ignores leading zeros, as a numeric comparison in SQL would.
	s.licences = s.licences[:1]
	s.ignoresFilters = true
	padded := identifier.LocalName(cardType, f.police.Code, "00"+localNumber)
	f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, padded), "bad-store-answer")
}

// The card (licence 0) gets a masked holder. The title (licence 1) has two owners: 示例乙 with the
// number 2, and holderName with holderNumber of type 111. A query must match one owner entirely.
func TestHoldersOfAnAdaptersLicence(t *testing.T) {
	f := newFixture(t)
	s := f.useStoreWithCardAndTitle()
	s.licences[0].Holders = []query.Holder{{Name: "示**", Number: holderNumber}}
	card := f.licenceID
	title := identifier.LocalName(titleType, f.police.Code, localNumber)
	for _, c := range []struct {
		licence string
		holder  query.Holder
		want    string
	}{
		{title, query.Holder{Name: holderName, Number: holderNumber}, "same active"},
		{title, query.Holder{Name: "示例乙", Number: "2"}, "same active"},
		{title, query.Holder{Name: "示例乙", Number: holderNumber}, "different"},
		{title, query.Holder{Name: holderName, Number: holderNumber, NumberType: "414"}, "different"},
		{card, query.Holder{Name: "示例丙", Number: holderNumber}, "cannot-tell"},
		{card, query.Holder{Name: "示**", Number: holderNumber}, "cannot-tell"},
	} {
		q := f.newQueryAbout(query.OpCompare, c.licence)
		q.Holder = c.holder
		f.assertAnswerAndNoLeak(q, c.want)
	}

	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpIdentity), "cannot-tell")
	search := f.newMatchingQuery(query.OpSearch)
	search.Type = titleType
	if a := f.assertAnswerAndNoLeak(search, "answered"); len(a.Found) != 1 || a.Found[0].Identifier != title {
		t.Errorf("the second owner's search finds %v, want the title", a.Found)
	}

	s.licences[1].Holders[1].Number = "3"
	if (&adapter.Resolution{State: adapter.CodeGood, Licences: s.licences}).Check() == nil {
		t.Error("a code may show the licences of two persons")
	}
}

// Queries from an office without a right do not count as guesses about the holder, so they cannot
// block an office that has the right.
func TestRefusedQueriesLockNobodyOut(t *testing.T) {
	f := newFixture(t)
	s := f.useStoreWithCardAndTitle()
	f.cfg.Settings().OpenTypes = nil
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: "*", Authority: string(requestingOffice), Operations: []string{"compare"}},
	}
	f.restartHome()
	s.onFind = func(adapter.FindRequest) { t.Error("the store was asked for an office without a right") }
	for range 2 * defaultMissesPerPerson {
		for _, issuer := range []string{"", f.police.Code} {
			junk := f.newQueryAbout(query.OpCompare, identifier.LocalName(cardType, issuer, "JUNK"))
			junk.Authority = "OTHER"
			f.assertAnswerAndNoLeak(junk, "right-needed")
		}
	}

	s.onFind = nil
	f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpCompare, f.licenceID), "same active")
}

// The first store reports the card as suspended, and is asked only if its settings match the card.
// The fallback store reports it as active, and has no local numbers.
func TestStoresAreChosenByTypeAndAuthority(t *testing.T) {
	f := newFixture(t)
	fallback := f.cfg.Stores[0]
	s := f.useStoreWithCardAndTitle()
	s.licences[0].Status = suspended
	local := identifier.LocalName(cardType, f.police.Code, localNumber)
	for _, c := range []struct {
		first               config.Store
		byID, byLocalNumber string
	}{
		{config.Store{Types: []string{titleType}}, "answered active", "no-local-numbers"},
		{config.Store{Authorities: []string{string(requestingOffice)}}, "answered active", "no-local-numbers"},
		{
			config.Store{Types: []string{cardType}, Authorities: []string{f.police.Code}},
			"answered suspended",
			"answered suspended",
		},
	} {
		c.first.LocalNumbers = true
		f.cfg.Stores = []Store{{Settings: c.first, Adapter: s}, fallback}
		f.restartHome()
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, f.licenceID), c.byID)
		f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, local), c.byLocalNumber)
		if a := f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpSearch), "answered"); len(a.Found) != 1 {
			t.Errorf("search finds %v, want the licence once", a.Found)
		}
	}

	f.cfg.Stores = nil
	f.restartHome()
	f.assertAnswerAndNoLeak(f.newQueryAbout(query.OpStatus, f.licenceID), "no-store")
}

// The store gets the whole case text, and the usage record a truncated one. The card has two
// records, because it has both an identifier and a local number.
func TestMatterAndCaseReachTheStoreAndTheRecord(t *testing.T) {
	f := newFixture(t)
	var got adapter.Usage
	f.useStoreWithCardAndTitle().onFind = func(r adapter.FindRequest) { got = r.Usage }
	q := f.newMatchingQuery(query.OpStatus)
	q.Matter = query.Matter{Code: "M1", Name: "示例"}
	q.Case = strings.Repeat("号", 100)
	f.assertAnswerAndNoLeak(q, "answered active")
	if got.Matter != q.Matter {
		t.Errorf("Matter = %v, want %v", got.Matter, q.Matter)
	}

	if got.Case != q.Case {
		t.Errorf("Case = %v, want %v", got.Case, q.Case)
	}

	if len(f.usageRecords) != 2 {
		t.Fatalf("len(usageRecords) = %d, want 2", len(f.usageRecords))
	}

	if f.usageRecords[1].Matter != "M1" {
		t.Errorf("usageRecords[1].Matter = %q, want M1", f.usageRecords[1].Matter)
	}

	if want := strings.Repeat("号", wire.MaxUsageTextBytes/len("号")); f.usageRecords[1].Case != want {
		t.Errorf("the record's Case = %q, want %q", f.usageRecords[1].Case, want)
	}
}

// A hundred hanging queries from Shanghai get only 14 of the store's 16 concurrent calls.
func TestOneProvinceCannotTakeAllCallsOfAStore(t *testing.T) {
	f := newFixture(t)
	s := f.useStoreWithCardAndTitle()
	synctest.Test(t, func(t *testing.T) {
		f.cfg.Stores[0].Settings.MaxCalls = 16
		f.restartHome()
		var openCalls atomic.Int32
		var group sync.WaitGroup
		hang := make(chan struct{})
		s.onFind = func(r adapter.FindRequest) {
			if r.Requester.Province == shanghai {
				openCalls.Add(1)
				<-hang
			}
		}

		for range 100 {
			group.Go(func() { f.home.Ask(t.Context(), f.newMatchingQuery(query.OpStatus)) })
		}

		synctest.Wait()
		other := f.newMatchingQuery(query.OpStatus)
		other.From = "330000"
		if a := f.home.Ask(t.Context(), other); summarize(a) != "answered active" || openCalls.Load() != 14 {
			t.Errorf("beside %d hanging calls another province gets %s, want 14 and an answer", openCalls.Load(), summarize(a))
		}

		close(hang)
		group.Wait()
	})
}

// An office sends 512 concurrent queries to a hanging store, twice. At first each might be a wrong
// guess, so only defaultMissesPerRequester reach the store. Once those have succeeded, all 512 of
// the second round reach it.
func TestABusyOfficeKeepsAllItsQueriesOpen(t *testing.T) {
	f := newFixture(t)
	s := f.useStoreWithCardAndTitle()
	synctest.Test(t, func(t *testing.T) {
		f.cfg.Stores[0].Settings.MaxCalls = 1024
		f.restartHome()
		for _, want := range []int32{defaultMissesPerRequester, 512} {
			var openCalls atomic.Int32
			var group sync.WaitGroup
			hang := make(chan struct{})
			s.onFind = func(adapter.FindRequest) {
				openCalls.Add(1)
				<-hang
			}

			for range 512 {
				group.Go(func() { f.home.Ask(t.Context(), f.newMatchingQuery(query.OpStatus)) })
				synctest.Wait()
			}

			if openCalls.Load() != want {
				t.Errorf("%d queries are at the store, want %d", openCalls.Load(), want)
			}

			close(hang)
			group.Wait()
		}
	})
}
