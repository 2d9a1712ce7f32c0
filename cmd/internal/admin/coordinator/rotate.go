package coordinator

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A KeyRotation changes the coordinator's keys. The next list must meet both the old and the new
// threshold.
type KeyRotation struct {
	NewKeyCount     int            // number of keys to generate
	ExternalKeys    []national.Key // keys to add that stay with their signers
	DropKeyPrefixes []string       // ids of the keys to drop, or prefixes of at least 8 digits
	Threshold       int            // zero leaves the threshold unchanged
}

// KeyRotationResult is the result of RotateKeys.
type KeyRotationResult struct {
	Added     []string      `json:"added"` // key files
	Dropped   []trust.KeyID `json:"dropped"`
	Keys      []trust.KeyID `json:"keys"` // all keys of the draft
	Threshold int           `json:"threshold"`
}

// RotateKeys changes the coordinator's keys in the draft. It keeps the files of dropped keys,
// because the old threshold still needs them. It changes nothing if the threshold is unreachable
// (Contradiction) or an id is unknown (UnknownKey).
func (c *Coordinator) RotateKeys(
	rotation KeyRotation,
	protector keyfile.Protector,
	now trust.Time,
) (*KeyRotationResult, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if rotation.NewKeyCount == 0 && len(rotation.ExternalKeys) == 0 && len(rotation.DropKeyPrefixes) == 0 &&
		rotation.Threshold == 0 {
		return nil, errors.New("rotating keys: nothing to do; add keys, drop keys or change the threshold")
	}

	result := &KeyRotationResult{}
	draft := c.Draft
	draft.Keys = slices.Concat(draft.Keys, rotation.ExternalKeys)
	if err := checkDistinctKeys(draft.Keys); err != nil {
		return nil, err
	}

	for _, prefix := range rotation.DropKeyPrefixes {
		index, err := province.FindKeyByPrefix(draft.Keys, prefix, "draft")
		if err != nil {
			return nil, err
		}

		result.Dropped = append(result.Dropped, draft.Keys[index].Key.ID())
		draft.Keys = slices.Delete(draft.Keys, index, index+1)
	}

	if rotation.Threshold != 0 {
		draft.Threshold = rotation.Threshold
	}

	keyCount := len(draft.Keys) + rotation.NewKeyCount
	if rotation.NewKeyCount < 0 || keyCount > 9 || draft.Threshold < 1 || draft.Threshold > keyCount {
		return nil, trust.Refuse(trust.Contradiction,
			"invalid threshold %d of %d keys; there must be at most 9 keys and a threshold that they can reach",
			draft.Threshold, keyCount)
	}

	for range rotation.NewKeyCount {
		path := filepath.Join(c.dir, keydir.UnusedName(c.dir, keyFileFormat, 1))
		if err := draft.generateKey(path, protector); err != nil {
			return nil, err
		}

		result.Added = append(result.Added, path)
	}

	for _, k := range draft.Keys {
		result.Keys = append(result.Keys, k.Key.ID())
	}

	result.Threshold = draft.Threshold
	return result, c.saveDraft(draft, now)
}
