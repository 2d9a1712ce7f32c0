//go:build integration

package tlcpnodes_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	raftport "github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A TLCP handshake between Raft ports succeeds only between the expected members of one cluster.
func TestCluster(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: "310000", NodeCount: 2, TLCP: true}},
	}))
	ca := tlcpcerttest.NewCA(t)
	other := tlcpcerttest.NewCA(t)

	// A node of the other CA trusts both CAs, so only its peer can reject the handshake.
	if err := os.WriteFile(other.File, append(other.PEM(), ca.PEM()...), 0o600); err != nil {
		t.Fatal(err)
	}

	withIdentity := func(ca *tlcpcerttest.CA, p trust.Province, id string) func(*raftport.Config) {
		files := ca.IssueAndOpen(t, tlcpnodes.NodeSubject(p, id))
		return func(c *raftport.Config) { c.SecureChannel = &tlcpnodes.ClusterChannel{Reloader: files} }
	}

	withTLS := func(c *raftport.Config) {
		c.SecureChannel = nil
		c.Credentials = consensustest.NewCA().Issue(raftport.NodeURI("310000", "node-1"), nil)
	}

	asNode1 := withIdentity(ca, "310000", "node-1")
	asNode2 := withIdentity(ca, "310000", "node-2")
	for _, c := range []struct {
		name     string
		from, to func(*raftport.Config)
		want     error
	}{
		{"two members", asNode1, asNode2, nil},
		{"from a stranger", withIdentity(ca, "310000", "node-9"), asNode2, raftport.ErrWrongPeer},
		{"from another province", withIdentity(ca, "330000", "node-1"), asNode2, raftport.ErrWrongPeer},
		{"from another CA", withIdentity(other, "310000", "node-1"), asNode2, raftport.ErrHandshakeRejected},
		{"to another member", asNode1, asNode1, raftport.ErrWrongPeer},
		{"to TLS", asNode1, withTLS, raftport.ErrProtocolMismatch},
		{"from TLS", withTLS, asNode2, raftport.ErrProtocolMismatch},
	} {
		from := trusttest.Must(nodetest.OpenClusterPort(f.Nodes()[0], c.from))
		to := trusttest.Must(nodetest.OpenClusterPort(f.Nodes()[1], c.to))
		if err := from.Handshake(to); !errors.Is(err, c.want) {
			t.Errorf("Handshake(%s) = %v, want %v", c.name, err, c.want)
		}

		from.Close()
		to.Close()
	}
}

// A transcript collects logs or traffic.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (r *transcript) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(b)
}

func (r *transcript) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func (r *transcript) waitForText(t *testing.T, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	err := nodetest.WaitFor(ctx, text, func() (bool, error) { return strings.Contains(r.String(), text), nil })
	if err != nil {
		t.Errorf("%v; got %s", err, r)
	}
}

// startGateway forwards one connection to an address, through a channel unless that is nil. It copies
// the dialer's bytes to seen.
func startGateway(t *testing.T, to string, channel admission.SecureChannel, seen io.Writer) admission.GatewayMap {
	l := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	go func() {
		in, err := l.Accept()
		if err != nil {
			return
		}
		defer in.Close()

		out := trusttest.Must(net.Dial("tcp", to))
		defer out.Close()

		if channel != nil {
			out = channel.Secure(out, false, func(trust.Province) {})
		}

		go io.Copy(in, out)
		io.Copy(out, io.TeeReader(in, seen))
	}()

	return admission.GatewayMap{to: netip.MustParseAddrPort(l.Addr().String())}
}

