package federation

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A HeadReport is the response of another province's peer to QueryHeads.
type HeadReport struct {
	Province trust.Province
	Heads    [][]byte // envelopes of heads that this cluster lacks; unverified
	Lagging  bool     // the peer did not vouch that it has all heads of its cluster
}

// QueryHeads exchanges with every connected peer and returns the responses that arrive before ctx
// ends. If connected is false, it also tries the other peers of each province until one responds
// that does not lag. The responses are processed in the background like any exchange. It also has
// the own log fetched, if the national list pins more of it than the cluster has.
func (n *Node) QueryHeads(ctx context.Context, connected bool) (all []HeadReport) {
	n.exchanger.fetcher.recoverPinned()
	var mu sync.Mutex
	slots := semaphore.NewWeighted(parallelExchanges)
	query := func(code trust.Province, id peer.ID) bool {
		if slots.Acquire(ctx, 1) != nil {
			return false
		}

		defer slots.Release(1)

		reply, err := n.exchanger.exchangeWith(ctx, id)
		if err != nil {
			return false
		}

		n.net.Go(func() { n.exchanger.process(n.net.Context(), id, &reply.Summary, reply.Heads) })
		mu.Lock()
		defer mu.Unlock()

		all = append(all, HeadReport{Province: code, Heads: enveloped(reply.Heads), Lagging: !reply.Current})
		return reply.Current
	}

	var group sync.WaitGroup
	for _, code := range n.net.Admitted().Targets {
		group.Go(func() {
			var asked errgroup.Group
			asked.SetLimit(2) // the stalling peers of one province must not take all slots
			var current atomic.Bool
			live := n.net.ConnectedOf(code)
			for _, id := range live {
				asked.Go(func() error {
					if query(code, id) {
						current.Store(true)
					}

					return nil
				})
			}

			_ = asked.Wait()
			if connected || current.Load() {
				return
			}

			for _, id := range n.net.PeersOf(code) {
				if !slices.Contains(live, id) && query(code, id) {
					return
				}
			}
		})
	}

	group.Wait() // every stream ends with ctx
	return all
}

// enveloped converts compact heads to envelopes. It leaves unreadable ones for the caller to reject.
func enveloped(heads [][]byte) [][]byte {
	all := make([][]byte, len(heads))
	for i, compact := range heads {
		all[i] = compact
		if doc, err := head.ReadCompact(compact); err == nil {
			all[i] = doc.Raw
		}
	}

	return all
}
