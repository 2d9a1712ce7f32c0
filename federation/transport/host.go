package transport

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	bandwidthcounter "github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/admission"
)

// dialTimeout bounds one dial with both handshakes.
const DialTimeout = 5 * time.Second

// wireDesc covers all protocols, including those of libp2p, without the overhead of Noise, yamux and TCP.
var wireDesc = prometheus.NewDesc("hutong_federation_wire_bytes_total", "Bytes that streams with peers carried, by direction.", []string{"direction"}, nil)

// newHost puts a libp2p host together from the parts that this package uses. libp2p.New would make the same host, and would have
// every build compile and every binary carry QUIC, WebTransport, WebRTC and relays.
func newHost(cfg Config, g *admission.Gate, r *admission.Resources) (host.Host, error) {
	traffic := bandwidthcounter.NewBandwidthCounter()
	cfg.Registerer.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		totals := traffic.GetBandwidthTotals()
		out <- prometheus.MustNewConstMetric(wireDesc, prometheus.CounterValue, float64(totals.TotalOut), "sent")
		out <- prometheus.MustNewConstMetric(wireDesc, prometheus.CounterValue, float64(totals.TotalIn), "received")
	}))
	rcmgr.MustRegisterWith(cfg.Registerer)
	bus := eventbus.NewBus(eventbus.WithMetricsTracer(eventbus.NewMetricsTracer(eventbus.WithRegisterer(cfg.Registerer))))
	net, err := newSwarm(cfg, g, r, traffic, bus)
	if err != nil {
		return nil, err
	}
	transport, err := newTCP(cfg, g, r)
	if err == nil {
		err = net.AddTransport(transport)
	}
	if err != nil {
		return nil, errors.Join(err, net.Close())
	}
	h, err := basichost.NewHost(net, &basichost.HostOpts{
		EventBus: bus,
		// The gate and the resource manager bound the connections. Trimming idle ones would cut off the very peers that are needed
		// when something happens.
		ConnManager:          connmgr.NullConnMgr{},
		UserAgent:            "hutong", // reveals no version
		EnableMetrics:        true,
		PrometheusRegisterer: cfg.Registerer,
	})
	if err != nil {
		return nil, errors.Join(err, net.Close())
	}
	h.Start()
	for _, text := range cfg.Listen {
		addr, err := multiaddr.NewMultiaddr(text)
		if err == nil {
			err = net.AddListenAddr(addr) // unlike Listen, it neither logs nor wraps the error
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("listening on %s (federation.listen): %w", text, err), h.Close())
		}
	}
	return h, nil
}

func newSwarm(cfg Config, g *admission.Gate, r *admission.Resources, traffic bandwidthcounter.Reporter, bus event.Bus) (*swarm.Swarm, error) {
	id, err := peer.IDFromPrivateKey(cfg.Identity)
	if err != nil {
		return nil, err
	}
	peers, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(peers.AddPrivKey(id, cfg.Identity), peers.AddPubKey(id, cfg.Identity.GetPublic())); err != nil {
		return nil, err
	}
	return swarm.NewSwarm(id, peers, bus,
		swarm.WithConnectionGater(g),
		swarm.WithResourceManager(r),
		swarm.WithDialTimeout(DialTimeout),
		swarm.WithMetrics(traffic),
		swarm.WithMetricsTracer(swarm.NewMetricsTracer(swarm.WithRegisterer(cfg.Registerer))),
		// Both detectors would stop dialling a whole family of addresses after a long partition.
		swarm.WithUDPBlackHoleSuccessCounter(nil),
		swarm.WithIPv6BlackHoleSuccessCounter(nil),
	)
}

// newTransport returns TCP with Noise and yamux, below the network's key where there is one.
func newTCP(cfg Config, g *admission.Gate, r *admission.Resources) (*tcp.TcpTransport, error) {
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}}
	secure, err := noise.New(noise.ID, cfg.Identity, muxers)
	if err != nil {
		return nil, err
	}
	var key []byte
	if cfg.NetworkKey != nil {
		key = cfg.NetworkKey[:]
	}
	u, err := upgrader.New([]sec.SecureTransport{secure}, muxers, key, r, g)
	if err != nil {
		return nil, err
	}
	// With port reuse, a second process could listen on the same port and take half of the connections, unnoticed.
	return tcp.NewTCPTransport(u, r, nil, tcp.DisableReuseport())
}
