package main

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// onDay returns a time on a day of January 2027. The reader's clock starts on day 15.
func onDay(n trust.Time) trust.Time { return start + (n-15)*day }

func eventAbout(
	kind statuslog.Kind,
	subject trust.Subject,
	status statuslog.Status,
	effective trust.Time,
) statuslog.Event {
	return statuslog.Event{Kind: kind, Subject: subject, Status: status, Effective: effective}
}

// dayEvent returns a change of the usual licence that is effective on a day.
func dayEvent(status statuslog.Status, n trust.Time) statuslog.Event { return event(status, onDay(n)) }

// correcting returns e as a correction of the first event of the leaf at a position.
func correcting(position uint64, e statuslog.Event) statuslog.Event {
	e.Corrects = &statuslog.EventRef{Position: position}
	return e
}

func expiring(end trust.Time, e statuslog.Event) statuslog.Event {
	e.Expires = end
	return e
}

// wantSubject is wantStatus for any subject, on fresh data.
func (w *world) wantSubject(kind statuslog.Kind, subject trust.Subject, status string, since trust.Time) {
	w.wantStatus(status, since, "fresh")
	w.v.Query.Status = &vector.Status{Province: shanghai, Authority: usualAuthority, Kind: kind, Subject: subject}
}

// stateAt logs each event in a leaf of its own, and expects a state of the usual licence at a time.
func stateAt(at trust.Time, status string, since trust.Time, events ...statuslog.Event) func(*world) {
	return func(w *world) {
		for _, e := range events {
			w.log(e)
		}

		w.begin()
		w.wantStatus(status, since, "fresh")
		w.v.Query.ValidAt = at
	}
}

// restartLog offers a national list that begins Shanghai's second epoch with an empty log.
func (w *world) restartLog() {
	w.truncate(0)
	w.national(accepted, set("provinces.0.epoch", 2), set("provinces.0.logState", w.logState()))
}

func logStates() []definition {
	return slices.Concat(
		effectiveTimes(),
		corrections(),
		finalEvents(),
		replacedEvents(),
		licenceEnds(),
		voidEvents(),
		licenceSubjects(),
		longHistories(),
	)
}

func effectiveTimes() []definition {
	return []definition{
		passes(
			"L5-not-yet-effective",
			"A revocation is effective a second after the requested time.",
			stateAt(onDay(5)-1, vector.None, 0, dayEvent(isRevoked, 5)),
		),
		passes(
			"L5-after-now",
			"A revocation is effective a second after now.",
			stateAt(0, vector.None, 0, event(isRevoked, start+1)),
		),
		passes(
			"L5-other-histories",
			"Revocations of another subject, of another kind and by another authority are not in the history.",
			func(w *world) {
				w.log(
					eventAbout(statuslog.KindCredential, anotherSubject, isRevoked, start),
					eventAbout(statuslog.KindSeal, usualSubject, isRevoked, start),
				)
				w.logBy(w.secondAuthority(), event(isRevoked, start))
				w.begin()
				w.wantStanding("fresh")
			},
		),
		refused("L5-effective", "A revocation is effective at the requested time, and was recorded ten days later.",
			stateAt(onDay(5), "revoked", onDay(5), dayEvent(isRevoked, 5))),
	}
}

