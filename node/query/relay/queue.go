package relay

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/query/slots"
	"github.com/hutong-project/hutong/trust"
)

// Limits of one node's open queries. Those to one home stay within wire.QueryProtocol.PerPeer.
const (
	maxOpen    = 512  // to one home: 2,560 a second if its store takes 200 ms
	ownOpen    = 64   // of those, the part that no other home can take
	sharedOpen = 2048 // the rest, of all homes together
	maxWaiting = 256
	// maxWait leaves the home its full time. Otherwise it could spend a holder's code after the
	// requester gave up.
	maxWait = askWithin - answerWithin
)

var homeLimits = slots.Limits{Own: ownOpen, Shared: sharedOpen, Most: maxOpen, Waiting: maxWaiting, Wait: maxWait}

// turnOf returns a home's turn; see Network.
func (c *Relay) turnOf(home trust.Province) *atomic.Uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.turns[home] == nil {
		c.turns[home] = new(atomic.Uint32)
		c.turns[home].Store(rand.Uint32()) // spreads the requesters over the home's nodes
	}

	return c.turns[home]
}
