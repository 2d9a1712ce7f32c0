package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// licenceVectors covers steps 7 to 9, as far as they concern the licence.
func licenceVectors() []definition {
	return slices.Concat(licenceDates(), licenceStatuses(), licenceIdentifiers(), absentEvents(), agedVerdicts())
}

func licenceDates() []definition {
	expiresAt := func(expiry trust.Time) func(*scenario) { return func(s *scenario) { s.code.expiresAt = expiry } }
	validFrom := func(notBefore trust.Time) func(*scenario) {
		return func(s *scenario) { s.code.notBefore = notBefore }
	}

	presentationUntil := func(expiry trust.Time) func(*scenario) {
		return func(s *scenario) {
			s.code.kind = 1
			s.code.issuedAt = expiry - day
			s.code.expiresAt = expiry
		}
	}

	const restOfDay10 = 8*hour - 1 // counted from onDay(10), which is 16:00 in China
	untilDay10 := func(validAt trust.Time) func(*scenario) {
		return func(s *scenario) {
			s.addField("有效期至", "2027-01-10")
			s.code.expiresAt = start + day
			s.query.ValidAt = validAt
		}
	}

	return []definition{
		passes("V10-last-second", "Now is the credential's last second.", wantValid(expiresAt(start))),
		passes(
			"V10-valid-then",
			"The credential has expired, but the requested time is its last second.",
			wantValid(func(s *scenario) {
				s.code.expiresAt = onDay(10)
				s.query.ValidAt = onDay(10)
			}),
		),
		passes(
			"V10-within-skew",
			"The time of issue and the start of validity are skew after now.",
			wantValid(func(s *scenario) {
				s.code.issuedAt = start + defaultSkew
				s.code.notBefore = start + defaultSkew
			}),
		),
		passes("V10-presentation", "Now is the last second of a presentation code of 24 hours.",
			wantValid(presentationUntil(start))),
		passes("V10-face-last-second",
			"The requested time is the last second, in China, of the day on which the face ends.",
			wantValid(untilDay10(onDay(10)+restOfDay10))),
		passes("V10-face-placeholder", "The end on the face is the placeholder 1900-01-01.",
			wantValid(func(s *scenario) { s.addField("有效期至", "1900-01-01") })),
		refused("V10-expired", "Now is a second after the credential's end.",
			wantInvalid("expired", expiresAt(start-1))),
		refused("V10-expired-in-log", "The log gives the licence an end a second before now.",
			wantInvalid("expired", func(s *scenario) { s.log(withExpiry(start-1, event(statusValid, timeOfIssue))) })),
		refused("V10-face-expired",
			"The requested time is a second after the day on which the face ends, and before exp.",
			wantInvalid("expired", untilDay10(onDay(10)+restOfDay10+1))),
		refused("V10-presentation-expired", "Now is a second after the end of a presentation code.",
			wantInvalid("presentation-expired", presentationUntil(start-1))),
		refused("V10-not-yet-valid", "The start of validity is a second more than skew after now.",
			wantInvalid("not-yet-valid", validFrom(start+defaultSkew+1))),
		refused("V10-face-not-yet-valid", "The face begins tomorrow.", wantInvalid("not-yet-valid", func(s *scenario) {
			s.addField("有效期自", "2027-01-16")
		})),
		refused("V10-face-pinyin-expired", "The field jzyxq ends the licence yesterday.",
			wantInvalid("expired", func(s *scenario) { s.addField("jzyxq", "2027-01-14") })),
		refused("V10-face-pinyin-not-yet-valid", "The field ksyxq starts the licence tomorrow.",
			wantInvalid("not-yet-valid", func(s *scenario) { s.addField("ksyxq", "2027-01-16") })),
		refused("V10-not-yet-issued", "The time of issue is a second more than skew after the requested time.",
			wantInvalid("not-yet-valid", func(s *scenario) { s.query.ValidAt = timeOfIssue - defaultSkew - 1 })),
		refused("V10-face-unreadable", "The end on the face is no date, and the code has no exp.",
			wantUnknown("content-unconfirmed", func(s *scenario) { s.addField("有效期至", "见附页") })),
	}
}

