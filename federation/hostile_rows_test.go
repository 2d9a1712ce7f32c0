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
		newRow("replay of a head that is held", func(x *attacker) {
			for range 20 {
				x.pushHead(x.acceptedHead.Raw)
			}
		})("heads_total", "outcome=have"),
		newRow("a number below the accepted one, validly signed [new_timestamp_version_rollback]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Sequence = 1 }))
		})("heads_total", "outcome=have"),
		newRow("the same number, other content [timestamp_content_changes]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Sequence = x.acceptedHead.Sequence }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		newRow("a lower trust list [snapshot_rollback]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.TrustList.Number = 1 }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		newRow("a smaller log [targets_rollback]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Log.Size = 1 }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		newRow("the same size, another root [targets_hash_mismatch]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Log.Root = trust.Digest{3} }))
		})(refusedWith(trust.Equivocation)).withEvidence(),
		newRow("issued before the head that is held", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Issued = x.acceptedHead.Issued.Add(-time.Hour) }))
		})(refusedWith(trust.Rollback)),
		newRow("a lower national list than the last head named", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.NationalList.Sequence = 1 }))
		})(refusedWith(trust.Rollback)),
		newRow("a leap to the largest number [targets_fast_forward_recovery]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Sequence = 1<<53 - 1 }))
		})(refusedWith(trust.FastForward)),
		newRow("a leap told by exchange [new_timestamp_fast_forward_recovery]", func(x *attacker) {
			x.sendExchange(wire.Summary{}, x.forgeHead(func(h *head.Head) { h.Sequence += 1000 }))
		})(refusedWith(trust.FastForward)),
		newRow("an epoch that nobody named", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Epoch = 9 }))
		})(refusedWith(trust.WrongEpoch)),
		newRow("issued an hour ahead [faketime]", func(x *attacker) {
			x.pushHead(x.forgeHead(func(h *head.Head) { h.Issued = h.Issued.Add(time.Hour) }))
		})(refusedWith(trust.FromFuture)),
	}
}

// signatureRows are documents signed with the wrong keys.
func signatureRows() []hostileRow {
	return []hostileRow{
		newRow("another province's head, pushed", func(x *attacker) {
			h := x.nextHead()
			h.Province = zhejiang
			x.pushHead(signHeadAs(h, guangdong))
		})(refusedWith(trust.ForeignProvince)),
		newRow("another province's head under the local key, told", func(x *attacker) {
			h := x.nextHead()
			h.Province = zhejiang
			x.sendExchange(wire.Summary{}, signHeadAs(h, guangdong))
		})(refusedWith(trust.UnknownKey)),
		newRow("the receiver's own head under the sender's key, told", func(x *attacker) {
			h := x.nextHead()
			h.Province = shanghai
			x.sendExchange(wire.Summary{}, signHeadAs(h, guangdong))
		})(refusedWith(trust.UnknownKey)),
		newRow("a province that does not exist, told [unusual_role_name]", func(x *attacker) {
			h := x.nextHead()
			h.Province = "990000"
			x.sendExchange(wire.Summary{}, signHeadAs(h, guangdong))
		})(refusedWith(trust.UnknownProvince)),
		newRow("a head without a signature [unsigned_metadata]", func(x *attacker) {
			x.pushHead(editEnvelope(x.forgeHead(func(*head.Head) {}), func(e *dsse.Envelope) { e.Signatures = nil }))
		})(refusedWith(trust.UnknownKey)),
		newRow("a signature that does not verify [invalid_sig_in_valid_metadata]", func(x *attacker) {
			other := x.forgeHead(func(h *head.Head) { h.Sequence++ })
			x.pushHead(editEnvelope(x.forgeHead(func(*head.Head) {}), func(e *dsse.Envelope) {
				e.Signatures = must(dsse.Parse(other, 1<<20)).Signatures
			}))
		})(refusedWith(trust.BadSignature)),
		newRow("a signature of another type of statement [keytype_and_scheme]", func(x *attacker) {
			raw := x.forgeHead(func(*head.Head) {})
			e := must(dsse.Parse(raw, 1<<20))
			envelope := dsse.New(list.PayloadType, e.Payload)
			if err := envelope.Sign(keyNamed(string(guangdong) + " head")); err != nil {
				panic(err)
			}

			envelope.PayloadType = head.PayloadType
			x.pushHead(must(envelope.Marshal()))
		})(refusedWith(trust.BadSignature)),
		newRow("a head under a key that the national list no longer names [root_rotation]", func(x *attacker) {
			h := x.nextHead()
			x.pushHead(must(h.Sign(keyNamed("h-retired"))))
		})(refusedWith(trust.UnknownKey)),
		newRow("a trust list under the stolen head key [snapshot_has_too_few_keys]", func(x *attacker) {
			x.pushForgedList(func(l *list.List) []byte { return must(l.Sign(keyNamed(string(guangdong) + " head"))) })
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a trust list without signatures [snapshot_does_not_meet_threshold]", func(x *attacker) {
			x.pushForgedList(func(l *list.List) []byte { return must(l.Sign()) })
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a trust list of another province under a new head [arbitrary content]", func(x *attacker) {
			theirs := x.w.at[zhejiang].stateOf(zhejiang).List
			x.push(wire.Push{
				List: theirs.ReadRaw(),
				Head: x.forgeHead(func(h *head.Head) {
					h.TrustList = head.ListRef{Number: x.acceptedHead.TrustList.Number + 1, Digest: theirs.Digest}
				}),
			})
		})(refusedWith(trust.ThresholdMissed)),
		newRow("another trust list than the head pins [snapshot_hash_mismatch]", func(x *attacker) {
			held := x.peer.reg.View().Provinces[guangdong].List
			x.push(wire.Push{
				List: held.ReadRaw(),
				Head: x.forgeHead(func(h *head.Head) {
					h.TrustList = head.ListRef{Number: x.acceptedHead.TrustList.Number + 1, Digest: trust.Digest{5}}
				}),
			})
		})(refusedWith(trust.DigestMismatch)),
	}
}

