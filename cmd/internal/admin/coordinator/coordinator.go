// Package coordinator manages the key directory of the national coordinator, who admits provinces
// by publishing the national list. Several people must sign each list, often on different days, so
// the directory keeps the list between the steps.
//
//	keys/national-1.pem …       sign national lists; each belongs to a different person, who may keep it elsewhere
//	keys/national-1.memory/     what that key has signed; see package signer
//	keys/root.pem, root.pem     the key and certificate of the coordinator's own root, unless it was founded on existing roots
//	draft.json                  the content of the next national list
//	pending.json                the list that is being signed
//	national.json               the list to pass on: to the signers while it lacks signatures, then to the provinces
//	discarded/                  the lists that must never be published
//	published/                  the published lists
//
// Keys are never overwritten, and every completed list is the successor of the last published one.
// A change of the draft would invalidate the signatures collected so far, so it fails with
// signing.ErrPending while a list is being signed. The package prints nothing and does not use the
// network.
package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

const (
	draftFile       = "draft.json"
	newestFile      = "national.json"
	rootCertificate = "root.pem"
	keyFile         = "keys/national-%d.pem"
	rootKey         = "keys/root.pem"
)

// Options configure a new coordinator. Zero Keys and Threshold mean 2 of 3. A zero Policy means the
// default policy.
type Options struct {
	Operator  string         // display name
	Keys      int            // number of keys to generate
	Signers   []national.Key // keys that stay with their signers
	Threshold int
	Policy    national.Policy
	Since     trust.Time // start of the own root's validity, at most a year ago; default: now
	// Roots are results of ReadRoots. With any, the coordinator gets no root of its own.
	Roots []*certs.Certificate
}

// A Draft holds the parts of the national list that the coordinator chooses.
type Draft struct {
	Operator  string              `json:"operator"`
	Keys      []national.Key      `json:"keys"`
	Threshold int                 `json:"threshold"`
	Roots     [][]byte            `json:"roots"`
	Provinces []national.Province `json:"provinces"` // in ascending order of Code
	Policy    national.Policy     `json:"policy"`

	RevokedCertificates []national.RootCRL    `json:"revokedCertificates,omitzero"`
	OutsideCodes        []pattern.OutsideCode `json:"outsideCodes,omitzero"`
	Catalogue           national.Catalogue    `json:"catalogue,omitzero"`
	// no command sets them; they are kept from the list before
	Extensions trust.Extensions `json:"extensions,omitzero"`
	// Behind lists the provinces that could not read Policy.FormatVersion when it was raised. The
	// preview shows them.
	Behind []trust.Province `json:"behind,omitzero"`
}

// A Coordinator is a loaded key directory. It is not safe for concurrent use.
type Coordinator struct {
	*signing.Lifecycle[national.Document]
	Draft Draft
	// AllDiscarded lets Sign replace any file that the key has signed with the same number. It is a
	// statement of the key's owner.
	AllDiscarded bool

	dir  string
	root *certs.Certificate // its own, or nil
}

// Create creates dir with new keys, protected by protector. Without o.Roots it also creates a root.
func Create(dir string, protector keyfile.Protector, o Options, now trust.Time) (*Coordinator, error) {
	if o.Keys == 0 && len(o.Signers) == 0 && o.Threshold == 0 {
		o.Keys = 3
		o.Threshold = 2
	}

	if n := o.Keys + len(o.Signers); o.Keys < 0 || o.Threshold < 1 || o.Threshold > n || n > 9 {
		return nil, fmt.Errorf(
			"creating a coordinator: threshold %d of %d keys, want at most 9 keys and a threshold they can reach",
			o.Threshold, n,
		)
	}

	if err := checkDistinct(o.Signers); err != nil {
		return nil, err
	}

	if err := national.CheckText("operator", o.Operator); err != nil {
		return nil, err
	}

	o.Policy = cmp.Or(o.Policy, national.DefaultPolicy())
	o.Since = start(cmp.Or(o.Since, now), now)
	if err := makeDirectory(dir, len(o.Roots) == 0); err != nil {
		return nil, err
	}

	if err := populate(dir, protector, o); err != nil {
		return nil, fmt.Errorf("creating %s: %w", dir, err)
	}

	return Load(dir)
}

