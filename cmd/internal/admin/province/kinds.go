package province

import (
	"cmp"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Kind is the purpose of a key, and the start of its file's name.
type Kind string

// The kinds. docs/secure/keys.md describes them.
const (
	ListKey       Kind = "list"
	HeadKey       Kind = "head"
	OperatorKey   Kind = "operator"
	SubjectKey    Kind = "subject"
	EncryptionKey Kind = "encryption"
	StorageKey    Kind = "storage"
	AuditKey      Kind = "audit"
	SecretKey     Kind = "secret"
	ConfigKey     Kind = "config"

	// StatusKind is that of the status keys in the draft. Only those of the operator are in the key
	// directory, as OperatorKey.
	StatusKind Kind = "status"
)

// nodeKinds are the kinds that every node has beside the head keys. A mirror has mirrorKinds, and
// its keys are its own.
var (
	nodeKinds   = []Kind{OperatorKey, SubjectKey, EncryptionKey, StorageKey, AuditKey, SecretKey}
	mirrorKinds = []Kind{StorageKey, AuditKey}
)

// heldAs maps the kinds of SM2 keys to their roles in a key server.
var heldAs = map[Kind]keyclient.Role{
	ListKey:       keyclient.RoleList,
	HeadKey:       keyclient.RoleHead,
	OperatorKey:   keyclient.RoleOperator,
	EncryptionKey: keyclient.RoleEncryption,
	StorageKey:    keyclient.RoleStorage,
	AuditKey:      keyclient.RoleAudit,
	SecretKey:     keyclient.RoleClusterSecret,
	ConfigKey:     keyclient.RoleConfig,
}

// The auditor's files in the key directory. No node receives them.
const (
	// the nodes' public audit keys, oldest first; those of a mirror are in nodes/NAME
	AuditKeysFile = "audit-keys.pem"
	// decrypts the entries
	AuditorKey = "keys/auditor.pem"
)

// A Key is the public description of a key file.
type Key struct {
	Kind   Kind              `json:"kind"`
	Mirror string            `json:"mirror,omitzero"` // the owner; empty for the province
	File   string            `json:"file"`            // in the key directory
	ID     trust.KeyID       `json:"id"`              // of a subject key: its digest
	Public *sm2sig.PublicKey `json:"public,omitzero"` // nil for a subject key
}

// keysOf returns the keys of a kind that a mirror or the province has had, oldest first.
func (s *State) keysOf(kind Kind, mirror string) []Key {
	return slices.DeleteFunc(slices.Clone(s.Keys), func(k Key) bool { return k.Kind != kind || k.Mirror != mirror })
}

// newest returns the key in use, or the zero Key.
func (s *State) newest(kind Kind, mirror string) (k Key) {
	if all := s.keysOf(kind, mirror); len(all) > 0 {
		k = all[len(all)-1]
	}

	return k
}

// nextKey names the next key of a kind. It skips a file that an interrupted command has left.
func (s *State) nextKey(dir string, kind Kind, mirror string) Key {
	format := "keys/" + string(kind) + "-%d.pem"
	number := len(s.keysOf(kind, mirror)) + 1
	if mirror != "" {
		format = ownFile(mirror, filepath.Base(format))
	}

	// its file may be offline
	for slices.ContainsFunc(s.Keys, func(k Key) bool { return k.File == fmt.Sprintf(format, number) }) {
		number++
	}

	k := Key{Kind: kind, Mirror: mirror, File: keydir.UnusedName(dir, format, number)}
	if kind == ConfigKey && number == 1 {
		k.File = "keys/config.pem"
	}

	return k
}

// generate creates the file of k and completes k. It returns no private key for a subject key.
func (k *Key) generate(dir string, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	path := filepath.Join(dir, k.File)
	if k.Kind == SubjectKey {
		key, err := keyfile.NewSubjectKey(path, protector)
		if err == nil {
			k.ID = trust.KeyID(key.Digest())
		}

		return nil, err
	}

	key, err := keydir.NewKey(path, heldAs[k.Kind], protector)
	if err == nil {
		k.Public = key.Public()
		k.ID = key.Public().ID()
	}

	return key, err
}

// addKey generates and records the next key of a kind. It fails for a wrong passphrase.
func (p *Province) addKey(
	kind Kind,
	mirror string,
	protector keyfile.Protector,
) (k Key, private *sm2sig.PrivateKey, err error) {
	if err := p.checkProtector(protector); err != nil {
		return k, nil, err
	}

	if protector, err = p.protectorOf(mirror, protector); err != nil {
		return k, nil, err
	}

	k = p.nextKey(p.dir, kind, mirror)
	err = p.change(func(s *State) (err error) {
		private, err = k.generate(p.dir, protector)
		s.Keys = append(s.Keys, k)
		return err
	})

	return k, private, err
}

// checkProtector detects a wrong passphrase before it protects a new key. It tries the province's
// newest key that is not offline.
func (p *Province) checkProtector(protector keyfile.Protector) (err error) {
	for _, k := range slices.Backward(p.Keys) {
		if k.Public == nil || k.Mirror != "" {
			continue
		}

		if _, err = keyfile.LoadSM2(p.path(k.File), protector); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}

	return err
}

// Rotate generates the next key of a kind for the province, or for one of its mirrors. It enters an
// operator, subject or encryption key in the draft of the trust list. List and head keys change
// with ChangeKeys. Call Pack afterwards.
func (p *Province) Rotate(kind Kind, mirror string, protector keyfile.Protector, now trust.Time) (k Key, err error) {
	draft := p.List.Draft.clone()
	switch {
	case mirror != "" && p.newest(kind, mirror).File == "":
		return k, fmt.Errorf("no mirror %.40q has a key of this kind; `hutong province key list` shows all keys",
			mirror)
	case kind == SubjectKey && len(draft.EarlierSubjectKeys) == list.MaxEarlierSubjectKeys:
		return k, trust.Refuse(trust.TooLarge, "the trust list already has the maximum of %d earlier subject keys",
			list.MaxEarlierSubjectKeys)
	}

	if k, _, err = p.addKey(kind, mirror, protector); err != nil {
		return k, err
	}

	switch kind {
	case OperatorKey:
		draft.OperatorStatusKeys = append(draft.OperatorStatusKeys, list.StatusKey{Key: k.Public})
		err = p.List.saveDraft(draft, now)
	case SubjectKey: // earlier keys are never removed, so that their events can still be found
		draft.EarlierSubjectKeys = append(slices.Clone(draft.EarlierSubjectKeys), draft.SubjectKeyDigest)
		draft.SubjectKeyDigest = trust.Digest(k.ID)
		err = p.List.saveDraft(draft, now)
	case EncryptionKey:
		draft.EncryptionKey = k.Public
		err = p.List.saveDraft(draft, now)
	case AuditKey:
		err = p.writeAuditKeys(mirror)
	}

	return k, err
}

// needed reports whether a node or mirror needs k. An earlier key that only decrypts is not needed
// once the operator has destroyed it.
func (p *Province) needed(k Key) bool {
	switch k.Kind {
	case ListKey, ConfigKey:
		return false
	case HeadKey:
		return p.inRequest(k) || p.inNationalList(k)
	case SubjectKey:
		return true
	case OperatorKey: // the draft decides, because an interrupted Rotate may not have reached it
		listed := p.List.Draft.OperatorStatusKeys
		return listed[len(listed)-1].Key.ID() == k.ID
	}

	return k.ID == p.newest(k.Kind, k.Mirror).ID || (k.Kind != AuditKey && keydir.Exists(p.path(k.File)))
}

func (k Key) among(keys ...[]national.Key) bool {
	return slices.ContainsFunc(slices.Concat(keys...), func(other national.Key) bool { return other.Key.ID() == k.ID })
}

func (p *Province) inRequest(k Key) bool { return k.among(p.Request.ListKeys, p.Request.HeadKeys) }

func (p *Province) inNationalList(k Key) bool {
	entry := cmp.Or(p.Entry(), new(national.Province))
	return k.among(entry.ListKeys, entry.HeadKeys)
}

// KeyState returns one word for the use of k: current; earlier, if it still decrypts or verifies;
// requested or dropped, while the national list differs from the request; or retired.
func (p *Province) KeyState(k Key) string {
	requested := p.inRequest(k)
	listed := p.inNationalList(k)
	switch {
	case k.Mirror != "" && !keydir.Exists(p.path(k.File)): // the mirror was removed
	case requested && !listed:
		return "requested"
	case listed && !requested:
		return "dropped"
	case listed, k.Kind != ListKey && k.Kind != HeadKey && k.ID == p.newest(k.Kind, k.Mirror).ID:
		return "current"
	case p.needed(k):
		return "earlier"
	}

	return "retired"
}

// SetAuditReaders replaces the keys that can decrypt new entries of the audit logs.
func (p *Province) SetAuditReaders(readers []*sm2sig.PublicKey) error {
	return p.change(func(s *State) error {
		s.AuditReaders = readerTexts(readers...)
		return nil
	})
}

func readerTexts(readers ...*sm2sig.PublicKey) (texts []string) {
	for _, key := range readers {
		texts = append(texts, base64.StdEncoding.EncodeToString(key.Bytes()))
	}

	return texts
}

func (p *Province) newAuditor(protector keyfile.Protector) error {
	key, err := keydir.NewKey(p.path(AuditorKey), keyclient.RoleAuditReader, protector)
	if err == nil {
		p.AuditReaders = readerTexts(key.Public())
	}

	return err
}

// AuditKeysOf returns the path of the public audit keys of a mirror, or else of the nodes.
func (p *Province) AuditKeysOf(mirror string) string {
	if mirror == "" {
		return p.path(AuditKeysFile)
	}

	return p.path(ownFile(mirror, AuditKeysFile))
}

func (p *Province) writeAuditKeys(mirror string) error {
	var text []byte
	for _, k := range p.keysOf(AuditKey, mirror) {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: k.Public.Bytes()})...)
	}

	return keydir.Write(p.AuditKeysOf(mirror), text)
}

// ConfigKey opens the key that signs the province settings and the bundles.
func (p *Province) ConfigKey(protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	return keyfile.LoadSM2(p.path(p.newest(ConfigKey, "").File), protector)
}

// ConfigPublic returns the public half of ConfigKey, which the nodes pin.
func (p *Province) ConfigPublic() *sm2sig.PublicKey { return p.newest(ConfigKey, "").Public }