// Nodes 0, 1 and 2 belong to three provinces that use TLCP. Each subtest opens the federation ports
// of the first two, usually with a changed configuration.
func TestFederationHandshakesOverTLCP(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters: []nodetest.ClusterPlan{
			{Province: "310000", TLCP: true}, {Province: "330000", TLCP: true}, {Province: "340000", TLCP: true},
		},
	}))
	secondNodeAddr := f.Nodes()[1].Config.Federation.Listen
	openPortOfNode := func(
		t *testing.T,
		i int,
		change func(*transport.Config),
	) (*nodetest.FederationPort, *transcript) {
		log := new(transcript)
		p := trusttest.Must(f.OpenPort(f.Nodes()[i], func(c *transport.Config) {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
			c.OnReject = func(reason string) { io.WriteString(log, reason) }
			change(c)
		}))

		t.Cleanup(func() { p.Close() })
		return p, log
	}

	unchanged := func(*transport.Config) {}
	assertHandshakeSucceeds := func(t *testing.T, from, to *nodetest.FederationPort) {
		t.Helper()
		if err := from.Handshake(t.Context(), to); err != nil {
			t.Fatalf("Handshake() = %v, want nil", err)
		}
	}
	assertHandshakeFails := func(t *testing.T, from, to *nodetest.FederationPort) {
		t.Helper()
		if from.Handshake(t.Context(), to) == nil {
			t.Fatal("Handshake() = nil, want an error")
		}
	}

	startStalledHandshakes := func(t *testing.T, n int) (first net.Conn) {
		for i := range n {
			conn := trusttest.Must(net.Dial("tcp", secondNodeAddr))
			t.Cleanup(func() { conn.Close() })
			conn.Write([]byte{0x16, 1}) // the first bytes of a handshake record
			if i == 0 {
				first = conn
			}
		}

		return first
	}

	t.Run("a gateway sees only TLCP records", func(t *testing.T) {
		seen := new(transcript)
		a, _ := openPortOfNode(t, 0, func(c *transport.Config) {
			c.GatewayMap = startGateway(t, secondNodeAddr, nil, seen)
		})
		b, _ := openPortOfNode(t, 1, unchanged)
		assertHandshakeSucceeds(t, a, b)
		records := 0
		for rest := seen.String(); len(rest) >= 5; records++ {
			if rest[0] < 20 || rest[0] > 23 {
				t.Fatalf("record %d has the type %d, want 20 to 23", records, rest[0])
			}

			if rest[1:3] != "\x01\x01" {
				t.Fatalf("record %d has the version %x, want TLCP's 0101", records, rest[1:3])
			}

			rest = rest[min(len(rest), 5+int(rest[3])<<8+int(rest[4])):]
		}

		if records < 6 {
			t.Errorf("the gateway saw %d records, want both handshakes", records)
		}
	})

	t.Run("a gateway speaks TLCP for its node", func(t *testing.T) {
		a, _ := openPortOfNode(t, 0, func(c *transport.Config) {
			c.GatewayMap = startGateway(t, secondNodeAddr, c.TLCP, io.Discard)
			c.TLCP = nil
		})

		b, _ := openPortOfNode(t, 1, unchanged)
		assertHandshakeSucceeds(t, a, b)
	})

	t.Run("nodes with and without TLCP fail to connect and log why", func(t *testing.T) {
		a, plainNodeLog := openPortOfNode(t, 0, func(c *transport.Config) { c.TLCP = nil })
		b, tlcpNodeLog := openPortOfNode(t, 1, unchanged)
		assertHandshakeFails(t, a, b)
		assertHandshakeFails(t, b, a)
		tlcpNodeLog.waitForText(t, "does not speak TLCP")
		plainNodeLog.waitForText(t, "this node's tlcp.connections does not include federation")
	})

	t.Run("certificates of another province are rejected", func(t *testing.T) {
		third := f.Nodes()[2].Config
		files := tlcpcert.Config{Paths: *third.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		a, _ := openPortOfNode(t, 0, func(c *transport.Config) {
			c.TLCP = trusttest.Must(tlcpnodes.OpenFederation(files, third.ProvinceCode(), third.Node, f.National))
		})

		b, log := openPortOfNode(t, 1, unchanged)
		assertHandshakeFails(t, a, b)
		log.waitForText(t, "certificates of a different province")
		if err := b.Handshake(t.Context(), a); err == nil || !strings.Contains(err.Error(), "gater rejected") {
			t.Errorf("dialing such a peer = %v, want a rejection", err)
		}
	})

	t.Run("a connection accepted without a national list is unusable once it arrives", func(t *testing.T) {
		a, _ := openPortOfNode(t, 0, unchanged)
		nodeCfg := f.Nodes()[1].Config
		files := tlcpcert.Config{Paths: *nodeCfg.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		b, _ := openPortOfNode(t, 1, func(c *transport.Config) {
			c.TLCP = trusttest.Must(
				tlcpnodes.OpenFederation(files, nodeCfg.ProvinceCode(), nodeCfg.Node, func() *national.Document {
					return nil
				}),
			)
		})

		listed := b.AdmittedSet()
		b.SetAdmittedPeers(admission.DerivePeerSet(new(registry.View), nodeCfg.ProvinceCode(), b.Host().ID()))
		if err := sendOffer(t, a, b); err != nil {
			t.Errorf("an offer to a node without a list = %v", err)
		}

		b.SetAdmittedPeers(listed)
		if err := sendOffer(t, a, b); err == nil {
			t.Error("the connection with unverified certificates still works after the node admitted the peer")
		}
	})

	t.Run("a suspended province only receives", func(t *testing.T) {
		list := trusttest.Must(national.Read(f.National().Raw))
		list.Provinces[1].Status = national.Suspended
		nodeCfg := f.Nodes()[0].Config
		files := tlcpcert.Config{Paths: *nodeCfg.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		a, _ := openPortOfNode(t, 0, func(c *transport.Config) {
			c.TLCP = trusttest.Must(
				tlcpnodes.OpenFederation(files, nodeCfg.ProvinceCode(), nodeCfg.Node, func() *national.Document {
					return list
				}),
			)
		})

		view := &registry.View{National: list}
		a.SetAdmittedPeers(admission.DerivePeerSet(view, nodeCfg.ProvinceCode(), a.Host().ID()))
		b, _ := openPortOfNode(t, 1, unchanged)
		if err := sendOffer(t, b, a); err == nil {
			t.Error("an offer by a suspended province = nil, want an error")
		}

		if err := sendOffer(t, a, b); err != nil {
			t.Errorf("an offer to a suspended province = %v", err)
		}
	})

	t.Run("stalled handshakes behind a gateway are evicted", func(t *testing.T) {
		a, _ := openPortOfNode(t, 0, unchanged)
		b, log := openPortOfNode(t, 1, func(c *transport.Config) {
			c.GatewayMap = admission.GatewayMap{"192.0.2.1:1": netip.MustParseAddrPort("127.0.0.1:1")}
		})

		oldest := startStalledHandshakes(t, 60)
		assertHandshakeSucceeds(t, a, b)
		log.waitForText(t, admission.ReasonAddressBusy)
		oldest.Read(make([]byte, 1))
		if strings.Contains(log.String(), "deadline") {
			t.Errorf("the oldest handshake timed out, want it evicted: %s", log)
		}
	})

	t.Run("excess connections are rejected before their handshake", func(t *testing.T) {
		a, _ := openPortOfNode(t, 0, unchanged)
		seen := new(transcript)
		b, rejections := openPortOfNode(t, 1, func(c *transport.Config) {
			c.LimitLoopback = true
			c.TLCP = countingChannel{c.TLCP, seen}
		})

		startStalledHandshakes(t, 60)
		assertHandshakeFails(t, a, b)
		rejections.waitForText(t, admission.ReasonAddressBusy)

		// seen has one byte per handshake. An address may have 16 pending, plus 4 for each of its peers.
		if got, want := len(seen.String()), 16+4*2; got != want {
			t.Errorf("%d handshakes started, want %d for an address with two peers", got, want)
		}
	})
}

// sendOffer makes one round trip on the protocol for offers.
func sendOffer(t *testing.T, from, to *nodetest.FederationPort) error {
	transport.Handle(
		to.Transport,
		wire.OfferProtocol,
		func(_ context.Context, _ transport.Caller, m *wire.Offer) (wire.Message, error) { return m, nil },
	)
	return from.Request(t.Context(), to.Host().ID(), wire.OfferProtocol, new(wire.Offer), new(wire.Offer))
}

// countingChannel writes one byte for each handshake.
type countingChannel struct {
	admission.SecureChannel
	to io.Writer
}

func (c countingChannel) Secure(raw net.Conn, server bool, verified func(trust.Province)) admission.SecureConn {
	c.to.Write([]byte{0})
	return c.SecureChannel.Secure(raw, server, verified)
}
