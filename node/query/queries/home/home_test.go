package home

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
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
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
// which it was issued. The code is the holder's permission for an office in Shanghai to read an
// active licence. Each case changes the query or the node, and gives the reason for the refusal, or
// "answered" and the licence's status.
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
			f.assertAnswerAndNoLeak(*q, "answered active")
			f.restartHome()
			q.HolderCode = " " + strings.ToLower(q.HolderCode)
		}, "code-used"},
		"twice at once": {func(f *fixture, q *query.Query) {
			f.store = func(asked query.Query) query.Answer {
				f.store = f.answerHonestly
				f.assertAnswerAndNoLeak(*q, "answered active")
				return f.answerHonestly(asked)
			}
		}, "code-used"},
		"twice, with a slow clock after the sweep": {func(f *fixture, q *query.Query) {
			code := trusttest.Must(f.home.verifyHolderCode(q, query.OpInfo))
			f.assertAnswerAndNoLeak(*q, "answered active")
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
			f.assertAnswerAndNoLeak(*q, "try-later")
			f.store = f.answerHonestly
		}, "answered active"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			q := f.newQueryWithHolderCode(query.OpInfo)
			c.change(f, &q)
			f.assertAnswerAndNoLeak(q, c.want)
		})
	}
}

// An office in 310000 queries a licence of cardType. Each of the first four rights differs from the
// query in one respect, so none applies. The refusal and the later answer both leave a usage
// record.
func TestRightMustMatchProvinceOfficeOperationAndType(t *testing.T) {
	f := newFixture(t)
	info := []string{"info"}
	f.cfg.Settings().Rights = []config.QueryPermission{
		{Province: "330000", Authority: "*", Operations: info},
		{Province: "310000", Authority: f.police.Code, Operations: info},
		{Province: "310000", Authority: "*", Operations: []string{"copy"}},
		{Province: "310000", Authority: "*", Operations: info, Types: []string{"11990000000000001G002"}},
	}
	f.restartHome()
	q := f.newMatchingQuery(query.OpInfo)
	f.assertAnswerAndNoLeak(q, "code-needed")
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpSearch), "right-needed")

	f.cfg.Settings().Rights = []config.QueryPermission{{
		Province:   "310000",
		Authority:  string(requestingOffice),
		Operations: []string{"info", "search"},
	}}
	f.restartHome()
	q.Wanted = []string{dialect.FieldHolderName}
	a := f.assertAnswerAndNoLeak(q, "answered active")
	if len(a.Fields) != 1 || a.Fields[dialect.FieldHolderName] != holderName {
		t.Errorf("Fields = %v, want only the name", a.Fields)
	}

	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpSearch), "answered")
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
// answer, which may be incomplete or wrong. Unless a case changes its answer, the store reports an
// active licence that matches the query. want is the reason for a refusal, the result of a
// comparison, or the outcome, followed by the licence's status if the answer has one.
func TestStoreAnswersAreChecked(t *testing.T) {
	const notLogged statuslog.Status = 0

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
		{query.OpStatus, notLogged, unchanged, "answered active"},
		{query.OpStatus, notLogged, replaceWithOutcome(query.NotFound), "not-found"},
		{query.OpStatus, notLogged, replaceWithOutcome(query.Answered), "answered unknown"},
		{query.OpStatus, statuslog.StatusRevoked, replaceWithOutcome(query.TryLater), "answered revoked"},
		{query.OpStatus, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "answered unknown"},
		{query.OpCompare, statuslog.StatusSuspended, unchanged, "same suspended"},
		{query.OpCompare, statuslog.StatusRevoked, replaceWithOutcome(query.NotFound), "cannot-tell revoked"},
		{query.OpCompare, notLogged, replaceWithOutcome(query.Answered), "bad-store-answer"},
		{query.OpInfo, statuslog.StatusRevoked, unchanged, "answered revoked"},
		{query.OpInfo, notLogged, func(a *query.Answer) {
			a.Fields[dialect.FieldIdentifier] = f.otherLicenceID
		}, "bad-store-answer"},
		{query.OpInfo, notLogged, replaceWithOutcome(query.Answered), "bad-store-answer"},
		{query.OpInfo, notLogged, replaceWithOutcome(""), "bad-store-answer"},
		{query.OpInfo, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "status-unclear"},
		{query.OpInfo, statuslog.StatusTransferred, unchanged, "status-unclear"},
		{query.OpInfo, statuslog.StatusTransferred, func(a *query.Answer) { a.Status = revoked }, "answered revoked"},
		{query.OpIdentity, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "cannot-tell"},
		{query.OpIdentity, notLogged, func(a *query.Answer) {
			a.Found = nil
			a.Status = revoked
		}, "cannot-tell"},
		{
			query.OpIdentity,
			notLogged,
			func(a *query.Answer) { a.Fields[dialect.FieldHolderNumber] = "99**" },
			"cannot-tell",
		},
		{query.OpCopy, statuslog.StatusRevoked, unchanged, "not-in-force"},
		{query.OpCopy, statuslog.StatusTransferred, unchanged, "status-unclear"},
		{query.OpIdentity, notLogged, unchanged, "same"},
		{query.OpIdentity, notLogged, func(a *query.Answer) { a.Fields[dialect.FieldHolderName] = "示例乙" }, "different"},
		{
			query.OpIdentity,
			notLogged,
			func(a *query.Answer) { a.Fields[dialect.FieldHolderName] = "示**" },
			"cannot-tell",
		},
		{
			query.OpIdentity,
			notLogged,
			func(a *query.Answer) { a.Fields[dialect.FieldHolderNumber] = "1" },
			"bad-store-answer",
		},
		{query.OpIdentity, statuslog.StatusRevoked, unchanged, "cannot-tell"},
		{query.OpIdentity, notLogged, replaceWithOutcome(query.NotFound), "not-found"},
		{query.OpIdentity, notLogged, replaceWithOutcome(query.TryLater), "try-later"},
	} {
		f.loggedStatus = c.loggedStatus
		f.store = func(q query.Query) query.Answer {
			a := f.answerHonestly(q)
			c.change(&a)
			return a
		}

		q := f.newMatchingQuery(c.op)
		if isHolderCodeOperation(c.op) {
			q = f.newQueryWithHolderCode(c.op)
		}

		f.assertAnswerAndNoLeak(q, c.want)
	}

	// the head is stale
	f.store = f.answerHonestly
	f.now += trusttest.Day
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "answered unknown")
}

