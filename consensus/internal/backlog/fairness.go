package backlog

import (
	"cmp"
	"slices"
	"time"
)

const (
	// maxAuthorities bounds the remembered turns.
	maxAuthorities = 4096
	// maxStarving is how long revocations may exclude all other large writes. These can be numbered
	// before a revocation.
	maxStarving = 10 * time.Second
)

// fairness orders the waiting writes, so that no authority can exclude another. The zero value is
// ready to use.
type fairness struct {
	count    uint64            // admissions
	last     map[string]uint64 // count at each authority's last admission
	starving time.Time         // of the first refusal in rank bulkOther since its last admission
}

func (o *fairness) admitted(w Write) {
	if o.last == nil || len(o.last) >= maxAuthorities {
		o.last = map[string]uint64{}
	}

	o.count++
	o.last[w.authority] = o.count
	if w.rank() == bulkOther {
		o.starving = time.Time{}
	}
}

func (o *fairness) refused(w Write) {
	if w.rank() == bulkOther && o.starving.IsZero() {
		o.starving = time.Now()
	}
}

// sort puts revocations first, unless other writes starve. It then prefers the authority that was
// admitted least recently, the lower rank, and the earlier arrival.
func (o *fairness) sort(all []*pendingWrite) {
	revocationsFirst := o.starving.IsZero() || time.Since(o.starving) < maxStarving
	class := func(t *pendingWrite) int {
		if revocationsFirst && !t.revokes {
			return 1
		}

		return 0
	}

	slices.SortStableFunc(all, func(t, u *pendingWrite) int {
		return cmp.Or(class(t)-class(u), cmp.Compare(o.last[t.authority], o.last[u.authority]), t.rank()-u.rank())
	})
}