// pushForgedList pushes the next trust list, signed by sign, with a head that pins it.
func (x *attacker) pushForgedList(sign func(*list.List) []byte) {
	l := x.peer.reg.View().Provinces[guangdong].List.LoadAll().List
	l.Number++
	l.Previous = x.peer.reg.View().Provinces[guangdong].List.Digest
	raw := sign(&l)
	x.push(wire.Push{
		List: raw,
		Head: x.forgeHead(func(h *head.Head) {
			h.TrustList = head.ListRef{Number: l.Number, Digest: must(list.Read(raw)).Digest}
		}),
	})
}

// malformedRows are documents that are refused as malformed before any signature check.
func malformedRows() []hostileRow {
	pushEditedPayload := func(x *attacker, edit func([]byte) []byte) {
		e := must(dsse.Parse(x.forgeHead(func(*head.Head) {}), 1<<20))
		changed := dsse.New(head.PayloadType, edit(e.Payload))
		if err := changed.Sign(keyNamed(string(guangdong) + " head")); err != nil {
			panic(err)
		}

		x.pushHead(must(changed.Marshal()))
	}

	return []hostileRow{
		newRow("an unknown field [custom_fields]", func(x *attacker) {
			pushEditedPayload(x, func(p []byte) []byte {
				return append(bytes.TrimSuffix(p, []byte("}")), `,"x":1}`...)
			})
		})(refusedWith(trust.Malformed)),
		newRow("a field twice", func(x *attacker) {
			pushEditedPayload(x, func(p []byte) []byte {
				return append(bytes.TrimSuffix(p, []byte("}")), `,"sequence":1}`...)
			})
		})(refusedWith(trust.Malformed)),
		newRow("text after the payload [metadata_bytes_match]", func(x *attacker) {
			pushEditedPayload(x, func(p []byte) []byte { return append(p, "{}"...) })
		})(refusedWith(trust.Malformed)),
		newRow("a payload that nests deep", func(x *attacker) {
			pushEditedPayload(x, func([]byte) []byte {
				return append(bytes.Repeat([]byte("["), 5000), bytes.Repeat([]byte("]"), 5000)...)
			})
		})(refusedWith(trust.Malformed)),
		newRow("a number beyond 2^53", func(x *attacker) {
			pushEditedPayload(x, func(p []byte) []byte {
				return bytes.Replace(p, []byte(`"sequence":3`), []byte(`"sequence":9223372036854775808`), 1)
			})
		})(refusedWith(trust.Malformed)),
		newRow("a trust list in place of a head [incorrect_metadata_type]", func(x *attacker) {
			x.pushHead(x.peer.reg.View().Provinces[guangdong].List.ReadRaw())
		})(refusedWith(trust.Malformed)),
		newRow("no head at all [timestamp_404]", func(x *attacker) {
			x.pushHead([]byte("{}"))
		})(refusedWith(trust.Malformed)),
		newRow("an empty head", func(x *attacker) {
			_, _ = x.peer.sendRaw(x.w.at[shanghai], wire.HeadProtocol, func(s network.Stream) {
				_, _ = s.Write(withLengthPrefix([]byte{0x84, 0x40, 0x40, 0x00, 0x80}))
			})
		})(rejectedWith(admission.ReasonOversize)),
		newRow("a head of 624 KiB", func(x *attacker) {
			_, _ = x.peer.sendRaw(x.w.at[shanghai], wire.HeadProtocol, func(s network.Stream) {
				_, _ = s.Write([]byte{0, 9, 192, 1})
			})
		})(rejectedWith(admission.ReasonOversize)),
		newRow("half-open streams, as many as one may", func(x *attacker) {
			for range 20 {
				s, err := x.peer.host.NewStream(x.t.Context(), x.w.at[shanghai].id, wire.HeadProtocol.ID)
				if err == nil {
					defer s.Reset()
					_, _ = s.Write([]byte{0})
				}
			}

			time.Sleep(30 * time.Second)
		})(rejectedWith(admission.ReasonBusy)),
	}
}

