package federation

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// exchangeProvinces is the number of random provinces in each periodic exchange.
	exchangeProvinces = 2
	// parallelExchanges bounds the concurrent exchanges when all provinces are asked.
	parallelExchanges = 8
	// linearizeTimeout bounds the wait for the own leader before a response to a recovering peer.
	linearizeTimeout = time.Second
)

// An exchanger compares summaries with peers and swaps the heads that either side lacks.
type exchanger struct {
	registry    Registry
	net         *transport.Transport
	fetcher     *fetcher
	receiver    *receiver
	pusher      *pusher
	report      *reporter
	clock       func() time.Time
	log         *slog.Logger
	mirrorsRead func() uint64 // see Config

	backlog  admission.StreamCounts // inbound exchanges that are still being processed
	periodic atomic.Bool            // exchangeRandomly is running
}

// summary is summarize with the format version that the province's mirrors read too. Other
// provinces do not hear from them.
func (x *exchanger) summary(view *registry.View) wire.Summary {
	s := summarize(view)
	if x.mirrorsRead != nil {
		s.Reads = min(s.Reads, cmp.Or(x.mirrorsRead(), s.Reads))
	}

	return s
}

func summarize(view *registry.View) wire.Summary {
	s := wire.Summary{Reads: uint64(cmp.Or(view.MaxFormatVersion, national.NewestFormat)), Recovering: view.Recovery != nil}
	if view.National != nil {
		s.NationalSequence = view.National.Sequence
		s.NationalDigest = view.National.Digest
	}

	for _, fork := range view.Forks[max(0, len(view.Forks)-wire.MaxRivals):] {
		s.Rivals = append(s.Rivals, fork.Rival)
	}

	for _, code := range view.ProvinceCodes() {
		doc := view.Provinces[code].Head
		if doc == nil || len(s.Provinces) == wire.MaxProvinces {
			continue
		}

		s.Provinces = append(s.Provinces, wire.ProvinceSummary{
			Province: code,
			Epoch:    doc.Epoch,
			Sequence: doc.Sequence,
			Digest:   doc.Digest,
			Size:     doc.Log.Size,
		})
	}

	return s
}

// headsBeyond returns, in compact form, the heads to send to a peer with this summary: newer heads,
// different heads with the same number, and both heads of every held proof of equivocation.
func headsBeyond(view *registry.View, theirs *wire.Summary) [][]byte {
	known := make(map[trust.Province]wire.ProvinceSummary, len(theirs.Provinces))
	for _, p := range theirs.Provinces {
		known[p.Province] = p
	}

	var heads [][]byte
	size := 0
	add := func(doc *head.Document) {
		if doc == nil || len(heads) == wire.MaxProvinces {
			return
		}

		if compact := doc.MarshalCompact(); size+len(compact) <= wire.ExchangeBytes {
			heads = append(heads, compact)
			size = size + len(compact)
		}
	}

	for _, code := range view.ProvinceCodes() {
		held := view.Provinces[code]
		if held.Head == nil {
			continue
		}

		their, ok := known[code]
		if !ok || above(held.Head, their) {
			add(held.Head)
		}

		if e := held.Equivocation; e != nil {
			add(e.A)
			add(e.B)
		}
	}

	return heads
}

// above reports whether doc has a higher number than line, or the same number and another digest.
func above(doc *head.Document, line wire.ProvinceSummary) bool {
	if doc.Epoch != line.Epoch {
		return doc.Epoch > line.Epoch
	}

	if doc.Sequence != line.Sequence {
		return doc.Sequence > line.Sequence
	}

	return doc.Digest != line.Digest
}

// exchangeWith runs one exchange with a peer. The caller processes the response.
func (x *exchanger) exchangeWith(ctx context.Context, id peer.ID) (*wire.ExchangeResponse, error) {
	mine := x.summary(x.registry.View())
	var reply wire.ExchangeResponse
	err := x.net.WithStream(ctx, id, wire.ExchangeProtocol, func(s network.Stream) error {
		sent := x.clock()
		if err := wire.Write(s, &mine); err != nil {
			return err
		}

		if err := wire.Read(transport.ResponseReader(s, wire.ExchangeProtocol), s.Scope(), &reply); err != nil {
			return err
		}

		offset := clockSample(sent, x.clock(), reply.Time)
		x.net.Update(id, func(p *transport.PeerState) {
			p.Reads = reply.Summary.Reads
			p.Clock = offset
			p.ClockAt = time.Now()
		})

		if err := wire.Write(s, &wire.ExchangeRest{Heads: headsBeyond(x.registry.View(), &reply.Summary)}); err != nil {
			return err
		}

		if err := s.CloseWrite(); err != nil {
			return err
		}

		// Wait for the peer to close. Closing first could discard the last frame.
		_, _ = transport.ResponseReader(s, wire.ExchangeProtocol).Read(make([]byte, 1))
		return nil
	})
	if err != nil {
		x.report.metrics.exchanges.WithLabelValues("failed").Inc()
		return nil, err
	}

	x.report.metrics.exchanges.WithLabelValues("answered").Inc()
	return &reply, nil
}

