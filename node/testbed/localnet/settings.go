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
	Key   *sm2sig.PrivateKey
	Draft string // an access.yaml for the functions of package access; see Node.PublishSettings

	mu    sync.Mutex
	last  settings.Document
	raw   []byte
	nodes []*Node // that have been configured, without mirrors
}

// NewSettings makes a key, and a draft without entries in dir.
func NewSettings(dir string) (*Settings, error) {
	key, err := sm2sig.Generate(rand.Reader)
	s := &Settings{Key: key, Draft: filepath.Join(dir, "access.yaml")}
	return s, errors.Join(err, os.MkdirAll(dir, 0o700), access.CreateTokenFile(s.Draft))
}

// sign returns the document with the draft's entries and the shared settings of n. It keeps the last
// one if they are the same, unless anew is set. A mirror gets the shared settings of the last one.
func (s *Settings) sign(n *Node, anew bool) (_ []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	d := s.last
	if d.Access, err = access.List(s.Draft); err != nil {
		return nil, err
	}

	if n.Config.Mirror == nil {
		shared, err := n.Config.SharedSettings().Render()
		if err != nil {
			return nil, err
		}

		d.Province = n.Config.ProvinceCode()
		d.Cluster = n.Config.Cluster.ID
		d.Shared = string(shared)
		if !slices.Contains(s.nodes, n) {
			s.nodes = append(s.nodes, n)
		}
	}

	if anew ||
		s.raw == nil ||
		d.Shared != s.last.Shared ||
		d.Cluster != s.last.Cluster ||
		!slices.EqualFunc(d.Access, s.last.Access, access.Principal.Equal) {
		d.Number = d.Number + 1
		d.Issued = trust.TimeOf(time.Now())
		if n.Clock != nil {
			d.Issued = trust.TimeOf(n.Clock())
		}

		s.last = d
		s.raw, err = settings.Sign(d, s.Key)
	}

	return s.raw, err
}

// pack writes the newest document into the directory of n, as a new bundle would.
func (n *Node) pack() error {
	raw, err := n.Settings.sign(n, false)
	if err != nil {
		return err
	}

	return os.WriteFile(filepath.Join(filepath.Dir(n.ConfigFile), config.SettingsFile), raw, 0o600)
}

// SignSettings returns a new document with the draft's entries and the shared settings in n.Config.
func (n *Node) SignSettings() ([]byte, error) { return n.Settings.sign(n, true) }

// PublishSettings sends the result of SignSettings to n, or to another node if n is stopped, and
// that node passes it to all that it reaches. If none runs, all get it as in a new bundle.
func (n *Node) PublishSettings() error {
	raw, err := n.SignSettings()
	if err != nil {
		return err
	}

	n.Settings.mu.Lock()
	all := append([]*Node{n}, n.Settings.nodes...)
	n.Settings.mu.Unlock()
	i := slices.IndexFunc(all, (*Node).Running)
	if i < 0 {
		for _, stopped := range all {
			err = errors.Join(
				err,
				os.WriteFile(filepath.Join(filepath.Dir(stopped.ConfigFile), config.SettingsFile), raw, 0o600),
			)
		}

		return err
	}

	return Retry(
		context.Background(),
		all[i].Name+" to accept the province settings",
		Timeout,
		func(ctx context.Context) error {
			_, err := all[i].Client.PublishSettings(ctx, raw)
			if p, ok := errors.AsType[*client.ProblemError](err); ok && p.Status != http.StatusServiceUnavailable {
				return Permanent(err)
			}

			return err
		},
		all[i],
	)
}

// AddToken publishes a new token for who, and returns it.
func (n *Node) AddToken(who access.Principal) (string, error) {
	who.Machine = who.Machine || who.IsMirror()
	token, err := access.Add(n.Settings.Draft, who)
	if err != nil {
		return "", err
	}

	return token, n.PublishSettings()
}

// AddOperator is AddToken for an operator.
func (n *Node) AddOperator(name string) (string, error) {
	return n.AddToken(access.Principal{Name: name, Role: access.RoleOperator})
}

// Enrol publishes a log-in certificate for who.
func (n *Node) Enrol(who access.Principal, c *certs.Certificate) error {
	if err := access.Enrol(n.Settings.Draft, who, c); err != nil {
		return err
	}

	return n.PublishSettings()
}

// Withdraw publishes a document without the entries with a name or a digest.
func (n *Node) Withdraw(nameOrDigest string) error {
	if _, err := access.Remove(n.Settings.Draft, nameOrDigest); err != nil {
		return err
	}

	return n.PublishSettings()
}
