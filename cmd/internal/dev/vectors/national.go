package main

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const contradiction = trust.Contradiction

var (
	joinedAt   = start - 365*day // when the provinces were admitted
	someDigest = sm3.Sum([]byte("example"))
	emptyLog   = national.LogState{Root: sm3.Sum()}
	someLog    = national.LogState{Size: 1, Root: someDigest}
	someHead   = national.HeadRef{Epoch: 1, Sequence: 5, Digest: someDigest}
)

func nationalListVectors() []definition {
	return slices.Concat(
		nationalForms(),
		nationalContradictions(),
		keyProofs(),
		revokedCertificates(),
		nationalSuccession(),
		entrySuccession(),
		nationalForks(),
	)
}

// provenKey returns the named key with its proof.
func provenKey(name string, role national.Role, code trust.Province) national.Key {
	return national.Key{
		Key:   key(name).Public(),
		Proof: signMessage(key(name), []byte("hutong/key-proof/v1\x00"+string(role)+"\x00"+string(code))).Sig,
	}
}

// inShanghai edits the first entry of a national list.
func inShanghai(f func(*national.Province)) edit {
	return editValue(func(l *national.List) { f(&l.Provinces[0]) })
}

// newPeriod begins a new period of Shanghai's status.
func newPeriod(status national.Status, since trust.Time) edit {
	return inShanghai(func(p *national.Province) {
		p.History = append(p.History, national.Period{Status: p.Status, Since: p.Since, Reason: p.Reason})
		p.Status = status
		p.Since = since
		p.Reason = ""
	})
}

func withdrawal(since trust.Time, lastHead national.HeadRef) edit {
	return combine(newPeriod(national.Withdrawn, since), setEntry("lastHead", lastHead))
}

// compromise suspends Shanghai and pins the last of its data that still counts.
func compromise(c national.Compromise) edit {
	return combine(newPeriod(national.Suspended, start), setEntry("compromised", c))
}

// withRootCount adds roots to a national list until it has count of them.
func withRootCount(count int) edit {
	return editValue(func(l *national.List) {
		for len(l.Roots) < count {
			name := fmt.Sprint("root ", len(l.Roots))
			l.Roots = append(l.Roots, memoize(name, sm2Party(name).rootCert))
		}
	})
}

func inEpoch(epoch int, log national.LogState) edit {
	return combine(setEntry("epoch", epoch), setEntry("logState", log))
}

// headRef returns the reference to a well-formed head.
func headRef(d document) national.HeadRef {
	h := must(head.Read(d.raw))
	return national.HeadRef{Epoch: h.Epoch, Sequence: h.Sequence, Digest: d.digest}
}

// twoProvinces defines a vector in which the first national list also includes Zhejiang, and is
// refused because of the edits.
func twoProvinces(code trust.RefusalCode, name, description string, edits ...edit) definition {
	return refused(name, description, func(w *world) {
		w.admitProvince(zhejiang)
		w.offerNational(code, edits...)
		w.wantUnavailable()
	})
}

func nationalForms() []definition {
	return []definition{
		firstNational(accepted, "N1-upper-limits", "The skew and the clocks have their greatest values.",
			set("policy.skew", 3600),
			set("policy.clocks", national.Clocks{HeadInterval: 3600, MaxHeadAge: 604800, Grace: 31622400})),
		firstNational(accepted, "N1-optional-members",
			"An entry has optional members, and clocks with their least values.",
			setEntry("reason", "joined"), setEntry("clocks", national.Clocks{HeadInterval: 1, MaxHeadAge: 2}),
			setEntry("authorities", []string{"11330000*"}),
			setEntry("retiredHeadKeys", []national.RetiredKey{{Key: key("other").Public(), Until: start}}),
			setEntry("api", national.API{URLs: []string{"http://192.0.2.1:8100"}})),
		passes("N1-no-provinces", "A list has neither provinces nor roots.", func(w *world) {
			w.offerNational(accepted, drop("provinces.0"), drop("roots.0"))
			w.wantUnavailable()
		}),
		firstNational(accepted, "N1-64-roots", "A list has 64 roots.", withRootCount(64)),
		firstNational(malformed, "N1-65-roots", "A list has 65 roots.", withRootCount(65)),
		firstNational(malformed, "N1-skew-too-large", "The skew is 3,601.", set("policy.skew", 3601)),
		firstNational(malformed, "N1-grace-too-long", "The grace of an entry is 31,622,401.",
			setEntry("clocks", national.Clocks{HeadInterval: 30, MaxHeadAge: 300, Grace: 31622401})),
		firstNational(malformed, "N1-epoch-zero", "The epoch of an entry is 0.",
			setEntry("epoch", 0), setEntry("logState", emptyLog)),
		firstNational(malformed, "N1-status", "The status of an entry is granted.", setEntry("status", "granted")),
		firstNational(malformed, "N1-algorithm", "An entry has the algorithm ES256.",
			setEntry("algorithms.1", "ES256")),
		firstNational(malformed, "N1-no-head-key", "An entry has no head key.", drop("provinces.0.headKeys.0")),
		firstNational(malformed, "N1-short-authority-pattern",
			"A pattern of authorities has 7 characters before its star.",
			setEntry("authorities", []string{"1133000*"})),
		firstNational(malformed, "N1-root", "A root is no certificate.", set("roots.1", []byte("no certificate"))),
		firstNational(malformed, "N1-root-twice", "A root occurs twice.", editValue(func(l *national.List) {
			l.Roots = slices.Repeat(l.Roots, 2)
		})),
		firstNational(malformed, "N1-pattern-twice", "A pattern occurs twice in the types of an entry.",
			setEntry("types.1", "*")),
		twoProvinces(malformed, "N1-order", "The provinces descend.", editValue(func(l *national.List) {
			slices.Reverse(l.Provinces)
		})),
	}
}

