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

// timers are the intervals that depend on the network between the nodes. They are not settings.
type timers struct{ heartbeat, exchange, stabilization, report time.Duration }

var (
	networkTimers = timers{heartbeat: time.Second, exchange: 10 * time.Second, stabilization: 10 * time.Second, report: 10 * time.Second}
	// loopbackTimers apply if OnLoopback: such a cluster is a trial, and has no network that could delay its messages.
	loopbackTimers = timers{heartbeat: 300 * time.Millisecond, exchange: time.Second, stabilization: time.Second, report: time.Second}
)

// OnLoopback reports whether all members of the cluster, or all nodes of a mirror's home, have loopback addresses.
func (c *Config) OnLoopback() bool {
	if m := c.Mirror; m != nil {
		return len(m.Home) > 0 && !slices.ContainsFunc(m.Home, func(address string) bool { return !onThisMachine(address) })
	}
	return !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return !transport.Loopback(m.Address) })
}

func defaultDataDir(dir string) string {
	if filepath.ToSlash(dir) == InstallDir {
		return InstallDataDir
	}
	return filepath.Join(dir, "data")
}

func (c *Config) fill() {
	t := networkTimers
	if c.OnLoopback() {
		t = loopbackTimers
	}
	if c.Mirror != nil {
		setDefault(&c.Mirror.ReportEvery, Duration(t.report))
		c.fillMirror()
	} else {
		c.Cluster.Bootstrap = !c.Self().Joined
		c.fillListeners()
	}
	setDefault(&c.Cluster.Heartbeat, Duration(t.heartbeat))
	setDefault(&c.Cluster.Autopilot.LastContact, Duration(10*time.Second))
	setDefault(&c.Cluster.Autopilot.Stabilization, Duration(t.stabilization))
	setDefault(&c.Cluster.Autopilot.MaxTrailing, 1000)
	setDefault(&c.Disk.Limit, Duration(5*time.Second))
	setDefault(&c.Disk.AuditShare, 0.03)
	setDefault(&c.Disk.ReserveMiB, new(64))
	setDefault(&c.Verify.TablesMiB, new(64))
	setDefault(&c.Federation.Exchange, Duration(t.exchange))
	setDefault(&c.Log.Level, "info")
	c.fillShared()
}

func (c *Config) fillShared() {
	setDefault(&c.Records.Keep, Duration(180*24*time.Hour))
	setDefault(&c.Records.KeepQuestions, Duration((3*365+1)*24*time.Hour))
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

// DefaultAllow returns the default of api.allow: loopback, and each member's host if it is an IP address. A local request to a node's
// address has that address as its source.
func DefaultAllow(members []Member) []string {
	all := []string{"127.0.0.0/8", "::1/128"}
	for _, m := range members {
		at, err := netip.ParseAddrPort(m.Address)
		if own := netip.PrefixFrom(at.Addr(), at.Addr().BitLen()).String(); err == nil && !at.Addr().IsLoopback() && !slices.Contains(all, own) {
			all = append(all, own)
		}
	}
	return all
}

// Tune copies the values that are not settings from other, where they are set. It is for tests and measurements in one process.
func (c *Config) Tune(other *Config) {
	c.Cluster.Heartbeat = cmp.Or(other.Cluster.Heartbeat, c.Cluster.Heartbeat)
	a, b := &c.Cluster.Autopilot, other.Cluster.Autopilot
	a.LastContact, a.Stabilization = cmp.Or(b.LastContact, a.LastContact), cmp.Or(b.Stabilization, a.Stabilization)
	a.MaxTrailing = cmp.Or(b.MaxTrailing, a.MaxTrailing)
	c.Disk.Limit, c.Disk.AuditShare = cmp.Or(other.Disk.Limit, c.Disk.Limit), cmp.Or(other.Disk.AuditShare, c.Disk.AuditShare)
	c.Verify.TablesMiB = cmp.Or(other.Verify.TablesMiB, c.Verify.TablesMiB)
	c.Federation.Exchange = cmp.Or(other.Federation.Exchange, c.Federation.Exchange)
	c.Audit.AnonymousMiB, c.Audit.MinFreeMiB = other.Audit.AnonymousMiB, other.Audit.MinFreeMiB
	if c.Mirror != nil && other.Mirror != nil {
		c.Mirror.ReportEvery = cmp.Or(other.Mirror.ReportEvery, c.Mirror.ReportEvery)
	}
}

func setDefault[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
