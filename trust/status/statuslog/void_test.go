package statuslog

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// A void adverse event leaves the status in doubt, until a later event settles it or a different
// adverse status applies. An event is void if a trust list or a new epoch has retracted it, as
// after the theft of a status key.
func TestVoidEntriesLeaveADoubt(t *testing.T) {
	entry := func(position uint64, recorded trust.Time, s Status, effective trust.Time) Entry {
		return Entry{
			Ref:      EventRef{Position: position},
			Recorded: recorded,
			Event:    Event{Kind: KindCredential, Status: s, Effective: effective},
		}
	}

	void := func(e Entry) Entry {
		e.Void = true
		return e
	}

	corrects := func(e Entry, position uint64) Entry {
		e.Corrects = &EventRef{Position: position}
		return e
	}

	revoked := void(entry(5, 50, StatusRevoked, 40))
	for name, test := range map[string]struct {
		entries []Entry
		want    Status
	}{
		"alone":                    {[]Entry{revoked}, StatusInDoubt},
		"not effective yet":        {[]Entry{void(entry(5, 50, StatusRevoked, 101))}, 0},
		"after valid":              {[]Entry{entry(4, 50, StatusValid, 50), revoked}, StatusInDoubt},
		"before valid":             {[]Entry{revoked, entry(6, 50, StatusValid, 40)}, StatusValid},
		"before a backdated valid": {[]Entry{revoked, entry(6, 60, StatusValid, 39)}, StatusInDoubt},
		"one of two is settled": {
			[]Entry{revoked, entry(6, 60, StatusValid, 60), void(entry(7, 70, StatusSuspended, 1))},
			StatusInDoubt,
		},
		"stated again":                {[]Entry{revoked, entry(6, 60, StatusRevoked, 40)}, StatusRevoked},
		"beside a suspension":         {[]Entry{entry(4, 40, StatusSuspended, 30), revoked}, StatusSuspended},
		"settled at a lower position": {[]Entry{entry(2, 60, StatusValid, 60), revoked}, StatusValid},
		"a void correction reverses none": {
			[]Entry{entry(4, 40, StatusRevoked, 30), void(corrects(entry(5, 50, StatusSuspended, 50), 4))},
			StatusRevoked,
		},
		"a correction of a reused position": {
			[]Entry{revoked, entry(5, 60, StatusRevoked, 60), corrects(entry(6, 70, StatusValid, 70), 5)},
			StatusValid,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := Fold(test.entries, 100); got.Status != test.want || got.IsFinal != test.want.IsFinal() {
				t.Errorf("Fold() = %s, final %v; want %s", got.Status, got.IsFinal, test.want)
			}
		})
	}
}

// Void (retracted) entries do not count towards the limit on a history's length.
func TestVoidEntriesLeaveRoomToSettleThem(t *testing.T) {
	if n := HistoryLength([]Entry{{Void: true}, {}}); n != 1 {
		t.Errorf("HistoryLength() = %d, want 1", n)
	}
}

func TestNoEventStatesADoubt(t *testing.T) {
	text, err := StatusInDoubt.MarshalText()
	if err != nil {
		t.Fatalf("MarshalText() = %v, want nil", err)
	}

	var back Status
	if err := back.UnmarshalText(text); err != nil || back != StatusInDoubt {
		t.Errorf("UnmarshalText(%q) = %s, %v, want %s", text, back, err, StatusInDoubt)
	}

	if _, err := ParseStatus(string(text)); err == nil {
		t.Errorf("ParseStatus(%q) succeeded, want a refusal", text)
	}

	if StatusInDoubt.IsKnown() {
		t.Error("StatusInDoubt.IsKnown() = true, want false so that no batch may have it")
	}
}

