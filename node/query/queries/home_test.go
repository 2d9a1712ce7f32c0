package queries

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestHolderCode checks that a holder code works once, for ten minutes, and only for the query for
// which it was issued.
func TestHolderCode(t *testing.T) {
	for what, c := range map[string]struct {
		change func(*fixture, *query.Query)
		want   string
	}{
		"none":            {func(_ *fixture, q *query.Query) { q.HolderCode = "" }, "code-needed"},
		"another purpose": {func(_ *fixture, q *query.Query) { q.Purpose += "二" }, "code-wrong"},
		"another requester": {
			func(f *fixture, q *query.Query) { q.Authority = identifier.USCC(f.police.Code) },
			"code-wrong",
		},
		"another province":  {func(_ *fixture, q *query.Query) { q.From = "330000" }, "code-wrong"},
		"another licence":   {func(f *fixture, q *query.Query) { q.Identifier = f.otherLicenceID }, "code-wrong"},
		"another operation": {func(_ *fixture, q *query.Query) { q.Operation = query.OpCopy }, "code-wrong"},
		"extended":          {func(_ *fixture, q *query.Query) { q.HolderCode = "Z" + q.HolderCode[1:] }, "code-wrong"},
		"600 s old": {func(f *fixture, _ *query.Query) {
			f.now += 600
			f.loggedStatus = statuslog.StatusSuspended
		}, "answered suspended"},
		"601 s old": {func(f *fixture, _ *query.Query) { f.now += 601 }, "code-expired"},
		"no leader": {func(f *fixture, _ *query.Query) { f.raftErr = state.ErrNoLeader }, "unavailable"},
		"no record": {func(f *fixture, _ *query.Query) { f.recordsErr = wire.ErrBusy }, "unavailable"},
		"from before a restore": {func(f *fixture, _ *query.Query) {
			// The restored Raft state does not know whether the code was used.
			f.view.LossReport = &registry.Loss{Finished: f.now}
		}, "code-used"},
		"twice, respelt": {func(f *fixture, q *query.Query) {
			f.assertAnswer(*q, "answered active")
			f.restartHome()
			q.HolderCode = " " + strings.ToLower(q.HolderCode)
		}, "code-used"},
		"twice at once": {func(f *fixture, q *query.Query) {
			f.store = func(asked query.Query) query.Answer {
				f.store = f.answerHonestly
				f.assertAnswer(*q, "answered active")
				return f.answerHonestly(asked)
			}
		}, "code-used"},
		"twice, with a slow clock after the sweep": {func(f *fixture, q *query.Query) {
			code := trusttest.Must(f.home.verifyHolderCode(q, query.OpInfo))
			f.assertAnswer(*q, "answered active")
			f.now += 700
			f.view.Provinces[guangdong].Head.Issued = f.now // stale data would answer nothing and spend no code
			f.home.Ask(f.Context(), f.newQueryWithHolderCode(query.OpInfo))
			if trusttest.Must(f.cfg.loadTTLValue(code.spentKey)) != nil {
				f.Error("the expired note remains")
			}

			f.now -= 700
		}, "code-used"},
		"after the store failed": {func(f *fixture, q *query.Query) {
			f.store = func(query.Query) query.Answer { return query.Answer{Outcome: query.TryLater} }
			f.assertAnswer(*q, "try-later")
			f.store = f.answerHonestly
		}, "answered active"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			q := f.newQueryWithHolderCode(query.OpInfo)
			c.change(f, &q)
			f.assertAnswer(q, c.want)
		})
	}
}

func TestRights(t *testing.T) {
	f := newFixture(t)
	info := []string{"info"}
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: "330000", Authority: "*", Operations: info},
		{Province: "310000", Authority: f.police.Code, Operations: info},
		{Province: "310000", Authority: "*", Operations: []string{"copy"}},
		{Province: "310000", Authority: "*", Operations: info, Types: []string{"11990000000000001G002"}},
	}
	f.restartHome()
	q := f.newQuery(query.OpInfo)
	f.assertAnswer(q, "code-needed")
	f.assertAnswer(f.newQuery(query.OpSearch), "right-needed")

	f.cfg.Settings().Rights = []config.QueryPermission{{
		Province:   "310000",
		Authority:  string(requestingOffice),
		Operations: []string{"info", "search"},
	}}
	f.restartHome()
	q.Wanted = []string{fieldHolderName}
	if a := f.assertAnswer(q, "answered active"); len(a.Fields) != 1 || a.Fields[fieldHolderName] != holderName {
		t.Errorf("Fields = %v, want only the name", a.Fields)
	}

	f.assertAnswer(f.newQuery(query.OpSearch), "answered")
	for i, want := range []RecordedQuery{
		{q.ID, "info", "not-allowed", legalBasisNone},
		{q.ID, "info", "answered", legalBasisLaw},
	} {
		got, _ := RecordedQueryOf(&f.usageRecords[i])
		if got != want {
			t.Errorf("record %d: query = %+v, want %+v", i, got, want)
		}

		if subject := f.key.Subject(f.licenceID); f.usageRecords[i].Subject != subject {
			t.Errorf("record %d: Subject = %v, want %v", i, f.usageRecords[i].Subject, subject)
		}
	}
}

