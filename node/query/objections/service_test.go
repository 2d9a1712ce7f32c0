package objections

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Each state of an objection has a deadline in working days. The first state begins at start, and
// each additional state a day later.
func TestWorkingDays(t *testing.T) {
	c := workCalendar{Holidays: []string{"2026-01-01", "2026-01-02"}, Workdays: []string{"2026-01-04"}}
	for _, row := range []struct {
		start       string
		states      []api.ObjectionState
		wantLastDay string
	}{
		{"2025-12-29T15:59:59Z", []api.ObjectionState{api.ObjectionFiled}, "2025-12-31"},
		// Tuesday in Beijing; due on a working Sunday
		{"2025-12-29T16:00:00Z", []api.ObjectionState{api.ObjectionFiled}, "2026-01-04"},
		{"2026-01-10T02:00:00Z", []api.ObjectionState{api.ObjectionFiled}, "2026-01-13"},
		{"2026-01-05T02:00:00Z", []api.ObjectionState{api.ObjectionFiled, api.ObjectionAccepted}, "2026-01-13"},
		{
			"2026-01-05T02:00:00Z",
			[]api.ObjectionState{api.ObjectionFiled, api.ObjectionAccepted, api.ObjectionChecking},
			"2026-01-20",
		},
	} {
		var steps []api.ObjectionStep
		for i, s := range row.states {
			steps = append(steps, api.ObjectionStep{
				State: s,
				Time:  trusttest.Must(trust.ParseTime(row.start)) + trust.Time(i*day),
			})
		}

		if got := c.deadline(steps).String(); got != row.wantLastDay+"T15:59:59Z" {
			t.Errorf("deadline(%v from %s) = %s, want the end of %s", row.states, row.start, got, row.wantLastDay)
		}
	}
}

// A credential is marked as disputed when the first objection is accepted, and as settled when the
// last is closed. The Raft log never contains the text of an objection. All objections are about
// version 1 of one licence.
func TestSeveralObjectionsShareOneFlag(t *testing.T) {
	w := newWorld(t)
	first := w.fileObjection()
	second := trusttest.Must(w.home.File(t.Context(), Caller{Filer: HolderPlatformFiler}, "", w.complaint))
	third := w.fileObjection()
	w.assertRefusal(w.decide(first, uphold), state.Conflict)                                     // not accepted yet
	w.assertRefusal(w.decide(third, api.Decision{State: api.ObjectionRefused}), trust.Malformed) // no note
	w.assertNoError(w.decide(third, api.Decision{State: api.ObjectionRefused, Note: "重复"}))
	w.assertRefusal(w.decide(third, accept), state.Conflict) // already closed
	w.maintainAndAssertStatusLog()                           // empty
	w.assertNoError(errors.Join(w.decide(first, accept), w.decide(first, accept), w.decide(second, accept)))
	w.maintainAndAssertStatusLog("disputed")
	w.assertNoError(w.decide(first, uphold))
	w.maintainAndAssertStatusLog("disputed")

	// A correction must supersede a licence that is in force, and not by itself.
	w.assertRefusal(w.decide(second, correctTo(w.licenceVersion(2))), state.Conflict)
	w.assertRefusal(w.decide(second, correctAndSupersede(w.licenceVersion(1))), trust.Malformed)
	w.assertNoError(w.decide(second, correctAndSupersede(w.licenceVersion(2))))
	w.maintainAndAssertStatusLog("disputed", "superseded", "settled")

	// Once the licence is superseded, a correction cannot name a different successor.
	late := w.fileObjection()
	w.assertNoError(w.decide(late, accept))
	w.assertRefusal(w.decide(late, correctAndSupersede(w.licenceVersion(3))), state.Conflict)
	w.assertNoError(w.decide(late, correctTo(w.licenceVersion(2))))
	w.assertNoError(w.filing.syncAllWithHomes(t.Context()))
	for _, p := range []*province{w.home, w.filing} {
		for _, text := range []string{
			filingOffice.Filer,
			w.complaint.Identifier,
			w.complaint.Item,
			w.complaint.Ground,
			uphold.Note,
			w.licenceVersion(2),
		} {
			if found := bytes.Contains(p.raftLog, []byte(text)); found != (text == filingOffice.Filer) {
				t.Errorf("%s in the Raft log of %s: %t", text, p.cfg.LocalProvince, found)
			}
		}
	}
}

