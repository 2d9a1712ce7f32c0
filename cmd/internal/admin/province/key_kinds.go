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

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A KeyKind is the purpose of a key, and the start of its file's name.
type KeyKind string

// These are the kinds of key. docs/secure/keys.md describes them.
const (
	ListKey       KeyKind = "list"
	HeadKey       KeyKind = "head"
	OperatorKey   KeyKind = "operator"
	SubjectKey    KeyKind = "subject"
	EncryptionKey KeyKind = "encryption"
	StorageKey    KeyKind = "storage"
	AuditKey      KeyKind = "audit"
	SecretKey     KeyKind = "secret"
	ConfigKey     KeyKind = "config"

	// StatusKeyKind is the kind of the status keys in the draft. Only the operator's status keys
	// are in the key directory, as OperatorKey.
	StatusKeyKind KeyKind = "status"
)

// nodeKeyKinds are the kinds that every node has in addition to the head keys. A mirror has
// mirrorKeyKinds, and its keys are its own.
var (
	nodeKeyKinds   = []KeyKind{OperatorKey, SubjectKey, EncryptionKey, StorageKey, AuditKey, SecretKey}
	mirrorKeyKinds = []KeyKind{StorageKey, AuditKey}
)

// keyServerRoles maps the kinds of SM2 keys to their roles in a key server.
var keyServerRoles = map[KeyKind]keyclient.Role{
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
	// AuditKeysFile contains the nodes' public audit keys, oldest first. A mirror's keys are in
	// nodes/NAME.
	AuditKeysFile = "audit-keys.pem"
	// AuditorKeyFile contains the key that decrypts audit log entries.
	AuditorKeyFile = "keys/auditor.pem"
)

// A Key is the public description of a key file.
type Key struct {
	Kind   KeyKind           `json:"kind"`
	Mirror string            `json:"mirror,omitzero"` // the owner; empty for the province
	File   string            `json:"file"`            // relative to the key directory
	ID     trust.KeyID       `json:"id"`              // for a subject key, its digest
	Public *sm2sig.PublicKey `json:"public,omitzero"` // nil for a subject key
}

// keysOf returns the keys of a kind that a mirror or the province has had, oldest first.
func (s *State) keysOf(kind KeyKind, mirrorName string) []Key {
	return slices.DeleteFunc(slices.Clone(s.Keys), func(k Key) bool { return k.Kind != kind || k.Mirror != mirrorName })
}

// newestKey returns the key in use, or the zero Key.
func (s *State) newestKey(kind KeyKind, mirrorName string) (k Key) {
	if keys := s.keysOf(kind, mirrorName); len(keys) > 0 {
		k = keys[len(keys)-1]
	}

	return k
}

// nextKeyEntry chooses the file name for the next key of a kind. Its number is at least minNumber, and
// higher than that of each recorded key, because nodes take the highest for the newest. It skips any
// file left by an interrupted command.
func (s *State) nextKeyEntry(dir string, kind KeyKind, mirrorName string, minNumber int) Key {
	fileFormat := "keys/" + string(kind) + "-%d.pem"
	if mirrorName != "" {
		fileFormat = machineFile(mirrorName, filepath.Base(fileFormat))
	}

	recordedKeys := s.keysOf(kind, mirrorName)
	number := max(minNumber, len(recordedKeys)+1)
	for _, k := range recordedKeys {
		number = max(number, config.KeyKind(kind).Number(k.File)+1)
	}

	k := Key{Kind: kind, Mirror: mirrorName, File: keydir.UnusedName(dir, fileFormat, number)}
	if kind == ConfigKey && number == 1 {
		k.File = "keys/config.pem"
	}

	return k
}

// generate creates the key file and fills in the remaining fields of k. It returns no private key
// for a subject key.
func (k *Key) generate(dir string, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	path := filepath.Join(dir, k.File)
	if k.Kind == SubjectKey {
		key, err := keyfile.CreateSubjectKey(path, protector)
		if err == nil {
			k.ID = trust.KeyID(key.Digest())
		}

		return nil, err
	}

	key, err := keydir.CreateKeyFile(path, keyServerRoles[k.Kind], protector)
	if err == nil {
		k.Public = key.Public()
		k.ID = key.Public().ID()
	}

	return key, err
}

// addKey generates and records the next key of a kind. It fails for a wrong passphrase.
func (p *Province) addKey(
	kind KeyKind,
	mirrorName string,
	protector keyfile.Protector,
) (key Key, privateKey *sm2sig.PrivateKey, err error) {
	if err := p.checkProtector(protector); err != nil {
		return key, nil, err
	}

	if protector, err = p.protectorFor(mirrorName, protector); err != nil {
		return key, nil, err
	}

	key = p.nextKeyEntry(p.dir, kind, mirrorName, 1)
	err = p.updateState(func(s *State) (err error) {
		privateKey, err = key.generate(p.dir, protector)
		s.Keys = append(s.Keys, key)
		return err
	})

	return key, privateKey, err
}

// checkProtector detects a wrong passphrase before it is used to protect a new key. It tries the
// province's newest key that is not offline.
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

