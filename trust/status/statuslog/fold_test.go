package statuslog

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// onDay returns an event whose status takes effect on the given day.
func onDay(s Status, from trust.Time) Event {
	return Event{Kind: KindCredential, Subject: testSubject(1), Status: s, Effective: from * day}
}

// correctionOf makes e a correction of the event at the given position, counted from 1.
func correctionOf(position uint64, e Event) Event {
	e.Corrects = &EventRef{Position: position}
	return e
}

// entriesOf puts the events into log entries at consecutive positions, starting at 1.
func entriesOf(events ...Event) []Entry {
	entries := make([]Entry, len(events))
	for i, e := range events {
		entries[i] = Entry{Ref: EventRef{Position: uint64(i + 1)}, Authority: "A", Event: e}
	}

	return entries
}

// TestFold checks the status that a sequence of events gives on certain days. correctionOf(n, e)
// makes e correct the n-th event, counted from 1. Each at{day, status, since} is the expected
// status on a day and the day on which it began; zeros mean no status.
func TestFold(t *testing.T) {
	const (
		valid       = StatusValid
		suspended   = StatusSuspended
		rescinded   = StatusRescinded
		cancelled   = StatusCancelled
		transferred = StatusTransferred
		revoked     = StatusRevoked
		other       = StatusOther
		inactive    = StatusNotActive
	)
	type at struct {
		day    trust.Time
		status Status
		since  trust.Time // day
	}
	tests := []struct {
		name   string
		events []Event
		want   []at
	}{
		{"nothing said", nil, []at{{10, 0, 0}}},
		{"not yet effective", []Event{onDay(revoked, 5)}, []at{{4, 0, 0}, {5, revoked, 5}, {9, revoked, 5}}},
		{"suspended and lifted", []Event{onDay(valid, 1), onDay(suspended, 5), onDay(valid, 8)},
			[]at{{4, valid, 1}, {5, suspended, 5}, {7, suspended, 5}, {8, valid, 8}}},
		{
			"suspended again",
			[]Event{onDay(suspended, 1), onDay(valid, 2), onDay(suspended, 3)},
			[]at{{2, valid, 2}, {3, suspended, 3}},
		},
		{"lifted on the day it began", []Event{onDay(suspended, 5), onDay(valid, 5)}, []at{{5, valid, 5}}},
		{
			"a late issue event lifts nothing",
			[]Event{onDay(suspended, 5), onDay(valid, 1)},
			[]at{{3, valid, 1}, {6, suspended, 5}},
		},
		{
			"late history with an activation lifts nothing",
			[]Event{onDay(suspended, 5), onDay(inactive, 1), onDay(valid, 2)},
			[]at{{1, inactive, 1}, {3, valid, 2}, {6, suspended, 5}},
		},
		{
			"a suspension dated back holds",
			[]Event{onDay(valid, 8), onDay(suspended, 5)},
			[]at{{6, suspended, 5}, {9, suspended, 5}},
		},
		{
			"and is lifted by a later word",
			[]Event{onDay(valid, 8), onDay(suspended, 5), onDay(valid, 6)},
			[]at{{9, valid, 6}},
		},
		{
			"a final event stands",
			[]Event{onDay(revoked, 5), onDay(valid, 8), onDay(suspended, 9), onDay(transferred, 10)},
			[]at{{4, 0, 0}, {20, revoked, 5}},
		},
		{
			"a final event dated back",
			[]Event{onDay(valid, 8), onDay(revoked, 2)},
			[]at{{1, 0, 0}, {3, revoked, 2}, {9, revoked, 2}},
		},
		{
			"two final events: since the first day",
			[]Event{onDay(revoked, 5), onDay(cancelled, 3)},
			[]at{{4, cancelled, 3}, {6, cancelled, 3}},
		},
		{
			"two final events of one day: the first said",
			[]Event{onDay(revoked, 5), onDay(cancelled, 5)},
			[]at{{6, revoked, 5}},
		},
		{
			"final after suspension",
			[]Event{onDay(suspended, 2), onDay(revoked, 5)},
			[]at{{3, suspended, 2}, {6, revoked, 5}},
		},
		{
			"corrected",
			[]Event{onDay(revoked, 5), correctionOf(1, onDay(valid, 5))},
			[]at{{4, 0, 0}, {5, valid, 5}, {9, valid, 5}},
		},
		{
			"corrected from a later day on",
			[]Event{onDay(revoked, 5), correctionOf(1, onDay(valid, 8))},
			[]at{{7, revoked, 5}, {8, valid, 8}},
		},
		{
			"corrected to another final status",
			[]Event{onDay(revoked, 5), correctionOf(1, onDay(cancelled, 5))},
			[]at{{6, cancelled, 5}},
		},
		{"valid without naming the final event", []Event{onDay(revoked, 5), onDay(valid, 8)}, []at{{9, revoked, 5}}},
		{
			"a correction of the wrong event",
			[]Event{onDay(suspended, 2), onDay(revoked, 5), correctionOf(1, onDay(valid, 8))},
			[]at{{9, revoked, 5}},
		},
		{
			"a correction of nothing",
			[]Event{onDay(revoked, 5), correctionOf(7, onDay(valid, 8))},
			[]at{{9, revoked, 5}},
		},
		{
			"a correction of one of two final events",
			[]Event{onDay(revoked, 5), onDay(cancelled, 6), correctionOf(1, onDay(valid, 8))},
			[]at{{9, cancelled, 6}},
		},
		{
			"both corrected",
			[]Event{
				onDay(revoked, 5),
				onDay(cancelled, 6),
				correctionOf(1, onDay(valid, 8)),
				correctionOf(2, onDay(valid, 9)),
			},
			[]at{{8, cancelled, 6}, {9, valid, 9}},
		},
		{
			"a correction corrected brings nothing back",
			[]Event{onDay(revoked, 5), correctionOf(1, onDay(cancelled, 5)), correctionOf(2, onDay(valid, 6))},
			[]at{{9, valid, 6}},
		},
		{
			"revoked again after a correction",
			[]Event{onDay(revoked, 5), correctionOf(1, onDay(valid, 6)), onDay(rescinded, 7)},
			[]at{{6, valid, 6}, {8, rescinded, 7}},
		},
		{
			"a correction uncovers a suspension of a later day",
			[]Event{onDay(suspended, 6), onDay(revoked, 7), correctionOf(2, onDay(valid, 5))},
			[]at{{9, suspended, 6}},
		},
		{
			"a correction of a later event does not reach ahead",
			[]Event{correctionOf(2, onDay(valid, 1)), onDay(revoked, 5)},
			[]at{{9, revoked, 5}},
		},
		{"a correction of itself", []Event{correctionOf(1, onDay(revoked, 5))}, []at{{9, revoked, 5}}},
		{
			"a suspension taken back",
			[]Event{onDay(valid, 1), onDay(suspended, 5), correctionOf(2, onDay(valid, 2))},
			[]at{{9, valid, 2}},
		},
		{
			"transferred and called off",
			[]Event{onDay(valid, 1), onDay(transferred, 5), onDay(valid, 7)},
			[]at{{6, transferred, 5}, {8, valid, 7}},
		},
		{
			"transferred and ended",
			[]Event{onDay(transferred, 5), onDay(cancelled, 7)},
			[]at{{6, transferred, 5}, {8, cancelled, 7}},
		},
		{"other and back", []Event{onDay(other, 5), onDay(valid, 6)}, []at{{5, other, 5}, {6, valid, 6}}},
		{
			"not active, then active",
			[]Event{onDay(inactive, 5), onDay(valid, 6)},
			[]at{{5, inactive, 5}, {6, valid, 6}},
		},
		{
			"two words that are not valid: the later day",
			[]Event{onDay(suspended, 6), onDay(other, 5)},
			[]at{{5, other, 5}, {6, suspended, 6}},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			entries := entriesOf(tt.events...)
			for _, want := range tt.want {
				got := Fold(entries, want.day*day)
				if got.Status != want.status {
					t.Errorf("day %d: Status = %v, want %v", want.day, got.Status, want.status)
				}

				if got.Since != want.since*day {
					t.Errorf("day %d: Since = day %d, want day %d", want.day, got.Since/day, want.since)
				}

				if got.IsFinal != want.status.IsFinal() {
					t.Errorf("day %d: IsFinal = %v, want %v", want.day, got.IsFinal, want.status.IsFinal())
				}

				if (got.Entry == nil) != (got.Status == 0) || (got.Entry != nil && got.Entry.Status != got.Status) {
					t.Errorf("Fold(day %d).Entry = %+v, want the event that decided", want.day, got.Entry)
				}
			}
		})
	}
}

