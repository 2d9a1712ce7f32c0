package federation

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// handleStreams sets the handler of c's host for all versions of a protocol.
func (c *cluster) handleStreams(proto wire.Protocol, handler network.StreamHandler) {
	for _, id := range proto.IDs() {
		c.host.SetStreamHandler(id, handler)
	}
}

// neverRespondTo makes a bare host accept streams and never respond.
func (c *cluster) neverRespondTo(protocols ...wire.Protocol) {
	for _, proto := range protocols {
		c.handleStreams(proto, func(s network.Stream) { _, _ = io.Copy(io.Discard, s) })
	}
}

// respondWith makes a bare host respond to each request of a protocol with the result of reply.
func respondWith[Q any, M interface {
	*Q
	wire.Message
}](c *cluster, proto wire.Protocol, reply func(M) wire.Message) {
	c.handleStreams(proto, func(s network.Stream) {
		defer s.Close()
		codec := proto.NewCodec(s.Protocol())
		request := M(new(Q))
		if codec.Read(s, s.Scope(), request) == nil {
			_ = codec.Write(s, reply(request))
		}
	})
}

// serveListsOf makes a bare host serve the true lists, so that it stays the first source to be
// asked for leaves.
func (c *cluster) serveListsOf(truth *fakeRegistry) {
	respondWith(c, wire.ListProtocol, func(q *wire.ListRequest) wire.Message {
		return &wire.ListResponse{Patch: must(newListPatcher(truth).makePatch(q)).raw}
	})
}

// wholeListResponse returns a response that contains the whole envelope raw.
func wholeListResponse(raw []byte) *wire.ListResponse {
	return &wire.ListResponse{Patch: must(listpatch.Make(nil, must(list.ParseEnvelope(raw))))}
}

// newPaddingAnchor returns an invalid anchor that only pads a list.
func newPaddingAnchor(i int) list.Anchor {
	return list.Anchor{
		ID:              fmt.Sprintf("a%04d", i),
		Name:            "厅",
		Authority:       "11310000000000000X",
		Roles:           []list.Role{list.RoleIssuer},
		Certificate:     bytes.Repeat([]byte{byte(i)}, 500),
		CredentialTypes: []string{"x"},
		Formats:         []string{"HT1"},
		Status:          list.Granted,
		Since:           1,
		StatusSigner:    list.SignerSelf,
		StatusCoverage:  list.Coverage{Kind: list.CoverageNone},
	}
}

// addUnlistedHost adds a host that no list names.
func (w *world) addUnlistedHost(name string) *cluster {
	identity := identityOf(name)
	c := &cluster{
		w:        w,
		code:     "000000",
		identity: identity,
		id:       must(peer.IDFromPublicKey(identity.GetPublic())),
		addr:     "/ip4/10.9.9.9/tcp/4001",
	}
	c.addHost()
	return c
}

// sendRaw opens a stream from c to to, calls send with it, and reads until EOF or a reset.
func (c *cluster) sendRaw(to *cluster, proto wire.Protocol, send func(network.Stream)) (answered []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	s, err := c.host.NewStream(ctx, to.id, proto.ID)
	if err != nil {
		return nil, err
	}
	defer s.Reset()

	send(s)
	return io.ReadAll(s)
}

var allProtocols = []wire.Protocol{
	wire.HeadProtocol, wire.ExchangeProtocol, wire.NationalProtocol, wire.ListProtocol, wire.LogProtocol,
	wire.SubjectKeyProtocol, wire.EvidenceProtocol, wire.UsageProtocol, wire.OfferProtocol,
}

// An unlisted peer receives no bytes on any protocol.
func TestUnlistedPeerGetsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		mallory := w.addUnlistedHost("mallory")
		w.linkAll()
		requests := []wire.Message{
			&wire.Push{Head: w.at[zhejiang].stateOf(shanghai).Head.Raw},
			&wire.Summary{},
			&wire.NationalRequest{From: 1},
			&wire.ListRequest{Province: shanghai, Digest: w.at[shanghai].stateOf(shanghai).List.Digest},
			&wire.LogRequest{Province: shanghai, Size: 1},
			&wire.SubjectKeyRequest{Province: shanghai, Digest: trust.Digest{1}},
			&wire.EvidenceRequest{Province: shanghai, Epoch: 1},
			&wire.UsageRequest{Records: []wire.UsageRecord{sampleRecord}},
			&wire.Offer{Sequence: 9},
		}
		for i, proto := range allProtocols {
			got, err := mallory.sendRaw(w.at[shanghai], proto, func(s network.Stream) {
				_ = wire.Write(s, requests[i])
			})
			if len(got) > 0 || err == nil {
				t.Errorf("a stranger's %s gave %d bytes, %v; want none and an error", proto.ID, len(got), err)
			}
		}

		advanceClock(2 * time.Second)
		if got := w.at[shanghai].counterValue("rejected_total", "reason=not-admitted"); got != len(allProtocols) {
			t.Errorf("rejected = %d, want %d", got, len(allProtocols))
		}

		if got := w.at[shanghai].host.Network().Connectedness(mallory.id); got == network.Connected {
			t.Error("a stranger is still connected after a sweep")
		}
	})
}

