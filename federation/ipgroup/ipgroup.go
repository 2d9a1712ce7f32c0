// Package ipgroup maps an IP address to the group of addresses that share a rate or connection
// limit, in the federation and in the HTTP interface. One IPv6 site has a whole prefix, so a limit
// for each single address would not limit it. Access control does not use the package and checks
// the whole address.
package ipgroup

import (
	"net/netip"
)

// ipv6PrefixBits is the IPv6 prefix length of one subscriber. Sites typically get a /56 (RFC 6177),
// and every host has at least a /64.
const ipv6PrefixBits = 56

// PrefixOf returns the prefix that shares a limit with addr: a single IPv4 address, even if mapped,
// or a subscriber's IPv6 network. The zero address yields the zero prefix.
func PrefixOf(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap()
	bits := addr.BitLen()
	if addr.Is6() {
		bits = ipv6PrefixBits
	}

	p, _ := addr.Prefix(bits) // only fails for bits out of range; drops the zone
	return p
}
