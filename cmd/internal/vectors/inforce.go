package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// verdictLicences has steps 7 to 9, as far as they concern the licence.
func verdictLicences() []definition {
	return slices.Concat(licenceDates(), licenceStatuses(), licenceNames(), absentEvents(), agedVerdicts())
}

func licenceDates() []definition {
	ending := func(end trust.Time) func(*showing) { return func(s *showing) { s.code.expires = end } }
	beginning := func(from trust.Time) func(*showing) { return func(s *showing) { s.code.notBefore = from } }
	presented := func(end trust.Time) func(*showing) {
		return func(s *showing) {
			s.code.kind = 1
			s.code.issued = end - day
			s.code.expires = end
		}
	}

	const lastOfDay10 = 8*hour - 1 // after onDay(10), which is 16:00 in China
	untilDay10 := func(at trust.Time) func(*showing) {
		return func(s *showing) {
			s.states("有效期至", "2027-01-10")
			s.code.expires = start + day
			s.query.ValidAt = at
		}
	}

	return []definition{
		passes("V10-last-second", "Now is the credential's last second.", shownValid(ending(start))),
		passes(
			"V10-valid-then",
			"The credential has expired, but the requested time is its last second.",
			shownValid(func(s *showing) {
				s.code.expires = onDay(10)
				s.query.ValidAt = onDay(10)
			}),
		),
		passes(
			"V10-within-skew",
			"The time of issue and the start of validity are skew after now.",
			shownValid(func(s *showing) {
				s.code.issued = start + usualSkew
				s.code.notBefore = start + usualSkew
			}),
		),
		passes(
			"V10-presentation",
			"Now is the last second of a presentation code of 24 hours.",
			shownValid(presented(start)),
		),
		passes(
			"V10-face-last-second",
			"The requested time is the last second, in China, of the day on which the face ends.",
			shownValid(untilDay10(onDay(10)+lastOfDay10)),
		),
		refused("V10-expired", "Now is a second after the credential's end.", shownInvalid("expired", ending(start-1))),
		refused("V10-expired-in-log", "The log gives the licence an end a second before now.",
			shownInvalid("expired", func(s *showing) { s.log(expiring(start-1, event(isValid, timeOfIssue))) })),
		refused(
			"V10-face-expired",
			"The requested time is a second after the day on which the face ends, and before exp.",
			shownInvalid("expired", untilDay10(onDay(10)+lastOfDay10+1)),
		),
		refused(
			"V10-presentation-expired",
			"Now is a second after the end of a presentation code.",
			shownInvalid("presentation-expired", presented(start-1)),
		),
		refused(
			"V10-not-yet-valid",
			"The start of validity is a second more than skew after now.",
			shownInvalid("not-yet-valid", beginning(start+usualSkew+1)),
		),
		refused("V10-face-not-yet-valid", "The face begins tomorrow.", shownInvalid("not-yet-valid", func(s *showing) {
			s.states("有效期自", "2027-01-16")
		})),
		refused("V10-not-yet-issued", "The time of issue is a second more than skew after the requested time.",
			shownInvalid("not-yet-valid", func(s *showing) { s.query.ValidAt = timeOfIssue - usualSkew - 1 })),
		refused("V10-face-unreadable", "The end on the face is no date, and the code has no exp.",
			shownUnknown("content-unconfirmed", func(s *showing) { s.states("有效期至", "见附页") })),
	}
}

