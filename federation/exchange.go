package federation

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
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
	// provincesPerExchange is the number of random provinces in each periodic exchange.
	provincesPerExchange = 2
	// maxParallelExchanges bounds the provinces that are asked at a time when all are asked.
	maxParallelExchanges = 8
	// linearizeTimeout bounds the wait for the local cluster's leader before responding to a
	// recovering peer.
	linearizeTimeout = time.Second
)

// An exchanger compares summaries with peers and swaps the heads that either side is missing.
type exchanger struct {
	registry              Registry
	net                   *transport.Transport
	fetcher               *fetcher
	receiver              *headReceiver
	pusher                *pusher
	reporter              *statusReporter
	clock                 func() time.Time
	log                   *slog.Logger
	provinceFormatVersion func() uint64 // see Config

	processingLimiter admission.StreamLimiter // inbound exchanges that are still being processed
	randomExchanges   sync.Map                // has a trust.Province as a key while a periodic exchange with it runs
	receptions        receptionTracker
}

// localSummary is like summarizeView, but announces the format version that the whole province can
// read, because other provinces never hear from its mirrors, and rarely from its followers.
func (e *exchanger) localSummary(view *registry.View) wire.Summary {
	s := summarizeView(view)
	if e.provinceFormatVersion != nil {
		s.Reads = e.provinceFormatVersion()
	}

	return s
}

// recordFormatVersion records the format version that a peer has announced. Each peer speaks for its
// whole province, so the latest announcement counts: a follower hears only from leaders, and would
// otherwise remember a former leader's version for ever.
func (e *exchanger) recordFormatVersion(id peer.ID, version uint64) {
	e.net.UpdatePeerState(id, func(p *transport.PeerState) { p.MaxFormatVersion = version })
	admittedSet := e.net.AdmittedSet()
	for _, province := range admittedSet.TargetProvinces {
		if admittedSet.IsInCluster(id, province) {
			e.reporter.provinces.withValue(province, func(p *provinceReport) { p.status.FormatVersion = version })
		}
	}
}

func summarizeView(view *registry.View) wire.Summary {
	summary := wire.Summary{
		Reads:      uint64(cmp.Or(view.MaxFormatVersion, national.NewestFormatVersion)),
		Recovering: view.Recovery != nil,
	}
	if view.National != nil {
		summary.NationalSequence = view.National.Sequence
		summary.NationalDigest = view.National.Digest
	}

	for _, fork := range view.Forks[max(0, len(view.Forks)-wire.MaxRivals):] {
		summary.Rivals = append(summary.Rivals, fork.Rival)
	}

	for _, province := range view.ProvinceCodes() {
		doc := view.Provinces[province].Head
		if doc == nil || len(summary.Provinces) == wire.MaxProvinces {
			continue
		}

		summary.Provinces = append(summary.Provinces, wire.ProvinceSummary{
			Province: province,
			Epoch:    doc.Epoch,
			Sequence: doc.Sequence,
			Digest:   doc.Digest,
			Size:     doc.Log.Size,
		})
	}

	return summary
}

// headsToSend returns, in compact form, the heads to send to a peer with this summary: newer heads,
// different heads with the same number, and both heads of every stored proof of equivocation.
func headsToSend(view *registry.View, peerSummary *wire.Summary) [][]byte {
	peerHeads := make(map[trust.Province]wire.ProvinceSummary, len(peerSummary.Provinces))
	for _, p := range peerSummary.Provinces {
		peerHeads[p.Province] = p
	}

	var heads [][]byte
	size := 0
	addHead := func(doc *head.Document) {
		if doc == nil || len(heads) == wire.MaxProvinces {
			return
		}

		if compact := doc.MarshalCompact(); size+len(compact) <= wire.MaxExchangeBytes {
			heads = append(heads, compact)
			size += len(compact)
		}
	}

	for _, province := range view.ProvinceCodes() {
		state := view.Provinces[province]
		if state.Head == nil {
			continue
		}

		peerHead, ok := peerHeads[province]
		if !ok || isNewerOrConflicting(state.Head, peerHead) {
			addHead(state.Head)
		}

		if e := state.Equivocation; e != nil {
			addHead(e.A)
			addHead(e.B)
		}
	}

	return heads
}

