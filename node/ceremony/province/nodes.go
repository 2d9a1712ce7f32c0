package province

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/national"
)

// Addresses say where one node listens, and where the others find it.
type Addresses struct {
	Host string `json:"host"` // IP address or DNS name, as the others reach the node
	// Listen is the machine's own IP address where Host is none: behind a gateway, or in a container. 0.0.0.0 and :: stand for all of them.
	Listen string `json:"listen,omitzero"`
	API    int    `json:"api"`  // port of the HTTP interface
	Raft   int    `json:"raft"` // port of the cluster's traffic
	P2P    int    `json:"p2p"`  // port of the federation
}

// A Node is one node of the cluster. Its number is its place in the list, from 1.
type Node struct {
	ID   string `json:"id"`   // in the cluster
	Peer string `json:"peer"` // libp2p peer id
	// NextPeer is the one that is to replace Peer; until then lists name both.
	NextPeer string `json:"nextPeer,omitzero"`
	PeerKeys int    `json:"peerKeys,omitzero"` // how often Peer was replaced
	Gone     bool   `json:"gone,omitzero"`     // left the cluster for good; it keeps its place, so that no other gets its id
	Addresses
}

// Layout returns the addresses of n nodes: node i has the ports base + i (Raft), base + 100 + i (federation) and
// base + 1000 + i (HTTP). hosts has one entry for all nodes, or one for each.
func Layout(hosts []string, base, n int) ([]Addresses, error) {
	if len(hosts) != 1 && len(hosts) != n {
		return nil, fmt.Errorf("laying out nodes: %d hosts for %d nodes, want one for all or one for each", len(hosts), n)
	}
	if base < 1 || base+1000+n > 65535 {
		return nil, fmt.Errorf("laying out nodes: base port %d, want 1 to %d", base, 65535-1000-n)
	}
	nodes := make([]Addresses, 0, n)
	for i := 1; i <= n; i++ {
		host := hosts[0]
		if len(hosts) > 1 {
			host = hosts[i-1]
		}
		if err := checkHosts(host, ""); err != nil {
			return nil, err
		}
		nodes = append(nodes, Addresses{Host: host, Raft: base + i, P2P: base + 100 + i, API: base + 1000 + i})
	}
	return nodes, nil
}

// ListenOn has nodes listen on the machines' own addresses, one for all or one for each. None: on those that others reach.
func ListenOn(nodes []Addresses, own []string) error {
	if len(own) > 1 && len(own) != len(nodes) {
		return fmt.Errorf("laying out nodes: %d addresses to listen on for %d nodes, want one for all or one for each", len(own), len(nodes))
	}
	for i := range nodes {
		switch len(own) {
		case 0:
		case 1:
			nodes[i].Listen = own[0]
		default:
			nodes[i].Listen = own[i]
		}
		if err := checkHosts(nodes[i].Host, nodes[i].Listen); err != nil {
			return err
		}
	}
	return nil
}

// checkHosts refuses a host that nobody can dial, and an address to listen on that is none.
func checkHosts(host, listen string) error {
	if why := config.CheckHost(host); why != "" {
		return fmt.Errorf("laying out nodes: host %.100q: %s", host, why)
	}
	if _, err := netip.ParseAddr(listen); listen != "" && err != nil {
		return fmt.Errorf("laying out nodes: to listen on %.100q: want an IP address of the machine, without a port", listen)
	}
	return nil
}

// Multiaddr returns the address of the node's federation listener.
func (a Addresses) Multiaddr() string {
	kind := "dns"
	if ip, err := netip.ParseAddr(a.Host); err == nil {
		kind = "ip6"
		if ip.Is4() {
			kind = "ip4"
		}
	}
	return fmt.Sprintf("/%s/%s/tcp/%d", kind, a.Host, a.P2P)
}

// URL returns the address of the node's HTTP interface.
func (a Addresses) URL() string { return "http://" + a.hostPort(a.API) }

func (a Addresses) hostPort(port int) string { return net.JoinHostPort(a.Host, strconv.Itoa(port)) }

// listenOn returns what the node listens on for a port that the others reach at Host.
func (a Addresses) listenOn(port int) string {
	return net.JoinHostPort(cmp.Or(a.Listen, a.Host), strconv.Itoa(port))
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }
func peerFile(i int) string { return nodeName(i) + "/peer.pem" }

// peerFileOf returns the file of the i-th node's peer key after so many replacements.
func peerFileOf(i, replaced int) string {
	if replaced == 0 {
		return peerFile(i)
	}
	return fmt.Sprintf("%s/peer-%d.pem", nodeName(i), replaced+1)
}
func yamlFile(i int) string { return nodeName(i) + ".yaml" }

func (s *State) peers() []national.Peer {
	peers := make([]national.Peer, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		if n.Gone {
			continue
		}
		peers = append(peers, national.Peer{ID: n.Peer, Addrs: []string{n.Multiaddr()}})
		if n.NextPeer != "" {
			peers = append(peers, national.Peer{ID: n.NextPeer, Addrs: []string{n.Multiaddr()}})
		}
	}
	return peers
}

