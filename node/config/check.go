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

func (c *Config) checkNode(errs *validationErrors) {
	if _, err := trust.ParseProvince(c.Province); err != nil {
		errs.add("province", "invalid value %.20q, must be the cluster's code in quotes, such as \"310000\"",
			c.Province)
	}

	c.checkCommon(errs)
	c.checkCluster(errs)
	c.checkGateways(errs)
	c.CRLs.checkProxy(errs)
	if problem := listenAddressProblem(c.Federation.Listen); problem != "" {
		errs.add("federation.listen", "invalid address %.60q, must be host:port, such as 10.0.0.1:7201: %s",
			c.Federation.Listen, problem)
	}
}

// checkCommon checks the settings that nodes and mirrors have in common.
func (c *Config) checkCommon(errs *validationErrors) {
	if _, err := trust.ParseDigest(c.NationalPin); err != nil {
		errs.add("nationalPin",
			"%v; `hutong national sign` prints the pin. This is the last setting in the file, so if it is missing, the file may be truncated",
			err)
	}

	if _, err := trust.ParseDigest(c.Cluster.ID); c.Cluster.ID != "" && err != nil {
		errs.add("cluster.id", "%v", err)
	}

	if m := c.Disk.CacheMiB; m != 0 && (m < 8 || m > 1<<16) {
		errs.add("disk.cacheMiB", "invalid value %d, must be 8 to 65536, or 0 to use a share of the memory", m)
	}

	audit := c.AuditSettings()
	if relPath, err := filepath.Rel(audit.Dir, audit.Checkpoint); err == nil && filepath.IsLocal(relPath) {
		errs.add("audit.checkpoint", "must be a file outside audit.dir")
	}

	if c.Records.MaxMiB != 0 {
		checkBounds(errs, "records.maxMiB", c.Records.MaxMiB, 64, 1<<20,
			"64 to 1048576; to keep no records, set records.off: true")
	}

	if problem := listenAddressProblem(c.API.Listen); problem != "" {
		errs.add("api.listen", "invalid address %.60q, must be host:port: %s", c.API.Listen, problem)
	}

	c.API.checkAdvertisedSettings(errs)
	c.API.checkListeners(errs)
	checkBounds(errs, "api.drain", time.Duration(c.API.Drain), 0, 30*time.Second, "0s to 30s")
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		errs.add("log.level", "invalid value %.20q, must be debug, info, warn or error", c.Log.Level)
	}

	c.checkShared(errs)
}

// checkShared checks the settings that all nodes of a province share.
func (c *Config) checkShared(errs *validationErrors) {
	errs.checkAddressRanges("federation.allow", c.Federation.Allow)
	c.checkAPI(errs)
	c.Services.check(errs)
	c.checkStores(errs)
	c.Objections.check(errs)
	c.checkAuditReaders(errs)
	errs.checkAddressRanges("crls.allow", c.CRLs.Allow)
	checkBounds(errs, "crls.interval", time.Duration(c.CRLs.Interval), time.Second, 24*time.Hour, "1s to 24h")
	checkBounds(errs, "records.keep", time.Duration(c.Records.Keep), 24*time.Hour, 10*366*24*time.Hour,
		"24h to 87840h (ten years)")
	checkBounds(errs, "records.keepQueries", time.Duration(c.Records.KeepQueries), 24*time.Hour, 10*366*24*time.Hour,
		"24h to 87840h (ten years)")
	u, err := url.Parse(c.Records.Postgres)
	isPostgresURL := err == nil && (u.Scheme == "postgres" || u.Scheme == "postgresql")
	if c.Records.Postgres != "" && !isPostgresURL {
		errs.add("records.postgres", "must be a URL such as postgres://hutong@db.example/records?sslmode=verify-full")
	} else if c.Records.Postgres != "" && c.Mirror != nil {
		errs.add("records.postgres", "a mirror cannot have a database, because it sends its records to a node")
	}
}

// maxMembers limits the number of nodes in a cluster, including non-voters.
const maxMembers = 32

func (c *Config) checkCluster(errs *validationErrors) {
	if c.Node == "" {
		errs.add("node", "missing; specify one of cluster.members[].id")
	} else if !slices.ContainsFunc(c.Cluster.Members, func(m Member) bool { return m.ID == c.Node }) {
		errs.add("node", "%.40q is not among cluster.members[].id", c.Node)
	}

	if n := len(c.Cluster.Members); n < 1 || n > maxMembers {
		errs.add("cluster.members", "lists %d members, must list 1 to %d (3 or 5 voters survive the loss of a node)",
			n, maxMembers)
	}

	if _, err := netip.ParseAddrPort(c.Cluster.Listen); c.Cluster.Listen != "" && err != nil {
		errs.add("cluster.listen",
			"invalid address %.60q, must be an address of this machine with a port, such as 10.0.0.1:7101 or 0.0.0.0:7101",
			c.Cluster.Listen)
	}

	keysByValue := map[string]string{}
	for i, m := range c.Cluster.Members {
		key := fmt.Sprintf("cluster.members[%d]", i)
		if m.ID == "" {
			errs.add(key+".id", "missing")
		}

		if problem := dialAddressProblem(m.Address); problem != "" {
			errs.add(key+".address", "invalid address %.60q, must be host:port with a fixed port: %s",
				m.Address, problem)
		}

		for _, v := range []string{m.ID, m.Address} {
			if otherKey, isDuplicate := keysByValue[v]; isDuplicate && v != "" {
				errs.add(key, "%.60q also appears in %s", v, otherKey)
			}

			keysByValue[v] = key
		}
	}
}

func (c *Config) checkAPI(errs *validationErrors) {
	errs.checkAddressRanges("api.allow", c.API.Allow)
	if c.API.Followers != nil {
		errs.checkAddressRanges("api.followers", *c.API.Followers)
	}

	c.API.checkSignIn(errs)
	c.API.Sharing.check(errs)
	r := c.API.Rate
	isBurstMissing := r.PerSecond > 0 && r.Burst == 0
	if r.PerSecond < 0 || r.Burst < 0 || isBurstMissing {
		errs.add("api.rate",
			"perSecond is %v and burst is %d; both must be positive, or perSecond must be 0 for no limit",
			r.PerSecond, r.Burst)
	}
}

type validationErrors []error

func (e *validationErrors) add(key, format string, args ...any) {
	*e = append(*e, fmt.Errorf("%s: %s", key, fmt.Sprintf(format, args...)))
}

func (e validationErrors) err() error { return errors.Join(e...) }

func (e *validationErrors) checkAddressRanges(key string, texts []string) {
	for i, text := range texts {
		if _, err := netip.ParsePrefix(text); err != nil {
			e.add(fmt.Sprintf("%s[%d]", key, i), "invalid value %.60q, must be an address range such as 10.0.0.0/8",
				text)
		}
	}
}

// checkBounds records a problem if value is outside [low, high] or is NaN.
func checkBounds[T cmp.Ordered](errs *validationErrors, key string, value, low, high T, boundsText string) {
	if !(value >= low && value <= high) {
		errs.add(key, "invalid value %v, must be %s", value, boundsText)
	}
}
