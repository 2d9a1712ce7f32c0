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
		"another licence":   {func(f *fixture, q *query.Query) { q.Identifier = f.other }, "code-wrong"},
		"another operation": {func(_ *fixture, q *query.Query) { q.Operation = query.OpCopy }, "code-wrong"},
		"extended":          {func(_ *fixture, q *query.Query) { q.HolderCode = "Z" + q.HolderCode[1:] }, "code-wrong"},
		"600 s old": {func(f *fixture, _ *query.Query) {
			f.now += 600
			f.loggedCredential = statuslog.StatusSuspended
		}, "answered suspended"},
		"601 s old": {func(f *fixture, _ *query.Query) { f.now += 601 }, "code-expired"},
		"no leader": {func(f *fixture, _ *query.Query) { f.raftErr = state.ErrNoLeader }, "unavailable"},
		"no record": {func(f *fixture, _ *query.Query) { f.recordsErr = wire.ErrBusy }, "unavailable"},
		"from before a restore": {func(f *fixture, _ *query.Query) {
			// the Raft state does not know, and a query that spends no code never asks it
			f.view.LossReport = &registry.Loss{Finished: f.now}
		}, "code-used"},
		"twice, respelt": {func(f *fixture, q *query.Query) {
			f.want(*q, "answered active")
			f.restart()
			q.HolderCode = " " + strings.ToLower(q.HolderCode)
		}, "code-used"},
		"twice at once": {func(f *fixture, q *query.Query) {
			f.store = func(asked query.Query) query.Answer {
				f.store = f.honest
				f.want(*q, "answered active")
				return f.honest(asked)
			}
		}, "code-used"},
		"twice, with a slow clock after the sweep": {func(f *fixture, q *query.Query) {
			code := trusttest.Must(f.home.verifyHolderCode(q, query.OpInfo))
			f.want(*q, "answered active")
			f.now += 700
			f.view.Provinces[guangdong].Head.Issued = f.now // stale data would answer nothing and spend no code
			f.home.Ask(f.Context(), f.withCode(query.OpInfo))
			if trusttest.Must(f.cfg.loadTTLValue(code.spentKey)) != nil {
				f.Error("the expired note remains")
			}

			f.now -= 700
		}, "code-used"},
		"after the store failed": {func(f *fixture, q *query.Query) {
			f.store = func(query.Query) query.Answer { return query.Answer{Outcome: query.TryLater} }
			f.want(*q, "try-later")
			f.store = f.honest
		}, "answered active"},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFixture(t)
			q := f.withCode(query.OpInfo)
			c.change(f, &q)
			f.want(q, c.want)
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
	f.restart()
	q := f.query(query.OpInfo)
	f.want(q, "code-needed")
	f.want(f.query(query.OpSearch), "right-needed")

	f.cfg.Settings().Rights = []config.QueryPermission{{
		Province:   "310000",
		Authority:  string(hall),
		Operations: []string{"info", "search"},
	}}
	f.restart()
	q.Wanted = []string{fieldHolderName}
	if a := f.want(q, "answered active"); len(a.Fields) != 1 || a.Fields[fieldHolderName] != name {
		t.Errorf("Fields = %v, want only the name", a.Fields)
	}

	f.want(f.query(query.OpSearch), "answered")
	for i, want := range []RecordedQuery{
		{q.ID, "info", "not-allowed", legalBasisNone},
		{q.ID, "info", "answered", legalBasisLaw},
	} {
		if got, _ := RecordedQueryOf(&f.uses[i]); got != want || f.uses[i].Subject != f.key.Subject(f.id) {
			t.Errorf("record %d = %+v, want %+v", i, f.uses[i], want)
		}
	}
}

