package rules

import (
	"cmp"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// What the connector does about expiry dates and links that are void or corrected.

// These say whether an event that a test appends is void.
const (
	counting = false
	voided   = true
)

func TestVoidLinksAreSettled(t *testing.T) {
	var log memoryLog
	file := trust.Subject{1}
	licence := trust.Subject{2}
	other := trust.Subject{3}
	for i, link := range []*trust.Subject{&licence, &other} {
		log = append(log, statuslog.Entry{
			Ref:      statuslog.EventRef{Position: uint64(i)},
			Recorded: dayOne,
			Void:     i == 1,
			Event: statuslog.Event{
				Kind:      statuslog.KindAffirmation,
				Subject:   file,
				Status:    statuslog.StatusValid,
				Effective: dayOne,
				Licence:   link,
			},
		})
	}

	v := &View{Reader: log}

	r := Row{Key: placeholderKey, Subjects: []trust.Subject{file}, AffirmsFile: true, Status: statuslog.StatusValid}
	if e, problem := v.affirmationEvent(&r, dayOne+1); e != nil || problem != ProblemInDoubt {
		t.Errorf("affirmationEvent() without a licence = %+v, %d; want only ProblemInDoubt", e, problem)
	}

	r.LicenceSubjects = []trust.Subject{licence}
	e, _ := v.affirmationEvent(&r, dayOne+1)
	if e == nil {
		t.Fatal("affirmationEvent() = nil, want the link again")
	}

	if e.Licence == nil || *e.Licence != licence {
		t.Errorf("affirmationEvent().Licence = %v, want %s", e.Licence, licence)
	}
}

func TestVoidExpiriesAreSettled(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	end := dayOne + trusttest.Day
	now := dayOne + 100*trusttest.Day
	for name, test := range map[string]struct {
		source  string // of the void end
		row     Row
		want    statuslog.Status
		problem Problem
	}{
		"the table has the end": {connectorCodePrefix, Row{ExpiresAt: end}, statuslog.StatusExpired, 0},
		"the table has a renewal": {
			connectorCodePrefix,
			Row{ExpiresAt: now + 400*trusttest.Day},
			statuslog.StatusValid,
			0,
		},
		"the table says permanent": {connectorCodePrefix, Row{IsPermanent: true}, statuslog.StatusValid, 0},
		"the table has no date":    {connectorCodePrefix, Row{}, statuslog.StatusInDoubt, ProblemInDoubt},
		"a person's end": {
			"",
			Row{ExpiresAt: now + 400*trusttest.Day},
			statuslog.StatusInDoubt,
			ProblemInDoubt,
		},
		"and the row's is due": {"", Row{ExpiresAt: now + 3600}, statuslog.StatusInDoubt, ProblemInDoubt},
	} {
		t.Run(name, func(t *testing.T) {
			h := history{
				subject: placeholderKey.Subject(),
				entries: []statuslog.Entry{{
					Recorded: dayOne,
					Void:     true,
					Event: statuslog.Event{
						Kind:             statuslog.KindCredential,
						Subject:          placeholderKey.Subject(),
						Status:           statuslog.StatusValid,
						Effective:        dayOne,
						Expires:          end,
						SourceStatusCode: test.source,
					},
				}},
			}
			r := test.row
			r.Key = placeholderKey
			r.Status = statuslog.StatusValid
			var problem Problem
			for pass := range 2 {
				var e *statuslog.Event
				if e, problem = v.supplementaryEvent(&r, h, nil, 0, now); e != nil {
					h.entries = append(h.entries, statuslog.Entry{
						Ref:      statuslog.EventRef{Position: 1},
						Recorded: now,
						Event:    *e,
					})
				}

				if pass == 1 && e != nil {
					t.Errorf("the second pass sends %+v", e)
				}
			}

			if got := h.foldState().ApplyExpiry(now).Status; got != test.want || problem != test.problem {
				t.Errorf("%s with the problem %d, want %s with %d", got, problem, test.want, test.problem)
			}
		})
	}
}

// An unchanged table does not undo what a person stated, whether that counts or is void.
func TestVoidEventsOfPersonsStay(t *testing.T) {
	type E = statuslog.Entry
	file := trust.Subject{1}
	licence := trust.Subject{2}
	revoked := trust.Subject{3}
	newEntry := func(kind statuslog.Kind, subject trust.Subject, source string, end trust.Time, link *trust.Subject) E {
		return E{
			Void: source == "",
			Event: statuslog.Event{
				Kind:             kind,
				Subject:          subject,
				Status:           statuslog.StatusValid,
				Effective:        dayOne,
				Expires:          end,
				Licence:          link,
				SourceStatusCode: source,
			},
		}
	}

	newAffirmation := func(source string, end trust.Time, link *trust.Subject) E {
		return newEntry(statuslog.KindAffirmation, file, source, end, link)
	}

	revocation := E{
		Event: statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   revoked,
			Status:    statuslog.StatusRevoked,
			Effective: dayOne,
		},
	}
	for name, entries := range map[string][]E{
		"the only affirmation has an end": {newAffirmation("", dayOne+1, nil)},
		"an end with the row's link": {
			newAffirmation(connectorCodePrefix, 0, &licence),
			newAffirmation("", dayOne+1, &licence),
		},
		"a link to a revoked licence": {
			newAffirmation(connectorCodePrefix, 0, &licence),
			newAffirmation("", 0, &revoked),
		},
	} {
		t.Run(name, func(t *testing.T) {
			var log memoryLog
			for i, e := range append(entries, revocation) {
				e.Ref.Position = uint64(i)
				e.Recorded = dayOne
				log = append(log, e)
			}

			v := &View{Reader: log}

			r := Row{
				Key:             placeholderKey,
				Subjects:        []trust.Subject{file},
				LicenceSubjects: []trust.Subject{licence},
				AffirmsFile:     true,
				Status:          statuslog.StatusValid,
			}
			if e, problem := v.affirmationEvent(&r, dayOne+trusttest.Day); e != nil || problem != ProblemInDoubt {
				t.Errorf("affirmationEvent() = %+v, %d; want only ProblemInDoubt", e, problem)
			}
		})
	}
}

