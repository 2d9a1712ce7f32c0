package courier

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/trust/registry/national"
)

// Limits of one node's questions to one home. A host and three hanging guests together stay below wire.AskProtocol.PerPeer.
const (
	maxOpen      = 64
	maxOpenGuest = 8
	maxWaiting   = 256
	// maxWait leaves the home its full time. Otherwise it could spend a holder's code after the asker gave up.
	maxWait = askWithin - answerWithin
)

// A queue limits the open questions to one home.
type queue struct {
	open    chan struct{}
	waiting atomic.Int32
	turn    atomic.Uint32 // see Network
}

func (c *Courier) queueOf(home *national.Province) *queue {
	size := maxOpen
	if home.Host != "" {
		size = maxOpenGuest
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	q := c.queues[home.Code]
	if q == nil || cap(q.open) != size {
		q = &queue{open: make(chan struct{}, size)}
		q.turn.Store(rand.Uint32()) // spreads the askers over the home's nodes
		c.queues[home.Code] = q
	}
	return q
}

// enter waits for a slot. If it returns true, the caller must call leave.
func (q *queue) enter(ctx context.Context) bool {
	defer q.waiting.Add(-1)
	if q.waiting.Add(1) > maxWaiting {
		return false
	}
	select {
	case q.open <- struct{}{}:
		return true
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
	return false
}

func (q *queue) leave() { <-q.open }
