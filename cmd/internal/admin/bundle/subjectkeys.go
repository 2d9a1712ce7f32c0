package bundle

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// MissingSubjectKey returns the UnknownKey refusal for a key directory, or its bundle, that lacks a
// subject key of the province.
func MissingSubjectKey(digest trust.Digest) error {
	return trust.Refuse(
		trust.UnknownKey,
		"the key directory lacks subject key %s, without which revocations cannot be found; copy the directory of a node that has it, run `hutong province discard --restore --old-node DIR`, and install the new bundles",
		digest.Short(),
	)
}

// CheckKeepsSubjectKeys returns MissingSubjectKey if the node in dir has a subject key that is not
// in the staged files. It compares the keys themselves, because two copies of a key directory give
// different keys the same file name.
func CheckKeepsSubjectKeys(dir string, staged []string, protector keyfile.Protector) error {
	installed, err := config.SubjectKey.Find(dir)
	if err != nil || len(installed) == 0 {
		return err
	}

	kept := map[trust.Digest]bool{}
	for _, path := range staged {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return err
		}

		kept[key.Digest()] = true
	}

	for _, path := range installed {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			continue // it is damaged, or has another passphrase; see mayLoseSubjectKey
		}

		if !kept[key.Digest()] {
			return MissingSubjectKey(key.Digest())
		}
	}

	return nil
}

// mayLoseSubjectKey reports whether the installed file is a subject key that the bundle may lack.
// Under another passphrase the keys cannot be compared, so the installation keeps a copy.
func (in *installation) mayLoseSubjectKey(name string) bool {
	if config.SubjectKey.Number(name) == 0 || in.old == nil {
		return false
	}

	return in.Files[name] == nil || in.Cluster != in.old.Cluster
}
