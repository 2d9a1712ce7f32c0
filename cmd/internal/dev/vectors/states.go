package main

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// onDay returns a time on day n of January 2027. The reader's clock starts on day 15.
func onDay(n trust.Time) trust.Time { return start + (n-15)*day }

func eventAbout(
	kind statuslog.Kind,
	subject trust.Subject,
	status statuslog.Status,
	effective trust.Time,
) statuslog.Event {
	return statuslog.Event{Kind: kind, Subject: subject, Status: status, Effective: effective}
}

// dayEvent returns a status event for the default licence that takes effect on day n.
func dayEvent(status statuslog.Status, n trust.Time) statuslog.Event { return event(status, onDay(n)) }

// asCorrection returns e as a correction of the first event of the leaf at the given position.
func asCorrection(position uint64, e statuslog.Event) statuslog.Event {
	e.Corrects = &statuslog.EventRef{Position: position}
	return e
}

func withExpiry(expiry trust.Time, e statuslog.Event) statuslog.Event {
	e.Expires = expiry
	return e
}

// wantSubject is like wantStatus, but for any subject. It expects fresh data.
func (w *world) wantSubject(kind statuslog.Kind, subject trust.Subject, status string, since trust.Time) {
	w.wantStatus(status, since, "fresh")
	w.vector.Query.Status = &vector.Status{
		Province:  shanghai,
		Authority: defaultAuthority,
		Kind:      kind,
		Subject:   subject,
	}
}

// wantStateAt logs each event in a separate leaf, and expects the default licence to have the given
// state at validAt.
func wantStateAt(validAt trust.Time, status string, since trust.Time, events ...statuslog.Event) func(*world) {
	return func(w *world) {
		for _, e := range events {
			w.log(e)
		}

		w.offerDefaults()
		w.wantStatus(status, since, "fresh")
		w.vector.Query.ValidAt = validAt
	}
}

// restartLog offers a national list that begins Shanghai's second epoch with an empty log.
func (w *world) restartLog() {
	w.truncateLog(0)
	w.offerNational(accepted, set("provinces.0.epoch", 2), set("provinces.0.logState", w.logState()))
}

func stateVectors() []definition {
	return slices.Concat(
		effectiveTimes(),
		correctedEvents(),
		finalEvents(),
		replacedEvents(),
		licenceExpiries(),
		voidEvents(),
		licenceSubjects(),
		longHistories(),
	)
}

func effectiveTimes() []definition {
	return []definition{
		passes("L5-not-yet-effective", "A revocation is effective a second after the requested time.",
			wantStateAt(onDay(5)-1, vector.None, 0, dayEvent(statusRevoked, 5))),
		passes("L5-after-now", "A revocation is effective a second after now.",
			wantStateAt(0, vector.None, 0, event(statusRevoked, start+1))),
		passes(
			"L5-other-histories",
			"Revocations of another subject, of another kind and by another authority are not in the history.",
			func(w *world) {
				w.log(
					eventAbout(statuslog.KindCredential, anotherSubject, statusRevoked, start),
					eventAbout(statuslog.KindSeal, defaultSubject, statusRevoked, start),
				)
				w.logBy(w.addSecondAuthority(), event(statusRevoked, start))
				w.offerDefaults()
				w.wantStanding("fresh")
			},
		),
		refused("L5-effective", "A revocation is effective at the requested time, and was recorded ten days later.",
			wantStateAt(onDay(5), "revoked", onDay(5), dayEvent(statusRevoked, 5))),
	}
}

