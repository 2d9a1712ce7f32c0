package bundle

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// NewMissingSubjectKeyError returns the UnknownKey refusal for a key directory, or its bundle, that
// is missing one of the province's subject keys.
func NewMissingSubjectKeyError(digest trust.Digest) error {
	return trust.Refuse(trust.UnknownKey,
		"the key directory is missing subject key %s, without which revocations cannot be found; copy the directory of a node that has it, run `hutong province discard --restore --old-node DIR`, and install the new bundles",
		digest.Short())
}

// CheckKeepsSubjectKeys returns the refusal from NewMissingSubjectKeyError if the node in dir has a
// subject key that is not in the staged files. It compares the keys themselves, because two copies
// of a key directory give different keys the same file name.
func CheckKeepsSubjectKeys(dir string, stagedPaths []string, protector keyfile.Protector) error {
	installedPaths, err := config.SubjectKey.ListFiles(dir)
	if err != nil {
		return err
	}

	if len(installedPaths) == 0 {
		return nil
	}

	stagedDigests := map[trust.Digest]bool{}
	for _, path := range stagedPaths {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return err
		}

		stagedDigests[key.Digest()] = true
	}

	for _, path := range installedPaths {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			continue // the file is corrupt or has a different passphrase; see mayLoseSubjectKey
		}

		if !stagedDigests[key.Digest()] {
			return NewMissingSubjectKeyError(key.Digest())
		}
	}

	return nil
}

// mayLoseSubjectKey reports whether the installed file is a subject key that may be missing from
// the bundle. The keys cannot be compared if the passphrase differs, so the installation keeps a
// copy.
func (in *installation) mayLoseSubjectKey(name string) bool {
	if config.SubjectKey.Number(name) == 0 || in.oldManifest == nil {
		return false
	}

	return in.Files[name] == nil || in.Cluster != in.oldManifest.Cluster
}