// TestStoreAnswersAreChecked checks how the home node combines the status log with a store's
// answer, which may be incomplete or wrong.
func TestStoreAnswersAreChecked(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().MissesPerPerson = 100
	f.restartHome()
	replaceWithOutcome := func(o query.Outcome) func(*query.Answer) {
		return func(a *query.Answer) { *a = query.Answer{Outcome: o} }
	}

	unchanged := func(*query.Answer) {}
	for _, c := range []struct {
		op           query.Operation
		loggedStatus statuslog.Status
		change       func(*query.Answer)
		want         string
	}{
		{query.OpStatus, 0, unchanged, "answered active"},
		{query.OpStatus, 0, replaceWithOutcome(query.NotFound), "not-found"},
		{query.OpStatus, 0, replaceWithOutcome(query.Answered), "answered unknown"},
		{query.OpStatus, statuslog.StatusRevoked, replaceWithOutcome(query.TryLater), "answered revoked"},
		{query.OpStatus, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "answered unknown"},
		{query.OpCompare, statuslog.StatusSuspended, unchanged, "same suspended"},
		{query.OpCompare, statuslog.StatusRevoked, replaceWithOutcome(query.NotFound), "cannot-tell revoked"},
		{query.OpCompare, 0, replaceWithOutcome(query.Answered), "bad-store-answer"},
		{query.OpInfo, statuslog.StatusRevoked, unchanged, "answered revoked"},
		{query.OpInfo, 0, func(a *query.Answer) { a.Fields[fieldIdentifier] = f.otherLicenceID }, "bad-store-answer"},
		{query.OpInfo, 0, replaceWithOutcome(query.Answered), "bad-store-answer"},
		{query.OpInfo, 0, replaceWithOutcome(""), "bad-store-answer"},
		{query.OpInfo, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "status-unclear"},
		{query.OpInfo, statuslog.StatusTransferred, unchanged, "status-unclear"},
		{query.OpInfo, statuslog.StatusTransferred, func(a *query.Answer) { a.Status = revoked }, "answered revoked"},
		{query.OpIdentity, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "cannot-tell"},
		{query.OpIdentity, 0, func(a *query.Answer) {
			a.Found = nil
			a.Status = revoked
		}, "cannot-tell"},
		{query.OpIdentity, 0, func(a *query.Answer) { a.Fields[fieldHolderNumber] = "99**" }, "cannot-tell"},
		{query.OpCopy, statuslog.StatusRevoked, unchanged, "not-in-force"},
		{query.OpCopy, statuslog.StatusTransferred, unchanged, "status-unclear"},
		{query.OpIdentity, 0, unchanged, "same"},
		{query.OpIdentity, 0, func(a *query.Answer) { a.Fields[fieldHolderName] = "示例乙" }, "different"},
		{query.OpIdentity, 0, func(a *query.Answer) { a.Fields[fieldHolderName] = "示**" }, "cannot-tell"},
		{query.OpIdentity, 0, func(a *query.Answer) { a.Fields[fieldHolderNumber] = "1" }, "bad-store-answer"},
		{query.OpIdentity, statuslog.StatusRevoked, unchanged, "cannot-tell"},
		{query.OpIdentity, 0, replaceWithOutcome(query.NotFound), "not-found"},
		{query.OpIdentity, 0, replaceWithOutcome(query.TryLater), "try-later"},
	} {
		f.loggedStatus = c.loggedStatus
		f.store = func(q query.Query) query.Answer {
			a := f.answerHonestly(q)
			c.change(&a)
			return a
		}

		q := f.newQuery(c.op)
		if isHolderCodeOperation(c.op) {
			q = f.newQueryWithHolderCode(c.op)
		}

		f.assertAnswer(q, c.want)
	}

	// the head is stale
	f.store = f.answerHonestly
	f.now += trusttest.Day
	f.assertAnswer(f.newQuery(query.OpStatus), "answered unknown")
}