func corrections() []definition {
	revocation := dayEvent(isRevoked, 5)
	return []definition{
		passes("L6-reversed", "A correction reverses a revocation from its own effective time on.",
			stateAt(onDay(8), "valid", onDay(8), revocation, correcting(0, dayEvent(isValid, 8)))),
		passes("L6-index", "A correction names the second event of a leaf at position 7.", func(w *world) {
			batch := w.authority.NextBatch(dayEvent(isValid, 1), revocation)
			w.appendLeaf(encodeCBOR([]any{7, int64(start), batch}))
			e := dayEvent(isValid, 8)
			e.Corrects = &statuslog.EventRef{Position: 7, Index: 1}
			w.logAtPosition(8, start, e)
			stateAt(0, "valid", onDay(8))(w)
		}),
		passes("L6-correction-reversed", "The revocation stays reversed although its correction is reversed too.",
			stateAt(
				0,
				"valid",
				onDay(9),
				revocation,
				correcting(0, dayEvent(isSuspended, 8)),
				correcting(1, dayEvent(isValid, 9)),
			)),
		refused("L6-not-yet-effective", "The correction is effective after the requested time.",
			stateAt(onDay(7), "revoked", onDay(5), revocation, correcting(0, dayEvent(isValid, 8)))),
		refused("L6-names-later-event", "The correction names an event that follows it in the log.",
			stateAt(0, "revoked", onDay(5), correcting(1, dayEvent(isValid, 8)), revocation)),
		refused("L6-other-history", "The correction has another subject than the event that it names.",
			stateAt(
				0,
				"revoked",
				onDay(5),
				revocation,
				correcting(0, eventAbout(statuslog.KindCredential, anotherSubject, isValid, onDay(8))),
			)),
		refused("L6-one-of-two", "A correction reverses the first of two final events.",
			stateAt(
				onDay(9),
				"cancelled",
				onDay(6),
				revocation,
				dayEvent(isCancelled, 6),
				correcting(0, dayEvent(isValid, 8)),
			)),
	}
}

func finalEvents() []definition {
	endedThenRevoked := func(kind statuslog.Kind) func(*world) {
		return func(w *world) {
			w.log(
				eventAbout(kind, anotherSubject, isCancelled, onDay(5)),
				eventAbout(kind, anotherSubject, isRevoked, onDay(8)),
			)
			w.begin()
			w.wantSubject(kind, anotherSubject, "revoked", onDay(5))
		}
	}

	staysFinal := func(word string, status statuslog.Status) definition {
		return refused(
			"L7-"+word,
			"A later valid event does not lift the status "+word+".",
			stateAt(0, word, onDay(5), dayEvent(status, 5), dayEvent(isValid, 8)),
		)
	}

	return []definition{
		passes(
			"L7-not-final",
			"The statuses suspended, transferred, not-active and other are not final.",
			stateAt(
				0,
				"valid",
				onDay(8),
				dayEvent(isSuspended, 1),
				dayEvent(statuslog.StatusTransferred, 2),
				dayEvent(statuslog.StatusNotActive, 3),
				dayEvent(statuslog.StatusOther, 4),
				dayEvent(isValid, 8),
			),
		),
		staysFinal("rescinded", statuslog.StatusRescinded),
		staysFinal("cancelled", isCancelled),
		staysFinal("lapsed", statuslog.StatusLapsed),
		staysFinal("revoked", isRevoked),
		staysFinal("superseded", statuslog.StatusSuperseded),
		refused("L7-earliest", "Of two final events, the second in the log has the earlier effective time.",
			stateAt(0, "cancelled", onDay(5), dayEvent(isRevoked, 8), dayEvent(isCancelled, 5))),
		refused(
			"L7-tie",
			"Two final events have the same effective time.",
			stateAt(0, "cancelled", onDay(5), dayEvent(isCancelled, 5), dayEvent(isRevoked, 5)),
		),
		refused(
			"L7-certificate",
			"A certificate is cancelled and later revoked.",
			endedThenRevoked(statuslog.KindCertificate),
		),
		refused("L7-seal", "A seal is cancelled and later revoked.", endedThenRevoked(statuslog.KindSeal)),
	}
}

