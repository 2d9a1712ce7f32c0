package province

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
)

// Default distances from the HTTP port. The next province on one machine starts at 200.
const (
	consoleOffset = 100
	monitorOffset = 150
)

// A machine is a current node or a mirror: something that gets a bundle.
type machine struct {
	name, id string // such as node-1 and 310000-1; a mirror's name is both
	index    int    // of a node in State.Nodes
	Addresses
	mirror      *access.Principal // nil for a node
	https, tlcp bool              // how it serves HTTP
}

func (m machine) file(name string) string { return ownFile(m.name, name) }

// owner returns the Key.Mirror of the machine's keys.
func (m machine) owner() string {
	if m.mirror == nil {
		return ""
	}

	return m.name
}

func (s *State) nodeMachines() (all []machine) {
	for i, n := range s.current() {
		all = append(all, machine{
			name:      nodeName(i),
			id:        n.ID,
			index:     i,
			Addresses: n.Addresses,
			tlcp:      s.uses(APIConnection),
			https:     !s.uses(APIConnection) && !s.PlainHTTP,
		})
	}

	return all
}

// mirrorMachine describes a mirror. It listens on the port of its address; without an address it
// serves only its own machine.
func (s *State) mirrorMachine(who access.Principal) machine {
	m := machine{name: who.Name, id: who.Name, mirror: &who}
	u, _ := url.Parse(cmp.Or(who.Address, "http://"+config.DefaultMirrorListen)) // CheckMirror has checked it
	secure := u.Scheme == "https"
	m.Host = u.Hostname()
	m.tlcp = secure && s.uses(APIConnection)
	m.https = secure && !s.uses(APIConnection)
	defaultPort := "80"
	if secure {
		defaultPort = "443"
	}

	m.API, _ = strconv.Atoi(cmp.Or(u.Port(), defaultPort))
	if ip, _ := netip.ParseAddr(m.Host); !ip.IsLoopback() && m.Host != "localhost" {
		m.Listen = "0.0.0.0" // the address may be that of a gateway
	}

	return m
}

// hostsOf returns the names in a machine's certificate for HTTP.
func (s *State) hostsOf(m machine) []string {
	hosts := []string{m.Host, m.Listen, m.ClusterHost, "localhost", "127.0.0.1", "::1"}
	if m.mirror == nil {
		hosts = append(hosts, s.Hosts...)
	}

	return slices.DeleteFunc(union(hosts, nil), func(host string) bool {
		return host == "" || host == "0.0.0.0" || host == "::"
	})
}

// configOf returns the node.yaml of a machine.
func (p *Province) configOf(m machine, draft *draftSettings) ([]byte, error) {
	key, err := p.ConfigPublic().MarshalText()
	if err != nil {
		return nil, err
	}

	where := p.Placement
	c := &config.Config{
		Province:    string(p.Code),
		Node:        m.id,
		NationalPin: p.Pin.String(),
		SettingsKey: string(key),
		DataDir:     where.DataDir,
		Cluster:     config.Cluster{ID: p.ClusterID.String()},
		API:         config.API{Listen: m.listenOn(m.API)},
		Keys:        config.Keys{PassphraseFile: where.PassphraseFile, Server: where.KeyServer},
	}
	if m.tlcp {
		c.API.TLCP = new(tlcpcert.Paths)
		c.API.Monitor = m.listenOn(m.API + monitorOffset)

		// else the nodes may share a machine and their ports
		if at, _ := netip.ParseAddrPort(c.API.Monitor); !at.Addr().IsLoopback() {
			c.API.Monitor = fmt.Sprint("127.0.0.1:", m.API+monitorOffset)
		}

		c.API.Console = &config.Console{
			Listen: m.listenOn(cmp.Or(m.Console, m.API+consoleOffset)),
			TLCP:   new(tlcpcert.Paths),
		}
	}

	sections := []string{m.name}
	if m.mirror != nil {
		c.Mirror = &config.Mirror{Home: p.URLs()}
		c.API.Region = m.mirror.Region
		c.Keys.Server = ""
	} else {
		p.configureNode(c, m)
		sections = []string{allNodes, m.name, m.id}
	}

	if where.Container {
		bundle.ConfigureForContainer(c, m.ClusterHost != "")
	}

	if where.Kubernetes != "" && m.mirror == nil { // a pod's node.yaml is not in config.InstallDir itself
		c.DataDir = cmp.Or(c.DataDir, config.InstallDataDir)
	}

	for _, section := range sections {
		if text := draft.own[section]; text != nil {
			if err := c.Override(text); err != nil {
				return nil, fmt.Errorf("reading %s, section nodes.%s: %w", p.path(SettingsFile), section, err)
			}
		}
	}

	text, err := c.Render()
	if err == nil {
		_, err = config.Parse(text)
	}

	if err != nil {
		return nil, fmt.Errorf("the configuration of %s is unusable; correct it in %s, section nodes.%[1]s: %[3]w",
			m.id, p.path(SettingsFile), err)
	}

	return text, nil
}

func (s *State) configureNode(c *config.Config, m machine) {
	for i, n := range s.current() {
		c.Cluster.Members = append(c.Cluster.Members, config.Member{
			ID:      n.ID,
			Address: n.Member(),
			Joined:  i >= s.Founding,
		})
	}

	c.Federation.Listen = m.listenOn(m.P2P)
	if listen := m.clusterListen(); listen != m.Member() {
		c.Cluster.Listen = listen
	}

	// By default a node advertises the host of its cluster address, which clients may not reach.
	clientURL := strings.ToLower(s.URL(s.Nodes[m.index]))
	if m.memberHost() != m.Host && api.PlainURLPattern.MatchString(clientURL) {
		c.API.URL = clientURL
	}

	if s.uses(ClusterConnection) {
		c.Cluster.TLCP = new(tlcpcert.Paths)
	}

	if s.uses(FederationConnection) {
		c.Federation.TLCP = new(tlcpcert.Paths)
	}
}

// allowed returns api.allow: loopback, the machines' outside and local IP addresses, and the
// operator's ranges.
func allowed(ranges []string, machines ...machine) []string {
	var members []config.Member
	for _, m := range machines {
		for _, host := range []string{m.Host, m.localIP()} {
			members = append(members, config.Member{Address: net.JoinHostPort(host, "1")})
		}
	}

	all := config.DefaultAllow(members)
	return append(all, slices.DeleteFunc(slices.Clone(ranges), func(r string) bool {
		return slices.Contains(all, r)
	})...)
}