func licenceStatuses() []definition {
	has := func(status statuslog.Status) func(*showing) { return func(s *showing) { s.log(dayEvent(status, 8)) } }
	suspendedFor := func(age trust.Time) func(*showing) {
		return func(s *showing) {
			has(isSuspended)(s)
			s.publish()
			s.clock += age
		}
	}

	// The anchor lacks the format, so that step 5 has the first reason unless step 8 fails.
	// Otherwise two reasons of step 8 could be first.
	silentFor := func(seconds trust.Time) func(*showing) {
		return func(s *showing) {
			has(isSuspended)(s)
			s.confirms(60, onDay(1), start-seconds)
			s.anchor().Formats = []string{"OFD"}
		}
	}

	// transferred lets Zhejiang log the successor as valid.
	transferred := func(s *showing) {
		z := s.admit(zhejiang)
		out := dayEvent(statuslog.StatusTransferred, 8)
		out.Successor = &statuslog.Link{Province: zhejiang, Subject: anotherSubject}
		s.log(out)
		z.log(eventAbout(statuslog.KindCredential, anotherSubject, isValid, onDay(9)))
		s.publish()
		z.head(accepted)
	}

	return []definition{
		passes("V11-lifted", "A suspension was lifted.", shownValid(func(s *showing) {
			s.log(dayEvent(isSuspended, 8), dayEvent(isValid, 9))
		})),
		passes(
			"V11-before-revocation",
			"The requested time is a second before the revocation.",
			shownValid(func(s *showing) {
				has(isRevoked)(s)
				s.query.ValidAt = onDay(8) - 1
			}),
		),
		passes("V11-other-authority", "Another authority has revoked the subject.", shownValid(func(s *showing) {
			s.logBy(s.secondAuthority(), dayEvent(isRevoked, 8))
		})),
		refused("V11-revoked", "The licence is revoked.", shownInvalid("credential-revoked", has(isRevoked))),
		refused(
			"V11-rescinded",
			"The licence is rescinded.",
			shownInvalid("credential-terminated", has(statuslog.StatusRescinded)),
		),
		refused("V11-cancelled", "The licence is cancelled.", shownInvalid("credential-terminated", has(isCancelled))),
		refused(
			"V11-lapsed",
			"The licence has lapsed.",
			shownInvalid("credential-terminated", has(statuslog.StatusLapsed)),
		),
		refused(
			"V11-superseded",
			"The licence is superseded.",
			shownInvalid("credential-superseded", has(statuslog.StatusSuperseded)),
		),
		refused(
			"V11-not-active",
			"The licence is not active.",
			shownInvalid("credential-not-active", has(statuslog.StatusNotActive)),
		),
		refused(
			"V11-suspended",
			"The licence is suspended, in the last second of the data's grace.",
			shownInvalid("credential-suspended", suspendedFor(usualMaxHeadAge+usualGrace)),
		),
		refused(
			"V11-suspended-past-grace",
			"The licence is suspended, and the data has expired.",
			shownUnknown("data-past-grace", suspendedFor(usualMaxHeadAge+usualGrace+1)),
		),
		refused(
			"V11-suspended-overdue",
			"The licence is suspended, and now is latest + interval + grace of its overdue authority. The anchor also lacks the format.",
			shownInvalid("credential-suspended", silentFor(60+usualGrace)),
		),
		refused(
			"V11-suspended-long-overdue",
			"The licence is suspended, and now is a second after latest + interval + grace. Step 8 does not fail, so the first reason is that the anchor lacks the format.",
			shownUnknown("enrolment-incomplete", silentFor(60+usualGrace+1)),
		),
		refused(
			"V11-transfer-with-successor",
			"The licence is transferred, and its successor is valid in the other province.",
			shownUnknown("transfer-pending", transferred),
		),
		refused(
			"V11-transfer-without-successor",
			"The licence is transferred without a successor.",
			shownUnknown("transfer-pending", has(statuslog.StatusTransferred)),
		),
		refused(
			"V11-other",
			"The licence has the status other.",
			shownUnknown("status-unknown", has(statuslog.StatusOther)),
		),
		refused("V11-in-doubt", "A revocation of the licence is void.",
			shownUnknown("status-unknown", func(s *showing) {
				s.logSigned(key("stranger"), nil, dayEvent(isRevoked, 8))
			})),
	}
}

// versionAfter shows a version of the usual licence. Its versions from 1 on have the given statuses.
func versionAfter(shown int, statuses ...statuslog.Status) func(*showing) {
	return func(s *showing) {
		s.shareSubjectKey()
		s.statesIdentifier(versionOf(usualAuthority, shown))
		for i, status := range statuses {
			s.log(namedEvent(newSubjectKey, versionOf(usualAuthority, i+1), status, onDay(8)))
		}
	}
}