func nationalContradictions() []definition {
	peer := national.Peer{ID: "12D3KooWExample"}
	pinned := national.Compromise{Head: someHead, TrustList: someDigest, Log: emptyLog}
	return []definition{
		firstNational(accepted, "N2-limits",
			"nextUpdate is one second after issued, all keys must sign, and the periods are one second apart.",
			set("nextUpdate", start+1), set("threshold", 3), signedByNational(0, 1, 2),
			newPeriod(national.Suspended, joinedAt+1), newPeriod(national.Admitted, joinedAt+2)),
		firstNational(contradiction, "N2-next-update", "nextUpdate equals issued.", set("nextUpdate", start)),
		firstNational(contradiction, "N2-previous-in-first", "List 1 has a previous.", set("previous", someDigest)),
		firstNational(contradiction, "N2-previous-missing", "List 2 has no previous.", set("sequence", 2)),
		firstNational(contradiction, "N2-threshold", "The list threshold of an entry exceeds the number of its keys.",
			setEntry("listThreshold", 2)),
		firstNational(contradiction, "N2-threshold-zero", "The coordinator's threshold is 0.", set("threshold", 0)),
		firstNational(contradiction, "N2-list-threshold-zero", "The list threshold of an entry is 0.",
			setEntry("listThreshold", 0)),
		firstNational(contradiction, "N2-head-age", "maxHeadAge equals headInterval.",
			set("policy.clocks.maxHeadAge", 30)),
		firstNational(contradiction, "N2-key-twice", "A key of the coordinator is also a head key.",
			setEntry("headKeys.1", provenKey("national 2", national.RoleHead, shanghai))),
		firstNational(
			contradiction,
			"N2-retired-key-in-use",
			"A head key is also retired.",
			inShanghai(func(p *national.Province) {
				p.RetiredHeadKeys = []national.RetiredKey{{Key: p.HeadKeys[0].Key, Until: start}}
			}),
		),
		twoProvinces(contradiction, "N2-peer-twice", "Two provinces have the same peer id.",
			setEntry("peers.0", peer), set("provinces.1.peers.0", peer)),
		firstNational(contradiction, "N2-no-root", "A list has a province and no root.", drop("roots.0")),
		firstNational(contradiction, "N2-periods", "Two periods begin at the same time.",
			newPeriod(national.Suspended, joinedAt)),
		firstNational(contradiction, "N2-withdrawal-in-history", "A period of the history is withdrawn.",
			newPeriod(national.Withdrawn, joinedAt+1), newPeriod(national.Admitted, joinedAt+2)),
		firstNational(contradiction, "N2-future-withdrawal", "A withdrawal begins one second after issued.",
			withdrawal(start+1, someHead)),
		firstNational(contradiction, "N2-last-head-missing", "A withdrawn entry has no lastHead.",
			newPeriod(national.Withdrawn, start)),
		firstNational(contradiction, "N2-last-head-of-admitted", "An admitted entry has a lastHead.",
			setEntry("lastHead", someHead)),
		firstNational(contradiction, "N2-last-head-epoch", "The lastHead is of an earlier epoch.",
			withdrawal(start, someHead), inEpoch(2, emptyLog)),
		firstNational(contradiction, "N2-two-cas", "An entry has caKey and caCertificate.",
			setEntry("caKey", key("other").Public()), setEntry("caCertificate", []byte{1})),
		firstNational(contradiction, "N2-log-state-missing", "Epoch 2 has no logState.", setEntry("epoch", 2)),
		firstNational(contradiction, "N2-log-state-root", "A log state of size 1 has the root of no leaves.",
			inEpoch(2, emptyLog), setEntry("logState.size", 1)),
		firstNational(contradiction, "N2-compromised-later", "The compromised head is of a later epoch.",
			compromise(pinned), setEntry("compromised.head.epoch", 2)),
		firstNational(contradiction, "N2-compromised-admitted", "An entry is admitted in its compromised epoch.",
			setEntry("compromised", pinned)),
	}
}