func licenceStatuses() []definition {
	withStatus := func(status statuslog.Status) func(*scenario) {
		return func(s *scenario) { s.log(dayEvent(status, 8)) }
	}

	suspendedFor := func(age trust.Time) func(*scenario) {
		return func(s *scenario) {
			withStatus(statusSuspended)(s)
			s.publish()
			s.clock += age
		}
	}

	// The anchor is not granted the format, so the first reason comes from step 5 unless step 8
	// fails. Otherwise, either of two reasons from step 8 could come first.
	silentFor := func(seconds trust.Time) func(*scenario) {
		return func(s *scenario) {
			withStatus(statusSuspended)(s)
			s.setHeartbeats(60, onDay(1), start-seconds)
			s.anchor().Formats = []string{"OFD"}
		}
	}

	// transferred transfers the licence, and has Zhejiang log the successor as valid.
	transfer := func(s *scenario) {
		z := s.admitProvince(zhejiang)
		transferEvent := dayEvent(statuslog.StatusTransferred, 8)
		transferEvent.Successor = &statuslog.Link{Province: zhejiang, Subject: anotherSubject}
		s.log(transferEvent)
		z.log(eventAbout(statuslog.KindCredential, anotherSubject, statusValid, onDay(9)))
		s.publish()
		z.offerHead(accepted)
	}

	return []definition{
		passes("V11-lifted", "A suspension was lifted.", wantValid(func(s *scenario) {
			s.log(dayEvent(statusSuspended, 8), dayEvent(statusValid, 9))
		})),
		passes(
			"V11-before-revocation",
			"The requested time is a second before the revocation.",
			wantValid(func(s *scenario) {
				withStatus(statusRevoked)(s)
				s.query.ValidAt = onDay(8) - 1
			}),
		),
		passes("V11-other-authority", "Another authority has revoked the subject.", wantValid(func(s *scenario) {
			s.logBy(s.addSecondAuthority(), dayEvent(statusRevoked, 8))
		})),
		refused("V11-revoked", "The licence is revoked.", wantInvalid("credential-revoked", withStatus(statusRevoked))),
		refused("V11-rescinded", "The licence is rescinded.",
			wantInvalid("credential-terminated", withStatus(statuslog.StatusRescinded))),
		refused("V11-cancelled", "The licence is cancelled.",
			wantInvalid("credential-terminated", withStatus(statusCancelled))),
		refused("V11-lapsed", "The licence has lapsed.",
			wantInvalid("credential-terminated", withStatus(statuslog.StatusLapsed))),
		refused("V11-superseded", "The licence is superseded.",
			wantInvalid("credential-superseded", withStatus(statuslog.StatusSuperseded))),
		refused("V11-not-active", "The licence is not active.",
			wantInvalid("credential-not-active", withStatus(statuslog.StatusNotActive))),
		refused("V11-suspended", "The licence is suspended, in the last second of the data's grace.",
			wantInvalid("credential-suspended", suspendedFor(defaultMaxHeadAge+defaultGrace))),
		refused("V11-suspended-past-grace", "The licence is suspended, and the data has expired.",
			wantUnknown("data-past-grace", suspendedFor(defaultMaxHeadAge+defaultGrace+1))),
		refused("V11-suspended-on-time",
			"The licence is suspended, and now is after latest + interval + grace, but the authority is not overdue.",
			wantInvalid("credential-suspended", func(s *scenario) {
				s.setHeartbeats(60, onDay(1), start)
				suspendedFor(defaultMaxHeadAge + defaultGrace)(s)
			})),
		refused("V11-suspended-overdue",
			"The licence is suspended, and now is latest + interval + grace of its overdue authority. The anchor also lacks the format.",
			wantInvalid("credential-suspended", silentFor(60+defaultGrace))),
		refused("V11-suspended-long-overdue",
			"The licence is suspended, and now is a second after latest + interval + grace. Step 8 does not fail, so the first reason is that the anchor lacks the format.",
			wantUnknown("enrolment-incomplete", silentFor(60+defaultGrace+1))),
		refused(
			"F5-shortest-interval",
			"As in V11-suspended-long-overdue, but only by the shorter interval of a withdrawn anchor of the authority.",
			wantUnknown("enrolment-incomplete", func(s *scenario) {
				silentFor(60 + defaultGrace + 1)(s)
				s.anchor().StatusCoverage.Interval = 3600
				former := s.addAnchor("police-old", defaultAuthority, s.certify(s.Root, "former signer"))
				former.Status = "withdrawn"
				former.StatusCoverage.Interval = 60
			}),
		),
		refused("V11-transfer-with-successor",
			"The licence is transferred, and its successor is valid in the other province.",
			wantUnknown("transfer-pending", transfer)),
		refused("V11-transfer-without-successor", "The licence is transferred without a successor.",
			wantUnknown("transfer-pending", withStatus(statuslog.StatusTransferred))),
		refused("V11-other", "The licence has the status other.",
			wantUnknown("status-unknown", withStatus(statuslog.StatusOther))),
		refused("V11-in-doubt", "A revocation of the licence is void.",
			wantUnknown("status-unknown", func(s *scenario) {
				s.logWithKey(key("stranger"), nil, dayEvent(statusRevoked, 8))
			})),
	}
}

