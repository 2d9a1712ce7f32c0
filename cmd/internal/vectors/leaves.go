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
	isValid     = statuslog.StatusValid
	isSuspended = statuslog.StatusSuspended
	isCancelled = statuslog.StatusCancelled
	isRevoked   = statuslog.StatusRevoked
)

// logSigned is log with another key, after edit has changed the batch. edit may be nil.
func (p *province) logSigned(k *sm2sig.PrivateKey, edit func(*statuslog.Batch), events ...statuslog.Event) {
	b := p.draftBatch(events...)
	if edit != nil {
		edit(b)
	}

	p.Append(p.w.clock, must(b.Sign(k)))
}

// logBy appends the next batch of a further authority.
func (p *province) logBy(a *trusttest.Authority, events ...statuslog.Event) {
	p.Append(p.w.clock, a.NextBatch(events...))
}

// logFromCRLs appends a batch of the reserved authority for CRLs.
func (p *province) logFromCRLs(events ...statuslog.Event) {
	p.logSigned(p.OperatorKey(), func(b *statuslog.Batch) {
		b.Authority = " crls"
		b.Operator = true
	}, events...)
}

// logAtPosition is log with a position and a recorded time.
func (p *province) logAtPosition(position uint64, recorded trust.Time, e statuslog.Event) {
	p.appendLeaf(encodeCBOR([]any{position, int64(recorded), must(p.draftBatch(e).Sign(p.StatusKey()))}))
}

// secondAuthority adds an authority whose anchor follows the first one's.
func (p *province) secondAuthority() *trusttest.Authority {
	return p.AddAuthority(trusttest.AuthorityConfig{ID: "transport", Types: []string{credentialType}})
}

func byOperator(b *statuslog.Batch) { b.Operator = true }

func numbered(n uint64) func(*statuslog.Batch) { return func(b *statuslog.Batch) { b.Number = n } }

// spanEnds closes the span of the first anchor's first status key.
func spanEnds(until int) edit { return set("anchors.0.statusKeys.0.until", until) }

// validOnce expects that one valid event counts, after prepare has logged it and edited the first
// trust list's anchors.
func validOnce(prepare func(*world)) func(*world) {
	return func(w *world) {
		prepare(w)
		w.begin()
		w.wantStatus("valid", start, "fresh")
	}
}

// ignoredLeaf is validOnce for a leaf that does not count. A valid event is never void, so it
// leaves no state.
func ignoredLeaf(prepare func(*world)) func(*world) {
	return func(w *world) {
		prepare(w)
		w.begin()
		w.wantStanding("fresh")
	}
}

func logLeaves() []definition {
	return slices.Concat(leafForms(), merkleRoots(), leafSigners(), keySpans())
}

func leafForms() []definition {
	// The accepted head is issued at start, and the offered one a minute later.
	gives := func(expect trust.RefusalCode, leaves func(*world)) func(*world) {
		return func(w *world) {
			w.begin()
			w.clock += 60
			leaves(w)
			w.head(expect)
			if expect == accepted {
				w.wantStatus("revoked", start, "fresh")
			} else {
				w.wantStanding("fresh")
			}
		}
	}

	first := event(isSuspended, start)
	second := event(isRevoked, start)
	return []definition{
		passes("L1-gaps", "Positions have gaps, up to 2^53 − 1.", gives(accepted, func(w *world) {
			w.logAtPosition(5, w.clock, first)
			w.logAtPosition(1<<53-1, w.clock, second)
		})),
		passes(
			"L1-recorded-limits",
			"One leaf is recorded when the accepted head was issued, and one when the new head was.",
			gives(accepted, func(w *world) {
				w.logAtPosition(0, start, first)
				w.logAtPosition(1, w.clock, second)
			}),
		),
		refused("L1-four-elements", "A leaf has a fourth element.", gives(trust.Malformed, func(w *world) {
			w.appendLeaf(encodeCBOR([]any{0, int64(w.clock), w.authority.NextBatch(second), 0}))
		})),
		refused(
			"L1-no-batch",
			"The second leaf contains no batch, so the first is not accepted either.",
			gives(trust.Malformed, func(w *world) {
				w.log(second)
				w.Append(w.clock, []byte("no batch"))
			}),
		),
		refused("L1-same-position", "Two leaves have the same position.", gives(trust.Malformed, func(w *world) {
			w.logAtPosition(5, w.clock, first)
			w.logAtPosition(5, w.clock, second)
		})),
		refused(
			"L1-recorded-falls",
			"A leaf is recorded a second before the previous one.",
			gives(trust.Rollback, func(w *world) {
				w.logAtPosition(0, w.clock, first)
				w.logAtPosition(1, w.clock-1, second)
			}),
		),
		refused("L1-before-accepted-head", "A leaf is recorded a second before the accepted head, which lacks it.",
			gives(trust.Rollback, func(w *world) { w.logAtPosition(0, start-1, second) })),
		refused("L1-after-new-head", "A leaf is recorded a second after the head that pins it.",
			gives(trust.FromFuture, func(w *world) { w.logAtPosition(0, w.clock+1, second) })),
	}
}