// Fifty offices in Shanghai each guess 200 identity numbers for one name. Together they get only
// twice one office's answers. Even a correct query from Shanghai is then refused, across a
// restart, until the next hour. Correct queries from a different province are answered.
func TestTenThousandGuesses(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	var answered atomic.Int64
	var group sync.WaitGroup
	guess := func(requester int) {
		q := f.newMatchingQuery([]query.Operation{query.OpIdentity, query.OpCompare}[requester%2])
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

	for requester := range 48 {
		group.Go(func() { guess(requester) })
	}

	group.Wait()

	// These guess alone, because concurrent guesses may all be refused as busy while the last ones are open.
	guess(48)
	guess(49)
	if answered.Load() != 2*defaultMissesPerPerson {
		t.Errorf("%d guesses were answered, want %d", answered.Load(), 2*defaultMissesPerPerson)
	}

	f.restartHome()
	disguised := f.newMatchingQuery(query.OpCompare)
	disguised.Fields = map[string]string{dialect.FieldHolderName: "示例乙", "CZZT": holderName}
	f.assertAnswerAndNoLeak(disguised, "two-values")
	q := f.newMatchingQuery(query.OpIdentity)
	f.assertAnswerAndNoLeak(q, "too-many-guesses")
	q.From = "330000"
	for range 2 * defaultMissesPerPerson {
		f.assertAnswerAndNoLeak(q, "same")
	}

	f.now += guessWindowSeconds
	if a := f.home.Ask(t.Context(), f.newMatchingQuery(query.OpCompare)); a.Match != query.Same {
		t.Errorf("Ask() in the next hour = %s, want same", summarize(a))
	}
}

// A requester is blocked after three wrong guesses. If misses cannot be counted through Raft, no
// guess is answered.
func TestMissesOfOneRequester(t *testing.T) {
	for raftErr, want := range map[error]struct{ wrongGuess, laterRightGuess string }{
		nil:               {"not-found", "too-many-guesses"},
		state.ErrNoLeader: {"unavailable", "unavailable"},
	} {
		f := newFixture(t)
		f.cfg.Settings().MissesPerRequester = 3
		f.raftErr = raftErr
		f.restartHome()
		q := f.newMatchingQuery(query.OpIdentity)
		for _, guess := range []string{"1", "2", "3"} {
			q.Holder = query.Holder{Name: guess, Number: guess}
			f.assertAnswerAndNoLeak(q, want.wrongGuess)
		}

		f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpIdentity), want.laterRightGuess)
	}
}