// Superseding version 2 of a licence also supersedes version 1, so an objection to version 1 can be
// closed with the same successor.
func TestCorrectionFollowsTheVersions(t *testing.T) {
	w := newWorld(t)
	w.complaint.Identifier = w.licenceVersion(2)
	later := w.fileObjection()
	w.assertNoError(w.decide(later, accept))
	w.assertNoError(w.decide(later, correctAndSupersede(w.licenceVersion(3))))
	w.maintainAndAssertStatusLog("superseded", "superseded")

	w.complaint.Identifier = w.licenceVersion(1) // superseded without a successor
	first := w.fileObjection()
	w.assertNoError(w.decide(first, accept))
	w.assertNoError(w.decide(first, correctTo(w.licenceVersion(3))))
}

// After an objection is accepted, maintenance writes the status "disputed" (the flag) to the log.
// That write has an unknown outcome, or the issuer closes the objection meanwhile, so maintenance
// fails and the flag stays pending. After a restart, the log has "disputed" exactly once, followed
// by "settled" if the objection was closed.
func TestFlagSurvivesFailures(t *testing.T) {
	for _, row := range []struct {
		writeTakesEffect, closedDuringWrite bool
		err                                 error
		wantLog                             []string
	}{
		{err: state.ErrUnknownOutcome, wantLog: []string{"disputed"}},
		{writeTakesEffect: true, err: state.ErrUnknownOutcome, wantLog: []string{"disputed"}},
		{
			writeTakesEffect:  true,
			closedDuringWrite: true,
			err:               state.ErrUnknownOutcome,
			wantLog:           []string{"disputed", "settled"},
		},
		{writeTakesEffect: true, closedDuringWrite: true, wantLog: []string{"disputed", "settled"}},
	} {
		w := newWorld(t)
		o := w.fileObjection()
		w.assertNoError(w.decide(o, accept))
		w.home.onAppend = func(write func()) error {
			if row.closedDuringWrite {
				w.assertNoError(w.decide(o, uphold))
			}

			if row.writeTakesEffect {
				write()
			}

			return row.err
		}

		if w.home.runMaintenance(t.Context()) == nil {
			t.Errorf("%+v: runMaintenance() = nil, want an error", row)
		}

		if !w.home.listObjections(w.issuer)[0].FlagPending {
			t.Errorf("%+v: FlagPending = false, want true", row)
		}

		w.home.restartWithKeys(w.home.cfg.StorageKeys...)
		w.maintainAndAssertStatusLog(row.wantLog...)
		if w.home.listObjections(w.issuer)[0].FlagPending {
			t.Errorf("%+v: the flag is still pending", row)
		}
	}
}