func TestStoreAnswersAreChecked(t *testing.T) {
	f := newFixture(t)
	f.cfg.Settings().MissesPerPerson = 100
	f.restart()
	only := func(o query.Outcome) func(*query.Answer) {
		return func(a *query.Answer) { *a = query.Answer{Outcome: o} }
	}

	unchanged := func(*query.Answer) {}
	for _, c := range []struct {
		op               query.Operation
		loggedCredential statuslog.Status
		change           func(*query.Answer)
		want             string
	}{
		{query.OpStatus, 0, unchanged, "answered active"},
		{query.OpStatus, 0, only(query.NotFound), "not-found"},
		{query.OpStatus, 0, only(query.Answered), "answered unknown"},
		{query.OpStatus, statuslog.StatusRevoked, only(query.TryLater), "answered revoked"},
		{query.OpStatus, statuslog.StatusValid, func(a *query.Answer) { a.Status = revoked }, "answered unknown"},
		{query.OpCompare, statuslog.StatusSuspended, unchanged, "same suspended"},
		{query.OpCompare, statuslog.StatusRevoked, only(query.NotFound), "cannot-tell revoked"},
		{query.OpCompare, 0, only(query.Answered), "bad-store-answer"},
		{query.OpInfo, statuslog.StatusRevoked, unchanged, "answered revoked"},
		{query.OpInfo, 0, func(a *query.Answer) { a.Fields[fieldIdentifier] = f.other }, "bad-store-answer"},
		{query.OpInfo, 0, only(query.Answered), "bad-store-answer"},
		{query.OpInfo, 0, only(""), "bad-store-answer"},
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
		{query.OpIdentity, 0, only(query.NotFound), "not-found"},
		{query.OpIdentity, 0, only(query.TryLater), "try-later"},
	} {
		f.loggedCredential = c.loggedCredential
		f.store = func(q query.Query) query.Answer {
			a := f.honest(q)
			c.change(&a)
			return a
		}

		q := f.query(c.op)
		if isHolderCodeOperation(c.op) {
			q = f.withCode(c.op)
		}

		f.want(q, c.want)
	}

	// the head is stale
	f.store = f.honest
	f.now += trusttest.Day
	f.want(f.query(query.OpStatus), "answered unknown")
}