func TestALinkLeavesAPersonsVoidExpiry(t *testing.T) {
	file := trust.Subject{1}
	licence := trust.Subject{2}
	for name, effective := range map[string]trust.Time{
		"later":                onDay(21),
		"in the same second":   onDay(20),
		"in a gap":             onDay(10),
		"before all":           onDay(0),
		"at the earliest time": statuslog.MinEffectiveTime,
	} {
		t.Run(name, func(t *testing.T) {
			var log memoryLog
			var position uint64
			appendEvent := func(e statuslog.Event, void bool) {
				e.Kind = statuslog.KindAffirmation
				e.Subject = file
				e.Status = statuslog.StatusValid
				log = append(log, statuslog.Entry{
					Ref:      statuslog.EventRef{Position: position},
					Recorded: onDay(21),
					Void:     void,
					Event:    e,
				})
				position++
			}

			appendEvent(statuslog.Event{
				Effective:        onDay(1),
				Expires:          onDay(5),
				SourceStatusCode: connectorCodePrefix,
			}, counting)
			appendEvent(statuslog.Event{
				Effective:        onDay(20),
				Expires:          onDay(200),
				SourceStatusCode: connectorCodePrefix,
			}, counting)
			appendEvent(statuslog.Event{Effective: effective, Expires: onDay(100)}, voided)
			r := Row{
				Key:             placeholderKey,
				Subjects:        []trust.Subject{file},
				LicenceSubjects: []trust.Subject{licence},
				AffirmsFile:     true,
				Status:          statuslog.StatusValid,
				ExpiresAt:       onDay(400),
			}
			for pass := range 2 {
				v := &View{Reader: log}
				e, problem := v.affirmationEvent(&r, onDay(22))
				h := v.historyOf(statuslog.KindAffirmation, file)
				if problem != ProblemInDoubt || (e != nil) != (pass == 0) {
					t.Fatalf("pass %d: affirmationEvent() = %+v, %d; want one event, and always ProblemInDoubt",
						pass, e, problem)
				}

				for _, at := range []trust.Time{onDay(0) + 1, onDay(15)} {
					if statuslog.Fold(h.entries, at).ApplyExpiry(at).Status == statuslog.StatusValid {
						t.Errorf("pass %d: valid at %s, when no affirmation counted", pass, at)
					}
				}

				if e != nil {
					appendEvent(*e, counting)
					continue
				}

				got := h.foldState().ApplyExpiry(onDay(101))
				if got.Licence == nil || *got.Licence != licence {
					t.Errorf("Licence = %v, want %s", got.Licence, licence)
				}

				if got.Expires != onDay(200) {
					t.Errorf("Expires = %s, want %s, which counted before", got.Expires, onDay(200))
				}

				if got.Status != statuslog.StatusInDoubt {
					t.Errorf("Status = %s, want in-doubt", got.Status)
				}
			}
		})
	}
}

