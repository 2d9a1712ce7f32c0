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

// wireBytesDesc covers all protocols, including those of libp2p, without the overhead of Noise,
// yamux and TCP.
var wireBytesDesc = prometheus.NewDesc("hutong_federation_wire_bytes_total",
	"Bytes transferred on streams with peers, by direction.", []string{"direction"}, nil)

// newHost starts a libp2p host that speaks only TCP with Noise and yamux. It avoids libp2p.New,
// which would link QUIC, WebTransport, WebRTC and relays into the binary.
func newHost(cfg Config, gater *admission.Gater, resources *admission.ResourceLimiter) (host.Host, error) {
	bandwidthCounter := bandwidthcounter.NewBandwidthCounter()
	cfg.Registerer.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		totals := bandwidthCounter.GetBandwidthTotals()
		sent, received := float64(totals.TotalOut), float64(totals.TotalIn)
		out <- prometheus.MustNewConstMetric(wireBytesDesc, prometheus.CounterValue, sent, "sent")
		out <- prometheus.MustNewConstMetric(wireBytesDesc, prometheus.CounterValue, received, "received")
	}))

	rcmgr.MustRegisterWith(cfg.Registerer)
	bus := eventbus.NewBus(
		eventbus.WithMetricsTracer(eventbus.NewMetricsTracer(eventbus.WithRegisterer(cfg.Registerer))),
	)
	peerSwarm, err := newSwarm(cfg, gater, resources, bandwidthCounter, bus)
	if err != nil {
		return nil, err
	}

	transport, err := newTCPTransport(cfg, gater, resources)
	if err != nil {
		return nil, errors.Join(err, peerSwarm.Close())
	}

	if err := peerSwarm.AddTransport(transport); err != nil {
		return nil, errors.Join(err, peerSwarm.Close())
	}

	h, err := basichost.NewHost(peerSwarm, &basichost.HostOpts{
		EventBus: bus,
		// The gater and the resource manager bound the connections. Idle ones must stay open for
		// the next push.
		ConnManager:          connmgr.NullConnMgr{},
		UserAgent:            "hutong", // reveals no version
		EnableMetrics:        true,
		PrometheusRegisterer: cfg.Registerer,
	})
	if err != nil {
		return nil, errors.Join(err, peerSwarm.Close())
	}

	h.Start()
	if err := listen(peerSwarm, cfg.Listen); err != nil {
		return nil, errors.Join(fmt.Errorf("listening on %s (federation.listen): %w", cfg.Listen, err), h.Close())
	}

	return h, nil
}

func listen(s *swarm.Swarm, hostPort string) error {
	tcpAddr, err := net.ResolveTCPAddr("tcp", hostPort)
	if err != nil {
		return err
	}

	if tcpAddr.IP == nil {
		tcpAddr.IP = net.IPv4zero
	}

	addr, err := manet.FromNetAddr(tcpAddr)
	if err != nil {
		return err
	}

	return s.AddListenAddr(addr) // unlike Listen, it neither logs nor wraps the error
}

func newSwarm(
	cfg Config,
	gater *admission.Gater,
	resources *admission.ResourceLimiter,
	bandwidthCounter bandwidthcounter.Reporter,
	bus event.Bus,
) (*swarm.Swarm, error) {
	id, err := peer.IDFromPrivateKey(cfg.Identity)
	if err != nil {
		return nil, err
	}

	peerStore, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}

	err = errors.Join(peerStore.AddPrivKey(id, cfg.Identity), peerStore.AddPubKey(id, cfg.Identity.GetPublic()))
	if err != nil {
		return nil, err
	}

	return swarm.NewSwarm(id, peerStore, bus,
		swarm.WithConnectionGater(gater),
		swarm.WithResourceManager(resources),
		swarm.WithDialTimeout(DialTimeout),
		swarm.WithMetrics(bandwidthCounter),
		swarm.WithMetricsTracer(swarm.NewMetricsTracer(swarm.WithRegisterer(cfg.Registerer))),
		// Both detectors would stop dialling a whole family of addresses after a long network
		// partition.
		swarm.WithUDPBlackHoleSuccessCounter(nil),
		swarm.WithIPv6BlackHoleSuccessCounter(nil),
	)
}

// newTCPTransport returns TCP with Noise and yamux, wrapped in TLCP if that is configured.
func newTCPTransport(
	cfg Config,
	gater *admission.Gater,
	resources *admission.ResourceLimiter,
) (libtransport.Transport, error) {
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}}
	noiseTransport, err := noise.New(noise.ID, cfg.Identity, muxers)
	if err != nil {
		return nil, err
	}

	var connGater connmgr.ConnectionGater = gater
	if cfg.TLCP != nil {
		connGater = tlcpGater{gater, cfg}
	}

	connUpgrader, err := upgrader.New([]sec.SecureTransport{noiseTransport}, muxers, nil, resources, connGater)
	if err != nil {
		return nil, err
	}

	if cfg.Network != nil {
		return &networkTransport{cfg.Network, tlcpUpgrader{connUpgrader, cfg, gater}, resources}, nil
	}

	// With port reuse, a second process could listen on the same port and take half of the
	// connections, unnoticed.
	return tcp.NewTCPTransport(tlcpUpgrader{connUpgrader, cfg, gater}, resources, nil, tcp.DisableReuseport())
}
