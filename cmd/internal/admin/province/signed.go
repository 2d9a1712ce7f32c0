package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/keys/keyholder"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	configKey   = "keys/config.pem"
	serialsFile = "serials.json"
)

// Signatures signs access.yaml and the nodes' configurations in a key directory. See docs/secure/signed-files.md.
type Signatures struct{ p *Province }

// Signatures returns the part that signs files.
func (p *Province) Signatures() Signatures { return Signatures{p} }

func (s Signatures) path(name string) string { return filepath.Join(s.p.dir, name) }

func (s Signatures) files() []string {
	return append([]string{s.p.TokensFile()}, s.p.Cluster.ConfigFiles()...)
}

// Enabled reports whether Enable has run. The key itself may be offline.
func (s Signatures) Enabled() bool {
	return keydir.Exists(s.path(serialsFile)) || keydir.Exists(s.path(configKey))
}

// Enable creates the key and signs all files as they are. It fails if the key exists.
func (s Signatures) Enable(guard keyfile.Guard) error {
	key, err := keydir.NewKey(s.path(configKey), keyholder.RoleConfig, guard)
	if err != nil {
		return err
	}
	return s.Sign(key)
}

// Key opens the signing key.
func (s Signatures) Key(guard keyfile.Guard) (*sm2sig.PrivateKey, error) {
	if !s.Enabled() {
		return nil, errors.New("the files are not signed; `hutong config init` signs them")
	}
	return keyfile.LoadSM2(s.path(configKey), guard)
}

// NextSerial returns a serial above those of the directory's files.
func (s Signatures) NextSerial() uint64 {
	return signedfile.NextSerial(s.path(serialsFile), uint64(time.Now().UnixMilli()))
}

// Sign signs files as they are, by default all of the directory. A file elsewhere must be a node's configuration.
func (s Signatures) Sign(key *sm2sig.PrivateKey, files ...string) error {
	if len(files) == 0 {
		files = s.files()
	}
	serial := s.NextSerial()
	for _, file := range files {
		text, subject, covered, err := s.read(file)
		if err != nil {
			return err
		}
		statement := signedfile.Statement{Subject: subject, Serial: serial}
		if statement.Files, err = signedfile.Describe(filepath.Dir(file), covered); err != nil {
			return err
		}
		if text, err = signedfile.Sign(text, statement, key); err != nil {
			return err
		}
		if err := keydir.Write(file, text); err != nil {
			return err
		}
	}
	v, err := s.open(key.Public().ID().String())
	if err != nil {
		return err
	}
	return v.Remember()
}

// read parses a file as its service does, and returns the subject and the other files that its signature needs.
func (s Signatures) read(file string) (text []byte, subject string, covered []string, err error) {
	if text, err = keydir.Read(file); err != nil {
		return nil, "", nil, err
	}
	if filepath.Base(file) == TokensFile {
		_, err = access.List(file)
		return text, signedfile.Access, nil, err
	}
	cfg, err := config.Parse(text)
	if err != nil {
		return nil, "", nil, fmt.Errorf("reading %s: %w", file, err)
	}
	return text, cfg.Subject(), cfg.CAFiles(), nil
}

// open verifies all files. An empty pin trusts the key in serialsFile.
func (s Signatures) open(pin string) (*signedfile.Verifier, error) {
	text, err := keydir.Read(s.p.TokensFile())
	if err == nil {
		_, err = signedfile.Parse(s.p.TokensFile(), text) // Open would accept an unsigned file without serialsFile
	}
	if err != nil {
		return nil, err
	}
	v, err := signedfile.Open(signedfile.Config{Path: s.p.TokensFile(), Subject: signedfile.Access, Text: text, Pin: pin, Serials: s.path(serialsFile)})
	if err != nil {
		return nil, err
	}
	for _, file := range s.p.Cluster.ConfigFiles() {
		err = errors.Join(err, s.check(v, file))
	}
	return v, err
}

func (s Signatures) check(v *signedfile.Verifier, file string) error {
	text, subject, _, err := s.read(file)
	if err != nil {
		return err
	}
	for i, n := range s.p.State.Nodes {
		if file == s.path(yamlFile(i)) {
			subject = (&config.Config{Node: n.ID}).Subject()
		}
	}
	return v.Check(file, subject, text)
}

// Pins verifies all files and returns the pin of each node, in the order of Cluster.ConfigFiles. A pin stays valid for later signatures.
func (s Signatures) Pins() (pins []signedfile.Pin, err error) {
	v, err := s.open("")
	if err != nil {
		return nil, err
	}
	for _, file := range s.files() {
		statement, err := keydir.Parse(file, func(text []byte) (*signedfile.Statement, error) { return signedfile.Parse(file, text) })
		if err != nil {
			return nil, err
		}
		if len(pins) > 0 {
			statement.Serial = min(statement.Serial, pins[0].Serial)
		}
		pins = append(pins, signedfile.Pin{Key: v.Key(), Serial: statement.Serial, Subject: statement.Subject})
	}
	return pins[1:], nil // the first is that of access.yaml
}

// Keep runs edit and signs the files that it changed, even if it fails. It first verifies all files, so that it does not sign somebody
// else's earlier change. It calls key only if a file has changed. Without Enable it only runs edit.
func (s Signatures) Keep(key func() (*sm2sig.PrivateKey, error), edit func() error) (signed []string, err error) {
	if !s.Enabled() {
		return nil, edit()
	}
	v, err := s.open("")
	if err != nil {
		return nil, fmt.Errorf("%w; review the file, then run `hutong config sign`", err)
	}
	editErr := edit()
	for _, file := range s.files() {
		if s.check(v, file) != nil {
			signed = append(signed, file)
		}
	}
	if len(signed) == 0 {
		return nil, editErr
	}
	k, err := key()
	if err == nil && k.Public().ID() != v.Key() {
		err = trust.Refuse(trust.UnknownKey, "the files were not signed by %s", configKey)
	}
	if err == nil {
		err = s.Sign(k, signed...)
	}
	if err != nil {
		return nil, errors.Join(editErr, fmt.Errorf("the changed files are not signed yet; review them, then run `hutong config sign`: %w", err))
	}
	return signed, editErr
}
