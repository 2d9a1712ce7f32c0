package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

func equivocationVectors() []definition {
	return slices.Concat(contradictingHeads(), evidenceFiles(), equivocationProofs())
}

func contradictingHeads() []definition {
	// thirdHead offers head 2, which pins trust list 2 and a revocation, and then an edited head.
	thirdHead := func(
		code trust.RefusalCode,
		name, description, standing string,
		edits func(w *world) edit,
	) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerDefaults()
			w.signList()
			w.logAt(start, statuslog.StatusRevoked)
			w.offerHead(accepted)
			w.offerHead(code, edits(w))
			w.wantStatus("revoked", start, standing)
		})
	}

	conflictCase := func(name, description string, edits ...edit) definition {
		return thirdHead(trust.Equivocation, name, description, "equivocating",
			func(*world) edit { return combine(edits...) })
	}

	return []definition{
		thirdHead(
			accepted,
			"E1-consistent",
			"The next head pins the same trust list and log.",
			"fresh",
			func(*world) edit {
				return combine()
			},
		),
		conflictCase("E1-same-sequence", "Another head has the accepted sequence.",
			set("sequence", 2), set("issued", start+1)),
		thirdHead(
			trust.Equivocation,
			"E1-lower-version",
			"The next head pins the former trust list.",
			"equivocating",
			func(w *world) edit {
				return set("trustList", w.Heads[0].TrustList)
			},
		),
		conflictCase("E1-smaller-log", "The next head pins a smaller log.", set("log", emptyLog)),
		conflictCase("E1-other-list", "The next head pins another trust list of the same version.",
			set("trustList.digest", someDigest)),
		conflictCase("E1-other-root", "The next head pins another root at the same size.", set("log.root", someDigest)),
		conflictCase("E1-earlier-with-larger-log", "A head with a lower sequence pins a larger log.",
			set("sequence", 1), set("log.size", 2), set("log.root", someDigest)),
		passes("H5-again-after-equivocation", "After an equivocation, the accepted head is accepted again.",
			func(w *world) {
				w.offerNational(accepted)
				acceptedHead := w.offerHead(accepted)
				w.contradictHead()
				w.offerSignedHead(accepted, acceptedHead)
				w.wantStanding("equivocating")
			}),
		refused(
			"E1-further-head",
			"After an equivocation, a head that continues the accepted one is refused.",
			func(w *world) {
				w.offerDefaults()
				w.offerHead(trust.Equivocation, set("sequence", 1), set("issued", start+1))
				w.logAt(start, statuslog.StatusValid)
				w.offerHead(trust.Equivocation)
				w.wantStanding("equivocating")
			},
		),
	}
}

// offerEvidence offers an evidence file.
func (w *world) offerEvidence(expect trust.RefusalCode, proofs []evidence.Proof, edits ...edit) {
	w.offer(expect, vector.Input{Evidence: editedJSON(evidence.File{Version: 1, Proofs: proofs}, edits...)})
}

// headsProof returns a proof that consists of two versions of the next head. The edits apply to the
// second version, which is issued a second later.
func (w *world) headsProof(edits ...edit) evidence.Proof {
	return evidence.Proof{
		Kind:     evidence.KindHeads,
		Province: shanghai,
		A:        w.signHead().raw,
		B:        w.signHead(set("issued", start+1), combine(edits...)).raw,
	}
}

// forkProof returns the proof that a log of two leaves and a log of three differ at index 1. Their
// heads do not contradict each other.
func (w *world) forkProof() evidence.Proof {
	hashOf := func(index int) trust.Digest { return sm3.Sum([]byte{0}, w.Leaves[index]) }
	proof := evidence.Proof{Kind: evidence.KindLeaves, Province: shanghai, Fork: &statuslog.Fork{Index: 1}}
	w.logAt(start, statuslog.StatusValid)
	w.logAt(start, statuslog.StatusRevoked)
	proof.A = w.signHead().raw
	proof.Fork.A = statuslog.Inclusion{Leaf: w.Leaves[1], Path: []trust.Digest{hashOf(0)}}
	w.truncateLog(1)
	w.logAt(start, statuslog.StatusSuspended)
	w.logAt(start, statuslog.StatusValid)
	proof.B = w.signHead(set("sequence", 3)).raw
	proof.Fork.B = statuslog.Inclusion{Leaf: w.Leaves[1], Path: []trust.Digest{hashOf(0), hashOf(2)}}
	return proof
}

// proofCase defines a vector that offers the default data, and then an evidence file with one proof
// about the province. The vector passes if the proof holds.
func proofCase(
	code trust.RefusalCode,
	name, description string,
	makeProof func(*world) evidence.Proof,
	edits ...edit,
) definition {
	return defineCase(code, name, description, func(w *world) {
		w.offerDefaults()
		w.offerEvidence(code, []evidence.Proof{makeProof(w)}, edits...)
		if code == accepted {
			w.wantStanding("equivocating")
		} else {
			w.wantStanding("fresh")
		}
	})
}

