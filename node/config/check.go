package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
)

func (c *Config) checkNode(p *problems) {
	if _, err := trust.ParseProvince(c.Province); err != nil {
		p.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}

	c.checkCommon(p)
	c.checkCluster(p)
	c.checkGateways(p)
	if why := checkListen(c.Federation.Listen); why != "" {
		p.add("federation.listen", "%.60q, want host:port, such as 10.0.0.1:7201: %s", c.Federation.Listen, why)
	}
}

// checkCommon checks the settings that nodes and mirrors have.
func (c *Config) checkCommon(p *problems) {
	if _, err := trust.ParseDigest(c.NationalPin); err != nil {
		p.add(
			"nationalPin",
			"%v; `hutong national sign` prints it. This is the last setting: if it is missing, the file may be truncated",
			err,
		)
	}

	if _, err := trust.ParseDigest(c.Cluster.ID); c.Cluster.ID != "" && err != nil {
		p.add("cluster.id", "%v", err)
	}

	if m := c.Disk.CacheMiB; m != 0 && (m < 8 || m > 1<<16) {
		p.add("disk.cacheMiB", "%d, want 8 to 65536, or 0: a share of the memory", m)
	}

	a := c.AuditSettings()
	if inside, err := filepath.Rel(a.Dir, a.Checkpoint); err == nil && filepath.IsLocal(inside) {
		p.add("audit.checkpoint", "want a file outside audit.dir")
	}

	if c.Records.MaxMiB != 0 {
		within(p, "records.maxMiB", c.Records.MaxMiB, 64, 1<<20, "64 to 1048576; records.off: true keeps none")
	}

	if why := checkListen(c.API.Listen); why != "" {
		p.add("api.listen", "%.60q, want host:port: %s", c.API.Listen, why)
	}

	c.API.checkPublic(p)
	c.API.checkListeners(p)
	within(p, "api.drain", time.Duration(c.API.Drain), 0, 30*time.Second, "0s to 30s")
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		p.add("log.level", "%.20q, want debug, info, warn or error", c.Log.Level)
	}

	c.checkShared(p)
}

// checkShared checks the settings of Shared.
func (c *Config) checkShared(p *problems) {
	p.ranges("federation.allow", c.Federation.Allow)
	c.checkAPI(p)
	c.Services.check(p)
	c.checkStores(p)
	c.Objections.check(p)
	c.checkAuditReaders(p)
	p.ranges("crls.allow", c.CRLs.Allow)
	within(p, "crls.interval", time.Duration(c.CRLs.Interval), time.Second, 24*time.Hour, "1s to 24h")
	within(
		p,
		"records.keep",
		time.Duration(c.Records.Keep),
		24*time.Hour,
		10*366*24*time.Hour,
		"24h to 87840h (ten years)",
	)
	within(
		p,
		"records.keepQueries",
		time.Duration(c.Records.KeepQueries),
		24*time.Hour,
		10*366*24*time.Hour,
		"24h to 87840h (ten years)",
	)
	u, err := url.Parse(c.Records.Postgres)
	if c.Records.Postgres != "" && (err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql")) {
		p.add("records.postgres", "want an address such as postgres://hutong@db.example/records?sslmode=verify-full")
	} else if c.Records.Postgres != "" && c.Mirror != nil {
		p.add("records.postgres", "a mirror sends its records to a node, and has no database")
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

	if _, err := netip.ParseAddrPort(c.Cluster.Listen); c.Cluster.Listen != "" && err != nil {
		p.add(
			"cluster.listen",
			"%.60q, want an address of this machine and a port, such as 10.0.0.1:7101 or 0.0.0.0:7101",
			c.Cluster.Listen,
		)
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

func (c *Config) checkAPI(p *problems) {
	p.ranges("api.allow", c.API.Allow)
	if c.API.Followers != nil {
		p.ranges("api.followers", *c.API.Followers)
	}

	c.API.checkSignIn(p)
	c.API.Sharing.check(p)
	if r := c.API.Rate; r.PerSecond < 0 || r.Burst < 0 || (r.PerSecond > 0 && r.Burst == 0) {
		p.add("api.rate", "perSecond %v with burst %d, want both positive, or perSecond 0 for no limit",
			r.PerSecond, r.Burst)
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