// TestTenThousandGuesses checks that all requesters of a province share one limit on wrong guesses
// about a person.
func TestTenThousandGuesses(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	var answered atomic.Int64
	var group sync.WaitGroup
	guess := func(requester int) {
		q := f.newQuery([]query.Operation{query.OpIdentity, query.OpCompare}[requester%2])
		q.Authority = identifier.USCC(trusttest.AuthorityCode(shanghai, requester))
		q.Holder.Name = holderName + strings.Repeat(" ", requester)
		for i := range 200 {
			q.Identifier = ""
			q.Holder.Number = fmt.Sprintf("E%08d", requester*200+i)
			if f.home.Ask(t.Context(), q).Outcome == query.Answered {
				answered.Add(1)
			}
		}
	}

	for requester := range 49 {
		group.Go(func() { guess(requester) })
	}

	group.Wait()
	guess(49) // alone, because concurrent guesses may all be refused as busy while the last ones are open
	if answered.Load() != defaultMissesPerPerson {
		t.Errorf("%d guesses were answered, want %d", answered.Load(), defaultMissesPerPerson)
	}

	f.restartHome()
	disguised := f.newQuery(query.OpCompare)
	disguised.Fields = map[string]string{fieldHolderName: "示例乙", "CZZT": holderName}
	f.assertAnswer(disguised, "two-values")
	q := f.newQuery(query.OpIdentity)
	f.assertAnswer(q, "too-many-guesses")
	q.From = "330000"
	for range 2 * defaultMissesPerPerson {
		f.assertAnswer(q, "same")
	}

	f.now += guessWindowSeconds
	if a := f.home.Ask(t.Context(), f.newQuery(query.OpCompare)); a.Match != query.Same {
		t.Errorf("Ask() in the next hour = %s, want same", summarize(a))
	}
}

// A requester is blocked after three wrong guesses. If misses cannot be counted through Raft, no
// guess is answered.
func TestMissesOfOneRequester(t *testing.T) {
	for raftErr, want := range map[error][2]string{
		nil:               {"not-found", "too-many-guesses"},
		state.ErrNoLeader: {"unavailable", "unavailable"},
	} {
		f := newFixture(t)
		f.cfg.Settings().MissesPerRequester = 3
		f.raftErr = raftErr
		f.restartHome()
		q := f.newQuery(query.OpIdentity)
		for _, guess := range []string{"1", "2", "3"} {
			q.Holder = query.Holder{Name: guess, Number: guess}
			f.assertAnswer(q, want[0])
		}

		f.assertAnswer(f.newQuery(query.OpIdentity), want[1])
	}
}

// TestConsent follows two requests for the holder's consent, of which one is granted and one
// refused.
func TestConsent(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	q := f.newQuery(query.OpConsent)
	assertConsentState := func(r query.ConsentRequest, want string) (s query.ConsentState) {
		t.Helper()
		q.Body = trusttest.Must(strictjson.Marshal(r))
		err := strictjson.Unmarshal(f.assertAnswer(q, "answered").Body, &s)
		if err != nil {
			t.Fatalf("consent: %v", err)
		}

		if s.State != want {
			t.Fatalf("consent: State = %v, want %v", s.State, want)
		}

		if (len(s.Grants) > 0) != (want == query.ConsentGranted) {
			t.Fatalf("consent: %d grants in the state %s", len(s.Grants), s.State)
		}

		return s
	}

	toGrant := query.ConsentRequest{ID: assertConsentState(query.ConsentRequest{}, query.ConsentPending).ID}
	toRefuse := query.ConsentRequest{ID: assertConsentState(query.ConsentRequest{}, query.ConsentPending).ID}
	assertConsentState(toGrant, query.ConsentPending)
	for after, want := range map[string]int{"": 2, min(toGrant.ID, toRefuse.ID): 1} {
		if all, err := f.home.PendingConsents(ctx, after); len(all) != want || all[0].Purpose != purpose {
			t.Errorf("PendingConsents(%q) = %v, %v, want %d", after, all, err, want)
		}
	}

	for i, c := range []struct {
		id string
		d  api.ConsentDecision
		ok bool
	}{
		{toGrant.ID, api.ConsentDecision{Granted: true, CopyDays: maxCopyDays + 1}, false},
		{toGrant.ID, api.ConsentDecision{Granted: true, CopyDays: 91}, false},
		{toGrant.ID, api.ConsentDecision{Granted: true}, true},
		{toGrant.ID, api.ConsentDecision{Granted: true}, true},
		{toRefuse.ID, api.ConsentDecision{}, true},
		{toRefuse.ID, api.ConsentDecision{Granted: true}, false},
		{"x", api.ConsentDecision{}, false},
	} {
		if err := f.home.DecideConsent(ctx, c.id, c.d); (err == nil) != c.ok {
			t.Errorf("decision %d = %v, want success %t", i, err, c.ok)
		}
	}

	if all, err := f.home.PendingConsents(ctx, ""); err != nil || len(all) > 0 {
		t.Errorf("PendingConsents() = %v, %v, want none", all, err)
	}

	assertConsentState(toRefuse, query.ConsentRefused)
	for _, want := range []string{"answered active", "code-used"} {
		info := f.newQuery(query.OpInfo)
		info.HolderCode = assertConsentState(toGrant, query.ConsentGranted).Grants[0].HolderCode
		f.assertAnswer(info, want)
	}

	q.From = "330000"
	f.assertAnswer(q, "consent-unknown")
	f.now += holderCodeLifetime + 1
	assertConsentState(toGrant, query.ConsentExpired)
	if bytes.Contains(f.raftLog, []byte(purpose)) {
		t.Error("the Raft log contains the purpose")
	}

	if bytes.Contains(f.raftLog, []byte(f.licenceID)) {
		t.Error("the Raft log contains the identifier")
	}
}

