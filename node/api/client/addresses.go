package client

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
)

// MirrorPrefix marks an address as a mirror's, as in mirror:https://host:8101. Such an address gets
// no token, whatever it says about itself.
const MirrorPrefix = "mirror:"

// maxLearnt bounds the addresses that a client takes from a list, and so its probes.
const maxLearnt = 64

// Addresses returns the address list of the first node, or of the only address. It is not filtered
// by Config.Discover.
func (c *Client) Addresses(ctx context.Context) (api.AddressList, error) {
	return call[api.AddressList](ctx, c, request{path: "/v1/addresses", limit: api.MaxAddressListBytes, to: firstNode})
}

// parseAddresses reads the argument of New.
func parseAddresses(text string) (all []*address, _ error) {
	for part := range strings.SplitSeq(text, ",") {
		base, mirror := strings.CutPrefix(strings.TrimSpace(part), MirrorPrefix)
		u, err := url.Parse(base)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return nil, fmt.Errorf("reading a node's address: %.80q, want https://host:port or http://host:port", part)
		}

		a := &address{base: strings.TrimRight(base, "/"), scheme: u.Scheme, given: true, untrusted: mirror}
		if len(all) > 0 && a.scheme != all[0].scheme {
			return nil, fmt.Errorf("reading a node's address: %.80q, want https in all addresses or in none", part)
		}

		if same := find(all, a.base); same != nil {
			same.untrusted = same.untrusted || mirror
		} else {
			all = append(all, a)
		}
	}

	return all, nil
}

func find(all []*address, base string) *address {
	if i := slices.IndexFunc(all, func(a *address) bool { return a.base == base }); i >= 0 {
		return all[i]
	}

	return nil
}

var (
	regionCode = regexp.MustCompile(`^[0-9]{6}$`)
	domainName = regexp.MustCompile(`^([a-z0-9-]+\.)*[a-z][a-z0-9-]*$`)
)

// A fence holds the hosts that an address list may name.
type fence struct {
	domains []string
	ranges  []netip.Prefix
}

// parseFence reads Config.Discover.
func parseFence(texts []string) (f fence, _ error) {
	for _, text := range texts {
		if ip, err := netip.ParseAddr(text); err == nil {
			f.ranges = append(f.ranges, netip.PrefixFrom(ip, ip.BitLen()))
		} else if p, err := netip.ParsePrefix(text); err == nil {
			f.ranges = append(f.ranges, p)
		} else if name := strings.ToLower(text); domainName.MatchString(name) {
			f.domains = append(f.domains, name)
		} else {
			return f, fmt.Errorf("reading where to discover addresses: %.80q, want a domain, an IP address or a range",
				text)
		}
	}

	return f, nil
}

func (f fence) empty() bool { return len(f.domains)+len(f.ranges) == 0 }

// admits reports whether base is a plain address with this scheme and a host inside f.
func (f fence) admits(scheme, base string) bool {
	parts := api.PlainURLPattern.FindStringSubmatch(base)
	if parts == nil || parts[1] != scheme {
		return false
	}

	host := parts[2]
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return slices.ContainsFunc(f.ranges, func(p netip.Prefix) bool { return p.Contains(ip) })
	}

	return slices.ContainsFunc(f.domains, func(d string) bool { return host == d || strings.HasSuffix(host, "."+d) })
}

// learn replaces the learnt addresses by those of a list. A list gives no address more trust than
// its source has, and only the caller's own addresses are sources. The caller holds b.mu.
func (b *book) learn(source *address, list api.AddressList, now time.Time) {
	fromNode := source.isNode()
	expires := time.Unix(int64(list.Expires), 0)
	if !source.given || !expires.After(now) || (!fromNode && b.fromNode && b.expires.After(now)) {
		return
	}

	b.fromNode = fromNode
	b.expires = now.Add(min(expires.Sub(now), api.AddressListLifetime))
	named := list.Addresses

	// equal addresses share the clients
	rand.Shuffle(len(named), func(i, j int) { named[i], named[j] = named[j], named[i] })

	// the limit drops far mirrors first
	slices.SortStableFunc(named, func(x, y api.Address) int {
		return cmp.Or(
			falseFirst(x.Mirror, y.Mirror),
			cmp.Compare(distance(b.region, x.Region), distance(b.region, y.Region)),
		)
	})

	all := slices.Clone(b.given)
	for _, n := range named {
		if len(all) == len(b.given)+maxLearnt || !b.fence.admits(source.scheme, n.URL) || find(all, n.URL) != nil {
			continue
		}

		a := cmp.Or(find(b.all, n.URL), &address{base: n.URL})
		a.untrusted = n.Mirror || !fromNode
		a.region = n.Region
		all = append(all, a)
	}

	// Known addresses keep their order, so that the client stays with the one that it uses.
	kept := slices.DeleteFunc(slices.Clone(b.all), func(a *address) bool { return !slices.Contains(all, a) })
	b.all = append(kept, slices.DeleteFunc(all, func(a *address) bool { return slices.Contains(kept, a) })...)
}

// distance orders regions as seen from own: the same one, the same city, an unknown one, any other.
func distance(own, other string) int {
	switch {
	case own == "" || own == other:
		return 0
	case other == "":
		return 2
	case strings.HasPrefix(other, own[:4]):
		return 1
	}

	return 3
}

func falseFirst(x, y bool) int {
	switch {
	case x == y:
		return 0
	case y:
		return -1
	}

	return 1
}