func replacedEvents() []definition {
	return []definition{
		passes(
			"L8-lifted",
			"A suspension is lifted.",
			stateAt(onDay(8), "valid", onDay(8), dayEvent(isValid, 1), dayEvent(isSuspended, 5), dayEvent(isValid, 8)),
		),
		passes("L8-same-time", "A valid event has the effective time of the suspension before it.",
			stateAt(0, "valid", onDay(5), dayEvent(isSuspended, 5), dayEvent(isValid, 5))),
		passes(
			"L8-earlier-valid",
			"An earlier valid event does not replace a valid one.",
			stateAt(0, "valid", onDay(8), dayEvent(isValid, 8), dayEvent(isValid, 1)),
		),
		refused("L8-late-valid", "An earlier valid event does not lift a suspension.",
			stateAt(onDay(6), "suspended", onDay(5), dayEvent(isSuspended, 5), dayEvent(isValid, 1))),
		refused("L8-late-suspension", "An earlier suspension replaces a valid event.",
			stateAt(onDay(9), "suspended", onDay(5), dayEvent(isValid, 8), dayEvent(isSuspended, 5))),
		refused("L8-earlier-adverse", "An earlier suspension does not replace the status not-active.",
			stateAt(0, "not-active", onDay(8), dayEvent(statuslog.StatusNotActive, 8), dayEvent(isSuspended, 5))),
	}
}

func licenceEnds() []definition {
	end := onDay(10)
	limited := expiring(end, dayEvent(isValid, 1))
	return []definition{
		passes("L9-last-second", "The requested time is the end.", stateAt(end, "valid", onDay(1), limited)),
		passes(
			"L9-renewed",
			"A later valid event has a later end.",
			stateAt(0, "valid", onDay(5), limited, expiring(onDay(20), dayEvent(isValid, 5))),
		),
		passes(
			"L9-no-end",
			"A later valid event removes the end.",
			stateAt(0, "valid", onDay(5), limited, expiring(lastSecond, dayEvent(isValid, 5))),
		),
		refused(
			"L9-expired",
			"The requested time is a second after the end.",
			stateAt(end+1, "expired", end+1, limited),
		),
		refused(
			"L9-end-kept",
			"A later valid event without expires keeps the end.",
			stateAt(0, "expired", end+1, limited, dayEvent(isValid, 5)),
		),
		refused("L9-latest-effective", "The last event in the log has a later end, but an earlier effective time.",
			stateAt(
				0,
				"expired",
				end+1,
				expiring(end, dayEvent(isValid, 5)),
				expiring(onDay(20), dayEvent(isValid, 1)),
			)),
		refused("L9-tie", "Of two ends with one effective time, the last in the log counts.",
			stateAt(0, "expired", end+1, expiring(onDay(20), dayEvent(isValid, 1)), limited)),
		refused(
			"L9-suspended",
			"A suspended licence stays suspended after its end.",
			stateAt(0, "suspended", onDay(5), limited, dayEvent(isSuspended, 5)),
		),
	}
}

