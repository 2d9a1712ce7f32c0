package main

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

func trustLists() []definition {
	return slices.Concat(
		listForms(),
		listContradictions(),
		listSignatures(),
		listSuccession(),
		anchorClaims(),
		anchorPaths(),
	)
}

// secondAnchor appends a copy of the first anchor under another id, without its status keys.
func secondAnchor(id string) edit {
	return change(func(l *list.List) {
		a := l.Anchors[0]
		a.ID = id
		a.StatusKeys = nil
		l.Anchors = append(l.Anchors, a)
	})
}

// onlyRole gives the first anchor one role, and takes away what an anchor that states no status
// must not have.
func onlyRole(role list.Role) edit {
	return change(func(l *list.List) {
		l.Anchors[0] = trusttest.BareAnchor(anchorID, l.Anchors[0].Certificate)
		l.Anchors[0].Roles = []list.Role{role}
	})
}

func listForms() []definition {
	return []definition{
		firstList(
			accepted,
			"T1-optional-members",
			"A list and its anchor have optional members, with values at their limits.",
			set("subjectKeyDigest", someDigest),
			set("earlierSubjectKeys", []trust.Digest{emptyLog.Root}),
			set("encryptionKey", key("other").Public()),
			set("approvalAbove", uint32(1<<32-1)),
			set("completeTypes", []string{credentialType}),
			set("openedTypes", []string{credentialType}),
			inAnchor("id", strings.Repeat("a.-9", 16)),
			inAnchor("roles", []string{"timeStamp", "issuer", "sealMaker"}),
			inAnchor("statusCoverage.interval", 3),
		),
		firstList(
			accepted,
			"T1-no-anchors",
			"A list has no anchor and no operator status key.",
			drop("anchors.0"),
			drop("operatorStatusKeys.0"),
		),
		firstList(malformed, "T1-id", "An anchor's id has an upper-case letter.", inAnchor("id", "Police")),
		firstList(malformed, "T1-order", "The anchors descend.", secondAnchor("market")),
		firstList(malformed, "T1-id-twice", "Two anchors have the same id.", secondAnchor(anchorID)),
		firstList(malformed, "T1-format-twice", "A format occurs twice in an anchor.", inAnchor("formats.1", "HT1")),
		firstList(malformed, "T1-no-role", "An anchor has no role.", drop("anchors.0.roles.0")),
		firstList(
			malformed,
			"T1-ca-with-other-role",
			"An anchor has the roles ca and issuer.",
			onlyRole(list.RoleCA),
			inAnchor("roles.1", "issuer"),
		),
		firstList(malformed, "T1-signer", "An anchor's statusSigner is other.", inAnchor("statusSigner", "other")),
		firstList(malformed, "T1-interval", "An anchor's interval is 2.", inAnchor("statusCoverage.interval", 2)),
		firstList(malformed, "T1-approval", "approvalAbove is 2^32.", set("approvalAbove", uint64(1<<32))),
	}
}

func listContradictions() []definition {
	earlier := func(since trust.Time) edit {
		return all(inAnchor("since", start), inAnchor("history.0", list.Period{Status: list.Withdrawn, Since: since}))
	}

	return []definition{
		firstList(
			accepted,
			"T2-limits",
			"nextUpdate, a period and the end of a span each follow their predecessor by one.",
			set("nextUpdate", start+1),
			earlier(start-1),
			inAnchor("statusKeys.0.until", 1),
		),
		firstList(contradiction, "T2-next-update", "nextUpdate equals issued.", set("nextUpdate", start)),
		firstList(contradiction, "T2-previous-in-first", "Version 1 has a previous.", set("previous", someDigest)),
		refused("T2-previous-missing", "Version 2 has no previous.", func(w *world) {
			w.begin()
			w.list(drop("previous"))
			w.head(contradiction)
			w.wantStanding("fresh")
		}),
		firstList(
			contradiction,
			"T2-status-key-twice",
			"An anchor's status key is also the operator's.",
			change(func(l *list.List) { l.OperatorStatusKeys = l.Anchors[0].StatusKeys }),
		),
		firstList(contradiction, "T2-encryption-key", "The encryption key is a status key.", change(func(l *list.List) {
			l.EncryptionKey = l.OperatorStatusKeys[0].Key
		})),
		firstList(
			contradiction,
			"T2-earlier-subject-keys",
			"A list has earlier subject keys and no current one.",
			set("earlierSubjectKeys", []trust.Digest{someDigest}),
		),
		firstList(contradiction, "T2-periods", "Two periods of an anchor begin at the same time.", earlier(start)),
		firstList(
			contradiction,
			"T2-empty-span",
			"A status key's until equals its from.",
			inAnchor("statusKeys.0.until", 0),
		),
		firstList(
			contradiction,
			"T2-last-trusted-index",
			"An anchor has compromisedSince without lastTrustedIndex.",
			inAnchor("compromisedSince", start),
		),
		firstList(
			contradiction,
			"T2-coverage",
			"The coverage none has a since.",
			inAnchor("statusCoverage.kind", "none"),
		),
		firstList(
			contradiction,
			"T2-copy-maker",
			"A copyMaker has the statusSigner operator.",
			onlyRole(list.RoleCopyMaker),
			inAnchor("statusSigner", "operator"),
		),
		firstList(
			contradiction,
			"T2-ca",
			"An anchor with the role ca has a format.",
			onlyRole(list.RoleCA),
			inAnchor("formats.0", "HT1"),
		),
	}
}