func TestTenThousandGuesses(t *testing.T) {
	f := newFixture(t)
	f.allowSearch()
	var answered atomic.Int64
	var group sync.WaitGroup
	guess := func(requester int) {
		q := f.query([]query.Operation{query.OpIdentity, query.OpCompare}[requester%2])
		q.Authority = identifier.USCC(trusttest.AuthorityCode(shanghai, requester))
		q.Holder.Name = name + strings.Repeat(" ", requester)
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

	f.restart()
	disguised := f.query(query.OpCompare)
	disguised.Fields = map[string]string{fieldHolderName: "示例乙", "CZZT": name}
	f.want(disguised, "two-values")
	q := f.query(query.OpIdentity)
	f.want(q, "too-many-guesses")
	q.From = "330000"
	for range 2 * defaultMissesPerPerson {
		f.want(q, "same")
	}

	f.now += guessWindowSeconds
	if a := f.home.Ask(t.Context(), f.query(query.OpCompare)); a.Match != query.Same {
		t.Errorf("Ask() in the next hour = %s, want same", summary(a))
	}
}

func TestMissesOfOneRequester(t *testing.T) {
	for raftErr, want := range map[error][2]string{
		nil:               {"not-found", "too-many-guesses"},
		state.ErrNoLeader: {"unavailable", "unavailable"},
	} {
		f := newFixture(t)
		f.cfg.Settings().MissesPerRequester = 3
		f.raftErr = raftErr
		f.restart()
		q := f.query(query.OpIdentity)
		for _, guess := range []string{"1", "2", "3"} {
			q.Holder = query.Holder{Name: guess, Number: guess}
			f.want(q, want[0])
		}

		f.want(f.query(query.OpIdentity), want[1])
	}
}

func TestConsent(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	q := f.query(query.OpConsent)
	send := func(r query.ConsentRequest, want string) (s query.ConsentState) {
		t.Helper()
		q.Body = trusttest.Must(strictjson.Marshal(r))
		err := strictjson.Unmarshal(f.want(q, "answered").Body, &s)
		if err != nil || s.State != want || (len(s.Grants) > 0) != (want == query.ConsentGranted) {
			t.Fatalf("consent = %+v, %v, want %s", s, err, want)
		}

		return s
	}

	yes := query.ConsentRequest{ID: send(query.ConsentRequest{}, query.ConsentPending).ID}
	no := query.ConsentRequest{ID: send(query.ConsentRequest{}, query.ConsentPending).ID}
	send(yes, query.ConsentPending)
	for after, want := range map[string]int{"": 2, min(yes.ID, no.ID): 1} {
		if all, err := f.home.PendingConsents(ctx, after); len(all) != want || all[0].Purpose != purpose {
			t.Errorf("PendingConsents(%q) = %v, %v, want %d", after, all, err, want)
		}
	}

	for i, c := range []struct {
		id string
		d  api.ConsentDecision
		ok bool
	}{
		{yes.ID, api.ConsentDecision{Granted: true, CopyDays: maxCopyDays + 1}, false},
		{yes.ID, api.ConsentDecision{Granted: true, CopyDays: 91}, false},
		{yes.ID, api.ConsentDecision{Granted: true}, true},
		{yes.ID, api.ConsentDecision{Granted: true}, true},
		{no.ID, api.ConsentDecision{}, true},
		{no.ID, api.ConsentDecision{Granted: true}, false},
		{"x", api.ConsentDecision{}, false},
	} {
		if err := f.home.DecideConsent(ctx, c.id, c.d); (err == nil) != c.ok {
			t.Errorf("decision %d = %v, want success %t", i, err, c.ok)
		}
	}

	if all, err := f.home.PendingConsents(ctx, ""); err != nil || len(all) > 0 {
		t.Errorf("PendingConsents() = %v, %v, want none", all, err)
	}

	send(no, query.ConsentRefused)
	for _, want := range []string{"answered active", "code-used"} {
		info := f.query(query.OpInfo)
		info.HolderCode = send(yes, query.ConsentGranted).Grants[0].HolderCode
		f.want(info, want)
	}

	q.From = "330000"
	f.want(q, "consent-unknown")
	f.now += holderCodeLifetime + 1
	send(yes, query.ConsentExpired)
	if bytes.Contains(f.commands, []byte(purpose)) || bytes.Contains(f.commands, []byte(f.id)) {
		t.Error("the commands contain the purpose or the identifier")
	}
}

func TestSenderFindsOneHome(t *testing.T) {
	f := newFixture(t)
	f.cfg.LocalProvince = shanghai
	requester := NewSender(f.cfg, answerFunc(func(query.Query) query.Answer {
		return query.Answer{Reason: "own"}
	}), f.home)

	unlisted := trusttest.Must(identifier.NewLicence(cardType, trusttest.AuthorityCode(guangdong, 99), "1", 1)).Text()
	for id, want := range map[string]string{
		f.id:     "same active",
		"":       "own",
		unlisted: "home-unknown",
		"1.2":    "bad-identifier",
	} {
		q := query.Query{Operation: query.OpCompare, Authority: hall, Fields: map[string]string{fieldIdentifier: id}}
		if got := summary(requester.Ask(t.Context(), q)); got != want {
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
		f.id = trusttest.Must(identifier.NewLicence(cardType, c.issuer, "1", 1)).Text()
		q := query.Query{Operation: query.OpStatus, Authority: hall, Identifier: f.id}
		if got := summary(NewSender(cfg, f.home, f.home).Ask(t.Context(), q)); got != c.want {
			t.Errorf("Ask(issuer %s) at %s = %s, want %s", c.issuer, c.own, got, c.want)
		}
	}
}

func FuzzCodeAndConsent(z *testing.F) {
	f := newFixture(z)
	z.Add(strings.Repeat("A", 32), []byte(`{"id":"`+strings.Repeat("f", 40)+`"}`))
	z.Add("A=======", []byte(`{"operation":"info"}`))
	z.Fuzz(func(t *testing.T, code string, body []byte) {
		for _, op := range []query.Operation{query.OpInfo, query.OpConsent} {
			q := f.query(op)
			q.HolderCode = code
			q.Body = body
			a := f.home.Ask(t.Context(), q)
			if a.Check() != nil || a.Fields != nil || bytes.Contains(a.Body, []byte("holderCode")) {
				t.Errorf("Ask(%s) = %+v, want no data", op, a)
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

	q := f.withCode(query.OpCopy)
	q.Until = f.now + 365*trusttest.Day
	f.want(q, "bad-copy")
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
	f.id = trusttest.Must(identifier.NewLicence(cardType, "440100", "1", 1)).Text()
	f.want(f.query(query.OpStatus), "answered active")
	f.makePoliceOverdue()
	f.want(f.query(query.OpStatus), "answered unknown")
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
	f.want(f.query(query.OpStatus), "answered unknown")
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
		status := f.home.Ask(t.Context(), f.query(query.OpStatus))
		info := f.home.Ask(t.Context(), f.withCode(query.OpInfo))
		sealed := f.home.Ask(t.Context(), f.withCode(query.OpCopy))
		if sealed.Outcome != c.info || sealed.Reason != info.Reason {
			t.Errorf("%s: copy = %s, want %s", name, summary(sealed), summary(info))
		}

		if status.Outcome != c.status || status.Status == active || info.Outcome != c.info || len(info.Fields) > 0 {
			t.Errorf("%s: status = %s, info = %s with %d fields, want %s and %s without a status or fields",
				name, summary(status), summary(info), len(info.Fields), c.status, c.info)
		}
	}
}