func correctedEvents() []definition {
	revocation := dayEvent(statusRevoked, 5)
	return []definition{
		passes("L6-reversed", "A correction reverses a revocation from its own effective time on.",
			wantStateAt(onDay(8), "valid", onDay(8), revocation, asCorrection(0, dayEvent(statusValid, 8)))),
		passes("L6-index", "A correction names the second event of a leaf at position 7.", func(w *world) {
			batch := w.authority.NextBatch(dayEvent(statusValid, 1), revocation)
			w.appendLeaf(encodeCBOR([]any{7, int64(start), batch}))
			e := dayEvent(statusValid, 8)
			e.Corrects = &statuslog.EventRef{Position: 7, Index: 1}
			w.logAtPosition(8, start, e)
			wantStateAt(0, "valid", onDay(8))(w)
		}),
		passes("L6-correction-reversed", "The revocation stays reversed although its correction is reversed too.",
			wantStateAt(0, "valid",
				onDay(9), revocation, asCorrection(0, dayEvent(statusSuspended, 8)),
				asCorrection(1, dayEvent(statusValid, 9)))),
		refused("L6-not-yet-effective", "The correction is effective after the requested time.",
			wantStateAt(onDay(7), "revoked", onDay(5), revocation, asCorrection(0, dayEvent(statusValid, 8)))),
		refused("L6-names-later-event", "The correction names an event that follows it in the log.",
			wantStateAt(0, "revoked", onDay(5), asCorrection(1, dayEvent(statusValid, 8)), revocation)),
		refused("L6-other-history", "The correction has another subject than the event that it names.",
			wantStateAt(0, "revoked",
				onDay(5), revocation,
				asCorrection(0, eventAbout(statuslog.KindCredential, anotherSubject, statusValid, onDay(8))))),
		refused("L6-other-subject-key", "The correction names the same licence's event under a different subject key.",
			func(w *world) {
				w.log(identifierEvent(oldSubjectKey, defaultIdentifier, statusRevoked, onDay(5)))
				w.log(asCorrection(0, identifierEvent(newSubjectKey, defaultIdentifier, statusValid, onDay(8))))
				w.offerDefaultsWith(withSubjectKeys(newSubjectKey, oldSubjectKey))
				w.wantIdentifier(defaultIdentifier, "revoked", onDay(5), oldSubjectKey, newSubjectKey)
			}),
		refused("L6-one-of-two", "A correction reverses the first of two final events.",
			wantStateAt(onDay(9), "cancelled",
				onDay(6), revocation, dayEvent(statusCancelled, 6), asCorrection(0, dayEvent(statusValid, 8)))),
	}
}

func finalEvents() []definition {
	endedThenRevoked := func(kind statuslog.Kind) func(*world) {
		return func(w *world) {
			w.log(
				eventAbout(kind, anotherSubject, statusCancelled, onDay(5)),
				eventAbout(kind, anotherSubject, statusRevoked, onDay(8)),
			)
			w.offerDefaults()
			w.wantSubject(kind, anotherSubject, "revoked", onDay(5))
		}
	}

	staysFinal := func(statusName string, status statuslog.Status) definition {
		return refused(
			"L7-"+statusName,
			"A later valid event does not lift the status "+statusName+".",
			wantStateAt(0, statusName, onDay(5), dayEvent(status, 5), dayEvent(statusValid, 8)),
		)
	}

	return []definition{
		passes(
			"L7-not-final",
			"The statuses suspended, transferred, not-active and other are not final.",
			wantStateAt(0, "valid",
				onDay(8), dayEvent(statusSuspended, 1), dayEvent(statuslog.StatusTransferred, 2),
				dayEvent(statuslog.StatusNotActive, 3), dayEvent(statuslog.StatusOther, 4), dayEvent(statusValid, 8)),
		),
		staysFinal("rescinded", statuslog.StatusRescinded),
		staysFinal("cancelled", statusCancelled),
		staysFinal("lapsed", statuslog.StatusLapsed),
		staysFinal("revoked", statusRevoked),
		staysFinal("superseded", statuslog.StatusSuperseded),
		refused("L7-earliest", "Of two final events, the second in the log has the earlier effective time.",
			wantStateAt(0, "cancelled", onDay(5), dayEvent(statusRevoked, 8), dayEvent(statusCancelled, 5))),
		refused("L7-tie", "Two final events have the same effective time.",
			wantStateAt(0, "cancelled", onDay(5), dayEvent(statusCancelled, 5), dayEvent(statusRevoked, 5))),
		refused("L7-certificate", "A certificate is cancelled and later revoked.",
			endedThenRevoked(statuslog.KindCertificate)),
		refused("L7-seal", "A seal is cancelled and later revoked.", endedThenRevoked(statuslog.KindSeal)),
	}
}

