package main

import (
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

func headVectors() []definition {
	return slices.Concat(headForms(), headSignatures(), lastHeads(), headSuccession(), pinnedData(), epochChanges())
}

// nextHead defines a vector that edits the second head, which is issued ten seconds after the first
// and pins a revocation.
func nextHead(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerDefaults()
		w.clock += 10
		w.logAt(start, statuslog.StatusRevoked)
		w.offerHead(code, edits...)
		if code == accepted {
			w.wantStatus("revoked", start, "fresh")
		} else {
			w.wantStanding("fresh")
		}
	})
}

// logAt logs a status of the default credential that takes effect, is signed and is recorded at
// eventTime.
func (p *province) logAt(eventTime trust.Time, status statuslog.Status) {
	defer func(now trust.Time) { p.w.clock = now }(p.w.clock)
	p.w.clock = eventTime
	p.log(event(status, eventTime))
}

func headForms() []definition {
	heartbeats := func(numbers ...trust.Time) edit {
		var b []byte
		for _, n := range numbers {
			b = binary.AppendUvarint(b, uint64(n))
		}

		return set("heartbeats", b)
	}

	return []definition{
		firstHead(accepted, "H1-heartbeats",
			"A head has runs of both kinds: without a time, with its own time, and with the first second after 1970 began.",
			heartbeats(2, 0, 3, 0, 2, 1, 3, 1, 2, start, 3, start)),
		firstHead(accepted, "H1-most-heartbeats", "The runs have 100,000 authorities.",
			heartbeats(2*99_999+1, 0, 2, 0)),
		firstHead(malformed, "H1-too-many-heartbeats", "The runs have 100,001 authorities.",
			heartbeats(2*100_000+1, 0, 2, 0)),
		firstHead(accepted, "H1-equal-runs", "Two neighbouring runs could have been one.", heartbeats(3, 0, 3, 0)),
		firstHead(malformed, "H1-empty-run", "A run has no authorities.", heartbeats(3, 0, 1, 0)),
		firstHead(malformed, "H1-heartbeat-in-1970", "The time of a run is 1970-01-01T00:00:00Z.",
			heartbeats(3, start+1)),
		firstHead(malformed, "H1-half-a-run", "The last run has no second number.", heartbeats(3)),
		firstHead(malformed, "H1-half-a-number", "A complete run is followed by the first byte of a longer number.",
			set("heartbeats", []byte{3, 0, 0x83})),
		firstHead(malformed, "H1-long-number", "A number of the heartbeats is not in its shortest form.",
			set("heartbeats", []byte{0x83, 0, 0})),
		firstHead(malformed, "H1-sequence-zero", "A head has the sequence 0.", set("sequence", 0)),
		firstHead(contradiction, "H1-empty-log", "A log of size 0 has another root than that of no leaves.",
			set("log.root", someDigest)),
	}
}

func headSignatures() []definition {
	return []definition{
		passes("H2-any-head-key", "The second of two head keys has signed.", func(w *world) {
			w.offerNational(accepted, setEntry("headKeys.1", provenKey("other", national.RoleHead, shanghai)))
			w.offerHead(accepted, signedBy(key("other")))
			w.wantStanding("fresh")
		}),
		refused("H2-no-national-list", "A head arrives before any national list.", func(w *world) {
			w.offerNational(accepted)
			w.vector.Inputs = nil
			w.offerHead(trust.NotReady)
			w.wantUnavailable()
		}),
		refused("H2-unknown-province", "The national list has no entry for the update's province.", func(w *world) {
			w.offerNational(accepted)
			z := w.admitProvince(zhejiang)
			z.offerHead(trust.UnknownProvince)
			z.wantUnavailable()
		}),
		firstHead(trust.ForeignProvince, "H2-other-province", "A head under the province's key names another province.",
			set("province", zhejiang)),
		firstHead(
			trust.BadSignature,
			"H2-altered",
			"A head was altered after it was signed.",
			afterSigning(func(e *dsse.Envelope) {
				e.Payload = mustReplace(e.Payload, `"sequence":1`, `"sequence":2`)
			}),
		),
		refused("H2-list-key", "The province's list key has signed a head.", func(w *world) {
			w.offerNational(accepted)
			w.offerHead(trust.UnknownKey, signedBy(w.ListKey()))
			w.wantUnavailable()
		}),
		refused("H2-retired-key", "A retired head key has signed a head before its until.", func(w *world) {
			w.offerNational(accepted, setEntry("retiredHeadKeys", []national.RetiredKey{{
				Key:   key("other").Public(),
				Until: start + day,
			}}))
			w.offerHead(trust.UnknownKey, signedBy(key("other")))
			w.wantUnavailable()
		}),

		firstHead(accepted, "H3-at-skew", "A head was issued exactly the skew after now.", set("issued", start+60)),
		firstHead(trust.FromFuture, "H3-beyond-skew", "A head was issued one second more than the skew after now.",
			set("issued", start+61)),
		nextHead(trust.WrongEpoch, "H3-higher-epoch", "A head has a higher epoch than the entry.", set("epoch", 2)),
		refused("H3-lower-epoch", "A head of epoch 1 arrives after epoch 2 has begun.", func(w *world) {
			w.offerDefaults()
			lateHead := w.signHead()
			w.offerNational(accepted, inEpoch(2, emptyLog))
			w.offerSignedHead(trust.WrongEpoch, lateHead)
			w.wantUnavailable()
		}),
	}
}

