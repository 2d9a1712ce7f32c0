package localnet

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Settings take the place of a key directory: they sign the province settings of the nodes and
// mirrors that point to them. They are safe for concurrent use.
type Settings struct {
	Key       *sm2sig.PrivateKey
	DraftFile string // an access.yaml for the functions of package access; see Node.PublishSettings

	mu           sync.Mutex
	lastDocument settings.Document
	lastEnvelope []byte
	nodes        []*Node // the nodes that have been configured, excluding mirrors
}

// NewSettings makes a key, and a draft without entries in dir.
func NewSettings(dir string) (*Settings, error) {
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		return nil, err
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	s := &Settings{Key: key, DraftFile: filepath.Join(dir, "access.yaml")}
	return s, access.CreateTokenFile(s.DraftFile)
}

// sign returns the document with the draft's entries and the shared settings of n. It reuses the
// previous document if they are unchanged, unless force is set. A mirror gets the shared settings
// of the previous document.
func (s *Settings) sign(n *Node, force bool) (_ []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	doc := s.lastDocument
	if doc.Access, err = access.ListPrincipals(s.DraftFile); err != nil {
		return nil, err
	}

	if n.Config.Mirror == nil {
		sharedSettings, err := n.Config.SharedSettings().Render()
		if err != nil {
			return nil, err
		}

		doc.Province = n.Config.ProvinceCode()
		doc.Cluster = n.Config.Cluster.ID
		doc.Shared = string(sharedSettings)
		if !slices.Contains(s.nodes, n) {
			s.nodes = append(s.nodes, n)
		}
	}

	if force ||
		s.lastEnvelope == nil ||
		doc.Shared != s.lastDocument.Shared ||
		doc.Cluster != s.lastDocument.Cluster ||
		!slices.EqualFunc(doc.Access, s.lastDocument.Access, access.Principal.Equal) {
		doc.Number++
		doc.Issued = trust.TimeOf(time.Now())
		if n.Clock != nil {
			doc.Issued = trust.TimeOf(n.Clock())
		}

		s.lastDocument = doc
		s.lastEnvelope, err = settings.Sign(doc, s.Key)
	}

	return s.lastEnvelope, err
}

// writeSettingsFile writes the newest document into the directory of n, as a new bundle would.
func (n *Node) writeSettingsFile() error {
	raw, err := n.Settings.sign(n, false)
	if err != nil {
		return err
	}

	return os.WriteFile(filepath.Join(filepath.Dir(n.ConfigFile), config.SettingsFile), raw, 0o600)
}

// SignSettings returns a new document with the draft's entries and the shared settings in n.Config.
func (n *Node) SignSettings() ([]byte, error) { return n.Settings.sign(n, true) }

// PublishSettings sends the result of SignSettings to n, or to another node if n is stopped. That
// node passes the document on to all nodes that it can reach. If no node is running, the document
// is written to each node's directory, as with a new bundle.
func (n *Node) PublishSettings() error {
	raw, err := n.SignSettings()
	if err != nil {
		return err
	}

	n.Settings.mu.Lock()
	nodes := append([]*Node{n}, n.Settings.nodes...)
	n.Settings.mu.Unlock()
	i := slices.IndexFunc(nodes, (*Node).IsRunning)
	if i < 0 {
		for _, stoppedNode := range nodes {
			err = errors.Join(
				err,
				os.WriteFile(filepath.Join(filepath.Dir(stoppedNode.ConfigFile), config.SettingsFile), raw, 0o600),
			)
		}

		return err
	}

	return Retry(
		context.Background(),
		nodes[i].Name+" to accept the province settings",
		Timeout,
		func(ctx context.Context) error {
			_, err := client.RetryWhileBusy(ctx, func() (any, error) {
				return nodes[i].Client.PublishSettings(ctx, raw)
			})
			if p, ok := errors.AsType[*client.ProblemError](err); ok && p.Status != http.StatusServiceUnavailable {
				return Permanent(err)
			}

			return err
		},
		nodes[i],
	)
}

// AddToken publishes a new token for principal, and returns it.
func (n *Node) AddToken(principal access.Principal) (string, error) {
	principal.Machine = principal.Machine || principal.IsMirror()
	token, err := access.AddPrincipal(n.Settings.DraftFile, principal)
	if err != nil {
		return "", err
	}

	return token, n.PublishSettings()
}

// AddOperator is AddToken for an operator.
func (n *Node) AddOperator(name string) (string, error) {
	return n.AddToken(access.Principal{Name: name, Role: access.RoleOperator})
}

// EnrolCertificate publishes a login certificate for principal.
func (n *Node) EnrolCertificate(principal access.Principal, c *certs.Certificate) error {
	if err := access.EnrolCertificate(n.Settings.DraftFile, principal, c); err != nil {
		return err
	}

	return n.PublishSettings()
}

// RemoveAccess publishes a document from which the entries with the given name or digest are
// removed.
func (n *Node) RemoveAccess(nameOrDigest string) error {
	if _, err := access.RemovePrincipals(n.Settings.DraftFile, nameOrDigest); err != nil {
		return err
	}

	return n.PublishSettings()
}