// An entry restates a void (retracted) affirmation only if it is not earlier, and has the same
// expiry date and the same linked licence.
func TestRestatesTermsOf(t *testing.T) {
	licence := trust.Subject{1}
	other := trust.Subject{2}
	void := Entry{
		Recorded: 10,
		Void:     true,
		Event:    Event{Kind: KindAffirmation, Status: StatusValid, Effective: 10, Expires: 50, Licence: &licence},
	}
	for name, change := range map[string]func(*Entry){
		"the same":          func(*Entry) {},
		"recorded earlier":  func(e *Entry) { e.Recorded = 9 },
		"effective earlier": func(e *Entry) { e.Effective = 9 },
		"another end":       func(e *Entry) { e.Expires++ },
		"another link":      func(e *Entry) { e.Licence = &other },
		"no link":           func(e *Entry) { e.Licence = nil },
	} {
		t.Run(name, func(t *testing.T) {
			e := Entry{Recorded: 20, Event: void.Event}
			change(&e)
			if e.RestatesTermsOf(&void) != (name == "the same") {
				t.Errorf("RestatesTermsOf() = %t", name != "the same")
			}
		})
	}
}

// A void (retracted) affirmation has an expiry date and a link to a licence. Fold reports both as
// doubtful if the file also has an affirmation in force, and reports no doubt otherwise.
func TestVoidTermsMatterOnlyToAnAffirmedFile(t *testing.T) {
	affirmed := Entry{Recorded: 10, Event: Event{Kind: KindAffirmation, Status: StatusValid, Effective: 10}}
	void := Entry{Recorded: 20, Void: true, Event: affirmed.Event}
	void.Expires = 50
	void.Licence = &trust.Subject{1}

	if s := Fold([]Entry{affirmed, void}, 100); s.VoidExpiryEntry == nil || s.VoidLinkEntry == nil {
		t.Errorf("Fold(affirmed, void) = %+v, want a void end and a void link", s)
	}

	if s := Fold([]Entry{void}, 100); s.DoubtEntry() != nil {
		t.Errorf("Fold(void) = %+v, want no doubt", s)
	}
}

// validUntil returns a valid event that takes effect on day 1.
func validUntil(expiresAt trust.Time) Event {
	e := onDay(StatusValid, 1)
	e.Expires = expiresAt
	return e
}

func TestOnlyExpiryDateLimitsValidity(t *testing.T) {
	for expiresAt, want := range map[trust.Time]bool{0: false, 9 * day: true, NoExpiry: false} {
		e := validUntil(expiresAt)
		if got := e.LimitsValidity(); got != want {
			t.Errorf("LimitsValidity(expires %d) = %t, want %t", expiresAt, got, want)
		}
	}
}

func TestRepeatedLink(t *testing.T) {
	linkAt := func(position uint64, licence int) *Entry {
		e := Entry{Ref: EventRef{Position: position}, Event: validUntil(NoExpiry)}
		e.Kind = KindAffirmation
		e.Licence = new(testSubject(licence))
		return &e
	}

	const licence, otherLicence = 7, 8
	original := linkAt(2, licence)
	for name, test := range map[string]struct {
		entry                 *Entry
		isDuplicate, restates bool
	}{
		"later":             {entry: linkAt(3, licence), isDuplicate: true, restates: true},
		"earlier":           {entry: linkAt(1, licence), isDuplicate: true},
		"different licence": {entry: linkAt(3, otherLicence)},
	} {
		if got := test.entry.IsDuplicateOf(original); got != test.isDuplicate {
			t.Errorf("%s: IsDuplicateOf() = %t, want %t", name, got, test.isDuplicate)
		}

		if got := test.entry.RestatesTermsOf(original); got != test.restates {
			t.Errorf("%s: RestatesTermsOf() = %t, want %t", name, got, test.restates)
		}
	}
}

func TestDropsExpiry(t *testing.T) {
	history := entriesOf(validUntil(9*day), onDay(StatusSuspended, 2))
	for name, test := range map[string]struct {
		event Event
		want  bool
	}{
		"correction without a date":  {correctionOf(1, validUntil(0)), true},
		"correction with a date":     {correctionOf(1, validUntil(8*day)), false},
		"correction to a revocation": {correctionOf(1, onDay(StatusRevoked, 3)), false},
		"correction of a suspension": {correctionOf(2, validUntil(0)), false},
		"not a correction":           {validUntil(0), false},
	} {
		if got := test.event.DropsExpiry(history); got != test.want {
			t.Errorf("%s: DropsExpiry() = %t, want %t", name, got, test.want)
		}
	}
}

