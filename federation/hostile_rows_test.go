package federation

import (
	"bytes"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// rollbackRows are heads with rolled-back, skipped or conflicting numbers, all signed with the
// stolen head key.
func rollbackRows() []hostileRow {
	return []hostileRow{
		row("replay of a head that is held", func(x *hostile) {
			for range 20 {
				x.pushHead(x.held.Raw)
			}
		})("heads_total", "outcome=have"),
		row("a number below the accepted one, validly signed [new_timestamp_version_rollback]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Sequence = 1 }))
		})("heads_total", "outcome=have"),
		row("the same number, other content [timestamp_content_changes]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Sequence = x.held.Sequence }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		row("a lower trust list [snapshot_rollback]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.TrustList.Number = 1 }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		row("a smaller log [targets_rollback]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Log.Size = 1 }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		row("the same size, another root [targets_hash_mismatch]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Log.Root = trust.Digest{3} }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		row("issued before the head that is held", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Issued = x.held.Issued.Add(-time.Hour) }))
		})(refusedWith(trust.Rollback)),
		row("a lower national list than the last head named", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.NationalList.Sequence = 1 }))
		})(refusedWith(trust.Rollback)),
		row("a leap to the largest number [targets_fast_forward_recovery]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Sequence = 1<<53 - 1 }))
		})(refusedWith(trust.FastForward)),
		row("a leap told by exchange [new_timestamp_fast_forward_recovery]", func(x *hostile) {
			x.tell(wire.Summary{}, x.forged(func(h *head.Head) { h.Sequence += 1000 }))
		})(refusedWith(trust.FastForward)),
		row("an epoch that nobody named", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Epoch = 9 }))
		})(refusedWith(trust.WrongEpoch)),
		row("issued an hour ahead [faketime]", func(x *hostile) {
			x.pushHead(x.forged(func(h *head.Head) { h.Issued = h.Issued.Add(time.Hour) }))
		})(refusedWith(trust.FromFuture)),
	}
}

// signatureRows are documents signed with the wrong keys.
func signatureRows() []hostileRow {
	return []hostileRow{
		row("another province's head, pushed", func(x *hostile) {
			h := x.next()
			h.Province = zj
			x.pushHead(issueHead(h, gd))
		})(refusedWith(trust.ForeignProvince)),
		row("another province's head under the local key, told", func(x *hostile) {
			h := x.next()
			h.Province = zj
			x.tell(wire.Summary{}, issueHead(h, gd))
		})(refusedWith(trust.UnknownKey)),
		row("the receiver's own head under the sender's key, told", func(x *hostile) {
			h := x.next()
			h.Province = sh
			x.tell(wire.Summary{}, issueHead(h, gd))
		})(refusedWith(trust.UnknownKey)),
		row("a province that does not exist, told [unusual_role_name]", func(x *hostile) {
			h := x.next()
			h.Province = "990000"
			x.tell(wire.Summary{}, issueHead(h, gd))
		})(refusedWith(trust.UnknownProvince)),
		row("a head without a signature [unsigned_metadata]", func(x *hostile) {
			x.pushHead(resigned(x.forged(func(*head.Head) {}), func(e *dsse.Envelope) { e.Signatures = nil }))
		})(refusedWith(trust.UnknownKey)),
		row("a signature that does not verify [invalid_sig_in_valid_metadata]", func(x *hostile) {
			other := x.forged(func(h *head.Head) { h.Sequence++ })
			x.pushHead(resigned(x.forged(func(*head.Head) {}), func(e *dsse.Envelope) {
				e.Signatures = must(dsse.Parse(other, 1<<20)).Signatures
			}))
		})(refusedWith(trust.BadSignature)),
		row("a signature of another type of statement [keytype_and_scheme]", func(x *hostile) {
			raw := x.forged(func(*head.Head) {})
			e := must(dsse.Parse(raw, 1<<20))
			as := dsse.New(list.PayloadType, e.Payload)
			if err := as.Sign(key(string(gd) + " head")); err != nil {
				panic(err)
			}

			as.PayloadType = head.PayloadType
			x.pushHead(must(as.Marshal()))
		})(refusedWith(trust.BadSignature)),
		row("a head under a key that the national list no longer names [root_rotation]", func(x *hostile) {
			x.pushHead(must(x.next2().Sign(key("h-retired"))))
		})(refusedWith(trust.UnknownKey)),
		row("a trust list under the stolen head key [snapshot_has_too_few_keys]", func(x *hostile) {
			x.forgedList(func(l *list.List) []byte { return must(l.Sign(key(string(gd) + " head"))) })
		})(refusedWith(trust.ThresholdMissed)),
		row("a trust list without signatures [snapshot_does_not_meet_threshold]", func(x *hostile) {
			x.forgedList(func(l *list.List) []byte { return must(l.Sign()) })
		})(refusedWith(trust.ThresholdMissed)),
		row("a trust list of another province under a new head [arbitrary content]", func(x *hostile) {
			theirs := x.w.at[zj].reg.View().Provinces[zj].List
			x.push(wire.Push{
				List: theirs.ReadRaw(),
				Head: x.forged(func(h *head.Head) {
					h.TrustList = head.ListRef{Number: x.held.TrustList.Number + 1, Digest: theirs.Digest}
				}),
			})
		})(refusedWith(trust.ThresholdMissed)),
		row("another trust list than the head pins [snapshot_hash_mismatch]", func(x *hostile) {
			held := x.c.reg.View().Provinces[gd].List
			x.push(wire.Push{
				List: held.ReadRaw(),
				Head: x.forged(func(h *head.Head) {
					h.TrustList = head.ListRef{Number: x.held.TrustList.Number + 1, Digest: trust.Digest{5}}
				}),
			})
		})(refusedWith(trust.DigestMismatch)),
	}
}