// RotateKey generates the next key of a kind for the province, or for one of its mirrors. It enters
// an operator, subject or encryption key in the draft of the trust list. List and head keys change
// with ChangeKeys. Call WriteBundles afterwards.
func (p *Province) RotateKey(
	kind KeyKind,
	mirrorName string,
	protector keyfile.Protector,
	now trust.Time,
) (key Key, err error) {
	draft := p.TrustList.Draft.clone()
	switch {
	case mirrorName != "" && p.newestKey(kind, mirrorName).File == "":
		return key, fmt.Errorf("no mirror named %.40q has a key of this kind; `hutong province key list` shows all keys",
			mirrorName)
	case kind == SubjectKey && len(draft.EarlierSubjectKeys) == list.MaxEarlierSubjectKeys:
		return key, trust.Refuse(trust.TooLarge, "the trust list already has the maximum of %d earlier subject keys",
			list.MaxEarlierSubjectKeys)
	}

	if key, _, err = p.addKey(kind, mirrorName, protector); err != nil {
		return key, err
	}

	switch kind {
	case OperatorKey:
		draft.OperatorStatusKeys = append(draft.OperatorStatusKeys, list.StatusKey{Key: key.Public})
		err = p.TrustList.saveDraft(draft, now)
	case SubjectKey: // earlier keys are never removed, so that their events can still be found
		draft.EarlierSubjectKeys = append(slices.Clone(draft.EarlierSubjectKeys), draft.SubjectKeyDigest)
		draft.SubjectKeyDigest = trust.Digest(key.ID)
		err = p.TrustList.saveDraft(draft, now)
	case EncryptionKey:
		draft.EncryptionKey = key.Public
		err = p.TrustList.saveDraft(draft, now)
	case AuditKey:
		err = p.writeAuditPublicKeys(mirrorName)
	}

	return key, err
}

// isKeyNeededInBundle reports whether a node or mirror needs key. An earlier key that only decrypts
// is not needed once the operator has destroyed it.
func (p *Province) isKeyNeededInBundle(key Key) bool {
	switch key.Kind {
	case ListKey, ConfigKey:
		return false
	case HeadKey:
		return p.isInRequest(key) || p.isInNationalList(key)
	case SubjectKey:
		return true
	case OperatorKey: // the draft decides, because an interrupted RotateKey may not have updated it
		draftKeys := p.TrustList.Draft.OperatorStatusKeys
		return draftKeys[len(draftKeys)-1].Key.ID() == key.ID
	}

	return key.ID == p.newestKey(key.Kind, key.Mirror).ID || (key.Kind != AuditKey && keydir.Exists(p.path(key.File)))
}

func (k Key) isAmong(keys ...[]national.Key) bool {
	return slices.ContainsFunc(
		slices.Concat(keys...),
		func(candidate national.Key) bool { return candidate.Key.ID() == k.ID },
	)
}

func (p *Province) isInRequest(k Key) bool { return k.isAmong(p.Request.ListKeys, p.Request.HeadKeys) }

func (p *Province) isInNationalList(k Key) bool {
	entry := cmp.Or(p.NationalEntry(), new(national.Province))
	return k.isAmong(entry.ListKeys, entry.HeadKeys)
}

// KeyState describes the use of key in one word: "current"; "earlier", if it is still used to
// decrypt or verify; "requested" or "dropped", while the national list differs from the request; or
// "retired".
func (p *Province) KeyState(key Key) string {
	isRequested := p.isInRequest(key)
	isListed := p.isInNationalList(key)
	switch {
	case key.Mirror != "" && !keydir.Exists(p.path(key.File)): // the mirror was removed
	case isRequested && !isListed:
		return "requested"
	case isListed && !isRequested:
		return "dropped"
	case isListed, key.Kind != ListKey && key.Kind != HeadKey && key.ID == p.newestKey(key.Kind, key.Mirror).ID:
		return "current"
	case p.isKeyNeededInBundle(key):
		return "earlier"
	}

	return "retired"
}

// SetAuditReaders replaces the keys that can decrypt new entries of the audit logs.
func (p *Province) SetAuditReaders(readers []*sm2sig.PublicKey) error {
	return p.updateState(func(s *State) error {
		s.AuditReaders = encodeReaderKeys(readers...)
		return nil
	})
}

func encodeReaderKeys(readers ...*sm2sig.PublicKey) (encodedKeys []string) {
	for _, key := range readers {
		encodedKeys = append(encodedKeys, base64.StdEncoding.EncodeToString(key.Bytes()))
	}

	return encodedKeys
}

func (p *Province) createAuditorKey(protector keyfile.Protector) error {
	key, err := keydir.CreateKeyFile(p.path(AuditorKeyFile), keyclient.RoleAuditReader, protector)
	if err == nil {
		p.AuditReaders = encodeReaderKeys(key.Public())
	}

	return err
}

// AuditKeysPath returns the path of a mirror's public audit keys, or of the nodes' keys if
// mirrorName is empty.
func (p *Province) AuditKeysPath(mirrorName string) string {
	if mirrorName == "" {
		return p.path(AuditKeysFile)
	}

	return p.path(machineFile(mirrorName, AuditKeysFile))
}

func (p *Province) writeAuditPublicKeys(mirrorName string) error {
	var text []byte
	for _, k := range p.keysOf(AuditKey, mirrorName) {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: k.Public.Bytes()})...)
	}

	return keydir.WriteFile(p.AuditKeysPath(mirrorName), text)
}

// OpenConfigKey opens the key that signs the province settings and the bundles.
func (p *Province) OpenConfigKey(protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	return keyfile.LoadSM2(p.path(p.newestKey(ConfigKey, "").File), protector)
}

// ConfigPublicKey returns the public half of the config key, which the nodes pin.
func (p *Province) ConfigPublicKey() *sm2sig.PublicKey { return p.newestKey(ConfigKey, "").Public }
