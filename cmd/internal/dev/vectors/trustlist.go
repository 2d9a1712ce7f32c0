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

func trustListVectors() []definition {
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
	return editValue(func(l *list.List) {
		a := l.Anchors[0]
		a.ID = id
		a.StatusKeys = nil
		l.Anchors = append(l.Anchors, a)
	})
}

// onlyRole gives the first anchor a single role, and removes the members that are not allowed in an
// anchor that states no status.
func onlyRole(role list.Role) edit {
	return editValue(func(l *list.List) {
		l.Anchors[0] = trusttest.BareAnchor(anchorID, l.Anchors[0].Certificate)
		l.Anchors[0].Roles = []list.Role{role}
	})
}

func listForms() []definition {
	return []definition{
		firstList(accepted, "T1-optional-members",
			"A list and its anchor have optional members, with values at their limits.",
			set("subjectKeyDigest", someDigest), set("earlierSubjectKeys", []trust.Digest{emptyLog.Root}),
			set("encryptionKey", key("other").Public()), set("approvalAbove", uint32(1<<32-1)),
			set("completeTypes", []string{credentialType}), set("openedTypes", []string{credentialType}),
			setAnchor("id", strings.Repeat("a.-9", 16)),
			setAnchor("roles", []string{"timeStamp", "issuer", "sealMaker"}), setAnchor("statusCoverage.interval", 3)),
		firstList(accepted, "T1-no-anchors", "A list has no anchor and no operator status key.",
			drop("anchors.0"), drop("operatorStatusKeys.0")),
		firstList(malformed, "T1-id", "An anchor's id has an upper-case letter.", setAnchor("id", "Police")),
		firstList(malformed, "T1-order", "The anchors descend.", secondAnchor("market")),
		firstList(malformed, "T1-id-twice", "Two anchors have the same id.", secondAnchor(anchorID)),
		firstList(malformed, "T1-format-twice", "A format occurs twice in an anchor.", setAnchor("formats.1", "HT1")),
		firstList(malformed, "T1-no-role", "An anchor has no role.", drop("anchors.0.roles.0")),
		firstList(malformed, "T1-ca-with-other-role", "An anchor has the roles ca and issuer.",
			onlyRole(list.RoleCA), setAnchor("roles.1", "issuer")),
		firstList(malformed, "T1-signer", "An anchor's statusSigner is other.", setAnchor("statusSigner", "other")),
		firstList(malformed, "T1-interval", "An anchor's interval is 2.", setAnchor("statusCoverage.interval", 2)),
		firstList(malformed, "T1-approval", "approvalAbove is 2^32.", set("approvalAbove", uint64(1<<32))),
	}
}

func listContradictions() []definition {
	earlierPeriod := func(since trust.Time) edit {
		return combine(
			setAnchor("since", start),
			setAnchor("history.0", list.Period{Status: list.Withdrawn, Since: since}),
		)
	}

	return []definition{
		firstList(accepted, "T2-limits",
			"nextUpdate, a period and the end of a span each follow their predecessor by one.",
			set("nextUpdate", start+1), earlierPeriod(start-1), setAnchor("statusKeys.0.until", 1)),
		firstList(contradiction, "T2-next-update", "nextUpdate equals issued.", set("nextUpdate", start)),
		firstList(contradiction, "T2-previous-in-first", "Version 1 has a previous.", set("previous", someDigest)),
		refused("T2-previous-missing", "Version 2 has no previous.", func(w *world) {
			w.offerDefaults()
			w.signList(drop("previous"))
			w.offerHead(contradiction)
			w.wantStanding("fresh")
		}),
		firstList(contradiction, "T2-status-key-twice", "An anchor's status key is also the operator's.",
			editValue(func(l *list.List) { l.OperatorStatusKeys = l.Anchors[0].StatusKeys })),
		firstList(
			contradiction,
			"T2-encryption-key",
			"The encryption key is a status key.",
			editValue(func(l *list.List) {
				l.EncryptionKey = l.OperatorStatusKeys[0].Key
			}),
		),
		firstList(contradiction, "T2-earlier-subject-keys", "A list has earlier subject keys and no current one.",
			set("earlierSubjectKeys", []trust.Digest{someDigest})),
		firstList(contradiction, "T2-periods", "Two periods of an anchor begin at the same time.",
			earlierPeriod(start)),
		firstList(contradiction, "T2-empty-span", "A status key's until equals its from.",
			setAnchor("statusKeys.0.until", 0)),
		firstList(contradiction, "T2-last-trusted-index", "An anchor has compromisedSince without lastTrustedIndex.",
			setAnchor("compromisedSince", start)),
		firstList(contradiction, "T2-coverage", "The coverage none has a since.",
			setAnchor("statusCoverage.kind", "none")),
		firstList(contradiction, "T2-positive-coverage", "The coverage none has a positiveSince.",
			setAnchor("statusCoverage", map[string]any{"kind": "none", "positiveSince": start})),
		firstList(contradiction, "T2-copy-maker", "A copyMaker has the statusSigner operator.",
			onlyRole(list.RoleCopyMaker), setAnchor("statusSigner", "operator")),
		firstList(contradiction, "T2-ca", "An anchor with the role ca has a format.",
			onlyRole(list.RoleCA), setAnchor("formats.0", "HT1")),
	}
}