// An office files an objection, and its province sends it to the licence's home province. During
// the first attempt the home's licence store answers storeOutcome, and forgedAnswer, if set,
// replaces the home's response. A retry then runs without faults. The test checks the state that
// the filer sees each time, and how many objections the home has.
func TestDelivery(t *testing.T) {
	answerWithBody := func(body string) *query.Answer {
		return &query.Answer{Outcome: query.Answered, Body: []byte(body)}
	}
	for name, row := range map[string]struct {
		storeOutcome              query.Outcome
		forgedAnswer              *query.Answer
		wantFirst, wantAfterRetry api.ObjectionState
		wantCountAtHome           int
	}{
		"no such credential": {
			storeOutcome:    query.NotFound,
			wantFirst:       api.ObjectionRefused,
			wantAfterRetry:  api.ObjectionRefused,
			wantCountAtHome: 0,
		},
		"no store": {
			storeOutcome:    query.NotProvided,
			wantFirst:       api.ObjectionFiled,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
		"store down": {
			storeOutcome:    query.TryLater,
			wantFirst:       api.ObjectionSending,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
		"too many guesses": {
			storeOutcome:    query.Limited,
			wantFirst:       api.ObjectionSending,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
		"answer lost": {
			storeOutcome:    query.Answered,
			forgedAnswer:    &query.Answer{Outcome: query.TryLater},
			wantFirst:       api.ObjectionSending,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
		"no steps": {
			storeOutcome:    query.Answered,
			forgedAnswer:    answerWithBody(`{"steps":[]}`),
			wantFirst:       api.ObjectionSending,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
		"skipped step": {
			storeOutcome:    query.Answered,
			forgedAnswer:    answerWithBody(`{"steps":[{"state":"checking","time":"2027-01-01T00:00:00Z"}],"due":"2027-01-02T00:00:00Z"}`),
			wantFirst:       api.ObjectionSending,
			wantAfterRetry:  api.ObjectionFiled,
			wantCountAtHome: 1,
		},
	} {
		w := newWorld(t)
		w.storeOutcome = row.storeOutcome
		w.forgedAnswer = row.forgedAnswer
		first := w.fileObjection()
		w.storeOutcome = query.Answered
		w.forgedAnswer = nil
		w.assertNoError(w.filing.syncAllWithHomes(t.Context()))
		then := w.filing.listObjections(filingOffice)[0]
		n := len(w.home.listObjections(w.issuer))
		if first.State != row.wantFirst {
			t.Errorf("%s: first.State = %v, want %v", name, first.State, row.wantFirst)
		}

		if then.State != row.wantAfterRetry {
			t.Errorf("%s: then.State = %v, want %v", name, then.State, row.wantAfterRetry)
		}

		if n != row.wantCountAtHome {
			t.Errorf("%s: %d objections at home, want %d", name, n, row.wantCountAtHome)
		}
	}
}

// The filing office has access only in its own province, and the issuer only in the home province
// and in its role as issuer. Every caller below must find nothing.
func TestOnlyFilerAndIssuerHaveAccess(t *testing.T) {
	w := newWorld(t)
	o := w.fileObjection()
	for p, callers := range map[*province][]Caller{
		w.home:   {filingOffice, {Filer: HolderPlatformFiler}, {Filer: w.issuer.Filer}, {Filer: "A", Issuer: "A"}},
		w.filing: {w.issuer, {Filer: HolderPlatformFiler}},
	} {
		for _, who := range callers {
			_, findErr := p.Find(t.Context(), who, o.ID)
			_, decideErr := p.Decide(t.Context(), who, o.ID, accept)
			if !errors.Is(findErr, ErrNotFound) {
				t.Errorf("%v at %s: findErr = %v, want %v", who, p.cfg.LocalProvince, findErr, ErrNotFound)
			}

			if !errors.Is(decideErr, ErrNotFound) {
				t.Errorf("%v at %s: decideErr = %v, want %v", who, p.cfg.LocalProvince, decideErr, ErrNotFound)
			}

			if got := p.listObjections(who); len(got) > 0 {
				t.Errorf("%v at %s: List() = %+v, want none", who, p.cfg.LocalProvince, got)
			}
		}
	}
}

// The province may have two objections, and one filer only half of them. An open objection becomes
// overdue after its deadline, and a closed one is deleted after 180 days.
func TestQuotasDeadlinesAndExpiry(t *testing.T) {
	w := newWorld(t)
	w.filing.cfg.Settings().Quota = 2
	fileAs := func(filer, idempotencyKey, ground string) error {
		_, err := w.filing.File(t.Context(), Caller{Filer: filer}, idempotencyKey, api.Complaint{
			Identifier: w.complaint.Identifier,
			Item:       "x",
			Ground:     ground,
		})
		return err
	}

	w.assertRefusal(fileAs("A", "1", strings.Repeat("误", 501)), trust.Malformed) // the ground is too long
	w.assertNoError(errors.Join(fileAs("A", "1", "x"), fileAs("A", "1", "x")))
	w.assertRefusal(fileAs("A", "1", "y"), trust.KeyReused)
	w.assertRefusal(fileAs("A", "2", "x"), state.QuotaUsed)
	w.assertNoError(fileAs("B", "1", "x"))
	w.assertRefusal(fileAs("C", "1", "x"), state.QuotaUsed)
	o := w.home.listObjections(w.issuer)[0]
	w.assertNoError(w.decide(o, api.Decision{State: api.ObjectionRefused, Note: "x"}))
	w.assertNoError(w.filing.syncAllWithHomes(t.Context()))
	for _, w.now = range []trust.Time{o.Due, o.Due + 1, o.Due + 180*day} {
		for side, p := range map[string]*province{sideHome: w.home, sideFiling: w.filing} {
			w.assertNoError(p.runMaintenance(t.Context()))
			if got := p.objectionGauge(side, "overdue"); (got == 1) != (w.now > o.Due) {
				t.Errorf("%s: %v overdue at %s, due %s", side, got, w.now, o.Due)
			}
		}
	}

	if left := w.home.listObjections(w.issuer); len(left) != 1 || !left[0].Overdue {
		t.Errorf("after expiry: %+v, want only the open one", left)
	}

	w.assertNoError(fileAs("C", "1", "x"))
}

// One filer's share of a quota of four is two. Objections to an unknown licence are refused without
// using that share, and maintenance keeps only the newest two of them.
func TestRefusedObjectionsLeaveTheQuotaFree(t *testing.T) {
	w := newWorld(t)
	w.filing.cfg.Settings().Quota = 4
	w.storeOutcome = query.NotFound
	var last api.Objection
	for range 5 {
		w.now++
		last = w.fileObjection()
	}

	w.assertNoError(w.filing.runMaintenance(t.Context()))
	kept := w.filing.listObjections(filingOffice)
	if len(kept) != 2 {
		t.Fatalf("len(kept) = %d, want 2", len(kept))
	}

	if kept[0].ID != last.ID {
		t.Errorf("kept[0].ID = %v, want %v", kept[0].ID, last.ID)
	}

	if kept[0].State != api.ObjectionRefused {
		t.Errorf("kept[0].State = %v, want %v", kept[0].State, api.ObjectionRefused)
	}

	w.storeOutcome = query.NotAllowed // a filer without the right to a status learns nothing, and the authority checks
	for range 2 {
		if o := w.fileObjection(); o.State != api.ObjectionFiled {
			t.Errorf("the next objection is %s, want filed", o.State)
		}
	}

	_, err := w.filing.File(t.Context(), filingOffice, "", w.complaint)
	w.assertRefusal(err, state.QuotaUsed)
}

// TestPagesAndKeyRotation checks that objections are unreadable without their storage key, and that
// maintenance re-encrypts them with a new key.
func TestPagesAndKeyRotation(t *testing.T) {
	oldKey := [32]byte{1} // the key with which the provinces start
	newKey := [32]byte{2}

	w := newWorld(t)
	oldest := w.fileObjection()
	w.now++
	for range pageSize {
		w.fileObjection()
	}

	w.home.restartWithKeys(newKey)
	w.maintainAndAssertStatusLog() // empty
	first := trusttest.Must(w.home.List(t.Context(), w.issuer, trust.Digest{}))
	w.home.restartWithKeys(oldKey, newKey)
	w.maintainAndAssertStatusLog() // empty
	w.home.restartWithKeys(newKey)
	rest := trusttest.Must(w.home.List(t.Context(), w.issuer, first.Next))
	if first.Unreadable != pageSize {
		t.Errorf("first.Unreadable = %v, want %v", first.Unreadable, pageSize)
	}

	if len(rest.Objections) != 1 {
		t.Fatalf("len(rest.Objections) = %d, want 1", len(rest.Objections))
	}

	if rest.Objections[0].ID != oldest.ID {
		t.Errorf("rest.Objections[0].ID = %v, want %v", rest.Objections[0].ID, oldest.ID)
	}
}

func FuzzBodies(f *testing.F) {
	w := newWorld(f)
	f.Add(trusttest.Must(strictjson.Marshal(filing{Claim: w.complaint})))
	f.Add([]byte(`{"steps":[{"state":"filed","time":"2027-01-01T00:00:00Z"}],"due":"2027-01-02T00:00:00Z"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		p, ok := parseProgress(body)
		if ok && (len(p.Steps) > 4 || (workCalendar{}).deadline(p.Steps).IsZero() != p.Due.IsZero()) {
			t.Errorf("parseProgress accepts %+v", p)
		}

		a := w.home.Ask(t.Context(), query.Query{From: shanghai, Authority: HolderPlatformFiler, Body: body})
		if _, ok := parseProgress(a.Body); ok != (a.Outcome == query.Answered) {
			t.Errorf("Ask = %+v", a)
		}
	})
}

// The licence is from Guangdong. While that province's trust list is missing, filing an objection
// is refused as not ready.
func TestMissingTrustListIsTemporary(t *testing.T) {
	w := newWorld(t)
	w.view.Provinces[guangdong].List = nil
	_, err := w.filing.File(t.Context(), filingOffice, "", w.complaint)
	w.assertRefusal(err, trust.NotReady)
}

// After a restore, an objection is open again, although the status log says that the dispute was
// settled. Maintenance does not mark the credential as disputed again until an officer makes a new
// decision on the objection.
func TestFlagsWaitForAnOfficerAfterARestore(t *testing.T) {
	const settled = false

	w := newWorld(t)
	o := w.fileObjection()
	w.assertNoError(w.decide(o, accept))
	w.maintainAndAssertStatusLog("disputed")
	_, err := w.home.AppendEventsOnce(t.Context(), statuslog.DisputeAuthority, "", []statuslog.Event{
		statuslog.DisputeEvent(w.home.statusLog[0].Subject, settled),
	})
	w.assertNoError(err)
	w.now += 10
	w.view.LossReport = &registry.Loss{Finished: w.now} // marks a restore
	w.maintainAndAssertStatusLog("disputed", "settled")

	w.assertNoError(w.decide(o, api.Decision{State: api.ObjectionChecking}))
	w.maintainAndAssertStatusLog("disputed", "settled", "disputed")
}