// Nodes takes in the national list and the CA certificate (PEM) that the coordinator gave, and writes the nodes'
// configurations, all of which pin the first list that was taken in. A partner has no certificate, and none is asked for.
// A configuration that is there stays as it is. It may be called again with a newer list. It returns the files that it wrote.
//
// Refused are: a list that its own keys did not sign, that lacks this province or has none of its keys, one in whose place
// another stands in the configurations (NotPinned, see Repin), and a certificate of another key or under another root.
func (p *Province) Nodes(nationalList, caPEM []byte) (written []string, err error) {
	d, err := p.following(nationalList)
	if err != nil {
		return nil, err
	}
	if err := p.checkPin(d); err != nil {
		return nil, err
	}
	p.National = d
	if p.Request.CAKey != nil {
		if err := p.takeCertificate(caPEM); err != nil {
			return nil, err
		}
	}
	if err := keydir.Write(filepath.Join(p.dir, NationalFile), nationalList); err != nil {
		return nil, err
	}
	if err := keydir.WriteJSON(filepath.Join(p.dir, stateFile), &p.State); err != nil {
		return nil, err
	}
	for i, n := range p.State.Nodes {
		path := filepath.Join(p.dir, yamlFile(i))
		if n.Gone || keydir.Exists(path) {
			continue
		}
		if err := p.writeConfig(i); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}

func (p *Province) takeCertificate(caPEM []byte) error {
	if len(caPEM) == 0 {
		return errors.New("taking in the CA certificate: none was named; --ca names the one that the coordinator gave")
	}
	chain, err := certs.ParsePEM(caPEM)
	if err != nil {
		return fmt.Errorf("reading the CA certificate: %w", err)
	}
	if err := p.checkCertificate(chain[0]); err != nil {
		return err
	}
	p.ca = chain[0]
	return keydir.Write(filepath.Join(p.dir, caCertificate), caPEM)
}

// founding returns how many nodes the cluster is started with. Those after them join.
func (p *Province) founding() int {
	if p.State.Founding == 0 {
		return len(p.State.Nodes)
	}
	return p.State.Founding
}

// writeConfig writes the configuration of the i-th node.
func (p *Province) writeConfig(i int) error {
	path := filepath.Join(p.dir, yamlFile(i))
	c := p.NodeConfig(i)
	if err := p.makeAlike(&c); err != nil {
		return err
	}
	text, err := yaml.Marshal(c)
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return config.Write(path, text)
}

// NodeConfig returns the configuration of the i-th node, counted from 0; its paths are relative to the folder. The
// national list must have been taken in.
func (p *Province) NodeConfig(i int) config.Config {
	c := config.Config{
		Province: string(p.Code), NationalPin: p.Pin.String(), Node: p.State.Nodes[i].ID,
		DataDir:    nodeName(i) + "/data",
		Cluster:    config.Cluster{Bootstrap: i < p.founding(), TLS: p.tls(i)},
		Federation: config.Federation{Identity: peerFileOf(i, p.State.Nodes[i].PeerKeys), Listen: p.State.Nodes[i].listenOn(p.State.Nodes[i].P2P)},
		API: config.API{
			Listen: p.State.Nodes[i].listenOn(p.State.Nodes[i].API), Allow: p.State.allowed(), Tokens: TokensFile,
		},
		Keys: config.Keys{Head: p.State.headFiles(), Subject: p.State.SubjectFiles, Operator: cmp.Or(p.State.OperatorFile, operatorKey)},
		Log:  config.Log{Level: "info"},
	}
	if !p.State.ClusterID.IsZero() {
		c.Cluster.ID = p.State.ClusterID.String()
	}
	c.Cluster.Members = p.members()
	if n := p.State.Nodes[i]; n.Listen != "" {
		c.Cluster.Listen = n.listenOn(n.Raft)
	}
	c.Cluster.Heartbeat, c.Federation.Exchange = config.Duration(defaultHeartbeat), config.Duration(defaultExchange)
	return c
}

// members returns the nodes that are in the cluster, or are to join it: the same for the configuration of each.
func (p *Province) members() (members []config.Member) {
	for i, n := range p.State.Nodes {
		if !n.Gone {
			members = append(members, config.Member{ID: n.ID, Address: n.hostPort(n.Raft), Joined: i >= p.founding()})
		}
	}
	return members
}

// writeMembers writes the members, and that they may ask each other, into all configurations that say otherwise, and returns their files. A
// node that left keeps what it has.
func (p *Province) writeMembers() (written []string, err error) {
	for _, path := range p.inUse() {
		cfg, err := config.Load(path)
		if err != nil {
			return written, err
		}
		allowed := p.State.allowedNow(cfg)
		if slices.Equal(cfg.Cluster.Members, p.members()) && slices.Equal(cfg.API.Allow, allowed) {
			continue
		}
		if err := config.SetAllowed(path, allowed); err != nil { // first: it goes by the members from before
			return written, err
		}
		if err := config.SetMembers(path, p.members()); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}

// Folder returns the path of the folder, against which the paths of NodeConfig stand.
func (p *Province) Folder() string { return p.dir }

// following reads a national list that can be taken in after the one that the folder has.
func (p *Province) following(raw []byte) (*national.Document, error) {
	d, err := p.readNational(raw)
	if err != nil {
		return nil, err
	}
	if err := p.checkKeys(d); err != nil {
		return nil, err
	}
	if p.National != nil && d.Sequence < p.National.Sequence {
		return nil, trust.Refuse(trust.Rollback, "national list %d, below %d, which the folder has", d.Sequence, p.National.Sequence)
	}
	return d, nil
}

// readNational reads a national list and checks that it is complete and has this province.
func (p *Province) readNational(raw []byte) (*national.Document, error) {
	d, err := national.Read(raw)
	if err != nil {
		return nil, err
	}
	if err := d.CheckPinned(d.Digest); err != nil { // the pin is made from it: what is asked is its own threshold
		return nil, err
	}
	if _, ok := d.Province(p.Code); !ok {
		return nil, trust.Refuse(trust.UnknownProvince, "national list %d has no province %s; the coordinator admits it with `hutong national admit`", d.Sequence, p.Code)
	}
	return d, nil
}

// Entry returns the province's entry in the national list; nil while there is none.
func (p *Province) Entry() *national.Province {
	if p.National == nil {
		return nil
	}
	entry, _ := p.National.Province(p.Code)
	return entry
}
