package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/characters"
)

// check reports every problem at once, so that a file is mended in one go.
func (c *Config) check() error {
	var p problems
	if _, err := trust.ParseProvince(c.Province); err != nil {
		p.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}
	if _, err := trust.ParseDigest(c.NationalPin); err != nil {
		p.add("nationalPin", "%v; `hutong national sign` prints it", err)
	}
	if c.DataDir == "" {
		p.add("dataDir", "missing: name a folder for this node alone")
	}
	c.checkCluster(&p)
	if c.Federation.Identity == "" {
		p.add("federation.identity", "missing: name the file of this node's peer key")
	}
	if s := c.Federation.LogShrunk; !(s >= 0 && s <= 1) {
		p.add("federation.logShrunk", "%v, want a share from 0 to 1", s)
	}
	if d := time.Duration(c.Federation.Exchange); d < 100*time.Millisecond || d > time.Hour {
		p.add("federation.exchange", "%v, want 100ms to 1h", d)
	}
	if why := listened(c.Federation.Listen); why != "" {
		p.add("federation.listen", "%.60q, want host:port, such as 10.0.0.1:7201: %s", c.Federation.Listen, why)
	}
	p.ranges("federation.allow", c.Federation.Allow)
	if d := time.Duration(c.Disk.Limit); d < time.Second || d > 10*time.Minute {
		p.add("disk.limit", "%v, want 1s to 10m", d)
	}
	if r := *c.Disk.ReserveMiB; r < 0 || r > 1<<20 {
		p.add("disk.reserveMiB", "%d, want 0 (none) to 1048576", r)
	}
	if m := c.Disk.CacheMiB; m != 0 && (m < 8 || m > 1<<16) {
		p.add("disk.cacheMiB", "%d, want 8 to 65536, or 0: as much as the state needs", m)
	}
	if s := c.Disk.AuditShare; !(s >= 0.0001 && s <= 1) {
		p.add("disk.auditShare", "%v, want a share from 0.0001 to 1", s)
	}
	if m := *c.Verify.TablesMiB; m < 0 || m > 1<<16 {
		p.add("verify.tablesMiB", "%d, want 0 (none) to 65536; a key takes a quarter of a MiB", m)
	}
	if d := time.Duration(c.Records.Keep); d < 24*time.Hour || d > 10*366*24*time.Hour {
		p.add("records.keep", "%v, want 24h to 87840h (ten years)", d)
	}
	if m := c.Records.MaxMiB; m < 64 || m > 1<<20 {
		p.add("records.maxMiB", "%d, want 64 to 1048576; records.off: true keeps none", m)
	}
	p.ranges("statusLists.allow", c.StatusLists.Allow)
	c.checkAPI(&p)
	if len(c.Keys.Head) == 0 { // they come last: without them the rest looks whole
		p.add("keys.head", "missing: name the key that signs the province's heads; if the file has no keys at all, it was cut off")
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		p.add("log.level", "%.20q, want debug, info, warn or error", c.Log.Level)
	}
	return p.err()
}

// maxMembers bounds the nodes of a cluster, those without a vote included.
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
	if d := time.Duration(c.Cluster.Heartbeat); d < 50*time.Millisecond || d > time.Minute {
		p.add("cluster.heartbeat", "%v, want 50ms to 1m", d)
	}
	if d := time.Duration(c.Cluster.Autopilot.LastContact); d < time.Second || d > time.Hour {
		p.add("cluster.autopilot.lastContact", "%v, want 1s to 1h", d)
	}
	if d := time.Duration(c.Cluster.Autopilot.Stabilization); d < time.Second || d > 24*time.Hour {
		p.add("cluster.autopilot.stabilization", "%v, want 1s to 24h", d)
	}
	if n := c.Cluster.Autopilot.MaxTrailing; n > 10_000 {
		p.add("cluster.autopilot.maxTrailing", "%d, want 1 to 10000: a leader keeps little more of its log", n)
	}
	c.checkTLS(p)
	if _, err := netip.ParseAddrPort(c.Cluster.Listen); c.Cluster.Listen != "" && err != nil {
		p.add("cluster.listen", "%.60q, want an address of this machine and a port, such as 10.0.0.1:7101 or 0.0.0.0:7101", c.Cluster.Listen)
	}
	if c.Cluster.Bootstrap && c.Self().Joined {
		p.add("cluster.bootstrap", "true, but cluster.members says that %s joined; a node that joins founds no cluster", c.Node)
	}
	seen := map[string]string{}
	for i, m := range c.Cluster.Members {
		at := fmt.Sprintf("cluster.members[%d]", i)
		if m.ID == "" {
			p.add(at+".id", "missing")
		}
		if why := announced(m.Address); why != "" {
			p.add(at+".address", "%.60q, want host:port with a fixed port: %s", m.Address, why)
		}
		for _, v := range []string{m.ID, m.Address} {
			if other, twice := seen[v]; twice && v != "" {
				p.add(at, "%.60q stands in %s too", v, other)
			}
			seen[v] = at
		}
	}
}

// checkTLS lets only nodes on one machine do without.
func (c *Config) checkTLS(p *problems) {
	if _, err := trust.ParseDigest(c.Cluster.ID); c.Cluster.ID != "" && err != nil {
		p.add("cluster.id", "%v", err)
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
		if _, _, err := net.SplitHostPort(m.Address); err == nil && !consensus.Loopback(m.Address) {
			p.add("cluster.tls", "missing, and cluster.members[%d] at %.60q is on another machine: name certificate, key and ca, which `hutong province init` and `hutong province nodes` make", i, m.Address)
			return
		}
	}
}

func (c *Config) checkAPI(p *problems) {
	if why := listened(c.API.Listen); why != "" {
		p.add("api.listen", "%.60q, want host:port: %s", c.API.Listen, why)
	}
	p.ranges("api.allow", c.API.Allow)
	if a := c.API.StatusLists; a != "" && (!characters.ValidHTTPS(a) || strings.ContainsAny(a, "?")) {
		p.add("api.statusLists", "%.60q, want an https address such as https://status.example/v1/status-lists", a)
	}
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
