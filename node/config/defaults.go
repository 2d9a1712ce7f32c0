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

// OnLoopback reports whether all members of the cluster have loopback addresses. Such a cluster is
// a trial.
func (c *Config) OnLoopback() bool {
	return !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return !transport.IsLoopback(m.Address) })
}

func defaultDataDir(dir string) string {
	if filepath.ToSlash(dir) == InstallDir {
		return InstallDataDir
	}

	return filepath.Join(dir, "data")
}

func (c *Config) fill() {
	if c.Mirror != nil {
		c.fillMirror()
	} else {
		c.Cluster.Bootstrap = !c.Self().Joined
		c.fillListeners()
	}

	c.fillConstants()
	setDefault(&c.Log.Level, "info")
	c.fillShared()
}

func (c *Config) fillShared() {
	setDefault(&c.Records.Keep, Duration(180*24*time.Hour))
	setDefault(&c.Records.KeepQueries, Duration((3*365+1)*24*time.Hour))
	setDefault(&c.CRLs.Interval, Duration(time.Minute))
	if c.API.Allow == nil {
		c.API.Allow = DefaultAllow(c.Cluster.Members)
	}

	for i, s := range c.Stores {
		if s.UseTLCP && s.TLCP == nil {
			c.Stores[i].TLCP = new(c.storeOptions)
		}
	}
}

// fillListeners derives the other listeners from that of the cluster.
func (c *Config) fillListeners() {
	host, _, _ := net.SplitHostPort(cmp.Or(c.Cluster.Listen, c.Self().Address))
	_, port, _ := net.SplitHostPort(c.Self().Address)
	n, err := strconv.Atoi(port)
	if err != nil || n > 65535-(APIPort-ClusterPort) {
		n = ClusterPort
	}

	setDefault(&c.Federation.Listen, net.JoinHostPort(host, strconv.Itoa(n+FederationPort-ClusterPort)))
	setDefault(&c.API.Listen, net.JoinHostPort(host, strconv.Itoa(n+APIPort-ClusterPort)))
}

// DefaultAllow returns the default of api.allow: loopback, and each member's host if it is an IP
// address. A local request to a node's address has that address as its source.
func DefaultAllow(members []Member) []string {
	all := []string{"127.0.0.0/8", "::1/128"}
	for _, m := range members {
		at, err := netip.ParseAddrPort(m.Address)
		own := netip.PrefixFrom(at.Addr(), at.Addr().BitLen()).String()
		if err == nil && !at.Addr().IsLoopback() && !slices.Contains(all, own) {
			all = append(all, own)
		}
	}

	return all
}

func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
