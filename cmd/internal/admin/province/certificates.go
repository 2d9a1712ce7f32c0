package province

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
)

const (
	clusterKey = "keys/cluster-ca.pem" // signs the certificates of the nodes; can be kept offline
	clusterCA  = "cluster-ca.pem"
)

func certificateFile(i int) string { return nodeName(i) + "/cluster.pem" }

func certificateKeyFile(i int) string { return nodeName(i) + "/cluster-key.pem" }

// makeCertificates creates the cluster's CA and a certificate for each node.
func makeCertificates(dir string, guard keyfile.Guard, s *State, now time.Time) error {
	ca, err := clustertls.NewAuthority(s.Code, now)
	if err != nil {
		return err
	}
	err = errors.Join(
		keyfile.SaveECDSA(filepath.Join(dir, clusterKey), keyholder.RoleOfflineSecret, ca.Key, guard),
		keydir.Write(filepath.Join(dir, clusterCA), ca.PEM()),
	)
	for i := range s.Nodes {
		if err != nil {
			return err
		}
		err = makeCertificate(dir, guard, s, ca, i, now)
	}
	return err
}

// makeCertificate creates the key and certificate of the i-th node.
func makeCertificate(dir string, guard keyfile.Guard, s *State, ca *clustertls.Authority, i int, now time.Time) error {
	key, err := clustertls.NewKey()
	if err != nil {
		return err
	}
	if err := keyfile.SaveECDSA(filepath.Join(dir, certificateKeyFile(i)), keyholder.RoleSecret, key, guard); err != nil {
		return err
	}
	return certify(dir, s, ca, i, &key.PublicKey, now)
}

func certify(dir string, s *State, ca *clustertls.Authority, i int, public *ecdsa.PublicKey, now time.Time) error {
	text, err := ca.Issue(s.Code, s.Nodes[i].ID, public, now, now.AddDate(0, 0, clustertls.DefaultDays))
	if err != nil {
		return err
	}
	return keydir.Write(filepath.Join(dir, certificateFile(i)), text)
}

func (c *Cluster) openCA(guard keyfile.Guard) (*clustertls.Authority, error) {
	certificates, err := keydir.Parse(filepath.Join(c.dir, clusterCA), clustertls.Parse)
	if err != nil {
		return nil, fmt.Errorf("opening the CA of the cluster: %w", err)
	}
	key, err := keyfile.LoadECDSA(filepath.Join(c.dir, clusterKey), guard)
	if err != nil {
		return nil, err
	}
	for _, cert := range certificates {
		if public, ok := cert.PublicKey.(*ecdsa.PublicKey); ok && public.Equal(key.Public()) {
			return &clustertls.Authority{Key: key, Certificate: cert}, nil
		}
	}
	return nil, fmt.Errorf("opening the CA of the cluster: no certificate in %s is for the key in %s", clusterCA, clusterKey)
}

// Renew issues new TLS and TLCP certificates for each node's existing keys and returns the replaced files. Running nodes use them from their next
// connection on.
func (c *Cluster) Renew(guard keyfile.Guard, now time.Time) (written []string, err error) {
	ca, err := c.openCA(guard)
	if err != nil {
		return nil, err
	}
	for i, n := range c.state.Nodes {
		if n.Gone {
			continue
		}
		key, err := keyfile.LoadECDSA(filepath.Join(c.dir, certificateKeyFile(i)), guard)
		if err != nil {
			return written, err
		}
		if err := certify(c.dir, c.state, ca, i, &key.PublicKey, now); err != nil {
			return written, err
		}
		written = append(written, filepath.Join(c.dir, certificateFile(i)))
	}
	pairs, err := c.TLCP().renew(c.state, c.state.TLCPWires, guard, now)
	return append(written, pairs...), err
}

// tls returns the TLS section of the i-th node's configuration, or nil if the node has no certificate.
func (c *Cluster) tls(i int) *config.TLS {
	if !keydir.Exists(filepath.Join(c.dir, certificateFile(i))) {
		return nil
	}
	return &config.TLS{Certificate: certificateFile(i), Key: certificateKeyFile(i), CA: clusterCA}
}
