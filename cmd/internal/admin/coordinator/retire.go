package coordinator

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// retirementGracePeriod limits the dates on a replaced head key's receipts, counted from the issue
// of the list that replaces the key. Nodes sign with the old key until that list is signed and has
// reached them, which takes up to SigningWindow plus a weekend. A shorter period would leave
// genuine receipts unconfirmed, and would gain little, because an attacker with the key can state
// an earlier time.
const retirementGracePeriod = 7 * day

// computeRetiredKeys returns the retired head keys of newEntry, which replaces oldEntry in the
// draft, and the ids for AdmissionResult.RetiredKeyIDs. A key is retired only if it was published
// and nothing suggests that it was stolen. Its Until stays zero until a list includes it; see
// Draft.withRetirementTimes. Refusal: UnknownKey (terms.StolenKeyPrefixes).
func (c *Coordinator) computeRetiredKeys(
	oldEntry, newEntry *national.Province,
	terms AdmissionTerms,
) (retiredKeys []national.RetiredKey, reportedIDs []trust.KeyID, _ error) {
	var formerKeys []national.Key // the keys that terms.StolenKeyPrefixes may name
	if oldEntry != nil {
		publishedEntry := c.publishedEntry(oldEntry.Code)
		isPublishedHeadKey := func(key *sm2sig.PublicKey) bool {
			return publishedEntry != nil && hasKey(publishedEntry.HeadKeys, key)
		}

		candidates := slices.Clone(oldEntry.RetiredHeadKeys)
		for _, k := range oldEntry.HeadKeys {
			if isPublishedHeadKey(k.Key) && !oldEntry.InCompromisedEpoch() {
				candidates = append(candidates, national.RetiredKey{Key: k.Key})
			} else if !hasKey(newEntry.HeadKeys, k.Key) {
				formerKeys = append(formerKeys, k)
			}
		}

		for _, k := range candidates {
			if hasKey(newEntry.HeadKeys, k.Key) {
				continue
			}

			formerKeys = append(formerKeys, national.Key{Key: k.Key})
			// even if an earlier admission has retired it in the draft
			if isPublishedHeadKey(k.Key) && terms.ReplaceAllKeys {
				continue
			}

			retiredKeys = append(retiredKeys, k)
			if isPublishedHeadKey(k.Key) || terms.ReplaceAllKeys || len(terms.StolenKeyPrefixes) > 0 {
				reportedIDs = append(reportedIDs, k.Key.ID())
			}
		}
	}

	for _, prefix := range terms.StolenKeyPrefixes {
		index, err := province.FindKeyByPrefix(formerKeys, prefix, "replaced or retired head keys")
		if err != nil {
			return nil, nil, err
		}

		retiredKeys = slices.DeleteFunc(
			retiredKeys,
			func(k national.RetiredKey) bool { return k.Key.Equal(formerKeys[index].Key) },
		)
		reportedIDs = slices.DeleteFunc(
			reportedIDs,
			func(id trust.KeyID) bool { return id == formerKeys[index].Key.ID() },
		)
	}

	if len(retiredKeys) == 0 { // a list must not contain an empty array here
		return nil, nil, nil
	}

	return retiredKeys, reportedIDs, nil
}

func hasKey(keys []national.Key, key *sm2sig.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k national.Key) bool { return k.Key.Equal(key) })
}

// withRetirementTimes returns a copy of d in which each retired key that has no time gets the time
// from doc or, failing that, fallbackTime. doc may be nil.
func (d Draft) withRetirementTimes(doc *national.Document, fallbackTime trust.Time) Draft {
	timesByKeyID := map[trust.KeyID]trust.Time{}
	if doc != nil {
		for _, p := range doc.Provinces {
			for _, k := range p.RetiredHeadKeys {
				timesByKeyID[k.Key.ID()] = k.Until
			}
		}
	}

	d.Provinces = slices.Clone(d.Provinces)
	for i := range d.Provinces {
		keys := slices.Clone(d.Provinces[i].RetiredHeadKeys)
		for j, k := range keys {
			keys[j].Until = cmp.Or(k.Until, timesByKeyID[k.Key.ID()], fallbackTime)
		}

		d.Provinces[i].RetiredHeadKeys = keys
	}

	return d
}
