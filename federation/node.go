package federation

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// ErrNotHeld is returned when a peer responds that it does not have the requested data.
var ErrNotHeld = errors.New("peer does not hold it")

// A Node is the federation endpoint of one cluster member. It is safe for concurrent use.
type Node struct {
	cfg       Config
	net       *transport.Transport
	report    *reporter
	pusher    *pusher
	exchanger *exchanger
	offerer   *offerer

	lists map[trust.Province]listVersion // that the admitted peers were derived from; owned by Run
}

// New starts listening and serving. The node pushes and exchanges only during Run. New fails if the
// configuration is invalid or an address is unavailable.
func New(cfg Config) (*Node, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}

	m := newMetrics(cfg.Registerer)
	reg := cfg.Registry
	log := cfg.Logger
	net, err := transport.Open(transport.Config{
		Identity:      cfg.Identity,
		Listen:        cfg.Listen,
		Allow:         cfg.Allow,
		TLCP:          cfg.TLCP,
		Via:           cfg.Via,
		Logger:        log,
		Registerer:    cfg.Registerer,
		Rejected:      m.reject,
		Network:       cfg.Network,
		Host:          cfg.host,
		LimitLoopback: cfg.limitLoopback,
	})
	if err != nil {
		return nil, err
	}

	report := &reporter{registry: reg, net: net, metrics: m, clock: cfg.Clock, log: log}
	fetch := &fetcher{
		registry: reg,
		net:      net,
		report:   report,
		log:      log,
		national: make(chan struct{}, 1),
		slots:    make(chan struct{}, sharedSlots),
	}
	receive := &receiver{registry: reg, net: net, fetcher: fetch, report: report, clock: cfg.Clock, log: log}
	push := newPusher(reg, net, report, log)
	exchange := &exchanger{
		registry:    reg,
		net:         net,
		fetcher:     fetch,
		receiver:    receive,
		pusher:      push,
		report:      report,
		clock:       cfg.Clock,
		log:         log,
		mirrorsRead: cfg.MirrorsRead,
	}
	serve := &server{own: cfg.Own, registry: reg, net: net, keys: cfg.SubjectKeys, records: cfg.Records}

	offer := &offerer{own: cfg.Own, pin: cfg.Pin, registry: reg, net: net, fetcher: fetch}

	n := &Node{cfg: cfg, offerer: offer, net: net, report: report, pusher: push, exchanger: exchange}
	n.admit(reg.View()) // before the handlers, which would reject a listed peer

	transport.Handle(net, wire.HeadProtocol, receive.serveHead)
	net.Serve(wire.ExchangeProtocol, exchange.serveExchange)
	net.Serve(wire.OfferProtocol, offer.serve)
	transport.Handle(net, wire.NationalProtocol, serve.national)
	transport.Handle(net, wire.ListProtocol, serve.list)
	transport.Handle(net, wire.LogProtocol, serve.log)
	transport.Handle(net, wire.EvidenceProtocol, serve.evidence)
	transport.Handle(net, wire.SubjectKeyProtocol, serve.subjectKey)
	transport.Handle(net, wire.UseProtocol, serve.use)

	cfg.Registerer.MustRegister(collector{n})
	return n, nil
}

// ID returns the node's peer id.
func (n *Node) ID() peer.ID { return n.net.Host().ID() }

// Addrs returns the multiaddresses that the node listens on.
func (n *Node) Addrs() (addrs []string) {
	for _, addr := range n.net.Host().Addrs() {
		addrs = append(addrs, addr.String())
	}

	return addrs
}

// Close closes all connections and waits for all work in progress, so the registry must still
// respond. It may be called again.
func (n *Node) Close() error { return n.net.Close() }

// sweepInterval is how often Run checks connections and leadership, in case it missed a change.
const sweepInterval = time.Second

// Run keeps the admitted peers in line with the lists. While the node leads its cluster, Run also
// offers the national list, pushes new heads and exchanges with random peers. It returns nil when
// ctx ends, and transport.ErrClosed after Close. Started pushes and exchanges continue until Close.
// Call Run once.
func (n *Node) Run(ctx context.Context) error {
	defer n.offerer.offer(nil)

	exchange := time.NewTimer(jitter(n.cfg.Exchange))
	sweep := time.Tick(sweepInterval)
	work := n.net.Context()
	leading := false
	for ctx.Err() == nil {
		changed := n.cfg.Registry.Changed() // before View, so that no change is missed
		view := n.cfg.Registry.View()
		n.admit(view)
		wasLeading := leading
		if leading = n.cfg.Registry.Leading() && view.National != nil; leading {
			if !wasLeading {
				n.pusher.forgetOffers()
				n.net.Go(func() { n.exchanger.exchangeWithAll(work) })
			}

			n.offerer.offer(view.National)
			n.pusher.pushNew(view)
		} else {
			n.offerer.offer(nil)
		}

		select {
		case <-ctx.Done():
		case <-work.Done():
			if ctx.Err() == nil {
				return transport.ErrClosed
			}
		case <-changed:
		case <-sweep:
			n.net.Sweep()
		case <-exchange.C:
			exchange.Reset(jitter(n.cfg.Exchange))
			if leading {
				n.net.Go(func() { n.exchanger.exchangeRandomly(work) })
			}
		}
	}

	return nil
}

type listVersion struct {
	digest      trust.Digest
	keysRevoked bool
}

// admit derives the admitted peers again if a list has changed.
func (n *Node) admit(view *registry.View) {
	lists := map[trust.Province]listVersion{"": {}}
	if view.National != nil {
		lists[""] = listVersion{digest: view.National.Digest}
	}

	for code, p := range view.Provinces {
		if p.List != nil {
			lists[code] = listVersion{p.List.Digest, p.ListKeysRevoked}
		}
	}

	if maps.Equal(lists, n.lists) {
		return
	}

	n.lists = lists
	a := admission.Derive(view, n.cfg.Own, n.ID())
	if !a.Listed && !a.Open {
		n.cfg.Logger.Warn(
			"other provinces reject this node's peer key; check peer.pem, or publish a trust list that names it",
			"peer", n.ID(),
		)
	}

	n.net.Admit(a)
}

// jitter returns d ±20%, which separates nodes that started together.
func jitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (0.8 + 0.4*rand.Float64()))
}
