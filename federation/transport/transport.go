// Package transport connects a node to the admitted peers of other provinces over libp2p.
// Connections within a cluster are in package consensus/transport.
//
// A peer may be slow, broken or hostile. The package therefore bounds every stream in time, bytes
// and number, with the limits of packages wire and admission. It records how each peer responds and
// ranks the peers as sources, so that a fetch tries a peer that has recently failed or lied only
// after the others. It does not interpret messages or verify their signatures.
package transport

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
)

// ErrClosed is returned by operations that Close interrupted or that started after it.
var ErrClosed = errors.New("federation is closed")

// queryRate is the budget of one peer for streams of wire.QueryProtocol.
var queryRate = admission.Rate{PerSecond: 4000, Burst: 20_000}

// Config configures a Transport. federation.Config describes the fields of the same name.
type Config struct {
	Identity      crypto.PrivKey
	Listen        string
	AllowedRanges []netip.Prefix
	TLCP          admission.SecureChannel
	GatewayMap    admission.GatewayMap
	Network       Network
	Logger        *slog.Logger
	Registerer    prometheus.Registerer
	OnReject      func(reason string) // counts a rejected connection or stream

	Host          host.Host // for tests: replaces the TCP host
	LimitLoopback bool      // for tests: see admission.NewResourceLimiter
}

// A Transport owns the libp2p host and the goroutines that use it. It is safe for concurrent use.
type Transport struct {
	host          host.Host
	gater         *admission.Gater
	resources     *admission.ResourceLimiter // nil if Config.Host is set
	gateways      admission.GatewayMap
	budgets       admission.Budgets
	queryBudgets  admission.Budgets // separate, so that queries cannot delay revocations
	streamLimiter admission.StreamLimiter
	log           *slog.Logger
	onReject      func(reason string)

	ctx    context.Context
	cancel context.CancelFunc // called under mu

	mu         sync.Mutex
	activeWork sync.WaitGroup // grows only until ctx is canceled
	peerStates map[peer.ID]PeerState
	// offerProgressAt holds, by connection id, when the stream of a peer that is not admitted last
	// completed a progress.Step.
	offerProgressAt map[string]time.Time
}

// Open starts listening. It rejects all peers until SetAdmittedPeers is called.
func Open(cfg Config) (t *Transport, err error) {
	t = &Transport{
		host:            cfg.Host,
		gater:           admission.NewGater(cfg.AllowedRanges, cfg.OnReject),
		log:             cfg.Logger,
		onReject:        cfg.OnReject,
		gateways:        cfg.GatewayMap,
		peerStates:      make(map[peer.ID]PeerState),
		offerProgressAt: make(map[string]time.Time),
		queryBudgets:    admission.Budgets{StreamRate: queryRate},
	}
	if t.host == nil {
		t.resources, err = admission.NewResourceLimiter(cfg.LimitLoopback, cfg.GatewayMap, cfg.OnReject)
		if err != nil {
			return nil, err
		}

		if t.host, err = newHost(cfg, t.gater, t.resources); err != nil {
			return nil, errors.Join(err, t.resources.Close())
		}
	}

	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// Host returns the libp2p host.
func (t *Transport) Host() host.Host { return t.host }

// Context returns a context that Close cancels.
func (t *Transport) Context() context.Context { return t.ctx }

// Close closes all connections and waits for all streams and for the goroutines that Go started. It
// is safe to call Close more than once.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	err := t.host.Close()
	t.activeWork.Wait()
	return err
}

// beginWork registers work that Close waits for. If it returns true, the caller must call
// t.activeWork.Done.
func (t *Transport) beginWork() bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.ctx.Err() != nil {
		return false
	}

	t.activeWork.Add(1)
	return true
}

// Go runs fn in a new goroutine, or returns false after Close. fn must return when Context is canceled.
func (t *Transport) Go(fn func()) bool {
	if !t.beginWork() {
		return false
	}

	go func() {
		defer t.activeWork.Done()
		fn()
	}()

	return true
}

// AdmittedSet returns the admitted peers.
func (t *Transport) AdmittedSet() *admission.PeerSet { return t.gater.AdmittedSet() }

// SetAdmittedPeers replaces the admitted peers and disconnects all others. Calls must not overlap.
func (t *Transport) SetAdmittedPeers(newSet *admission.PeerSet) {
	newSet = t.gateways.Apply(newSet)
	peerStore := t.host.Peerstore()
	oldSet := t.gater.Swap(newSet)
	for _, set := range []*admission.PeerSet{oldSet, oldSet.ExcludedSet()} {
		for id, oldPeer := range set.Peers {
			newPeer := newSet.DialSetFor(id).Peers[id]
			if newPeer == nil || !slices.EqualFunc(oldPeer.Addrs, newPeer.Addrs, multiaddr.Multiaddr.Equal) {
				peerStore.ClearAddrs(id) // another machine may have the old address now
			}
		}
	}

	for _, set := range []*admission.PeerSet{newSet, newSet.ExcludedSet()} {
		for id, p := range set.Peers {
			peerStore.AddAddrs(id, p.Addrs, peerstore.PermanentAddrTTL)
		}
	}

	if t.resources != nil {
		if err := t.resources.Resize(newSet); err != nil {
			t.log.Error("cannot adjust the network limits to the lists", "error", err)
		}
	}

	t.budgets.Prune(newSet)
	t.queryBudgets.Prune(newSet)
	for id := range oldSet.Peers {
		if newSet.Peers[id] == nil && t.IsConnected(id) {
			t.log.Info("disconnecting a peer that is no longer admitted", "peer", id)
			t.disconnectUnlessAdmitted(id)
		}
	}

	t.CloseUnadmittedConns()
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.peerStates, func(id peer.ID, _ PeerState) bool { return newSet.Peers[id] == nil })
}

// CloseUnadmittedConns closes the connections of peers that are not admitted. Such a peer may have
// connected while SetAdmittedPeers was running. A connection for an offer of the national list
// has the timeout of an offer, which restarts while the offer makes progress.
func (t *Transport) CloseUnadmittedConns() {
	hasTimedOut := func(since time.Time) bool { return time.Since(since) > wire.OfferProtocol.Timeout }
	t.mu.Lock()
	maps.DeleteFunc(t.offerProgressAt, func(_ string, at time.Time) bool { return hasTimedOut(at) })
	progressingConns := maps.Clone(t.offerProgressAt)
	t.mu.Unlock()

	for _, c := range t.host.Network().Conns() {
		admittedSet := t.AdmittedSet()
		id := c.RemotePeer()
		if admittedSet.Peers[id] != nil {
			continue
		}

		stat := c.Stat()
		_, isProgressing := progressingConns[c.ID()]
		if !admittedSet.CanConnect(id, stat.Direction) || (hasTimedOut(stat.Opened) && !isProgressing) {
			t.log.Debug("disconnecting a peer that is not admitted", "peer", id)
			_ = c.Close()
		}
	}
}

func (t *Transport) recordOfferProgress(c network.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.offerProgressAt[c.ID()] = time.Now()
}

func (t *Transport) disconnectUnlessAdmitted(id peer.ID) {
	if t.AdmittedSet().Peers[id] == nil {
		_ = t.host.Network().ClosePeer(id)
	}
}