// makeDirectory accepts a directory with input files, or with the keys of an interrupted Create.
func makeDirectory(dir string, ownRoot bool) error {
	has := func(name string) bool { return keydir.Exists(filepath.Join(dir, name)) }
	published, _ := os.ReadDir(filepath.Join(dir, "published"))
	if len(published) > 0 || has(draftFile) || has(newestFile) {
		return fmt.Errorf("creating directory %s: %w", dir, keydir.ErrNotEmpty)
	}

	if ownRoot && has(rootCertificate) && !has(rootKey) {
		return fmt.Errorf("%s exists; to found the federation on it, name it with --root",
			filepath.Join(dir, rootCertificate))
	}

	return errors.Join(
		os.MkdirAll(filepath.Join(dir, "keys"), 0o700),
		os.MkdirAll(filepath.Join(dir, "published"), 0o700),
	)
}

// keyAt generates the key at path, unless an interrupted command has done so.
func keyAt(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.NewKey(path, role, protector)
}

func populate(dir string, protector keyfile.Protector, o Options) error {
	draft := Draft{Operator: o.Operator, Threshold: o.Threshold, Policy: o.Policy, Provinces: []national.Province{}}
	for i := range o.Keys {
		if err := draft.addKey(filepath.Join(dir, fmt.Sprintf(keyFile, i+1)), protector); err != nil {
			return err
		}
	}

	draft.Keys = append(draft.Keys, o.Signers...)
	if len(o.Roots) > 0 {
		return keydir.WriteJSON(filepath.Join(dir, draftFile), draft.withRoots(o.Roots))
	}

	root, err := keyAt(filepath.Join(dir, rootKey), keyclient.RoleRoot, protector)
	if err != nil {
		return err
	}

	der, err := rootFor(o.Operator+national.TrialRootName, o.Operator, root, o.Since)
	if err != nil {
		return err
	}

	draft.Roots = [][]byte{der}
	return errors.Join(
		keydir.WriteCertificate(filepath.Join(dir, rootCertificate), der),
		keydir.WriteJSON(filepath.Join(dir, draftFile), draft), // last, because it marks the directory as complete
	)
}

// KeyFile returns the path of the i-th key of the national list, counted from 0.
func (c *Coordinator) KeyFile(i int) string { return filepath.Join(c.dir, fmt.Sprintf(keyFile, i+1)) }

// IsDirectory reports whether dir is a coordinator's key directory. A province's has a draft too,
// and beside it province.json.
func IsDirectory(dir string) bool {
	return keydir.Exists(filepath.Join(dir, draftFile)) && !keydir.Exists(filepath.Join(dir, "province.json"))
}

// Load reads the key directory dir. It decrypts no key.
func Load(dir string) (*Coordinator, error) {
	c := &Coordinator{dir: dir}
	if err := keydir.ReadJSON(filepath.Join(dir, draftFile), &c.Draft); err != nil {
		return nil, fmt.Errorf("loading a coordinator's key directory: %w", keydir.WithRemedy(err, "hutong national init"))
	}

	if err := c.load(); err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.WithRemedy(err, ""))
	}

	return c, nil
}

func (c *Coordinator) load() (err error) {
	path := filepath.Join(c.dir, rootCertificate)
	if keydir.Exists(path) || keydir.Exists(filepath.Join(c.dir, rootKey)) {
		chain, err := keydir.ParseFile(path, certs.ParseFile)
		if err != nil {
			return err
		}

		// otherwise it is an existing root, and an input of Create
		if strings.Contains(chain[0].CommonName(), national.TrialRootName) {
			c.root = chain[0]
		}
	}

	c.Lifecycle, err = signing.Load(c.dir, signing.Rules[national.Document]{
		Name:    "national list",
		Command: "hutong national",
		Export:  c.NewestFile(),
		Read:    national.Read,
		Header:  header,
		Quorum:  c.quorum,
		Next:    c.toSign,
		Signing: func(keyFile string, signed []byte) error {
			return signer.Note(keyFile, signed, func(d trust.Digest) bool { return c.AllDiscarded || c.Discarded(d) })
		},
		Review: func(d *national.Document, _ trust.Time) *signing.Preview {
			return review(c.Last(), d, c.Draft.Behind)
		},
	})

	return err
}

// addKey generates a national key at path and adds it to the draft.
func (d *Draft) addKey(path string, protector keyfile.Protector) error {
	private, err := keyAt(path, keyclient.RoleNational, protector)
	if err != nil {
		return err
	}

	key, err := national.NewKey(private, national.RoleNational, "")
	d.Keys = append(d.Keys, key)
	return err
}
