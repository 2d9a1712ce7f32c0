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

func TestWorkingDays(t *testing.T) {
	c := workCalendar{Holidays: []string{"2026-01-01", "2026-01-02"}, Workdays: []string{"2026-01-04"}}
	for _, row := range []struct {
		start  string
		states []api.ObjectionState
		want   string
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

		if got := c.deadline(steps).String(); got != row.want+"T15:59:59Z" {
			t.Errorf("deadline(%v from %s) = %s, want the end of %s", row.states, row.start, got, row.want)
		}
	}
}

func TestSeveralObjectionsShareOneFlag(t *testing.T) {
	w := newWorld(t)
	first := w.file()
	second := trusttest.Must(w.home.File(t.Context(), Caller{Filer: HolderPlatformFiler}, "", w.claim))
	third := w.file()
	w.want(w.decide(first, uphold), state.Conflict)
	w.want(w.decide(third, api.Decision{State: api.ObjectionRefused}), trust.Malformed)
	w.want(w.decide(third, api.Decision{State: api.ObjectionRefused, Note: "重复"}), "")
	w.want(w.decide(third, accept), state.Conflict)
	w.wantLog("")
	w.want(errors.Join(w.decide(first, accept), w.decide(first, accept), w.decide(second, accept)), "")
	w.wantLog("disputed;")
	w.want(w.decide(first, uphold), "")
	w.wantLog("disputed;")
	w.want(w.decide(second, api.Decision{State: api.ObjectionCorrected, Successor: w.version(2)}), state.Conflict)
	w.want(
		w.decide(second, api.Decision{State: api.ObjectionCorrected, Successor: w.version(1), Supersede: true}),
		trust.Malformed,
	)
	w.want(w.decide(second, api.Decision{State: api.ObjectionCorrected, Successor: w.version(2), Supersede: true}), "")
	w.wantLog("disputed;superseded;settled;")

	late := w.file()
	w.want(w.decide(late, accept), "")
	w.want(
		w.decide(late, api.Decision{State: api.ObjectionCorrected, Successor: w.version(3), Supersede: true}),
		state.Conflict,
	)
	w.want(w.decide(late, api.Decision{State: api.ObjectionCorrected, Successor: w.version(2)}), "")
	w.want(w.away.syncAllWithHomes(t.Context()), "")
	for _, p := range []*province{w.home, w.away} {
		for _, text := range []string{
			hall.Filer,
			w.claim.Identifier,
			w.claim.Item,
			w.claim.Ground,
			uphold.Note,
			w.version(2),
		} {
			if found := bytes.Contains(p.commands, []byte(text)); found != (text == hall.Filer) {
				t.Errorf("%s in the Raft log of %s: %t", text, p.cfg.LocalProvince, found)
			}
		}
	}
}

func TestCorrectionFollowsTheVersions(t *testing.T) {
	w := newWorld(t)
	w.claim.Identifier = w.version(2)
	later := w.file()
	w.want(w.decide(later, accept), "")
	w.want(w.decide(later, api.Decision{State: api.ObjectionCorrected, Successor: w.version(3), Supersede: true}), "")
	w.wantLog("superseded;superseded;")

	w.claim.Identifier = w.version(1) // superseded without a successor
	first := w.file()
	w.want(w.decide(first, accept), "")
	w.want(w.decide(first, api.Decision{State: api.ObjectionCorrected, Successor: w.version(3)}), "")
}

func TestFlagSurvivesFailures(t *testing.T) {
	for _, row := range []struct {
		written, decided bool
		err              error
		want             string
	}{
		{false, false, state.ErrUnknownOutcome, "disputed;"},
		{true, false, state.ErrUnknownOutcome, "disputed;"},
		{true, true, state.ErrUnknownOutcome, "disputed;settled;"},
		{true, true, nil, "disputed;settled;"},
	} {
		w := newWorld(t)
		o := w.file()
		w.want(w.decide(o, accept), "")
		w.home.onAppend = func(write func()) error {
			if row.decided {
				w.want(w.decide(o, uphold), "")
			}

			if row.written {
				write()
			}

			return row.err
		}

		if w.home.runMaintenance(t.Context()) == nil || !w.home.all(w.police)[0].FlagPending {
			t.Errorf("%+v: want an error and a pending flag", row)
		}

		w.home.restart(w.home.cfg.StorageKeys...)
		w.wantLog(row.want)
		if w.home.all(w.police)[0].FlagPending {
			t.Errorf("%+v: the flag is still pending", row)
		}
	}
}

