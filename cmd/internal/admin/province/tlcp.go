package province

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// A Wire is a kind of connection that can use TLCP. Its value is the section of the configuration.
type Wire string

// The wires.
const (
	ClusterWire    Wire = "cluster"
	FederationWire Wire = "federation"
	APIWire        Wire = "api" // includes the console
)

// Wires returns all wires.
func Wires() []Wire { return []Wire{ClusterWire, FederationWire, APIWire} }

// Default distances from a node's HTTP port. The next province on one machine starts at 200.
const (
	consoleOffset = 100
	monitorOffset = 150
)

// TLCP manages the province's certificate pairs and the settings that name them.
type TLCP struct{ cluster *Cluster }

// TLCP returns the part that manages TLCP.
func (c *Cluster) TLCP() TLCP { return TLCP{c} }

// Enable issues each node's pairs for the wires and puts TLCP in place of TLS in the configurations. Later nodes follow. hosts are
// further names of the HTTP interface, such as a load balancer's. Enable returns the written files, and can be repeated.
func (t TLCP) Enable(wires []Wire, hosts []string, guard keyfile.Guard, now time.Time) (written []string, err error) {
	c := t.cluster
	if err := cmp.Or(t.check(wires, Wires()), checkNames(hosts), t.cluster.checkGuard(guard)); err != nil {
		return nil, err
	}
	s := *c.state
	s.Nodes, s.TLCPWires, s.TLCPHosts = slices.Clone(s.Nodes), union(s.TLCPWires, wires), union(s.TLCPHosts, hosts)
	for i := range s.Nodes {
		s.placeConsole(i)
	}
	if written, err = t.renew(&s, wires, guard, now); err != nil {
		return written, err
	}
	configs, err := t.save(&s, wires)
	return append(written, configs...), err
}

// Disable returns the cluster to TLS or the federation to Noise alone, and keeps the pairs. It returns the written files. It rejects
// APIWire, which would be left unencrypted.
func (t TLCP) Disable(wires []Wire) (written []string, err error) {
	if err := t.check(wires, []Wire{ClusterWire, FederationWire}); err != nil {
		return nil, err
	}
	s := *t.cluster.state
	s.TLCPWires = union(slices.DeleteFunc(slices.Clone(s.TLCPWires), func(w Wire) bool { return slices.Contains(wires, w) }), nil)
	return t.save(&s, wires)
}