func listSignatures() []definition {
	const belowThreshold = trust.ThresholdMissed
	secondKey := provenKey("second list key", national.RoleList, shanghai)
	twoKeys := combine(setEntry("listKeys.1", secondKey), setEntry("listThreshold", 2))

	// entryChange defines a vector that offers the default data, and then an edited national list.
	entryChange := func(name, description string, e edit, result string) definition {
		return definition{name, result == vector.Counts, description, func(w *world) {
			w.offerDefaults()
			w.offerNational(accepted, e)
			w.wantAnchor(anchorID, result, "")
		}}
	}

	return []definition{
		passes(
			"T3-signed",
			"A list meets a threshold of 2, and was issued exactly the skew after now.",
			func(w *world) {
				w.offerNational(accepted, twoKeys)
				w.signList(set("issued", start+60), signedBy(w.ListKey(), key("second list key")))
				w.offerHead(accepted)
				w.wantAnchorCode(accepted)
			},
		),
		refused("T3-threshold", "One list key and the head key have signed, and the threshold is 2.", func(w *world) {
			w.offerNational(accepted, twoKeys)
			w.signList(signedBy(w.ListKey(), w.HeadKey()))
			w.offerHead(belowThreshold)
			w.wantAnchor(anchorID, vector.Unavailable, "")
		}),
		firstList(trust.ForeignProvince, "T3-other-province", "A list names another province.",
			set("province", zhejiang)),
		firstList(trust.WrongEpoch, "T3-other-epoch", "A list has a higher epoch than the entry.", set("epoch", 2)),
		firstList(trust.FromFuture, "T3-beyond-skew", "A list was issued one second more than the skew after now.",
			set("issued", start+61)),

		entryChange("T5-key-added", "A list still counts after the entry has gained a list key.",
			setEntry("listKeys.1", secondKey), vector.Counts),
		entryChange("T5-key-dropped", "A list no longer counts after its signer has left the entry.",
			setEntry("listKeys.0", secondKey), vector.Unavailable),
		entryChange("T5-threshold-raised", "A list no longer counts after the threshold has risen.",
			twoKeys, vector.Unavailable),
		passes(
			"T5-signed-again",
			"After its signer has left the entry, the same list counts again under the new key.",
			func(w *world) {
				w.offerNational(accepted)
				originalList := w.signList()
				reissuedList := w.signList(signedBy(key("second list key")))
				w.pendingList.document = originalList
				w.offerHead(accepted)
				w.offerNational(accepted, setEntry("listKeys.0", secondKey))
				w.pendingList = &pendingList{reissuedList, 1}
				w.offerHead(accepted)
				w.wantAnchorCode(accepted)
			},
		),
	}
}

func listSuccession() []definition {
	const newAnchorID = "police-2"

	// nextList defines a vector that offers the default data, and then a trust list with an
	// additional anchor.
	nextList := func(code trust.RefusalCode, name, description string, edits ...edit) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerDefaults()
			w.signList(secondAnchor(newAnchorID), combine(edits...))
			w.offerHead(code)
			if code == accepted {
				w.wantAnchor(newAnchorID, vector.Counts, "")
			} else {
				w.wantAnchor(newAnchorID, vector.Unavailable, "")
			}
		})
	}

	return []definition{
		nextList(accepted, "T4-next", "Version 2 names version 1, and has the same issued."),
		nextList(accepted, "T4-skipped", "Version 3 follows version 1, and names a list that the reader lacks.",
			set("version", 3), set("previous", someDigest)),
		nextList(trust.Rollback, "T4-issued", "Version 2 was issued one second before version 1.",
			set("issued", start-1)),
		nextList(trust.WrongSuccession, "T4-other-previous", "Version 2 does not name the stored list.",
			set("previous", someDigest)),
		nextList(trust.Equivocation, "T4-same-version", "The next head pins another version 1.",
			set("version", 1), drop("previous")),
		passes(
			"T4-higher-epoch",
			"The first list of epoch 2 has a lower version and an earlier issued than the stored one.",
			func(w *world) {
				w.offerNational(accepted)
				w.signList(set("version", 5), set("previous", someDigest))
				w.offerHead(accepted)
				w.offerNational(accepted, inEpoch(2, emptyLog))
				w.signList(secondAnchor(newAnchorID), set("issued", start-1))
				w.offerHead(accepted)
				w.wantAnchor(newAnchorID, vector.Counts, "")
			},
		),
	}
}

// anchorCase defines a vector that edits the national list and the trust list, and expects code for
// the default anchor.
func anchorCase(code trust.RefusalCode, name, description string, nationalEdit edit, listEdits ...edit) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerNational(accepted, nationalEdit)
		w.signList(listEdits...)
		w.offerHead(accepted)
		w.wantAnchorCode(code)
	})
}