func keyProofs() []definition {
	const badSignature = trust.BadSignature
	return []definition{
		firstNational(accepted, "N3-proved", "Further keys are proved for each role.",
			set("keys.3", provenKey("a", national.RoleNational, "")),
			setEntry("listKeys.1", provenKey("b", national.RoleList, shanghai)),
			setEntry("headKeys.1", provenKey("c", national.RoleHead, shanghai))),
		firstNational(badSignature, "N3-other-role", "A head key is proved for the role list.",
			setEntry("headKeys.1", provenKey("a", national.RoleList, shanghai))),
		firstNational(badSignature, "N3-other-province", "A list key is proved for another province.",
			setEntry("listKeys.1", provenKey("a", national.RoleList, zhejiang))),
		firstNational(badSignature, "N3-other-key", "A key of the coordinator has the proof of another key.",
			set("keys.3", provenKey("a", national.RoleNational, "")), set("keys.3.key", key("b").Public())),
	}
}

func revokedCertificates() []definition {
	type entry struct {
		Serial string     `json:"serial"`
		Since  trust.Time `json:"since"`
		Reason string     `json:"reason"`
	}
	series := func(entries ...entry) edit {
		return combine(
			set("revokedCertificates", []national.RootCRL{{
				Issuer:     sm2Party("root").name,
				Series:     someDigest,
				ThisUpdate: start,
			}}),
			set("revokedCertificates.0.entries", entries),
		)
	}

	serial := func(text string) entry { return entry{text, start, "keyCompromise"} }
	return []definition{
		firstNational(accepted, "N4-series", "The serials ascend as text, and one needs its leading zero.",
			series(serial("0080"), serial("01"), entry{"ff", start - day, "certificateHold"})),
		firstNational(malformed, "N4-long-serial", "A serial has a needless leading zero.", series(serial("007f"))),
		firstNational(malformed, "N4-upper-case-serial", "A serial is in upper case.", series(serial("7F"))),
		firstNational(malformed, "N4-remove-from-crl", "A reason is removeFromCRL.",
			series(entry{"01", start, "removeFromCRL"})),
		firstNational(malformed, "N4-order", "The serials ascend as numbers, but not as text.",
			series(serial("01"), serial("0080"))),
		firstNational(malformed, "N4-series-twice", "Two series have the same digest.", series(serial("01")),
			editValue(func(l *national.List) { l.RevokedCertificates = slices.Repeat(l.RevokedCertificates, 2) })),
		firstNational(contradiction, "N4-since", "An entry's since is one second after thisUpdate.", series(entry{
			"01",
			start + 1,
			"keyCompromise",
		})),
	}
}

// newKeys replaces the coordinator's keys with the one key "new".
func newKeys() edit {
	return combine(set("keys", []national.Key{provenKey("new", national.RoleNational, "")}), set("threshold", 1))
}

