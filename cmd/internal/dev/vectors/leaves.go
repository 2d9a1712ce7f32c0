package main

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	statusValid     = statuslog.StatusValid
	statusSuspended = statuslog.StatusSuspended
	statusCancelled = statuslog.StatusCancelled
	statusRevoked   = statuslog.StatusRevoked
)

// logWithKey is like log, but applies edit to the batch and signs it with k. edit may be nil.
func (p *province) logWithKey(k *sm2sig.PrivateKey, edit func(*statuslog.Batch), events ...statuslog.Event) {
	b := p.draftBatch(events...)
	if edit != nil {
		edit(b)
	}

	p.Append(p.w.clock, must(b.Sign(k)))
}

// logBy appends the next batch of an additional authority.
func (p *province) logBy(a *trusttest.Authority, events ...statuslog.Event) {
	p.Append(p.w.clock, a.NextBatch(events...))
}

// logFromCRLs appends a batch of the reserved authority for CRLs.
func (p *province) logFromCRLs(events ...statuslog.Event) {
	p.logWithKey(p.OperatorKey(), func(b *statuslog.Batch) {
		b.Authority = " crls"
		b.Operator = true
	}, events...)
}

// logAtPosition is like log, but sets the leaf's position and recorded time.
func (p *province) logAtPosition(position uint64, recordedAt trust.Time, e statuslog.Event) {
	p.appendLeaf(encodeCBOR([]any{position, int64(recordedAt), must(p.draftBatch(e).Sign(p.StatusKey()))}))
}

// addSecondAuthority adds an authority whose anchor follows the first authority's anchor.
func (p *province) addSecondAuthority() *trusttest.Authority {
	return p.AddAuthority(trusttest.AuthorityConfig{ID: "transport", Types: []string{credentialType}})
}

func byOperator(b *statuslog.Batch) { b.Operator = true }

func withNumber(n uint64) func(*statuslog.Batch) { return func(b *statuslog.Batch) { b.Number = n } }

// closeSpan closes the span of the first anchor's first status key.
func closeSpan(until int) edit { return set("anchors.0.statusKeys.0.until", until) }

// countedLeaf expects one valid event to count. prepare logs that event and may edit the anchors of
// the first trust list.
func countedLeaf(prepare func(*world)) func(*world) {
	return func(w *world) {
		prepare(w)
		w.offerDefaults()
		w.wantStatus("valid", start, "fresh")
	}
}

// ignoredLeaf is like countedLeaf, but for a leaf that does not count. A valid event is never void,
// so it leaves no state.
func ignoredLeaf(prepare func(*world)) func(*world) {
	return func(w *world) {
		prepare(w)
		w.offerDefaults()
		w.wantStanding("fresh")
	}
}

func leafVectors() []definition {
	return slices.Concat(leafForms(), merkleRoots(), leafSigners(), keySpans())
}

func leafForms() []definition {
	// The accepted head is issued at start, and the offered head a minute later.
	wantCode := func(expect trust.RefusalCode, appendLeaves func(*world)) func(*world) {
		return func(w *world) {
			w.offerDefaults()
			w.clock += 60
			appendLeaves(w)
			w.offerHead(expect)
			if expect == accepted {
				w.wantStatus("revoked", start, "fresh")
			} else {
				w.wantStanding("fresh")
			}
		}
	}

	suspension := event(statusSuspended, start)
	revocation := event(statusRevoked, start)
	return []definition{
		passes("L1-gaps", "Positions have gaps, up to 2^53 − 1.", wantCode(accepted, func(w *world) {
			w.logAtPosition(5, w.clock, suspension)
			w.logAtPosition(1<<53-1, w.clock, revocation)
		})),
		passes(
			"L1-recorded-limits",
			"One leaf is recorded when the accepted head was issued, and one when the new head was.",
			wantCode(accepted, func(w *world) {
				w.logAtPosition(0, start, suspension)
				w.logAtPosition(1, w.clock, revocation)
			}),
		),
		refused("L1-four-elements", "A leaf has a fourth element.", wantCode(trust.Malformed, func(w *world) {
			w.appendLeaf(encodeCBOR([]any{0, int64(w.clock), w.authority.NextBatch(revocation), 0}))
		})),
		refused(
			"L1-no-batch",
			"The second leaf contains no batch, so the first is not accepted either.",
			wantCode(trust.Malformed, func(w *world) {
				w.log(revocation)
				w.Append(w.clock, []byte("no batch"))
			}),
		),
		refused("L1-same-position", "Two leaves have the same position.", wantCode(trust.Malformed, func(w *world) {
			w.logAtPosition(5, w.clock, suspension)
			w.logAtPosition(5, w.clock, revocation)
		})),
		refused(
			"L1-recorded-falls",
			"A leaf is recorded a second before the previous one.",
			wantCode(trust.Rollback, func(w *world) {
				w.logAtPosition(0, w.clock, suspension)
				w.logAtPosition(1, w.clock-1, revocation)
			}),
		),
		refused("L1-before-accepted-head", "A leaf is recorded a second before the accepted head, which lacks it.",
			wantCode(trust.Rollback, func(w *world) { w.logAtPosition(0, start-1, revocation) })),
		refused("L1-after-new-head", "A leaf is recorded a second after the head that pins it.",
			wantCode(trust.FromFuture, func(w *world) { w.logAtPosition(0, w.clock+1, revocation) })),
	}
}

