package draft

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Compare orders lists with the same number by their time of issue, and then by digest. The result
// is positive if a is later.
func Compare(a, b *national.Document) int {
	return cmp.Or(cmp.Compare(a.Issued, b.Issued), bytes.Compare(a.Digest[:], b.Digest[:]))
}

// QuorumsOverlap reports whether any two groups of keys that reach the threshold of l share a key.
// Only then can signers prevent a fork by signing only one list per number.
func QuorumsOverlap(l *national.List) bool { return 2*l.Threshold > len(l.Keys) }

// CannotComplete reports whether draftList, which follows predecessor, can never be completed,
// because so many keys are lost or have signed later rivals that the remaining keys cannot reach
// the threshold. This holds only if no signer goes back to an earlier list.
func CannotComplete(draftList, predecessor *national.Document, drafts []*Draft, lostKeys []trust.KeyID) bool {
	unavailableKeys := slices.Clone(lostKeys)
	for _, rival := range drafts {
		if rival.Previous == draftList.Previous && Compare(rival.Document, draftList) > 0 {
			unavailableKeys = append(unavailableKeys, rival.SignedBy...)
		}
	}

	return len(predecessor.Keys)-countKeysIn(predecessor.Keys, unavailableKeys) < predecessor.Threshold
}
