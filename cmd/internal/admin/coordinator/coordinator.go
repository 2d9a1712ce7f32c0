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
// Changing the draft would invalidate the signatures collected so far, so it fails with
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

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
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
	draftFile     = "draft.json"
	exchangeFile  = "national.json"
	rootCertFile  = "root.pem"
	keyFileFormat = "keys/national-%d.pem"
	rootKeyFile   = "keys/root.pem"
)

// Options configure a new coordinator. If NewKeyCount and Threshold are zero, 2 of 3 keys must
// sign. A zero Policy means the default policy.
type Options struct {
	OperatorName  string         // display name
	NewKeyCount   int            // number of keys to generate
	ExternalKeys  []national.Key // keys that stay with their signers
	Threshold     int
	Policy        national.Policy
	RootNotBefore trust.Time // when the coordinator's own root becomes valid, at most a year ago; default: now
	// Roots come from ReadRoots. If there are any, the coordinator gets no root of its own.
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
	// No command sets Extensions. They are carried over from the previous list.
	Extensions trust.Extensions `json:"extensions,omitzero"`
	// Behind lists the provinces that could not read Policy.FormatVersion when it was raised. The
	// preview shows them.
	Behind []trust.Province `json:"behind,omitzero"`
}

// A Coordinator is a loaded key directory. It is not safe for concurrent use.
type Coordinator struct {
	*signing.Lifecycle[national.Document]
	Draft Draft
	// AllDiscarded lets Sign replace any file that the key has signed with the same number. It
	// represents the key owner's assurance that those files were discarded.
	AllDiscarded bool

	dir     string
	ownRoot *certs.Certificate // nil if the coordinator has no root of its own
}

// Create creates dir with new keys, protected by protector. If opts.Roots is empty, it also creates
// a root.
func Create(dir string, protector keyfile.Protector, opts Options, now trust.Time) (*Coordinator, error) {
	if opts.NewKeyCount == 0 && len(opts.ExternalKeys) == 0 && opts.Threshold == 0 {
		opts.NewKeyCount = 3
		opts.Threshold = 2
	}

	keyCount := opts.NewKeyCount + len(opts.ExternalKeys)
	isKeyCountValid := opts.NewKeyCount >= 0 && keyCount <= 9
	isThresholdReachable := 1 <= opts.Threshold && opts.Threshold <= keyCount
	if !isKeyCountValid || !isThresholdReachable {
		return nil, fmt.Errorf("creating a coordinator: invalid threshold %d of %d keys; there must be at most 9 keys and a threshold that they can reach",
			opts.Threshold, keyCount)
	}

	if err := checkDistinctKeys(opts.ExternalKeys); err != nil {
		return nil, err
	}

	if err := national.CheckText("operator", opts.OperatorName); err != nil {
		return nil, err
	}

	opts.Policy = cmp.Or(opts.Policy, national.DefaultPolicy())
	opts.RootNotBefore = caNotBefore(cmp.Or(opts.RootNotBefore, now), now)
	if err := createKeyDir(dir, len(opts.Roots) == 0); err != nil {
		return nil, err
	}

	if err := populateKeyDir(dir, protector, opts); err != nil {
		return nil, fmt.Errorf("creating %s: %w", dir, err)
	}

	return Load(dir)
}

// createKeyDir creates dir and its subdirectories. dir may already contain input files, or the keys
// left by an interrupted Create.
func createKeyDir(dir string, willCreateRoot bool) error {
	hasFile := func(name string) bool { return keydir.Exists(filepath.Join(dir, name)) }
	publishedFiles, _ := os.ReadDir(filepath.Join(dir, "published"))
	if len(publishedFiles) > 0 || hasFile(draftFile) || hasFile(exchangeFile) {
		return fmt.Errorf("creating directory %s: %w", dir, keydir.ErrNotEmpty)
	}

	if willCreateRoot && hasFile(rootCertFile) && !hasFile(rootKeyFile) {
		return fmt.Errorf("%s already exists; to found the federation on that root, pass it with --root",
			filepath.Join(dir, rootCertFile))
	}

	return errors.Join(
		os.MkdirAll(filepath.Join(dir, "keys"), 0o700),
		os.MkdirAll(filepath.Join(dir, "published"), 0o700),
	)
}

