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

func (c *Config) checkNode(errs *problems) {
	if _, err := trust.ParseProvince(c.Province); err != nil {
		errs.add("province", "%.20q, want the cluster's code in quotes, such as \"310000\"", c.Province)
	}

	c.checkCommon(errs)
	c.checkCluster(errs)
	c.checkGateways(errs)
	if problem := listenAddressProblem(c.Federation.Listen); problem != "" {
		errs.add("federation.listen", "%.60q, want host:port, such as 10.0.0.1:7201: %s", c.Federation.Listen, problem)
	}
}

// checkCommon checks the settings that nodes and mirrors have in common.
func (c *Config) checkCommon(errs *problems) {
	if _, err := trust.ParseDigest(c.NationalPin); err != nil {
		errs.add(
			"nationalPin",
			"%v; `hutong national sign` prints it. This is the last setting: if it is missing, the file may be truncated",
			err,
		)
	}

	if _, err := trust.ParseDigest(c.Cluster.ID); c.Cluster.ID != "" && err != nil {
		errs.add("cluster.id", "%v", err)
	}

	if m := c.Disk.CacheMiB; m != 0 && (m < 8 || m > 1<<16) {
		errs.add("disk.cacheMiB", "%d, want 8 to 65536, or 0: a share of the memory", m)
	}

	audit := c.AuditSettings()
	if relPath, err := filepath.Rel(audit.Dir, audit.Checkpoint); err == nil && filepath.IsLocal(relPath) {
		errs.add("audit.checkpoint", "want a file outside audit.dir")
	}

	if c.Records.MaxMiB != 0 {
		checkBounds(errs, "records.maxMiB", c.Records.MaxMiB, 64, 1<<20, "64 to 1048576; records.off: true keeps none")
	}

	if problem := listenAddressProblem(c.API.Listen); problem != "" {
		errs.add("api.listen", "%.60q, want host:port: %s", c.API.Listen, problem)
	}

	c.API.checkAdvertisedSettings(errs)
	c.API.checkListeners(errs)
	checkBounds(errs, "api.drain", time.Duration(c.API.Drain), 0, 30*time.Second, "0s to 30s")
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		errs.add("log.level", "%.20q, want debug, info, warn or error", c.Log.Level)
	}

	c.checkShared(errs)
}

// checkShared checks the settings that all nodes of a province share.
func (c *Config) checkShared(errs *problems) {
	errs.checkAddressRanges("federation.allow", c.Federation.Allow)
	c.checkAPI(errs)
	c.Services.check(errs)
	c.checkStores(errs)
	c.Objections.check(errs)
	c.checkAuditReaders(errs)
	errs.checkAddressRanges("crls.allow", c.CRLs.Allow)
	checkBounds(errs, "crls.interval", time.Duration(c.CRLs.Interval), time.Second, 24*time.Hour, "1s to 24h")
	checkBounds(
		errs,
		"records.keep",
		time.Duration(c.Records.Keep),
		24*time.Hour,
		10*366*24*time.Hour,
		"24h to 87840h (ten years)",
	)
	checkBounds(
		errs,
		"records.keepQueries",
		time.Duration(c.Records.KeepQueries),
		24*time.Hour,
		10*366*24*time.Hour,
		"24h to 87840h (ten years)",
	)
	u, err := url.Parse(c.Records.Postgres)
	if c.Records.Postgres != "" && (err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql")) {
		errs.add("records.postgres", "want an address such as postgres://hutong@db.example/records?sslmode=verify-full")
	} else if c.Records.Postgres != "" && c.Mirror != nil {
		errs.add("records.postgres", "a mirror sends its records to a node, and has no database")
	}
}

// maxMembers limits the number of nodes in a cluster, including non-voters.
const maxMembers = 32

func (c *Config) checkCluster(errs *problems) {
	if c.Node == "" {
		errs.add("node", "missing: name one of cluster.members[].id")
	} else if !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return m.ID == c.Node }) {
		errs.add("node", "%.40q is not among cluster.members[].id", c.Node)
	}

	if n := len(c.Cluster.Members); n < 1 || n > maxMembers {
		errs.add("cluster.members", "%d members, want 1 to %d (3 or 5 voters survive a loss)", n, maxMembers)
	}

	if _, err := netip.ParseAddrPort(c.Cluster.Listen); c.Cluster.Listen != "" && err != nil {
		errs.add(
			"cluster.listen",
			"%.60q, want an address of this machine and a port, such as 10.0.0.1:7101 or 0.0.0.0:7101",
			c.Cluster.Listen,
		)
	}

	keysByValue := map[string]string{}
	for i, m := range c.Cluster.Members {
		key := fmt.Sprintf("cluster.members[%d]", i)
		if m.ID == "" {
			errs.add(key+".id", "missing")
		}

		if problem := dialAddressProblem(m.Address); problem != "" {
			errs.add(key+".address", "%.60q, want host:port with a fixed port: %s", m.Address, problem)
		}

		for _, v := range []string{m.ID, m.Address} {
			if otherKey, isDuplicate := keysByValue[v]; isDuplicate && v != "" {
				errs.add(key, "%.60q also appears in %s", v, otherKey)
			}

			keysByValue[v] = key
		}
	}
}

func (c *Config) checkAPI(errs *problems) {
	errs.checkAddressRanges("api.allow", c.API.Allow)
	if c.API.Followers != nil {
		errs.checkAddressRanges("api.followers", *c.API.Followers)
	}

	c.API.checkSignIn(errs)
	c.API.Sharing.check(errs)
	if r := c.API.Rate; r.PerSecond < 0 || r.Burst < 0 || (r.PerSecond > 0 && r.Burst == 0) {
		errs.add("api.rate", "perSecond %v with burst %d, want both positive, or perSecond 0 for no limit",
			r.PerSecond, r.Burst)
	}
}

type problems []error

func (p *problems) add(key, format string, args ...any) {
	*p = append(*p, fmt.Errorf("%s: %s", key, fmt.Sprintf(format, args...)))
}

func (p problems) err() error { return errors.Join(p...) }

func (p *problems) checkAddressRanges(key string, texts []string) {
	for i, text := range texts {
		if _, err := netip.ParsePrefix(text); err != nil {
			p.add(fmt.Sprintf("%s[%d]", key, i), "%.60q, want an address range such as 10.0.0.0/8", text)
		}
	}
}

// checkBounds records a problem if value is outside [low, high] or is NaN.
func checkBounds[T cmp.Ordered](errs *problems, key string, value, low, high T, boundsText string) {
	if !(value >= low && value <= high) {
		errs.add(key, "%v, want %s", value, boundsText)
	}
}