// withVoidEntry returns the entries of events, with the n-th one void, counted from 1.
func withVoidEntry(n int, events ...Event) []Entry {
	entries := entriesOf(events...)
	entries[n-1].Void = true
	return entries
}

func TestVoidExpiryCausesDoubtUntilItIsSettled(t *testing.T) {
	unsettled := withVoidEntry(2, validUntil(9*day), validUntil(5*day))
	settled := withVoidEntry(2, validUntil(9*day), validUntil(5*day), validUntil(8*day))
	fromDay := func(start trust.Time, e Event) Event {
		e.Effective = start * day
		return e
	}

	notYetEffective := withVoidEntry(2, validUntil(9*day), fromDay(4, validUntil(5*day)))
	if got := Fold(notYetEffective, 3*day).VoidExpiryEntry; got != nil {
		t.Errorf("before the void event takes effect: VoidExpiryEntry = %+v, want nil", got)
	}

	backdated := entriesOf(fromDay(2, validUntil(9*day)), validUntil(5*day))
	for name, test := range map[string]struct {
		entries []Entry
		asOf    trust.Time
		want    Status
	}{
		"before the void date":       {unsettled, 4 * day, StatusValid},
		"after the void date":        {unsettled, 6 * day, StatusInDoubt},
		"a later date has been sent": {settled, 6 * day, StatusValid},
		"a backdated date, not void": {backdated, 6 * day, StatusValid},
	} {
		if got := Fold(test.entries, test.asOf).ApplyExpiry(test.asOf).Status; got != test.want {
			t.Errorf("%s: Status = %s, want %s", name, got, test.want)
		}
	}
}

func TestLaterLinkSettlesAVoidLink(t *testing.T) {
	linkTo := func(licence int) Event {
		e := validUntil(NoExpiry)
		e.Kind = KindAffirmation
		e.Licence = new(testSubject(licence))
		return e
	}

	if got := Fold(withVoidEntry(1, linkTo(7), linkTo(8)), 9*day).VoidLinkEntry; got != nil {
		t.Errorf("VoidLinkEntry = %+v, want nil", got)
	}
}

func TestOnlyVoidFinalStatusMustBeSettledUnderItsOwnSubject(t *testing.T) {
	validUnderOtherKey := onDay(StatusValid, 3)
	validUnderOtherKey.Subject = testSubject(2)
	for name, test := range map[string]struct {
		events []Event
		want   Status
	}{
		"a suspension": {[]Event{onDay(StatusSuspended, 2), validUnderOtherKey}, StatusValid},
		"a revocation": {[]Event{onDay(StatusRevoked, 2), validUnderOtherKey}, StatusInDoubt},
		"a revocation that is settled only later": {
			[]Event{onDay(StatusRevoked, 2), validUnderOtherKey, onDay(StatusValid, 20)}, StatusInDoubt,
		},
	} {
		if got := Fold(withVoidEntry(1, test.events...), 9*day).Status; got != test.want {
			t.Errorf("%s: Status = %s, want %s", name, got, test.want)
		}
	}
}

func TestDuplicateRevocationMayHaveADifferentExpiry(t *testing.T) {
	entries := entriesOf(onDay(StatusRevoked, 2), onDay(StatusRevoked, 2))
	entries[1].Expires = 9 * day
	if !entries[1].IsDuplicateOf(&entries[0]) {
		t.Error("IsDuplicateOf() = false, want true")
	}
}

func TestLeafThatCountsVoidsNothing(t *testing.T) {
	if NotIgnored.VoidsEntries() {
		t.Error("NotIgnored.VoidsEntries() = true, want false")
	}
}
