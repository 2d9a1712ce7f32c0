package federation

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// offerHedgeDelay is how long an offer waits for a silent peer before it also tries the
	// province's next peer.
	offerHedgeDelay = time.Second
	// The delay after a failed offer doubles from minOfferBackoff to maxOfferBackoff.
	minOfferBackoff = 500 * time.Millisecond
	maxOfferBackoff = 30 * time.Second
	// offerRepeatInterval is the delay after a successful offer. Offers are repeated because the
	// province may lose its data or restore an old backup.
	offerRepeatInterval = 5 * time.Minute
)

// A nationalListOfferer delivers the national list to every other cluster. The sender opens the
// stream and sends the lists on it, so an offer also reaches clusters that cannot ask for a list: a
// cluster without a list knows no peers, and a suspended cluster is not admitted by any peer.
type nationalListOfferer struct {
	localProvince        trust.Province
	pinnedNationalDigest trust.Digest
	registry             Registry
	net                  *transport.Transport
	fetcher              *fetcher

	// Owned by Node.Run.
	offeredDigest trust.Digest
	cancelOffers  context.CancelFunc // nil if no list is being offered
}

// setOfferedList starts offering list in place of the previous list. A nil list stops all offers.
func (o *nationalListOfferer) setOfferedList(list *national.Document) {
	if o.cancelOffers != nil {
		if list != nil && list.Digest == o.offeredDigest {
			return
		}

		o.cancelOffers()
		o.cancelOffers = nil
	}

	if list == nil {
		return
	}

	ctx, cancel := context.WithCancel(o.net.Context())
	o.offeredDigest = list.Digest
	o.cancelOffers = cancel
	for i := range list.Provinces {
		if recipient := &list.Provinces[i]; recipient.Code != o.localProvince {
			o.net.Go(func() { o.keepOffering(ctx, list, recipient) })
		}
	}
}

