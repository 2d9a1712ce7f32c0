package federation

import (
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// relayRows are false responses to requests for logs and lists.
func relayRows() []hostileRow {
	// responseWith responds to q with the given leaves and the path of the true ones.
	responseWith := func(x *attacker, q *wire.LogRequest, leaves ...[]byte) wire.Message {
		tree := statuslog.NewTree()
		for _, raw := range must(x.peer.reg.Leaves(guangdong, 0, 2, 1<<20)) {
			tree.Append(raw)
		}

		return &wire.LogResponse{Level: q.Level, Leaves: leaves, Path: []trust.Digest{tree.Root()}}
	}

	// triggerLogFetch makes 310000 ask the peer for a list and two leaves that its next head pins.
	triggerLogFetch := func(x *attacker, leaves func(q *wire.LogRequest, truth [][]byte) wire.Message) {
		x.peer.reg.signNextList(func(*list.List) {})
		x.peer.reg.appendAndSignHead(smallLeafAt(2), smallLeafAt(3))
		x.peer.serveListsOf(x.peer.reg)
		truth := must(x.peer.reg.Leaves(guangdong, 2, 4, 1<<20))
		respondWith(x.peer, wire.LogProtocol, func(q *wire.LogRequest) wire.Message { return leaves(q, truth) })
		x.pushHead(x.peer.reg.View().Provinces[guangdong].Head.Raw)
	}

	return []hostileRow{
		newRow("leaves in another order", func(x *attacker) {
			triggerLogFetch(x, func(q *wire.LogRequest, truth [][]byte) wire.Message {
				return responseWith(x, q, truth[1], truth[0])
			})
		})(refusedWith(trust.RootMismatch)),
		newRow("a leaf altered [repository_substitutes_target_file]", func(x *attacker) {
			triggerLogFetch(x, func(q *wire.LogRequest, truth [][]byte) wire.Message {
				return responseWith(x, q, truth[0], smallLeafAt(9))
			})
		})(refusedWith(trust.RootMismatch)),
		newRow("more leaves than asked for", func(x *attacker) {
			triggerLogFetch(x, func(q *wire.LogRequest, truth [][]byte) wire.Message {
				q.Level++
				return responseWith(x, q, append(truth, truth...)...)
			})
		})(refusedWith(trust.Malformed)),
		newRow("leaves withheld [targets_404]", func(x *attacker) {
			triggerLogFetch(x, func(*wire.LogRequest, [][]byte) wire.Message { return &wire.LogResponse{} })
		})("heads_total", "outcome=retry"),
		newRow("a log that nobody has: the stolen key pins a made-up root", func(x *attacker) {
			respondWith(x.peer, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				return responseWith(x, q, smallLeafAt(2))
			})

			x.pushHead(x.forgeHead(func(h *head.Head) {
				h.Log.Size = 3
				h.Log.Root = trust.Digest{6}
			}))
		})(refusedWith(trust.RootMismatch)),
		newRow("a patch that yields a different list", func(x *attacker) {
			respondWith(x.peer, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return wholeListResponse(x.peer.reg.View().Provinces[guangdong].List.ReadRaw())
			})

			x.pushHeadWithUnknownList()
		})(refusedWith(trust.DigestMismatch)),
		newRow("invalid patches with every head", func(x *attacker) {
			respondWith(x.peer, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return &wire.ListResponse{Patch: []byte{1}}
			})

			for range 20 {
				x.pushHeadWithUnknownList()
				time.Sleep(time.Second)
			}
		})(rejectedWith(admission.ReasonOverBudget)),
		newRow("a list that never ends", func(x *attacker) {
			x.peer.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_, _ = s.Write([]byte{1, 0, 0, 0}) // 16 MiB are announced, and zeros follow without an end
				for {
					if _, err := s.Write(make([]byte, 1<<16)); err != nil {
						return
					}
				}
			})

			x.pushHeadWithUnknownList()
		})("heads_total", "outcome=retry"),
		newRow("a list one byte a second [slow retrieval]", func(x *attacker) {
			x.peer.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_, _ = s.Write([]byte{0, 0, 4, 0})
				for {
					if _, err := s.Write([]byte{0}); err != nil {
						return
					}

					time.Sleep(time.Second)
				}
			})

			x.pushHeadWithUnknownList()
		})("heads_total", "outcome=retry"),
		newRow("a list beyond the limit [endless data]", func(x *attacker) {
			x.peer.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_ = wire.Read(s, s.Scope(), new(wire.ListRequest))
				_, _ = s.Write([]byte{255, 255, 255, 255})
			})

			x.pushHeadWithUnknownList()
		})(refusedWith(trust.TooLarge)),
		newRow("a query that is not even read", func(x *attacker) {
			x.peer.host.SetStreamHandler(wire.ListProtocol.ID, func(network.Stream) {})
			x.pushHeadWithUnknownList()
			time.Sleep(wire.ListProtocol.FirstByteTimeout - acceptTimeout + time.Second)
			if !x.w.at[shanghai].node.net.IsBlamed(x.peer.id) {
				x.t.Errorf("a request to a peer that does not read outlasted the first-byte timeout")
			}
		})("heads_total", "outcome=retry"),
		newRow("silence", func(x *attacker) {
			x.peer.neverRespondTo(wire.ListProtocol, wire.LogProtocol, wire.NationalProtocol)
			x.pushHeadWithUnknownList()
		})("heads_total", "outcome=retry"),
		{
			name:        "a relay that holds back what others said",
			isUncounted: true,
			attack: func(x *attacker) {
				respondWith(x.peer, wire.ExchangeProtocol, func(*wire.Summary) wire.Message {
					return &wire.ExchangeResponse{}
				})

				for range 10 {
					x.sendExchange(wire.Summary{})
				}
			},
		},
		{
			name:        "a summary that claims the highest numbers of everyone",
			isUncounted: true,
			attack: func(x *attacker) {
				summary := wire.Summary{}
				for _, code := range []trust.Province{shanghai, zhejiang, guangdong} {
					summary.Provinces = append(summary.Provinces, wire.ProvinceSummary{
						Province: code,
						Epoch:    9,
						Sequence: 1 << 50,
						Size:     1 << 50,
					})
				}

				x.sendExchange(summary)
			},
		},
	}
}

// pushHeadWithUnknownList sends a head that pins a trust list which only the peer could have.
func (x *attacker) pushHeadWithUnknownList() {
	x.pushHead(x.forgeHead(func(h *head.Head) {
		h.TrustList = head.ListRef{Number: x.acceptedHead.TrustList.Number + 1, Digest: trust.Digest{5}}
	}))
}