func merkleRoots() []definition {
	node := func(left, right trust.Digest) trust.Digest { return sm3.Sum([]byte{1}, left[:], right[:]) }

	// The root function receives the hashes of n leaves, the last of which revokes the licence.
	wantCode := func(expect trust.RefusalCode, n int, root func(w *world, h []trust.Digest) trust.Digest) func(*world) {
		return func(w *world) {
			w.offerDefaults()
			for range n - 1 {
				w.log(event(statusValid, start))
			}

			w.log(event(statusRevoked, start))
			var hashes []trust.Digest
			for _, leaf := range w.Leaves {
				hashes = append(hashes, sm3.Sum([]byte{0}, leaf))
			}

			w.offerHead(expect, set("log.root", root(w, hashes)))
			if expect == accepted {
				w.wantStatus("revoked", start, "fresh")
			} else {
				w.wantStanding("fresh")
			}
		}
	}

	return []definition{
		passes("L2-no-leaves", "The root of no leaves is the digest of the empty string.", func(w *world) {
			w.offerNational(accepted)

			// This is the SM3 digest of the empty string.
			w.offerHead(accepted, set("log.root", "1ab21d8355cfa17f8e61194831e81a8f22bec8c728fefb747ed035eb5082aa2b"))
			w.wantStanding("fresh")
		}),
		passes("L2-one-leaf", "The root of one leaf is its hash with the prefix 00.",
			wantCode(accepted, 1, func(_ *world, h []trust.Digest) trust.Digest { return h[0] })),
		passes("L2-five-leaves", "Five leaves are divided into four and one.",
			wantCode(accepted, 5, func(_ *world, h []trust.Digest) trust.Digest {
				return node(node(node(h[0], h[1]), node(h[2], h[3])), h[4])
			})),
		refused("L2-no-prefix", "The root is the hash of the one leaf without the prefix 00.",
			wantCode(trust.RootMismatch, 1, func(w *world, _ []trust.Digest) trust.Digest {
				return sm3.Sum(w.Leaves[0])
			})),
		refused("L2-divided-in-half", "Five leaves are divided into three and two.",
			wantCode(trust.RootMismatch, 5, func(_ *world, h []trust.Digest) trust.Digest {
				return node(node(node(h[0], h[1]), h[2]), node(h[3], h[4]))
			})),
	}
}