func TestDelivery(t *testing.T) {
	answer := func(body string) *query.Answer { return &query.Answer{Outcome: query.Answered, Body: []byte(body)} }
	for name, row := range map[string]struct {
		stored      query.Outcome
		forged      *query.Answer
		first, then api.ObjectionState
		atHome      int
	}{
		"no such credential": {query.NotFound, nil, api.ObjectionRefused, api.ObjectionRefused, 0},
		"no store":           {query.NotProvided, nil, api.ObjectionFiled, api.ObjectionFiled, 1},
		"store down":         {query.TryLater, nil, api.ObjectionSending, api.ObjectionFiled, 1},
		"too many guesses":   {query.Limited, nil, api.ObjectionSending, api.ObjectionFiled, 1},
		"answer lost": {
			query.Answered,
			&query.Answer{Outcome: query.TryLater},
			api.ObjectionSending,
			api.ObjectionFiled,
			1,
		},
		"no steps": {query.Answered, answer(`{"steps":[]}`), api.ObjectionSending, api.ObjectionFiled, 1},
		"skipped step": {
			query.Answered,
			answer(`{"steps":[{"state":"checking","time":"2027-01-01T00:00:00Z"}],"due":"2027-01-02T00:00:00Z"}`),
			api.ObjectionSending,
			api.ObjectionFiled,
			1,
		},
	} {
		w := newWorld(t)
		w.stored = row.stored
		w.forged = row.forged
		first := w.file()
		w.stored = query.Answered
		w.forged = nil
		w.want(w.away.syncAllWithHomes(t.Context()), "")
		then := w.away.all(hall)[0]
		n := len(w.home.all(w.police))
		if first.State != row.first || then.State != row.then || n != row.atHome {
			t.Errorf("%s: %s, then %s, %d at home; want %+v", name, first.State, then.State, n, row)
		}
	}
}

func TestOnlyFilerAndIssuerHaveAccess(t *testing.T) {
	w := newWorld(t)
	o := w.file()
	for p, callers := range map[*province][]Caller{
		w.home: {hall, {Filer: HolderPlatformFiler}, {Filer: w.police.Filer}, {"A", "A"}},
		w.away: {w.police, {Filer: HolderPlatformFiler}},
	} {
		for _, who := range callers {
			_, reading := p.Find(t.Context(), who, o.ID)
			_, deciding := p.Decide(t.Context(), who, o.ID, accept)
			if !errors.Is(reading, ErrNotFound) || !errors.Is(deciding, ErrNotFound) || len(p.all(who)) > 0 {
				t.Errorf("%v at %s: %v, %v, want nothing found", who, p.cfg.LocalProvince, reading, deciding)
			}
		}
	}
}

