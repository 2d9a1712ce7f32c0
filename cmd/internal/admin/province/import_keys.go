package province

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// ImportNodeKeys brings an old copy of the key directory up to date with the SM2 keys in nodeDir, a copy
// of a node's directory that nodeProtector opens. It returns the keys that it has stored. An imported
// key becomes the newest of its kind. It imports nothing from a node of a different cluster, of which a
// rebuilt directory takes only the subject keys. Call WriteBundles afterwards.
func (p *Province) ImportNodeKeys(
	nodeDir string,
	nodeProtector, protector keyfile.Protector,
	now trust.Time,
) (importedKeys []Key, _ error) {
	if isMember, err := p.isMemberDir(nodeDir); !isMember {
		return nil, err
	}

	importer := &keyImporter{province: p, nodeProtector: nodeProtector, protector: protector}
	for _, kind := range []KeyKind{SecretKey, StorageKey, EncryptionKey, HeadKey, OperatorKey, AuditKey} {
		paths, err := config.KeyKind(kind).ListFiles(nodeDir)
		if err != nil {
			return nil, err
		}

		for i, path := range paths {
			key, err := importer.importKey(kind, path, i == len(paths)-1)
			if err == nil && kind == OperatorKey {
				err = p.addOperatorKeyToDraft(key, now)
			}

			if err != nil {
				return nil, err
			}
		}
	}

	// Other provinces must encrypt to the newest key, because only the older ones may be retired.
	if slices.ContainsFunc(importer.importedKeys, func(k Key) bool { return k.Kind == EncryptionKey }) {
		draft := p.TrustList.Draft.clone()
		draft.EncryptionKey = p.newestKey(EncryptionKey, "").Public
		if err := p.TrustList.saveDraft(draft, now); err != nil {
			return nil, err
		}
	}

	if slices.ContainsFunc(importer.importedKeys, func(k Key) bool { return k.Kind == AuditKey }) {
		return importer.importedKeys, p.writeAuditPublicKeys("")
	}

	return importer.importedKeys, nil
}

// isMemberDir reports whether a bundle for a node of the province's cluster is installed in nodeDir.
func (p *Province) isMemberDir(nodeDir string) (bool, error) {
	raw, err := keydir.ReadFile(filepath.Join(nodeDir, bundle.ManifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	manifest, err := bundle.ReadManifest(raw)
	if err != nil {
		return false, err
	}

	return manifest.Cluster == p.ClusterID && !manifest.Mirror, nil
}

type keyImporter struct {
	province                 *Province
	nodeProtector, protector keyfile.Protector
	importedKeys             []Key
}

// importKey stores the key at path, unless the directory has it. A recorded key whose file was removed
// comes back only if it is the node's newest, because the operator may have retired the others.
func (in *keyImporter) importKey(kind KeyKind, path string, isNewest bool) (Key, error) {
	p := in.province
	privateKey, err := keyfile.LoadSM2(path, in.nodeProtector)
	if err != nil {
		return Key{}, err
	}

	// The key keeps its number if possible. Nodes that cannot compare keys compare their numbers.
	key := p.nextKeyEntry(p.dir, kind, "", config.KeyKind(kind).Number(path))
	key.Public = privateKey.Public()
	key.ID = key.Public.ID()
	recordedIndex := slices.IndexFunc(p.Keys, func(k Key) bool { return k.ID == key.ID })
	if recordedIndex >= 0 {
		key = p.Keys[recordedIndex]
		if !isNewest || keydir.Exists(p.path(key.File)) {
			return key, nil
		}
	}

	content, err := keyfile.Convert(path, keyServerRoles[kind], in.nodeProtector, in.protector)
	if err != nil {
		return Key{}, err
	}

	if err := keyfile.WriteNew(p.path(key.File), content); err != nil {
		return Key{}, err
	}

	in.importedKeys = append(in.importedKeys, key)
	if recordedIndex >= 0 {
		return key, nil
	}

	return key, p.updateState(func(s *State) error {
		s.Keys = append(s.Keys, key)
		return nil
	})
}

// addOperatorKeyToDraft handles a key that was installed but never published. The draft decides which
// operator key a bundle has.
func (p *Province) addOperatorKeyToDraft(key Key, now trust.Time) error {
	draft := p.TrustList.Draft.clone()
	if slices.ContainsFunc(draft.OperatorStatusKeys, func(k list.StatusKey) bool { return k.Key.Equal(key.Public) }) {
		return nil
	}

	draft.OperatorStatusKeys = append(draft.OperatorStatusKeys, list.StatusKey{Key: key.Public})
	return p.TrustList.saveDraft(draft, now)
}
