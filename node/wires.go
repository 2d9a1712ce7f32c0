package node

import (
	"cmp"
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

// A clusterCertificate is the content of cluster.tls or of cluster.tlcp.
type clusterCertificate interface {
	Expires() time.Time
	Deadlines() []expiry.Deadline
	CheckValidity() error
	protect(*consensus.Config)
}

type clusterTLS struct{ *clustertls.Files }

func (t clusterTLS) protect(c *consensus.Config) { c.TLS = t.Files }

type clusterTLCP struct {
	*tlcpnodes.Cluster
	own trust.Province
}

func (t clusterTLCP) protect(c *consensus.Config) { c.TLCP = t.Cluster }

// Deadlines implements clusterCertificate.
func (t clusterTLCP) Deadlines() []expiry.Deadline { return t.Cluster.Deadlines(t.own) }

// openClusterCertificate returns nil if the cluster uses plain TCP.
func openClusterCertificate(cfg *config.Config, guard keyfile.Guard, log *slog.Logger) (clusterCertificate, error) {
	if t := cfg.Cluster.TLCP; t != nil {
		channel, err := tlcpnodes.OpenCluster(server.Pair(cfg, t, guard, log), cfg.Code(), cfg.Node)
		if err != nil {
			return nil, err
		}
		return clusterTLCP{channel, cfg.Code()}, nil
	}
	files, err := openCertificate(cfg, guard, log)
	if files == nil {
		return nil, err
	}
	return clusterTLS{files}, nil
}

func (s *startup) openFederationTLCP() (err error) {
	if t := s.cfg.Federation.TLCP; t != nil {
		adopted := func() *national.Document { return registryAdapter{s.registry}.View().National }
		s.federationTLCP, err = tlcpnodes.OpenFederation(server.Pair(s.cfg, t, s.server.Guard, s.log), s.cfg.Code(), s.cfg.Node, adopted)
	}
	return err
}

// checkFederationTLCP checks the keys, name, dates and issuer of the pair. Only a running node has the national list for the rest.
func checkFederationTLCP(cfg *config.Config, guard keyfile.Guard) error {
	if cfg.Federation.TLCP == nil {
		return nil
	}
	channel, err := tlcpnodes.OpenFederation(server.Pair(cfg, cfg.Federation.TLCP, guard, nil), cfg.Code(), cfg.Node, nil)
	if err != nil {
		return err
	}
	return cmp.Or(channel.CheckValidity(), channel.CheckIssuer())
}

// pairDeadlines returns the expiry of the TLCP certificates for HTTP and the federation.
func (n *Node) pairDeadlines() (all []expiry.Deadline) {
	all = n.server.PairDeadlines()
	if n.federationTLCP != nil {
		all = append(all, n.federationTLCP.Deadlines(n.cfg.Code())...)
	}
	return all
}
