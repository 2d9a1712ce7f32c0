package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

func equivocation() []definition {
	return slices.Concat(contradictingHeads(), evidenceFiles(), proofs())
}

func contradictingHeads() []definition {
	// after offers head 2, with trust list 2 and a revocation, and then a head with edits.
	after := func(code trust.RefusalCode, name, description, standing string, edits func(w *world) edit) definition {
		return expecting(code, name, description, func(w *world) {
			w.begin()
			w.list()
			w.logAt(start, statuslog.StatusRevoked)
			w.head(accepted)
			w.head(code, edits(w))
			w.wantStatus("revoked", start, standing)
		})
	}

	contradicting := func(name, description string, edits ...edit) definition {
		return after(trust.Equivocation, name, description, "equivocating", func(*world) edit { return all(edits...) })
	}

	return []definition{
		after(accepted, "E1-consistent", "The next head pins the same trust list and log.", "fresh", func(*world) edit {
			return all()
		}),
		contradicting(
			"E1-same-sequence",
			"Another head has the accepted sequence.",
			set("sequence", 2),
			set("issued", start+1),
		),
		after(
			trust.Equivocation,
			"E1-lower-version",
			"The next head pins the former trust list.",
			"equivocating",
			func(w *world) edit {
				return set("trustList", w.Heads[0].TrustList)
			},
		),
		contradicting("E1-smaller-log", "The next head pins a smaller log.", set("log", emptyLog)),
		contradicting(
			"E1-other-list",
			"The next head pins another trust list of the same version.",
			set("trustList.digest", someDigest),
		),
		contradicting(
			"E1-other-root",
			"The next head pins another root at the same size.",
			set("log.root", someDigest),
		),
		contradicting(
			"E1-earlier-with-larger-log",
			"A head with a lower sequence pins a larger log.",
			set("sequence", 1),
			set("log.size", 2),
			set("log.root", someDigest),
		),
		refused(
			"E1-further-head",
			"After an equivocation, a head that continues the accepted one is refused.",
			func(w *world) {
				w.begin()
				w.head(trust.Equivocation, set("sequence", 1), set("issued", start+1))
				w.logAt(start, statuslog.StatusValid)
				w.head(trust.Equivocation)
				w.wantStanding("equivocating")
			},
		),
	}
}

// evidence offers an evidence file.
func (w *world) evidence(expect trust.RefusalCode, proofs []evidence.Proof, edits ...edit) {
	w.offer(expect, vector.Input{Evidence: edited(evidence.File{Version: 1, Proofs: proofs}, edits...)})
}

// twoHeads returns the proof of two next heads. edits apply to the second, which is issued a second
// later.
func (w *world) twoHeads(edits ...edit) evidence.Proof {
	return evidence.Proof{
		Kind:     evidence.KindHeads,
		Province: shanghai,
		A:        w.signHead().raw,
		B:        w.signHead(set("issued", start+1), all(edits...)).raw,
	}
}

// twoLogs returns the proof that a log of two leaves and one of three differ at index 1. Their
// heads do not contradict each other.
func (w *world) twoLogs() evidence.Proof {
	hashOf := func(index int) trust.Digest { return sm3.Sum([]byte{0}, w.Leaves[index]) }
	p := evidence.Proof{Kind: evidence.KindLeaves, Province: shanghai, Fork: &statuslog.Fork{Index: 1}}
	w.logAt(start, statuslog.StatusValid)
	w.logAt(start, statuslog.StatusRevoked)
	p.A = w.signHead().raw
	p.Fork.A = statuslog.Inclusion{Leaf: w.Leaves[1], Path: []trust.Digest{hashOf(0)}}
	w.truncate(1)
	w.logAt(start, statuslog.StatusSuspended)
	w.logAt(start, statuslog.StatusValid)
	p.B = w.signHead(set("sequence", 3)).raw
	p.Fork.B = statuslog.Inclusion{Leaf: w.Leaves[1], Path: []trust.Digest{hashOf(0), hashOf(2)}}
	return p
}

// proving offers the usual data, and then an evidence file with one proof about the province. A
// proof that holds meets its rule.
func proving(
	code trust.RefusalCode,
	name, description string,
	proof func(*world) evidence.Proof,
	edits ...edit,
) definition {
	return expecting(code, name, description, func(w *world) {
		w.begin()
		w.evidence(code, []evidence.Proof{proof(w)}, edits...)
		if code == accepted {
			w.wantStanding("equivocating")
		} else {
			w.wantStanding("fresh")
		}
	})
}

func ofHeads(edits ...edit) func(*world) evidence.Proof {
	return func(w *world) evidence.Proof { return w.twoHeads(edits...) }
}

