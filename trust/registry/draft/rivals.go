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

// Majority reports whether any two groups of keys that reach the threshold of l share a key. Only
// then does a signer who signs one list for each number prevent a fork.
func Majority(l *national.List) bool { return 2*l.Threshold > len(l.Keys) }

// CannotComplete reports whether d, which follows before, can never be completed: so many keys are
// lost or have signed later rivals that the others miss the threshold. That holds only if no signer
// goes back to an earlier list.
func CannotComplete(d, before *national.Document, drafts []*Draft, lost []trust.KeyID) bool {
	gone := slices.Clone(lost)
	for _, rival := range drafts {
		if rival.Previous == d.Previous && Compare(rival.Document, d) > 0 {
			gone = append(gone, rival.Signed...)
		}
	}

	return len(before.Keys)-among(before.Keys, gone) < before.Threshold
}