func merkleRoots() []definition {
	node := func(left, right trust.Digest) trust.Digest { return sm3.Sum([]byte{1}, left[:], right[:]) }

	// root gets the hashes of n leaves, of which the last revokes the licence.
	gives := func(expect trust.RefusalCode, n int, root func(w *world, h []trust.Digest) trust.Digest) func(*world) {
		return func(w *world) {
			w.begin()
			for range n - 1 {
				w.log(event(isValid, start))
			}

			w.log(event(isRevoked, start))
			var hashes []trust.Digest
			for _, leaf := range w.Leaves {
				hashes = append(hashes, sm3.Sum([]byte{0}, leaf))
			}

			w.head(expect, set("log.root", root(w, hashes)))
			if expect == accepted {
				w.wantStatus("revoked", start, "fresh")
			} else {
				w.wantStanding("fresh")
			}
		}
	}

	return []definition{
		passes("L2-no-leaves", "The root of no leaves is the digest of the empty string.", func(w *world) {
			w.national(accepted)

			// the SM3 of no bytes
			w.head(accepted, set("log.root", "1ab21d8355cfa17f8e61194831e81a8f22bec8c728fefb747ed035eb5082aa2b"))
			w.wantStanding("fresh")
		}),
		passes("L2-one-leaf", "The root of one leaf is its hash with the prefix 00.",
			gives(accepted, 1, func(_ *world, h []trust.Digest) trust.Digest { return h[0] })),
		passes("L2-five-leaves", "Five leaves are divided into four and one.",
			gives(accepted, 5, func(_ *world, h []trust.Digest) trust.Digest {
				return node(node(node(h[0], h[1]), node(h[2], h[3])), h[4])
			})),
		refused("L2-no-prefix", "The root is the hash of the one leaf without the prefix 00.",
			gives(trust.RootMismatch, 1, func(w *world, _ []trust.Digest) trust.Digest {
				return sm3.Sum(w.Leaves[0])
			})),
		refused("L2-divided-in-half", "Five leaves are divided into three and two.",
			gives(trust.RootMismatch, 5, func(_ *world, h []trust.Digest) trust.Digest {
				return node(node(node(h[0], h[1]), h[2]), node(h[3], h[4]))
			})),
	}
}