func (x *hostile) next2() *head.Head {
	h := x.next()
	return &h
}

// forgedList sends a head that pins a trust list which sign made, together with it.
func (x *hostile) forgedList(sign func(*list.List) []byte) {
	l := x.c.reg.View().Provinces[gd].List.LoadAll().List
	l.Number++
	l.Previous = x.c.reg.View().Provinces[gd].List.Digest
	raw := sign(&l)
	x.push(wire.Push{
		List: raw,
		Head: x.forged(func(h *head.Head) {
			h.TrustList = head.ListRef{Number: l.Number, Digest: must(list.Read(raw)).Digest}
		}),
	})
}

// shapeRows are documents that are refused as malformed before any signature check.
func shapeRows() []hostileRow {
	payload := func(x *hostile, edit func([]byte) []byte) {
		e := must(dsse.Parse(x.forged(func(*head.Head) {}), 1<<20))
		changed := dsse.New(head.PayloadType, edit(e.Payload))
		if err := changed.Sign(key(string(gd) + " head")); err != nil {
			panic(err)
		}

		x.pushHead(must(changed.Marshal()))
	}

	return []hostileRow{
		row("an unknown field [custom_fields]", func(x *hostile) {
			payload(x, func(p []byte) []byte { return append(bytes.TrimSuffix(p, []byte("}")), `,"x":1}`...) })
		})(refusedWith(trust.Malformed)),
		row("a field twice", func(x *hostile) {
			payload(x, func(p []byte) []byte { return append(bytes.TrimSuffix(p, []byte("}")), `,"sequence":1}`...) })
		})(refusedWith(trust.Malformed)),
		row("text after the payload [metadata_bytes_match]", func(x *hostile) {
			payload(x, func(p []byte) []byte { return append(p, "{}"...) })
		})(refusedWith(trust.Malformed)),
		row("a payload that nests deep", func(x *hostile) {
			payload(x, func([]byte) []byte {
				return append(bytes.Repeat([]byte("["), 5000), bytes.Repeat([]byte("]"), 5000)...)
			})
		})(refusedWith(trust.Malformed)),
		row("a number beyond 2^53", func(x *hostile) {
			payload(x, func(p []byte) []byte {
				return bytes.Replace(p, []byte(`"sequence":3`), []byte(`"sequence":9223372036854775808`), 1)
			})
		})(refusedWith(trust.Malformed)),
		row("a trust list in place of a head [incorrect_metadata_type]", func(x *hostile) {
			x.pushHead(x.c.reg.View().Provinces[gd].List.ReadRaw())
		})(refusedWith(trust.Malformed)),
		row("no head at all [timestamp_404]", func(x *hostile) {
			x.pushHead([]byte("{}"))
		})(refusedWith(trust.Malformed)),
		row("an empty head", func(x *hostile) {
			_, _ = x.c.try(x.w.at[sh], wire.HeadProtocol, func(s network.Stream) {
				_, _ = s.Write(framed([]byte{0x84, 0x40, 0x40, 0x00, 0x80}))
			})
		})(turnedWith(admission.ReasonOversize)),
		row("a head of 624 KiB", func(x *hostile) {
			_, _ = x.c.try(x.w.at[sh], wire.HeadProtocol, func(s network.Stream) {
				_, _ = s.Write([]byte{0, 9, 192, 1})
			})
		})(turnedWith(admission.ReasonOversize)),
		row("half-open streams, as many as one may", func(x *hostile) {
			for range 20 {
				if s, err := x.c.host.NewStream(x.t.Context(), x.w.at[sh].id, wire.HeadProtocol.ID); err == nil {
					defer s.Reset()
					_, _ = s.Write([]byte{0})
				}
			}

			time.Sleep(30 * time.Second)
		})(turnedWith(admission.ReasonBusy)),
	}
}