func anchorClaims() []definition {
	const overClaim = trust.OverClaim
	root := sm2Party("root")
	noEdit := combine()
	types := func(patterns ...string) edit { return setEntry("types", patterns) }
	authority := func(code string) edit { return setAnchor("authority", code) }
	zhejiangCode := trusttest.AuthorityCode(zhejiang, 1)
	return []definition{
		anchorCase(accepted, "T6-ca-with-subjects", "An anchor with subjects is a CA.",
			set("roots.0", root.rootCert()), withChain(root.certify(sm2Party("ca 1"), basicCA())),
			setAnchor("subjects.0", trusttest.AuthorityCode(shanghai, 1))),
		passes("T6-others-count", "An anchor counts beside one whose certificate cannot be read.", func(w *world) {
			w.offerNational(accepted)
			w.signList(secondAnchor("police-2"), set("anchors.1.certificate", []byte("no certificate")))
			w.offerHead(accepted)
			w.wantAnchorCode(accepted)
		}),
		anchorCase(malformed, "T6-unreadable", "An anchor's certificate cannot be read.",
			noEdit, setAnchor("certificate", []byte("no certificate"))),
		anchorCase(contradiction, "T6-subjects", "An anchor with subjects is no CA.",
			noEdit, setAnchor("subjects.0", trusttest.AuthorityCode(shanghai, 1))),
		anchorCase(contradiction, "T6-role-ca", "An anchor with the role ca is no CA.", noEdit, onlyRole(list.RoleCA)),

		anchorCase(accepted, "T7-types", "One type matches a pattern exactly, and one by its beginning.",
			types(credentialType, "A*"), setAnchor("credentialTypes.1", "A")),
		anchorCase(overClaim, "T7-type", "A type begins with a pattern that has no star.",
			types(credentialType, "A"), setAnchor("credentialTypes.1", "AB")),
		anchorCase(overClaim, "T7-algorithm", "An anchor's key is SM2, and the entry has only RS256.",
			setEntry("algorithms.0", "RS256")),
		anchorCase(overClaim, "T7-other-home", "An issuer's credit code has another home.",
			noEdit, authority(zhejiangCode)),
		anchorCase(overClaim, "T7-other-home-region", "An issuer's code is a region code of another province.",
			noEdit, authority("330102")),
		anchorCase(accepted, "T7-granted-authority", "An issuer with another home matches the entry's authorities.",
			setEntry("authorities", []string{zhejiangCode[:8] + "*"}), authority(zhejiangCode)),
		anchorCase(accepted, "T7-no-home", "An issuer's region code begins with 16, so it has no home.",
			noEdit, authority("160102")),
		anchorCase(accepted, "T7-no-issuer", "An anchor with another home is no issuer.",
			noEdit, authority(zhejiangCode), setAnchor("roles.0", "sealMaker")),
		refused("T7-grant-ended", "The next national list no longer grants an anchor's type.", func(w *world) {
			w.offerDefaults()
			w.offerNational(accepted, types())
			w.wantAnchorCode(overClaim)
		}),
	}
}

func anchorPaths() []definition {
	root := sm2Party("root")
	ca := sm2Party("ca 1")
	signer := sm2Party("signer")
	withRoot := set("roots.0", root.rootCert())
	return []definition{
		anchorCase(accepted, "T8-rejected-ca", "The path uses the CA of an anchor that is withdrawn and rejected.",
			combine(withRoot, setEntry("types.0", credentialType)),
			withChain(root.certify(ca, basicCA()), ca.certify(signer)), setAnchor("status", "withdrawn"),
			setAnchor("roles.0", "issuer"), setAnchor("credentialTypes.0", "A")),
		passes("T8-expired", "An anchor counts although its certificate and the root have expired.", func(w *world) {
			w.clock += 3001 * day
			w.offerNational(accepted, withRoot)
			w.signList(withChain(root.certify(signer)))
			w.offerHead(accepted)
			w.wantAnchorCode(accepted)
		}),
		anchorCase(notChained, "T8-ca-missing", "No anchor has the CA between the certificate and the root.",
			withRoot, withChain(ca.certify(signer))),
		refused(
			"T8-ca-algorithm",
			"The only path leads through an RSA CA, and the entry has only SM2.",
			func(w *world) {
				w.offerNational(accepted, withRoot)
				w.signList(withChain(root.certify(rsaSHA256(), basicCA()), rsaSHA256().certify(signer)))
				w.offerHead(accepted)
				w.wantAnchorCode(notChained)
			},
		),
		anchorCase(notChained, "T8-anchor-counts-as-ca", "The anchor is a CA below a root whose path length is 0.",
			set("roots.0", root.certify(root, basicCA(0))), withChain(root.certify(ca, basicCA()))),
		refused("T8-root-removed", "The next national list has another root.", func(w *world) {
			w.offerDefaults()
			w.offerNational(accepted, withRoot)
			w.wantAnchorCode(notChained)
		}),
	}
}
