package admission

import (
	"net/netip"
	"testing"

	"github.com/hutong-project/hutong/federation/ipgroup"
)

func TestPrefixOf(t *testing.T) {
	for _, c := range []struct{ addr, want string }{
		{"198.51.100.7", "198.51.100.7/32"},
		{"::ffff:198.51.100.7", "198.51.100.7/32"},
		{"2001:db8:0:aa00::1", "2001:db8:0:aa00::/56"},
		{"2001:db8:0:aaff:ffff:ffff:ffff:ffff", "2001:db8:0:aa00::/56"},
		{"2001:db8:0:ab00::1", "2001:db8:0:ab00::/56"},
		{"fe80::1%eth0", "fe80::/56"},
	} {
		if got := ipgroup.PrefixOf(netip.MustParseAddr(c.addr)); got.String() != c.want {
			t.Errorf("PrefixOf(%s) = %s, want %s", c.addr, got, c.want)
		}
	}

	if got := ipgroup.PrefixOf(netip.Addr{}); got != (netip.Prefix{}) {
		t.Errorf("PrefixOf(no address) = %s, want none", got)
	}
}
