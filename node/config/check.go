package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// check reports all problems at once.
func (c *Config) check() error {
	p := new(problems)
	if _, err := trust.ParseProvince(c.Province); err != nil {
		p.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}
	c.checkShared(p)
	c.checkCluster(p)
	c.checkWires(p)
	if c.Federation.Identity == "" {
		p.add("federation.identity", "missing: name the file of this node's peer key")
	}
	within(p, "federation.exchange", time.Duration(c.Federation.Exchange), 100*time.Millisecond, time.Hour, "100ms to 1h")
	if why := checkListen(c.Federation.Listen); why != "" {
		p.add("federation.listen", "%.60q, want host:port, such as 10.0.0.1:7201: %s", c.Federation.Listen, why)
	}
	p.ranges("federation.allow", c.Federation.Allow)
	within(p, "disk.limit", time.Duration(c.Disk.Limit), time.Second, 10*time.Minute, "1s to 10m")
	within(p, "disk.reserveMiB", *c.Disk.ReserveMiB, 0, 1<<20, "0 (none) to 1048576")
	within(p, "disk.auditShare", c.Disk.AuditShare, 0.0001, 1, "a share from 0.0001 to 1")
	c.Services.check(p)
	c.checkStores(p)
	c.API.Sharing.check(p)
	c.Objections.check(p)
	p.ranges("crls.allow", c.CRLs.Allow)
	within(p, "crls.interval", time.Duration(c.CRLs.Interval), time.Second, 24*time.Hour, "1s to 24h")
	if len(c.Keys.Head) == 0 {
		p.add("keys.head", "missing: name the key that signs the province's heads; to verify without that key, run `hutong mirror` (docs/operate/mirror.md)")
	}
	if c.Keys.Secret == "" {
		p.add("keys.secret", "missing: name the cluster secret; `hutong province secret add` creates one")
	}
	return p.err()
}

// checkShared checks the settings that nodes and mirrors have.
func (c *Config) checkShared(p *problems) {
	if _, err := trust.ParseDigest(c.NationalPin); err != nil {
		p.add("nationalPin", "%v; `hutong national sign` prints it. This is the last setting: if it is missing, the file may be truncated", err)
	}
	if c.DataDir == "" {
		p.add("dataDir", "missing: name a directory that only this node uses")
	}
	if m := c.Disk.CacheMiB; m != 0 && (m < 8 || m > 1<<16) {
		p.add("disk.cacheMiB", "%d, want 8 to 65536, or 0: as much as the state needs", m)
	}
	within(p, "verify.tablesMiB", *c.Verify.TablesMiB, 0, 1<<16, "0 (none) to 65536; a key takes a quarter of a MiB")
	c.checkAudit(p)
	within(p, "records.keep", time.Duration(c.Records.Keep), 24*time.Hour, 10*366*24*time.Hour, "24h to 87840h (ten years)")
	within(p, "records.keepQuestions", time.Duration(c.Records.KeepQuestions), 24*time.Hour, 10*366*24*time.Hour, "24h to 87840h (ten years)")
	if c.Records.MaxMiB != 0 {
		within(p, "records.maxMiB", c.Records.MaxMiB, 64, 1<<20, "64 to 1048576; records.off: true keeps none")
	}
	if u, err := url.Parse(c.Records.Postgres); c.Records.Postgres != "" && (err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql") {
		p.add("records.postgres", "want an address such as postgres://hutong@db.example/records?sslmode=verify-full")
	} else if c.Records.Postgres != "" && c.Mirror != nil {
		p.add("records.postgres", "a mirror sends its records to a node, and has no database")
	}
	c.checkAPI(p)
	c.checkHTTPOverTLCP(p)
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		p.add("log.level", "%.20q, want debug, info, warn or error", c.Log.Level)
	}
}

// maxMembers bounds the nodes of a cluster, including non-voters.
const maxMembers = 32