// A province is disconnected in both directions as soon as the national list suspends it.
func TestSuspendedProvinceIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.startAll()
		for _, code := range w.provinces {
			w.at[code].reg.appendAndSignHead(smallLeafAt(0))
		}

		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(guangdong)
		connsToGuangdong := func(at trust.Province) []network.Conn {
			return w.at[at].host.Network().ConnsToPeer(w.at[guangdong].id)
		}
		earlier := append(connsToGuangdong(shanghai), connsToGuangdong(zhejiang)...)
		second := w.signNextNational(suspend(guangdong))
		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
			t.Fatal(err)
		}

		if err := w.at[zhejiang].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
			t.Fatal(err)
		}

		synctest.Wait()
		for _, at := range []trust.Province{shanghai, zhejiang} {
			for _, c := range connsToGuangdong(at) {
				// The province is offered the list, and dials again to offer it in turn. A real
				// host's gate refuses that; mocknet has none.
				if slices.Contains(earlier, c) {
					t.Errorf("%s has kept an earlier connection with the suspended province", at)
				}

				if c.Stat().Direction != network.DirInbound {
					t.Errorf("%s has an outbound connection to the suspended province", at)
				}
			}
		}

		before := w.at[shanghai].stateOf(guangdong).Head.Sequence
		w.at[guangdong].reg.appendAndSignHead(smallLeafAt(1))
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(1))
		advanceClock(time.Minute)
		if got := w.at[shanghai].stateOf(guangdong).Head.Sequence; got != before {
			t.Errorf("head of a suspended province = %d, want %d: its peers are not heard", got, before)
		}

		if got := w.at[guangdong].stateOf(shanghai).Head.Sequence; got != 1 {
			t.Errorf("suspended province holds head %d of %s, want 1, from before", got, shanghai)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// A relay that alters leaves, serves another list or stays silent is blamed, and another source is
// asked.
func TestLyingSource(t *testing.T) {
	signDifferentList := func(r *fakeRegistry) []byte {
		l := r.View().Provinces[shanghai].List.LoadAll().List
		l.Number++
		l.Previous = trust.Digest{1}
		return must(l.Sign(keyNamed(string(shanghai) + " list")))
	}

	lies := map[string]func(liar *cluster, truth *fakeRegistry){
		"leaves altered": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				m := truth.honestLogResponse(q).(*wire.LogResponse)
				m.Leaves = slices.Clone(m.Leaves)
				m.Leaves[0] = append(slices.Clone(m.Leaves[0]), 0)
				return m
			})
		},
		"leaves too many": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				return &wire.LogResponse{Level: q.Level + 1, Leaves: repeatItem(2<<q.Level, smallLeafAt(0))}
			})
		},
		"leaves in another order": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				m := truth.honestLogResponse(q).(*wire.LogResponse)
				m.Leaves = slices.Clone(m.Leaves)
				slices.Reverse(m.Leaves)
				return m
			})
		},
		"another path": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				m := truth.honestLogResponse(q).(*wire.LogResponse)
				m.Path[0][0] ^= 1
				return m
			})
		},
		"leaves of a larger log": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
				m := truth.honestLogResponse(q).(*wire.LogResponse)
				m.Path = append(m.Path, trust.Digest{1})
				return m
			})
		},
		"no leaves": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.LogProtocol, func(*wire.LogRequest) wire.Message { return &wire.LogResponse{} })
		},
		"another list": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return wholeListResponse(signDifferentList(truth))
			})
		},
		"list without signatures": func(liar *cluster, truth *fakeRegistry) {
			l := truth.View().Provinces[shanghai].List.LoadAll().List
			bare := must(l.Sign())
			respondWith(liar, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return wholeListResponse(bare)
			})
		},
		"garbage for a list": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return &wire.ListResponse{Patch: []byte("{}")}
			})
		},
		"silence": func(liar *cluster, truth *fakeRegistry) {
			liar.neverRespondTo(wire.ListProtocol, wire.LogProtocol)
		},
		"another message": func(liar *cluster, truth *fakeRegistry) {
			respondWith(liar, wire.ListProtocol, func(*wire.ListRequest) wire.Message {
				return &wire.PushResponse{Outcome: wire.OutcomeAlreadyHave}
			})
		},
	}

	for name, lie := range lies {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, shanghai, zhejiang, guangdong)
				w.at[shanghai].reg.setLeading(false) // does not push: all comes through the liar's exchange
				w.at[zhejiang].reg.setLeading(false)
				w.at[shanghai].reg.appendAndSignHead(
					newLeafAt(0, payloadBytes(100)),
					newLeafAt(1, payloadBytes(100)),
					newLeafAt(2, payloadBytes(100)),
				)
				liar := w.at[guangdong]
				w.addAndLinkHosts()
				liar.serveListsOf(w.at[shanghai].reg)
				lie(liar, w.at[shanghai].reg)
				w.at[shanghai].start()
				w.at[zhejiang].start()
				advanceClock(time.Second)
				w.at[zhejiang].node.assumeUnreachable(shanghai)
				doc := w.at[shanghai].stateOf(shanghai).Head
				go func() {
					_, _ = liar.sendRaw(w.at[zhejiang], wire.ExchangeProtocol, func(s network.Stream) {
						_ = wire.Write(s, &wire.Summary{})
						_ = wire.Read(s, s.Scope(), new(wire.ExchangeResponse))
						_ = wire.Write(s, &wire.ExchangeRest{Heads: [][]byte{doc.Raw}})
						_ = s.CloseWrite()
					})
				}()

				advanceClock(wire.ListProtocol.FirstByteTimeout + time.Second)
				w.at[zhejiang].assertHasLatestHeadOf(shanghai)
				if w.at[zhejiang].node.net.PeerState(liar.id).BlamedAt.IsZero() {
					t.Error("the liar was not blamed")
				}

				if got := w.at[zhejiang].node.net.PeerState(w.at[shanghai].id).BlamedAt; !got.IsZero() {
					t.Error("the honest source was blamed")
				}
			})
		})
	}
}

