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
	Province  trust.Province
	Heads     [][]byte // unverified envelopes of heads that this cluster is missing
	IsLagging bool     // the peer did not vouch that it has all heads of its cluster
}

// QueryHeads runs an exchange with every connected peer and returns the responses that arrive
// before ctx is done. Unless connectedOnly is set, it also tries each province's other peers until
// an up-to-date peer responds. The responses are processed in the background, like those of any
// exchange. QueryHeads also starts fetching the local log if the national list pins more leaves
// than the cluster has.
func (n *Node) QueryHeads(ctx context.Context, connectedOnly bool) (reports []HeadReport) {
	n.exchanger.fetcher.recoverPinnedLog()
	var mu sync.Mutex
	slots := semaphore.NewWeighted(maxParallelExchanges)
	queryPeer := func(province trust.Province, id peer.ID) bool {
		if slots.Acquire(ctx, 1) != nil {
			return false
		}

		defer slots.Release(1)

		response, err := n.exchanger.exchangeWith(ctx, id)
		if err != nil {
			return false
		}

		n.net.Go(func() { n.exchanger.processExchange(n.net.Context(), id, &response.Summary, response.Heads) })
		mu.Lock()
		defer mu.Unlock()

		reports = append(
			reports,
			HeadReport{Province: province, Heads: toEnvelopes(response.Heads), IsLagging: !response.Current},
		)
		return response.Current
	}

	var group sync.WaitGroup
	for _, province := range n.net.AdmittedSet().TargetProvinces {
		group.Go(func() {
			var queries errgroup.Group
			queries.SetLimit(2) // the stalling peers of one province must not take all slots
			var hasCurrentResponse atomic.Bool
			connectedPeers := n.net.ConnectedPeersOf(province)
			for _, id := range connectedPeers {
				queries.Go(func() error {
					if queryPeer(province, id) {
						hasCurrentResponse.Store(true)
					}

					return nil
				})
			}

			_ = queries.Wait()
			if connectedOnly || hasCurrentResponse.Load() {
				return
			}

			for _, id := range n.net.PeersOf(province) {
				if !slices.Contains(connectedPeers, id) && queryPeer(province, id) {
					return
				}
			}
		})
	}

	group.Wait() // every stream is closed when ctx is done
	return reports
}

// toEnvelopes converts compact heads to envelopes. It leaves unreadable ones for the caller to
// reject.
func toEnvelopes(heads [][]byte) [][]byte {
	envelopes := make([][]byte, len(heads))
	for i, compact := range heads {
		envelopes[i] = compact
		if doc, err := head.ReadCompact(compact); err == nil {
			envelopes[i] = doc.Raw
		}
	}

	return envelopes
}
