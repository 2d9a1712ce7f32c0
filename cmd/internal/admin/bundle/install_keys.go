package bundle

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// NewMissingSubjectKeyError returns the UnknownKey refusal for a key directory, or its bundle, that
// is missing one of the province's subject keys.
func NewMissingSubjectKeyError(digest trust.Digest) error {
	return trust.Refuse(trust.UnknownKey,
		"the key directory is missing subject key %s, without which revocations cannot be found; copy the directory of a node that has it, run `hutong province discard --restore --old-node DIR`, and install the new bundles",
		digest.Short())
}

// A keyFile is a private key in a node's directory or in a bundle.
type keyFile struct {
	name string
	id   trust.Digest // zero if the file is corrupt, or has a different passphrase or key server
}

// checkKeys looks for the node's newest key of each kind, and for all its subject keys, in the bundle.
// It refuses a bundle that is missing a key that the node still needs. Any other key that may be missing
// is added to KeptKeys.
//
// It compares the keys themselves, because two copies of a key directory give different keys the same
// file name. The serial cannot reveal an old copy either, because it is taken from the clock.
func (in *installation) checkKeys() error {
	protector := keyfile.Protector{Passphrase: in.newCfg.Keys.Passphrase}
	if socket := in.newCfg.Keys.Server; socket != "" {
		protector.KeyServer = keyclient.New(keyclient.Config{Socket: socket})
	}

	defer protector.Close()

	for _, kind := range config.KeyKinds {
		installedKeys, err := identifyKeys(kind, in.Target.Dir, protector)
		if err != nil {
			return err
		}

		if len(installedKeys) == 0 {
			continue
		}

		stagedKeys, err := identifyKeys(kind, in.path(stagingDir), protector)
		if err != nil {
			return err
		}

		if kind != config.SubjectKey {
			installedKeys = installedKeys[len(installedKeys)-1:]
		}

		for _, key := range installedKeys {
			if err := in.checkKey(kind, key, stagedKeys); err != nil {
				return err
			}
		}
	}

	// Each node has one peer key, so a rotation always replaces it.
	if in.newCfg.Mirror == nil {
		installedID, _ := keyfile.LoadPeerID(in.path(config.PeerKeyFile), "", protector)
		stagedID, _ := keyfile.LoadPeerID(in.path(stagingDir, config.PeerKeyFile), "", protector)
		if installedID == "" || installedID != stagedID {
			in.keepKeyIfChanged(config.PeerKeyFile)
		}
	}

	return nil
}

// identifyKeys returns the keys of a kind in dir, oldest first.
func identifyKeys(kind config.KeyKind, dir string, protector keyfile.Protector) ([]keyFile, error) {
	paths, err := kind.ListFiles(dir)
	keys := make([]keyFile, len(paths))
	for i, path := range paths {
		keys[i].name = filepath.Base(path)
		if kind == config.SubjectKey {
			if key, err := keyfile.LoadSubjectKey(path, protector); err == nil {
				keys[i].id = key.Digest()
			}
		} else if key, err := keyfile.LoadSM2(path, protector); err == nil {
			keys[i].id = trust.Digest(key.Public().ID())
		}
	}

	return keys, err
}

func (in *installation) checkKey(kind config.KeyKind, key keyFile, stagedKeys []keyFile) error {
	isComparable := !key.id.IsZero()
	if isComparable && slices.ContainsFunc(stagedKeys, func(k keyFile) bool { return k.id == key.id }) {
		return nil
	}

	if isComparable && kind == config.SubjectKey && !in.Mirror {
		return NewMissingSubjectKeyError(key.id)
	}

	if in.isKeyStillNeeded(kind, key, stagedKeys) {
		return trust.Refuse(trust.Rollback,
			"the bundle is missing this node's newest %s key, which is in %s; use the key directory that has the key, or import it with `hutong province discard --restore --old-node DIR` from a copy of this node's directory (docs/reference/backup.md)",
			string(kind), key.name)
	}

	in.keepKeyIfChanged(key.name)
	return nil
}

// isKeyStillNeeded reports whether an installed key that was not found among stagedKeys must stay in use.
func (in *installation) isKeyStillNeeded(kind config.KeyKind, key keyFile, stagedKeys []keyFile) bool {
	// A rebuilt cluster has new keys, and a mirror can fetch its data again.
	if in.oldManifest == nil || in.replacesOtherNode() || in.Mirror {
		return false
	}

	stagedNumber := 0
	if len(stagedKeys) > 0 {
		stagedNumber = kind.Number(stagedKeys[len(stagedKeys)-1].name)
	}

	switch {
	case kind == config.SubjectKey:
		return false // it cannot be compared, and its number says nothing
	case kind == config.HeadKey:
		// A key that was never listed can be dropped again. A bundle may not have the list that replaced the key.
		return stagedNumber <= kind.Number(key.name) && in.isHeadKeyListed(key.id)
	case key.id.IsZero():
		return stagedNumber < kind.Number(key.name)
	case kind == config.OperatorKey || kind == config.AuditKey:
		return stagedNumber <= kind.Number(key.name) // these only sign, so a successor replaces them
	}

	return true // stored data is encrypted under the key
}

// isHeadKeyListed reports whether the bundle's newest national list has the head key.
func (in *installation) isHeadKeyListed(id trust.Digest) bool {
	var newestList *national.Document
	for name, content := range in.Files {
		if !strings.HasPrefix(name, "national") {
			continue
		}

		doc, err := national.ReadTrusted(content)
		if err == nil && (newestList == nil || doc.Sequence > newestList.Sequence) {
			newestList = doc
		}
	}

	if newestList == nil {
		return false
	}

	entry, isListed := newestList.Province(in.Province)
	return isListed &&
		slices.ContainsFunc(entry.HeadKeys, func(k national.Key) bool { return trust.Digest(k.Key.ID()) == id })
}

// keepKeyIfChanged adds a file of the installed bundle to KeptKeys, unless the new bundle has the same
// bytes. A file that was edited or added on the machine is kept in any case.
func (in *installation) keepKeyIfChanged(name string) {
	if in.oldManifest == nil || slices.Contains(in.oldManifest.Digests, FileDigest{name, sm3.Sum(in.Files[name])}) {
		return
	}

	if slices.ContainsFunc(in.oldManifest.Digests, func(f FileDigest) bool { return f.Name == name }) {
		in.KeptKeys = append(in.KeptKeys, name)
	}
}
