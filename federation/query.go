package federation

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
)

// A Testimony is what one peer of another province answered to an exchange.
type Testimony struct {
	Province trust.Province
	Heads    [][]byte // envelopes that it holds and this cluster lacks; what is none is as it sent it
}

// QueryHeads exchanges with peers of other provinces and returns what those said that answered before ctx ended. It asks
// every connected peer; unless connected is true it also asks, of each province of which none is connected, one peer
// after the other until one answers. What the answers bring is taken as with every exchange, in the background.
func (n *Node) QueryHeads(ctx context.Context, connected bool) (all []Testimony) {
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
		all = append(all, Testimony{Province: code, Heads: enveloped(reply.Heads)})
		return true
	}
	var group sync.WaitGroup
	for _, code := range n.net.Admitted().Targets {
		live := n.net.ConnectedOf(code)
		for _, id := range live {
			group.Go(func() { query(code, id) })
		}
		if len(live) == 0 && !connected {
			group.Go(func() {
				for _, id := range n.net.PeersOf(code) {
					if query(code, id) {
						return
					}
				}
			})
		}
	}
	group.Wait() // every stream ends with ctx
	return all
}

// enveloped returns the envelopes of heads that came in the compact form. What cannot be read stays as it is: it is for who
// looks at the testimony to refuse.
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
