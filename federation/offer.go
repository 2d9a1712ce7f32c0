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
	// offerHedge is how long an offer waits for a silent peer before it also tries the province's
	// next peer.
	offerHedge = time.Second
	// The delay after a failed offer doubles from offerRetry to offerRetryMax.
	offerRetry    = 500 * time.Millisecond
	offerRetryMax = 30 * time.Second
	// offerRepeat is the delay after a successful offer. The province may lose its data, or restore
	// an old backup.
	offerRepeat = 5 * time.Minute
)

// An offerer brings the national list to every other cluster. The sender opens the stream and the
// lists travel on it. So an offer also reaches the clusters that cannot ask for a list: one without
// a list knows no peer, and no peer admits a suspended one.
type offerer struct {
	own      trust.Province
	pin      trust.Digest
	registry Registry
	net      *transport.Transport
	fetcher  *fetcher

	// Owned by Node.Run.
	offered trust.Digest
	stop    context.CancelFunc // nil: nothing is offered
}

// offer starts to offer list in place of the previous one. A nil list ends the offers.
func (o *offerer) offer(list *national.Document) {
	if o.stop != nil {
		if list != nil && list.Digest == o.offered {
			return
		}

		o.stop()
		o.stop = nil
	}

	if list == nil {
		return
	}

	ctx, stop := context.WithCancel(o.net.Context())
	o.offered = list.Digest
	o.stop = stop
	for i := range list.Provinces {
		if to := &list.Provinces[i]; to.Code != o.own {
			o.net.Go(func() { o.keepOffering(ctx, list, to) })
		}
	}
}

// keepOffering offers list to one province until ctx ends.
func (o *offerer) keepOffering(ctx context.Context, list *national.Document, to *national.Province) {
	longest := offerRetryMax
	if to.Status == national.Withdrawn { // its nodes may be gone for ever
		longest = offerRepeat
	}

	send := func(ctx context.Context, id peer.ID) error {
		return o.net.WithStream(ctx, id, wire.OfferProtocol, func(s network.Stream) error { return o.send(s, list) })
	}

	succeeded := func(err error) bool {
		if err != nil {
			o.fetcher.log.Debug("offering the national list",
				"province", to.Code, "number", list.Sequence, "error", err)
		}

		return err == nil
	}

	for pauses := delay.Backoff(offerRetry, longest); ; {
		wait := pauses.NextBackOff()
		ids := append(o.net.PeersOf(to.Code), o.net.Admitted().Excluded().ByProvince[to.Code]...)
		if inTurn(ctx, ids, offerHedge, send, succeeded) {
			wait = jitter(offerRepeat)
			pauses.Reset()
		}

		if delay.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// send offers list, and sends the lists that the peer lacks. It also returns nil if this cluster
// has no list that the peer can use.
func (o *offerer) send(s network.Stream, list *national.Document) error {
	r := transport.ResponseReader(s, wire.OfferProtocol)
	if err := wire.Write(s, &wire.Offer{Sequence: list.Sequence, Digest: list.Digest}); err != nil {
		return err
	}

	for sent := uint64(0); ; { // the number of the last list that was sent
		var held wire.Offer
		if err := wire.Read(r, s.Scope(), &held); err != nil || held.Sequence >= list.Sequence {
			return err
		}

		if held.Sequence < sent {
			return fmt.Errorf("the peer holds national list %d after it received list %d", held.Sequence, sent)
		}

		var lists [][]byte
		from := o.firstLacking(held, list)
		if from > 0 {
			chain, err := o.registry.NationalChain(from, wire.ChainBytes)
			if err != nil {
				return err
			}

			lists = wire.Fit(chain, wire.ChainBytes)
		}

		if err := wire.Write(s, &wire.NationalResponse{Lists: lists}); err != nil || len(lists) == 0 {
			return err
		}

		sent = from + uint64(len(lists)) - 1
	}
}

// firstLacking returns the number of the first list that a peer lacks, or 0 if the peer's list or
// pin is not in the chain that ends with list. Exchanges find the proofs of forks.
func (o *offerer) firstLacking(held wire.Offer, list *national.Document) uint64 {
	if held.Sequence > 0 {
		if (held.Digest == list.Previous && held.Sequence+1 == list.Sequence) ||
			o.fetcher.holdsNational(head.NationalRef{Sequence: held.Sequence, Digest: held.Digest}) {
			return held.Sequence + 1
		}

		return 0
	}

	for list.Digest != held.Digest {
		chain, err := o.registry.NationalChain(list.Sequence-1, 1)
		if err != nil || len(chain) == 0 {
			return 0
		}

		before, err := national.ReadTrusted(chain[0])
		if err != nil || before.Digest != list.Previous {
			return 0
		}

		list = before
	}

	return list.Sequence
}

// serve receives an offer. The caller is a stranger only if this node had no list when the stream
// began.
func (o *offerer) serve(ctx context.Context, from transport.Caller, s network.Stream) error {
	var offer wire.Offer
	if err := wire.Read(s, from.Scope, &offer); err != nil {
		return err
	}

	f := o.fetcher
	if f.nationalSequence() < offer.Sequence { // all provinces offer a new list at once, and one copy suffices
		defer f.lockNational(ctx)()
	}

	for {
		held := wire.Offer{Digest: o.pin}
		if list := o.registry.View().National; list != nil {
			held.Sequence = list.Sequence
			held.Digest = list.Digest
		}

		if err := wire.Write(s, &held); err != nil || held.Sequence >= offer.Sequence {
			return err
		}

		var sent wire.NationalResponse
		if err := wire.Read(s, from.Scope, &sent); err != nil || len(sent.Lists) == 0 {
			return err
		}

		f.report.fetched("national", sizeOf(sent.Lists))
		first := held.Sequence + 1
		if held.Sequence == 0 {
			var err error
			if first, err = o.acceptPinned(ctx, sent.Lists[0]); err != nil {
				return err
			}
		}

		if err := f.acceptNational(ctx, from.ID, sent.Lists); err != nil {
			return err
		}

		if err := f.awaitNational(ctx, from.ID, first+uint64(len(sent.Lists))-1); err != nil {
			return err
		}
	}
}

// acceptPinned accepts the first list. Anybody may have sent it, so a list that fails the pin never
// reaches the cluster's leader. It is accepted alone: a stranger who appends invalid lists thus
// ends the time in which the node listens to strangers.
func (o *offerer) acceptPinned(ctx context.Context, raw []byte) (sequence uint64, err error) {
	list, err := national.ReadTrusted(raw)
	if err == nil {
		err = list.CheckPinned(o.pin)
	}

	if err != nil {
		return 0, err
	}

	return list.Sequence, o.registry.AcceptNational(ctx, [][]byte{raw})
}