func replacedEvents() []definition {
	return []definition{
		passes(
			"L8-lifted",
			"A suspension is lifted.",
			wantStateAt(onDay(8), "valid",
				onDay(8), dayEvent(statusValid, 1), dayEvent(statusSuspended, 5), dayEvent(statusValid, 8)),
		),
		passes("L8-same-time", "A valid event has the effective time of the suspension before it.",
			wantStateAt(0, "valid", onDay(5), dayEvent(statusSuspended, 5), dayEvent(statusValid, 5))),
		passes("L8-earlier-valid", "An earlier valid event does not replace a valid one.",
			wantStateAt(0, "valid", onDay(8), dayEvent(statusValid, 8), dayEvent(statusValid, 1))),
		refused("L8-late-valid", "An earlier valid event does not lift a suspension.",
			wantStateAt(onDay(6), "suspended", onDay(5), dayEvent(statusSuspended, 5), dayEvent(statusValid, 1))),
		refused("L8-late-suspension", "An earlier suspension replaces a valid event.",
			wantStateAt(onDay(9), "suspended", onDay(5), dayEvent(statusValid, 8), dayEvent(statusSuspended, 5))),
		refused(
			"L8-earlier-adverse",
			"An earlier suspension does not replace the status not-active.",
			wantStateAt(0, "not-active",
				onDay(8), dayEvent(statuslog.StatusNotActive, 8), dayEvent(statusSuspended, 5)),
		),
	}
}

func licenceExpiries() []definition {
	expiry := onDay(10)
	expiryEvent := withExpiry(expiry, dayEvent(statusValid, 1))
	return []definition{
		passes("L9-last-second", "The requested time is the end.", wantStateAt(expiry, "valid", onDay(1), expiryEvent)),
		passes("L9-renewed", "A later valid event has a later end.",
			wantStateAt(0, "valid", onDay(5), expiryEvent, withExpiry(onDay(20), dayEvent(statusValid, 5)))),
		passes("L9-no-end", "A later valid event removes the end.",
			wantStateAt(0, "valid", onDay(5), expiryEvent, withExpiry(lastSecond, dayEvent(statusValid, 5)))),
		passes("L9-tie-extended", "Of two ends with one effective time, the last in the log is the later, and counts.",
			wantStateAt(0, "valid", onDay(1), expiryEvent, withExpiry(onDay(20), dayEvent(statusValid, 1)))),
		passes(
			"L9-tie-of-affirmations",
			"Of two affirmations since 1970-01-02, the last in the log has the later end, and counts.",
			func(w *world) {
				const kind = statuslog.KindAffirmation
				affirmation := eventAbout(kind, anotherSubject, statusValid, statuslog.MinEffectiveTime)
				w.log(withExpiry(expiry, affirmation))
				w.log(withExpiry(onDay(20), affirmation))
				w.offerDefaults()
				w.wantSubject(kind, anotherSubject, "valid", statuslog.MinEffectiveTime)
			},
		),
		refused("L9-expired", "The requested time is a second after the end.",
			wantStateAt(expiry+1, "expired", expiry+1, expiryEvent)),
		refused("L9-end-kept", "A later valid event without expires keeps the end.",
			wantStateAt(0, "expired", expiry+1, expiryEvent, dayEvent(statusValid, 5))),
		refused("L9-latest-effective", "The last event in the log has a later end, but an earlier effective time.",
			wantStateAt(0, "expired",
				expiry+1, withExpiry(expiry, dayEvent(statusValid, 5)),
				withExpiry(onDay(20), dayEvent(statusValid, 1)))),
		refused("L9-tie", "Of two ends with one effective time, the last in the log counts.",
			wantStateAt(0, "expired", expiry+1, withExpiry(onDay(20), dayEvent(statusValid, 1)), expiryEvent)),
		refused(
			"L9-tie-of-listings",
			"Of two ends since 1970-01-02, the earlier counts, although it is not the last in the log.",
			wantStateAt(0, "expired",
				expiry+1, withExpiry(expiry, event(statusValid, statuslog.MinEffectiveTime)),
				withExpiry(lastSecond, event(statusValid, statuslog.MinEffectiveTime))),
		),
		refused("L9-suspended", "A suspended licence stays suspended after its end.",
			wantStateAt(0, "suspended", onDay(5), expiryEvent, dayEvent(statusSuspended, 5))),
	}
}