func evidenceFiles() []definition {
	padded := func(code trust.RefusalCode, name, description string, size int) definition {
		return expecting(code, name, description, func(w *world) {
			w.begin()
			w.evidence(code, nil)
			w.padTo(size)
			w.wantStanding("fresh")
		})
	}

	return []definition{
		padded(accepted, "E2-largest", "A file without proofs has 32 MiB.", 32<<20),
		padded(trust.TooLarge, "E2-too-large", "A file has one byte more than 32 MiB.", 32<<20+1),
		proving(malformed, "E2-kind", "A proof has an unknown kind.", ofHeads(), set("proofs.0.kind", "lists")),
		proving(
			malformed,
			"E2-province-missing",
			"A proof of heads has no province.",
			ofHeads(),
			drop("proofs.0.province"),
		),
		proving(
			malformed,
			"E2-fork-missing",
			"A proof of leaves has no fork.",
			ofHeads(),
			set("proofs.0.kind", "leaves"),
		),
		proving(malformed, "E2-fork-with-heads", "A proof of heads has a fork.", func(w *world) evidence.Proof {
			p := w.twoHeads()
			p.Fork = w.twoLogs().Fork
			return p
		}),
	}
}

func proofs() []definition {
	twoLogs := (*world).twoLogs
	lists := func(code trust.RefusalCode, name, description string, edits ...edit) definition {
		return expecting(code, name, description, func(w *world) {
			w.begin()
			w.evidence(code, []evidence.Proof{{
				Kind: evidence.KindNationalLists,
				A:    w.signNational().raw,
				B:    w.signNational(edits...).raw,
			}})
			w.wantAnchor(anchorID, vector.Counts, "")
		})
	}

	other := set("operator", "another")
	return []definition{
		proving(accepted, "E3-heads", "Two heads have the same sequence.", ofHeads()),
		proving(
			malformed,
			"E3-consistent-heads",
			"Two heads do not contradict each other.",
			ofHeads(set("sequence", 3)),
		),
		proving(
			trust.UnknownKey,
			"E3-unknown-key",
			"No head key has signed the second head.",
			ofHeads(signedBy(key("other"))),
		),
		proving(accepted, "E3-leaves", "Two logs of different sizes have different leaves at one index.", twoLogs),
		proving(
			trust.RootMismatch,
			"E3-wrong-path",
			"The path of the second leaf does not give its head's root.",
			twoLogs,
			set("proofs.0.fork.b.path.1", someDigest),
		),
		proving(
			trust.RootMismatch,
			"E3-wrong-first-leaf",
			"The first leaf is not in the log of its head.",
			func(w *world) evidence.Proof {
				p := w.twoLogs()
				p.Fork.A.Leaf = w.Leaves[2] // of the second log
				return p
			},
		),
		proving(
			malformed,
			"E3-two-epochs",
			"The logs of two heads have different leaves at one index, but the second head is of the next epoch.",
			func(w *world) evidence.Proof {
				p := w.twoLogs()
				p.B = w.signHead(set("sequence", 3), set("epoch", 2)).raw
				return p
			},
		),
		proving(
			malformed,
			"E3-short-path",
			"The path of the second leaf lacks a digest.",
			twoLogs,
			drop("proofs.0.fork.b.path.1"),
		),
		proving(malformed, "E3-same-leaf", "Both sides of a fork have the same leaf.", func(w *world) evidence.Proof {
			p := w.twoLogs()
			p.B = p.A
			p.Fork.B = p.Fork.A
			return p
		}),
		refused("E3-no-head", "The reader has no head of the province.", func(w *world) {
			w.national(accepted)
			w.evidence(trust.Incomplete, []evidence.Proof{w.twoHeads()})
			w.wantUnavailable()
		}),
		refused("E3-earlier-epoch", "Two heads of an earlier epoch contradict each other.", func(w *world) {
			w.begin()
			p := w.twoHeads()
			w.national(accepted, inEpoch(2, emptyLog))
			w.head(accepted)
			w.evidence(trust.WrongEpoch, []evidence.Proof{p})
			w.wantStanding("fresh")
		}),
		lists(accepted, "E3-national-lists", "Two national lists 2 meet the thresholds.", other),
		lists(malformed, "E3-same-national-list", "Two envelopes have the same national list.", signedByNational(1, 2)),
		lists(
			trust.ThresholdMissed,
			"E3-unsigned-national-list",
			"The second national list misses the threshold of the list before the fork.",
			other,
			newKeys(),
			signedBy(key("new")),
		),
	}
}