// showVersion shows the given version of the default licence. statuses holds the statuses of
// versions 1, 2 and so on.
func showVersion(version int, statuses ...statuslog.Status) func(*scenario) {
	return func(s *scenario) {
		s.shareSubjectKey()
		s.addIdentifier(versionedID(defaultAuthority, version))
		for i, status := range statuses {
			s.log(identifierEvent(newSubjectKey, versionedID(defaultAuthority, i+1), status, onDay(8)))
		}
	}
}

func licenceIdentifiers() []definition {
	// withFileOfVersion2 revokes version 1, and fixes the subject of version 2 for a file.
	withFileOfVersion2 := func(shownVersion int) func(*scenario) {
		return func(s *scenario) {
			showVersion(shownVersion, statusRevoked)(s)
			id := versionedID(defaultAuthority, 2)
			e := identifierEvent(newSubjectKey, id, statusValid, statuslog.MinEffectiveTime)
			e.SourceStatusCode = "of-file"
			s.log(e)
		}
	}

	return []definition{
		passes("V11-of-file", "Version 2 has only an of-file event, and version 1 is revoked.",
			wantValid(withFileOfVersion2(2))),
		passes("V11-lower-of-file",
			"Version 3 has no event, version 2 has only an of-file event, and version 1 is revoked.",
			wantValid(withFileOfVersion2(3))),
		passes("V11-lower-earliest-void",
			"Version 2 has no event. Version 1 has a void cancellation, followed by a void revocation.",
			wantValid(func(s *scenario) {
				showVersion(2)(s)
				for _, status := range []statuslog.Status{statusCancelled, statusRevoked} {
					e := identifierEvent(newSubjectKey, defaultIdentifier, status, onDay(8))
					s.logWithKey(key("stranger"), nil, e)
				}
			})),
		passes("L11-check-character",
			"Version 1 is revoked. The identifier of version 2 has a wrong check character, so it has no lower versions.",
			wantValid(func(s *scenario) {
				id := versionedID(defaultAuthority, 2)
				checkIndex := len(id) - 1
				s.shareSubjectKey()
				s.addIdentifier(id[:checkIndex] + defaultIdentifier[checkIndex:])
				s.log(identifierEvent(newSubjectKey, defaultIdentifier, statusRevoked, onDay(8)))
			})),
		refused("V11-lower-suspended", "Version 2 has no event, and version 1 is suspended.",
			wantUnknown("status-unknown", showVersion(2, statuslog.StatusSuspended))),
		refused("V11-lower-rescinded", "Version 2 has no event, and version 1 is rescinded.",
			wantUnknown("status-unknown", showVersion(2, statuslog.StatusRescinded))),
		passes("V11-lower-lapsed", "Version 2 has no event, and version 1 has lapsed.",
			wantValid(showVersion(2, statuslog.StatusLapsed))),
		passes("V11-version-stated", "Version 2 is valid, and version 1 is revoked.",
			wantValid(showVersion(2, statusRevoked, statusValid))),
		passes("V11-nearest-lower", "Version 3 has no event, version 2 is valid, and version 1 is revoked.",
			wantValid(showVersion(3, statusRevoked, statusValid))),
		refused("V11-eight-lower", "Version 9 is shown. Only version 1 has an event, a revocation.",
			wantUnknown("status-unknown", showVersion(9, statusRevoked))),
		passes("V11-nine-lower", "Version 10 is shown. Only version 1 has an event, a revocation.",
			wantValid(showVersion(10, statusRevoked))),
		refused("V11-lower-in-doubt", "Version 2 has no event, and a revocation of version 1 is void.",
			wantUnknown("status-unknown", func(s *scenario) {
				showVersion(2)(s)
				s.logWithKey(
					key("stranger"),
					nil,
					identifierEvent(newSubjectKey, defaultIdentifier, statusRevoked, onDay(8)),
				)
			})),
		passes(
			"V11-printed-number",
			"The code's printed number is revoked as the identifier of some credential.",
			wantValid(func(s *scenario) {
				s.shareSubjectKey()
				s.addField("证照编号", printedNumber)
				s.log(identifierEvent(newSubjectKey, printedNumber, statusRevoked, onDay(8)))
			}),
		),
		refused(
			"V11-odd-identifier",
			"The code's identifier is no 证照标识, and is revoked.",
			wantInvalid("credential-revoked", func(s *scenario) {
				s.shareSubjectKey()
				s.addField("证照标识", printedNumber)
				s.log(identifierEvent(newSubjectKey, printedNumber, statusRevoked, onDay(8)))
			}),
		),
		refused(
			"V11-earlier-subject-key",
			"The identifier is revoked under another subject key than that of the code's handle.",
			wantInvalid("credential-revoked", func(s *scenario) {
				s.listEdits = []edit{withSubjectKeys(newSubjectKey, oldSubjectKey)}
				s.vector.SubjectKeys = [][]byte{oldSubjectKey, newSubjectKey}
				s.addIdentifier(defaultIdentifier)
				s.log(identifierEvent(oldSubjectKey, defaultIdentifier, statusRevoked, onDay(8)))
			}),
		),
	}
}