// A correction undoes a revocation only if it refers to exactly that event, and has the same
// authority, subject and kind.
func TestOnlyTheSameAuthorityCorrects(t *testing.T) {
	for name, change := range map[string]func(e *Entry){
		"another authority": func(e *Entry) { e.Authority = "B" },
		"another subject":   func(e *Entry) { e.Subject = testSubject(2) },
		"another kind":      func(e *Entry) { e.Kind = KindSeal },
		"another index":     func(e *Entry) { e.Corrects = &EventRef{1, 1} },
	} {
		t.Run(name, func(t *testing.T) {
			entries := entriesOf(onDay(StatusRevoked, 5), correctionOf(1, onDay(StatusValid, 6)))
			change(&entries[1])
			got := Fold(entries, 9*day)
			if got.Status != StatusRevoked {
				t.Errorf("Status = %v, want %v", got.Status, StatusRevoked)
			}

			if !got.IsFinal {
				t.Error("IsFinal = false, want true")
			}
		})
	}
}

func TestFoldSuccessor(t *testing.T) {
	there := &Link{"330000", testSubject(2)}
	elsewhere := &Link{"440000", testSubject(3)}
	withSuccessor := func(e Event, successor *Link) Event {
		e.Successor = successor
		return e
	}

	transferOut := withSuccessor(onDay(StatusTransferred, 5), there)
	tests := []struct {
		name      string
		events    []Event
		successor *Link
	}{
		{"transfer out", []Event{transferOut}, there},
		{"named only later", []Event{onDay(StatusTransferred, 4), transferOut}, there},
		{"pending, then suspended", []Event{transferOut, onDay(StatusSuspended, 6)}, there},
		{"called off", []Event{transferOut, onDay(StatusValid, 6)}, nil},
		{
			"called off, sent elsewhere",
			[]Event{transferOut, onDay(StatusValid, 6), withSuccessor(onDay(StatusTransferred, 7), elsewhere)},
			elsewhere,
		},
		{"ended after the transfer", []Event{transferOut, onDay(StatusCancelled, 7)}, there},
		{"ended, a late valid", []Event{transferOut, onDay(StatusCancelled, 7), onDay(StatusValid, 8)}, there},
		{"superseded", []Event{withSuccessor(onDay(StatusSuperseded, 5), elsewhere)}, elsewhere},
		{
			"superseded by mistake",
			[]Event{withSuccessor(onDay(StatusSuperseded, 5), elsewhere), correctionOf(1, onDay(StatusValid, 5))},
			nil,
		},
		{"transferred by mistake", []Event{transferOut, correctionOf(1, onDay(StatusRevoked, 6))}, nil},
		{"a word too old to be in force", []Event{onDay(StatusSuspended, 7), transferOut}, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := Fold(entriesOf(tt.events...), 9*day)
			if got.Successor != tt.successor {
				t.Errorf("Fold = successor %v, want %v", got.Successor, tt.successor)
			}
		})
	}
}