func voidEvents() []definition {
	revocation := dayEvent(statusRevoked, 5)

	// voidRevocation logs a void revocation, effective on day 5, between two lists of events that
	// count.
	voidRevocation := func(
		before, after []statuslog.Event,
		validAt trust.Time,
		status string,
		since trust.Time,
	) func(*world) {
		return func(w *world) {
			for _, e := range before {
				w.log(e)
			}

			w.logWithKey(key("stranger"), nil, revocation)
			wantStateAt(validAt, status, since, after...)(w)
		}
	}

	oneEvent := func(status statuslog.Status, n trust.Time) []statuslog.Event {
		return []statuslog.Event{dayEvent(status, n)}
	}

	// removeEvents logs events and then removes them by starting a new epoch. If refill is not nil,
	// it then appends to the new log.
	removeEvents := func(refill func(*world), status string, since trust.Time, events ...statuslog.Event) func(*world) {
		return func(w *world) {
			wantStateAt(0, status, since, events...)(w)
			w.clock += 60
			w.restartLog()
			if refill != nil {
				refill(w)
			}

			w.offerHead(accepted)
		}
	}

	expiry := onDay(10)
	expiryEvent := withExpiry(expiry, dayEvent(statusValid, 5))
	renewal := withExpiry(onDay(20), dayEvent(statusValid, 8))

	// voidExpiry logs expiryEvent as a void event between two lists of events that count.
	voidExpiry := func(
		before, after []statuslog.Event,
		validAt trust.Time,
		status string,
		since trust.Time,
	) func(*world) {
		return func(w *world) {
			for _, e := range before {
				w.log(e)
			}

			w.logWithKey(key("stranger"), nil, expiryEvent)
			wantStateAt(validAt, status, since, after...)(w)
		}
	}

	affirmedTwice := func(status string, since trust.Time, laterEvents ...statuslog.Event) func(*world) {
		return func(w *world) {
			w.log(eventAbout(statuslog.KindAffirmation, anotherSubject, statusValid, onDay(1)))
			w.logWithKey(
				key("stranger"),
				nil,
				withExpiry(expiry, eventAbout(statuslog.KindAffirmation, anotherSubject, statusValid, onDay(5))),
			)
			for _, e := range laterEvents {
				w.log(e)
			}

			w.offerDefaults()
			w.wantSubject(statuslog.KindAffirmation, anotherSubject, status, since)
		}
	}

	reinstatedUnder := func(subjectKey []byte, status string, since trust.Time) func(*world) {
		return func(w *world) {
			voidEvent := identifierEvent(oldSubjectKey, defaultIdentifier, statusRevoked, onDay(5))
			w.logWithKey(key("stranger"), nil, voidEvent)
			w.log(identifierEvent(subjectKey, defaultIdentifier, statusValid, onDay(7)))
			w.log(identifierEvent(newSubjectKey, defaultIdentifier, statusValid, onDay(8)))
			w.offerDefaultsWith(withSubjectKeys(newSubjectKey, oldSubjectKey))
			w.wantIdentifier(defaultIdentifier, status, since, oldSubjectKey, newSubjectKey)
		}
	}

	return []definition{
		passes("L10-own-subject-key", "A valid event under its own subject key settles a void revocation.",
			reinstatedUnder(oldSubjectKey, "valid", onDay(8))),
		refused("L10-other-subject-key", "Valid events under a different subject key do not settle a void revocation.",
			reinstatedUnder(newSubjectKey, "in-doubt", onDay(5))),
		passes("L10-end-not-passed", "The requested time is a void end.",
			voidExpiry(oneEvent(statusValid, 1), nil, expiry, "valid", onDay(1))),
		passes("L10-end-renewed", "A later valid event with an end settles a void end.",
			voidExpiry(nil, []statuslog.Event{renewal}, 0, "valid", onDay(8))),
		passes("L10-end-removed-and-renewed", "A new epoch removes an end together with its renewal.",
			removeEvents(nil, vector.None, 0, expiryEvent, renewal)),
		passes(
			"L10-end-affirmed-again",
			"A later affirmation without an end settles a void end.",
			affirmedTwice("valid",
				onDay(8), eventAbout(statuslog.KindAffirmation, anotherSubject, statusValid, onDay(8))),
		),
		refused(
			"L10-end-span-closed",
			"A later trust list closes the span before the leaf of an end that has passed.",
			func(w *world) {
				wantStateAt(0, "in-doubt", expiry+1, dayEvent(statusValid, 1), expiryEvent)(w)
				w.signList(closeSpan(1))
				w.offerHead(accepted)
			},
		),
		refused("L10-end-backdated",
			"An end that is earlier in the log does not settle a void one, although its effective time is later.",
			voidExpiry([]statuslog.Event{renewal}, nil, 0, "in-doubt", expiry+1)),
		refused("L10-end-not-stated", "A later valid event without expires does not settle a void end.",
			voidExpiry(nil, oneEvent(statusValid, 8), 0, "in-doubt", expiry+1)),
		refused(
			"L10-end-expired",
			"An end that counts has passed too.",
			voidExpiry([]statuslog.Event{withExpiry(onDay(12), dayEvent(statusValid, 1))}, nil, 0, "expired",
				onDay(12)+1),
		),
		refused("L10-end-removed", "A new epoch removes an end, and a later valid event without expires.",
			removeEvents(nil, "in-doubt", expiry+1, expiryEvent, dayEvent(statusValid, 8))),
		refused(
			"L10-end-logged-again",
			"The new epoch has the batch with the removed end again.",
			removeEvents(func(w *world) { w.logWithKey(w.StatusKey(), withNumber(1), expiryEvent) }, "expired",
				expiry+1, expiryEvent),
		),
		refused("L10-end-left-out", "The new epoch has the removed batch again, but without its end.",
			removeEvents(func(w *world) { w.logWithKey(w.StatusKey(), withNumber(1), dayEvent(statusValid, 5)) },
				"in-doubt", expiry+1, expiryEvent)),
		refused("L10-end-of-affirmation", "An affirmation with an end is void, and an earlier one has none.",
			affirmedTwice("in-doubt", expiry+1)),
		refused(
			"L10-removed-outside-span",
			"A new epoch removes a revocation that was outside its key's span when it arrived.",
			func(w *world) {
				w.log(dayEvent(statusValid, 1))
				w.log(revocation)
				w.offerDefaultsWith(closeSpan(1))
				w.clock += 60
				w.restartLog()
				w.offerHead(accepted)
				w.wantStatus("in-doubt", onDay(5), "fresh")
			},
		),
		passes("L10-wrong-signature", "A revocation with a wrong signature under a listed key is not void.",
			ignoredLeaf(func(w *world) { w.logForged(revocation) })),
		passes("L10-other-province", "A revocation in a batch of another province is not void.",
			ignoredLeaf(func(w *world) {
				w.logWithKey(w.StatusKey(), func(b *statuslog.Batch) { b.Province = zhejiang }, revocation)
			})),
		passes("L10-settled", "A later valid event with the same effective time settles a void one.",
			voidRevocation(nil, oneEvent(statusValid, 5), 0, "valid", onDay(5))),
		passes("L10-not-yet-effective", "The void event is effective a second after the requested time.",
			voidRevocation(nil, nil, onDay(5)-1, vector.None, 0)),
		passes("L10-removed-and-reversed", "A new epoch removes a revocation together with its correction.",
			removeEvents(nil, vector.None, 0, revocation, asCorrection(0, dayEvent(statusValid, 8)))),
		passes("L10-removed-and-lifted", "A new epoch removes a suspension together with the event that lifted it.",
			removeEvents(nil, vector.None, 0, dayEvent(statusSuspended, 5), dayEvent(statusValid, 8))),
		passes(
			"L10-removed-and-settled",
			"A valid event at a lower position settles a removed revocation, because it was recorded later.",
			removeEvents(func(w *world) { w.log(dayEvent(statusValid, 8)) }, "valid",
				onDay(8), dayEvent(statusValid, 1), revocation),
		),
		refused(
			"L10-span-closed",
			"A later trust list closes the span before the leaf of a revocation.",
			func(w *world) {
				wantStateAt(0, "in-doubt", onDay(5), dayEvent(statusValid, 1), revocation)(w)
				w.signList(closeSpan(1))
				w.offerHead(accepted)
			},
		),
		refused("L10-unlisted-key", "A revocation is signed with a key that the trust list lacks.",
			voidRevocation(nil, nil, onDay(5), "in-doubt", onDay(5))),
		refused("L10-valid-before", "The valid event has a later effective time, but precedes the void one in the log.",
			voidRevocation(oneEvent(statusValid, 8), nil, 0, "in-doubt", onDay(5))),
		refused("L10-valid-backdated",
			"The valid event follows the void one in the log, but has an earlier effective time.",
			voidRevocation(nil, oneEvent(statusValid, 4), 0, "in-doubt", onDay(5))),
		refused("L10-suspended", "A void event does not change a state other than valid.",
			voidRevocation(oneEvent(statusSuspended, 1), nil, 0, "suspended", onDay(1))),
		refused("L10-removed", "A new epoch removes a revocation.",
			removeEvents(nil, "in-doubt", onDay(5), revocation)),
		refused("L10-batch-number", "A revocation is in a batch that repeats the number of the previous batch.",
			func(w *world) {
				w.log(dayEvent(statusValid, 1))
				w.logWithKey(w.StatusKey(), withNumber(1), revocation)
				wantStateAt(0, "in-doubt", onDay(5))(w)
			}),
		refused("L10-compromise-lifts-nothing", "A compromise removes a revocation together with its correction.",
			func(w *world) {
				w.offerNational(accepted)
				pinnedHead, pinned := w.signPinnedHead()
				w.offerSignedHead(accepted, pinnedHead)
				w.log(revocation)
				w.log(asCorrection(0, dayEvent(statusValid, 8)))
				w.offerHead(accepted)

				w.offerNational(accepted, compromise(pinned))
				w.truncateLog(0)
				w.offerSignedHead(accepted, pinnedHead)
				w.wantStatus("in-doubt", onDay(5), "suspended")
			}),
		passes("L10-lifted-in-later-epoch",
			"Epoch 2 removes a suspension, and epoch 3 removes the valid event that settled it.",
			removeEvents(func(w *world) {
				w.log(dayEvent(statusValid, 8))
				w.offerHead(accepted)
				w.truncateLog(0)
				w.offerNational(accepted, inEpoch(3, w.logState()))
			}, vector.None, 0, dayEvent(statusSuspended, 5))),
		refused("L10-removed-final",
			"A new epoch removes a revocation, and a later valid event that was no correction.",
			removeEvents(nil, "in-doubt", onDay(5), revocation, dayEvent(statusValid, 8))),
		refused("L10-logged-again", "The new epoch has the removed batch again.",
			removeEvents(func(w *world) { w.logWithKey(w.StatusKey(), withNumber(1), revocation) }, "revoked",
				onDay(5), revocation)),
	}
}