func framed(body []byte) []byte {
	return append([]byte{0, 0, byte(len(body) >> 8), byte(len(body))}, body...)
}

// nationalRows are false national lists that a head or summary makes the node fetch.
func nationalRows() []hostileRow {
	lure := func(x *hostile, lists ...[]byte) {
		x.serveChain(lists...)
		x.tell(wire.Summary{NationalSequence: 3, NationalDigest: trust.Digest{1}})
	}

	grab := func(l *national.List) { l.Provinces = l.Provinces[2:] } // 440000 alone is left
	return []hostileRow{
		row("a national list under one key instead of two [snapshot_does_not_meet_threshold]", func(x *hostile) {
			lure(x, x.nationalList(grab, "national 0"))
		})(refusedWith(trust.ThresholdMissed)),
		row("a national list that one key signed twice [duplicate_sig_keyids]", func(x *hostile) {
			lure(x, resigned(x.nationalList(grab, "national 0"), func(e *dsse.Envelope) {
				e.Signatures = append(e.Signatures, e.Signatures[0])
			}))
		})(refusedWith(trust.ThresholdMissed)),
		row("a national list under the peer's own keys [invalid_initial_root]", func(x *hostile) {
			lure(x, x.nationalList(func(l *national.List) {
				grab(l)
				l.Keys = []national.Key{
					proved("evil0", national.RoleNational, ""),
					proved("evil1", national.RoleNational, ""),
				}
			}, "evil0", "evil1"))
		})(refusedWith(trust.ThresholdMissed)),
		row("a national list without signatures [unsigned_initial_root]", func(x *hostile) {
			lure(x, x.nationalList(grab))
		})(refusedWith(trust.ThresholdMissed)),
		row("a national list that skips a number [url_and_metadata_version_mismatch]", func(x *hostile) {
			lure(x, x.nationalList(func(l *national.List) { l.Sequence++ }, "national 0", "national 1"))
		})(refusedWith(trust.Incomplete)),
		row("garbage in place of a national list", func(x *hostile) {
			lure(x, []byte("{}"))
		})(refusedWith(trust.Malformed)),
		row("a head in place of a national list [incorrect_metadata_type]", func(x *hostile) {
			lure(x, x.held.Raw)
		})(refusedWith(trust.Malformed)),
		{name: "a number that nobody can show [snapshot_404]", silent: true, does: func(x *hostile) { lure(x) }},
		{
			name:   "the old list again and again",
			silent: true,
			does: func(x *hostile) {
				for range 10 {
					lure(x, x.w.NationalLists[0].Raw)
				}
			},
		},
	}
}

// nationalList returns a list that follows the one in force, as edit leaves it, under so many
// signatures.
func (x *hostile) nationalList(edit func(*national.List), signers ...string) []byte {
	l := x.w.National().List
	l.Provinces = slices.Clone(l.Provinces)
	l.Previous = x.w.National().Digest
	l.Sequence++
	l.Issued = trust.TimeOf(time.Now())
	edit(&l)
	e := dsse.New(national.PayloadType, must(l.Payload()))
	for _, name := range signers {
		if err := e.Sign(key(name)); err != nil {
			panic(err)
		}
	}

	return must(e.Marshal())
}