func TestFoldExpires(t *testing.T) {
	withExpiry := func(e Event, on trust.Time) Event {
		e.Expires = on * day
		return e
	}

	issued := withExpiry(onDay(StatusValid, 1), 10)
	renewed := withExpiry(onDay(StatusValid, 5), 20)
	tests := []struct {
		name   string
		events []Event
		want   trust.Time
	}{
		{"none stated", []Event{onDay(StatusValid, 1)}, 0},
		{"stated", []Event{issued}, 10},
		{"kept by an event without", []Event{issued, onDay(StatusSuspended, 2)}, 10},
		{
			"the last day of a suspension",
			[]Event{issued, withExpiry(onDay(StatusSuspended, 2), 3), onDay(StatusValid, 3)},
			10,
		},
		{"revoked without one", []Event{issued, onDay(StatusRevoked, 2)}, 0},
		{"revoked with its own", []Event{issued, withExpiry(onDay(StatusRevoked, 2), 30), renewed}, 30},
		{"renewed", []Event{issued, renewed}, 20},
		{"renewed, the issue sent late", []Event{renewed, issued}, 20},
		{"renewed by mistake", []Event{issued, renewed, correctionOf(2, onDay(StatusValid, 5))}, 10},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := Fold(entriesOf(tt.events...), 9*day).Expires; got != tt.want*day {
				t.Errorf("Fold.Expires = day %d, want day %d", got/day, tt.want)
			}
		})
	}

	if got := Fold(entriesOf(issued, renewed), 4*day).Expires; got != 10*day {
		t.Errorf("before the renewal: Fold.Expires = day %d, want day 10", got/day)
	}
}

