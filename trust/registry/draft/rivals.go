package draft

import (
	"bytes"
	"cmp"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Compare orders lists with the same number by their time of issue, and then by digest. The result is positive if a is later.
func Compare(a, b *national.Document) int {
	return cmp.Or(cmp.Compare(a.Issued, b.Issued), bytes.Compare(a.Digest[:], b.Digest[:]))
}

// Majority reports whether any two groups of keys that reach the threshold of l share a key. Only then does a signer who signs one
// list for each number prevent a fork.
func Majority(l *national.List) bool { return 2*l.Threshold > len(l.Keys) }

// Defeated reports whether d can never be completed: so many keys of its predecessor have signed later rivals that the others miss the
// threshold. That holds if no signer goes back to an earlier list, and each goes on to a later one only from a defeated one.
func Defeated(d *national.Document, drafts []*Draft) bool {
	var gone []trust.KeyID
	for _, rival := range drafts {
		if rival.Previous != d.Previous || Compare(rival.Document, d) <= 0 {
			continue
		}
		gone = append(gone, rival.Signed...)
		if keys := rival.Before.Keys; len(keys)-among(keys, gone) < rival.Before.Threshold {
			return true
		}
	}
	return false
}
