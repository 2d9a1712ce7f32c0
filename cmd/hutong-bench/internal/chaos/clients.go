package chaos

import (
	"context"
	crand "crypto/rand"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	callWithin = 2 * time.Second // client timeout
	attempts   = 4               // to send a batch whose outcome is unknown
	recentMax  = 256
)

// recent keeps the last recentMax values. It is safe for concurrent use.
type recent[T any] struct {
	mu     sync.Mutex
	values []T
}

func (r *recent[T]) add(v T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = append(r.values[max(0, len(r.values)+1-recentMax):], v)
}

func (r *recent[T]) pick(rng *rand.Rand) (v T, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.values) == 0 {
		return v, false
	}

	return r.values[rng.IntN(len(r.values))], true
}

// A workload is the state that all callers share.
type workload struct {
	cluster *cluster
	history *history
	handles recent[handle]      // written; readers look them up
	batches recent[signedBatch] // acknowledged; writers repeat them
	index   maximum             // Raft index of the receipts
}

type signedBatch struct {
	handle handle
	number uint64
	signed []byte
}

// A caller is a client with one request in flight.
type caller struct {
	*workload
	number int
	rng    *rand.Rand
	guess  uint64 // batch number that the log probably expects next
}

func newHandle() (h handle) {
	_, _ = crand.Read(h[:]) // never fails
	return h
}

func revocation(h handle) statuslog.Event { return trusttest.Event(h, statuslog.StatusRevoked) }

func (c *caller) anyNode() *node { return c.cluster.nodes[c.rng.IntN(nodes)] }

// backoff keeps a caller from flooding an unavailable cluster. It reports whether ctx is still active.
func (c *caller) backoff(ctx context.Context) bool { return sleep(ctx, c.rng, 5, 45) }

// writeSigned pushes a batch that the authority signs, and retries it on any node if the outcome is
// unknown. One call in ten repeats an acknowledged batch instead. Several callers compete for the
// authority's batch numbers.
func (c *caller) writeSigned(ctx context.Context) {
	if old, ok := c.batches.pick(c.rng); ok && c.rng.IntN(10) == 0 {
		c.push(ctx, old)
		return
	}

	b := signedBatch{handle: newHandle(), number: max(c.guess, 1)}
	b.signed = c.cluster.signer.SignBatch(b.number, revocation(b.handle))
	c.handles.add(b.handle)
	for range attempts {
		switch w := c.push(ctx, b); {
		case w.outcome == done:
			c.guess = b.number + 1
			c.batches.add(b)
			return
		case w.outcome == wrongNumber:
			c.guess = w.expected
			return
		case !c.backoff(ctx):
			return
		}
	}
}

func (c *caller) push(ctx context.Context, b signedBatch) write {
	a := c.cluster.signer
	return c.call(
		ctx,
		write{authority: a.Code, handle: b.handle, number: b.number},
		func(ctx context.Context, to *client.Client) (api.Receipt, error) {
			return to.PushBatch(ctx, a.Token, b.signed)
		},
	)
}

// writeOperated sends one to three events for the cluster to sign. It never retries, because a
// retry would create another batch.
func (c *caller) writeOperated(ctx context.Context) {
	a := c.cluster.operated
	w := write{authority: a.Code, handle: newHandle()}
	for range c.rng.IntN(3) {
		w.more = append(w.more, newHandle())
	}

	in := api.Events{Authority: a.Code}
	for _, h := range w.handles() {
		c.handles.add(h)
		in.Events = append(in.Events, api.Event{Handle: hex.EncodeToString(h[:]), Status: "revoked"})
	}

	w = c.call(ctx, w, func(ctx context.Context, to *client.Client) (api.Receipt, error) {
		return to.PushEvents(ctx, a.Token, in)
	})
	if w.outcome != done {
		c.backoff(ctx)
	}
}

// call sends a write to a random node and records it.
func (c *caller) call(
	ctx context.Context,
	w write,
	post func(context.Context, *client.Client) (api.Receipt, error),
) write {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()

	n := c.anyNode()
	w.client = c.number
	w.node = n.number
	w.boot = n.boot()
	w.call = c.history.now()
	r, err := post(ctx, n.Client)
	w.ret = c.history.now()
	if err != nil {
		w.outcome, w.expected = outcomeOf(err)
		w.why = err.Error()
		c.history.noteError(err)
	} else {
		w.outcome = done
		w.receipt = receipt{
			number:   r.Number,
			position: r.Position,
			recorded: r.Recorded,
			index:    r.Index,
			digest:   r.Digest,
		}
		if w.boot == n.boot() {
			n.shown.raise(r.Position + 1)
		}

		c.index.raise(r.Index)
	}

	c.history.addWrite(w)
	return w
}

// outcomeOf returns what docs/formats/http.md lets a client conclude from an error. expected is set
// with wrongNumber.
func outcomeOf(err error) (o outcome, expected uint64) {
	if p, ok := errors.AsType[*client.ProblemError](err); ok {
		switch p.Code {
		case "no-leader", "busy", "not-ready", "too-many-requests", "from-future":
			// from-future: the node's clock was set back
			return nothing, 0
		case "wrong-number":
			return wrongNumber, p.Expected
		}
	} else if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return nothing, 0
	}

	return unknown, 0
}

// read looks up a recent handle at a random node. The read is linearizable, or at the index of the
// newest receipt, or local after a request for the node's applied index.
func (c *caller) read(ctx context.Context) {
	h, ok := c.handles.pick(c.rng)
	if !ok {
		c.backoff(ctx)
		return
	}

	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()

	n := c.anyNode()
	r := c.history.beginRead(n, h)
	freshness := client.Local()
	var p api.ProvinceState
	var err error
	switch c.rng.IntN(4) {
	case 0, 1:
		r.linear = true
		freshness = client.Linearizable()
	case 2:
		if r.applied = c.index.Load(); r.applied > 0 {
			freshness = client.AtIndex(r.applied)
		}
	default:
		p, r.applied, err = n.ProvinceState(ctx, code)
	}

	if err == nil {
		err = c.history.finishRead(ctx, n, &r, freshness)
	}

	if err != nil {
		c.history.missed.Add(1)
		c.history.noteError(err)
		c.backoff(ctx)
		return
	}

	n.shown.raise(max(r.size, p.Log.Size))
}