func nationalSuccession() []definition {
	const belowThreshold = trust.ThresholdMissed
	sequence7 := combine(set("sequence", 7), set("previous", someDigest))
	suspension := newPeriod(national.Suspended, start)
	return []definition{
		firstNational(accepted, "N5-pinned", "The pinned list has the sequence 7.", sequence7),
		refused("N5-not-pinned", "The first list is fully signed and has another digest than the pin.", func(w *world) {
			w.vector.Pin = w.signNational(set("operator", "another")).digest
			w.offerNational(trust.NotPinned)
			w.wantUnavailable()
		}),
		firstNational(belowThreshold, "N5-threshold",
			"The pinned list is signed by one of its keys and by an unlisted one.",
			signedBy(nationalKey(0), key("other"))),

		passes("N6-next", "List 2 takes effect, although list 1 is past its nextUpdate.", func(w *world) {
			w.offerNational(accepted)
			w.clock += 40 * day
			w.offerNational(accepted)
			w.offerHead(accepted)
			w.wantStanding("fresh")
		}),
		passes("N6-again", "List 1 arrives again after list 2, and has no effect.", func(w *world) {
			list1 := w.offerNational(accepted)
			w.offerHead(accepted)
			w.offerNational(accepted, suspension)
			w.offerSignedNational(accepted, list1)
			w.wantStanding("suspended")
		}),
		refused("N6-rollback", "List 1 arrives after list 2, which was pinned.", func(w *world) {
			list1 := w.signNational()
			w.RecordNational(must(national.Read(list1.raw)))
			w.offerNational(accepted, suspension)
			w.offerHead(accepted)
			w.offerSignedNational(trust.Rollback, list1)
			w.wantStanding("suspended")
		}),
		nextNational(trust.Incomplete, "N6-gap", "List 3 arrives after list 1.", suspension, set("sequence", 3)),

		nextNational(accepted, "N7-new-keys", "A list with new keys meets both thresholds.",
			newKeys(), signedBy(nationalKey(0), nationalKey(1), key("new"))),
		nextNational(belowThreshold, "N7-former-threshold",
			"A list with new keys misses the threshold of the list in force.",
			suspension, newKeys(), signedBy(nationalKey(0), key("new"))),
		nextNational(belowThreshold, "N7-own-threshold", "A list with new keys misses its own threshold.",
			suspension, newKeys()),

		nextNational(accepted, "N8-equal", "The next list has the same issued, version in force and epoch."),
		nextNational(trust.Rollback, "N8-issued", "The next list was issued one second before the list in force.",
			suspension, set("issued", start-1)),
		refused("N8-epoch", "The next list lowers an epoch from 3 to 2.", func(w *world) {
			w.offerNational(accepted, inEpoch(3, emptyLog))
			w.offerHead(accepted)
			w.offerNational(trust.Rollback, setEntry("epoch", 2))
			w.wantStanding("fresh")
		}),

		firstNational(accepted, "N10-at-skew", "A list was issued exactly its skew after now.",
			set("issued", start+60)),
		firstNational(trust.FromFuture, "N10-beyond-skew", "A list was issued one second more than its skew after now.",
			set("issued", start+61)),
		nextNational(trust.FromFuture, "N10-own-skew",
			"A list is within the skew of the list in force, and beyond its own.",
			suspension, set("issued", start+11), set("policy.skew", 10)),
	}
}

