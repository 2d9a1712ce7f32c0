package backlog

import (
	"cmp"
	"slices"
	"time"
)

const (
	// maxTrackedAuthorities bounds the number of authorities whose last admission is remembered.
	maxTrackedAuthorities = 4096
	// maxStarvation is how long revocations may hold back all other large writes. The limit is
	// needed because such a write can have a lower batch number than a revocation.
	maxStarvation = 10 * time.Second
)

// fairScheduler orders the waiting writes, so that no authority can starve another. The zero value
// is ready to use.
type fairScheduler struct {
	admissionCount           uint64
	lastAdmissionByAuthority map[string]uint64 // admissionCount at each authority's last admission
	starvingSince            time.Time         // first refusal of a rankBulkOther write since one was last admitted
}

func (f *fairScheduler) recordAdmission(w Write) {
	if f.lastAdmissionByAuthority == nil || len(f.lastAdmissionByAuthority) >= maxTrackedAuthorities {
		f.lastAdmissionByAuthority = map[string]uint64{}
	}

	f.admissionCount++
	f.lastAdmissionByAuthority[w.authority] = f.admissionCount
	if w.rank() == rankBulkOther {
		f.starvingSince = time.Time{}
	}
}

func (f *fairScheduler) recordRefusal(w Write) {
	if w.rank() == rankBulkOther && f.starvingSince.IsZero() {
		f.starvingSince = time.Now()
	}
}

// sort puts revocations first, unless other writes are starving. It then prefers the authority that
// was admitted least recently, the lower rank, and the earlier arrival.
func (f *fairScheduler) sort(writes []*pendingWrite) {
	revocationsFirst := f.starvingSince.IsZero() || time.Since(f.starvingSince) < maxStarvation
	priority := func(w *pendingWrite) int {
		if revocationsFirst && !w.hasRevocation {
			return 1
		}

		return 0
	}

	slices.SortStableFunc(writes, func(a, b *pendingWrite) int {
		return cmp.Or(
			priority(a)-priority(b),
			cmp.Compare(f.lastAdmissionByAuthority[a.authority], f.lastAdmissionByAuthority[b.authority]),
			a.rank()-b.rank(),
		)
	})
}
