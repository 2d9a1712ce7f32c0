package province

import (
	"net"
	"net/netip"
	"slices"

	"github.com/hutong-project/hutong/node/config"
)

// allowed returns the address ranges that may ask the nodes over HTTP: loopback and the nodes' own machines, as far as they are
// named by address. A request to a node's address comes from that address when it is made on the same machine.
func (s *State) allowed() []string {
	ranges := []string{"127.0.0.0/8", "::1/128"}
	for _, n := range s.Nodes {
		if own := machine(n.Host); own != "" && !n.Gone && !slices.Contains(ranges, own) {
			ranges = append(ranges, own)
		}
	}
	return ranges
}

// machine returns the range that is a host alone; nothing for a name, and for loopback, which is always allowed.
func machine(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsLoopback() {
		return ""
	}
	return netip.PrefixFrom(ip, ip.BitLen()).String()
}

// allowedNow returns who may ask a node whose configuration is c: as it says, without the machines that its nodes have left, and with
// those that they have now.
func (s *State) allowedNow(c *config.Config) []string {
	now := s.allowed()
	ranges := slices.DeleteFunc(slices.Clone(c.API.Allow), func(own string) bool {
		return !slices.Contains(now, own) && slices.ContainsFunc(c.Cluster.Members, func(m config.Member) bool {
			host, _, err := net.SplitHostPort(m.Address)
			return err == nil && machine(host) == own
		})
	})
	for _, own := range now {
		if !slices.Contains(ranges, own) {
			ranges = append(ranges, own)
		}
	}
	return ranges
}
