package nodetest

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/consensustest"
	raftport "github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/registry"
)

// A ClusterPort is the Raft port of a node that is not running.
type ClusterPort struct {
	*raftport.Port
	members consensustest.Servers
	id      string
}

// OpenClusterPort listens on a real socket with the node's TLS or TLCP. change edits the
// configuration first and may be nil.
func OpenClusterPort(n *Node, change func(*raftport.Config)) (p *ClusterPort, err error) {
	cfg := &n.Config
	p = &ClusterPort{id: cfg.Node}
	for _, m := range cfg.Cluster.Members {
		p.members.Add(m.ID, m.Address)
	}

	portConfig := raftport.Config{
		BindAddr:      cfg.LocalMember().Address,
		LocalProvince: cfg.ProvinceCode(),
		Members:       p.members.All,
	}
	if t := cfg.Cluster.TLS; t != nil {
		portConfig.Credentials, err = clustertls.Open(clustertls.Config{
			Province:        portConfig.LocalProvince,
			NodeID:          cfg.Node,
			CertificateFile: t.CertificateFile,
			KeyFile:         t.KeyFile,
			CAFile:          t.CAFile,
			Protector:       Protector,
			Logger:          n.Logger,
		})
	} else {
		portConfig.SecureChannel, err = tlcpnodes.OpenCluster(
			tlcpcert.Config{Paths: *cfg.Cluster.TLCP, LoadKey: tlcpcerttest.LoadKey},
			portConfig.LocalProvince,
			cfg.Node,
		)
	}

	if err != nil {
		return nil, err
	}

	if change != nil {
		change(&portConfig)
	}

	p.Port, err = raftport.Listen(portConfig)
	return p, err
}

// Handshake connects to another port, sends one byte and disconnects. It returns the errors of both
// ends. A failure closes the other port.
func (p *ClusterPort) Handshake(target *ClusterPort) error {
	acceptErr := make(chan error, 1)
	go func() {
		conn, err := target.Accept()
		if err == nil {
			_, err = io.ReadFull(conn, make([]byte, 1))
			_ = conn.Close()
		}

		acceptErr <- err
	}()

	address := target.members[0].Address
	for _, m := range target.members {
		if string(m.ID) == target.id {
			address = m.Address
		}
	}

	conn, err := p.Dial(address, time.Minute)
	if err != nil {
		return errors.Join(err, target.Close(), <-acceptErr)
	}
	defer conn.Close()

	_, err = conn.Write([]byte{0})
	return errors.Join(err, <-acceptErr)
}

// A FederationPort is the libp2p transport of a node that is not running.
type FederationPort struct{ *transport.Transport }

// OpenPort listens on a real socket like the node, and admits the peers of the national list.
// change edits the configuration first and may be nil.
func (f *Federation) OpenPort(n *Node, change func(*transport.Config)) (p *FederationPort, err error) {
	cfg := &n.Config
	transportConfig := transport.Config{
		Listen:     cfg.Federation.Listen,
		Logger:     n.Logger,
		Registerer: prometheus.NewRegistry(),
		OnReject:   func(string) {},
	}
	transportConfig.Identity, err = keyfile.LoadPeerKey(
		filepath.Join(filepath.Dir(n.ConfigFile), cfg.Federation.IdentityFile),
		cfg.Node,
		Protector,
	)
	if t := cfg.Federation.TLCP; t != nil && err == nil {
		transportConfig.TLCP, err = tlcpnodes.OpenFederation(
			tlcpcert.Config{Paths: *t, LoadKey: tlcpcerttest.LoadKey},
			cfg.ProvinceCode(),
			cfg.Node,
			f.National,
		)
	}

	if err != nil {
		return nil, err
	}

	if change != nil {
		change(&transportConfig)
	}

	p = new(FederationPort)
	if p.Transport, err = transport.Open(transportConfig); err != nil {
		return nil, err
	}

	p.SetAdmittedPeers(
		admission.DerivePeerSet(&registry.View{National: f.National()}, cfg.ProvinceCode(), p.Host().ID()),
	)
	return p, nil
}

// Handshake connects to another port, waits for its response to libp2p's identify request, and
// disconnects.
func (p *FederationPort) Handshake(ctx context.Context, target *FederationPort) error {
	id := target.Host().ID()

	// A forced dial bypasses the backoff.
	if err := p.Host().Connect(network.WithForceDirectDial(ctx, ""), peer.AddrInfo{ID: id}); err != nil {
		return err
	}

	if !target.IsConnected(p.Host().ID()) {
		return errors.New("the other port dropped the connection")
	}

	return p.Host().Network().ClosePeer(id)
}
