package transport

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	bandwidthcounter "github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	libtransport "github.com/libp2p/go-libp2p/core/transport"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/admission"
)

// DialTimeout bounds one dial, including all handshakes.
const DialTimeout = 5 * time.Second

// wireDesc covers all protocols, including those of libp2p, without the overhead of Noise, yamux
// and TCP.
var wireDesc = prometheus.NewDesc(
	"hutong_federation_wire_bytes_total",
	"Bytes that streams with peers carried, by direction.",
	[]string{"direction"},
	nil,
)

// newHost starts a libp2p host that speaks only TCP with Noise and yamux. It avoids libp2p.New,
// which would link QUIC, WebTransport, WebRTC and relays into the binary.
func newHost(cfg Config, g *admission.Gater, r *admission.Resources) (host.Host, error) {
	traffic := bandwidthcounter.NewBandwidthCounter()
	cfg.Registerer.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		totals := traffic.GetBandwidthTotals()
		out <- prometheus.MustNewConstMetric(wireDesc, prometheus.CounterValue, float64(totals.TotalOut), "sent")
		out <- prometheus.MustNewConstMetric(wireDesc, prometheus.CounterValue, float64(totals.TotalIn), "received")
	}))

	rcmgr.MustRegisterWith(cfg.Registerer)
	bus := eventbus.NewBus(
		eventbus.WithMetricsTracer(eventbus.NewMetricsTracer(eventbus.WithRegisterer(cfg.Registerer))),
	)
	s, err := newSwarm(cfg, g, r, traffic, bus)
	if err != nil {
		return nil, err
	}

	transport, err := newTCP(cfg, g, r)
	if err == nil {
		err = s.AddTransport(transport)
	}

	if err != nil {
		return nil, errors.Join(err, s.Close())
	}

	h, err := basichost.NewHost(s, &basichost.HostOpts{
		EventBus: bus,
		// The gate and the resource manager bound the connections. Idle ones must stay open for the
		// next push.
		ConnManager:          connmgr.NullConnMgr{},
		UserAgent:            "hutong", // reveals no version
		EnableMetrics:        true,
		PrometheusRegisterer: cfg.Registerer,
	})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}

	h.Start()
	if err := listen(s, cfg.Listen); err != nil {
		return nil, errors.Join(fmt.Errorf("listening on %s (federation.listen): %w", cfg.Listen, err), h.Close())
	}

	return h, nil
}

func listen(s *swarm.Swarm, hostPort string) error {
	resolved, err := net.ResolveTCPAddr("tcp", hostPort)
	if err != nil {
		return err
	}

	if resolved.IP == nil {
		resolved.IP = net.IPv4zero
	}

	addr, err := manet.FromNetAddr(resolved)
	if err != nil {
		return err
	}

	return s.AddListenAddr(addr) // unlike Listen, it neither logs nor wraps the error
}

func newSwarm(
	cfg Config,
	g *admission.Gater,
	r *admission.Resources,
	traffic bandwidthcounter.Reporter,
	bus event.Bus,
) (*swarm.Swarm, error) {
	id, err := peer.IDFromPrivateKey(cfg.Identity)
	if err != nil {
		return nil, err
	}

	peers, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}

	err = errors.Join(peers.AddPrivKey(id, cfg.Identity), peers.AddPubKey(id, cfg.Identity.GetPublic()))
	if err != nil {
		return nil, err
	}

	return swarm.NewSwarm(id, peers, bus,
		swarm.WithConnectionGater(g),
		swarm.WithResourceManager(r),
		swarm.WithDialTimeout(DialTimeout),
		swarm.WithMetrics(traffic),
		swarm.WithMetricsTracer(swarm.NewMetricsTracer(swarm.WithRegisterer(cfg.Registerer))),
		// Both detectors would stop dialling a whole family of addresses after a long network
		// partition.
		swarm.WithUDPBlackHoleSuccessCounter(nil),
		swarm.WithIPv6BlackHoleSuccessCounter(nil),
	)
}

// newTCP returns TCP with Noise and yamux, wrapped in TLCP if that is configured.
func newTCP(cfg Config, g *admission.Gater, r *admission.Resources) (libtransport.Transport, error) {
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}}
	secure, err := noise.New(noise.ID, cfg.Identity, muxers)
	if err != nil {
		return nil, err
	}

	var gate connmgr.ConnectionGater = g
	if cfg.TLCP != nil {
		gate = channelGate{g, cfg}
	}

	u, err := upgrader.New([]sec.SecureTransport{secure}, muxers, nil, r, gate)
	if err != nil {
		return nil, err
	}

	if cfg.Network != nil {
		return &overNetwork{cfg.Network, wrapper{u, cfg, g}, r}, nil
	}

	// With port reuse, a second process could listen on the same port and take half of the
	// connections, unnoticed.
	return tcp.NewTCPTransport(wrapper{u, cfg, g}, r, nil, tcp.DisableReuseport())
}
