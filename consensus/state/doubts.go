package state

import (
	"errors"
	"math"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// InDoubt reports whether the void entry is the one that leaves its subject in doubt, now or once
// the end that it states has passed. That is true of one entry per such subject and authority.
func InDoubt(v *store.View, p *registry.Province, void *statuslog.Entry) (bool, error) {
	entries, err := Events(v, p, void.Authority, void.Kind, void.Subject)
	if err != nil {
		return false, err
	}

	cause := statuslog.Fold(entries, math.MaxInt64).DoubtEntry()
	return cause != nil && cause.Ref == void.Ref && cause.Recorded == void.Recorded, nil
}

// CountDoubts returns the number of p's subjects whose status is in doubt. It looks up every void
// event, so it may take seconds. It polls stop and returns its error.
func CountDoubts(v *store.View, p *registry.Province, stop func() error) (n int, err error) {
	count := func(void *statuslog.Entry) error {
		yes, err := InDoubt(v, p, void)
		if yes {
			n++
		}

		return errors.Join(err, stop())
	}

	for _, u := range p.IgnoredLeaves {
		if !statuslog.IgnoreReason(u.Reason).VoidsEntries() {
			continue
		}

		raw, err := leafAt(v, p.Code, u.Position)
		if err != nil {
			return 0, err
		}

		leaf, signed, err := readLeaf(raw)
		if err != nil {
			return 0, fault(err)
		}

		for _, e := range signed.Entries(leaf.Position, leaf.Recorded) {
			if !e.CanBeVoid() {
				continue
			}

			if err := count(&e); err != nil {
				return 0, err
			}
		}
	}

	err = EachTruncated(v, p, 0, count)
	return n, err
}