func listSignatures() []definition {
	const missed = trust.ThresholdMissed
	second := proved("second list key", national.RoleList, shanghai)
	twoKeys := all(inEntry("listKeys.1", second), inEntry("listThreshold", 2))

	// later offers the usual data, and then a national list with an edit.
	later := func(name, description string, e edit, result string) definition {
		return definition{name, result == vector.Counts, description, func(w *world) {
			w.begin()
			w.national(accepted, e)
			w.wantAnchor(anchorID, result, "")
		}}
	}

	return []definition{
		passes(
			"T3-signed",
			"A list meets a threshold of 2, and was issued exactly the skew after now.",
			func(w *world) {
				w.national(accepted, twoKeys)
				w.list(set("issued", start+60), signedBy(w.ListKey(), key("second list key")))
				w.head(accepted)
				w.wantCountingIf(accepted)
			},
		),
		refused("T3-threshold", "One list key and the head key have signed, and the threshold is 2.", func(w *world) {
			w.national(accepted, twoKeys)
			w.list(signedBy(w.ListKey(), w.HeadKey()))
			w.head(missed)
			w.wantAnchor(anchorID, vector.Unavailable, "")
		}),
		firstList(
			trust.ForeignProvince,
			"T3-other-province",
			"A list names another province.",
			set("province", zhejiang),
		),
		firstList(trust.WrongEpoch, "T3-other-epoch", "A list has a higher epoch than the entry.", set("epoch", 2)),
		firstList(
			trust.FromFuture,
			"T3-beyond-skew",
			"A list was issued one second more than the skew after now.",
			set("issued", start+61),
		),

		later(
			"T5-key-added",
			"A list still counts after the entry has gained a list key.",
			inEntry("listKeys.1", second),
			vector.Counts,
		),
		later(
			"T5-key-dropped",
			"A list no longer counts after its signer has left the entry.",
			inEntry("listKeys.0", second),
			vector.Unavailable,
		),
		later(
			"T5-threshold-raised",
			"A list no longer counts after the threshold has risen.",
			twoKeys,
			vector.Unavailable,
		),
		passes(
			"T5-signed-again",
			"After its signer has left the entry, the same list counts again under the new key.",
			func(w *world) {
				w.national(accepted)
				first := w.list()
				again := w.list(signedBy(key("second list key")))
				w.pending.document = first
				w.head(accepted)
				w.national(accepted, inEntry("listKeys.0", second))
				w.pending = &pendingList{again, 1}
				w.head(accepted)
				w.wantCountingIf(accepted)
			},
		),
	}
}

func listSuccession() []definition {
	const added = "police-2"

	// next offers the usual data, and then a trust list with a further anchor.
	next := func(code trust.RefusalCode, name, description string, edits ...edit) definition {
		return expecting(code, name, description, func(w *world) {
			w.begin()
			w.list(secondAnchor(added), all(edits...))
			w.head(code)
			if code == accepted {
				w.wantAnchor(added, vector.Counts, "")
			} else {
				w.wantAnchor(added, vector.Unavailable, "")
			}
		})
	}

	return []definition{
		next(accepted, "T4-next", "Version 2 names version 1, and has the same issued."),
		next(
			accepted,
			"T4-skipped",
			"Version 3 follows version 1, and names a list that the reader lacks.",
			set("version", 3),
			set("previous", someDigest),
		),
		next(trust.Rollback, "T4-issued", "Version 2 was issued one second before version 1.", set("issued", start-1)),
		next(
			trust.WrongSuccession,
			"T4-other-previous",
			"Version 2 does not name the stored list.",
			set("previous", someDigest),
		),
		next(
			trust.Equivocation,
			"T4-same-version",
			"The next head pins another version 1.",
			set("version", 1),
			drop("previous"),
		),
		passes(
			"T4-higher-epoch",
			"The first list of epoch 2 has a lower version and an earlier issued than the stored one.",
			func(w *world) {
				w.national(accepted)
				w.list(set("version", 5), set("previous", someDigest))
				w.head(accepted)
				w.national(accepted, inEpoch(2, emptyLog))
				w.list(secondAnchor(added), set("issued", start-1))
				w.head(accepted)
				w.wantAnchor(added, vector.Counts, "")
			},
		),
	}
}

// anchor defines a vector by the code of the usual anchor, after edits of the national list and of
// the trust list.
func anchor(code trust.RefusalCode, name, description string, ofNational edit, ofList ...edit) definition {
	return expecting(code, name, description, func(w *world) {
		w.national(accepted, ofNational)
		w.list(ofList...)
		w.head(accepted)
		w.wantCountingIf(code)
	})
}

