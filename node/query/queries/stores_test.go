package queries

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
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

// A library is an adapter over a list. Its codes show the first licence.
type library struct {
	licences []adapter.Licence
	careless bool                      // returns all licences, whatever was asked
	before   func(adapter.FindRequest) // may be nil
}

func (s *library) Find(_ context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	if s.before != nil {
		s.before(r)
	}

	return adapter.FindResponse{
		Licences: slices.DeleteFunc(append([]adapter.Licence{}, s.licences...), func(l adapter.Licence) bool {
			return !s.careless &&
				(l.Type != r.Type ||
					(r.Identifier != "" && l.Identifier != r.Identifier) ||
					l.MatchHolder(r.Holder) == query.Different ||
					(r.LocalNumber != "" && !strings.EqualFold(strings.TrimSpace(l.LocalNumber), r.LocalNumber)))
		}),
	}, nil
}

func (s *library) Resolve(context.Context, adapter.ResolveRequest) (adapter.Resolution, error) {
	return adapter.Resolution{State: adapter.CodeGood, Licences: slices.Clone(s.licences[:1])}, nil
}

func (s *library) Copy(context.Context, adapter.CopyRequest) (adapter.CopyResponse, error) {
	return adapter.CopyResponse{}, adapter.ErrNotOffered
}

// revokedUnder is a registry whose log has revoked one name.
type revokedUnder struct {
	*fixture
	name string
}

func (r revokedUnder) Read(read func(*registry.View, registry.StatusReader)) { read(r.view, r) }