// A correction may take effect before the event that it reverses. That event must not count for the
// connector either.
func TestACorrectedEventDoesNotCount(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	var h history
	appendEvent := func(e statuslog.Event, void bool) {
		e.Kind = statuslog.KindCredential
		e.Subject = h.subject
		e.Status = statuslog.StatusValid
		h.entries = append(h.entries, statuslog.Entry{
			Ref:      statuslog.EventRef{Position: uint64(len(h.entries))},
			Recorded: onDay(21),
			Void:     void,
			Event:    e,
		})
	}

	for name, c := range map[string]struct {
		voidEnd               bool
		corrected, table, now trust.Time
	}{
		"the person's end stays":                     {false, 100, 400, 101},
		"the table's end follows a settled void one": {true, 300, 200, 201},
	} {
		t.Run(name, func(t *testing.T) {
			h = history{subject: placeholderKey.Subject()}
			appendEvent(statuslog.Event{
				Effective:        onDay(20),
				Expires:          onDay(400),
				SourceStatusCode: connectorCodePrefix,
			}, counting)
			if c.voidEnd {
				appendEvent(statuslog.Event{Effective: onDay(10), Expires: onDay(100)}, voided)
			}

			appendEvent(statuslog.Event{
				Effective: onDay(15),
				Expires:   onDay(c.corrected),
				Corrects:  &statuslog.EventRef{},
			}, counting)
			e, _ := v.supplementaryEvent(
				&Row{Key: placeholderKey, Status: statuslog.StatusValid, ExpiresAt: onDay(c.table)},
				h,
				nil,
				0,
				onDay(c.now),
			)
			if e != nil {
				appendEvent(*e, counting)
			}

			if got := h.foldState().ApplyExpiry(onDay(c.now)).Status; got != statuslog.StatusExpired {
				t.Errorf("status = %s, want expired", got)
			}
		})
	}

	h = history{subject: placeholderKey.Subject()}
	appendEvent(statuslog.Event{Effective: onDay(1), Licence: &trust.Subject{1}}, voided)
	appendEvent(statuslog.Event{Effective: onDay(2), Licence: &trust.Subject{2}}, counting)
	appendEvent(statuslog.Event{Effective: onDay(3), Corrects: &statuslog.EventRef{Position: 1}}, counting)
	if !h.hasVoidLink(func(trust.Subject) bool { return true }) {
		t.Error("hasVoidLink() = false, but the later link was corrected")
	}

	if h.foldState().VoidLinkEntry == nil {
		t.Error("VoidLinkEntry = nil, but the later link was corrected")
	}
}

