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

// fetchAddressList is the request used as a probe. It carries none of the caller's data. The
// round-trip time that it returns excludes the handshakes.
func (c *Client) fetchAddressList(ctx context.Context, ep *endpoint) (api.AddressList, time.Duration, error) {
	start := time.Now()
	var connectNanos atomic.Int64
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connectNanos.Store(int64(time.Since(start))) },
	})
	list, err := callEndpoint[api.AddressList](
		ctx,
		c,
		ep,
		request{path: "/v1/addresses", maxResponseBytes: api.MaxAddressListBytes},
	)
	return list, max(time.Since(start)-time.Duration(connectNanos.Load()), 1), err
}

// startProbe starts a probe of ep, unless one is already running. The caller holds mu.
func (p *endpointPool) startProbe(ep *endpoint, now time.Time) {
	if !ep.probeStartedAt.IsZero() {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), probeDeadlineFactor*p.probeTimeout)
	ep.probeStartedAt = now
	p.probeCancels[ep] = cancel
	go func() {
		list, rtt, err := p.fetchAddressList(ctx, ep)
		wasCancelled := errors.Is(ctx.Err(), context.Canceled)
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()

		if !wasCancelled {
			p.recordProbe(ep, list, rtt, err)
		}

		ep.probeStartedAt = time.Time{}
		delete(p.probeCancels, ep)
		close(p.probeDoneCh)
		p.probeDoneCh = make(chan struct{})
	}()
}

func (p *endpointPool) recordProbe(ep *endpoint, list api.AddressList, rtt time.Duration, err error) {
	switch status := statusOf(err); {
	case err == nil:
		ep.selfDescription = &list.Self
		ep.region = cmp.Or(list.Self.Region, ep.region)
		if p.prefersNearest() {
			ep.rtt = min(rtt, cmp.Or(ep.rtt+ep.rtt/2, rtt)) // One slow probe must not make an endpoint look distant.
		}

		if list.Self.Fresh {
			p.setHealth(ep, healthFresh, nil)
		} else {
			p.setHealth(ep, healthStale, nil)
		}

		p.applyAddressList(ep, list, time.Now())
	case status == http.StatusTooManyRequests && ep.selfDescription != nil && ep.health != healthDown:
		p.setHealth(ep, ep.health, nil)
	case status == http.StatusTooManyRequests || status == http.StatusNotFound:
		// A 404 comes from a gateway that forwards only some routes.
		p.setHealth(ep, healthStale, fmt.Errorf("asking whether %s is a node: %w", ep.baseURL, err))
	default:
		p.setHealth(ep, healthDown, err)
	}
}

func (p *endpointPool) setHealth(ep *endpoint, h endpointHealth, err error) {
	ep.health = h
	ep.lastErr = err
	ep.healthUpdatedAt = time.Now()
	ep.nextProbeAt = time.Time{}
	if h != healthFresh {
		ep.nextProbeAt = ep.healthUpdatedAt.Add(reprobeFactor * p.probeTimeout)
	} else if ep.isConfigured && !p.allowlist.isEmpty() {
		ep.nextProbeAt = ep.healthUpdatedAt.Add(listRefreshFactor * p.probeTimeout)
	}
}

// demote records that a call has failed, or that its response was not fresh.
func (p *endpointPool) demote(ep *endpoint, h endpointHealth, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setHealth(ep, h, err)
}

// reprobeAll makes the next call of pickEndpoint probe all endpoints, because whatever made one
// endpoint unresponsive may have affected others.
func (p *endpointPool) reprobeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ep := range p.endpoints {
		if time.Since(ep.healthUpdatedAt) > p.probeTimeout {
			ep.nextProbeAt = time.Now()
		}
	}
}

// isResponsive reports whether ep responds to a probe within timeout. A recent response also
// counts.
func (p *endpointPool) isResponsive(ctx context.Context, ep *endpoint, timeout time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	start := time.Now()
	if start.Sub(ep.healthUpdatedAt) >= timeout || ep.health == healthDown {
		p.startProbe(ep, start)
	}

	for !ep.probeStartedAt.IsZero() {
		if remaining := timeout - time.Since(start); remaining <= 0 || p.waitForProbe(ctx, remaining) != nil {
			return false
		}
	}

	return ep.health != healthDown
}

func (p *endpointPool) isNode(ep *endpoint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return ep.isNode()
}

// stopProbes ends the probes and waits for them.
func (p *endpointPool) stopProbes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.probeCancels) > 0 {
		for _, cancel := range p.probeCancels {
			cancel()
		}

		_ = p.waitForProbe(context.Background(), p.probeTimeout) // this context is never done
	}
}