// For any order of events, an effective and uncorrected final event gives a final status. An
// uncorrected suspension excludes valid, unless an event of the same or a later day follows it.
func TestFoldNeverReadsADoubtAsValid(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	statuses := []Status{
		StatusValid, StatusValid, StatusSuspended, StatusRevoked, StatusTransferred, StatusOther,
		StatusNotActive, StatusSuperseded,
	}
	validSeen := 0
	finalSeen := 0
	for range 20000 {
		var events []Event
		for i := range 1 + r.IntN(6) {
			e := onDay(statuses[r.IntN(len(statuses))], trust.Time(1+r.IntN(5)))
			if i > 0 && r.IntN(3) == 0 {
				e.Corrects = &EventRef{Position: uint64(1 + r.IntN(i))}
			}

			events = append(events, e)
		}

		entries := entriesOf(events...)
		at := trust.Time(1+r.IntN(5)) * day
		before := append([]Entry(nil), entries...)
		got := Fold(entries, at)
		if !reflect.DeepEqual(entries, before) {
			t.Fatalf("Fold changed its input")
		}

		final := false
		for i, e := range entries {
			if e.Effective > at {
				continue
			}

			corrected := false
			lifted := false
			for _, later := range entries[i+1:] {
				if later.Effective > at {
					continue
				}

				corrected = corrected || (later.Corrects != nil && *later.Corrects == e.Ref)
				lifted = lifted || later.Effective >= e.Effective
			}

			final = final || (e.Status.IsFinal() && !corrected)
			if e.Status != StatusValid && !corrected && !lifted && got.Status == StatusValid {
				t.Fatalf("Fold(%+v, day %d) = valid, though event %d (%v) stands", events, at/day, i, e.Status)
			}
		}

		if got.IsFinal != final || got.Status.IsFinal() != final {
			t.Fatalf("Fold(%+v, day %d) = %v, final %v, want final %v", events, at/day, got.Status, got.IsFinal, final)
		}

		if got.Status == StatusValid {
			validSeen++
		}

		if final {
			finalSeen++
		}
	}

	if validSeen < 1000 || finalSeen < 1000 {
		t.Errorf("%d answers were valid and %d final, want at least 1000 each, or this test tries nothing",
			validSeen, finalSeen)
	}
}

// A subject is superseded and later revoked. A credential stays superseded, but a certificate
// becomes revoked: its key can be stolen after a renewal, and only that status stops the attacker's
// backdated signatures.
func TestRevokedCertificatePrevails(t *testing.T) {
	for kind, want := range map[Kind]Status{KindCertificate: StatusRevoked, KindCredential: StatusSuperseded} {
		t.Run(kind.String(), func(t *testing.T) {
			entries := []Entry{
				{Event: Event{Kind: kind, Status: StatusSuperseded, Effective: 3}},
				{Ref: EventRef{Position: 1}, Event: Event{Kind: kind, Status: StatusRevoked, Effective: 5}},
			}
			if got := Fold(entries, 9); got.Status != want || got.Since != 3 {
				t.Errorf("Fold(%s) = %s since %d, want %s since 3", kind, got.Status, got.Since, want)
			}
		})
	}
}

// A valid event without an expiry keeps the earlier one, and NoExpiry clears it.
func TestRenewalWithoutAnExpiry(t *testing.T) {
	var entries []Entry
	for i, step := range []struct{ expires, want trust.Time }{{50, 50}, {0, 50}, {NoExpiry, 0}, {60, 60}} {
		entries = append(entries, Entry{
			Event: Event{
				Kind:      KindCredential,
				Status:    StatusValid,
				Effective: trust.Time(i + 1),
				Expires:   step.expires,
			},
		})
		if got := Fold(entries, 10).Expires; got != step.want {
			t.Errorf("Expires after event %d = %d, want %d", i, got, step.want)
		}
	}
}

// A licence has one event under one subject key, and a history that is too long to read (an
// overflow) under another. The unread events may include a revocation, so the combined status is
// "other" unless the one event is final.
func TestOnlyAFinalEventReplacesAnOverflow(t *testing.T) {
	for status, want := range map[Status]Status{
		StatusValid:     StatusOther,
		StatusSuspended: StatusOther,
		StatusRevoked:   StatusRevoked,
	} {
		for _, position := range []uint64{0, 2} { // before and after the event
			t.Run(fmt.Sprintf("%s/overflow at position %d", status, position), func(t *testing.T) {
				entries := append(
					entriesOf(onDay(status, 5)),
					OverflowEntries("A", KindCredential, testSubject(2), EventRef{Position: position}, nil)...,
				)
				SortEntries(entries)
				if got := Fold(entries, 9*day).Status; got != want {
					t.Errorf("Fold(%s at position 1, an overflow at %d) = %s, want %s", status, position, got, want)
				}
			})
		}
	}
}