func absentEvents() []definition {
	const (
		notReady = "verifier-not-ready"
		unknown  = "status-unknown"
	)
	validAt := func(t trust.Time) func(*scenario) { return func(s *scenario) { s.query.ValidAt = t } }
	firstHeartbeat := func(firstAt trust.Time) func(*scenario) {
		return func(s *scenario) {
			s.setHeartbeats(60, firstAt, start)
			s.query.ValidAt = onDay(10)
		}
	}

	coveredFrom := func(since trust.Time) func(*scenario) {
		return func(s *scenario) { s.anchor().StatusCoverage.Since = since }
	}

	positiveFrom := func(since trust.Time, events ...statuslog.Event) func(*scenario) {
		return func(s *scenario) {
			s.anchor().StatusCoverage.PositiveSince = since
			for _, e := range events {
				s.log(e)
			}
		}
	}

	listing := event(statusValid, statuslog.MinEffectiveTime)
	pin := listing
	pin.SourceStatusCode = "of-file"

	noCoverage := func(s *scenario) { s.anchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone} }
	return []definition{
		passes(
			"V12-identifier",
			"The handle belongs to the identifier, and the reader has the subject key.",
			wantValid(func(s *scenario) {
				s.shareSubjectKey()
				s.addIdentifier(defaultIdentifier)
			}),
		),
		passes("V12-only-a-handle",
			"The reader lacks the subject key, and the code has neither an identifier nor a number.",
			wantValid(func(s *scenario) { s.listEdits = []edit{withSubjectKeys(newSubjectKey)} })),
		passes("V12-at-first-heartbeat", "The requested time is that of the first heartbeat.",
			wantValid(firstHeartbeat(onDay(10)))),
		passes("V12-within-skew", "The requested time is skew after now.", wantValid(validAt(start+defaultSkew))),
		passes("V12-coverage-begins", "The coverage begins now.", wantValid(coveredFrom(start))),
		passes(
			"V12-state-before-coverage",
			"The coverage has not begun, but the licence has the state valid.",
			wantValid(func(s *scenario) {
				coveredFrom(start + 1)(s)
				s.log(dayEvent(statusValid, 8))
			}),
		),
		passes("V12-no-coverage", "The coverage is none, and the licence has no state.",
			wantNote("status-not-published", noCoverage)),
		refused(
			"V12-revoked-without-coverage",
			"The coverage is none, but the log has a revocation.",
			wantInvalid("credential-revoked", func(s *scenario) {
				noCoverage(s)
				s.log(dayEvent(statusRevoked, 8))
			}),
		),
		refused(
			"V12-unavailable",
			"The national list has begun an epoch of which the reader has no head.",
			wantUnknown(notReady, func(s *scenario) {
				s.publish()
				s.restartLog()
			}),
		),
		refused(
			"V12-identifier-without-key",
			"The code has an identifier, and the reader lacks the subject key.",
			wantUnknown(notReady, func(s *scenario) {
				s.listEdits = []edit{withSubjectKeys(newSubjectKey)}
				s.addIdentifier(defaultIdentifier)
			}),
		),
		refused("V12-no-key-named", "The code has an identifier, and the trust list names no subject key.",
			wantUnknown(notReady, func(s *scenario) { s.addIdentifier(defaultIdentifier) })),
		refused(
			"V12-overdue",
			"The licence has the state valid, but its authority is overdue.",
			wantUnknown("status-not-reported", func(s *scenario) {
				s.log(dayEvent(statusValid, 8))
				s.setHeartbeats(60, onDay(1), start-hour)
			}),
		),
		refused("V12-before-first-heartbeat", "The requested time is a second before the first heartbeat.",
			wantUnknown(unknown, firstHeartbeat(onDay(10)+1))),
		refused("V12-future", "The requested time is a second more than skew after now.",
			wantUnknown("valid-at-in-future", validAt(start+defaultSkew+1))),
		refused(
			"V12-stray-handle",
			"The handle does not belong to the identifier.",
			wantUnknown(unknown, func(s *scenario) {
				s.shareSubjectKey()
				s.addField("证照标识", defaultIdentifier)
			}),
		),
		refused("V12-before-coverage", "The coverage begins a second after now, and the licence has no state.",
			wantUnknown(unknown, coveredFrom(start+1))),
		refused(
			"V12-listed-before-coverage",
			"The coverage begins a second after now, and the licence is valid since 1970-01-02.",
			wantUnknown(unknown, func(s *scenario) {
				coveredFrom(start + 1)(s)
				s.log(listing)
			}),
		),
		passes("V12-positive-later", "The licence has no state, and positiveSince is a second after now.",
			wantValid(positiveFrom(start+1))),
		passes("V12-positive-listed", "positiveSince is now, and the licence is valid since 1970-01-02.",
			wantValid(positiveFrom(start, listing))),
		passes("V12-positive-linked-permanent",
			"positiveSince is now, and the event that fixes the subject for a file also declares the licence permanent.",
			wantValid(positiveFrom(start, withExpiry(lastSecond, pin)))),
		refused("V12-positive-other-anchor",
			"The licence has no state, and only a withdrawn anchor of its authority has a positiveSince.",
			wantUnknown(unknown, addPositiveAnchor)),
		refused("V12-positive-earliest",
			"As in V12-positive-other-anchor, but the licence's own anchor has a positiveSince a second after now.",
			wantUnknown(unknown, func(s *scenario) {
				positiveFrom(start + 1)(s)
				addPositiveAnchor(s)
			})),
		passes("V12-positive-coverage-none",
			"As in V12-positive-other-anchor, but the licence's own anchor has the coverage none.",
			wantNote("status-not-published", func(s *scenario) {
				noCoverage(s)
				addPositiveAnchor(s)
			})),
		refused("V12-positive-only-a-handle",
			"As in V12-positive-unlisted, but the reader lacks a subject key, which the code does not need.",
			wantUnknown(unknown, func(s *scenario) {
				positiveFrom(start)(s)
				s.listEdits = []edit{withSubjectKeys(newSubjectKey)}
			})),
		refused("V12-positive-unlisted", "The licence has no state, and positiveSince is now.",
			wantUnknown(unknown, positiveFrom(start))),
		refused("V12-positive-only-linked",
			"positiveSince is now, and the licence's only event fixes the subject for a file.",
			wantUnknown(unknown, positiveFrom(start, pin))),
		refused(
			"V12-positive-past",
			"The licence has no state, positiveSince is now, and the requested time is earlier.",
			wantUnknown(unknown, func(s *scenario) {
				positiveFrom(start)(s)
				validAt(onDay(10))(s)
			}),
		),
		refused(
			"V12-positive-requested",
			"The licence has no state, and both positiveSince and the requested time are a second after now.",
			wantUnknown(unknown, func(s *scenario) {
				positiveFrom(start + 1)(s)
				validAt(start + 1)(s)
			}),
		),
	}
}