// wantIdentifier expects a state for the licence with the given identifier, from a reader that has
// subjectKeys.
func (w *world) wantIdentifier(id, status string, since trust.Time, subjectKeys ...[]byte) {
	w.wantStatus(status, since, "fresh")
	if status == vector.Unavailable {
		w.wantUnavailable()
	}

	w.vector.Query.Status.Handle = ""
	w.vector.Query.Status.Identifier = id
	w.vector.SubjectKeys = subjectKeys
}

// identifierEvent returns a status event for the licence with the given identifier.
func identifierEvent(subjectKey []byte, id string, status statuslog.Status, effective trust.Time) statuslog.Event {
	return eventAbout(statuslog.KindCredential, subjectOfIdentifier(subjectKey, id), status, effective)
}

// offerDefaultsWith is like offerDefaults, but applies edits to the first trust list.
func (w *world) offerDefaultsWith(edits ...edit) {
	w.offerNational(accepted)
	w.signList(edits...)
	w.offerHead(accepted)
}

func licenceSubjects() []definition {
	revokeAndQuery := func(loggedID, queriedID string) func(*world) {
		return func(w *world) {
			w.log(identifierEvent(newSubjectKey, loggedID, statusRevoked, start))
			w.offerDefaultsWith(withSubjectKeys(newSubjectKey))
			w.wantIdentifier(queriedID, "revoked", start, newSubjectKey)
		}
	}

	return []definition{
		passes("L11-identifier", "The subject is derived from a 证照标识.",
			revokeAndQuery(defaultIdentifier, defaultIdentifier)),
		passes(
			"L11-spelling",
			"The identifier is asked for in lower case and without its root.",
			revokeAndQuery(
				defaultIdentifier,
				strings.ToLower(strings.TrimPrefix(defaultIdentifier, "1.2.156.3005.2.")),
			),
		),
		passes(
			"L11-two-keys",
			"An event under the earlier subject key lifts a suspension under the current one.",
			func(w *world) {
				w.log(identifierEvent(newSubjectKey, defaultIdentifier, statusSuspended, onDay(5)))
				w.log(identifierEvent(oldSubjectKey, defaultIdentifier, statusValid, onDay(5)))
				w.offerDefaultsWith(withSubjectKeys(newSubjectKey, oldSubjectKey))
				w.wantIdentifier(defaultIdentifier, "valid", onDay(5), oldSubjectKey, newSubjectKey)
			},
		),
		refused("L11-key-missing", "The reader lacks the earlier of two subject keys.", func(w *world) {
			w.offerDefaultsWith(withSubjectKeys(newSubjectKey, oldSubjectKey))
			w.wantIdentifier(defaultIdentifier, vector.Unavailable, 0, newSubjectKey)
		}),
		refused("L11-key-dropped", "The second trust list drops the subject key of the first.", func(w *world) {
			w.offerDefaultsWith(withSubjectKeys(oldSubjectKey))
			w.signList(withSubjectKeys(newSubjectKey))
			w.offerHead(accepted)
			w.wantIdentifier(defaultIdentifier, vector.Unavailable, 0, oldSubjectKey, newSubjectKey)
		}),
	}
}

