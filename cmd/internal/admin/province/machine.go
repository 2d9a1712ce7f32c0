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

// These are the default offsets from the HTTP port. The next province on the same machine starts at
// offset 200.
const (
	consolePortOffset = 100
	monitorPortOffset = 150
)

// A machine is a current node or a mirror: something that gets a bundle.
type machine struct {
	name, id  string // such as node-1 and 310000-1; a mirror uses its name for both
	nodeIndex int    // index into State.Nodes
	Addresses
	mirror                  *access.Principal // nil for a node
	servesHTTPS, servesTLCP bool
}

func (m machine) filePath(name string) string { return machineFile(m.name, name) }

// mirrorName returns the name of a mirror, or "" for a node. It is the Key.Mirror of the machine's
// keys.
func (m machine) mirrorName() string {
	if m.mirror == nil {
		return ""
	}

	return m.name
}

func (s *State) nodeMachines() (machines []machine) {
	for i, n := range s.currentNodes() {
		machines = append(machines, machine{
			name:        nodeName(i),
			id:          n.ID,
			nodeIndex:   i,
			Addresses:   n.Addresses,
			servesTLCP:  s.usesTLCP(APIConnection),
			servesHTTPS: !s.usesTLCP(APIConnection) && !s.PlainHTTP,
		})
	}

	return machines
}

// mirrorMachine describes a mirror. The mirror listens on the port of its address; without an
// address it serves only its own machine.
func (s *State) mirrorMachine(mirror access.Principal) machine {
	m := machine{name: mirror.Name, id: mirror.Name, mirror: &mirror}
	u, _ := url.Parse(cmp.Or(mirror.Address, "http://"+config.DefaultMirrorListen)) // CheckMirror has checked it
	isSecure := u.Scheme == "https"
	m.Host = u.Hostname()
	m.servesTLCP = isSecure && s.usesTLCP(APIConnection)
	m.servesHTTPS = isSecure && !s.usesTLCP(APIConnection)
	defaultPort := "80"
	if isSecure {
		defaultPort = "443"
	}

	m.API, _ = strconv.Atoi(cmp.Or(u.Port(), defaultPort))
	if ip, _ := netip.ParseAddr(m.Host); !ip.IsLoopback() && m.Host != "localhost" {
		m.Listen = "0.0.0.0" // the address may be that of a gateway
	}

	return m
}

// certificateHosts returns the names in a machine's certificate for HTTP.
func (s *State) certificateHosts(m machine) []string {
	hosts := []string{m.Host, m.Listen, m.ClusterHost, "localhost", "127.0.0.1", "::1"}
	if m.mirror == nil {
		hosts = append(hosts, s.Hosts...)
	}

	return slices.DeleteFunc(sortedUnion(hosts, nil), func(host string) bool {
		return host == "" || host == "0.0.0.0" || host == "::"
	})
}

// buildConfig returns the configuration of a machine, which has not been validated.
func (p *Province) buildConfig(m machine, draft *settingsDraft) (*config.Config, error) {
	settingsKey, err := p.ConfigPublicKey().MarshalText()
	if err != nil {
		return nil, err
	}

	placement := p.Placement
	cfg := &config.Config{
		Province:    string(p.Code),
		Node:        m.id,
		NationalPin: p.Pin.String(),
		SettingsKey: string(settingsKey),
		DataDir:     placement.DataDir,
		Cluster:     config.Cluster{ID: p.ClusterID.String()},
		API:         config.API{Listen: m.listenAddress(m.API)},
		Keys:        config.Keys{PassphraseFile: placement.PassphraseFile, Server: placement.KeyServer},
	}
	if m.servesTLCP {
		cfg.API.TLCP = new(tlcpcert.Paths)
		cfg.API.Monitor = m.listenAddress(m.API + monitorPortOffset)

		// Keep an address that is already loopback, because such nodes may share a machine and
		// their port numbers.
		if addrPort, _ := netip.ParseAddrPort(cfg.API.Monitor); !addrPort.Addr().IsLoopback() {
			cfg.API.Monitor = fmt.Sprint("127.0.0.1:", m.API+monitorPortOffset)
		}

		cfg.API.Console = &config.Console{
			Listen: m.listenAddress(cmp.Or(m.Console, m.API+consolePortOffset)),
			TLCP:   new(tlcpcert.Paths),
		}
	}

	sections := []string{m.name}
	if m.mirror != nil {
		cfg.Mirror = &config.Mirror{Home: p.NodeURLs()}
		cfg.API.Region = m.mirror.Region
		cfg.Keys.Server = ""
	} else {
		p.configureNode(cfg, m)
		sections = []string{allNodesSection, m.name, m.id}
	}

	if placement.Container {
		bundle.ConfigureForContainer(cfg, m.ClusterHost != "")
	}

	if placement.Kubernetes != "" && m.mirror == nil { // a pod's node.yaml is not in config.InstallDir itself
		cfg.DataDir = cmp.Or(cfg.DataDir, config.InstallDataDir)
	}

	for _, section := range sections {
		if text := draft.overridesBySection[section]; text != nil {
			if err := cfg.Override(text); err != nil {
				return nil, fmt.Errorf("reading %s, section nodes.%s: %w", p.path(SettingsFile), section, err)
			}
		}
	}

	return cfg, nil
}

// renderConfig returns the node.yaml of a machine.
func (p *Province) renderConfig(m machine, draft *settingsDraft) ([]byte, error) {
	cfg, err := p.buildConfig(m, draft)
	if err != nil {
		return nil, err
	}

	text, err := cfg.Render()
	if err == nil {
		_, err = config.Parse(text)
	}

	if err != nil {
		return nil, fmt.Errorf("the configuration of %s is invalid; correct it in %s, section nodes.%[1]s: %[3]w",
			m.id, p.path(SettingsFile), err)
	}

	return text, nil
}

func (s *State) configureNode(cfg *config.Config, m machine) {
	for i, n := range s.currentNodes() {
		cfg.Cluster.Members = append(cfg.Cluster.Members, config.Member{
			ID:      n.ID,
			Address: n.MemberAddress(),
			Joined:  i >= s.Founding,
		})
	}

	cfg.Federation.Listen = m.listenAddress(m.P2P)
	if listen := m.clusterListenAddress(); listen != m.MemberAddress() {
		cfg.Cluster.Listen = listen
	}

	// By default a node advertises the host of its cluster address, which clients may not reach.
	clientURL := strings.ToLower(s.NodeURL(s.Nodes[m.nodeIndex]))
	if m.memberHost() != m.Host && api.PlainURLPattern.MatchString(clientURL) {
		cfg.API.URL = clientURL
	}

	if s.usesTLCP(ClusterConnection) {
		cfg.Cluster.TLCP = new(tlcpcert.Paths)
	}

	if s.usesTLCP(FederationConnection) {
		cfg.Federation.TLCP = new(tlcpcert.Paths)
	}
}

// buildAllowlist returns api.allow: loopback, the machines' outside and local IP addresses, and the
// operator's ranges.
func buildAllowlist(ranges []string, machines ...machine) []string {
	var members []config.Member
	for _, m := range machines {
		for _, host := range []string{m.Host, m.localIP()} {
			members = append(members, config.Member{Address: net.JoinHostPort(host, "1")})
		}
	}

	defaultRanges := config.DefaultAllowedRanges(members)
	return append(defaultRanges, slices.DeleteFunc(slices.Clone(ranges), func(r string) bool {
		return slices.Contains(defaultRanges, r)
	})...)
}