// union returns the distinct values in ascending order, or nil.
func union[T cmp.Ordered](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func (t TLCP) check(wires, allowed []Wire) error {
	switch {
	case len(wires) == 0 || slices.ContainsFunc(wires, func(w Wire) bool { return !slices.Contains(allowed, w) }):
		return fmt.Errorf("wires %.20q, want one or more of %q", wires, allowed)
	case t.cluster.enrollment.National == nil:
		return ErrNoNational
	}
	return nil
}

func checkNames(hosts []string) (err error) {
	for _, host := range hosts {
		err = errors.Join(err, checkHosts(host, ""))
	}
	return err
}

// save stores s and applies its choice for the wires to the configurations.
func (t TLCP) save(s *State, wires []Wire) (written []string, err error) {
	c := t.cluster
	if err := s.save(c.dir); err != nil {
		return nil, err
	}
	*c.state = *s
	for i, n := range s.Nodes {
		path := filepath.Join(c.dir, yamlFile(i))
		if n.Gone || !keydir.Exists(path) {
			continue
		}
		have, err := config.Load(path)
		if err != nil {
			return written, err
		}
		for _, w := range wires {
			if err := config.Replace(path, string(w), w.changes(have, new(c.NodeConfig(i)))); err != nil {
				return written, err
			}
		}
		written = append(written, path)
	}
	return written, nil
}

// changes returns the keys to replace in the wire's section. It keeps existing TLCP settings, which the operator may have edited.
func (w Wire) changes(have, want *config.Config) map[string]any {
	switch pair := *w.setting(want); {
	case (pair == nil) == (*w.setting(have) == nil):
		return nil
	case pair == nil && w == ClusterWire:
		return map[string]any{"tlcp": nil, "tls": want.Cluster.TLS}
	case pair == nil:
		return map[string]any{"tlcp": nil}
	case w == APIWire:
		return map[string]any{"tlcp": pair, "tls": nil, "console": want.API.Console, "monitor": cmp.Or(have.API.Monitor, want.API.Monitor)}
	default:
		return map[string]any{"tlcp": pair, "tls": nil}
	}
}

func (w Wire) setting(cfg *config.Config) **config.TLCP {
	return map[Wire]**config.TLCP{ClusterWire: &cfg.Cluster.TLCP, FederationWire: &cfg.Federation.TLCP, APIWire: &cfg.API.TLCP}[w]
}

func (w Wire) pairFile(i int) string { return nodeName(i) + "/tlcp-" + string(w) + ".pem" }

// configure adds the enabled wires to the configuration of the i-th node.
func (t TLCP) configure(cfg *config.Config, i int) {
	s := t.cluster.state
	for _, w := range s.TLCPWires {
		pair := tlcpcert.Beside(w.pairFile(i), TLCPCAFile)
		switch w {
		case ClusterWire:
			cfg.Cluster.TLCP, cfg.Cluster.TLS = &pair, nil
		case FederationWire:
			pair.CA = "" // the private CA has no part in the federation
			cfg.Federation.TLCP = &pair
		case APIWire:
			cfg.API.TLCP, cfg.API.Console = &pair, &config.Console{Listen: s.Nodes[i].listenOn(s.Nodes[i].Console), TLCP: new(pair)}
			cfg.API.Monitor = fmt.Sprint("127.0.0.1:", s.Nodes[i].API+monitorOffset)
		}
	}
}

// inheritTLCP copies the operator's cluster-wide additions to a new node.
func inheritTLCP(cfg *config.Config, others []*config.Config) {
	if inherit(cfg, others, func(c *config.Config) *map[string]string { return &c.Federation.Via }); len(cfg.Federation.Via) > 0 {
		inherit(cfg, others, func(c *config.Config) *[]string { return &c.Federation.Allow })
	}
	inheritPair := func(setting func(*config.Config) *config.TLCP) {
		if setting(others[0]) == nil {
			return
		}
		pair := func(c *config.Config) *config.TLCP { return cmp.Or(setting(c), new(config.TLCP)) }
		inherit(cfg, others, func(c *config.Config) *string { return &pair(c).CA })
		inherit(cfg, others, func(c *config.Config) *bool { return &pair(c).OneClientCertificate })
		inherit(cfg, others, func(c *config.Config) *bool { return &pair(c).SignMessages })
	}
	for _, w := range Wires() {
		inheritPair(func(c *config.Config) *config.TLCP { return *w.setting(c) })
	}
	inheritPair(func(c *config.Config) *config.TLCP { return cmp.Or(c.API.Console, new(config.Console)).TLCP })
	if cfg.API.TLCP != nil {
		inherit(cfg, others, func(c *config.Config) *bool { return &c.API.RequireClientCertificate })
		inherit(cfg, others, func(c *config.Config) *bool {
			return &cmp.Or(c.API.Console, new(config.Console)).RequireClientCertificate
		})
	}
}

// placeConsole gives the i-th node a port for its console if it needs one.
func (s *State) placeConsole(i int) {
	if n := &s.Nodes[i]; slices.Contains(s.TLCPWires, APIWire) {
		n.Console = cmp.Or(n.Console, n.API+consoleOffset)
	}
}

// moveConsole makes the console in the configuration at path listen on the node's address, on the same port.
func moveConsole(path string, n Node) error {
	cfg, err := config.Load(path)
	if err != nil || cfg.API.Console == nil {
		return err
	}
	_, port, _ := net.SplitHostPort(cfg.API.Console.Listen) // Load has checked it
	return config.Replace(path, "api.console", map[string]any{"listen": net.JoinHostPort(cmp.Or(n.Listen, n.Host), port)})
}
