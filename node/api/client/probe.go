package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
)

// fetchList is a probe: it carries nothing of the caller's. The round trip leaves out the handshakes.
func (c *Client) fetchList(ctx context.Context, a *address) (api.AddressList, time.Duration, error) {
	start := time.Now()
	var setUp atomic.Int64
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { setUp.Store(int64(time.Since(start))) },
	})
	list, err := callAt[api.AddressList](ctx, c, a, request{path: "/v1/addresses", limit: api.MaxAddressListBytes})
	return list, max(time.Since(start)-time.Duration(setUp.Load()), 1), err
}

// probe starts a probe of a, unless one is running. The caller holds b.mu.
func (b *book) probe(a *address, now time.Time) {
	if !a.probing.IsZero() {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), probeLimit*b.probeTimeout)
	a.probing = now
	b.probes[a] = cancel
	go func() {
		list, trip, err := b.fetch(ctx, a)
		closed := errors.Is(ctx.Err(), context.Canceled)
		cancel()
		b.mu.Lock()
		defer b.mu.Unlock()

		if !closed {
			b.record(a, list, trip, err)
		}

		a.probing = time.Time{}
		delete(b.probes, a)
		close(b.changed)
		b.changed = make(chan struct{})
	}()
}

func (b *book) record(a *address, list api.AddressList, trip time.Duration, err error) {
	switch status := statusOf(err); {
	case err == nil:
		a.self = &list.Self
		a.region = cmp.Or(list.Self.Region, a.region)
		if b.locates() {
			a.trip = min(trip, cmp.Or(a.trip+a.trip/2, trip)) // one slow probe does not make an address far
		}

		if list.Self.Fresh {
			b.set(a, fresh, nil)
		} else {
			b.set(a, stale, nil)
		}

		b.learn(a, list, time.Now())
	case status == http.StatusTooManyRequests && a.self != nil && a.health != down:
		b.set(a, a.health, nil)
	case status == http.StatusTooManyRequests || status == http.StatusNotFound:
		// 404: a gateway passes only some routes
		b.set(a, stale, fmt.Errorf("asking whether %s is a node: %w", a.base, err))
	default:
		b.set(a, down, err)
	}
}

func (b *book) set(a *address, h health, err error) {
	a.health = h
	a.err = err
	a.checked = time.Now()
	a.due = time.Time{}
	if h != fresh {
		a.due = a.checked.Add(recheckBad * b.probeTimeout)
	} else if a.given && !b.fence.empty() {
		a.due = a.checked.Add(relist * b.probeTimeout)
	}
}

// demote records that a call has failed, or that its response was not fresh.
func (b *book) demote(a *address, h health, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.set(a, h, err)
}

// doubtAll has the next choice probe all addresses, because what has silenced one may have silenced
// others.
func (b *book) doubtAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range b.all {
		if time.Since(a.checked) > b.probeTimeout {
			a.due = time.Now()
		}
	}
}

// responds reports whether a answers a probe within limit. A recent answer counts.
func (b *book) responds(ctx context.Context, a *address, limit time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	start := time.Now()
	if start.Sub(a.checked) >= limit || a.health == down {
		b.probe(a, start)
	}

	for !a.probing.IsZero() {
		if left := limit - time.Since(start); left <= 0 || b.wait(ctx, left) != nil {
			return false
		}
	}

	return a.health != down
}

func (b *book) isNode(a *address) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return a.isNode()
}

// close ends the probes and waits for them.
func (b *book) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.probes) > 0 {
		for _, cancel := range b.probes {
			cancel()
		}

		_ = b.wait(context.Background(), b.probeTimeout) // this context never ends
	}
}