func licenceNames() []definition {
	return []definition{
		refused(
			"V11-lower-suspended",
			"Version 2 has no event, and version 1 is suspended.",
			shownUnknown("status-unknown", versionAfter(2, statuslog.StatusSuspended)),
		),
		refused(
			"V11-lower-rescinded",
			"Version 2 has no event, and version 1 is rescinded.",
			shownUnknown("status-unknown", versionAfter(2, statuslog.StatusRescinded)),
		),
		passes(
			"V11-lower-lapsed",
			"Version 2 has no event, and version 1 has lapsed.",
			shownValid(versionAfter(2, statuslog.StatusLapsed)),
		),
		passes(
			"V11-version-stated",
			"Version 2 is valid, and version 1 is revoked.",
			shownValid(versionAfter(2, isRevoked, isValid)),
		),
		passes(
			"V11-nearest-lower",
			"Version 3 has no event, version 2 is valid, and version 1 is revoked.",
			shownValid(versionAfter(3, isRevoked, isValid)),
		),
		refused(
			"V11-eight-lower",
			"Version 9 is shown. Only version 1 has an event, a revocation.",
			shownUnknown("status-unknown", versionAfter(9, isRevoked)),
		),
		passes(
			"V11-nine-lower",
			"Version 10 is shown. Only version 1 has an event, a revocation.",
			shownValid(versionAfter(10, isRevoked)),
		),
		refused("V11-lower-in-doubt", "Version 2 has no event, and a revocation of version 1 is void.",
			shownUnknown("status-unknown", func(s *showing) {
				versionAfter(2)(s)
				s.logSigned(key("stranger"), nil, namedEvent(newSubjectKey, usualIdentifier, isRevoked, onDay(8)))
			})),
		passes(
			"V11-printed-number",
			"The code's printed number is revoked as the identifier of some credential.",
			shownValid(func(s *showing) {
				s.shareSubjectKey()
				s.states("证照编号", usualNumber)
				s.log(namedEvent(newSubjectKey, usualNumber, isRevoked, onDay(8)))
			}),
		),
		refused(
			"V11-odd-identifier",
			"The code's identifier is no 证照标识, and is revoked.",
			shownInvalid("credential-revoked", func(s *showing) {
				s.shareSubjectKey()
				s.states("证照标识", usualNumber)
				s.log(namedEvent(newSubjectKey, usualNumber, isRevoked, onDay(8)))
			}),
		),
		refused(
			"V11-earlier-subject-key",
			"The identifier is revoked under another subject key than that of the code's handle.",
			shownInvalid("credential-revoked", func(s *showing) {
				s.listEdits = []edit{namesSubjectKeys(newSubjectKey, oldSubjectKey)}
				s.v.SubjectKeys = [][]byte{oldSubjectKey, newSubjectKey}
				s.statesIdentifier(usualIdentifier)
				s.log(namedEvent(oldSubjectKey, usualIdentifier, isRevoked, onDay(8)))
			}),
		),
	}
}

func absentEvents() []definition {
	const (
		notReady = "verifier-not-ready"
		unknown  = "status-unknown"
	)
	at := func(t trust.Time) func(*showing) { return func(s *showing) { s.query.ValidAt = t } }
	firstHeartbeat := func(first trust.Time) func(*showing) {
		return func(s *showing) {
			s.confirms(60, first, start)
			s.query.ValidAt = onDay(10)
		}
	}

	coveredFrom := func(since trust.Time) func(*showing) {
		return func(s *showing) { s.anchor().StatusCoverage.Since = since }
	}

	uncovered := func(s *showing) { s.anchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone} }
	return []definition{
		passes(
			"V12-identifier",
			"The handle belongs to the identifier, and the reader has the subject key.",
			shownValid(func(s *showing) {
				s.shareSubjectKey()
				s.statesIdentifier(usualIdentifier)
			}),
		),
		passes(
			"V12-only-a-handle",
			"The reader lacks the subject key, and the code has neither an identifier nor a number.",
			shownValid(func(s *showing) { s.listEdits = []edit{namesSubjectKeys(newSubjectKey)} }),
		),
		passes(
			"V12-at-first-heartbeat",
			"The requested time is that of the first heartbeat.",
			shownValid(firstHeartbeat(onDay(10))),
		),
		passes("V12-within-skew", "The requested time is skew after now.", shownValid(at(start+usualSkew))),
		passes("V12-coverage-begins", "The coverage begins now.", shownValid(coveredFrom(start))),
		passes(
			"V12-state-before-coverage",
			"The coverage has not begun, but the licence has the state valid.",
			shownValid(func(s *showing) {
				coveredFrom(start + 1)(s)
				s.log(dayEvent(isValid, 8))
			}),
		),
		passes(
			"V12-no-coverage",
			"The coverage is none, and the licence has no state.",
			shownNoted("status-not-published", uncovered),
		),
		refused(
			"V12-revoked-without-coverage",
			"The coverage is none, but the log has a revocation.",
			shownInvalid("credential-revoked", func(s *showing) {
				uncovered(s)
				s.log(dayEvent(isRevoked, 8))
			}),
		),
		refused(
			"V12-unavailable",
			"The national list has begun an epoch of which the reader has no head.",
			shownUnknown(notReady, func(s *showing) {
				s.publish()
				s.restartLog()
			}),
		),
		refused(
			"V12-identifier-without-key",
			"The code has an identifier, and the reader lacks the subject key.",
			shownUnknown(notReady, func(s *showing) {
				s.listEdits = []edit{namesSubjectKeys(newSubjectKey)}
				s.statesIdentifier(usualIdentifier)
			}),
		),
		refused("V12-no-key-named", "The code has an identifier, and the trust list names no subject key.",
			shownUnknown(notReady, func(s *showing) { s.statesIdentifier(usualIdentifier) })),
		refused(
			"V12-overdue",
			"The licence has the state valid, but its authority is overdue.",
			shownUnknown("status-not-reported", func(s *showing) {
				s.log(dayEvent(isValid, 8))
				s.confirms(60, onDay(1), start-hour)
			}),
		),
		refused(
			"V12-before-first-heartbeat",
			"The requested time is a second before the first heartbeat.",
			shownUnknown(unknown, firstHeartbeat(onDay(10)+1)),
		),
		refused(
			"V12-future",
			"The requested time is a second more than skew after now.",
			shownUnknown("valid-at-in-future", at(start+usualSkew+1)),
		),
		refused(
			"V12-stray-handle",
			"The handle does not belong to the identifier.",
			shownUnknown(unknown, func(s *showing) {
				s.shareSubjectKey()
				s.states("证照标识", usualIdentifier)
			}),
		),
		refused(
			"V12-before-coverage",
			"The coverage begins a second after now, and the licence has no state.",
			shownUnknown(unknown, coveredFrom(start+1)),
		),
	}
}