func voidEvents() []definition {
	revocation := dayEvent(isRevoked, 5)

	// around logs a void revocation of day 5 between two lists of events that count.
	around := func(before, after []statuslog.Event, at trust.Time, status string, since trust.Time) func(*world) {
		return func(w *world) {
			for _, e := range before {
				w.log(e)
			}

			w.logSigned(key("stranger"), nil, revocation)
			stateAt(at, status, since, after...)(w)
		}
	}

	only := func(status statuslog.Status, n trust.Time) []statuslog.Event {
		return []statuslog.Event{dayEvent(status, n)}
	}

	// removed logs events, which a new epoch removes. again, which may be nil, then appends to the
	// new log.
	removed := func(again func(*world), status string, since trust.Time, events ...statuslog.Event) func(*world) {
		return func(w *world) {
			stateAt(0, status, since, events...)(w)
			w.clock += 60
			w.restartLog()
			if again != nil {
				again(w)
			}

			w.head(accepted)
		}
	}

	end := onDay(10)
	limited := expiring(end, dayEvent(isValid, 5))
	renewal := expiring(onDay(20), dayEvent(isValid, 8))

	// endTakenBack logs limited as a void event between two lists of events that count.
	endTakenBack := func(before, after []statuslog.Event, at trust.Time, status string, since trust.Time) func(*world) {
		return func(w *world) {
			for _, e := range before {
				w.log(e)
			}

			w.logSigned(key("stranger"), nil, limited)
			stateAt(at, status, since, after...)(w)
		}
	}

	affirmedTwice := func(status string, since trust.Time, later ...statuslog.Event) func(*world) {
		return func(w *world) {
			w.log(eventAbout(statuslog.KindAffirmation, anotherSubject, isValid, onDay(1)))
			w.logSigned(
				key("stranger"),
				nil,
				expiring(end, eventAbout(statuslog.KindAffirmation, anotherSubject, isValid, onDay(5))),
			)
			for _, e := range later {
				w.log(e)
			}

			w.begin()
			w.wantSubject(statuslog.KindAffirmation, anotherSubject, status, since)
		}
	}

	return []definition{
		passes(
			"L10-end-not-passed",
			"The requested time is a void end.",
			endTakenBack(only(isValid, 1), nil, end, "valid", onDay(1)),
		),
		passes(
			"L10-end-renewed",
			"A later valid event with an end settles a void end.",
			endTakenBack(nil, []statuslog.Event{renewal}, 0, "valid", onDay(8)),
		),
		passes(
			"L10-end-removed-and-renewed",
			"A new epoch removes an end together with its renewal.",
			removed(nil, vector.None, 0, limited, renewal),
		),
		passes("L10-end-affirmed-again", "A later affirmation without an end settles a void end.",
			affirmedTwice("valid", onDay(8), eventAbout(statuslog.KindAffirmation, anotherSubject, isValid, onDay(8)))),
		refused(
			"L10-end-span-closed",
			"A later trust list closes the span before the leaf of an end that has passed.",
			func(w *world) {
				stateAt(0, "in-doubt", end+1, dayEvent(isValid, 1), limited)(w)
				w.list(spanEnds(1))
				w.head(accepted)
			},
		),
		refused(
			"L10-end-backdated",
			"An end that is earlier in the log does not settle a void one, although its effective time is later.",
			endTakenBack([]statuslog.Event{renewal}, nil, 0, "in-doubt", end+1),
		),
		refused(
			"L10-end-not-stated",
			"A later valid event without expires does not settle a void end.",
			endTakenBack(nil, only(isValid, 8), 0, "in-doubt", end+1),
		),
		refused("L10-end-expired", "An end that counts has passed too.",
			endTakenBack([]statuslog.Event{expiring(onDay(12), dayEvent(isValid, 1))}, nil, 0, "expired", onDay(12)+1)),
		refused(
			"L10-end-removed",
			"A new epoch removes an end, and a later valid event without expires.",
			removed(nil, "in-doubt", end+1, limited, dayEvent(isValid, 8)),
		),
		refused("L10-end-logged-again", "The new epoch has the batch with the removed end again.",
			removed(func(w *world) { w.logSigned(w.StatusKey(), numbered(1), limited) }, "expired", end+1, limited)),
		refused("L10-end-left-out", "The new epoch has the removed batch again, but without its end.",
			removed(
				func(w *world) { w.logSigned(w.StatusKey(), numbered(1), dayEvent(isValid, 5)) },
				"in-doubt",
				end+1,
				limited,
			)),
		refused(
			"L10-end-of-affirmation",
			"An affirmation with an end is void, and an earlier one has none.",
			affirmedTwice("in-doubt", end+1),
		),
		refused(
			"L10-removed-outside-span",
			"A new epoch removes a revocation that was outside its key's span when it arrived.",
			func(w *world) {
				w.log(dayEvent(isValid, 1))
				w.log(revocation)
				w.beginWithList(spanEnds(1))
				w.clock += 60
				w.restartLog()
				w.head(accepted)
				w.wantStatus("in-doubt", onDay(5), "fresh")
			},
		),
		passes(
			"L10-wrong-signature",
			"A revocation with a wrong signature under a listed key is not void.",
			ignoredLeaf(func(w *world) { w.logForged(revocation) }),
		),
		passes("L10-other-province", "A revocation in a batch of another province is not void.",
			ignoredLeaf(func(w *world) {
				w.logSigned(w.StatusKey(), func(b *statuslog.Batch) { b.Province = zhejiang }, revocation)
			})),
		passes(
			"L10-settled",
			"A later valid event with the same effective time settles a void one.",
			around(nil, only(isValid, 5), 0, "valid", onDay(5)),
		),
		passes(
			"L10-not-yet-effective",
			"The void event is effective a second after the requested time.",
			around(nil, nil, onDay(5)-1, vector.None, 0),
		),
		passes("L10-removed-and-reversed", "A new epoch removes a revocation together with its correction.",
			removed(nil, vector.None, 0, revocation, correcting(0, dayEvent(isValid, 8)))),
		passes("L10-removed-and-lifted", "A new epoch removes a suspension together with the event that lifted it.",
			removed(nil, vector.None, 0, dayEvent(isSuspended, 5), dayEvent(isValid, 8))),
		passes(
			"L10-removed-and-settled",
			"A valid event at a lower position settles a removed revocation, because it was recorded later.",
			removed(
				func(w *world) { w.log(dayEvent(isValid, 8)) },
				"valid",
				onDay(8),
				dayEvent(isValid, 1),
				revocation,
			),
		),
		refused(
			"L10-span-closed",
			"A later trust list closes the span before the leaf of a revocation.",
			func(w *world) {
				stateAt(0, "in-doubt", onDay(5), dayEvent(isValid, 1), revocation)(w)
				w.list(spanEnds(1))
				w.head(accepted)
			},
		),
		refused(
			"L10-unlisted-key",
			"A revocation is signed with a key that the trust list lacks.",
			around(nil, nil, onDay(5), "in-doubt", onDay(5)),
		),
		refused("L10-valid-before", "The valid event has a later effective time, but precedes the void one in the log.",
			around(only(isValid, 8), nil, 0, "in-doubt", onDay(5))),
		refused(
			"L10-valid-backdated",
			"The valid event follows the void one in the log, but has an earlier effective time.",
			around(nil, only(isValid, 4), 0, "in-doubt", onDay(5)),
		),
		refused(
			"L10-suspended",
			"A void event does not change a state other than valid.",
			around(only(isSuspended, 1), nil, 0, "suspended", onDay(1)),
		),
		refused("L10-removed", "A new epoch removes a revocation.", removed(nil, "in-doubt", onDay(5), revocation)),
		refused(
			"L10-removed-final",
			"A new epoch removes a revocation, and a later valid event that was no correction.",
			removed(nil, "in-doubt", onDay(5), revocation, dayEvent(isValid, 8)),
		),
		refused("L10-logged-again", "The new epoch has the removed batch again.",
			removed(
				func(w *world) { w.logSigned(w.StatusKey(), numbered(1), revocation) },
				"revoked",
				onDay(5),
				revocation,
			)),
	}
}

