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

func TestCluster(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters:   []nodetest.ClusterPlan{{Province: "310000", NodeCount: 2, TLCP: true}},
	}))
	ca := tlcpcerttest.New(t)
	other := tlcpcerttest.New(t)
	if err := os.WriteFile(other.File, append(other.PEM(), ca.PEM()...), 0o600); err != nil {
		t.Fatal(err)
	}

	as := func(ca *tlcpcerttest.CA, p trust.Province, id string) func(*raftport.Config) {
		files := ca.Open(t, tlcpnodes.NodeSubject(p, id))
		return func(c *raftport.Config) { c.SecureChannel = &tlcpnodes.ClusterChannel{Reloader: files} }
	}

	tls := func(c *raftport.Config) {
		c.SecureChannel = nil
		c.Credentials = consensustest.NewCA().Issue(raftport.NodeURI("310000", "node-1"), nil)
	}

	one := as(ca, "310000", "node-1")
	two := as(ca, "310000", "node-2")
	for _, c := range []struct {
		name     string
		from, to func(*raftport.Config)
		want     error
	}{
		{"two members", one, two, nil},
		{"from a stranger", as(ca, "310000", "node-9"), two, raftport.ErrWrongPeer},
		{"from another province", as(ca, "330000", "node-1"), two, raftport.ErrWrongPeer},
		{"from another CA", as(other, "310000", "node-1"), two, raftport.ErrHandshakeRejected},
		{"to another member", one, one, raftport.ErrWrongPeer},
		{"to TLS", one, tls, raftport.ErrProtocolMismatch},
		{"from TLS", tls, two, raftport.ErrProtocolMismatch},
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

func (r *transcript) await(t *testing.T, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	err := nodetest.WaitUntil(ctx, text, func() (bool, error) { return strings.Contains(r.String(), text), nil })
	if err != nil {
		t.Errorf("%v; got %s", err, r)
	}
}

// gateway forwards one connection to an address, through a channel unless that is nil. It copies
// the dialer's bytes to seen.
func gateway(t *testing.T, to string, channel admission.SecureChannel, seen io.Writer) admission.GatewayMap {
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

func TestFederation(t *testing.T) {
	f := trusttest.Must(nodetest.New(nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters: []nodetest.ClusterPlan{
			{Province: "310000", TLCP: true}, {Province: "330000", TLCP: true}, {Province: "340000", TLCP: true},
		},
	}))
	second := f.Nodes()[1].Config.Federation.Listen
	open := func(t *testing.T, i int, change func(*transport.Config)) (*nodetest.FederationPort, *transcript) {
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
	connect := func(t *testing.T, from, to *nodetest.FederationPort, want bool) {
		t.Helper()
		if err := from.Handshake(t.Context(), to); (err == nil) != want {
			t.Fatalf("Handshake() = %v, want success %v", err, want)
		}
	}

	stall := func(t *testing.T, n int) (first net.Conn) {
		for i := range n {
			conn := trusttest.Must(net.Dial("tcp", second))
			t.Cleanup(func() { conn.Close() })
			conn.Write([]byte{0x16, 1})
			if i == 0 {
				first = conn
			}
		}

		return first
	}

	t.Run("TLCP is outermost", func(t *testing.T) {
		seen := new(transcript)
		a, _ := open(t, 0, func(c *transport.Config) { c.GatewayMap = gateway(t, second, nil, seen) })
		b, _ := open(t, 1, unchanged)
		connect(t, a, b, true)
		records := 0
		for rest := seen.String(); len(rest) >= 5; records++ {
			if rest[0] < 20 || rest[0] > 23 || rest[1:3] != "\x01\x01" {
				t.Fatalf("record %d starts with %x, want TLCP", records, rest[:5])
			}

			rest = rest[min(len(rest), 5+int(rest[3])<<8+int(rest[4])):]
		}

		if records < 6 {
			t.Errorf("the gateway saw %d records, want both handshakes", records)
		}
	})

	t.Run("a gateway speaks TLCP for its node", func(t *testing.T) {
		a, _ := open(t, 0, func(c *transport.Config) {
			c.GatewayMap = gateway(t, second, c.TLCP, io.Discard)
			c.TLCP = nil
		})

		b, _ := open(t, 1, unchanged)
		connect(t, a, b, true)
	})

	t.Run("a mixed pair", func(t *testing.T) {
		a, without := open(t, 0, func(c *transport.Config) { c.TLCP = nil })
		b, with := open(t, 1, unchanged)
		connect(t, a, b, false)
		connect(t, b, a, false)
		with.await(t, "does not speak TLCP")
		without.await(t, "this node's tlcp.connections does not include federation")
	})

	t.Run("the pair of another province", func(t *testing.T) {
		third := f.Nodes()[2].Config
		files := tlcpcert.Config{Paths: *third.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		a, _ := open(t, 0, func(c *transport.Config) {
			c.TLCP = trusttest.Must(tlcpnodes.OpenFederation(files, third.ProvinceCode(), third.Node, f.National))
		})

		b, log := open(t, 1, unchanged)
		connect(t, a, b, false)
		log.await(t, "certificates of a different province")
		if err := b.Handshake(t.Context(), a); err == nil || !strings.Contains(err.Error(), "gater rejected") {
			t.Errorf("dialing such a peer = %v, want a rejection", err)
		}
	})

	t.Run("a node without a list trusts no connection later", func(t *testing.T) {
		a, _ := open(t, 0, unchanged)
		own := f.Nodes()[1].Config
		files := tlcpcert.Config{Paths: *own.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		b, _ := open(t, 1, func(c *transport.Config) {
			c.TLCP = trusttest.Must(
				tlcpnodes.OpenFederation(files, own.ProvinceCode(), own.Node, func() *national.Document {
					return nil
				}),
			)
		})

		listed := b.AdmittedSet()
		b.SetAdmittedPeers(admission.DerivePeerSet(new(registry.View), own.ProvinceCode(), b.Host().ID()))
		if err := offer(t, a, b); err != nil {
			t.Errorf("an offer to a node without a list = %v", err)
		}

		b.SetAdmittedPeers(listed)
		if err := offer(t, a, b); err == nil {
			t.Error("the connection with unverified certificates still works after the node admitted the peer")
		}
	})

	t.Run("a suspended province only receives", func(t *testing.T) {
		list := trusttest.Must(national.Read(f.National().Raw))
		list.Provinces[1].Status = national.Suspended
		own := f.Nodes()[0].Config
		files := tlcpcert.Config{Paths: *own.Federation.TLCP, LoadKey: tlcpcerttest.LoadKey}
		a, _ := open(t, 0, func(c *transport.Config) {
			c.TLCP = trusttest.Must(
				tlcpnodes.OpenFederation(files, own.ProvinceCode(), own.Node, func() *national.Document {
					return list
				}),
			)
		})

		a.SetAdmittedPeers(admission.DerivePeerSet(&registry.View{National: list}, own.ProvinceCode(), a.Host().ID()))
		b, _ := open(t, 1, unchanged)
		if err := offer(t, b, a); err == nil {
			t.Error("an offer by a suspended province = nil, want an error")
		}

		if err := offer(t, a, b); err != nil {
			t.Errorf("an offer to a suspended province = %v", err)
		}
	})

	t.Run("stalled handshakes behind a gateway", func(t *testing.T) {
		a, _ := open(t, 0, unchanged)
		b, log := open(t, 1, func(c *transport.Config) {
			c.GatewayMap = admission.GatewayMap{"192.0.2.1:1": netip.MustParseAddrPort("127.0.0.1:1")}
		})

		oldest := stall(t, 60)
		connect(t, a, b, true)
		log.await(t, admission.ReasonAddressBusy)
		oldest.Read(make([]byte, 1))
		if strings.Contains(log.String(), "deadline") {
			t.Errorf("the oldest handshake timed out, want it evicted: %s", log)
		}
	})

	t.Run("the bounds precede the handshake", func(t *testing.T) {
		a, _ := open(t, 0, unchanged)
		seen := new(transcript)
		b, rejections := open(t, 1, func(c *transport.Config) {
			c.LimitLoopback = true
			c.TLCP = counted{c.TLCP, seen}
		})

		stall(t, 60)
		connect(t, a, b, false)
		rejections.await(t, admission.ReasonAddressBusy)
		if got, want := len(seen.String()), 16+4*2; got != want {
			t.Errorf("%d handshakes started, want %d for an address with two peers", got, want)
		}
	})
}

// offer makes one round trip on the protocol for offers.
func offer(t *testing.T, from, to *nodetest.FederationPort) error {
	transport.Handle(
		to.Transport,
		wire.OfferProtocol,
		func(_ context.Context, _ transport.Caller, m *wire.Offer) (wire.Message, error) { return m, nil },
	)
	return from.Request(t.Context(), to.Host().ID(), wire.OfferProtocol, new(wire.Offer), new(wire.Offer))
}

// counted writes one byte for each handshake.
type counted struct {
	admission.SecureChannel
	to io.Writer
}

func (c counted) Secure(raw net.Conn, server bool, verified func(trust.Province)) admission.SecureConn {
	c.to.Write([]byte{0})
	return c.SecureChannel.Secure(raw, server, verified)
}