func TestCorrectedEntryRemainsUntilTheCorrectionTakesEffect(t *testing.T) {
	mistake := Entry{Ref: EventRef{Position: 1}, Event: Event{Status: StatusRevoked, Effective: 10}}
	correction := Entry{Ref: EventRef{Position: 2}, Event: Event{Status: StatusValid, Effective: 20}}
	correction.Corrects = &mistake.Ref

	for at, first := range map[trust.Time]Entry{19: mistake, 20: correction} {
		t.Run(fmt.Sprintf("at time %d", at), func(t *testing.T) {
			if got := UncorrectedEntries([]Entry{mistake, correction}, at); got[0] != first {
				t.Errorf("UncorrectedEntries(at %d) begins with %v, want %v", at, got[0].Ref, first.Ref)
			}
		})
	}
}

// Reinstating a file must not lift a suspension that its licence has for a separate cause.
func TestFoldFindsSeveralCauses(t *testing.T) {
	suspension := func(cause string, from trust.Time) Event {
		e := onDay(StatusSuspended, from)
		e.SourceStatusCode = cause
		return e
	}

	for name, test := range map[string]struct {
		events []Event
		want   bool
	}{
		"same cause":            {[]Event{suspension("a", 2), suspension("a", 3)}, false},
		"different causes":      {[]Event{suspension("a", 2), suspension("b", 3)}, true},
		"backdated cause":       {[]Event{suspension("a", 2), suspension("b", 1)}, true},
		"second cause repeated": {[]Event{suspension("a", 2), suspension("b", 3), suspension("b", 4)}, true},
		"reinstated in between": {[]Event{suspension("a", 2), onDay(StatusValid, 3), suspension("b", 4)}, false},
		"reinstated afterwards": {[]Event{suspension("a", 2), suspension("b", 3), onDay(StatusValid, 4)}, false},
	} {
		if got := Fold(entriesOf(test.events...), 9*day).HasSeveralCauses; got != test.want {
			t.Errorf("%s: HasSeveralCauses = %t, want %t", name, got, test.want)
		}
	}
}

func TestRecordedTimeAloneDoesNotMarkOverflow(t *testing.T) {
	entries := entriesOf(onDay(StatusValid, 1), onDay(StatusSuspended, 2))
	entries[0].Recorded = MinEffectiveTime
	if got := Fold(entries, 9*day).Status; got != StatusSuspended {
		t.Errorf("Status = %s, want suspended", got)
	}
}

func TestBackdatedValidEventDoesNotReplaceALaterOne(t *testing.T) {
	if got := Fold(entriesOf(onDay(StatusValid, 8), onDay(StatusValid, 5)), 9*day).Since; got != 8*day {
		t.Errorf("Since = %d, want day 8", got)
	}
}

func TestOverflowKeepsAFinalStatus(t *testing.T) {
	for last, want := range map[Status]Status{StatusRevoked: StatusRevoked, StatusValid: StatusOther} {
		lastEntry := &entriesOf(onDay(last, 2))[0]
		entries := OverflowEntries("A", KindCredential, testSubject(1), EventRef{}, lastEntry)
		if got := Fold(entries, 9*day).Status; got != want {
			t.Errorf("last event %s: Status = %s, want %s", last, got, want)
		}
	}
}

func TestAuthorityCannotDateAnEventBefore1970(t *testing.T) {
	for _, kind := range []Kind{KindCredential, KindSeal, KindFile, KindAffirmation} {
		if e := (Event{Kind: kind, Effective: MinEffectiveTime - 1}); e.dateProblem() == "" {
			t.Errorf("kind %s: the date was accepted", kind)
		}
	}
}

func TestSuccessorInAnotherProvinceMayHaveTheSameSubject(t *testing.T) {
	e := onDay(StatusTransferred, 2)
	e.Successor = &Link{Province: "330000", Subject: e.Subject}
	if err := e.checkLinks("310000", 0); err != nil {
		t.Errorf("checkLinks() = %v, want nil", err)
	}
}

// No event has the position 0, and the search for it ends at the revocation.
func TestCorrectionOfAMissingEventReversesNothing(t *testing.T) {
	entries := entriesOf(onDay(StatusRevoked, 2), correctionOf(0, onDay(StatusValid, 3)))
	if got := Fold(entries, 9*day).Status; got != StatusRevoked {
		t.Errorf("Status = %s, want revoked", got)
	}
}