func anchorClaims() []definition {
	const over = trust.OverClaim
	root := sm2Party("root")
	usual := all()
	types := func(patterns ...string) edit { return inEntry("types", patterns) }
	authority := func(code string) edit { return inAnchor("authority", code) }
	outside := trusttest.AuthorityCode(zhejiang, 1)
	return []definition{
		anchor(
			accepted,
			"T6-ca-with-subjects",
			"An anchor with subjects is a CA.",
			set("roots.0", root.root()),
			withChain(root.certify(sm2Party("ca 1"), isCA())),
			inAnchor("subjects.0", trusttest.AuthorityCode(shanghai, 1)),
		),
		passes("T6-others-count", "An anchor counts beside one whose certificate cannot be read.", func(w *world) {
			w.national(accepted)
			w.list(secondAnchor("police-2"), set("anchors.1.certificate", []byte("no certificate")))
			w.head(accepted)
			w.wantCountingIf(accepted)
		}),
		anchor(
			malformed,
			"T6-unreadable",
			"An anchor's certificate cannot be read.",
			usual,
			inAnchor("certificate", []byte("no certificate")),
		),
		anchor(
			contradiction,
			"T6-subjects",
			"An anchor with subjects is no CA.",
			usual,
			inAnchor("subjects.0", trusttest.AuthorityCode(shanghai, 1)),
		),
		anchor(contradiction, "T6-role-ca", "An anchor with the role ca is no CA.", usual, onlyRole(list.RoleCA)),

		anchor(
			accepted,
			"T7-types",
			"One type matches a pattern exactly, and one by its beginning.",
			types(credentialType, "A*"),
			inAnchor("credentialTypes.1", "A"),
		),
		anchor(
			over,
			"T7-type",
			"A type begins with a pattern that has no star.",
			types(credentialType, "A"),
			inAnchor("credentialTypes.1", "AB"),
		),
		anchor(
			over,
			"T7-algorithm",
			"An anchor's key is SM2, and the entry has only RS256.",
			inEntry("algorithms.0", "RS256"),
		),
		anchor(over, "T7-other-home", "An issuer's credit code has another home.", usual, authority(outside)),
		anchor(
			over,
			"T7-other-home-region",
			"An issuer's code is a region code of another province.",
			usual,
			authority("330102"),
		),
		anchor(
			accepted,
			"T7-granted-authority",
			"An issuer with another home matches the entry's authorities.",
			inEntry("authorities", []string{outside[:8] + "*"}),
			authority(outside),
		),
		anchor(
			accepted,
			"T7-no-home",
			"An issuer's region code begins with 16, so it has no home.",
			usual,
			authority("160102"),
		),
		anchor(
			accepted,
			"T7-no-issuer",
			"An anchor with another home is no issuer.",
			usual,
			authority(outside),
			inAnchor("roles.0", "sealMaker"),
		),
		refused("T7-grant-ended", "The next national list no longer grants an anchor's type.", func(w *world) {
			w.begin()
			w.national(accepted, types())
			w.wantCountingIf(over)
		}),
	}
}

func anchorPaths() []definition {
	root := sm2Party("root")
	ca := sm2Party("ca 1")
	signer := sm2Party("signer")
	rooted := set("roots.0", root.root())
	return []definition{
		anchor(
			accepted,
			"T8-rejected-ca",
			"The path uses the CA of an anchor that is withdrawn and rejected.",
			all(rooted, inEntry("types.0", credentialType)),
			withChain(root.certify(ca, isCA()), ca.certify(signer)),
			inAnchor("status", "withdrawn"),
			inAnchor("roles.0", "issuer"),
			inAnchor("credentialTypes.0", "A"),
		),
		passes("T8-expired", "An anchor counts although its certificate and the root have expired.", func(w *world) {
			w.clock += 3001 * day
			w.national(accepted, rooted)
			w.list(withChain(root.certify(signer)))
			w.head(accepted)
			w.wantCountingIf(accepted)
		}),
		anchor(
			notChained,
			"T8-ca-missing",
			"No anchor has the CA between the certificate and the root.",
			rooted,
			withChain(ca.certify(signer)),
		),
		refused(
			"T8-ca-algorithm",
			"The only path leads through an RSA CA, and the entry has only SM2.",
			func(w *world) {
				w.national(accepted, rooted)
				w.list(withChain(root.certify(rsaSHA256(), isCA()), rsaSHA256().certify(signer)))
				w.head(accepted)
				w.wantCountingIf(notChained)
			},
		),
		anchor(
			notChained,
			"T8-anchor-counts-as-ca",
			"The anchor is a CA below a root whose path length is 0.",
			set("roots.0", root.certify(root, isCA(0))),
			withChain(root.certify(ca, isCA())),
		),
		refused("T8-root-removed", "The next national list has another root.", func(w *world) {
			w.begin()
			w.national(accepted, rooted)
			w.wantCountingIf(notChained)
		}),
	}
}