func agedVerdicts() []definition {
	// after lets seconds pass after the publication and after then, which may be nil.
	after := func(seconds trust.Time, then func(*showing)) func(*showing) {
		return func(s *showing) {
			s.publish()
			if then != nil {
				then(s)
			}

			s.clock += seconds
		}
	}

	accepting := func(steps func(*showing)) func(*showing) {
		return func(s *showing) {
			s.query.AcceptStale = true
			steps(s)
		}
	}

	const stale = usualMaxHeadAge + 1
	contested := func(s *showing) { s.contestNational() }
	equivocated := func(s *showing) { s.contradictHead() }
	due := []edit{set("nextUpdate", start+100)}
	return []definition{
		passes("V15-fresh", "The head is exactly maxHeadAge old.", shownValid(after(usualMaxHeadAge, nil))),
		passes("V15-stale-accepted", "The request accepts stale data, in the last second of its grace.",
			shownNoted("stale-accepted", accepting(after(usualMaxHeadAge+usualGrace, nil)))),
		passes(
			"V15-clock-within-skew",
			"The clock is skew behind the time at which the reader accepted the head.",
			shownValid(after(-usualSkew, nil)),
		),
		refused(
			"V15-expired",
			"The request accepts stale data, but the data has expired.",
			shownUnknown("data-past-grace", accepting(after(stale+usualGrace, nil))),
		),
		refused(
			"V15-national-list",
			"The national list is past its nextUpdate, and the head is stale too.",
			shownUnknown("verifier-not-ready", func(s *showing) {
				s.nationalEdits = due
				after(stale, nil)(s)
			}),
		),
		refused(
			"V15-contested",
			"The national list is contested, and the head is stale too.",
			shownUnknown("equivocation", after(stale, contested)),
		),
		refused(
			"V15-trust-list",
			"The trust list is past its nextUpdate.",
			shownUnknown("stale-data", func(s *showing) {
				s.listEdits = due
				after(101, nil)(s)
			}),
		),
		refused(
			"V15-head",
			"The head is stale, and the province has equivocated too.",
			shownUnknown("stale-data", after(stale, equivocated)),
		),
		refused(
			"V15-equivocated",
			"The province has equivocated.",
			shownUnknown("equivocation", after(0, equivocated)),
		),
		refused("V15-higher-list", "The head names a higher national list.",
			shownUnknown("verifier-not-ready", after(0, func(s *showing) { s.head(accepted, namesHigherList("a")) }))),
		refused(
			"V15-clock-behind",
			"The clock is a second more than skew behind, so the credential's end is not judged.",
			shownUnknown("clock-in-doubt", func(s *showing) {
				s.code.expires = onDay(10)
				after(-usualSkew-1, nil)(s)
			}),
		),
	}
}
