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
	// proved responds to q with the given leaves and the path of the true ones.
	proved := func(x *hostile, q *wire.LogRequest, leaves ...[]byte) wire.Message {
		tree := statuslog.NewTree()
		for _, raw := range must(x.c.reg.Leaves(gd, 0, 2, 1<<20)) {
			tree.Append(raw)
		}

		return &wire.LogResponse{Level: q.Level, Leaves: leaves, Path: []trust.Digest{tree.Root()}}
	}

	// lure has 310000 ask the peer for a list and two leaves that its next head pins.
	lure := func(x *hostile, leaves func(q *wire.LogRequest, truth [][]byte) wire.Message) {
		x.c.reg.setList(func(*list.List) {})
		x.c.reg.signHead(leaf(2, 10), leaf(3, 10))
		x.c.serveListsOf(x.c.reg)
		truth := must(x.c.reg.Leaves(gd, 2, 4, 1<<20))
		answerWith(x.c, wire.LogProtocol, func(q *wire.LogRequest) wire.Message { return leaves(q, truth) })
		x.pushHead(x.c.reg.View().Provinces[gd].Head.Raw)
	}

	return []hostileRow{
		row("leaves in another order", func(x *hostile) {
			lure(x, func(q *wire.LogRequest, truth [][]byte) wire.Message { return proved(x, q, truth[1], truth[0]) })
		})(refusedWith(trust.RootMismatch)),
		row("a leaf altered [repository_substitutes_target_file]", func(x *hostile) {
			lure(x, func(q *wire.LogRequest, truth [][]byte) wire.Message {
				return proved(x, q, truth[0], leaf(9, 10))
			})
		})(refusedWith(trust.RootMismatch)),
		row("more leaves than asked for", func(x *hostile) {
			lure(x, func(q *wire.LogRequest, truth [][]byte) wire.Message {
				q.Level++
				return proved(x, q, append(truth, truth...)...)
			})
		})(refusedWith(trust.Malformed)),
		row("leaves withheld [targets_404]", func(x *hostile) {
			lure(x, func(*wire.LogRequest, [][]byte) wire.Message { return &wire.LogResponse{} })
		})("heads_total", "outcome=retry"),
		row("a log that nobody has: the stolen key pins a made-up root", func(x *hostile) {
			answerWith(x.c, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				return proved(x, q, leaf(2, 10))
			})

			x.pushHead(x.forged(func(h *head.Head) {
				h.Log.Size = 3
				h.Log.Root = trust.Digest{6}
			}))
		})(refusedWith(trust.RootMismatch)),
		row("a patch that yields a different list", func(x *hostile) {
			answerWith(x.c, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return wholeList(x.c.reg.View().Provinces[gd].List.ReadRaw())
			})

			x.pinUnknownList()
		})(refusedWith(trust.DigestMismatch)),
		row("invalid patches with every head", func(x *hostile) {
			answerWith(x.c, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return &wire.ListResponse{Patch: []byte{1}}
			})

			for range 20 {
				x.pinUnknownList()
				time.Sleep(time.Second)
			}
		})(turnedWith(admission.ReasonOverBudget)),
		row("a list that never ends", func(x *hostile) {
			x.c.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_, _ = s.Write([]byte{1, 0, 0, 0}) // 16 MiB are announced, and zeros follow without an end
				for {
					if _, err := s.Write(make([]byte, 1<<16)); err != nil {
						return
					}
				}
			})

			x.pinUnknownList()
		})("heads_total", "outcome=retry"),
		row("a list one byte a second [slow retrieval]", func(x *hostile) {
			x.c.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_, _ = s.Write([]byte{0, 0, 4, 0})
				for {
					if _, err := s.Write([]byte{0}); err != nil {
						return
					}

					time.Sleep(time.Second)
				}
			})

			x.pinUnknownList()
		})("heads_total", "outcome=retry"),
		row("a list beyond the limit [endless data]", func(x *hostile) {
			x.c.host.SetStreamHandler(wire.ListProtocol.ID, func(s network.Stream) {
				_ = wire.Read(s, s.Scope(), new(wire.ListRequest))
				_, _ = s.Write([]byte{255, 255, 255, 255})
			})

			x.pinUnknownList()
		})(refusedWith(trust.TooLarge)),
		row("a query that is not even read", func(x *hostile) {
			x.c.host.SetStreamHandler(wire.ListProtocol.ID, func(network.Stream) {})
			x.pinUnknownList()
			time.Sleep(wire.ListProtocol.FirstByteTimeout - acceptTimeout + time.Second)
			if !x.w.at[sh].node.net.IsBlamed(x.c.id) {
				x.t.Errorf("a request to a peer that does not read outlasted the first-byte timeout")
			}
		})("heads_total", "outcome=retry"),
		row("silence", func(x *hostile) {
			x.c.swallow(wire.ListProtocol, wire.LogProtocol, wire.NationalProtocol)
			x.pinUnknownList()
		})("heads_total", "outcome=retry"),
		{
			name:   "a relay that holds back what others said",
			silent: true,
			does: func(x *hostile) {
				answerWith(x.c, wire.ExchangeProtocol, func(*wire.Summary) wire.Message {
					return &wire.ExchangeResponse{}
				})

				for range 10 {
					x.tell(wire.Summary{})
				}
			},
		},
		{
			name:   "a summary that claims the highest numbers of everyone",
			silent: true,
			does: func(x *hostile) {
				mine := wire.Summary{}
				for _, code := range []trust.Province{sh, zj, gd} {
					mine.Provinces = append(mine.Provinces, wire.ProvinceSummary{
						Province: code,
						Epoch:    9,
						Sequence: 1 << 50,
						Size:     1 << 50,
					})
				}

				x.tell(mine)
			},
		},
	}
}

// pinUnknownList sends a head that pins a trust list which only the peer could have.
func (x *hostile) pinUnknownList() {
	x.pushHead(x.forged(func(h *head.Head) {
		h.TrustList = head.ListRef{Number: x.held.TrustList.Number + 1, Digest: trust.Digest{5}}
	}))
}