func longHistories() []definition {
	const overflowSince = day // 1970-01-02T00:00:00Z

	// logMany logs n events in one batch: n-1 valid events followed by lastEvent.
	logMany := func(w *world, n int, lastEvent statuslog.Event) {
		var events []statuslog.Event
		for i := range trust.Time(n - 1) {
			events = append(events, eventAbout(lastEvent.Kind, lastEvent.Subject, statusValid, onDay(1)+i))
		}

		w.log(append(events, lastEvent)...)
	}

	wantAfterMany := func(
		n int,
		lastStatus statuslog.Status,
		validAt trust.Time,
		status string,
		since trust.Time,
	) func(*world) {
		return func(w *world) {
			logMany(w, n, dayEvent(lastStatus, 5))
			wantStateAt(validAt, status, since)(w)
		}
	}

	return []definition{
		passes("L12-64-events", "The history has 64 events.", wantAfterMany(64, statusValid, 0, "valid", onDay(5))),
		refused("L12-65-events", "The history has 65 valid events.",
			wantAfterMany(65, statusValid, 0, "other", overflowSince)),
		refused("L12-last-final", "The last of 65 events is final.",
			wantAfterMany(65, statusRevoked, 0, "revoked", onDay(5))),
		refused("L12-last-not-effective", "The last of 65 events is final, and effective after the requested time.",
			wantAfterMany(65, statusRevoked, onDay(4), "other", overflowSince)),
		refused(
			"L12-two-keys",
			"A valid event under the current subject key follows 65 events under the earlier one.",
			func(w *world) {
				logMany(w, 65, identifierEvent(oldSubjectKey, defaultIdentifier, statusValid, onDay(5)))
				w.log(identifierEvent(newSubjectKey, defaultIdentifier, statusValid, onDay(8)))
				w.offerDefaultsWith(withSubjectKeys(newSubjectKey, oldSubjectKey))
				w.wantIdentifier(defaultIdentifier, "other", overflowSince, oldSubjectKey, newSubjectKey)
			},
		),
	}
}
