package province

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/goccy/go-yaml"
	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
)

// writeConfig writes the configuration of the i-th node.
func (c *Cluster) writeConfig(i int) error {
	path := filepath.Join(c.dir, yamlFile(i))
	cfg := c.NodeConfig(i)
	if err := c.makeAlike(&cfg); err != nil {
		return err
	}
	text, err := yaml.Marshal(cfg)
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return config.Write(path, text)
}

// NodeConfig returns the configuration of the i-th node, counted from 0; its paths are relative to the folder. The
// national list must have been taken in.
func (c *Cluster) NodeConfig(i int) config.Config {
	cfg := config.Config{
		Province: string(c.state.Code), NationalPin: c.state.Pin.String(), Node: c.state.Nodes[i].ID,
		DataDir:    nodeName(i) + "/data",
		Cluster:    config.Cluster{Bootstrap: i < c.state.founding(), TLS: c.tls(i)},
		Federation: config.Federation{Identity: peerFileOf(i, c.state.Nodes[i].PeerKeys), Listen: c.state.Nodes[i].listenOn(c.state.Nodes[i].P2P)},
		API: config.API{
			Listen: c.state.Nodes[i].listenOn(c.state.Nodes[i].API), Allow: c.state.allowed(), Tokens: TokensFile,
		},
		Keys: config.Keys{Head: c.state.headFiles(), Subject: c.state.SubjectFiles, Operator: cmp.Or(c.state.OperatorFile, operatorKey)},
		Log:  config.Log{Level: "info"},
	}
	if !c.state.ClusterID.IsZero() {
		cfg.Cluster.ID = c.state.ClusterID.String()
	}
	cfg.Cluster.Members = c.members()
	if n := c.state.Nodes[i]; n.Listen != "" {
		cfg.Cluster.Listen = n.listenOn(n.Raft)
	}
	cfg.Cluster.Heartbeat, cfg.Federation.Exchange = config.Duration(defaultHeartbeat), config.Duration(defaultExchange)
	return cfg
}

// members returns the nodes that are in the cluster, or are to join it: the same for the configuration of each.
func (c *Cluster) members() (members []config.Member) {
	for i, n := range c.state.Nodes {
		if !n.Gone {
			members = append(members, config.Member{ID: n.ID, Address: n.hostPort(n.Raft), Joined: i >= c.state.founding()})
		}
	}
	return members
}

// writeMembers writes the members, and that they may ask each other, into all configurations that say otherwise, and returns their files. A
// node that left keeps what it has.
func (c *Cluster) writeMembers() (written []string, err error) {
	for _, path := range c.inUse() {
		cfg, err := config.Load(path)
		if err != nil {
			return written, err
		}
		allowed := c.state.allowedNow(cfg)
		if slices.Equal(cfg.Cluster.Members, c.members()) && slices.Equal(cfg.API.Allow, allowed) {
			continue
		}
		if err := config.SetAllowed(path, allowed); err != nil { // first: it goes by the members from before
			return written, err
		}
		if err := config.SetMembers(path, c.members()); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}

// makeAlike gives the configuration of a new node what those of all others say and what the nodes of a cluster need alike: who may ask, where status
// lists are, whether records of use are kept, and the key without which no peer answers.
func (c *Cluster) makeAlike(cfg *config.Config) error {
	others, err := c.written()
	if err != nil || len(others) == 0 {
		return err
	}
	for _, own := range others[0].API.Allow {
		everywhere := !slices.ContainsFunc(others[1:], func(o *config.Config) bool { return !slices.Contains(o.API.Allow, own) })
		if everywhere && !slices.Contains(cfg.API.Allow, own) {
			cfg.API.Allow = append(cfg.API.Allow, own)
		}
	}
	adopt(cfg, others, func(cfg *config.Config) *string { return &cfg.API.StatusLists })
	adopt(cfg, others, func(cfg *config.Config) *string { return &cfg.Keys.StatusLists })
	adopt(cfg, others, func(cfg *config.Config) *config.StatusLists { return &cfg.StatusLists })
	adopt(cfg, others, func(cfg *config.Config) *string { return &cfg.Federation.NetworkKey })
	adopt(cfg, others, func(cfg *config.Config) *bool { return &cfg.Records.Off })
	return nil
}

// adopt gives c the setting that all others have; where they differ, c keeps its own.
func adopt[T any](cfg *config.Config, others []*config.Config, setting func(*config.Config) *T) {
	first := setting(others[0])
	for _, o := range others[1:] {
		if !reflect.DeepEqual(setting(o), first) {
			return
		}
	}
	*setting(cfg) = *first
}

// written returns the configurations that are there of nodes of the cluster, with paths as they stand in them.
func (c *Cluster) written() (all []*config.Config, err error) {
	for _, path := range c.inUse() {
		cfg, err := keydir.Parse(path, config.Parse)
		if err != nil {
			return nil, err
		}
		all = append(all, cfg)
	}
	return all, nil
}

// inUse returns the files of the configurations that are there of nodes of the cluster.
func (c *Cluster) inUse() (files []string) {
	for i, n := range c.state.Nodes {
		if path := filepath.Join(c.dir, yamlFile(i)); !n.Gone && keydir.Exists(path) {
			files = append(files, path)
		}
	}
	return files
}

// SetStatusLists writes into the configurations of all nodes where everybody reaches the status lists that the province publishes, and from which
// ranges beside the public addresses it fetches those of its issuers. What is empty stays. It returns the files.
func (c *Cluster) SetStatusLists(published string, from []string) (changed []string, err error) {
	if published == "" && len(from) == 0 {
		return nil, nil
	}
	for _, path := range c.inUse() {
		if err := config.SetStatusLists(path, published, from); err != nil {
			return changed, err
		}
		changed = append(changed, path)
	}
	return changed, nil
}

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
func (s *State) allowedNow(cfg *config.Config) []string {
	now := s.allowed()
	ranges := slices.DeleteFunc(slices.Clone(cfg.API.Allow), func(own string) bool {
		return !slices.Contains(now, own) && slices.ContainsFunc(cfg.Cluster.Members, func(m config.Member) bool {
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
