package access

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/ipgroup"
)

// maxClients limits the number of rate limiters in memory.
const maxClients = 10_000

// An AddressFilter filters and rate-limits requests by client address. An IPv6 network counts as
// one address. It is safe for concurrent use.
type AddressFilter struct {
	rules atomic.Pointer[rules]

	mu      sync.Mutex
	clients map[netip.Prefix]*client
}

// rules are replaced and never changed.
type rules struct {
	allow     []netip.Prefix
	perSecond rate.Limit // zero: no limit
	burst     int
}

type client struct {
	limiter *rate.Limiter
	seen    time.Time
}

// NewAddressFilter returns a filter that admits the address ranges in allow. perSecond 0 means no
// rate limit.
func NewAddressFilter(allow []string, perSecond float64, burst int) (*AddressFilter, error) {
	g := &AddressFilter{clients: map[netip.Prefix]*client{}}
	return g, g.Set(allow, perSecond, burst)
}

// Set replaces the arguments of NewAddressFilter. After an error the filter is unchanged.
func (g *AddressFilter) Set(allow []string, perSecond float64, burst int) error {
	next := &rules{perSecond: rate.Limit(perSecond), burst: burst}
	for _, a := range allow {
		p, err := netip.ParsePrefix(a)
		if err != nil {
			return fmt.Errorf("reading the address range %q: %w", a, err)
		}

		next.allow = append(next.allow, p)
	}

	g.rules.Store(next)
	return nil
}

// Admit returns 0 to accept a request, or the status with which to reject it: 403 or 429.
func (g *AddressFilter) Admit(r *http.Request) int {
	rules := g.rules.Load()
	addr, ok := clientOf(r)
	if !ok || !slices.ContainsFunc(rules.allow, func(p netip.Prefix) bool { return p.Contains(addr) }) {
		return http.StatusForbidden
	}

	for _, client := range r.Header[RelayHeader] {
		if !g.Allows(client) {
			return http.StatusForbidden
		}
	}

	if rules.perSecond > 0 && !g.limiter(rules, addr, time.Now()).Allow() {
		return http.StatusTooManyRequests
	}

	return 0
}

// Allows reports whether an IP address, with an optional port, is in the allowed ranges.
func (g *AddressFilter) Allows(address string) bool {
	addr := parseAddress(address)
	return slices.ContainsFunc(g.rules.Load().allow, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// Wait blocks until the rate limit allows the admitted client of r another n requests, or returns
// the cause of ctx. It leaves half of the burst to single requests from the same address, so that a
// long batch does not get them rejected.
func (g *AddressFilter) Wait(ctx context.Context, r *http.Request, n int) error {
	rules := g.rules.Load()
	if rules.perSecond <= 0 {
		return nil
	}

	addr, ok := clientOf(r)
	if !ok {
		return nil // Admit has rejected such a request
	}

	kept := rules.burst / 2
	for n > 0 {
		now := time.Now()
		limiter := g.limiter(rules, addr, now)
		step := min(n, rules.burst-kept)
		lacking := float64(kept+step) - limiter.TokensAt(now)
		if lacking <= 0 && limiter.AllowN(now, step) {
			n -= step
			continue
		}

		pause := max(time.Duration(lacking/float64(rules.perSecond)*float64(time.Second)), time.Millisecond)
		if delay.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}

	return nil
}

func clientOf(r *http.Request) (netip.Addr, bool) {
	addr, err := netip.ParseAddrPort(r.RemoteAddr)
	return addr.Addr().Unmap().WithZone(""), err == nil
}

func (g *AddressFilter) limiter(rules *rules, addr netip.Addr, now time.Time) *rate.Limiter {
	g.mu.Lock()
	defer g.mu.Unlock()

	from := ipgroup.PrefixOf(addr)
	c := g.clients[from]
	if c == nil || c.limiter.Limit() != rules.perSecond || c.limiter.Burst() != rules.burst {
		if len(g.clients) >= maxClients {
			g.forget(now)
		}

		c = &client{limiter: rate.NewLimiter(rules.perSecond, rules.burst)}
		g.clients[from] = c
	}

	c.seen = now
	return c.limiter
}

// forget drops the clients not seen for a minute, or all clients if that frees nothing. A flood of
// addresses therefore gains at most a fresh burst. The caller holds mu.
func (g *AddressFilter) forget(now time.Time) {
	maps.DeleteFunc(g.clients, func(_ netip.Prefix, c *client) bool { return now.Sub(c.seen) > time.Minute })
	if len(g.clients) >= maxClients {
		clear(g.clients)
	}
}
