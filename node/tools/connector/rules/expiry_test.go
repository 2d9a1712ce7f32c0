package rules

import (
	"cmp"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// What the connector does about expiry dates and links that are void or corrected.

const noProblem Problem = 0

// byPerson is the source status code of an event that was entered by hand.
const byPerson = ""

// These say whether an event that a test appends is void.
const (
	counting = false
	voided   = true
)

// A file is linked to one licence, and then by a void event to another. A row without a licence only
// reports the doubt. A row that names the first licence sends that link again. An event is void if the
// trust list no longer accepts its signature.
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

// A licence's only event is void, and has an expiry date that has passed. If the connector wrote it, the
// table's date settles the doubt with one event. If a person did, or the table has no date, the licence
// stays in doubt. An event is void if the trust list no longer accepts its signature.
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
		"the table has the end": {
			source: connectorCodePrefix,
			row:    Row{ExpiresAt: end},
			want:   statuslog.StatusExpired,
		},
		"the table has a renewal": {
			source: connectorCodePrefix,
			row:    Row{ExpiresAt: now + 400*trusttest.Day},
			want:   statuslog.StatusValid,
		},
		"the table says permanent": {
			source: connectorCodePrefix,
			row:    Row{IsPermanent: true},
			want:   statuslog.StatusValid,
		},
		"the table has no date": {
			source:  connectorCodePrefix,
			row:     Row{},
			want:    statuslog.StatusInDoubt,
			problem: ProblemInDoubt,
		},
		"a person's end": {
			source:  byPerson,
			row:     Row{ExpiresAt: now + 400*trusttest.Day},
			want:    statuslog.StatusInDoubt,
			problem: ProblemInDoubt,
		},
		"and the row's is due": {
			source:  byPerson,
			row:     Row{ExpiresAt: now + 3600},
			want:    statuslog.StatusInDoubt,
			problem: ProblemInDoubt,
		},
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
				if e, problem = v.supplementaryEvent(&r, h, nil, noProblem, now); e != nil {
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

// A person's affirmation gave a file an expiry date or another licence, and is now void. The file's valid
// row must send nothing, and report the doubt. An event is void if the trust list no longer accepts its
// signature.
func TestVoidEventsOfPersonsStay(t *testing.T) {
	type E = statuslog.Entry
	file := trust.Subject{1}
	licence := trust.Subject{2}
	revoked := trust.Subject{3}
	newEntry := func(kind statuslog.Kind, subject trust.Subject, source string, end trust.Time, link *trust.Subject) E {
		return E{
			Void: source == byPerson,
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
		"the only affirmation has an end": {newAffirmation(byPerson, dayOne+1, nil)},
		"an end with the row's link": {
			newAffirmation(connectorCodePrefix, 0, &licence),
			newAffirmation(byPerson, dayOne+1, &licence),
		},
		"a link to a revoked licence": {
			newAffirmation(connectorCodePrefix, 0, &licence),
			newAffirmation(byPerson, 0, &revoked),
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

// The connector has affirmed a file for days 1 to 5 and 20 to 200. A person's void event, effective at
// various times, ends it on day 100. The row adds a licence and a later date. Only the link is sent, once:
// the file becomes valid for no additional day, and stays in doubt after day 100. An event is void if the
// trust list no longer accepts its signature.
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

// A person's backdated correction reverses the connector's event, which expired on day 400. The licence
// must then expire on the earlier of the correction's day and the table's. Likewise, a link that was
// corrected no longer settles an earlier void link. An event is void if the trust list no longer accepts
// its signature.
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
		"the person's end stays":                     {corrected: 100, table: 400, now: 101},
		"the table's end follows a settled void one": {voidEnd: true, corrected: 300, table: 200, now: 201},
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
				noProblem,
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

// The table renews a licence from day 100 to day 400, but a person's void event ends it on day 150. After
// one renewal, the licence is valid on day 101 and in doubt on day 151. An event is void if the trust list
// no longer accepts its signature.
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
		if e, _ := v.supplementaryEvent(&r, h, nil, noProblem, now); e != nil {
			appendEvent(*e, counting)
		}

		if got := h.foldState().ApplyExpiry(now).Status; got != want || len(h.entries) != 3 {
			t.Errorf("pass %d: %s after %d events, want %s after one renewal", n, got, len(h.entries), want)
		}
	}
}

// A licence has the expiry date inForce, and the connector makes it permanent. A person reverses that with
// the date corrected, backdated so far that inForce applies again. The table's date is then sent only if
// it agrees with the person or shortens the licence.
func TestAnExpiryAfterABackdatedCorrection(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	for name, c := range map[string]struct {
		source                    string // of the end in force
		inForce, corrected, table trust.Time
		sends                     bool
		problem                   Problem
	}{
		"the renewal is not sent again": {
			source:    connectorCodePrefix,
			inForce:   onDay(100),
			corrected: onDay(100),
			table:     onDay(400),
			sends:     false,
			problem:   ProblemByPerson,
		},
		"nor is the lack of an end": {
			source:    connectorCodePrefix,
			inForce:   onDay(100),
			corrected: onDay(100),
			sends:     false,
			problem:   ProblemBadTime,
		},
		"the table agrees with the person": {
			source:    connectorCodePrefix,
			inForce:   onDay(100),
			corrected: onDay(400),
			table:     onDay(400),
			sends:     true,
		},
		"the table shortens the end": {
			source:    connectorCodePrefix,
			inForce:   onDay(400),
			corrected: onDay(100),
			table:     onDay(111),
			sends:     true,
		},
		"a person's earlier end still stays": {
			source:    byPerson,
			inForce:   onDay(100),
			corrected: onDay(400),
			table:     onDay(300),
			sends:     false,
			problem:   ProblemByPerson,
		},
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
				noProblem,
				onDay(111),
			)
			if (e != nil) != c.sends || problem != c.problem {
				t.Errorf("supplementaryEvent() = %+v, %s; want an event: %v, and %s", e, problem, c.sends, c.problem)
			}
		})
	}
}

// A licence expires on day 5, and its row is deleted before the connector has sent that date. On day 9 it
// must be expired, unless a person has renewed it since. If the date still awaited confirmation as part of
// a mass change, the licence becomes indeterminate (other).
func TestTheExpiryOfADeletedRow(t *testing.T) {
	v := &View{Reader: memoryLog{}}
	end := onDay(5)
	now := onDay(9)
	for name, test := range map[string]struct {
		settled trust.Time // the end of the last row that the mass-change limit has cleared
		renewed trust.Time // when a person stated that the licence has no end; 0: never
		want    statuslog.Status
	}{
		"it has passed":             {settled: end, want: statuslog.StatusExpired},
		"a person's older word":     {settled: end, renewed: onDay(2), want: statuslog.StatusExpired},
		"a person has renewed it":   {settled: end, renewed: onDay(6), want: statuslog.StatusValid},
		"it was held":               {settled: onDay(400), want: statuslog.StatusOther},
		"it was held, and was none": {want: statuslog.StatusOther},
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

// A licence has logged events, which all expire on day 5, and its row now expires at end. The last free
// place in its history may shorten the licence but not renew it. One past date does not replace another.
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
			e, _ := v.supplementaryEvent(&r, newHistoryOfExpiries(c.logged), nil, noProblem, c.now)
			if (e != nil) != c.sends {
				t.Errorf("supplementaryEvent() = %+v, want an event: %t", e, c.sends)
			}
		})
	}
}

// A person affirmed a file until day 200, and a void event ends it on day 100. To add a link, the
// connector repeats the person's date without its own source code. It sends nothing if its event cannot
// take effect before the void one. An event is void if the trust list no longer accepts its signature.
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
