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

// A Rotation changes the coordinator's keys. The next list must meet both the old and the new
// threshold.
type Rotation struct {
	Add       int            // number of keys to generate
	Signers   []national.Key // keys to add that stay with their signers
	Drop      []string       // ids of the keys to drop, or prefixes of at least 8 digits
	Threshold int            // zero: unchanged
}

// Rotated is the result of Rotate.
type Rotated struct {
	Added     []string      `json:"added"` // key files
	Dropped   []trust.KeyID `json:"dropped"`
	Keys      []trust.KeyID `json:"keys"` // all keys of the draft
	Threshold int           `json:"threshold"`
}

// Rotate changes the coordinator's keys in the draft. It keeps the files of dropped keys, because
// the old threshold still needs them. It changes nothing if the threshold is unreachable
// (Contradiction) or an id is unknown (UnknownKey).
func (c *Coordinator) Rotate(r Rotation, protector keyfile.Protector, now trust.Time) (*Rotated, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if r.Add == 0 && len(r.Signers) == 0 && len(r.Drop) == 0 && r.Threshold == 0 {
		return nil, errors.New("rotating keys: nothing to do; add keys, drop keys or change the threshold")
	}

	done := &Rotated{}
	draft := c.Draft
	draft.Keys = slices.Concat(draft.Keys, r.Signers)
	if err := checkDistinct(draft.Keys); err != nil {
		return nil, err
	}

	for _, prefix := range r.Drop {
		at, err := province.KeyAt(draft.Keys, prefix, "draft")
		if err != nil {
			return nil, err
		}

		done.Dropped = append(done.Dropped, draft.Keys[at].Key.ID())
		draft.Keys = slices.Delete(draft.Keys, at, at+1)
	}

	if r.Threshold != 0 {
		draft.Threshold = r.Threshold
	}

	if n := len(draft.Keys) + r.Add; r.Add < 0 || n > 9 || draft.Threshold < 1 || draft.Threshold > n {
		return nil, trust.Refuse(
			trust.Contradiction,
			"threshold %d of %d keys, want at most 9 keys and a threshold that they can reach",
			draft.Threshold, n,
		)
	}

	for range r.Add {
		path := filepath.Join(c.dir, keydir.UnusedName(c.dir, keyFile, 1))
		if err := draft.addKey(path, protector); err != nil {
			return nil, err
		}

		done.Added = append(done.Added, path)
	}

	for _, k := range draft.Keys {
		done.Keys = append(done.Keys, k.Key.ID())
	}

	done.Threshold = draft.Threshold
	return done, c.saveDraft(draft, now)
}