func withLengthPrefix(body []byte) []byte {
	return append([]byte{0, 0, byte(len(body) >> 8), byte(len(body))}, body...)
}

// nationalRows are false national lists that a head or summary makes the node fetch.
func nationalRows() []hostileRow {
	offerLists := func(x *attacker, lists ...[]byte) {
		x.serveNationalLists(lists...)
		x.sendExchange(wire.Summary{NationalSequence: 3, NationalDigest: trust.Digest{1}})
	}

	dropOthers := func(l *national.List) { l.Provinces = l.Provinces[2:] } // 440000 alone is left
	return []hostileRow{
		newRow("a national list under one key instead of two [snapshot_does_not_meet_threshold]", func(x *attacker) {
			offerLists(x, x.forgeNational(dropOthers, "national 0"))
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a national list that one key signed twice [duplicate_sig_keyids]", func(x *attacker) {
			offerLists(x, editEnvelope(x.forgeNational(dropOthers, "national 0"), func(e *dsse.Envelope) {
				e.Signatures = append(e.Signatures, e.Signatures[0])
			}))
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a national list under the peer's own keys [invalid_initial_root]", func(x *attacker) {
			offerLists(x, x.forgeNational(func(l *national.List) {
				dropOthers(l)
				l.Keys = []national.Key{
					newListedKey("evil0", national.RoleNational, ""),
					newListedKey("evil1", national.RoleNational, ""),
				}
			}, "evil0", "evil1"))
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a national list without signatures [unsigned_initial_root]", func(x *attacker) {
			offerLists(x, x.forgeNational(dropOthers))
		})(refusedWith(trust.ThresholdMissed)),
		newRow("a national list that skips a number [url_and_metadata_version_mismatch]", func(x *attacker) {
			offerLists(x, x.forgeNational(func(l *national.List) { l.Sequence++ }, "national 0", "national 1"))
		})(refusedWith(trust.Incomplete)),
		newRow("garbage in place of a national list", func(x *attacker) {
			offerLists(x, []byte("{}"))
		})(refusedWith(trust.Malformed)),
		newRow("a head in place of a national list [incorrect_metadata_type]", func(x *attacker) {
			offerLists(x, x.acceptedHead.Raw)
		})(refusedWith(trust.Malformed)),
		{
			name:        "a number that nobody can show [snapshot_404]",
			isUncounted: true,
			attack:      func(x *attacker) { offerLists(x) },
		},
		{
			name:        "the old list again and again",
			isUncounted: true,
			attack: func(x *attacker) {
				for range 10 {
					offerLists(x, x.w.NationalLists[0].Raw)
				}
			},
		},
	}
}

// forgeNational edits the next national list and signs it with the named keys.
func (x *attacker) forgeNational(edit func(*national.List), signers ...string) []byte {
	l := x.w.National().List
	l.Provinces = slices.Clone(l.Provinces)
	l.Previous = x.w.National().Digest
	l.Sequence++
	l.Issued = trust.TimeOf(time.Now())
	edit(&l)
	e := dsse.New(national.PayloadType, must(l.Payload()))
	for _, name := range signers {
		if err := e.Sign(keyNamed(name)); err != nil {
			panic(err)
		}
	}

	return must(e.Marshal())
}