func leafSigners() []definition {
	e := event(isValid, start)

	// underSecondAnchor logs e under the status key of a further anchor of the same authority.
	underSecondAnchor := func(edit func(*list.Anchor)) func(*world) {
		return validOnce(func(w *world) {
			a := w.AddAuthority(trusttest.AuthorityConfig{ID: "police-2", Code: usualAuthority, Types: []string{credentialType}})
			edit(&w.NewAnchors[1])
			w.logBy(a, e)
		})
	}

	return []definition{
		passes("L3-withdrawn-anchor", "The status key belongs to a withdrawn anchor of the authority.",
			underSecondAnchor(func(a *list.Anchor) { a.Status = list.Withdrawn })),
		passes(
			"L3-rejected-anchor",
			"The status key belongs to an anchor of the authority that has no path to a root.",
			underSecondAnchor(func(a *list.Anchor) {
				a.Certificate = selfCertified(certs.Template{CommonName: "police"}, key("stranger")).Raw
			}),
		),
		passes(
			"L3-operator",
			"The operator signs for an authority whose anchor allows that.",
			validOnce(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logSigned(w.OperatorKey(), byOperator, e)
			}),
		),
		passes("L3-reserved-authority", "The operator signs for a reserved authority.", func(w *world) {
			w.logFromCRLs(eventAbout(statuslog.KindCertificate, anotherSubject, isRevoked, start))
			w.begin()
			w.wantSubject(statuslog.KindCertificate, anotherSubject, "revoked", start)
			w.v.Query.Status.Authority = " crls"
		}),
		passes(
			"L3-after-bad-leaf",
			"A leaf that does not count leaves the next one in force, and does not use up its number.",
			validOnce(func(w *world) {
				w.logSigned(key("stranger"), nil, event(isValid, start-day))
				w.logSigned(w.StatusKey(), numbered(1), e)
			}),
		),
		refused("L3-other-province", "The batch names another province.",
			ignoredLeaf(func(w *world) {
				w.logSigned(w.StatusKey(), func(b *statuslog.Batch) { b.Province = zhejiang }, e)
			})),
		refused("L3-key-of-another-authority", "The status key of another authority has signed.",
			ignoredLeaf(func(w *world) { w.logSigned(w.secondAuthority().StatusKey, nil, e) })),
		refused("L3-certificate-key", "The key of the anchor's certificate has signed.", ignoredLeaf(func(w *world) {
			w.logSigned(w.authority.Key, nil, e)
		})),
		refused(
			"L3-wrong-signature",
			"The kid names the status key, but another key has signed.",
			ignoredLeaf(func(w *world) { w.logForged(e) }),
		),
		refused("L3-operator-not-allowed", "The operator signs for an authority that signs itself.",
			ignoredLeaf(func(w *world) { w.logSigned(w.OperatorKey(), byOperator, e) })),
		refused(
			"L3-operator-false",
			"The operator's key signs a batch with operator false.",
			ignoredLeaf(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logSigned(w.OperatorKey(), nil, e)
			}),
		),
		refused(
			"L3-operator-true",
			"The authority's key signs a batch with operator true.",
			ignoredLeaf(func(w *world) {
				w.NewAnchors[0].StatusSigner = list.SignerOperator
				w.logSigned(w.StatusKey(), byOperator, e)
			}),
		),
	}
}

// logForged appends a batch whose kid names the status key, and that another key has signed.
func (p *province) logForged(e statuslog.Event) {
	id := p.StatusKey().Public().ID()
	p.Append(p.w.clock, signBatch(p.draftBatch(e), key("stranger"), headerHas(cborFields{4: id[:]})))
}

func keySpans() []definition {
	e := event(isValid, start)
	earlier := event(isValid, start-day)
	at := func(position uint64) func(*world) {
		return func(w *world) {
			k := &w.NewAnchors[0].StatusKeys[0]
			k.From = 5
			k.Until = new(uint64(6))
			w.logAtPosition(position, start, e)
		}
	}

	return []definition{
		passes("L4-in-span", "The leaf is at the only position of its key's span.", validOnce(at(5))),
		passes("L4-skipped-numbers", "Batch 7 follows batch 1.", validOnce(func(w *world) {
			w.log(earlier)
			w.logSigned(w.StatusKey(), numbered(7), e)
		})),
		passes("L4-numbers-by-authority", "Batch 1 follows batch 1 of another authority.", validOnce(func(w *world) {
			w.logBy(w.secondAuthority(), earlier)
			w.log(e)
		})),
		passes(
			"L4-number-of-thief",
			"A thief has used the highest number. After the stolen key's span is closed, batch 2 under a new key counts.",
			func(w *world) {
				w.log(earlier)
				w.logSigned(w.StatusKey(), numbered(1<<53-1), earlier)
				w.begin()
				w.logSigned(key("new status key"), numbered(2), e)
				w.list(spanEnds(1), set("anchors.0.statusKeys.1", list.StatusKey{
					Key:  key("new status key").Public(),
					From: 2,
				}))
				w.head(accepted)
				w.wantStatus("valid", start, "fresh")
			},
		),
		refused("L4-before-span", "The leaf is one position before its key's span.", ignoredLeaf(at(4))),
		refused("L4-at-until", "The leaf is at the until of its key.", ignoredLeaf(at(6))),
		refused(
			"L4-same-number",
			"The batch that would lift a suspension has the number of the one before.",
			func(w *world) {
				w.log(event(isSuspended, start-day))
				w.logSigned(w.StatusKey(), numbered(1), e)
				w.begin()
				w.wantStatus("suspended", start-day, "fresh")
			},
		),
		refused(
			"L4-span-closed",
			"A later trust list closes the span before the leaf that lifted a suspension.",
			func(w *world) {
				w.log(event(isSuspended, start-day))
				w.log(e)
				w.begin()
				w.list(spanEnds(1))
				w.head(accepted)
				w.wantStatus("suspended", start-day, "fresh")
			},
		),
	}
}
