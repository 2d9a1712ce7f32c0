package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The clocks and the skew of the default policy, in seconds.
const (
	defaultMaxHeadAge trust.Time = 300
	defaultGrace                 = day
	defaultSkew       trust.Time = 60
)

// contestNational offers a second national list, and then a conflicting list with the same
// sequence.
func (w *world) contestNational() {
	w.offerNational(accepted)
	w.offerSignedNational(trust.Equivocation, w.signSuccessor(w.NationalLists[0], set("operator", "rival")))
}

// contradictHead offers a different head with the same sequence as the accepted head.
func (p *province) contradictHead() {
	lastHead := p.Heads[len(p.Heads)-1]
	p.offerHead(trust.Equivocation, set("sequence", lastHead.Sequence), set("issued", lastHead.Issued+1))
}

// withHigherList makes a head name a national list 2 that nobody has. Different texts give
// different digests.
func withHigherList(text string) edit {
	return set("nationalList", head.NationalRef{Sequence: 2, Digest: sm3.Sum([]byte(text))})
}

// changeMembership offers a national list that begins a new status period for Shanghai. A
// withdrawal names the accepted head as the province's last head.
func (w *world) changeMembership(status national.Status, since trust.Time) {
	w.offerNational(accepted, editValue(func(l *national.List) {
		p := &l.Provinces[0]
		lastHead := w.Heads[len(w.Heads)-1]
		p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since})
		p.Status = status
		p.Since = since
		if status == national.Withdrawn {
			p.LastHead = &national.HeadRef{Epoch: lastHead.Epoch, Sequence: lastHead.Sequence, Digest: lastHead.Digest}
		}
	}))
}

func freshnessVectors() []definition {
	return slices.Concat(unavailableData(), dataAges(), staleCauses(), versionsInForce(), issuerHeartbeats())
}

func unavailableData() []definition {
	return []definition{
		passes("F1-new-epoch-with-head", "The reader has a head of the new epoch.", func(w *world) {
			w.offerDefaults()
			w.restartLog()
			w.offerHead(accepted)
			w.wantStanding("fresh")
		}),
		refused("F1-no-head", "The reader has only the national list.", func(w *world) {
			w.offerNational(accepted)
			w.wantUnavailable()
		}),
		refused(
			"F1-list-key-dropped",
			"A national list replaces the key that signed the trust list, so even a revocation cannot be read.",
			func(w *world) {
				w.log(event(statusRevoked, start))
				w.offerDefaults()
				w.offerNational(
					accepted,
					set("provinces.0.listKeys.0",
						must(national.NewKey(key("new list key"), national.RoleList, shanghai))),
				)
				w.wantUnavailable()
			},
		),
		refused("F1-earlier-epoch", "The reader has only a head of the former epoch.", func(w *world) {
			w.offerDefaults()
			w.restartLog()
			w.wantUnavailable()
		}),
	}
}