func entrySuccession() []definition {
	const wrongSuccession = trust.WrongSuccession

	// The reader has no head, so the rule's effect shows only in the code that the second list
	// gets.
	twoLists := func(code trust.RefusalCode, name, description string, firstEdit edit, secondEdits ...edit) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerNational(accepted, firstEdit)
			w.offerNational(code, secondEdits...)
			w.wantUnavailable()
		})
	}

	keyTheft := compromise(national.Compromise{Head: someHead, TrustList: someDigest, Log: someLog})
	newKey := func(role national.Role) edit {
		return setEntry(fmt.Sprint(role, "Keys.0"), provenKey(fmt.Sprint("new ", role), role, shanghai))
	}

	newListKey := newKey(national.RoleList)
	newHeadKey := newKey(national.RoleHead)
	return []definition{
		passes("N9-withdrawal", "The next list adds a period, with which the province is withdrawn.", func(w *world) {
			w.offerNational(accepted)
			w.offerNational(accepted, withdrawal(start, headRef(w.offerHead(accepted))))
			w.wantStanding("withdrawn")
		}),
		nextNational(wrongSuccession, "N9-province-removed", "The next list lacks the province.", drop("provinces.0")),
		nextNational(wrongSuccession, "N9-period-lost",
			"The next list suspends the province and omits the former period.",
			setEntry("status", "suspended"), setEntry("since", start)),
		nextNational(wrongSuccession, "N9-reason-changed", "The next list adds a reason to the current period.",
			setEntry("reason", "joined")),
		twoLists(wrongSuccession, "N9-last-head-changed", "The next list changes the lastHead.",
			withdrawal(start, someHead), setEntry("lastHead.sequence", 6)),
		twoLists(wrongSuccession, "N9-log-state-changed", "The next list changes the logState within the epoch.",
			inEpoch(2, emptyLog), setEntry("logState", someLog)),
		twoLists(accepted, "N9-earlier-theft", "The next list moves the compromised head to a lower sequence.",
			keyTheft, setEntry("compromised.head.sequence", 4)),
		twoLists(wrongSuccession, "N9-later-theft", "The next list moves the compromised head to a higher sequence.",
			keyTheft, setEntry("compromised.head.sequence", 6)),
		twoLists(wrongSuccession, "N9-theft-removed", "The next list omits compromised.",
			keyTheft, drop("provinces.0.compromised")),
		twoLists(accepted, "N9-after-theft", "The epoch after a compromised one has the pinned log and new keys.",
			keyTheft, inEpoch(2, someLog), newListKey, newHeadKey),
		twoLists(wrongSuccession, "N9-after-theft-other-log",
			"The epoch after a compromised one begins with another log.",
			keyTheft, inEpoch(2, emptyLog), newListKey, newHeadKey),
		twoLists(wrongSuccession, "N9-after-theft-same-key", "The epoch after a compromised one keeps a head key.",
			keyTheft, inEpoch(2, someLog), newListKey),
		twoLists(wrongSuccession, "N9-after-theft-same-list-key", "The epoch after a compromised one keeps a list key.",
			keyTheft, inEpoch(2, someLog), newHeadKey),
		twoLists(
			wrongSuccession,
			"N9-after-theft-retired-key",
			"The epoch after a compromised one retires a former head key.",
			keyTheft,
			inEpoch(2, someLog),
			inShanghai(func(p *national.Province) {
				p.RetiredHeadKeys = []national.RetiredKey{{Key: p.HeadKeys[0].Key, Until: start}}
			}),
			newListKey,
			newHeadKey,
		),
	}
}

func nationalForks() []definition {
	const fork = trust.Equivocation
	otherOperator := set("operator", "another")
	rotation := combine(newKeys(), signedBy(nationalKey(0), nationalKey(1), key("new")))

	// offerFork offers list 2, then one more list for each of laterEdits, and finally a different
	// list 2.
	offerFork := func(w *world, code trust.RefusalCode, forkEdit edit, laterEdits ...edit) {
		w.offerDefaults()
		forkedList := w.signNational(otherOperator, forkEdit)
		w.offerNational(accepted)
		for _, e := range laterEdits {
			w.offerNational(accepted, e)
		}

		w.offerSignedNational(code, forkedList)
	}

	return []definition{
		refused(
			"N11-same-number",
			"A second list 2 proves a fork, and the list in force is contested.",
			func(w *world) {
				offerFork(w, fork, combine())
				w.wantStanding("stale")
			},
		),
		refused("N11-other-previous", "List 2 names another previous, which proves a fork.", func(w *world) {
			w.offerDefaults()
			w.offerNational(fork, set("previous", someDigest))
			w.wantStanding("stale")
		}),
		refused("N11-first-list", "A second list 1 meets the threshold of the pinned one.", func(w *world) {
			forkedList := w.signNational(otherOperator)
			w.offerDefaults()
			w.offerSignedNational(fork, forkedList)
			w.wantStanding("stale")
		}),
		refused("N11-same-keys", "A later list with the same keys is still contested.", func(w *world) {
			offerFork(w, fork, combine())
			w.offerNational(accepted)
			w.wantStanding("stale")
		}),
		refused(
			"N11-former-keys",
			"A fork whose signers have been replaced is refused, and contests nothing.",
			func(w *world) {
				offerFork(w, fork, combine(), rotation)
				w.wantStanding("fresh")
			},
		),
		refused(
			"N11-unproven",
			"A second list 2 meets only the threshold of its own keys, so it proves no fork.",
			func(w *world) {
				offerFork(w, trust.ThresholdMissed, combine(newKeys(), signedBy(key("new"))))
				w.wantStanding("fresh")
			},
		),
		refused(
			"N11-own-threshold",
			"A second list 2 meets the threshold of list 1 and misses its own, so it proves no fork.",
			func(w *world) {
				offerFork(w, trust.ThresholdMissed, newKeys())
				w.wantStanding("fresh")
			},
		),
		passes("N11-new-keys", "After a fork, a list with new keys is not contested.", func(w *world) {
			offerFork(w, fork, combine())
			w.offerNational(accepted, rotation)
			w.wantStanding("fresh")
		}),
	}
}
