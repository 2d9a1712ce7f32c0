package node

import (
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A clusterCertificate is the TLS certificate or the TLCP pair for the cluster. The zero value
// stands for plain TCP.
type clusterCertificate struct {
	tls  *clustertls.Files
	tlcp *tlcpnodes.Cluster
	own  trust.Province
}

func openClusterCertificate(
	cfg *config.Config,
	protector keyfile.Protector,
	log *slog.Logger,
) (c clusterCertificate, err error) {
	c.own = cfg.Code()
	if t := cfg.Cluster.TLCP; t != nil {
		c.tlcp, err = tlcpnodes.OpenCluster(server.Pair(cfg, t, protector, log), c.own, cfg.Node)
	} else if t := cfg.Cluster.TLS; t != nil {
		c.tls, err = clustertls.Open(clustertls.Config{
			Province:    c.own,
			Node:        cfg.Node,
			Certificate: t.Certificate,
			Key:         t.Key,
			CA:          t.CA,
			Signed:      cfg.Source.Signed,
			Protector:   protector,
			Logger:      log.With("part", "consensus"),
		})
	}

	return c, err
}

func (n *Node) openClusterCertificate() (err error) {
	n.certificate, err = openClusterCertificate(n.server.Config, n.server.Protector, n.server.Log)
	return err
}

func (c clusterCertificate) protect(registry *consensus.Config) {
	if c.tlcp != nil {
		registry.TLCP = c.tlcp
	} else if c.tls != nil {
		registry.TLS = c.tls
	}
}

func (c clusterCertificate) checkValidity() error {
	if c.tlcp != nil {
		return c.tlcp.CheckValidity()
	} else if c.tls != nil {
		return c.tls.CheckValidity()
	}

	return nil
}

// Expires implements operate.Certificate.
func (c clusterCertificate) Expires() time.Time {
	if c.tlcp != nil {
		return c.tlcp.Expires()
	} else if c.tls != nil {
		return c.tls.Expires()
	}

	return time.Time{}
}

// Deadlines implements operate.Certificate.
func (c clusterCertificate) Deadlines() []expiry.Deadline {
	if c.tlcp != nil {
		return c.tlcp.Deadlines(c.own)
	} else if c.tls != nil {
		return c.tls.Deadlines()
	}

	return nil
}

func (n *Node) openFederationTLCP() (err error) {
	s := n.server
	if t := s.Config.Federation.TLCP; t != nil {
		accepted := func() *national.Document { return s.Published.View().National }
		n.federationTLCP, err = tlcpnodes.OpenFederation(
			server.Pair(s.Config, t, s.Protector, s.Log),
			s.Config.Code(),
			s.Config.Node,
			accepted,
		)
	}

	return err
}

// checkFederationTLCP checks the keys, name, dates and issuer of the pair. Only a running node has
// the national list for the rest.
func checkFederationTLCP(cfg *config.Config, protector keyfile.Protector) error {
	if cfg.Federation.TLCP == nil {
		return nil
	}

	channel, err := tlcpnodes.OpenFederation(
		server.Pair(cfg, cfg.Federation.TLCP, protector, nil),
		cfg.Code(),
		cfg.Node,
		nil,
	)
	if err != nil {
		return err
	}

	if err := channel.CheckValidity(); err != nil {
		return err
	}

	return channel.CheckIssuer()
}

// pairDeadlines returns the expiry of the TLCP certificates for HTTP and the federation.
func (n *Node) pairDeadlines() (all []expiry.Deadline) {
	all = n.server.PairDeadlines()
	if n.federationTLCP != nil {
		all = append(all, n.federationTLCP.Deadlines(n.server.Config.Code())...)
	}

	return all
}

func (n *Node) pairWarnings() []string { return n.federationTLCP.Warnings() }