func dataAges() []definition {
	// wantAfter expects the given standing that many seconds after start. The edits may be nil.
	wantAfter := func(seconds trust.Time, standing string, nationalEdits, listEdits []edit) func(*world) {
		return func(w *world) {
			w.offerNational(accepted, nationalEdits...)
			w.signList(listEdits...)
			w.offerHead(accepted)
			w.clock += seconds
			w.wantStanding(standing)
		}
	}

	dueSoon := []edit{set("nextUpdate", start+100)}
	entryClocks := []edit{set("provinces.0.clocks", national.Clocks{HeadInterval: 30, MaxHeadAge: 600, Grace: 0})}
	return []definition{
		passes("F2-head-fresh", "The head is exactly maxHeadAge old.", wantAfter(defaultMaxHeadAge, "fresh", nil, nil)),
		passes("F2-lists-fresh", "Now is the nextUpdate of both lists.", wantAfter(100, "fresh", dueSoon, dueSoon)),
		passes("F2-own-clocks", "The head is exactly as old as the entry's own maxHeadAge.",
			wantAfter(600, "fresh", entryClocks, nil)),
		refused("F2-head-stale", "The head is a second older than maxHeadAge.",
			wantAfter(defaultMaxHeadAge+1, "stale", nil, nil)),
		refused("F2-end-of-grace", "It is the last second of the head's grace.",
			wantAfter(defaultMaxHeadAge+defaultGrace, "stale", nil, nil)),
		refused("F2-head-expired", "It is a second after the head's grace.",
			wantAfter(defaultMaxHeadAge+defaultGrace+1, "expired", nil, nil)),
		refused("F2-trust-list-stale", "It is a second after the trust list's nextUpdate.",
			wantAfter(101, "stale", nil, dueSoon)),
		refused("F2-national-list-stale", "It is a second after the national list's nextUpdate.",
			wantAfter(101, "stale", dueSoon, nil)),
		refused(
			"F2-national-list-expired",
			"It is a second after the national list's grace, and the trust list and the head are new.",
			func(w *world) {
				w.offerNational(accepted, dueSoon...)
				w.clock += 100 + defaultGrace + 1
				w.offerHead(accepted)
				w.wantStanding("expired")
			},
		),
		refused("F2-own-grace", "The trust list is a second late, and the entry's own grace is 0.",
			wantAfter(101, "expired", entryClocks, dueSoon)),
		refused("F2-grace-of-policy",
			"The national list is a second late, and the entry's own grace of 0 does not apply to it.",
			wantAfter(101, "stale", slices.Concat(entryClocks, dueSoon), nil)),
		refused(
			"F2-withdrawn",
			"The last head of a withdrawn province does not expire, so a suspension in its log still makes a licence invalid.",
			wantVerdict("invalid", "credential-suspended", func(s *scenario) {
				s.log(event(statusSuspended, start))
				s.publish()
				s.changeMembership(national.Withdrawn, start)
				s.clock += 2 * day
			}),
		),
	}
}

func staleCauses() []definition {
	otherProvinces := []trust.Province{"320000", zhejiang, "340000", "350000", "360000"}

	// withProvinces admits n provinces, including Shanghai. For each text, one of the other
	// provinces names a higher national list. If extraStep is not nil, it is called with the first
	// of those provinces.
	withProvinces := func(n int, standing string, extraStep func(*province), texts ...string) func(*world) {
		return func(w *world) {
			var provinces []*province
			for _, code := range otherProvinces[:n-1] {
				provinces = append(provinces, w.admitProvince(code))
			}

			w.offerDefaults()
			for i, text := range texts {
				provinces[i].offerHead(accepted, withHigherList(text))
			}

			if extraStep != nil {
				extraStep(provinces[0])
			}

			w.wantStanding(standing)
		}
	}

	wantStanding := func(standing string, steps func(*world)) func(*world) {
		return func(w *world) {
			w.offerDefaults()
			steps(w)
			w.wantStanding(standing)
		}
	}

	return []definition{
		passes("F3-one-of-two", "Only the other of two provinces names a higher national list.",
			withProvinces(2, "fresh", nil, "a")),
		passes("F3-two-of-six", "Exactly a third of the provinces name a higher national list.",
			withProvinces(6, "fresh", nil, "a", "a")),
		passes("F3-different-digests", "Two of three provinces name different higher national lists.",
			withProvinces(3, "fresh", nil, "a", "b")),
		passes("F3-witness-equivocated",
			"Two of three provinces name a higher national list, but one of them has equivocated.",
			withProvinces(3, "fresh", (*province).contradictHead, "a", "a")),
		refused("F3-two-of-five",
			"Two of five provinces name one higher national list, which makes a third province stale.",
			withProvinces(5, "stale", nil, "a", "a")),
		refused("F3-own-head", "The province's own head names a higher national list.",
			wantStanding("stale", func(w *world) { w.offerHead(accepted, withHigherList("a")) })),
		refused("F3-contested", "The national list is contested.", wantStanding("stale", (*world).contestNational)),
		refused(
			"F3-equivocating",
			"The province has equivocated, and its head has expired.",
			wantStanding("equivocating", func(w *world) {
				w.contradictHead()
				w.clock += 2 * day
			}),
		),
		refused(
			"F3-suspended",
			"The province has equivocated, and is suspended.",
			wantStanding("suspended", func(w *world) {
				w.contradictHead()
				w.changeMembership(national.Suspended, start)
			}),
		),
		refused("F3-withdrawn", "The province is withdrawn.", wantStanding("withdrawn", func(w *world) {
			w.changeMembership(national.Withdrawn, start)
		})),
	}
}