// signPinnedHead signs the first trust list and a head with sequence 2. It returns the head, and
// the record that pins it after a key compromise.
func (w *world) signPinnedHead() (document, national.Compromise) {
	l := w.signList()
	h := w.signHead(set("sequence", 2))
	return h, national.Compromise{Head: headRef(h), TrustList: l.digest, Log: w.logState()}
}

func lastHeads() []definition {
	const wrongSuccession = trust.WrongSuccession

	// In a limitCase, the reader has no head of the province, and the second national list
	// restricts which heads are acceptable. That list names head 2, which is the head offered if
	// there are no edits.
	limitCase := func(
		code trust.RefusalCode,
		name, description, standing string,
		limit func(national.Compromise) edit,
		edits ...edit,
	) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted)
			offeredHead, pinned := w.signPinnedHead()
			if len(edits) > 0 {
				offeredHead = w.signHead(edits...)
			}

			w.offerNational(accepted, limit(pinned))
			w.offerSignedHead(code, offeredHead)
			if code == accepted {
				w.wantStanding(standing)
			} else {
				w.wantUnavailable()
			}
		})
	}

	withdrawn := func(c national.Compromise) edit { return withdrawal(start, c.Head) }
	return []definition{
		limitCase(accepted, "H4-pinned", "In a compromised epoch, the pinned head arrives.", "suspended", compromise),
		limitCase(wrongSuccession, "H4-before-pinned",
			"In a compromised epoch, a head with a lower sequence than the pinned one arrives.", "",
			compromise, set("sequence", 1)),
		limitCase(wrongSuccession, "H4-after-pinned",
			"In a compromised epoch, a head with a higher sequence than the pinned one arrives.", "",
			compromise, set("sequence", 3)),
		limitCase(wrongSuccession, "H4-other-pinned",
			"In a compromised epoch, another head with the sequence of the pinned one arrives.", "",
			compromise, set("sequence", 2), set("issued", start-1)),
		limitCase(
			wrongSuccession,
			"H4-pinned-with-other-list",
			"The pinned head does not name the pinned trust list.",
			"",
			func(c national.Compromise) edit {
				c.TrustList = someDigest
				return compromise(c)
			},
		),
		limitCase(accepted, "H4-last", "The last head of a withdrawn province arrives.", "withdrawn", withdrawn),
		limitCase(accepted, "H4-before-last", "A head before the last one of a withdrawn province arrives.",
			"withdrawn", withdrawn, set("sequence", 1)),
		limitCase(wrongSuccession, "H4-after-last", "A head after the last one of a withdrawn province arrives.", "",
			withdrawn, set("sequence", 3)),
		limitCase(trust.DigestMismatch, "H4-other-last", "Another head with the sequence of the last one arrives.", "",
			withdrawn, set("sequence", 2), set("issued", start-1)),
	}
}