func twoHeads(edits ...edit) func(*world) evidence.Proof {
	return func(w *world) evidence.Proof { return w.headsProof(edits...) }
}

func evidenceFiles() []definition {
	sizeCase := func(code trust.RefusalCode, name, description string, size int) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerDefaults()
			w.offerEvidence(code, nil)
			w.padTo(size)
			w.wantStanding("fresh")
		})
	}

	return []definition{
		sizeCase(accepted, "E2-largest", "A file without proofs has 32 MiB.", 32<<20),
		sizeCase(trust.TooLarge, "E2-too-large", "A file has one byte more than 32 MiB.", 32<<20+1),
		proofCase(malformed, "E2-kind", "A proof has an unknown kind.", twoHeads(), set("proofs.0.kind", "lists")),
		proofCase(malformed, "E2-province-missing", "A proof of heads has no province.",
			twoHeads(), drop("proofs.0.province")),
		proofCase(malformed, "E2-fork-missing", "A proof of leaves has no fork.",
			twoHeads(), set("proofs.0.kind", "leaves")),
		proofCase(malformed, "E2-fork-with-heads", "A proof of heads has a fork.", func(w *world) evidence.Proof {
			p := w.headsProof()
			p.Fork = w.forkProof().Fork
			return p
		}),
	}
}

func equivocationProofs() []definition {
	twoLogs := (*world).forkProof
	listsCase := func(code trust.RefusalCode, name, description string, edits ...edit) definition {
		return defineCase(code, name, description, func(w *world) {
			w.offerDefaults()
			w.offerEvidence(code, []evidence.Proof{{
				Kind: evidence.KindNationalLists,
				A:    w.signNational().raw,
				B:    w.signNational(edits...).raw,
			}})
			w.wantAnchor(anchorID, vector.Counts, "")
		})
	}

	otherOperator := set("operator", "another")
	return []definition{
		proofCase(accepted, "E3-heads", "Two heads have the same sequence.", twoHeads()),
		proofCase(malformed, "E3-consistent-heads", "Two heads do not contradict each other.",
			twoHeads(set("sequence", 3))),
		proofCase(trust.UnknownKey, "E3-unknown-key", "No head key has signed the second head.",
			twoHeads(signedBy(key("other")))),
		proofCase(accepted, "E3-leaves", "Two logs of different sizes have different leaves at one index.", twoLogs),
		proofCase(trust.RootMismatch, "E3-wrong-path", "The path of the second leaf does not give its head's root.",
			twoLogs, set("proofs.0.fork.b.path.1", someDigest)),
		proofCase(
			trust.RootMismatch,
			"E3-wrong-first-leaf",
			"The first leaf is not in the log of its head.",
			func(w *world) evidence.Proof {
				p := w.forkProof()
				p.Fork.A.Leaf = w.Leaves[2] // a leaf from the second log
				return p
			},
		),
		proofCase(
			malformed,
			"E3-two-epochs",
			"The logs of two heads have different leaves at one index, but the second head is of the next epoch.",
			func(w *world) evidence.Proof {
				p := w.forkProof()
				p.B = w.signHead(set("sequence", 3), set("epoch", 2)).raw
				return p
			},
		),
		proofCase(malformed, "E3-short-path", "The path of the second leaf lacks a digest.",
			twoLogs, drop("proofs.0.fork.b.path.1")),
		proofCase(malformed, "E3-same-leaf", "Both sides of a fork have the same leaf.", func(w *world) evidence.Proof {
			p := w.forkProof()
			p.B = p.A
			p.Fork.B = p.Fork.A
			return p
		}),
		refused("E3-no-head", "The reader has no head of the province.", func(w *world) {
			w.offerNational(accepted)
			w.offerEvidence(trust.Incomplete, []evidence.Proof{w.headsProof()})
			w.wantUnavailable()
		}),
		refused("E3-earlier-epoch", "Two heads of an earlier epoch contradict each other.", func(w *world) {
			w.offerDefaults()
			p := w.headsProof()
			w.offerNational(accepted, inEpoch(2, emptyLog))
			w.offerHead(accepted)
			w.offerEvidence(trust.WrongEpoch, []evidence.Proof{p})
			w.wantStanding("fresh")
		}),
		listsCase(accepted, "E3-national-lists", "Two national lists 2 meet the thresholds.", otherOperator),
		refused("E3-no-national-list", "A proof about national lists reaches a reader that has none.", func(w *world) {
			pinnedList := w.signNational()
			w.vector.Pin = pinnedList.digest
			w.offerEvidence(trust.NotReady, []evidence.Proof{{
				Kind: evidence.KindNationalLists,
				A:    pinnedList.raw,
				B:    w.signNational(otherOperator).raw,
			}})
			w.wantUnavailable()
		}),
		listsCase(malformed, "E3-same-national-list", "Two envelopes have the same national list.",
			signedByNational(1, 2)),
		listsCase(trust.ThresholdMissed, "E3-unsigned-national-list",
			"The second national list misses the threshold of the list before the fork.",
			otherOperator, newKeys(), signedBy(key("new"))),
	}
}