// loadOrCreateKey generates the key at path, or loads it if an interrupted command has already
// generated it.
func loadOrCreateKey(path string, role keyclient.Role, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	if keydir.Exists(path) {
		return keyfile.LoadSM2(path, protector)
	}

	return keydir.CreateKeyFile(path, role, protector)
}

func populateKeyDir(dir string, protector keyfile.Protector, opts Options) error {
	draft := Draft{
		Operator:  opts.OperatorName,
		Threshold: opts.Threshold,
		Policy:    opts.Policy,
		Provinces: []national.Province{},
	}
	for i := range opts.NewKeyCount {
		if err := draft.generateKey(filepath.Join(dir, fmt.Sprintf(keyFileFormat, i+1)), protector); err != nil {
			return err
		}
	}

	draft.Keys = append(draft.Keys, opts.ExternalKeys...)
	if len(opts.Roots) > 0 {
		return keydir.WriteJSON(filepath.Join(dir, draftFile), draft.withRoots(opts.Roots))
	}

	rootKey, err := loadOrCreateKey(filepath.Join(dir, rootKeyFile), keyclient.RoleRoot, protector)
	if err != nil {
		return err
	}

	der, err := issueRootCertificate(
		opts.OperatorName+national.TrialRootName,
		opts.OperatorName,
		rootKey,
		opts.RootNotBefore,
	)
	if err != nil {
		return err
	}

	if err := keydir.WriteCertificate(filepath.Join(dir, rootCertFile), der); err != nil {
		return err
	}

	// The draft is written last, because it marks the directory as complete.
	draft.Roots = [][]byte{der}
	return keydir.WriteJSON(filepath.Join(dir, draftFile), draft)
}

// KeyFile returns the path of the i-th key of the national list, counted from 0.
func (c *Coordinator) KeyFile(i int) string {
	return filepath.Join(c.dir, fmt.Sprintf(keyFileFormat, i+1))
}

// IsKeyDir reports whether dir is a coordinator's key directory. A province's key directory also
// has a draft, but is distinguished by province.json.
func IsKeyDir(dir string) bool {
	return keydir.Exists(filepath.Join(dir, draftFile)) && !keydir.Exists(filepath.Join(dir, "province.json"))
}

// Load reads the key directory dir. It does not decrypt any key.
func Load(dir string) (*Coordinator, error) {
	c := &Coordinator{dir: dir}
	if err := keydir.ReadJSON(filepath.Join(dir, draftFile), &c.Draft); err != nil {
		return nil, fmt.Errorf("loading a coordinator's key directory: %w",
			keydir.WithRemedy(err, "hutong national init"))
	}

	if err := c.loadRootAndLists(); err != nil {
		return nil, fmt.Errorf("loading %s: %w", dir, keydir.WithRemedy(err, ""))
	}

	c.migrateDraft()
	return c, nil
}

func (c *Coordinator) loadRootAndLists() (err error) {
	path := filepath.Join(c.dir, rootCertFile)
	if keydir.Exists(path) || keydir.Exists(filepath.Join(c.dir, rootKeyFile)) {
		chain, err := keydir.ParseFile(path, certs.ParseFile)
		if err != nil {
			return err
		}

		// A certificate with any other name is an existing root that was an input to Create.
		if strings.Contains(chain[0].CommonName(), national.TrialRootName) {
			c.ownRoot = chain[0]
		}
	}

	c.Lifecycle, err = signing.Load(c.dir, signing.ListKind[national.Document]{
		Name:          "national list",
		ParentCommand: "hutong national",
		ExportFile:    c.ExchangeFile(),
		Parse:         national.Read,
		Header:        signingHeader,
		Quorum:        c.requiredQuorum,
		BuildNext:     c.listToSign,
		OnSign: func(keyFile string, signedList []byte) error {
			return signer.RecordFileSignature(
				keyFile,
				signedList,
				func(d trust.Digest) bool { return c.AllDiscarded || c.IsDiscarded(d) },
			)
		},
		BuildPreview: func(d *national.Document, _ trust.Time) *signing.Preview {
			return buildPreview(c.LastPublished(), d, c.Draft.Behind)
		},
	})

	return err
}

// generateKey generates a national key at path and adds it to the draft.
func (d *Draft) generateKey(path string, protector keyfile.Protector) error {
	privateKey, err := loadOrCreateKey(path, keyclient.RoleNational, protector)
	if err != nil {
		return err
	}

	key, err := national.NewKey(privateKey, national.RoleNational, "")
	d.Keys = append(d.Keys, key)
	return err
}