// A log needs several responses, and a relay alters a leaf in the first. The node counts one
// mismatch and still gets the log.
func TestLyingSourceOfALargeLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].reg.setLeading(false)
		w.at[zhejiang].reg.setLeading(false)
		var leaves [][]byte
		for i := range 12 {
			leaves = append(leaves, newLeafAt(uint64(i), payloadBytes(1000<<10)))
		}

		w.at[shanghai].reg.appendAndSignHead(leaves...)
		liar := w.at[guangdong]
		truth := w.at[shanghai].reg
		w.addAndLinkHosts()
		liar.serveListsOf(truth)
		respondWith(liar, wire.LogProtocol, func(q *wire.LogRequest) wire.Message {
			m := truth.honestLogResponse(q).(*wire.LogResponse)
			if q.Index == 0 {
				m.Leaves = slices.Clone(m.Leaves)
				m.Leaves[1] = newLeafAt(77, payloadBytes(1000<<10))
			}

			return m
		})

		w.at[shanghai].start()
		w.at[zhejiang].start()
		w.disconnect(shanghai, zhejiang) // so that the liar is asked first
		r := w.at[zhejiang].node.receiveRelayed(liar.id, truth.View().Provinces[shanghai].Head.Raw)
		synctest.Wait()
		w.linkAll()
		advanceClock(time.Minute)
		<-r.done
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if got := w.at[zhejiang].counterValue("refusals_total", "code=root-mismatch", "province=310000"); got != 1 {
			t.Errorf("root mismatches = %d, want 1", got)
		}
	})
}

// assumeUnreachable makes the node prefer relays to a province's peers, unless they are connected.
func (n *Node) assumeUnreachable(province trust.Province) {
	for _, id := range n.net.PeersOf(province) {
		n.net.UpdatePeerState(id, func(p *transport.PeerState) { p.LastFailureAt = time.Now() })
	}
}

// receiveRelayed queues a head as if an exchange with source had brought it, after a failed attempt
// to reach the head's province.
func (n *Node) receiveRelayed(source peer.ID, raw []byte) *headCandidate {
	n.assumeUnreachable(must(head.Read(raw)).Province)
	return n.exchanger.receiver.checkAndEnqueue(
		n.net.Context(),
		&headCandidate{head: must(head.Read(raw)), sender: source},
	)
}