func leafSigners() []definition {
	validEvent := event(statusValid, start)

	// underSecondAnchor logs validEvent under the status key of an additional anchor of the same
	// authority.
	underSecondAnchor := func(edit func(*list.Anchor)) func(*world) {
		return countedLeaf(func(w *world) {
			a := w.AddAuthority(
				trusttest.AuthorityConfig{ID: "police-2", Code: defaultAuthority, Types: []string{credentialType}},
			)
			edit(&w.NewAnchors[1])
			w.logBy(a, validEvent)
		})
	}

	return []definition{
		passes("L3-withdrawn-anchor", "The status key belongs to a withdrawn anchor of the authority.",
			underSecondAnchor(func(a *list.Anchor) { a.Status = list.Withdrawn })),
		passes(
			"L3-rejected-anchor",
			"The status key belongs to an anchor of the authority that has no path to a root.",
			underSecondAnchor(func(a *list.Anchor) {
				a.Certificate = selfSignedCert(certs.Template{CommonName: "police"}, key("stranger")).Raw
			}),
		),
		passes(
			"L3-operator",
			"The operator signs for an authority whose anchor allows that.",
			countedLeaf(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logWithKey(w.OperatorKey(), byOperator, validEvent)
			}),
		),
		passes("L3-reserved-authority", "The operator signs for a reserved authority.", func(w *world) {
			w.logFromCRLs(eventAbout(statuslog.KindCertificate, anotherSubject, statusRevoked, start))
			w.offerDefaults()
			w.wantSubject(statuslog.KindCertificate, anotherSubject, "revoked", start)
			w.vector.Query.Status.Authority = " crls"
		}),
		passes(
			"L3-after-bad-leaf",
			"A leaf that does not count leaves the next one in force, and does not use up its number.",
			countedLeaf(func(w *world) {
				w.logWithKey(key("stranger"), nil, event(statusValid, start-day))
				w.logWithKey(w.StatusKey(), withNumber(1), validEvent)
			}),
		),
		refused("L3-other-province", "The batch names another province.",
			ignoredLeaf(func(w *world) {
				w.logWithKey(w.StatusKey(), func(b *statuslog.Batch) { b.Province = zhejiang }, validEvent)
			})),
		refused("L3-key-of-another-authority", "The status key of another authority has signed.",
			ignoredLeaf(func(w *world) { w.logWithKey(w.addSecondAuthority().StatusKey, nil, validEvent) })),
		refused("L3-certificate-key", "The key of the anchor's certificate has signed.", ignoredLeaf(func(w *world) {
			w.logWithKey(w.authority.Key, nil, validEvent)
		})),
		refused("L3-wrong-signature", "The kid names the status key, but another key has signed.",
			ignoredLeaf(func(w *world) { w.logForged(validEvent) })),
		refused("L3-operator-not-allowed", "The operator signs for an authority that signs itself.",
			ignoredLeaf(func(w *world) { w.logWithKey(w.OperatorKey(), byOperator, validEvent) })),
		refused(
			"L3-operator-false",
			"The operator's key signs a batch with operator false.",
			ignoredLeaf(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logWithKey(w.OperatorKey(), nil, validEvent)
			}),
		),
		refused(
			"L3-operator-true",
			"The authority's key signs a batch with operator true.",
			ignoredLeaf(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logWithKey(w.StatusKey(), byOperator, validEvent)
			}),
		),
	}
}

// logForged appends a batch whose kid names the status key, but which a different key has signed.
func (p *province) logForged(e statuslog.Event) {
	id := p.StatusKey().Public().ID()
	p.Append(p.w.clock, signBatch(p.draftBatch(e), key("stranger"), headerHas(cborFields{4: id[:]})))
}

func keySpans() []definition {
	validEvent := event(statusValid, start)
	earlierEvent := event(statusValid, start-day)
	atPosition := func(position uint64) func(*world) {
		return func(w *world) {
			k := &w.NewAnchors[0].StatusKeys[0]
			k.From = 5
			k.Until = new(uint64(6))
			w.logAtPosition(position, start, validEvent)
		}
	}

	return []definition{
		passes("L4-in-span", "The leaf is at the only position of its key's span.", countedLeaf(atPosition(5))),
		passes("L4-skipped-numbers", "Batch 7 follows batch 1.", countedLeaf(func(w *world) {
			w.log(earlierEvent)
			w.logWithKey(w.StatusKey(), withNumber(7), validEvent)
		})),
		passes("L4-numbers-by-authority", "Batch 1 follows batch 1 of another authority.", countedLeaf(func(w *world) {
			w.logBy(w.addSecondAuthority(), earlierEvent)
			w.log(validEvent)
		})),
		passes(
			"L4-number-of-thief",
			"A thief has used the highest number. After the stolen key's span is closed, batch 2 under a new key counts.",
			func(w *world) {
				w.log(earlierEvent)
				w.logWithKey(w.StatusKey(), withNumber(1<<53-1), earlierEvent)
				w.offerDefaults()
				w.logWithKey(key("new status key"), withNumber(2), validEvent)
				w.signList(closeSpan(1), set("anchors.0.statusKeys.1", list.StatusKey{
					Key:  key("new status key").Public(),
					From: 2,
				}))
				w.offerHead(accepted)
				w.wantStatus("valid", start, "fresh")
			},
		),
		refused("L4-before-span", "The leaf is one position before its key's span.", ignoredLeaf(atPosition(4))),
		refused("L4-at-until", "The leaf is at the until of its key.", ignoredLeaf(atPosition(6))),
		refused(
			"L4-same-number",
			"The batch that would lift a suspension has the number of the one before.",
			func(w *world) {
				w.log(event(statusSuspended, start-day))
				w.logWithKey(w.StatusKey(), withNumber(1), validEvent)
				w.offerDefaults()
				w.wantStatus("suspended", start-day, "fresh")
			},
		),
		refused(
			"L4-span-closed",
			"A later trust list closes the span before the leaf that lifted a suspension.",
			func(w *world) {
				w.log(event(statusSuspended, start-day))
				w.log(validEvent)
				w.offerDefaults()
				w.signList(closeSpan(1))
				w.offerHead(accepted)
				w.wantStatus("suspended", start-day, "fresh")
			},
		),
	}
}