// keepOffering offers list to one province until ctx is done.
func (o *nationalListOfferer) keepOffering(ctx context.Context, list *national.Document, recipient *national.Province) {
	maxDelay := maxOfferBackoff
	if recipient.Status == national.Withdrawn { // its nodes may be gone for ever
		maxDelay = offerRepeatInterval
	}

	send := func(ctx context.Context, id peer.ID) error {
		return o.net.WithStream(
			ctx,
			id,
			wire.OfferProtocol,
			func(s network.Stream) error { return o.sendOffer(s, list) },
		)
	}

	isSuccess := func(err error) bool {
		if err != nil {
			o.fetcher.log.Debug("offering the national list",
				"province", recipient.Code, "number", list.Sequence, "error", err)
		}

		return err == nil
	}

	for backoff := delay.NewBackoff(minOfferBackoff, maxDelay); ; {
		wait := backoff.NextBackOff()
		ids := append(
			o.net.PeersOf(recipient.Code),
			o.net.AdmittedSet().ExcludedSet().PeerIDsByProvince[recipient.Code]...)
		if tryPeersHedged(ctx, ids, offerHedgeDelay, send, isSuccess) {
			wait = withJitter(offerRepeatInterval)
			backoff.Reset()
		}

		if delay.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// sendOffer offers list, and sends the lists that the peer is missing. It also returns nil if this
// cluster has no list that the peer can use.
func (o *nationalListOfferer) sendOffer(stream network.Stream, list *national.Document) error {
	r := transport.ResponseReader(stream, wire.OfferProtocol)
	if err := wire.Write(stream, &wire.Offer{Sequence: list.Sequence, Digest: list.Digest}); err != nil {
		return err
	}

	for lastSentSequence := uint64(0); ; {
		var peerListRef wire.Offer
		if err := wire.Read(r, stream.Scope(), &peerListRef); err != nil {
			return err
		}

		if peerListRef.Sequence >= list.Sequence {
			return nil // the peer is up to date
		}

		if peerListRef.Sequence < lastSentSequence {
			return fmt.Errorf("the peer is still at national list %d after receiving list %d",
				peerListRef.Sequence, lastSentSequence)
		}

		var lists [][]byte
		firstSequence := o.firstMissingSequence(peerListRef, list)
		if firstSequence > 0 {
			chain, err := o.registry.NationalChain(firstSequence, wire.MaxChainBytes)
			if err != nil {
				return err
			}

			lists = wire.TruncateItems(chain, wire.MaxChainBytes)
		}

		if err := wire.Write(stream, &wire.NationalResponse{Lists: lists}); err != nil {
			return err
		}

		if len(lists) == 0 {
			return nil // this cluster has no list that the peer can use
		}

		lastSentSequence = firstSequence + uint64(len(lists)) - 1
	}
}

// firstMissingSequence returns the number of the first list that a peer is missing, or 0 if the
// peer's list or pin is not in the chain that ends with list. Exchanges find the proofs of forks.
func (o *nationalListOfferer) firstMissingSequence(peerListRef wire.Offer, list *national.Document) uint64 {
	if peerListRef.Sequence > 0 {
		if (peerListRef.Digest == list.Previous && peerListRef.Sequence+1 == list.Sequence) ||
			o.fetcher.hasNationalList(head.NationalRef{Sequence: peerListRef.Sequence, Digest: peerListRef.Digest}) {
			return peerListRef.Sequence + 1
		}

		return 0
	}

	for list.Digest != peerListRef.Digest {
		chain, err := o.registry.NationalChain(list.Sequence-1, 1)
		if err != nil || len(chain) == 0 {
			return 0
		}

		prevList, err := national.ReadTrusted(chain[0])
		if err != nil || prevList.Digest != list.Previous {
			return 0
		}

		list = prevList
	}

	return list.Sequence
}

// handleOffer receives an offer. The caller can be an unlisted peer only if this node had no
// national list when the stream was opened.
func (o *nationalListOfferer) handleOffer(ctx context.Context, caller transport.Caller, stream network.Stream) error {
	var offer wire.Offer
	if err := wire.Read(stream, caller.Scope, &offer); err != nil {
		return err
	}

	f := o.fetcher
	if f.nationalSequence() < offer.Sequence { // all provinces offer a new list at once, and one copy suffices
		defer f.lockNationalChain(ctx)()
	}

	for {
		localListRef := wire.Offer{Digest: o.pinnedNationalDigest}
		if list := o.registry.View().National; list != nil {
			localListRef.Sequence = list.Sequence
			localListRef.Digest = list.Digest
		}

		if err := wire.Write(stream, &localListRef); err != nil {
			return err
		}

		if localListRef.Sequence >= offer.Sequence {
			return nil // this cluster is up to date
		}

		var response wire.NationalResponse
		if err := wire.Read(stream, caller.Scope, &response); err != nil {
			return err
		}

		if len(response.Lists) == 0 {
			return nil // the peer has no list that this cluster can use
		}

		f.reporter.countFetchedBytes("national", totalBytes(response.Lists))
		firstSequence := localListRef.Sequence + 1
		if localListRef.Sequence == 0 {
			var err error
			if firstSequence, err = o.acceptPinnedList(ctx, response.Lists[0]); err != nil {
				return err
			}
		}

		if err := f.acceptNationalLists(ctx, caller.ID, response.Lists); err != nil {
			return err
		}

		if err := f.awaitNationalSequence(ctx, caller.ID, firstSequence+uint64(len(response.Lists))-1); err != nil {
			return err
		}
	}
}

// acceptPinnedList accepts the cluster's first national list. Anybody may have sent it, so a list
// that does not match the pin is never passed to the cluster's leader. The list is accepted on its
// own, so that even an unlisted peer that appends invalid lists ends the period in which the node
// listens to unlisted peers.
func (o *nationalListOfferer) acceptPinnedList(ctx context.Context, raw []byte) (sequence uint64, err error) {
	list, err := national.ReadTrusted(raw)
	if err != nil {
		return 0, err
	}

	if err := list.CheckPinned(o.pinnedNationalDigest); err != nil {
		return 0, err
	}

	return list.Sequence, o.registry.AcceptNationalLists(ctx, [][]byte{raw})
}
