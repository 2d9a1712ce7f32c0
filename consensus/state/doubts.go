package state

import (
	"errors"
	"math"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// CausesDoubt reports whether voidEntry is the entry that leaves its subject in doubt, either now
// or after the expiry date that it states. There is one such entry for each authority and subject
// in doubt.
func CausesDoubt(v *store.View, p *registry.Province, voidEntry *statuslog.Entry) (bool, error) {
	entries, err := Events(v, p, voidEntry.Authority, voidEntry.Kind, voidEntry.Subject)
	if err != nil {
		return false, err
	}

	cause := statuslog.Fold(entries, math.MaxInt64).DoubtEntry()
	return cause != nil && cause.Ref == voidEntry.Ref && cause.Recorded == voidEntry.Recorded, nil
}

// CountSubjectsInDoubt returns the number of p's subjects whose status is in doubt. It looks up
// every void event, so it may take seconds. It polls checkCancelled and stops at the first error.
func CountSubjectsInDoubt(v *store.View, p *registry.Province, checkCancelled func() error) (n int, err error) {
	countIfInDoubt := func(voidEntry *statuslog.Entry) error {
		inDoubt, err := CausesDoubt(v, p, voidEntry)
		if inDoubt {
			n++
		}

		return errors.Join(err, checkCancelled())
	}

	for _, ignoredLeaf := range p.IgnoredLeaves {
		if !statuslog.IgnoreReason(ignoredLeaf.Reason).VoidsEntries() {
			continue
		}

		raw, err := rawLeafAtPosition(v, p.Code, ignoredLeaf.Position)
		if err != nil {
			return 0, err
		}

		leaf, signedBatch, err := parseLeaf(raw)
		if err != nil {
			return 0, asFatal(err)
		}

		for _, e := range signedBatch.Entries(leaf.Position, leaf.Recorded) {
			if !e.CanBeVoid() {
				continue
			}

			if err := countIfInDoubt(&e); err != nil {
				return 0, err
			}
		}
	}

	err = EachTruncatedEvent(v, p, 0, countIfInDoubt)
	return n, err
}