func TestARenewalLeavesAPersonsVoidExpiry(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	h := history{subject: placeholderKey.Subject()}
	appendEvent := func(e statuslog.Event, void bool) {
		e.Kind = statuslog.KindCredential
		e.Subject = h.subject
		e.Status = statuslog.StatusValid
		h.entries = append(h.entries, statuslog.Entry{
			Ref:      statuslog.EventRef{Position: uint64(len(h.entries))},
			Recorded: dayOne,
			Void:     void,
			Event:    e,
		})
	}

	appendEvent(statuslog.Event{
		Effective:        onDay(0),
		Expires:          onDay(100),
		SourceStatusCode: connectorCodePrefix,
	}, counting)
	appendEvent(statuslog.Event{Effective: onDay(50), Expires: onDay(150)}, voided)
	r := Row{Key: placeholderKey, Status: statuslog.StatusValid, ExpiresAt: onDay(400)}
	for n, want := range []statuslog.Status{statuslog.StatusValid, statuslog.StatusInDoubt} {
		now := onDay(101 + 50*trust.Time(n))
		if e, _ := v.supplementaryEvent(&r, h, nil, 0, now); e != nil {
			appendEvent(*e, counting)
		}

		if got := h.foldState().ApplyExpiry(now).Status; got != want || len(h.entries) != 3 {
			t.Errorf("pass %d: %s after %d events, want %s after one renewal", n, got, len(h.entries), want)
		}
	}
}

// A correction that takes effect before an older end leaves that end in force.
func TestAnExpiryAfterABackdatedCorrection(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	for name, c := range map[string]struct {
		source                    string // of the end in force
		inForce, corrected, table trust.Time
		sends                     bool
		problem                   Problem
	}{
		"the renewal is not sent again": {
			connectorCodePrefix,
			onDay(100),
			onDay(100),
			onDay(400),
			false,
			ProblemByPerson,
		},
		"nor is the lack of an end":          {connectorCodePrefix, onDay(100), onDay(100), 0, false, ProblemBadTime},
		"the table agrees with the person":   {connectorCodePrefix, onDay(100), onDay(400), onDay(400), true, 0},
		"the table shortens the end":         {connectorCodePrefix, onDay(400), onDay(100), onDay(111), true, 0},
		"a person's earlier end still stays": {"", onDay(100), onDay(400), onDay(300), false, ProblemByPerson},
	} {
		t.Run(name, func(t *testing.T) {
			h := history{subject: placeholderKey.Subject()}
			for i, e := range []statuslog.Event{
				{Effective: onDay(90), Expires: c.inForce, SourceStatusCode: c.source},
				{Effective: onDay(105), Expires: statuslog.NoExpiry, SourceStatusCode: connectorCodePrefix},
				{Effective: onDay(1), Expires: c.corrected, Corrects: &statuslog.EventRef{Position: 1}},
			} {
				e.Kind = statuslog.KindCredential
				e.Subject = h.subject
				e.Status = statuslog.StatusValid
				h.entries = append(h.entries, statuslog.Entry{
					Ref:      statuslog.EventRef{Position: uint64(i)},
					Recorded: onDay(110),
					Event:    e,
				})
			}

			e, problem := v.supplementaryEvent(
				&Row{Key: placeholderKey, Status: statuslog.StatusValid, ExpiresAt: c.table},
				h,
				nil,
				0,
				onDay(111),
			)
			if (e != nil) != c.sends || problem != c.problem {
				t.Errorf("supplementaryEvent() = %+v, %s; want an event: %v, and %s", e, problem, c.sends, c.problem)
			}
		})
	}
}

// An authority may delete the row of an expired licence before the connector has written the end.
// Its codes need not state one.
func TestTheExpiryOfADeletedRow(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	end := onDay(5)
	now := onDay(9)
	for name, test := range map[string]struct {
		settled trust.Time // the end of the last row that the mass-change limit has cleared
		renewed trust.Time // when a person stated that the licence has no end; 0: never
		want    statuslog.Status
	}{
		"it has passed":             {end, 0, statuslog.StatusExpired},
		"a person's older word":     {end, onDay(2), statuslog.StatusExpired},
		"a person has renewed it":   {end, onDay(6), statuslog.StatusValid},
		"it was held":               {onDay(400), 0, statuslog.StatusOther},
		"it was held, and was none": {0, 0, statuslog.StatusOther},
	} {
		t.Run(name, func(t *testing.T) {
			h := history{subject: placeholderKey.Subject()}
			log := func(e statuslog.Event, at trust.Time) {
				h.entries = append(h.entries, statuslog.Entry{
					Ref:      statuslog.EventRef{Position: uint64(len(h.entries))},
					Recorded: at,
					Event:    e,
				})
			}

			if test.renewed != 0 {
				log(statuslog.Event{
					Kind:      statuslog.KindCredential,
					Subject:   h.subject,
					Status:    statuslog.StatusValid,
					Effective: test.renewed,
					Expires:   statuslog.NoExpiry,
				}, test.renewed)
			}

			last := Row{Key: placeholderKey, Status: statuslog.StatusValid, ExpiresAt: end}
			settled := last
			settled.ExpiresAt = test.settled
			r, _ := Row{Key: placeholderKey, IsMissing: true}.InheritFrom(&last, &settled, 1)
			e, problem := v.decideEvent(&r, h, now)
			supplement, _ := v.supplementaryEvent(&r, h, e, problem, now)
			if e = cmp.Or(e, supplement); e != nil {
				log(*e, now)
			}

			if got := h.foldState().ApplyExpiry(now).Status; got != test.want {
				t.Errorf("the licence is %s, want %s", got, test.want)
			}
		})
	}
}

