package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The clocks and the skew of the usual policy, in seconds.
const (
	usualMaxHeadAge trust.Time = 300
	usualGrace                 = day
	usualSkew       trust.Time = 60
)

// contestNational offers a second national list, and a rival of it.
func (w *world) contestNational() {
	w.national(accepted)
	w.offerNational(trust.Equivocation, w.signAfter(w.NationalLists[0], set("operator", "rival")))
}

// contradictHead offers a head with the number of the accepted one.
func (p *province) contradictHead() {
	last := p.Heads[len(p.Heads)-1]
	p.head(trust.Equivocation, set("sequence", last.Sequence), set("issued", last.Issued+1))
}

// namesHigherList makes a head name a national list 2 that nobody has. Different texts give
// different digests.
func namesHigherList(text string) edit {
	return set("nationalList", head.NationalRef{Sequence: 2, Digest: sm3.Sum([]byte(text))})
}

// changeMembership offers a national list in which a new period of Shanghai begins. A withdrawal
// names the accepted head as the last.
func (w *world) changeMembership(status national.Status, since trust.Time) {
	w.national(accepted, change(func(l *national.List) {
		p := &l.Provinces[0]
		last := w.Heads[len(w.Heads)-1]
		p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since})
		p.Status = status
		p.Since = since
		if status == national.Withdrawn {
			p.LastHead = &national.HeadRef{Epoch: last.Epoch, Sequence: last.Sequence, Digest: last.Digest}
		}
	}))
}

func freshnessOfData() []definition {
	return slices.Concat(unavailableData(), agesOfData(), staleCauses(), versionsInForce(), issuerHeartbeats())
}

func unavailableData() []definition {
	return []definition{
		passes("F1-new-epoch-with-head", "The reader has a head of the new epoch.", func(w *world) {
			w.begin()
			w.restartLog()
			w.head(accepted)
			w.wantStanding("fresh")
		}),
		refused("F1-no-head", "The reader has only the national list.", func(w *world) {
			w.national(accepted)
			w.wantUnavailable()
		}),
		refused(
			"F1-list-key-dropped",
			"A national list replaces the key that signed the trust list, so even a revocation cannot be read.",
			func(w *world) {
				w.log(event(isRevoked, start))
				w.begin()
				w.national(
					accepted,
					set(
						"provinces.0.listKeys.0",
						must(national.NewKey(key("new list key"), national.RoleList, shanghai)),
					),
				)
				w.wantUnavailable()
			},
		),
		refused("F1-earlier-epoch", "The reader has only a head of the former epoch.", func(w *world) {
			w.begin()
			w.restartLog()
			w.wantUnavailable()
		}),
	}
}

func agesOfData() []definition {
	// after expects a standing some seconds after start. The edits may be nil.
	after := func(seconds trust.Time, standing string, ofNational, ofList []edit) func(*world) {
		return func(w *world) {
			w.national(accepted, ofNational...)
			w.list(ofList...)
			w.head(accepted)
			w.clock += seconds
			w.wantStanding(standing)
		}
	}

	due := []edit{set("nextUpdate", start+100)}
	ownClocks := []edit{set("provinces.0.clocks", national.Clocks{HeadInterval: 30, MaxHeadAge: 600, Grace: 0})}
	return []definition{
		passes("F2-head-fresh", "The head is exactly maxHeadAge old.", after(usualMaxHeadAge, "fresh", nil, nil)),
		passes("F2-lists-fresh", "Now is the nextUpdate of both lists.", after(100, "fresh", due, due)),
		passes(
			"F2-own-clocks",
			"The head is exactly as old as the entry's own maxHeadAge.",
			after(600, "fresh", ownClocks, nil),
		),
		refused(
			"F2-head-stale",
			"The head is a second older than maxHeadAge.",
			after(usualMaxHeadAge+1, "stale", nil, nil),
		),
		refused(
			"F2-end-of-grace",
			"It is the last second of the head's grace.",
			after(usualMaxHeadAge+usualGrace, "stale", nil, nil),
		),
		refused(
			"F2-head-expired",
			"It is a second after the head's grace.",
			after(usualMaxHeadAge+usualGrace+1, "expired", nil, nil),
		),
		refused(
			"F2-trust-list-stale",
			"It is a second after the trust list's nextUpdate.",
			after(101, "stale", nil, due),
		),
		refused(
			"F2-national-list-stale",
			"It is a second after the national list's nextUpdate.",
			after(101, "stale", due, nil),
		),
		refused(
			"F2-national-list-expired",
			"It is a second after the national list's grace, and the trust list and the head are new.",
			func(w *world) {
				w.national(accepted, due...)
				w.clock += 100 + usualGrace + 1
				w.head(accepted)
				w.wantStanding("expired")
			},
		),
		refused(
			"F2-own-grace",
			"The trust list is a second late, and the entry's own grace is 0.",
			after(101, "expired", ownClocks, due),
		),
		refused(
			"F2-grace-of-policy",
			"The national list is a second late, and the entry's own grace of 0 does not apply to it.",
			after(101, "stale", slices.Concat(ownClocks, due), nil),
		),
		refused(
			"F2-withdrawn",
			"The last head of a withdrawn province does not expire, so a suspension in its log still makes a licence invalid.",
			shown("invalid", "credential-suspended", func(s *showing) {
				s.log(event(isSuspended, start))
				s.publish()
				s.changeMembership(national.Withdrawn, start)
				s.clock += 2 * day
			}),
		),
	}
}