// An invalid stream of an admitted peer is reset in time and counted. Other peers are still served.
func TestHostileStreams(t *testing.T) {
	lengthPrefix := func(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
	frameOf := func(body []byte) []byte { return append(lengthPrefix(uint32(len(body))), body...) }
	cases := map[string]struct {
		send   func(network.Stream)
		reason string
		within time.Duration
	}{
		"length beyond the limit": {
			func(s network.Stream) { _, _ = s.Write(lengthPrefix(1 << 31)) },
			admission.ReasonOversize,
			time.Second,
		},
		"length zero": {
			func(s network.Stream) { _, _ = s.Write(lengthPrefix(0)) },
			admission.ReasonOversize,
			time.Second,
		},
		"garbage": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte("GET / HTTP/1.1"))) },
			admission.ReasonMalformed,
			time.Second,
		},
		"deep nesting": {
			func(s network.Stream) { _, _ = s.Write(frameOf(bytes.Repeat([]byte{0x81}, 60))) },
			admission.ReasonMalformed,
			time.Second,
		},
		"huge array, no elements": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte{0x9b, 0, 0, 0, 1, 0, 0, 0, 0})) },
			admission.ReasonMalformed,
			time.Second,
		},
		"indefinite length": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte{0x9f, 0xff})) },
			admission.ReasonMalformed,
			time.Second,
		},
		"a map": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte{0xa0})) },
			admission.ReasonMalformed,
			time.Second,
		},
		"trailing bytes": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte{0x81, 0x01, 0x00})) },
			admission.ReasonMalformed,
			time.Second,
		},
		"number not minimal": {
			func(s network.Stream) { _, _ = s.Write(frameOf([]byte{0x81, 0x18, 0x01})) },
			admission.ReasonMalformed,
			time.Second,
		},
		"cut off": {func(s network.Stream) {
			_, _ = s.Write(lengthPrefix(40))
			_, _ = s.Write([]byte{0x81})
			_ = s.CloseWrite()
		}, admission.ReasonBroken, time.Second},
		"nothing at all": {
			func(s network.Stream) {},
			admission.ReasonSlow,
			wire.NationalProtocol.Timeout + time.Second,
		},
		"one byte a second": {func(s network.Stream) {
			_, _ = s.Write(lengthPrefix(60))
			for range 60 { // the sender notices the reset at its next byte
				if _, err := s.Write([]byte{0}); err != nil {
					return
				}

				time.Sleep(time.Second)
			}
		}, admission.ReasonSlow, wire.NationalProtocol.Timeout + 3*time.Second},
		"endless": {func(s network.Stream) {
			_, _ = s.Write(lengthPrefix(50))
			for {
				if _, err := s.Write(make([]byte, 1<<16)); err != nil {
					return
				}
			}
		}, admission.ReasonMalformed, time.Second},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, shanghai, zhejiang, guangdong)
				hostile := w.at[guangdong]
				w.addAndLinkHosts()
				w.at[shanghai].start()
				w.at[zhejiang].start()
				advanceClock(time.Second)
				before := thirdPartyStateDigest(w.at[shanghai].reg.View())
				start := time.Now()
				ended := make(chan time.Duration, 1)
				go func() {
					got, err := hostile.sendRaw(w.at[shanghai], wire.NationalProtocol, test.send)
					if len(got) > 0 || err == nil {
						t.Errorf("answer = %d bytes, %v; want none and a reset", len(got), err)
					}

					ended <- time.Since(start)
				}()

				w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
				advanceClock(100 * time.Millisecond)
				w.at[zhejiang].assertHasLatestHeadOf(shanghai)
				if got := <-ended; got > test.within {
					t.Errorf("stream ended after %v, want at most %v", got, test.within)
				}

				synctest.Wait()
				if after := thirdPartyStateDigest(w.at[shanghai].reg.View()); after != before {
					t.Errorf("digest of the state = %s, want %s as before", after.Short(), before.Short())
				}

				if got := w.at[shanghai].counterValue("rejected_total", "reason="+test.reason); got != 1 {
					t.Errorf("rejected as %s = %d, want 1", test.reason, got)
				}
			})
		})
	}
}

func repeatItem(n int, item []byte) [][]byte {
	items := make([][]byte, n)
	for i := range items {
		items[i] = item
	}

	return items
}

func TestPageNamesTheProtocols(t *testing.T) {
	raw := must(os.ReadFile("../docs/formats/federation.md"))
	for _, c := range allProtocols {
		if !strings.Contains(string(raw), string(c.ID)) {
			t.Errorf("docs/formats/federation.md is missing %s", c.ID)
		}
	}
}
