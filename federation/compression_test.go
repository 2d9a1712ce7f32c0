package federation

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A meteredHost counts the bytes of all streams of a node.
type meteredHost struct {
	host.Host
	meter      *progress.Meter
	unknownIDs []protocol.ID // neither served nor requested
}

// unknownTo130 lists the protocols that release 1.3.0 does not have.
var unknownTo130 = []protocol.ID{"/hutong/head/4", "/hutong/log/3"}

func (h meteredHost) SetStreamHandler(id protocol.ID, handler network.StreamHandler) {
	if !slices.Contains(h.unknownIDs, id) {
		h.Host.SetStreamHandler(id, func(s network.Stream) { handler(meteredStream{s, h.meter}) })
	}
}

func (h meteredHost) NewStream(ctx context.Context, peerID peer.ID, ids ...protocol.ID) (network.Stream, error) {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id protocol.ID) bool { return slices.Contains(h.unknownIDs, id) })
	s, err := h.Host.NewStream(ctx, peerID, ids...)
	return meteredStream{s, h.meter}, err
}

type meteredStream struct {
	network.Stream
	meter *progress.Meter
}

func (s meteredStream) Read(p []byte) (int, error)  { return s.meter.Reader(s.Stream).Read(p) }
func (s meteredStream) Write(p []byte) (int, error) { return s.meter.Writer(s.Stream).Write(p) }

func (c *cluster) startMetered(unknownIDs []protocol.ID) *progress.Meter {
	meter := progress.NewMeter(func() {})
	c.host = meteredHost{c.host, meter, unknownIDs}
	c.start()
	return meter
}

// waitForLog waits until c has accepted a head that pins size leaves of a province.
func (c *cluster) waitForLog(province trust.Province, size int) {
	for timeoutCh := time.After(time.Minute); ; {
		changedCh := c.reg.Changed()
		if state := c.stateOf(province); state.Head != nil && state.Head.Log.Size == uint64(size) {
			return
		}

		select {
		case <-changedCh:
		case <-timeoutCh:
			c.w.t.Fatalf("%s did not get %d leaves of %s", c.code, size, province)
		}
	}
}

// A load is a number of batches of listings that one head pins.
type load struct {
	name                  string
	batchCount, batchSize int
	isFetched             bool // too large for a push
}

var loads = []load{{"push", 1, 3000, false}, {"subtree", 4, statuslog.MaxEvents, true}}

// bytesPerListing sends the load from one node to another, and returns the bytes on all their streams
// for each listing.
func (l load) bytesPerListing(t testing.TB, unknownToSender, unknownToReceiver []protocol.ID) float64 {
	w := newWorld(t, shanghai, zhejiang)
	sender, receiver := w.at[shanghai], w.at[zhejiang]
	w.addAndLinkHosts()
	meter := receiver.startMetered(unknownToReceiver)
	sender.startMetered(unknownToSender)
	sender.reg.appendAndSignHead(smallLeafAt(0))
	receiver.waitForLog(shanghai, 1)

	authority := w.Provinces[shanghai].AddAuthority(trusttest.AuthorityConfig{ID: "police"})
	var leaves [][]byte
	for i := range uint64(l.batchCount) {
		batch := authority.NextBatch(trusttest.Listings(i, l.batchSize, w.Now())...)
		leaves = append(leaves, statuslog.Leaf{Position: 1 + i, Recorded: w.Now(), RawBatch: batch}.Marshal())
	}

	bytesBefore := meter.Total()
	sender.reg.appendAndSignHead(leaves...)
	receiver.waitForLog(shanghai, 1+l.batchCount)
	receiver.assertHasLatestHeadOf(shanghai)
	if got := receiver.counterValue("fetched_bytes_total", "kind=log") > totalBytes(leaves)/2; got != l.isFetched {
		t.Errorf("%s: the leaves were fetched = %v, want %v", l.name, got, l.isFetched)
	}

	return float64(meter.Total()-bytesBefore) / float64(l.batchCount*l.batchSize)
}

func TestLeavesReachEitherRelease(t *testing.T) {
	for name, test := range map[string]struct {
		unknownToSender, unknownToReceiver []protocol.ID
		minBytes, maxBytes                 float64
	}{
		"between new nodes": {nil, nil, 32, 45},
		"from 1.3.0":        {unknownTo130, nil, 65, 70},
		"to 1.3.0":          {nil, unknownTo130, 65, 70},
	} {
		for _, l := range loads {
			synctest.Test(t, func(t *testing.T) {
				got := l.bytesPerListing(t, test.unknownToSender, test.unknownToReceiver)
				if got < test.minBytes || got > test.maxBytes {
					t.Errorf("%s %s: %.1f bytes for each listing, want %v to %v",
						l.name, name, got, test.minBytes, test.maxBytes)
				}
			})
		}
	}
}

// A peer's budget of 960 MiB runs out although the frames have only a few hundred bytes each.
func TestBudgetCountsUncompressedBytes(t *testing.T) {
	const responseBytes, remainingBytes = 1 << 20, 3 << 20
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		server, client := w.at[shanghai], w.at[zhejiang]
		w.startAll()
		server.reg.appendAndSignHead(newLeafAt(0, payloadBytes(responseBytes)))
		advanceClock(time.Minute)

		account := server.node.net.AdmittedSet().Peers[client.id].Account
		server.node.net.ChargeBytes(transport.Caller{ID: client.id, Account: account}, 960<<20-remainingBytes)
		answeredCount := 0
		for range 10 {
			request := &wire.LogRequest{Province: shanghai, Size: 1}
			err := client.node.net.Request(t.Context(), server.id, wire.LogProtocol, request, new(wire.LogResponse))
			if err == nil {
				answeredCount++
			}

			synctest.Wait()
		}

		if want := remainingBytes / responseBytes; answeredCount != want {
			t.Errorf("answered %d requests, want %d", answeredCount, want)
		}

		if server.counterValue("rejected_total", "reason="+admission.ReasonOverBudget) == 0 {
			t.Error("no request was rejected as over the budget")
		}
	})
}

// BenchmarkListingOnTheWire reports the bytes on the streams between two provinces for each listing, with
// compression and with a peer that does not support it. It leaves out the overhead of Noise, yamux and TCP.
func BenchmarkListingOnTheWire(b *testing.B) {
	for _, l := range loads {
		b.Run(l.name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(l.bytesPerListing(b, nil, nil), "B/listing")
				b.ReportMetric(l.bytesPerListing(b, nil, unknownTo130), "uncompressed-B/listing")
			}
		})
	}
}
