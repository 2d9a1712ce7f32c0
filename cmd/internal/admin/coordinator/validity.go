package coordinator

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The own root and the provinces' CAs last certs.MaxValidity, ten years. A renewal keeps the name
// and the key, so the certificates below stay valid.
const (
	year       = 365 * 24 * time.Hour
	backdating = time.Hour // of certificates, for machines whose clock is behind
	renewAhead = 6 * year  // more than the five years of an authority's certificate
)

// start returns the NotBefore of a CA that is wanted from since. An early date must not use up its
// lifetime.
func start(since, now trust.Time) trust.Time {
	return max(min(since, now), now.Add(-year)).Add(-backdating)
}

func due(c *certs.Certificate, now trust.Time) bool { return c.NotAfter < now.Add(renewAhead) }

func rootFor(name, operator string, key *sm2sig.PrivateKey, from trust.Time) ([]byte, error) {
	return certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName:   name,
		Organization: operator,
		IsCA:         true,
		PathLen:      -1,
		NotBefore:    from,
		NotAfter:     from.Add(certs.MaxValidity),
	}, key)
}

// renewRoot certifies the own root's key again if its certificate is due. The old certificate stays
// in the draft, for earlier credentials.
func (c *Coordinator) renewRoot(protector keyfile.Protector, now trust.Time) error {
	if !due(c.root, now) {
		return nil
	}

	key, err := keyfile.LoadSM2(filepath.Join(c.dir, rootKey), protector)
	if err != nil {
		return err
	}

	der, err := rootFor(c.root.CommonName(), c.Draft.Operator, key, start(now, now))
	if err != nil {
		return err
	}

	return c.useRoot(der, now)
}

// ReplaceRoot gives the coordinator's own root a new key and name, after a loss or a theft. The old
// root stays in the draft, for earlier credentials, and its key file is renamed. Admit then issues
// new CA certificates.
func (c *Coordinator) ReplaceRoot(protector keyfile.Protector, now trust.Time) (*certs.Certificate, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if c.root == nil {
		return nil, trust.Refuse(trust.Contradiction, "the coordinator has no root of its own")
	}

	path := filepath.Join(c.dir, rootKey)
	if keydir.Exists(path) {
		err := os.Rename(path, filepath.Join(c.dir, keydir.UnusedName(c.dir, "keys/root-retired-%d.pem", 1)))
		if err != nil {
			return nil, err
		}
	}

	key, err := keydir.NewKey(path, keyclient.RoleRoot, protector)
	if err != nil {
		return nil, err
	}

	der, err := rootFor(
		c.Draft.Operator+national.TrialRootName+" "+key.Public().ID().Short(),
		c.Draft.Operator,
		key,
		start(now, now),
	)
	if err == nil {
		err = c.useRoot(der, now)
	}

	return c.root, err
}

// useRoot adds a certificate of the own root's key to the draft. Later CA certificates are issued
// under it.
func (c *Coordinator) useRoot(der []byte, now trust.Time) (err error) {
	draft := c.Draft
	draft.Roots = append(slices.Clone(draft.Roots), der)
	if err := c.saveDraft(draft, now); err != nil { // first: after an interruption, the root is then still due
		return err
	}

	if c.root, err = certs.Parse(der); err != nil {
		return err
	}

	return keydir.WriteCertificate(filepath.Join(c.dir, rootCertificate), der)
}