func TestQuotasDeadlinesAndExpiry(t *testing.T) {
	w := newWorld(t)
	w.away.cfg.Settings().Quota = 2
	file := func(filer, key, ground string) error {
		_, err := w.away.File(t.Context(), Caller{Filer: filer}, key, api.Complaint{
			Identifier: w.claim.Identifier,
			Item:       "x",
			Ground:     ground,
		})
		return err
	}

	w.want(file("A", "1", strings.Repeat("误", 501)), trust.Malformed)
	w.want(errors.Join(file("A", "1", "x"), file("A", "1", "x")), "")
	w.want(file("A", "1", "y"), trust.KeyReused)
	w.want(file("A", "2", "x"), state.QuotaUsed)
	w.want(file("B", "1", "x"), "")
	w.want(file("C", "1", "x"), state.QuotaUsed)
	o := w.home.all(w.police)[0]
	w.want(
		errors.Join(
			w.decide(o, api.Decision{State: api.ObjectionRefused, Note: "x"}),
			w.away.syncAllWithHomes(t.Context()),
		),
		"",
	)
	for _, w.now = range []trust.Time{o.Due, o.Due + 1, o.Due + 180*day} {
		for side, p := range map[string]*province{sideHome: w.home, sideFiling: w.away} {
			w.want(p.runMaintenance(t.Context()), "")
			if got := p.count(side, "overdue"); (got == 1) != (w.now > o.Due) {
				t.Errorf("%s: %v overdue at %s, due %s", side, got, w.now, o.Due)
			}
		}
	}

	if left := w.home.all(w.police); len(left) != 1 || !left[0].Overdue {
		t.Errorf("after expiry: %+v, want only the open one", left)
	}

	w.want(file("C", "1", "x"), "")
}

func TestRefusedObjectionsLeaveTheQuotaFree(t *testing.T) {
	w := newWorld(t)
	w.away.cfg.Settings().Quota = 4
	w.stored = query.NotFound
	var last api.Objection
	for range 5 {
		w.now++
		last = w.file()
	}

	w.want(w.away.runMaintenance(t.Context()), "")
	if kept := w.away.all(hall); len(kept) != 2 || kept[0].ID != last.ID || kept[0].State != api.ObjectionRefused {
		t.Errorf("kept %+v, want the last two refusals", kept)
	}

	w.stored = query.NotAllowed // a filer without the right to a status learns nothing, and the authority checks
	for range 2 {
		if o := w.file(); o.State != api.ObjectionFiled {
			t.Errorf("the next objection is %s, want filed", o.State)
		}
	}

	_, err := w.away.File(t.Context(), hall, "", w.claim)
	w.want(err, state.QuotaUsed)
}

func TestPagesAndKeyRotation(t *testing.T) {
	w := newWorld(t)
	oldest := w.file()
	w.now++
	for range pageSize {
		w.file()
	}

	w.home.restart([32]byte{2})
	w.wantLog("")
	first := trusttest.Must(w.home.List(t.Context(), w.police, trust.Digest{}))
	w.home.restart([32]byte{1}, [32]byte{2})
	w.wantLog("")
	w.home.restart([32]byte{2})
	rest := trusttest.Must(w.home.List(t.Context(), w.police, first.Next))
	if first.Unreadable != pageSize || len(rest.Objections) != 1 || rest.Objections[0].ID != oldest.ID {
		t.Errorf("%d unreadable before the rotation, then %+v; want a full page, then the oldest",
			first.Unreadable, rest)
	}
}

func FuzzBodies(f *testing.F) {
	w := newWorld(f)
	f.Add(trusttest.Must(strictjson.Marshal(filing{Claim: w.claim})))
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

func TestMissingTrustListIsTemporary(t *testing.T) {
	w := newWorld(t)
	w.view.Provinces[guangdong].List = nil
	_, err := w.away.File(t.Context(), hall, "", w.claim)
	w.want(err, trust.NotReady)
}

// The backup has an accepted objection. Its closing is lost, but the settled flag has come back
// from another province.
func TestFlagsWaitForAnOfficerAfterARestore(t *testing.T) {
	w := newWorld(t)
	o := w.file()
	w.want(w.decide(o, accept), "")
	w.wantLog("disputed;")
	_, err := w.home.AppendEventsOnce(t.Context(), statuslog.DisputeAuthority, "", []statuslog.Event{
		statuslog.DisputeEvent(w.home.log[0].Subject, false),
	})
	w.want(err, "")
	w.now += 10
	w.view.LossReport = &registry.Loss{Finished: w.now}
	w.wantLog("disputed;settled;")

	w.want(w.decide(o, api.Decision{State: api.ObjectionChecking}), "")
	w.wantLog("disputed;settled;disputed;")
}