// wantName expects a state of the licence with an identifier, from a reader with some subject keys.
func (w *world) wantName(name, status string, since trust.Time, keys ...[]byte) {
	w.wantStatus(status, since, "fresh")
	if status == vector.Unavailable {
		w.wantUnavailable()
	}

	w.v.Query.Status.Handle = ""
	w.v.Query.Status.Identifier = name
	w.v.SubjectKeys = keys
}

// namedEvent returns a change of the licence with an identifier.
func namedEvent(subjectKey []byte, name string, status statuslog.Status, effective trust.Time) statuslog.Event {
	return eventAbout(statuslog.KindCredential, subjectOfName(subjectKey, name), status, effective)
}

// beginWithList is begin with edits of the first trust list.
func (w *world) beginWithList(edits ...edit) {
	w.national(accepted)
	w.list(edits...)
	w.head(accepted)
}

func licenceSubjects() []definition {
	spelled := func(name, spelling string) func(*world) {
		return func(w *world) {
			w.log(namedEvent(newSubjectKey, name, isRevoked, start))
			w.beginWithList(namesSubjectKeys(newSubjectKey))
			w.wantName(spelling, "revoked", start, newSubjectKey)
		}
	}

	return []definition{
		passes("L11-identifier", "The subject is derived from a 证照标识.", spelled(usualIdentifier, usualIdentifier)),
		passes("L11-spelling", "The identifier is asked for in lower case and without its root.",
			spelled(usualIdentifier, strings.ToLower(strings.TrimPrefix(usualIdentifier, "1.2.156.3005.2.")))),
		passes(
			"L11-two-keys",
			"An event under the earlier subject key lifts a suspension under the current one.",
			func(w *world) {
				w.log(namedEvent(newSubjectKey, usualIdentifier, isSuspended, onDay(5)))
				w.log(namedEvent(oldSubjectKey, usualIdentifier, isValid, onDay(5)))
				w.beginWithList(namesSubjectKeys(newSubjectKey, oldSubjectKey))
				w.wantName(usualIdentifier, "valid", onDay(5), oldSubjectKey, newSubjectKey)
			},
		),
		refused("L11-key-missing", "The reader lacks the earlier of two subject keys.", func(w *world) {
			w.beginWithList(namesSubjectKeys(newSubjectKey, oldSubjectKey))
			w.wantName(usualIdentifier, vector.Unavailable, 0, newSubjectKey)
		}),
		refused("L11-key-dropped", "The second trust list drops the subject key of the first.", func(w *world) {
			w.beginWithList(namesSubjectKeys(oldSubjectKey))
			w.list(namesSubjectKeys(newSubjectKey))
			w.head(accepted)
			w.wantName(usualIdentifier, vector.Unavailable, 0, oldSubjectKey, newSubjectKey)
		}),
	}
}