// TestConsent follows two requests for the holder's consent, of which one is granted and one
// refused.
func TestConsent(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	q := f.newMatchingQuery(query.OpConsent)
	assertConsentState := func(r query.ConsentRequest, want string) (s query.ConsentState) {
		t.Helper()
		q.Body = trusttest.Must(strictjson.Marshal(r))
		err := strictjson.Unmarshal(f.assertAnswerAndNoLeak(q, "answered").Body, &s)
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

	// A request without an ID asks for a new consent, and one with an ID polls it.
	toGrant := query.ConsentRequest{ID: assertConsentState(query.ConsentRequest{}, query.ConsentPending).ID}
	toRefuse := query.ConsentRequest{ID: assertConsentState(query.ConsentRequest{}, query.ConsentPending).ID}
	assertConsentState(toGrant, query.ConsentPending)
	for after, want := range map[string]int{"": 2, min(toGrant.ID, toRefuse.ID): 1} {
		if all, err := f.home.PendingConsents(ctx, after); len(all) != want || all[0].Purpose != purpose {
			t.Errorf("PendingConsents(%q) = %v, %v, want %d", after, all, err, want)
		}
	}

	for i, c := range []struct {
		id       string
		decision api.ConsentDecision
		wantOK   bool
	}{
		{id: toGrant.ID, decision: api.ConsentDecision{Granted: true, CopyDays: maxCopyDays + 1}, wantOK: false},
		{id: toGrant.ID, decision: api.ConsentDecision{Granted: true, CopyDays: 91}, wantOK: false},
		{id: toGrant.ID, decision: api.ConsentDecision{Granted: true}, wantOK: true},
		{id: toGrant.ID, decision: api.ConsentDecision{Granted: true}, wantOK: true},
		{id: toRefuse.ID, decision: api.ConsentDecision{}, wantOK: true},
		{id: toRefuse.ID, decision: api.ConsentDecision{Granted: true}, wantOK: false},
		{id: "x", decision: api.ConsentDecision{}, wantOK: false},
	} {
		if err := f.home.DecideConsent(ctx, c.id, c.decision); (err == nil) != c.wantOK {
			t.Errorf("decision %d = %v, want success %t", i, err, c.wantOK)
		}
	}

	if all, err := f.home.PendingConsents(ctx, ""); err != nil || len(all) > 0 {
		t.Errorf("PendingConsents() = %v, %v, want none", all, err)
	}

	assertConsentState(toRefuse, query.ConsentRefused)
	for _, want := range []string{"answered active", "code-used"} {
		info := f.newMatchingQuery(query.OpInfo)
		info.HolderCode = assertConsentState(toGrant, query.ConsentGranted).Grants[0].HolderCode
		f.assertAnswerAndNoLeak(info, want)
	}

	// A different province cannot poll the request.
	q.From = "330000"
	f.assertAnswerAndNoLeak(q, "consent-unknown")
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
// identifier. The local province answers "own", and f.home has the active licence f.licenceID.
func TestSenderFindsOneHome(t *testing.T) {
	f := newFixture(t)
	f.cfg.LocalProvince = shanghai
	requester := newSender(f.cfg, answerFunc(func(query.Query) query.Answer {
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
			Fields:    map[string]string{dialect.FieldIdentifier: id},
		}
		if got := summarize(requester.Ask(t.Context(), q)); got != want {
			t.Errorf("Ask(%q) = %s, want %s", id, got, want)
		}
	}
}

// Existing clients send an identifier and no province. If no trust list has the issuer, a region
// code leads to its province, and an office's code works only in the office's own province.
// Guangdong (44) is the only member.
func TestUnlistedIssuerHasADestination(t *testing.T) {
	f := newFixture(t)
	office := trusttest.AuthorityCode(guangdong, 99)
	for _, c := range []struct {
		localProvince trust.Province
		issuer, want  string
	}{
		{shanghai, "440100", "answered active"},
		{guangdong, "440100", "answered active"},
		{guangdong, office, "answered active"},
		{shanghai, office, "home-unknown"},
		{guangdong, "330100", "home-unknown"}, // not a member
		{guangdong, "GD01", "home-unknown"},
	} {
		cfg := f.cfg
		cfg.LocalProvince = c.localProvince
		f.licenceID = trusttest.Must(identifier.NewLicence(cardType, c.issuer, "1", 1)).Text()
		q := query.Query{Operation: query.OpStatus, Authority: requestingOffice, Identifier: f.licenceID}
		if got := summarize(newSender(cfg, f.home, f.home).Ask(t.Context(), q)); got != c.want {
			t.Errorf("Ask(issuer %s) at %s = %s, want %s", c.issuer, c.localProvince, got, c.want)
		}
	}
}

func FuzzCodeAndConsent(fuzz *testing.F) {
	f := newFixture(fuzz)
	fuzz.Add(strings.Repeat("A", 32), []byte(`{"id":"`+strings.Repeat("f", 40)+`"}`))
	fuzz.Add("A=======", []byte(`{"operation":"info"}`))
	fuzz.Fuzz(func(t *testing.T, code string, body []byte) {
		for _, op := range []query.Operation{query.OpInfo, query.OpConsent} {
			q := f.newMatchingQuery(op)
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

// Both nodes reject a file that is not a copy. The holder code, not the query, limits how long the
// copy is valid.
func TestBothNodesCheckACopy(t *testing.T) {
	f := newFixture(t)
	var until trust.Time
	f.store = func(q query.Query) query.Answer {
		until = q.Until
		return query.Answer{Outcome: query.Answered, File: []byte("<html>")}
	}

	q := f.newQueryWithHolderCode(query.OpCopy)
	q.Until = f.now + 365*trusttest.Day
	f.assertAnswerAndNoLeak(q, "bad-copy")
	if until != f.now+defaultCopyDays*trusttest.Day {
		t.Errorf("the store was asked for a copy until %s, want the code's 30 days", until)
	}

	f.cfg.LocalProvince = shanghai
	if a := newSender(f.cfg, noLocalHome, f.store).Ask(t.Context(), q); a.Reason != "bad-copy" || a.File != nil {
		t.Errorf("Ask() = %+v, want bad-copy", a)
	}
}

func (f *fixture) makeIssuerHeartbeatOverdue() {
	f.view.Provinces[guangdong].List.HeartbeatIntervals = []list.HeartbeatInterval{{
		Authority: f.police.Code,
		Interval:  60,
	}}
}

// The licence's identifier has a region code instead of an authority, so any issuer of its type may
// have issued it. Once such an issuer is late with its periodic heartbeat, revocations may be
// missing, and the status changes from active to unknown.
func TestOverduePossibleIssuer(t *testing.T) {
	f := newFixture(t)
	f.licenceID = trusttest.Must(identifier.NewLicence(cardType, "440100", "1", 1)).Text()
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "answered active")
	f.makeIssuerHeartbeatOverdue()
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "answered unknown")
}

// The issuer's certificate is refused because it leads to no national root, and the issuer is late
// with its periodic heartbeat. The missed heartbeat still makes the status of its licence unknown,
// although the store reports it as active.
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
				List:  list.Evaluate(p.List.LoadAll().Document, p.Entry, nil).ToIndexed(), // no roots
				Head:  p.Head,
			},
		},
	})
	if f.view.Provinces[guangdong].HasAuthority(f.police.Code) {
		t.Fatal("the anchor is accepted without a root, want it refused")
	}

	f.makeIssuerHeartbeatOverdue()
	f.assertAnswerAndNoLeak(f.newMatchingQuery(query.OpStatus), "answered unknown")
}

