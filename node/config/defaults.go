package config

import (
	"cmp"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
)

// IsLoopbackCluster reports whether all members of the cluster have loopback addresses. Such a
// cluster is a trial installation.
func (c *Config) IsLoopbackCluster() bool {
	return !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return !transport.IsLoopback(m.Address) })
}

func defaultDataDir(dir string) string {
	if filepath.ToSlash(dir) == InstallDir {
		return InstallDataDir
	}

	return filepath.Join(dir, "data")
}

func (c *Config) fillDefaults() {
	if c.Mirror != nil {
		c.fillMirrorDefaults()
	} else {
		c.Cluster.Bootstrap = !c.LocalMember().Joined
		c.fillListenerDefaults()
	}

	c.fillTuningDefaults()
	setDefault(&c.Log.Level, "info")
	c.fillSharedDefaults()
}

func (c *Config) fillSharedDefaults() {
	setDefault(&c.Records.Keep, Duration(180*24*time.Hour))
	setDefault(&c.Records.KeepQueries, Duration((3*365+1)*24*time.Hour))
	setDefault(&c.CRLs.Interval, Duration(time.Minute))
	if c.API.Allow == nil {
		c.API.Allow = DefaultAllowedRanges(c.Cluster.Members)
	}

	for i, s := range c.Stores {
		if s.UseTLCP && s.TLCP == nil {
			c.Stores[i].TLCP = new(c.storeTLCPOptions)
		}
	}
}

// fillListenerDefaults derives the federation and API listen addresses from the cluster's address.
func (c *Config) fillListenerDefaults() {
	host, _, _ := net.SplitHostPort(cmp.Or(c.Cluster.Listen, c.LocalMember().Address))
	_, port, _ := net.SplitHostPort(c.LocalMember().Address)
	clusterPort, err := strconv.Atoi(port)
	if err != nil || clusterPort > 65535-(APIPort-ClusterPort) {
		clusterPort = ClusterPort
	}

	setDefault(&c.Federation.Listen, net.JoinHostPort(host, strconv.Itoa(clusterPort+FederationPort-ClusterPort)))
	setDefault(&c.API.Listen, net.JoinHostPort(host, strconv.Itoa(clusterPort+APIPort-ClusterPort)))
}

// DefaultAllowedRanges returns the default of api.allow: loopback, and each member's host if it is
// an IP address. A local request to a node's address has that address as its source.
func DefaultAllowedRanges(members []Member) []string {
	ranges := []string{"127.0.0.0/8", "::1/128"}
	for _, m := range members {
		addrPort, err := netip.ParseAddrPort(m.Address)
		hostRange := netip.PrefixFrom(addrPort.Addr(), addrPort.Addr().BitLen()).String()
		if err == nil && !addrPort.Addr().IsLoopback() && !slices.Contains(ranges, hostRange) {
			ranges = append(ranges, hostRange)
		}
	}

	return ranges
}

func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
