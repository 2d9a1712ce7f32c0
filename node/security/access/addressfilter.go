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
	rules atomic.Pointer[filterRules]

	mu                sync.Mutex
	limitersByNetwork map[netip.Prefix]*clientLimiter
}

// filterRules is immutable. An update replaces the whole value.
type filterRules struct {
	allowedRanges []netip.Prefix
	perSecond     rate.Limit // zero means no limit
	burst         int
}

type clientLimiter struct {
	limiter    *rate.Limiter
	lastSeenAt time.Time
}

// NewAddressFilter returns a filter that admits the address ranges in allow. A perSecond of 0 means
// no rate limit.
func NewAddressFilter(allow []string, perSecond float64, burst int) (*AddressFilter, error) {
	filter := &AddressFilter{limitersByNetwork: map[netip.Prefix]*clientLimiter{}}
	return filter, filter.SetRules(allow, perSecond, burst)
}

// SetRules replaces the settings that were passed to NewAddressFilter. If it returns an error, the
// filter is unchanged.
func (f *AddressFilter) SetRules(allow []string, perSecond float64, burst int) error {
	next := &filterRules{perSecond: rate.Limit(perSecond), burst: burst}
	for _, a := range allow {
		p, err := netip.ParsePrefix(a)
		if err != nil {
			return fmt.Errorf("reading the address range %q: %w", a, err)
		}

		next.allowedRanges = append(next.allowedRanges, p)
	}

	f.rules.Store(next)
	return nil
}

// Admit returns 0 to accept a request, or the status with which to reject it: 403 or 429.
func (f *AddressFilter) Admit(r *http.Request) int {
	rules := f.rules.Load()
	addr, ok := clientAddr(r)
	if !ok || !slices.ContainsFunc(rules.allowedRanges, func(p netip.Prefix) bool { return p.Contains(addr) }) {
		return http.StatusForbidden
	}

	for _, relayedClient := range r.Header[RelayHeader] {
		if !f.Allows(relayedClient) {
			return http.StatusForbidden
		}
	}

	if rules.perSecond > 0 && !f.limiterFor(rules, addr, time.Now()).Allow() {
		return http.StatusTooManyRequests
	}

	return 0
}

// Allows reports whether an IP address, with an optional port, is in the allowed ranges.
func (f *AddressFilter) Allows(address string) bool {
	addr := parseAddress(address)
	return slices.ContainsFunc(f.rules.Load().allowedRanges, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// WaitN blocks until the rate limit allows the admitted client of r another n requests, or returns
// the cause of ctx. It leaves half of the burst to single requests from the same address, so that a
// long batch does not get them rejected.
func (f *AddressFilter) WaitN(ctx context.Context, r *http.Request, n int) error {
	rules := f.rules.Load()
	if rules.perSecond <= 0 {
		return nil
	}

	addr, ok := clientAddr(r)
	if !ok {
		return nil // Admit has rejected such a request
	}

	reservedTokens := rules.burst / 2
	for n > 0 {
		now := time.Now()
		limiter := f.limiterFor(rules, addr, now)
		tokenCount := min(n, rules.burst-reservedTokens)
		deficit := float64(reservedTokens+tokenCount) - limiter.TokensAt(now)
		if deficit <= 0 && limiter.AllowN(now, tokenCount) {
			n -= tokenCount
			continue
		}

		pause := max(time.Duration(deficit/float64(rules.perSecond)*float64(time.Second)), time.Millisecond)
		if delay.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}

	return nil
}

func clientAddr(r *http.Request) (netip.Addr, bool) {
	addr, err := netip.ParseAddrPort(r.RemoteAddr)
	return addr.Addr().Unmap().WithZone(""), err == nil
}

func (f *AddressFilter) limiterFor(rules *filterRules, addr netip.Addr, now time.Time) *rate.Limiter {
	f.mu.Lock()
	defer f.mu.Unlock()

	network := ipgroup.PrefixOf(addr)
	c := f.limitersByNetwork[network]
	if c == nil || c.limiter.Limit() != rules.perSecond || c.limiter.Burst() != rules.burst {
		if len(f.limitersByNetwork) >= maxClients {
			f.evictClients(now)
		}

		c = &clientLimiter{limiter: rate.NewLimiter(rules.perSecond, rules.burst)}
		f.limitersByNetwork[network] = c
	}

	c.lastSeenAt = now
	return c.limiter
}

// evictClients drops the clients not seen for a minute, or all clients if that frees nothing. A
// flood of addresses therefore gains at most a fresh burst. The caller holds mu.
func (f *AddressFilter) evictClients(now time.Time) {
	maps.DeleteFunc(
		f.limitersByNetwork,
		func(_ netip.Prefix, c *clientLimiter) bool { return now.Sub(c.lastSeenAt) > time.Minute },
	)
	if len(f.limitersByNetwork) >= maxClients {
		clear(f.limitersByNetwork)
	}
}
