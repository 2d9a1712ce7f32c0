package coordinator

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// retireAfter is how long after the issue of the list that replaces a head key its receipts may be
// dated. Nodes sign with the old key until that list is signed and has reached them, which takes up
// to Recent and a weekend. A shorter time would gain little, because a thief of the key can state
// an earlier time, and would leave genuine receipts unconfirmed.
const retireAfter = 7 * day

// retiredKeys returns the retired head keys of the entry next, which replaces old in the draft, and the
// ids for Admission.Retired. A key is retired only if it was published, and if nothing points to a
// theft. Its Until stays zero until a list has it; see Draft.dated. Refusal: UnknownKey (t.Stolen).
func (c *Coordinator) retiredKeys(
	old, next *national.Province,
	t Terms,
) (keys []national.RetiredKey, named []trust.KeyID, _ error) {
	var left []national.Key // the keys that t.Stolen may name
	if old != nil {
		published := c.published(old.Code)
		inUse := func(key *sm2sig.PublicKey) bool { return published != nil && hasKey(published.HeadKeys, key) }
		former := slices.Clone(old.RetiredHeadKeys)
		for _, k := range old.HeadKeys {
			if inUse(k.Key) && !old.InCompromisedEpoch() {
				former = append(former, national.RetiredKey{Key: k.Key})
			} else if !hasKey(next.HeadKeys, k.Key) {
				left = append(left, k)
			}
		}

		for _, k := range former {
			if hasKey(next.HeadKeys, k.Key) {
				continue
			}

			left = append(left, national.Key{Key: k.Key})
			if inUse(k.Key) && t.Replacing { // even if an earlier admission has retired it in the draft
				continue
			}

			keys = append(keys, k)
			if inUse(k.Key) || t.Replacing || len(t.Stolen) > 0 {
				named = append(named, k.Key.ID())
			}
		}
	}

	for _, prefix := range t.Stolen {
		at, err := province.KeyAt(left, prefix, "replaced or retired head keys")
		if err != nil {
			return nil, nil, err
		}

		keys = slices.DeleteFunc(keys, func(k national.RetiredKey) bool { return k.Key.Equal(left[at].Key) })
		named = slices.DeleteFunc(named, func(id trust.KeyID) bool { return id == left[at].Key.ID() })
	}

	if len(keys) == 0 { // a list has no empty array here
		return nil, nil, nil
	}

	return keys, named, nil
}

func hasKey(keys []national.Key, key *sm2sig.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k national.Key) bool { return k.Key.Equal(key) })
}

// dated returns a copy of d in which each retired key without a time has the one that l gives it,
// or else otherwise. l may be nil.
func (d Draft) dated(l *national.Document, otherwise trust.Time) Draft {
	listed := map[trust.KeyID]trust.Time{}
	if l != nil {
		for _, p := range l.Provinces {
			for _, k := range p.RetiredHeadKeys {
				listed[k.Key.ID()] = k.Until
			}
		}
	}

	d.Provinces = slices.Clone(d.Provinces)
	for i := range d.Provinces {
		keys := slices.Clone(d.Provinces[i].RetiredHeadKeys)
		for j, k := range keys {
			keys[j].Until = cmp.Or(k.Until, listed[k.Key.ID()], otherwise)
		}

		d.Provinces[i].RetiredHeadKeys = keys
	}

	return d
}
