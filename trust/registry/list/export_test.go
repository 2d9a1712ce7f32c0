package list

import (
	"slices"
	"sort"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// For tests that count the work.
const EvaluateWork = maxEvaluationWork

func EvaluateWithin(d *Document, entry *national.Province, roots []*certs.Certificate, work *budget.Budget) *Evaluated {
	return evaluate(d, entry, roots, evaluationOptions{workBudget: work})
}

// Cached counts the parsed anchors of h.
func (h *Indexed) Cached() (n int) {
	for at := range h.loadTable().slots {
		if h.decodedTable.slots[at].Load() != nil {
			n++
		}
	}

	return n
}

// Collide gives the anchor at a position another term, as a collision of the hash would.
func (h *Indexed) Collide(at int, t Term) {
	x := &h.loadTable().index
	t |= Term(at)
	i := sort.Search(len(x.terms)/termSize, func(i int) bool { return x.termAt(i) >= t })
	x.terms = slices.Insert(slices.Clone(x.terms), i*termSize, byteOrder.AppendUint64(nil, uint64(t))...)
}