// newHistoryOfExpiries returns a history of n valid events of the connector, all of which end on day 5.
func newHistoryOfExpiries(n int) history {
	h := history{subject: placeholderKey.Subject()}
	for i := range n {
		h.entries = append(h.entries, statuslog.Entry{
			Ref:      statuslog.EventRef{Position: uint64(i)},
			Recorded: onDay(1),
			Event: statuslog.Event{
				Kind:             statuslog.KindCredential,
				Subject:          h.subject,
				Status:           statuslog.StatusValid,
				SourceStatusCode: connectorCodePrefix,
				Effective:        dayOne + trust.Time(i),
				Expires:          onDay(5),
			},
		})
	}

	return h
}

func TestWhenAnExpiryIsWorthAnEvent(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	for name, c := range map[string]struct {
		logged   int
		end, now trust.Time
		sends    bool
	}{
		"a renewal":                       {statuslog.MaxHistory - 2, onDay(400), onDay(9), true},
		"a renewal in the last place":     {statuslog.MaxHistory - 1, onDay(400), onDay(9), false},
		"an expiry in the last place":     {statuslog.MaxHistory - 1, onDay(2), onDay(3), true},
		"an expiry in a full history":     {statuslog.MaxHistory, onDay(2), onDay(3), false},
		"another end, and both have come": {1, onDay(7), onDay(9), false},
	} {
		t.Run(name, func(t *testing.T) {
			r := Row{Key: placeholderKey, Status: statuslog.StatusValid, ExpiresAt: c.end}
			if e, _ := v.supplementaryEvent(&r, newHistoryOfExpiries(c.logged), nil, 0, c.now); (e != nil) != c.sends {
				t.Errorf("supplementaryEvent() = %+v, want an event: %t", e, c.sends)
			}
		})
	}
}

func TestALinkRepeatsAPersonsAffirmationAsTheirs(t *testing.T) {
	for name, c := range map[string]struct {
		affirmed, void trust.Time
		sends          bool
	}{
		"before the void end":    {onDay(1), onDay(2), true},
		"no time is left before": {statuslog.MinEffectiveTime, statuslog.MinEffectiveTime, false},
	} {
		t.Run(name, func(t *testing.T) {
			affirmation := statuslog.Event{Kind: statuslog.KindAffirmation, Status: statuslog.StatusValid}
			h := history{entries: []statuslog.Entry{
				{Event: affirmation},
				{Event: affirmation, Ref: statuslog.EventRef{Position: 1}, Void: true},
			}}
			h.entries[0].Effective = c.affirmed
			h.entries[0].Expires = onDay(200)
			h.entries[1].Effective = c.void
			h.entries[1].Expires = onDay(100)

			link := affirmation
			link.Licence = &trust.Subject{2}
			link.SourceStatusCode = connectorCodePrefix
			e := reduceToLink(&link, h, h.foldState())
			if (e != nil) != c.sends || (e != nil && (e.SourceStatusCode != "" || e.Expires != onDay(200))) {
				t.Errorf("reduceToLink() = %+v, want an event with the person's end: %t", e, c.sends)
			}
		})
	}
}