func longHistories() []definition {
	const overflowSince = day // 1970-01-02T00:00:00Z

	// logMany logs n events in one batch: valid ones, and then last.
	logMany := func(w *world, n int, last statuslog.Event) {
		var events []statuslog.Event
		for i := range trust.Time(n - 1) {
			events = append(events, eventAbout(last.Kind, last.Subject, isValid, onDay(1)+i))
		}

		w.log(append(events, last)...)
	}

	gives := func(n int, last statuslog.Status, at trust.Time, status string, since trust.Time) func(*world) {
		return func(w *world) {
			logMany(w, n, dayEvent(last, 5))
			stateAt(at, status, since)(w)
		}
	}

	return []definition{
		passes("L12-64-events", "The history has 64 events.", gives(64, isValid, 0, "valid", onDay(5))),
		refused("L12-65-events", "The history has 65 valid events.", gives(65, isValid, 0, "other", overflowSince)),
		refused("L12-last-final", "The last of 65 events is final.", gives(65, isRevoked, 0, "revoked", onDay(5))),
		refused("L12-last-not-effective", "The last of 65 events is final, and effective after the requested time.",
			gives(65, isRevoked, onDay(4), "other", overflowSince)),
		refused(
			"L12-two-keys",
			"A valid event under the current subject key follows 65 events under the earlier one.",
			func(w *world) {
				logMany(w, 65, namedEvent(oldSubjectKey, usualIdentifier, isValid, onDay(5)))
				w.log(namedEvent(newSubjectKey, usualIdentifier, isValid, onDay(8)))
				w.beginWithList(namesSubjectKeys(newSubjectKey, oldSubjectKey))
				w.wantName(usualIdentifier, "other", overflowSince, oldSubjectKey, newSubjectKey)
			},
		),
	}
}