func headSuccession() []definition {
	const maxFirstSequence = 10 * (365*24*60*60 + 1) // the rise allowed since the province joined

	// The entry has an earlier period, to show that the rise is not counted from the start of the
	// current period.
	sequenceCase := func(code trust.RefusalCode, name, description string, sequence int) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted, newPeriod(national.Suspended, start-2), newPeriod(national.Admitted, start-1))
			w.offerHead(code, set("sequence", sequence))
			w.wantFreshIf(code)
		})
	}

	return []definition{
		nextHead(accepted, "H5-same-second", "The next head has the same issued.", set("issued", start)),
		passes("H5-again", "The accepted head arrives again, which does not make it fresh.", func(w *world) {
			w.offerNational(accepted)
			h := w.offerHead(accepted)
			w.clock += 301
			w.offerSignedHead(accepted, h)
			w.wantStanding("stale")
		}),
		refused("H5-replayed", "Head 1 arrives again, when head 2 has long expired.", func(w *world) {
			w.offerNational(accepted)
			h := w.offerHead(accepted)
			w.offerHead(accepted)
			w.clock += 3 * day
			w.offerSignedHead(trust.Rollback, h)
			w.wantStanding("expired")
		}),
		refused("H5-issued", "The next head was issued one second before the accepted one.", func(w *world) {
			w.offerDefaults()
			w.offerHead(trust.Rollback, set("issued", start-1))
			w.wantStanding("fresh")
		}),
		refused("H5-national-list", "The next head names a lower national list than the accepted one.", func(w *world) {
			list1 := w.offerNational(accepted)
			w.offerNational(accepted)
			w.offerHead(accepted)
			w.offerHead(trust.Rollback, set("nationalList.sequence", 1), set("nationalList.digest", list1.digest))
			w.wantStanding("fresh")
		}),

		nextHead(accepted, "H6-greatest-rise", "The sequence rises by 110 in 10 seconds.", set("sequence", 111)),
		nextHead(trust.FastForward, "H6-fast-forward", "The sequence rises by 111 in 10 seconds.",
			set("sequence", 112)),
		sequenceCase(accepted, "H6-greatest-first",
			"The first head has the greatest sequence that the time since the first period allows.", maxFirstSequence),
		sequenceCase(trust.FastForward, "H6-first-fast-forward",
			"The first head's sequence is one above what the time since the first period allows.", maxFirstSequence+1),
		refused(
			"H6-below-log-state",
			"The first head of an epoch has a smaller log than its logState.",
			func(w *world) {
				w.offerNational(accepted, inEpoch(2, someLog))
				w.offerHead(trust.Rollback)
				w.wantUnavailable()
			},
		),
		refused(
			"H6-other-log-state",
			"The first head of an epoch has the size of its logState and another root.",
			func(w *world) {
				w.offerNational(accepted, inEpoch(2, someLog))
				w.logAt(start, statuslog.StatusValid)
				w.offerHead(trust.RootMismatch)
				w.wantUnavailable()
			},
		),
	}
}

func pinnedData() []definition {
	const mismatch = trust.RootMismatch
	return []definition{
		nextHead(accepted, "H7-stored-list", "An update has no trust list, and its head pins the stored one."),
		nextHead(trust.Incomplete, "H7-list-missing", "An update has no trust list, and its head pins a new one.",
			set("trustList.version", 2), set("trustList.digest", someDigest)),
		nextHead(trust.DigestMismatch, "H7-stored-version", "A head pins the stored trust list under a higher version.",
			set("trustList.version", 2)),
		refused(
			"H7-former-epoch",
			"The first head of an epoch pins the stored trust list of the former epoch.",
			func(w *world) {
				w.offerDefaults()
				pinnedList := w.Heads[0].TrustList
				w.offerNational(accepted, inEpoch(2, emptyLog))
				newHead := w.signHead(set("trustList.digest", pinnedList.Digest))
				w.offer(trust.WrongEpoch, vector.Input{Province: w.Code, Head: newHead.raw})
				w.wantUnavailable()
			},
		),
		firstHead(trust.DigestMismatch, "H7-other-digest",
			"The update's trust list has another digest than the head names.", set("trustList.digest", someDigest)),
		firstHead(trust.DigestMismatch, "H7-other-version",
			"The update's trust list has another version than the head names.", set("trustList.version", 2)),

		passes("H8-appended", "Two new leaves follow a stored one.", func(w *world) {
			w.offerNational(accepted)
			w.logAt(start-2, statuslog.StatusValid)
			w.offerHead(accepted)
			w.logAt(start, statuslog.StatusSuspended)
			w.logAt(start, statuslog.StatusRevoked)
			w.offerHead(accepted)
			w.wantStatus("revoked", start, "fresh")
		}),
		nextHead(mismatch, "H8-other-root", "The leaves do not give the head's root.", set("log.root", someDigest)),
		nextHead(mismatch, "H8-other-size", "The leaves give the head's root, and are fewer than its size.",
			set("log.size", 2)),
		refused("H8-leaf-too-many", "An update has a leaf that its head does not pin.", func(w *world) {
			w.offerDefaults()
			h := w.signHead()
			w.logAt(start, statuslog.StatusRevoked)
			w.offerSignedHead(mismatch, h)
			w.wantStanding("fresh")
		}),
		refused("H8-rewritten", "A head pins a longer log in which the stored leaf has been replaced.", func(w *world) {
			w.offerNational(accepted)
			w.logAt(start, statuslog.StatusRevoked)
			w.offerHead(accepted)
			w.truncateLog(0)
			w.logAt(start, statuslog.StatusValid)
			w.readerLeafCount = 1
			w.logAt(start, statuslog.StatusValid)
			w.offerHead(mismatch)
			w.wantStatus("revoked", start, "fresh")
		}),
	}
}