func agedVerdicts() []definition {
	// advance publishes the data, runs extraStep unless it is nil, and then advances the clock.
	advance := func(seconds trust.Time, extraStep func(*scenario)) func(*scenario) {
		return func(s *scenario) {
			s.publish()
			if extraStep != nil {
				extraStep(s)
			}

			s.clock += seconds
		}
	}

	acceptStale := func(steps func(*scenario)) func(*scenario) {
		return func(s *scenario) {
			s.query.AcceptStale = true
			steps(s)
		}
	}

	const staleAge = defaultMaxHeadAge + 1
	contest := func(s *scenario) { s.contestNational() }
	equivocate := func(s *scenario) { s.contradictHead() }
	dueSoon := []edit{set("nextUpdate", start+100)}
	return []definition{
		passes("V15-fresh", "The head is exactly maxHeadAge old.", wantValid(advance(defaultMaxHeadAge, nil))),
		passes("V15-stale-accepted", "The request accepts stale data, in the last second of its grace.",
			wantNote("stale-accepted", acceptStale(advance(defaultMaxHeadAge+defaultGrace, nil)))),
		passes("V15-clock-within-skew", "The clock is skew behind the time at which the reader accepted the head.",
			wantValid(advance(-defaultSkew, nil))),
		refused("V15-expired", "The request accepts stale data, but the data has expired.",
			wantUnknown("data-past-grace", acceptStale(advance(staleAge+defaultGrace, nil)))),
		refused(
			"V15-national-list",
			"The national list is past its nextUpdate, and the head is stale too.",
			wantUnknown("verifier-not-ready", func(s *scenario) {
				s.nationalEdits = dueSoon
				advance(staleAge, nil)(s)
			}),
		),
		refused("V15-contested", "The national list is contested, and the head is stale too.",
			wantUnknown("equivocation", advance(staleAge, contest))),
		refused(
			"V15-trust-list",
			"The trust list is past its nextUpdate.",
			wantUnknown("stale-data", func(s *scenario) {
				s.listEdits = dueSoon
				advance(101, nil)(s)
			}),
		),
		refused("V15-head", "The head is stale, and the province has equivocated too.",
			wantUnknown("stale-data", advance(staleAge, equivocate))),
		refused("V15-equivocated", "The province has equivocated.",
			wantUnknown("equivocation", advance(0, equivocate))),
		refused(
			"V15-higher-list",
			"The head names a higher national list.",
			wantUnknown("verifier-not-ready",
				advance(0, func(s *scenario) { s.offerHead(accepted, withHigherList("a")) })),
		),
		refused(
			"V15-clock-behind",
			"The clock is a second more than skew behind, so the credential's end is not judged.",
			wantUnknown("clock-in-doubt", func(s *scenario) {
				s.code.expiresAt = onDay(10)
				advance(-defaultSkew-1, nil)(s)
			}),
		),
	}
}

// addPositiveAnchor gives the default authority a withdrawn anchor whose positive coverage starts now.
func addPositiveAnchor(s *scenario) {
	other := s.addAnchor("police-other", defaultAuthority, s.certify(s.Root, "other signer"))
	other.Status = list.Withdrawn
	other.StatusCoverage.PositiveSince = start
}