// isNewerOrConflicting reports whether doc has a higher number than peerHead, or the same number
// and a different digest.
func isNewerOrConflicting(doc *head.Document, peerHead wire.ProvinceSummary) bool {
	if doc.Epoch != peerHead.Epoch {
		return doc.Epoch > peerHead.Epoch
	}

	if doc.Sequence != peerHead.Sequence {
		return doc.Sequence > peerHead.Sequence
	}

	return doc.Digest != peerHead.Digest
}

// exchangeWith runs one exchange with a peer. The caller processes the response.
func (e *exchanger) exchangeWith(ctx context.Context, id peer.ID) (*wire.ExchangeResponse, error) {
	localSummary := e.localSummary(e.registry.View())
	var response wire.ExchangeResponse
	err := e.net.WithStream(ctx, id, wire.ExchangeProtocol, func(stream network.Stream) error {
		sentAt := e.clock()
		if err := wire.Write(stream, &localSummary); err != nil {
			return err
		}

		responseReader := transport.ResponseReader(stream, wire.ExchangeProtocol)
		if err := wire.Read(responseReader, stream.Scope(), &response); err != nil {
			return err
		}

		offset := estimateClockOffset(sentAt, e.clock(), response.Time)
		e.recordFormatVersion(id, response.Summary.Reads)
		e.net.UpdatePeerState(id, func(p *transport.PeerState) {
			p.ClockOffset = offset
			p.ClockSampledAt = time.Now()
		})
		e.receptions.recordSummary(e.registry.View(), id, &response.Summary, e.clock())

		exchangeRest := &wire.ExchangeRest{Heads: headsToSend(e.registry.View(), &response.Summary)}
		if err := wire.Write(stream, exchangeRest); err != nil {
			return err
		}

		if err := stream.CloseWrite(); err != nil {
			return err
		}

		// Wait for the peer to close. Closing first could discard the last frame.
		_, _ = transport.ResponseReader(stream, wire.ExchangeProtocol).Read(make([]byte, 1))
		return nil
	})
	if err != nil {
		e.reporter.metrics.exchanges.WithLabelValues("failed").Inc()
		return nil, err
	}

	e.reporter.metrics.exchanges.WithLabelValues("answered").Inc()
	return &response, nil
}

func (e *exchanger) handleExchange(ctx context.Context, caller transport.Caller, stream network.Stream) error {
	var peerSummary wire.Summary
	if err := wire.Read(stream, stream.Scope(), &peerSummary); err != nil {
		return err
	}

	e.recordFormatVersion(caller.ID, peerSummary.Reads)
	e.receptions.recordSummary(e.registry.View(), caller.ID, &peerSummary, e.clock())
	response := &wire.ExchangeResponse{Current: peerSummary.Recovering && e.tryLinearize(ctx)}
	view := e.registry.View()
	response.Summary = e.localSummary(view)
	response.Heads = headsToSend(view, &peerSummary)
	response.Time = uint64(max(0, e.clock().UnixMilli()))
	if err := wire.Write(stream, response); err != nil {
		return err
	}

	var finalMessage wire.ExchangeRest
	if err := wire.Read(stream, stream.Scope(), &finalMessage); err != nil {
		return err
	}

	// Processing may outlast the stream. If an earlier exchange of the peer is still being
	// processed, this one is dropped.
	release, ok := e.processingLimiter.Acquire(exchangeProcessingLimits, caller.ID, caller.Account)
	if !ok {
		return nil
	}

	if !e.net.Go(func() {
		defer release()
		e.processExchange(e.net.Context(), caller.ID, &peerSummary, finalMessage.Heads)
	}) {
		release()
	}

	return nil
}

// tryLinearize reports whether this node's view includes everything that its cluster has committed.
// A province that recovers from a restore assumes that our response contains the highest of its
// heads that we hold. A node that is disconnected from its cluster may be missing a head that the
// cluster has confirmed, and the other province would then sign that sequence number again. So the
// response says whether this check succeeded.
func (e *exchanger) tryLinearize(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, linearizeTimeout)
	defer cancel()
	return e.registry.Linearize(ctx) == nil
}