func epochChanges() []definition {
	// offerTwoLeaves offers a suspension and the event that lifts it, and returns the log's state
	// between the two.
	offerTwoLeaves := func(w *world) national.LogState {
		w.offerNational(accepted)
		w.logAt(start-2, statuslog.StatusSuspended)
		midState := w.logState()
		w.logAt(start-1, statuslog.StatusValid)
		w.offerHead(accepted)
		return midState
	}

	// playCompromise offers the genuine data, the attacker's next head, a national list that pins
	// the genuine data, and then the genuine data again.
	playCompromise := func(w *world, attack func()) {
		w.offerNational(accepted)
		w.logAt(start-1, statuslog.StatusSuspended)
		pinnedHead, pinned := w.signPinnedHead()
		pinnedList := w.pendingList
		w.offerSignedHead(accepted, pinnedHead)
		attack()
		w.offerHead(accepted)
		w.offerNational(accepted, compromise(pinned))
		w.truncateLog(1)
		w.pendingList = pinnedList
		w.offerSignedHead(accepted, pinnedHead)
	}

	return []definition{
		passes("H9-log-kept", "A new epoch begins with the whole log.", func(w *world) {
			offerTwoLeaves(w)
			w.offerNational(accepted, inEpoch(2, w.logState()))
			w.offerHead(accepted)
			w.wantStatus("valid", start-1, "fresh")
		}),
		refused("H9-log-truncated", "A new epoch removes the leaf that ended a suspension.", func(w *world) {
			w.offerNational(accepted, inEpoch(2, offerTwoLeaves(w)))
			w.truncateLog(1)
			w.offerHead(accepted)
			w.wantStatus("suspended", start-2, "fresh")
		}),
		refused(
			"H9-log-emptied",
			"A new epoch begins with a log that the reader never had, so it receives that log from its first leaf.",
			func(w *world) {
				w.offerNational(accepted)
				w.logAt(start-1, statuslog.StatusValid)
				w.offerHead(accepted)
				w.truncateLog(0)
				w.logAt(start-2, statuslog.StatusSuspended)
				w.offerNational(accepted, inEpoch(2, w.logState()))
				w.offerHead(accepted)
				w.wantStatus("suspended", start-2, "fresh")
			},
		),
		passes("H9-equivocation-ended", "A new epoch ends an equivocation.", func(w *world) {
			w.offerDefaults()
			w.offerHead(trust.Equivocation, set("sequence", 1), set("issued", start+1))
			w.offerNational(accepted, inEpoch(2, emptyLog))
			w.offerHead(accepted)
			w.wantStanding("fresh")
		}),
		refused(
			"H9-leaf-dropped",
			"A compromised epoch drops the accepted leaf with which a thief ended a suspension.",
			func(w *world) {
				playCompromise(w, func() { w.logAt(start, statuslog.StatusValid) })
				w.wantStatus("suspended", start-1, "suspended")
			},
		),
		refused(
			"H9-list-dropped",
			"A compromised epoch drops the accepted trust list with which a thief added an anchor.",
			func(w *world) {
				playCompromise(w, func() { w.signList(secondAnchor("thief")) })
				w.wantAnchor("thief", vector.Unavailable, "")
			},
		),
	}
}
