package list

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// Limits of promises. The intervals are in seconds.
const (
	MinInterval = 3
	MaxInterval = 31 * 24 * 3600
	MaxPromises = 2048 // authorities of one list; each takes a few bytes in every head
)

// A Promise is an authority's word that its latest sign of life is never older than Interval seconds.
type Promise struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Interval  uint32
}

// Promises returns one promise for each authority that makes one, in ascending order of the authorities. Of several anchors the
// shortest interval counts, whatever their status, so the promise does not depend on the certificate that signed a credential.
func (l *List) Promises() (all []Promise) {
	for i := range l.Anchors {
		if a := &l.Anchors[i]; a.StatusCoverage.Interval > 0 {
			all = append(all, Promise{Authority: a.Authority, Interval: a.StatusCoverage.Interval})
		}
	}
	slices.SortStableFunc(all, func(a, b Promise) int {
		return cmp.Or(cmp.Compare(a.Authority, b.Authority), cmp.Compare(a.Interval, b.Interval))
	})
	return slices.CompactFunc(all, func(a, b Promise) bool { return a.Authority == b.Authority })
}

// PromiseOf returns the index of an authority's promise in s.Promises.
func (s *Summary) PromiseOf(authority string) (index int, found bool) {
	return slices.BinarySearchFunc(s.Promises, authority, func(p Promise, code string) int { return cmp.Compare(p.Authority, code) })
}

func (l *List) checkPromises() error {
	if n := len(l.Promises()); n > MaxPromises {
		return trust.BadField("anchors", "%d authorities promise an interval, want at most %d", n, MaxPromises)
	}
	return nil
}