func staleCauses() []definition {
	others := []trust.Province{"320000", zhejiang, "340000", "350000", "360000"}

	// among admits n provinces with Shanghai. One of the others names a higher list for each text.
	// then, which may be nil, gets the first.
	among := func(n int, standing string, then func(*province), texts ...string) func(*world) {
		return func(w *world) {
			var admitted []*province
			for _, code := range others[:n-1] {
				admitted = append(admitted, w.admit(code))
			}

			w.begin()
			for i, text := range texts {
				admitted[i].head(accepted, namesHigherList(text))
			}

			if then != nil {
				then(admitted[0])
			}

			w.wantStanding(standing)
		}
	}

	standsAs := func(standing string, steps func(*world)) func(*world) {
		return func(w *world) {
			w.begin()
			steps(w)
			w.wantStanding(standing)
		}
	}

	return []definition{
		passes(
			"F3-one-of-two",
			"Only the other of two provinces names a higher national list.",
			among(2, "fresh", nil, "a"),
		),
		passes(
			"F3-two-of-six",
			"Exactly a third of the provinces name a higher national list.",
			among(6, "fresh", nil, "a", "a"),
		),
		passes(
			"F3-different-digests",
			"Two of three provinces name different higher national lists.",
			among(3, "fresh", nil, "a", "b"),
		),
		passes(
			"F3-witness-equivocated",
			"Two of three provinces name a higher national list, but one of them has equivocated.",
			among(3, "fresh", (*province).contradictHead, "a", "a"),
		),
		refused(
			"F3-two-of-five",
			"Two of five provinces name one higher national list, which makes a third province stale.",
			among(5, "stale", nil, "a", "a"),
		),
		refused(
			"F3-own-head",
			"The province's own head names a higher national list.",
			standsAs("stale", func(w *world) { w.head(accepted, namesHigherList("a")) }),
		),
		refused("F3-contested", "The national list is contested.", standsAs("stale", (*world).contestNational)),
		refused(
			"F3-equivocating",
			"The province has equivocated, and its head has expired.",
			standsAs("equivocating", func(w *world) {
				w.contradictHead()
				w.clock += 2 * day
			}),
		),
		refused(
			"F3-suspended",
			"The province has equivocated, and is suspended.",
			standsAs("suspended", func(w *world) {
				w.contradictHead()
				w.changeMembership(national.Suspended, start)
			}),
		),
		refused("F3-withdrawn", "The province is withdrawn.", standsAs("withdrawn", func(w *world) {
			w.changeMembership(national.Withdrawn, start)
		})),
	}
}

func versionsInForce() []definition {
	return []definition{
		passes("F4-version-1", "A second national list leaves version 1 in force.", func(w *world) {
			w.begin()
			w.national(accepted, set("policy.formatVersion", 1))
			w.head(accepted)
			w.wantStanding("fresh")
		}),
		refused(
			"F4-version-2",
			"A national list puts version 2 in force. The reader accepts it, but no further head or list.",
			func(w *world) {
				w.begin()
				w.national(accepted, set("policy.formatVersion", 2))
				w.head(trust.NotReady)
				w.national(trust.NotReady)
				w.wantUnavailable()
			},
		),
	}
}

func issuerHeartbeats() []definition {
	const overdue = "status-not-reported"

	// The second authority's code is the lower one, although its anchor is the later one.
	withSecond := func(s *showing) {
		s.secondAuthority()
		s.NewAnchors[1].Authority = "11310000000000000A"
		s.NewAnchors[1].StatusCoverage.Interval = 60
		s.anchor().StatusCoverage.Interval = 60
	}

	return []definition{
		passes(
			"F5-in-time",
			"The latest heartbeat is exactly one interval before the head, and longer before now.",
			shownValid(func(s *showing) {
				s.confirms(60, start-day, start-60)
				s.publish()
				s.clock += usualMaxHeadAge
			}),
		),
		passes(
			"F5-order",
			"The entries are in the order of the authorities' codes, and the other authority has no times.",
			shownValid(func(s *showing) {
				withSecond(s)
				s.heartbeats = slices.Concat([]byte{0}, heartbeatEntry(start-day, start))
			}),
		),
		refused("F5-overdue", "The latest heartbeat is a second more than one interval before the head.",
			shownUnknown(overdue, func(s *showing) { s.confirms(60, start-day, start-61) })),
		refused("F5-no-times", "The authority's entry is 0.", shownUnknown(overdue, func(s *showing) {
			s.anchor().StatusCoverage.Interval = 60
			s.heartbeats = []byte{0}
		})),
		refused(
			"F5-too-few-entries",
			"Two authorities have an interval, and the head has one entry.",
			shownUnknown(overdue, func(s *showing) {
				withSecond(s)
				s.heartbeats = heartbeatEntry(start-day, start)
			}),
		),
		refused(
			"F5-too-many-entries",
			"One authority has an interval, and the head has two entries.",
			shownUnknown(overdue, func(s *showing) {
				s.confirms(60, start-day, start)
				s.heartbeats = slices.Repeat(s.heartbeats, 2)
			}),
		),
		refused(
			"F5-shortest-interval",
			"A withdrawn anchor of the authority has a shorter interval, by which it is overdue.",
			shownUnknown(overdue, func(s *showing) {
				s.confirms(3600, start-day, start-61)
				a := s.addAnchor("police-old", usualAuthority, s.certify(s.Root, "former signer"))
				a.Status = "withdrawn"
				a.StatusCoverage.Interval = 60
			}),
		),
	}
}