func (x *exchanger) serveExchange(ctx context.Context, from transport.Caller, s network.Stream) error {
	var theirs wire.Summary
	if err := wire.Read(s, s.Scope(), &theirs); err != nil {
		return err
	}

	x.net.Update(from.ID, func(p *transport.PeerState) { p.Reads = theirs.Reads })
	reply := &wire.ExchangeResponse{Current: theirs.Recovering && x.linearize(ctx)}
	view := x.registry.View()
	reply.Summary = x.summary(view)
	reply.Heads = headsBeyond(view, &theirs)
	reply.Time = uint64(max(0, x.clock().UnixMilli()))
	if err := wire.Write(s, reply); err != nil {
		return err
	}

	var rest wire.ExchangeRest
	if err := wire.Read(s, s.Scope(), &rest); err != nil {
		return err
	}

	// Processing may outlast the stream. If an earlier exchange of the peer is still being
	// processed, this one is dropped.
	leave, ok := x.backlog.Enter(backlogLimit, from.ID, from.Account)
	if !ok {
		return nil
	}

	if !x.net.Go(func() {
		defer leave()
		x.process(x.net.Context(), from.ID, &theirs, rest.Heads)
	}) {
		leave()
	}

	return nil
}

// linearize reports whether this node's view includes everything that its cluster has committed. A
// province that recovers from a restore takes our response as the highest of its heads that we
// hold. A node that is disconnected from its cluster may lack a head that the cluster has
// confirmed, and the other province would then sign that sequence number again. So the response
// says whether this check succeeded.
func (x *exchanger) linearize(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, linearizeTimeout)
	defer cancel()
	return x.registry.Linearize(ctx) == nil
}

// backlogLimit bounds the inbound exchanges that are processed at a time.
var backlogLimit = wire.Protocol{PerPeer: 1, PerAccount: 4}

// process handles the result of an exchange: first the national list, then proofs, then heads. It
// queues the heads and does not wait.
func (x *exchanger) process(ctx context.Context, source peer.ID, theirs *wire.Summary, heads [][]byte) {
	x.fetcher.syncNational(ctx, source, theirs)
	if home, admitted := x.net.Admitted().Home(source); admitted {
		x.pusher.met(home, x.registry.View(), theirs)
	}

	docs := make([]*head.Document, 0, len(heads))
	for _, raw := range heads {
		if ctx.Err() != nil {
			return
		}

		doc, err := head.ReadCompact(raw)
		if err != nil {
			x.report.blameHome(source, err)
			continue
		}

		docs = append(docs, doc)
	}

	x.fetcher.fetchProofs(ctx, source, docs)
	for _, doc := range docs {
		if ctx.Err() != nil {
			return
		}

		if !x.disputed(doc) {
			x.receiver.consider(ctx, &candidate{doc: doc, source: source})
		}
	}
}

// disputed reports whether doc belongs to an epoch with a proven equivocation. Exchanges ignore
// such heads.
func (x *exchanger) disputed(doc *head.Document) bool {
	_, held := lookup(x.registry, doc.Province)
	return held != nil && held.Equivocation != nil && held.Head != nil && held.Head.Epoch == doc.Epoch
}

// exchangeRandomly exchanges with one peer each of a few random provinces. It does nothing while
// the previous call is running.
func (x *exchanger) exchangeRandomly(ctx context.Context) {
	if !x.periodic.CompareAndSwap(false, true) {
		return
	}

	defer x.periodic.Store(false)

	a := x.net.Admitted()
	targets := slices.Clone(a.Targets)
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	var group sync.WaitGroup
	for _, code := range targets[:min(len(targets), exchangeProvinces)] {
		ids := a.ByProvince[code]
		id := ids[rand.IntN(len(ids))]
		if i := slices.IndexFunc(ids, func(id peer.ID) bool { return x.net.State(id).Reads == 0 }); i >= 0 {
			id = ids[i] // prefer a peer whose format version is unknown
		}

		group.Go(func() { x.tryExchange(ctx, code, id) })
	}

	group.Wait()
}

// exchangeWithAll exchanges with every connected peer, and with one peer of each unconnected
// province. A new leader calls it.
func (x *exchanger) exchangeWithAll(ctx context.Context) {
	var group errgroup.Group
	group.SetLimit(parallelExchanges)
	for _, code := range x.net.Admitted().Targets {
		ids := x.net.ConnectedOf(code)
		if all := x.net.PeersOf(code); len(ids) == 0 && len(all) > 0 {
			ids = all[:1]
		}

		for _, id := range ids {
			group.Go(func() error {
				x.tryExchange(ctx, code, id)
				return nil
			})
		}
	}

	_ = group.Wait()
}

func (x *exchanger) tryExchange(ctx context.Context, code trust.Province, id peer.ID) {
	reply, err := x.exchangeWith(ctx, id)
	if err == nil {
		x.process(ctx, id, &reply.Summary, reply.Heads)
	} else if ctx.Err() == nil {
		x.log.Debug("exchanging", "province", code, "error", err)
	}
}