// A query is routed to the province of the issuer in its identifier, and stays local if it has no
// identifier.
func TestSenderFindsOneHome(t *testing.T) {
	f := newFixture(t)
	f.cfg.LocalProvince = shanghai
	requester := NewSender(f.cfg, answerFunc(func(query.Query) query.Answer {
		return query.Answer{Reason: "own"}
	}), f.home)

	unlisted := trusttest.Must(identifier.NewLicence(cardType, trusttest.AuthorityCode(guangdong, 99), "1", 1)).Text()
	for id, want := range map[string]string{
		f.licenceID: "same active",
		"":          "own",
		unlisted:    "home-unknown",
		"1.2":       "bad-identifier",
	} {
		q := query.Query{
			Operation: query.OpCompare,
			Authority: requestingOffice,
			Fields:    map[string]string{fieldIdentifier: id},
		}
		if got := summarize(requester.Ask(t.Context(), q)); got != want {
			t.Errorf("Ask(%q) = %s, want %s", id, got, want)
		}
	}
}

// Existing clients send an identifier and no province.
func TestUnlistedIssuerHasADestination(t *testing.T) {
	f := newFixture(t)
	office := trusttest.AuthorityCode(guangdong, 99)
	for _, c := range []struct {
		own          trust.Province
		issuer, want string
	}{
		{shanghai, "440100", "answered active"},
		{guangdong, "440100", "answered active"},
		{guangdong, office, "answered active"},
		{shanghai, office, "home-unknown"},
		{guangdong, "330100", "home-unknown"}, // not a member
		{guangdong, "GD01", "home-unknown"},
	} {
		cfg := f.cfg
		cfg.LocalProvince = c.own
		f.licenceID = trusttest.Must(identifier.NewLicence(cardType, c.issuer, "1", 1)).Text()
		q := query.Query{Operation: query.OpStatus, Authority: requestingOffice, Identifier: f.licenceID}
		if got := summarize(NewSender(cfg, f.home, f.home).Ask(t.Context(), q)); got != c.want {
			t.Errorf("Ask(issuer %s) at %s = %s, want %s", c.issuer, c.own, got, c.want)
		}
	}
}

func FuzzCodeAndConsent(fuzz *testing.F) {
	f := newFixture(fuzz)
	fuzz.Add(strings.Repeat("A", 32), []byte(`{"id":"`+strings.Repeat("f", 40)+`"}`))
	fuzz.Add("A=======", []byte(`{"operation":"info"}`))
	fuzz.Fuzz(func(t *testing.T, code string, body []byte) {
		for _, op := range []query.Operation{query.OpInfo, query.OpConsent} {
			q := f.newQuery(op)
			q.HolderCode = code
			q.Body = body
			a := f.home.Ask(t.Context(), q)
			if err := a.Check(); err != nil {
				t.Errorf("Ask(%s): Check() = %v, want nil", op, err)
			}

			if a.Fields != nil {
				t.Errorf("Ask(%s): Fields = %v, want nil", op, a.Fields)
			}

			if bytes.Contains(a.Body, []byte("holderCode")) {
				t.Errorf("Ask(%s): Body = %s, want no holder code", op, a.Body)
			}
		}
	})
}