func (r revokedUnder) Events(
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

// withLibrary gives the home one store with local numbers. It has a card, and a shared title with
// the same number.
func (f *fixture) withLibrary() *library {
	owner := query.Holder{Name: name, Number: number, NumberType: "111"}
	s := &library{licences: []adapter.Licence{
		{
			Identifier:  f.id,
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
	f.restart()
	return s
}

func (f *fixture) about(op query.Operation, name string) query.Query {
	q := f.query(op)
	q.Identifier = name
	q.Type = ""
	return q
}

func TestOneLicenceHasOneStatus(t *testing.T) {
	f := newFixture(t)
	s := f.withLibrary()
	local := identifier.LocalName(cardType, f.police.Code, localNumber)
	bare := s.licences[0]
	bare.LocalNumber = "" // a resolver that is not the licence's store
	f.cfg.Stores = append(f.cfg.Stores, Store{
		Settings: config.Store{Patterns: []string{"app"}},
		Adapter:  &library{licences: []adapter.Licence{bare}},
	})
	for loggedCredential, status := range map[string]string{
		"":    active,
		f.id:  revoked,
		local: active,
	} {
		f.cfg.Registry = revokedUnder{f, loggedCredential}
		f.restart()
		for _, asked := range []string{
			f.id,
			local,
			identifier.LocalName(cardType, "", " "+strings.ToLower(localNumber)),
		} {
			f.want(f.about(query.OpStatus, asked), "answered "+status)
			f.want(f.about(query.OpInfo, asked), "answered "+status)
			f.want(f.about(query.OpCompare, asked), "same "+status)
			if status == revoked {
				f.want(f.about(query.OpCopy, asked), "not-in-force")
			}
		}

		byHolder := f.query(query.OpCompare)
		byHolder.Identifier = ""
		f.want(byHolder, "same "+status)
		f.want(f.about(query.OpStatus, identifier.LocalName(titleType, f.police.Code, localNumber)), "answered active")

		in := responder{homeService: f.home, cfg: &f.home.cfg, query: f.query(query.OpStatus)}
		_, err := in.resolveCode(t.Context(), "app", []byte("code"))
		if err != nil || in.credentials[0].MergeStoreStatus(active) != status {
			t.Errorf("a code shows %+v, %v, want the status %s", in.credentials, err, status)
		}
	}
}

func TestFieldsOfADialectBearOnEveryAnswer(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().Rights = []config.QueryPermission{rightTo("info")}
	f.restart()
	for field, status := range map[[2]string]string{
		{"certificateExpiringDate", "2999-01-31"}: active,
		{"certificateExpiringDate", "2020-01-31"}: query.StatusExpired,
	} {
		f.store = func(q query.Query) query.Answer {
			a := f.honest(q)
			a.Fields[field[0]] = field[1]
			return a
		}

		f.want(f.about(query.OpStatus, f.id), "answered "+status)
		f.want(f.about(query.OpInfo, f.id), "answered "+status)
		f.want(f.about(query.OpCompare, f.id), "same "+status)
	}
}

func TestAnAdapterMustNameTheLicenceFully(t *testing.T) {
	f := newFixture(t)
	for what, spoil := range map[string]func(*adapter.Licence){
		"no local number":       func(l *adapter.Licence) { l.LocalNumber = "" },
		"a blank local number":  func(l *adapter.Licence) { l.LocalNumber = " " },
		"another identifier":    func(l *adapter.Licence) { l.Identifier = f.other },
		"another authority":     func(l *adapter.Licence) { l.Authority = string(hall) },
		"a hidden identifier":   func(l *adapter.Licence) { l.Fields = map[string]string{fieldIdentifier: f.other} },
		"a status of its own":   func(l *adapter.Licence) { l.Status = "ISSUED" },
		"no holder":             func(l *adapter.Licence) { l.Holders = nil },
		"a malformed one, 证照标识": func(l *adapter.Licence) { l.Identifier = localNumber },
	} {
		s := f.withLibrary()
		s.licences = s.licences[:1]
		s.careless = true
		spoil(&s.licences[0])
		if got := summary(f.home.Ask(t.Context(), f.about(query.OpStatus, f.id))); got != "bad-store-answer" {
			t.Errorf("with %s, status = %s, want bad-store-answer", what, got)
		}
	}

	s := f.withLibrary()

	// compares numbers, as SQL may
	s.licences = s.licences[:1]
	s.careless = true
	f.want(f.about(query.OpStatus, identifier.LocalName(cardType, f.police.Code, "00"+localNumber)), "bad-store-answer")
}

func TestHoldersOfAnAdaptersLicence(t *testing.T) {
	f := newFixture(t)
	s := f.withLibrary()
	s.licences[0].Holders = []query.Holder{{Name: "示**", Number: number}}
	card := f.id
	title := identifier.LocalName(titleType, f.police.Code, localNumber)
	for _, c := range []struct {
		licence string
		holder  query.Holder
		want    string
	}{
		{title, query.Holder{Name: name, Number: number}, "same active"},
		{title, query.Holder{Name: "示例乙", Number: "2"}, "same active"},
		{title, query.Holder{Name: "示例乙", Number: number}, "different"},
		{title, query.Holder{Name: name, Number: number, NumberType: "414"}, "different"},
		{card, query.Holder{Name: "示例丙", Number: number}, "cannot-tell"},
		{card, query.Holder{Name: "示**", Number: number}, "cannot-tell"},
	} {
		q := f.about(query.OpCompare, c.licence)
		q.Holder = c.holder
		f.want(q, c.want)
	}

	f.want(f.query(query.OpIdentity), "cannot-tell")
	search := f.query(query.OpSearch)
	search.Type = titleType
	if a := f.want(search, "answered"); len(a.Found) != 1 || a.Found[0].Identifier != title {
		t.Errorf("the second owner's search finds %v, want the title", a.Found)
	}

	s.licences[1].Holders[1].Number = "3"
	if (&adapter.Resolution{State: adapter.CodeGood, Licences: s.licences}).Check() == nil {
		t.Error("a code may show the licences of two persons")
	}
}

func TestRefusedQueriesLockNobodyOut(t *testing.T) {
	f := newFixture(t)
	s := f.withLibrary()
	f.cfg.Settings().OpenTypes = nil
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: "*", Authority: string(hall), Operations: []string{"compare"}},
	}
	f.restart()
	s.before = func(adapter.FindRequest) { t.Error("the store was asked for an office without a right") }
	for range 2 * defaultMissesPerPerson {
		for _, issuer := range []string{"", f.police.Code} {
			junk := f.about(query.OpCompare, identifier.LocalName(cardType, issuer, "JUNK"))
			junk.Authority = "OTHER"
			f.want(junk, "right-needed")
		}
	}

	s.before = nil
	f.want(f.about(query.OpCompare, f.id), "same active")
}

func TestStoresAreChosenByTypeAndAuthority(t *testing.T) {
	f := newFixture(t)
	dialect := f.cfg.Stores[0]
	s := f.withLibrary()
	s.licences[0].Status = suspended
	local := identifier.LocalName(cardType, f.police.Code, localNumber)
	for _, c := range []struct {
		first               config.Store
		byID, byLocalNumber string
	}{
		{config.Store{Types: []string{titleType}}, "answered active", "no-local-numbers"},
		{config.Store{Authorities: []string{string(hall)}}, "answered active", "no-local-numbers"},
		{
			config.Store{Types: []string{cardType}, Authorities: []string{f.police.Code}},
			"answered suspended",
			"answered suspended",
		},
	} {
		c.first.LocalNumbers = true
		f.cfg.Stores = []Store{{Settings: c.first, Adapter: s}, dialect}
		f.restart()
		f.want(f.about(query.OpStatus, f.id), c.byID)
		f.want(f.about(query.OpStatus, local), c.byLocalNumber)
		if a := f.want(f.query(query.OpSearch), "answered"); len(a.Found) != 1 {
			t.Errorf("search finds %v, want the licence once", a.Found)
		}
	}

	f.cfg.Stores = nil
	f.restart()
	f.want(f.about(query.OpStatus, f.id), "no-store")
}

func TestMatterAndCaseReachTheStoreAndTheRecord(t *testing.T) {
	f := newFixture(t)
	var got adapter.Usage
	f.withLibrary().before = func(r adapter.FindRequest) { got = r.Usage }
	q := f.query(query.OpStatus)
	q.Matter = query.Matter{Code: "M1", Name: "示例"}
	q.Case = strings.Repeat("号", 100)
	f.want(q, "answered active")
	if got.Matter != q.Matter ||
		got.Case != q.Case ||
		len(f.uses) != 2 ||
		f.uses[1].Matter != "M1" ||
		f.uses[1].Case != strings.Repeat("号", 42) {
		t.Errorf("the store got %+v and the records are %+v, want the matter and the case, and a record under each name",
			got, f.uses)
	}
}

func TestOneProvinceCannotTakeAllCallsOfAStore(t *testing.T) {
	f := newFixture(t)
	s := f.withLibrary()
	synctest.Test(t, func(t *testing.T) {
		f.cfg.Stores[0].Settings.MaxCalls = 16
		f.restart()
		var open atomic.Int32
		var group sync.WaitGroup
		hang := make(chan struct{})
		s.before = func(r adapter.FindRequest) {
			if r.Requester.Province == shanghai {
				open.Add(1)
				<-hang
			}
		}

		for range 100 {
			group.Go(func() { f.home.Ask(t.Context(), f.query(query.OpStatus)) })
		}

		synctest.Wait()
		other := f.query(query.OpStatus)
		other.From = "330000"
		if a := f.home.Ask(t.Context(), other); summary(a) != "answered active" || open.Load() != 14 {
			t.Errorf("beside %d hanging calls another province gets %s, want 14 and an answer", open.Load(), summary(a))
		}

		close(hang)
		group.Wait()
	})
}

func TestABusyOfficeKeepsAllItsQueriesOpen(t *testing.T) {
	f := newFixture(t)
	s := f.withLibrary()
	synctest.Test(t, func(t *testing.T) {
		f.cfg.Stores[0].Settings.MaxCalls = 1024
		f.restart()
		for _, want := range []int32{defaultMissesPerRequester, 512} { // the first round proves the office
			var open atomic.Int32
			var group sync.WaitGroup
			hang := make(chan struct{})
			s.before = func(adapter.FindRequest) {
				open.Add(1)
				<-hang
			}

			for range 512 {
				group.Go(func() { f.home.Ask(t.Context(), f.query(query.OpStatus)) })
				synctest.Wait()
			}

			if open.Load() != want {
				t.Errorf("%d queries are at the store, want %d", open.Load(), want)
			}

			close(hang)
			group.Wait()
		}
	})
}
