package bench

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	bulkSenders = 8                        // authorities that push bulk batches concurrently
	smallBatch  = 1000                     // events
	bulkPiece   = 64 * statuslog.MaxEvents // events signed ahead of sending; bounds the benchmark's own memory
)

// A writer revokes credentials with consecutive handles and records the acknowledged writes. The
// zero value is ready for use.
type writer struct {
	handles atomic.Uint64 // handles used so far
	events  atomic.Int64  // acknowledged

	mu     sync.Mutex
	pushes []*push // acknowledged
}

// A push is one write request. The cluster signs the push of an operated authority and may merge it
// with others into one batch.
type push struct {
	by     *trusttest.Authority
	first  uint64 // handle number of the first event
	events int

	number uint64 // number, signed and digest are unset if the authority is operated
	signed []byte // released once acknowledged
	digest trust.Digest

	position uint64 // from the receipt
}

func handleAt(i uint64) (h trusttest.Handle) {
	binary.BigEndian.PutUint64(h[8:], i+1)
	return h
}

func revocation(i uint64) statuslog.Event {
	return trusttest.Event(handleAt(i), statuslog.StatusRevoked)
}

func revocations(first uint64, n int) []statuslog.Event {
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = revocation(first + uint64(i))
	}

	return events
}

// reserve returns the number of the first of n unused handles.
func (w *writer) reserve(n int) uint64 { return w.handles.Add(uint64(n)) - uint64(n) }

// plan splits total events into pushes of at most size events, assigns them to the senders in turn,
// and signs them on all cores. Pushes of operated authorities must have size 1.
func (w *writer) plan(senders []*trusttest.Authority, total, size int) (all []*push) {
	var signing errgroup.Group
	signing.SetLimit(cores())
	for left := total; left > 0; left -= size {
		n := min(size, left)
		p := &push{by: senders[len(all)%len(senders)], first: w.reserve(n), events: n}
		all = append(all, p)
		if p.by.Operated {
			continue
		}

		p.by.Number++
		p.number = p.by.Number
		signing.Go(func() error {
			p.signed = p.by.SignBatch(p.number, revocations(p.first, n)...)
			p.digest = sm3.Sum(p.signed)
			return nil
		})
	}

	_ = signing.Wait() // never fails
	return all
}

// send sends a push, checks the receipt and records the write.
func (w *writer) send(ctx context.Context, c *client.Client, p *push) (err error) {
	var r api.Receipt
	if p.by.Operated {
		h := handleAt(p.first)
		events := []api.Event{{Handle: hex.EncodeToString(h[:]), Status: statuslog.StatusRevoked.String()}}
		r, err = c.PushEvents(ctx, p.by.Token, api.Events{Authority: p.by.Code, Events: events})
	} else {
		r, err = pushBatch(ctx, c, p.by, p.signed)
	}

	if err != nil {
		return fmt.Errorf("pushing events of %s: %w", p.by.Code, err)
	}

	p.position = r.Position
	p.signed = nil
	w.record(p)
	return p.check(r)
}

func (w *writer) record(p *push) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.pushes = append(w.pushes, p)
	w.events.Add(int64(p.events))
}

// check compares a receipt with the push.
func (p *push) check(r api.Receipt) error {
	complete := r.Province == p.by.Province &&
		r.Authority == p.by.Code &&
		r.Number > 0 &&
		r.Index > 0 &&
		!r.Digest.IsZero()
	if !complete || (!p.by.Operated && (r.Number != p.number || r.Digest != p.digest)) {
		return fmt.Errorf("%w: the receipt of batch %d of %s is %+v", errWrongResult, p.number, p.by.Code, r)
	}

	return nil
}

// pushBatch sends a signed batch and retries while the node is unavailable. A repeated batch never
// counts twice.
func pushBatch(ctx context.Context, c *client.Client, a *trusttest.Authority, signed []byte) (api.Receipt, error) {
	for {
		if r, err := c.PushBatch(ctx, a.Token, signed); !retryable(err) || ctx.Err() != nil {
			return r, err
		}
	}
}

func retryable(err error) bool {
	p, ok := errors.AsType[*client.ProblemError](err)
	return (ok && p.Status == 503) || errors.Is(err, io.EOF) // a node closes a spare connection that stays unused
}

// throughput writes total events to the leader and returns the acknowledged events per second. The
// senders run concurrently, each with one request in flight. Signing is not timed.
func (w *writer) throughput(
	ctx context.Context,
	c *localnet.Cluster,
	senders []*trusttest.Authority,
	total, size int,
) (float64, error) {
	var took time.Duration
	for left := total; left > 0; left -= bulkPiece {
		all := w.plan(senders, min(left, bulkPiece), size)
		leader, err := c.WaitForLeader(ctx)
		if err != nil {
			return 0, err
		}

		group, ctx := errgroup.WithContext(ctx)
		start := time.Now()
		for sender := range senders {
			group.Go(func() (err error) {
				for i := sender; i < len(all) && err == nil; i += len(senders) {
					err = w.send(ctx, leader.Client, all[i])
				}

				return err
			})
		}

		if err := group.Wait(); err != nil {
			return 0, err
		}

		took += time.Since(start)
	}

	return math.Round(float64(total) / took.Seconds()), nil
}

// leaves returns the number of leaves that the log must have.
func (w *writer) leaves() (n uint64) {
	shared := map[uint64]bool{}
	for _, p := range w.pushes {
		if p.by.Operated {
			shared[p.position] = true
		} else {
			n++
		}
	}

	return n + uint64(len(shared))
}
