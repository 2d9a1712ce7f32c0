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
	callTimeout     = 2 * time.Second // client timeout
	maxSendAttempts = 4               // for a batch whose outcome is unknown
	maxRecentValues = 256
)

// recentValues keeps the last maxRecentValues values. It is safe for concurrent use.
type recentValues[T any] struct {
	mu     sync.Mutex
	values []T
}

func (r *recentValues[T]) add(v T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = append(r.values[max(0, len(r.values)+1-maxRecentValues):], v)
}

func (r *recentValues[T]) pickRandom(rng *rand.Rand) (v T, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.values) == 0 {
		return v, false
	}

	return r.values[rng.IntN(len(r.values))], true
}

// A workload is the state that all callers share.
type workload struct {
	cluster         *cluster
	history         *history
	writtenHandles  recentValues[handle]      // readers look these up
	ackedBatches    recentValues[signedBatch] // writers repeat these
	maxReceiptIndex atomicMax                 // highest Raft index in any receipt
}

type signedBatch struct {
	handle handle
	number uint64
	raw    []byte
}

// A caller is a client with one request in flight.
type caller struct {
	*workload
	id              int
	rng             *rand.Rand
	nextBatchNumber uint64 // a guess at the number that the log expects next
}

func newHandle() (h handle) {
	_, _ = crand.Read(h[:]) // never fails
	return h
}

func newRevocation(h handle) statuslog.Event { return trusttest.Event(h, statuslog.StatusRevoked) }

func (c *caller) randomNode() *node { return c.cluster.nodes[c.rng.IntN(clusterSize)] }

// backoff keeps a caller from flooding an unavailable cluster. It reports whether ctx is still active.
func (c *caller) backoff(ctx context.Context) bool { return sleepRandom(ctx, c.rng, 5, 45) }

// writeSigned pushes a batch that the authority signs, and retries it on any node if the outcome is
// unknown. One call in ten repeats an acknowledged batch instead. Several callers compete for the
// authority's batch numbers.
func (c *caller) writeSigned(ctx context.Context) {
	if ackedBatch, ok := c.ackedBatches.pickRandom(c.rng); ok && c.rng.IntN(10) == 0 {
		c.pushBatch(ctx, ackedBatch)
		return
	}

	b := signedBatch{handle: newHandle(), number: max(c.nextBatchNumber, 1)}
	b.raw = c.cluster.signingAuthority.SignBatch(b.number, newRevocation(b.handle))
	c.writtenHandles.add(b.handle)
	for range maxSendAttempts {
		switch w := c.pushBatch(ctx, b); {
		case w.outcome == outcomeDone:
			c.nextBatchNumber = b.number + 1
			c.ackedBatches.add(b)
			return
		case w.outcome == outcomeWrongNumber:
			c.nextBatchNumber = w.expectedNumber
			return
		case !c.backoff(ctx):
			return
		}
	}
}

func (c *caller) pushBatch(ctx context.Context, b signedBatch) write {
	a := c.cluster.signingAuthority
	return c.sendWrite(
		ctx,
		write{authority: a.Code, handle: b.handle, batchNumber: b.number},
		func(ctx context.Context, nodeClient *client.Client) (api.Receipt, error) {
			return nodeClient.PushBatch(ctx, a.Token, b.raw)
		},
	)
}

// writeOperated sends one to three events for the cluster to sign. It never retries, because a
// retry would create another batch.
func (c *caller) writeOperated(ctx context.Context) {
	authority := c.cluster.operatedAuthority
	w := write{authority: authority.Code, handle: newHandle()}
	for range c.rng.IntN(3) {
		w.additionalHandles = append(w.additionalHandles, newHandle())
	}

	request := api.Events{Authority: authority.Code}
	for _, h := range w.handles() {
		c.writtenHandles.add(h)
		request.Events = append(request.Events, api.Event{Handle: hex.EncodeToString(h[:]), Status: "revoked"})
	}

	w = c.sendWrite(ctx, w, func(ctx context.Context, nodeClient *client.Client) (api.Receipt, error) {
		return nodeClient.PushEvents(ctx, authority.Token, request)
	})
	if w.outcome != outcomeDone {
		c.backoff(ctx)
	}
}

// sendWrite sends a write to a random node and records it.
func (c *caller) sendWrite(
	ctx context.Context,
	w write,
	post func(context.Context, *client.Client) (api.Receipt, error),
) write {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	n := c.randomNode()
	w.client = c.id
	w.node = n.index
	w.boot = n.bootID()
	w.calledAt = c.history.now()
	r, err := post(ctx, n.Client)
	w.returnedAt = c.history.now()
	if err != nil {
		w.outcome, w.expectedNumber = outcomeOf(err)
		w.errText = err.Error()
		c.history.recordIfUnexpected(err)
	} else {
		w.outcome = outcomeDone
		w.receipt = receipt{
			number:     r.Number,
			position:   r.Position,
			recordedAt: r.Recorded,
			raftIndex:  r.Index,
			digest:     r.Digest,
		}
		if w.boot == n.bootID() {
			n.maxShownSize.raise(r.Position + 1)
		}

		c.maxReceiptIndex.raise(r.Index)
	}

	c.history.addWrite(w)
	return w
}

// outcomeOf returns what docs/formats/http.md lets a client conclude from an error. expectedNumber
// is set with outcomeWrongNumber.
func outcomeOf(err error) (o outcome, expectedNumber uint64) {
	if p, ok := errors.AsType[*client.ProblemError](err); ok {
		switch p.Code {
		case "no-leader", "busy", "not-ready", "too-many-requests", "from-future":
			// from-future: the node's clock was set back
			return outcomeNoEffect, 0
		case "wrong-number":
			return outcomeWrongNumber, p.Expected
		}
	} else if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return outcomeNoEffect, 0
	}

	return outcomeUnknown, 0
}

// read looks up a recent handle at a random node. The read is linearizable, or at the index of the
// newest receipt, or local after a request for the node's applied index.
func (c *caller) read(ctx context.Context) {
	h, ok := c.writtenHandles.pickRandom(c.rng)
	if !ok {
		c.backoff(ctx)
		return
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	n := c.randomNode()
	r := c.history.beginRead(n, h)
	freshness := client.Local()
	var provinceState api.ProvinceState
	var err error
	switch c.rng.IntN(4) {
	case 0, 1:
		r.isLinearizable = true
		freshness = client.Linearizable()
	case 2:
		if r.appliedIndex = c.maxReceiptIndex.Load(); r.appliedIndex > 0 {
			freshness = client.AtIndex(r.appliedIndex)
		}
	default:
		provinceState, r.appliedIndex, err = n.ProvinceState(ctx, localProvince)
	}

	if err == nil {
		err = c.history.finishRead(ctx, n, &r, freshness)
	}

	if err != nil {
		c.history.failedReadCount.Add(1)
		c.history.recordIfUnexpected(err)
		c.backoff(ctx)
		return
	}

	n.maxShownSize.raise(max(r.logSize, provinceState.Log.Size))
}