func versionsInForce() []definition {
	return []definition{
		passes("F4-version-1", "A second national list leaves version 1 in force.", func(w *world) {
			w.offerDefaults()
			w.offerNational(accepted, set("policy.formatVersion", 1))
			w.offerHead(accepted)
			w.wantStanding("fresh")
		}),
		refused(
			"F4-version-2",
			"A national list puts version 2 in force. The reader accepts it, but no further head or list.",
			func(w *world) {
				w.offerDefaults()
				w.offerNational(accepted, set("policy.formatVersion", 2))
				w.offerHead(trust.NotReady)
				w.offerNational(trust.NotReady)
				w.wantUnavailable()
			},
		),
	}
}

func issuerHeartbeats() []definition {
	const overdue = "status-not-reported"

	// The second authority has the lower code, although its anchor comes later.
	addSecondAuthority := func(s *scenario) {
		s.addSecondAuthority()
		s.NewAnchors[1].Authority = "11310000000000000A"
		s.NewAnchors[1].StatusCoverage.Interval = 60
		s.anchor().StatusCoverage.Interval = 60
	}

	// The licence has the state valid, so only the first heartbeat limits the requested time. Of the
	// authority's three anchors, the one with the earliest coverage has no interval.
	askAbout := func(validAt, firstInRun trust.Time) func(*scenario) {
		return func(s *scenario) {
			s.log(dayEvent(statusValid, 8))
			s.setHeartbeats(60, firstInRun, start)
			s.anchor().StatusCoverage.Since = onDay(11)
			former := s.addAnchor("police-old", defaultAuthority, s.certify(s.Root, "former signer"))
			former.Status = "withdrawn"
			former.StatusCoverage.Since = onDay(10)
			former.StatusCoverage.Interval = 60
			other := s.addAnchor("police-other", defaultAuthority, s.certify(s.Root, "other signer"))
			other.StatusCoverage.Since = onDay(1)
			s.query.ValidAt = validAt
		}
	}

	withRuns := func(runs ...[]byte) func(*scenario) {
		return func(s *scenario) {
			addSecondAuthority(s)
			s.heartbeats = slices.Concat(runs...)
		}
	}

	return []definition{
		passes(
			"F5-in-time",
			"The authority is on time, and the head is older than the authority's interval.",
			wantValid(func(s *scenario) {
				s.setHeartbeats(60, start-day, start-60)
				s.publish()
				s.clock += defaultMaxHeadAge
			}),
		),
		passes("F5-one-run", "One run without a time says that both authorities are on time.",
			wantValid(withRuns(onTimeRun(2, 0)))),
		passes("F5-order", "The runs are in the order of the authorities' codes, and the other authority is overdue.",
			wantValid(withRuns(overdueRun(1, 0), onTimeRun(1, 0)))),
		refused("F5-overdue", "The authority's run is overdue, although its time is that of the head.",
			wantUnknown(overdue, withRuns(onTimeRun(1, 0), overdueRun(1, start)))),
		refused("F5-no-times", "The authority's run is overdue and has no time.",
			wantUnknown(overdue, withRuns(overdueRun(2, 0)))),
		refused("F5-no-runs", "Two authorities have an interval, and the head has no heartbeats.",
			wantUnknown(overdue, addSecondAuthority)),
		refused("F5-too-few-authorities", "Two authorities have an interval, and the runs have one.",
			wantUnknown(overdue, func(s *scenario) {
				withRuns(onTimeRun(1, 0))(s)
				s.NewAnchors[1].Authority = "11310000ZZ0000000A" // the run would be that of the default authority
			})),
		refused("F5-too-many-authorities", "Two authorities have an interval, and the runs have three.",
			wantUnknown(overdue, withRuns(onTimeRun(3, 0)))),
		passes("F5-first-from-list",
			"The run has no time. The requested time is the earliest start of coverage among the anchors with an interval.",
			wantValid(askAbout(onDay(10), 0))),
		refused("F5-before-first-from-list",
			"The run has no time. The requested time is a second before the coverage of every anchor with an interval.",
			wantUnknown("status-unknown", askAbout(onDay(10)-1, 0))),
		refused("F5-list-later-than-run",
			"The requested time is after the run's time, but before the coverage of every anchor with an interval.",
			wantUnknown("status-unknown", askAbout(onDay(10)-1, onDay(9)))),
	}
}