func (c *Config) checkCluster(p *problems) {
	if c.Node == "" {
		p.add("node", "missing: name one of cluster.members[].id")
	} else if !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return m.ID == c.Node }) {
		p.add("node", "%.40q is not among cluster.members[].id", c.Node)
	}
	if n := len(c.Cluster.Members); n < 1 || n > maxMembers {
		p.add("cluster.members", "%d members, want 1 to %d (3 or 5 voters survive a loss)", n, maxMembers)
	}
	within(p, "cluster.heartbeat", time.Duration(c.Cluster.Heartbeat), 50*time.Millisecond, time.Minute, "50ms to 1m")
	within(p, "cluster.autopilot.lastContact", time.Duration(c.Cluster.Autopilot.LastContact), time.Second, time.Hour, "1s to 1h")
	within(p, "cluster.autopilot.stabilization", time.Duration(c.Cluster.Autopilot.Stabilization), time.Second, 24*time.Hour, "1s to 24h")
	if n := c.Cluster.Autopilot.MaxTrailing; n > 10_000 {
		p.add("cluster.autopilot.maxTrailing", "%d, want 1 to 10000: a leader keeps little more of its log", n)
	}
	c.checkTLS(p)
	if _, err := netip.ParseAddrPort(c.Cluster.Listen); c.Cluster.Listen != "" && err != nil {
		p.add("cluster.listen", "%.60q, want an address of this machine and a port, such as 10.0.0.1:7101 or 0.0.0.0:7101", c.Cluster.Listen)
	}
	if c.Cluster.Bootstrap && c.Self().Joined {
		p.add("cluster.bootstrap", "true, but cluster.members marks %s as joined; a joining node must not bootstrap", c.Node)
	}
	seen := map[string]string{}
	for i, m := range c.Cluster.Members {
		at := fmt.Sprintf("cluster.members[%d]", i)
		if m.ID == "" {
			p.add(at+".id", "missing")
		}
		if why := checkDial(m.Address); why != "" {
			p.add(at+".address", "%.60q, want host:port with a fixed port: %s", m.Address, why)
		}
		for _, v := range []string{m.ID, m.Address} {
			if other, twice := seen[v]; twice && v != "" {
				p.add(at, "%.60q also appears in %s", v, other)
			}
			seen[v] = at
		}
	}
}

// checkTLS requires TLS unless all members are on this machine.
func (c *Config) checkTLS(p *problems) {
	if _, err := trust.ParseDigest(c.Cluster.ID); c.Cluster.ID != "" && err != nil {
		p.add("cluster.id", "%v", err)
	}
	if c.Cluster.TLCP != nil {
		return
	}
	if t := c.Cluster.TLS; t != nil {
		for key, file := range map[string]string{"certificate": t.Certificate, "key": t.Key, "ca": t.CA} {
			if file == "" {
				p.add("cluster.tls."+key, "missing: name the file; `hutong province init` makes it")
			}
		}
		return
	}
	for i, m := range c.Cluster.Members {
		if _, _, err := net.SplitHostPort(m.Address); err == nil && !transport.Loopback(m.Address) {
			p.add("cluster.tls", "missing, and cluster.members[%d] at %.60q is on another machine: name certificate, key and ca, which `hutong province init` and `hutong province nodes` make", i, m.Address)
			return
		}
	}
}

func (c *Config) checkAPI(p *problems) {
	if why := checkListen(c.API.Listen); why != "" {
		p.add("api.listen", "%.60q, want host:port: %s", c.API.Listen, why)
	}
	p.ranges("api.allow", c.API.Allow)
	if c.API.Followers != nil {
		p.ranges("api.followers", *c.API.Followers)
	}
	c.API.checkPublic(p)
	within(p, "api.drain", time.Duration(c.API.Drain), 0, 30*time.Second, "0s to 30s")
	c.API.checkSignIn(p)
	if r := c.API.Rate; r.PerSecond < 0 || r.Burst < 0 || (r.PerSecond > 0 && r.Burst == 0) {
		p.add("api.rate", "perSecond %v with burst %d, want both positive, or perSecond 0 for no limit", r.PerSecond, r.Burst)
	}
}

type problems []error

func (p *problems) add(key, format string, args ...any) {
	*p = append(*p, fmt.Errorf("%s: %s", key, fmt.Sprintf(format, args...)))
}

func (p problems) err() error { return errors.Join(p...) }

func (p *problems) ranges(key string, texts []string) {
	for i, text := range texts {
		if _, err := netip.ParsePrefix(text); err != nil {
			p.add(fmt.Sprintf("%s[%d]", key, i), "%.60q, want an address range such as 10.0.0.0/8", text)
		}
	}
}

// within reports a value outside [low, high], including NaN.
func within[T cmp.Ordered](p *problems, key string, value, low, high T, want string) {
	if !(value >= low && value <= high) {
		p.add(key, "%v, want %s", value, want)
	}
}