// The store reports an active licence, but the node may have missed a revocation. It must not
// answer active, and must refuse both the fields and a copy, because old clients take those as
// proof that a licence is in force.
func TestIncompleteOrOldLogVouchesForNothing(t *testing.T) {
	const secondsUntilStale = 400

	for name, c := range map[string]struct {
		change               func(*fixture)
		wantStatus, wantInfo query.Outcome
	}{
		"restarted": {
			change:     func(f *fixture) { f.view.IsCatchingUp = true },
			wantStatus: query.TryLater,
			wantInfo:   query.TryLater,
		},
		"recovering": {
			change:     func(f *fixture) { f.view.Recovery = &registry.Recovery{StartedAt: f.now} },
			wantStatus: query.TryLater,
			wantInfo:   query.TryLater,
		},
		"stale": {
			change:     func(f *fixture) { f.now += secondsUntilStale },
			wantStatus: query.Answered,
			wantInfo:   refusal.ErrStatusUnclear.Outcome,
		},
		"overdue": {
			change:     (*fixture).makeIssuerHeartbeatOverdue,
			wantStatus: query.Answered,
			wantInfo:   refusal.ErrStatusUnclear.Outcome,
		},
	} {
		f := newFixture(t)
		c.change(f)
		status := f.home.Ask(t.Context(), f.newMatchingQuery(query.OpStatus))
		info := f.home.Ask(t.Context(), f.newQueryWithHolderCode(query.OpInfo))
		copyAnswer := f.home.Ask(t.Context(), f.newQueryWithHolderCode(query.OpCopy))
		if copyAnswer.Outcome != c.wantInfo || copyAnswer.Reason != info.Reason {
			t.Errorf("%s: copy = %s, want %s", name, summarize(copyAnswer), summarize(info))
		}

		if status.Outcome != c.wantStatus {
			t.Errorf("%s: status.Outcome = %v, want %v", name, status.Outcome, c.wantStatus)
		}

		if status.Status == active {
			t.Errorf("%s: the status is active, want any other", name)
		}

		if info.Outcome != c.wantInfo {
			t.Errorf("%s: info.Outcome = %v, want %v", name, info.Outcome, c.wantInfo)
		}

		if len(info.Fields) > 0 {
			t.Errorf("%s: info.Fields = %+v, want none", name, info.Fields)
		}
	}
}
