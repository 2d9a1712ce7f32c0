package limit

import (
	"net/netip"

	"github.com/hutong-project/hutong/federation/ipgroup"
)

// AddressGroup returns the network that counts as one address for hostPort, or the zero value if
// hostPort is invalid.
func AddressGroup(hostPort string) netip.Prefix {
	a, _ := netip.ParseAddrPort(hostPort)
	return ipgroup.PrefixOf(a.Addr())
}

// FindAboveFairShare returns the address with the highest count, and whether that count exceeds the
// newcomer's by at least two.
func FindAboveFairShare(newcomer netip.Prefix, counts map[netip.Prefix]int) (largest netip.Prefix, ok bool) {
	largest = newcomer
	for a, n := range counts {
		if n > counts[largest] {
			largest = a
		}
	}

	return largest, counts[largest] > counts[newcomer]+1
}