func TestBothNodesCheckACopy(t *testing.T) {
	f := newFixture(t)
	var until trust.Time
	f.store = func(q query.Query) query.Answer {
		until = q.Until
		return query.Answer{Outcome: query.Answered, File: []byte("<html>")}
	}

	q := f.newQueryWithHolderCode(query.OpCopy)
	q.Until = f.now + 365*trusttest.Day
	f.assertAnswer(q, "bad-copy")
	if until != f.now+defaultCopyDays*trusttest.Day {
		t.Errorf("the store was asked for a copy until %s, want the code's 30 days", until)
	}

	f.cfg.LocalProvince = shanghai
	if a := NewSender(f.cfg, nil, f.store).Ask(t.Context(), q); a.Reason != "bad-copy" || a.File != nil {
		t.Errorf("Ask() = %+v, want bad-copy", a)
	}
}

func (f *fixture) makePoliceOverdue() {
	f.view.Provinces[guangdong].List.HeartbeatIntervals = []list.HeartbeatInterval{{
		Authority: f.police.Code,
		Interval:  60,
	}}
}

// An identifier with a region code does not name its authority, so any issuer of the type may be
// the one.
func TestOverduePossibleIssuer(t *testing.T) {
	f := newFixture(t)
	f.licenceID = trusttest.Must(identifier.NewLicence(cardType, "440100", "1", 1)).Text()
	f.assertAnswer(f.newQuery(query.OpStatus), "answered active")
	f.makePoliceOverdue()
	f.assertAnswer(f.newQuery(query.OpStatus), "answered unknown")
}

// The national list may refuse an authority's anchors. Its heartbeat interval stays in the trust
// list, and so does its overdue heartbeat.
func TestOverdueRefusedAuthority(t *testing.T) {
	f := newFixture(t)
	p := f.view.Provinces[guangdong]
	f.view = registry.NewView(registry.View{
		LocalProvince: guangdong,
		National:      f.view.National,
		Provinces: map[trust.Province]*registry.Province{
			guangdong: {
				Code:  guangdong,
				Entry: p.Entry,
				List:  list.Evaluate(p.List.LoadAll().Document, p.Entry, nil).ToIndexed(),
				Head:  p.Head,
			},
		},
	})
	if f.view.Provinces[guangdong].HasAuthority(f.police.Code) {
		t.Fatal("the anchor is accepted without a root, want it refused")
	}

	f.makePoliceOverdue()
	f.assertAnswer(f.newQuery(query.OpStatus), "answered unknown")
}

// A node that may have missed a revocation gives no status and no field. Old clients take fields
// for a licence in force.
func TestIncompleteOrOldLogVouchesForNothing(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*fixture)
		status, info query.Outcome
	}{
		"restarted": {func(f *fixture) { f.view.IsCatchingUp = true }, query.TryLater, query.TryLater},
		"recovering": {
			func(f *fixture) { f.view.Recovery = &registry.Recovery{StartedAt: f.now} },
			query.TryLater,
			query.TryLater,
		},
		"stale":   {func(f *fixture) { f.now += 400 }, query.Answered, errStatusUnclear.outcome},
		"overdue": {(*fixture).makePoliceOverdue, query.Answered, errStatusUnclear.outcome},
	} {
		f := newFixture(t)
		c.change(f)
		status := f.home.Ask(t.Context(), f.newQuery(query.OpStatus))
		info := f.home.Ask(t.Context(), f.newQueryWithHolderCode(query.OpInfo))
		copyAnswer := f.home.Ask(t.Context(), f.newQueryWithHolderCode(query.OpCopy))
		if copyAnswer.Outcome != c.info || copyAnswer.Reason != info.Reason {
			t.Errorf("%s: copy = %s, want %s", name, summarize(copyAnswer), summarize(info))
		}

		if status.Outcome != c.status {
			t.Errorf("%s: status.Outcome = %v, want %v", name, status.Outcome, c.status)
		}

		if status.Status == active {
			t.Errorf("%s: the status is active, want any other", name)
		}

		if info.Outcome != c.info {
			t.Errorf("%s: info.Outcome = %v, want %v", name, info.Outcome, c.info)
		}

		if len(info.Fields) > 0 {
			t.Errorf("%s: info.Fields = %+v, want none", name, info.Fields)
		}
	}
}
