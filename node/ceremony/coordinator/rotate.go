package coordinator

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
)

// A Rotation says how the coordinator's own keys change. The list that brings it needs the signatures of both: the
// threshold of the keys before it and the threshold of its own.
type Rotation struct {
	Add       int      // new keys to make
	Drop      []string // ids of keys that go, or at least 8 digits of their beginning
	Threshold int      // zero: as it is
}

// A Rotated tells what Rotate did.
type Rotated struct {
	Added     []string      `json:"added"` // key files
	Dropped   []trust.KeyID `json:"dropped"`
	Keys      []trust.KeyID `json:"keys"` // all keys of the draft
	Threshold int           `json:"threshold"`
}

// Rotate changes the coordinator's keys in the draft. A threshold that the keys could not reach is refused with
// Contradiction, an id that no key of the draft has with UnknownKey; nothing is changed then. Files of dropped keys stay:
// the old threshold still needs them.
func (c *Coordinator) Rotate(r Rotation, passphrase []byte, now trust.Time) (*Rotated, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}
	if r.Add == 0 && len(r.Drop) == 0 && r.Threshold == 0 {
		return nil, errors.New("rotating keys: nothing to do; add keys, drop keys or change the threshold")
	}
	done := &Rotated{}
	draft := c.Draft
	draft.Keys = slices.Clone(draft.Keys)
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
		return nil, trust.Refuse(trust.Contradiction, "threshold %d of %d keys, want at most 9 keys and a threshold that they can reach", draft.Threshold, n)
	}
	for range r.Add {
		path, err := draft.addKey(c.dir, passphrase)
		if err != nil {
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
