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

// The coordinator's own root and the provinces' CAs are valid for certs.MaxValidity, which is ten
// years. A renewal keeps the name and the key, so the certificates issued under them stay valid.
const (
	year          = 365 * 24 * time.Hour
	certBackdate  = time.Hour // allows for machines whose clock is behind
	renewalWindow = 6 * year  // more than the five years of an authority's certificate
)

// caNotBefore returns the NotBefore of a CA that should be valid from requestedStart. The result is
// limited so that an early date does not use up the CA's lifetime.
func caNotBefore(requestedStart, now trust.Time) trust.Time {
	return max(min(requestedStart, now), now.Add(-year)).Add(-certBackdate)
}

func isDueForRenewal(cert *certs.Certificate, now trust.Time) bool {
	return cert.NotAfter < now.Add(renewalWindow)
}

func issueRootCertificate(name, operator string, key *sm2sig.PrivateKey, notBefore trust.Time) ([]byte, error) {
	return certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName:   name,
		Organization: operator,
		IsCA:         true,
		PathLen:      -1,
		NotBefore:    notBefore,
		NotAfter:     notBefore.Add(certs.MaxValidity),
	}, key)
}

// renewRootIfDue issues a new certificate for the key of the coordinator's own root if the current
// one is due for renewal. The old certificate stays in the draft, for earlier credentials.
func (c *Coordinator) renewRootIfDue(protector keyfile.Protector, now trust.Time) error {
	if !isDueForRenewal(c.ownRoot, now) {
		return nil
	}

	key, err := keyfile.LoadSM2(filepath.Join(c.dir, rootKeyFile), protector)
	if err != nil {
		return err
	}

	der, err := issueRootCertificate(c.ownRoot.CommonName(), c.Draft.Operator, key, caNotBefore(now, now))
	if err != nil {
		return err
	}

	return c.setOwnRoot(der, now)
}

// ReplaceRoot gives the coordinator's own root a new key and name, after a loss or a theft. The old
// root stays in the draft, for earlier credentials, and its key file is renamed. Admit then issues
// new CA certificates.
func (c *Coordinator) ReplaceRoot(protector keyfile.Protector, now trust.Time) (*certs.Certificate, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if c.ownRoot == nil {
		return nil, trust.Refuse(trust.Contradiction, "the coordinator has no root of its own")
	}

	path := filepath.Join(c.dir, rootKeyFile)
	if keydir.Exists(path) {
		err := os.Rename(path, filepath.Join(c.dir, keydir.UnusedName(c.dir, "keys/root-retired-%d.pem", 1)))
		if err != nil {
			return nil, err
		}
	}

	key, err := keydir.CreateKeyFile(path, keyclient.RoleRoot, protector)
	if err != nil {
		return nil, err
	}

	der, err := issueRootCertificate(
		c.Draft.Operator+national.TrialRootName+" "+key.Public().ID().Short(),
		c.Draft.Operator,
		key,
		caNotBefore(now, now),
	)
	if err != nil {
		return c.ownRoot, err
	}

	err = c.setOwnRoot(der, now)
	return c.ownRoot, err
}

// setOwnRoot adds a certificate for the key of the coordinator's own root to the draft. Later CA
// certificates are issued under it.
func (c *Coordinator) setOwnRoot(der []byte, now trust.Time) (err error) {
	draft := c.Draft
	draft.Roots = append(slices.Clone(draft.Roots), der)
	// Save the draft first, so that the root is still due for renewal after an interruption.
	if err := c.saveDraft(draft, now); err != nil {
		return err
	}

	if c.ownRoot, err = certs.Parse(der); err != nil {
		return err
	}

	return keydir.WriteCertificate(filepath.Join(c.dir, rootCertFile), der)
}
