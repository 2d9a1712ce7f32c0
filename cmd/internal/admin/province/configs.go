package province

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

func (c *Cluster) writeConfig(i int) error {
	path := filepath.Join(c.dir, yamlFile(i))
	cfg := c.NodeConfig(i)
	if err := c.inheritSettings(&cfg); err != nil {
		return err
	}
	text, err := yaml.Marshal(cfg)
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return config.Write(path, text)
}

// NodeConfig returns the configuration of the i-th node, counted from 0, with paths relative to the key directory. Call it after
// ImportNational.
func (c *Cluster) NodeConfig(i int) config.Config {
	cfg := config.Config{
		Province: string(c.state.Code), NationalPin: c.state.Pin.String(), Node: c.state.Nodes[i].ID,
		DataDir:    nodeName(i) + "/data",
		Cluster:    config.Cluster{Bootstrap: i < c.state.founding(), TLS: c.tls(i)},
		Federation: config.Federation{Identity: peerFileOf(i, c.state.Nodes[i].PeerKeys), Listen: c.state.Nodes[i].listenOn(c.state.Nodes[i].P2P)},
		API: config.API{
			Listen: c.state.Nodes[i].listenOn(c.state.Nodes[i].API), Allow: c.state.allowed(),
		},
		Keys: config.Keys{Head: c.state.headFiles(), Subject: c.state.SubjectFiles, Operator: c.state.operatorFile()},
		Log:  config.Log{Level: "info"},
	}
	if !c.state.ClusterID.IsZero() {
		cfg.Cluster.ID = c.state.ClusterID.String()
	}
	c.TLCP().configure(&cfg, i)
	cfg.Cluster.Members = c.members()
	cfg.Keys.Secret, cfg.Keys.EarlierSecrets = c.state.SecretFile, c.remaining(c.state.EarlierSecretFiles)
	cfg.Keys.Audit, cfg.Audit.Readers = c.state.AuditFile, c.state.AuditReaders
	cfg.Keys.Encryption = c.encryptionFiles()
	cfg.Keys.Storage = c.remaining(c.state.StorageFiles)
	if n := c.state.Nodes[i]; n.Listen != "" {
		cfg.Cluster.Listen = n.listenOn(n.Raft)
	}
	cfg.Cluster.Heartbeat, cfg.Federation.Exchange = config.Duration(defaultHeartbeat), config.Duration(defaultExchange)
	return cfg
}

// members returns the current and joining nodes. All configurations list the same members.
func (c *Cluster) members() (members []config.Member) {
	for i, n := range c.state.Nodes {
		if !n.Gone {
			members = append(members, config.Member{ID: n.ID, Address: n.hostPort(n.Raft), Joined: i >= c.state.founding()})
		}
	}
	return members
}

// writeMembers updates the members and api.allow in the configurations of the current nodes, and returns the changed files.
func (c *Cluster) writeMembers() (written []string, err error) {
	for _, path := range c.ConfigFiles() {
		cfg, err := config.Load(path)
		if err != nil {
			return written, err
		}
		allowed := c.state.allowedNow(cfg)
		if slices.Equal(cfg.Cluster.Members, c.members()) && slices.Equal(cfg.API.Allow, allowed) {
			continue
		}
		if err := config.SetAllowed(path, allowed); err != nil { // first, because a retry derives it from the old members
			return written, err
		}
		if err := config.SetMembers(path, c.members()); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}

// inheritSettings copies to a new node the cluster-wide settings on which all existing configurations agree.
func (c *Cluster) inheritSettings(cfg *config.Config) error {
	others, err := c.readConfigs()
	if err != nil || len(others) == 0 {
		return err
	}
	for _, own := range others[0].API.Allow {
		everywhere := !slices.ContainsFunc(others[1:], func(o *config.Config) bool { return !slices.Contains(o.API.Allow, own) })
		if everywhere && !slices.Contains(cfg.API.Allow, own) {
			cfg.API.Allow = append(cfg.API.Allow, own)
		}
	}
	inheritTLCP(cfg, others)
	inherit(cfg, others, func(cfg *config.Config) *config.CRLs { return &cfg.CRLs })
	inherit(cfg, others, func(cfg *config.Config) *string { return &cfg.Federation.NetworkKey })
	inherit(cfg, others, func(cfg *config.Config) *bool { return &cfg.API.MachineTokensOnly })
	inherit(cfg, others, func(cfg *config.Config) *bool { return &cfg.Records.Off })
	inherit(cfg, others, func(cfg *config.Config) *config.Duration { return &cfg.Records.Keep })
	inherit(cfg, others, func(cfg *config.Config) *config.Duration { return &cfg.Records.KeepQuestions })
	inherit(cfg, others, func(cfg *config.Config) *string { return &cfg.Records.Postgres })
	inherit(cfg, others, func(cfg *config.Config) *int { return &cfg.Audit.KeepDays })
	inherit(cfg, others, func(cfg *config.Config) *config.Duration { return &cfg.API.Drain })
	return nil
}

// inherit copies a setting to cfg if all others have the same value.
func inherit[T any](cfg *config.Config, others []*config.Config, setting func(*config.Config) *T) {
	first := setting(others[0])
	for _, o := range others[1:] {
		if !reflect.DeepEqual(setting(o), first) {
			return
		}
	}
	*setting(cfg) = *first
}

// readConfigs parses the configurations of the current nodes without resolving their paths.
func (c *Cluster) readConfigs() (all []*config.Config, err error) {
	for _, path := range c.ConfigFiles() {
		cfg, err := keydir.Parse(path, config.Parse)
		if err != nil {
			return nil, err
		}
		all = append(all, cfg)
	}
	return all, nil
}

// ConfigFiles returns the existing configuration files of the current nodes.
func (c *Cluster) ConfigFiles() (files []string) {
	for i, n := range c.state.Nodes {
		if path := filepath.Join(c.dir, yamlFile(i)); !n.Gone && keydir.Exists(path) {
			files = append(files, path)
		}
	}
	return files
}

// allowed returns the default api.allow: loopback, and each node's host if it is an IP address. A local request to a node's address has
// that address as its source.
func (s *State) allowed() []string {
	ranges := []string{"127.0.0.0/8", "::1/128"}
	for _, n := range s.Nodes {
		if own := hostRange(n.Host); own != "" && !n.Gone && !slices.Contains(ranges, own) {
			ranges = append(ranges, own)
		}
	}
	return ranges
}

// hostRange returns the single-address range of host. It returns "" for a DNS name, and for loopback, which is always allowed.
func hostRange(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsLoopback() {
		return ""
	}
	return netip.PrefixFrom(ip, ip.BitLen()).String()
}

// allowedNow returns the api.allow of cfg with the hosts of former nodes removed and those of current nodes added.
func (s *State) allowedNow(cfg *config.Config) []string {
	now := s.allowed()
	ranges := slices.DeleteFunc(slices.Clone(cfg.API.Allow), func(own string) bool {
		return !slices.Contains(now, own) && slices.ContainsFunc(cfg.Cluster.Members, func(m config.Member) bool {
			host, _, err := net.SplitHostPort(m.Address)
			return err == nil && hostRange(host) == own
		})
	})
	for _, own := range now {
		if !slices.Contains(ranges, own) {
			ranges = append(ranges, own)
		}
	}
	return ranges
}
