package nodetest

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/tlcpcerttest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// NewNodeCA returns a new CA under the world's root that may certify the nodes of p in the
// federation.
func NewNodeCA(w *trusttest.World, p *trusttest.Province) *tlcpcert.CA {
	key := trusttest.NewKey()
	t := certs.Template{CommonName: string(p.Code), Organization: p.Entry.NameZH, IsCA: true}
	return &tlcpcert.CA{Key: key, Certificate: w.Root.Certify(t, key.Public())}
}

// writeTLCPPairs gives each node TLCP pairs for the cluster and the federation.
func writeTLCPPairs(c *localnet.Cluster, provincialCA *tlcpcert.CA) error {
	clusterCA := trusttest.Must(tlcpcert.NewCA("cluster", trusttest.NewKey(), time.Now()))
	caFile := filepath.Join(c.Dir, "tlcp-nodes-ca.pem")
	return errors.Join(keyfile.WriteNew(caFile, clusterCA.PEM()), localnet.Parallel(c.Nodes, func(n *Node) error {
		cfg := &n.Config
		dir := filepath.Dir(n.ConfigFile)
		subject := tlcpnodes.NodeSubject(c.Province, n.Config.Node)
		cfg.Cluster.TLCP = new(tlcpcert.PathsFor(filepath.Join(dir, "tlcp-cluster.pem"), caFile))
		cfg.Federation.TLCP = new(tlcpcert.PathsFor(filepath.Join(dir, "tlcp-federation.pem"), ""))
		return errors.Join(
			tlcpcerttest.WritePair(clusterCA, subject, *cfg.Cluster.TLCP),
			tlcpcerttest.WritePair(provincialCA, subject, *cfg.Federation.TLCP),
		)
	}))
}