// exchangeProcessingLimits bounds the inbound exchanges that are processed at a time.
var exchangeProcessingLimits = wire.Protocol{MaxStreamsPerPeer: 1, MaxStreamsPerAccount: 4}

// processExchange handles the result of an exchange: first the national list, then proofs, then
// heads. It queues the heads and does not wait.
func (e *exchanger) processExchange(
	ctx context.Context,
	source peer.ID,
	peerSummary *wire.Summary,
	compactHeads [][]byte,
) {
	e.fetcher.syncNationalForSummary(ctx, source, peerSummary)
	if province, ok := e.net.AdmittedSet().ProvinceOf(source); ok {
		e.pusher.recordSummary(province, e.registry.View(), peerSummary)
	}

	heads := make([]*head.Document, 0, len(compactHeads))
	for _, raw := range compactHeads {
		if ctx.Err() != nil {
			return
		}

		doc, err := head.ReadCompact(raw)
		if err != nil {
			e.reporter.blameSourceAndProvince(source, err)
			continue
		}

		heads = append(heads, doc)
	}

	e.fetcher.fetchEquivocationProofs(ctx, source, heads)
	for _, doc := range heads {
		if ctx.Err() != nil {
			return
		}

		if !e.isInEquivocatedEpoch(doc) {
			e.receiver.checkAndEnqueue(ctx, &headCandidate{head: doc, sender: source})
		}
	}
}

// isInEquivocatedEpoch reports whether doc belongs to an epoch with a proven equivocation.
// Exchanges ignore such heads.
func (e *exchanger) isInEquivocatedEpoch(doc *head.Document) bool {
	_, state := lookupProvince(e.registry, doc.Province)
	return state != nil && state.Equivocation != nil && state.Head != nil && state.Head.Epoch == doc.Epoch
}

// startRandomExchanges starts an exchange with one peer each of a few random provinces. It skips a
// province whose previous exchange is still running, so a slow peer delays only its own province.
func (e *exchanger) startRandomExchanges() {
	admittedSet := e.net.AdmittedSet()
	targets := slices.Clone(admittedSet.TargetProvinces)
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	for _, province := range targets[:min(len(targets), provincesPerExchange)] {
		if _, isRunning := e.randomExchanges.LoadOrStore(province, true); isRunning {
			continue
		}

		ids := admittedSet.PeerIDsByProvince[province]
		id := ids[rand.IntN(len(ids))]
		hasUnknownFormat := func(id peer.ID) bool { return e.net.PeerState(id).MaxFormatVersion == 0 }
		if i := slices.IndexFunc(ids, hasUnknownFormat); i >= 0 {
			id = ids[i] // prefer a peer whose format version is unknown
		}

		e.net.Go(func() {
			defer e.randomExchanges.Delete(province)
			e.exchangeAndProcess(e.net.Context(), province, id)
		})
	}
}

// exchangeWithAll exchanges with every connected peer, and with one peer of each unconnected
// province. A new leader calls it.
func (e *exchanger) exchangeWithAll(ctx context.Context) {
	var group errgroup.Group
	group.SetLimit(maxParallelExchanges)
	for _, province := range e.net.AdmittedSet().TargetProvinces {
		ids := e.net.ConnectedPeersOf(province)
		if allPeers := e.net.PeersOf(province); len(ids) == 0 && len(allPeers) > 0 {
			ids = allPeers[:1]
		}

		// A province takes one place in the group, however many slow peers it has.
		group.Go(func() error {
			var exchanges sync.WaitGroup
			for _, id := range ids {
				exchanges.Go(func() { e.exchangeAndProcess(ctx, province, id) })
			}

			exchanges.Wait()
			return nil
		})
	}

	_ = group.Wait()
}

func (e *exchanger) exchangeAndProcess(ctx context.Context, province trust.Province, id peer.ID) {
	response, err := e.exchangeWith(ctx, id)
	if err != nil {
		if ctx.Err() == nil {
			e.log.Debug("exchanging heads with a peer", "province", province, "error", err)
		}

		return
	}

	e.processExchange(ctx, id, &response.Summary, response.Heads)
}
