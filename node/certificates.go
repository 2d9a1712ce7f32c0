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

// A clusterCertificate holds the TLS certificate or the TLCP certificate pair that secures the
// traffic within the cluster. The zero value means plain TCP.
type clusterCertificate struct {
	tls           *clustertls.Reloader
	tlcp          *tlcpnodes.ClusterChannel
	localProvince trust.Province
}

func openClusterCertificate(
	cfg *config.Config,
	protector keyfile.Protector,
	log *slog.Logger,
) (cert clusterCertificate, err error) {
	cert.localProvince = cfg.ProvinceCode()
	if tlcpConfig := cfg.Cluster.TLCP; tlcpConfig != nil {
		cert.tlcp, err = tlcpnodes.OpenCluster(
			server.TLCPPairConfig(cfg, tlcpConfig, protector, log),
			cert.localProvince,
			cfg.Node,
		)
	} else if tlsConfig := cfg.Cluster.TLS; tlsConfig != nil {
		cert.tls, err = clustertls.Open(clustertls.Config{
			Province:        cert.localProvince,
			NodeID:          cfg.Node,
			CertificateFile: tlsConfig.CertificateFile,
			KeyFile:         tlsConfig.KeyFile,
			CAFile:          tlsConfig.CAFile,
			FileVerifier:    cfg.SourceFile.Verifier,
			Protector:       protector,
			Logger:          log.With("part", "consensus"),
		})
	}

	return cert, err
}

func (n *Node) openClusterCertificate() (err error) {
	n.clusterCert, err = openClusterCertificate(n.server.Config, n.server.Protector, n.server.Log)
	return err
}

func (c clusterCertificate) applyTo(registryCfg *consensus.Config) {
	if c.tlcp != nil {
		registryCfg.TLCP = c.tlcp
	} else if c.tls != nil {
		registryCfg.TLS = c.tls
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

// ExpiresAt implements operate.ClusterCertificate.
func (c clusterCertificate) ExpiresAt() time.Time {
	if c.tlcp != nil {
		return c.tlcp.ExpiresAt()
	} else if c.tls != nil {
		return c.tls.ExpiresAt()
	}

	return time.Time{}
}

// Deadlines implements operate.ClusterCertificate.
func (c clusterCertificate) Deadlines() []expiry.Deadline {
	if c.tlcp != nil {
		return c.tlcp.Deadlines(c.localProvince)
	} else if c.tls != nil {
		return c.tls.Deadlines()
	}

	return nil
}

func (n *Node) openFederationTLCP() (err error) {
	s := n.server
	if tlcpConfig := s.Config.Federation.TLCP; tlcpConfig != nil {
		currentNationalList := func() *national.Document { return s.PublishedRegistry.View().National }
		n.federationTLCP, err = tlcpnodes.OpenFederation(
			server.TLCPPairConfig(s.Config, tlcpConfig, s.Protector, s.Log),
			s.Config.ProvinceCode(),
			s.Config.Node,
			currentNationalList,
		)
	}

	return err
}

// checkFederationTLCP checks the keys, name, validity period and issuer of the federation's TLCP
// certificate pair. The remaining checks need the national list, which only a running node has.
func checkFederationTLCP(cfg *config.Config, protector keyfile.Protector) error {
	if cfg.Federation.TLCP == nil {
		return nil
	}

	channel, err := tlcpnodes.OpenFederation(
		server.TLCPPairConfig(cfg, cfg.Federation.TLCP, protector, nil),
		cfg.ProvinceCode(),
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

// tlcpDeadlines returns the expiry times of the TLCP certificates for HTTP and the federation.
func (n *Node) tlcpDeadlines() (deadlines []expiry.Deadline) {
	deadlines = n.server.TLCPDeadlines()
	if n.federationTLCP != nil {
		deadlines = append(deadlines, n.federationTLCP.Deadlines(n.server.Config.ProvinceCode())...)
	}

	return deadlines
}

func (n *Node) tlcpWarnings() []string { return n.federationTLCP.Warnings() }
