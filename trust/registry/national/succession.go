package national

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

// CheckPinned verifies that d may be a node's first list. Its digest must equal pin, and a
// threshold of its own keys must have signed it. Refusals: NotPinned, ThresholdMissed.
func (d *Document) CheckPinned(pin trust.Digest) error {
	if d.Digest != pin {
		return trust.Refuse(trust.NotPinned, "national list %d has digest %s, expected %s", d.Sequence, d.Digest, pin)
	}

	return CheckThreshold(d.envelope, PayloadType, d.Keys, d.Threshold, "the list's own keys")
}

// CheckFollows verifies that d is the successor of prev, by TUF's rule for root metadata.
//
// A national list names the keys that sign the next one, so no list may be skipped: d must have the
// next number and name prev's digest. A threshold of prev's keys must have signed it, which
// authorizes the change, and a threshold of its own, which shows that the new keys are usable. All
// provinces must remain with their history, because credentials are judged by their province's
// status at the time of issue. An expired prev still prevents rollback.
//
// The signatures are checked before the content, so that nobody without the keys can cause the
// refusal Equivocation.
//
// Refusals: Rollback (prev itself, or a lower number, time, epoch or format version), Incomplete (a
// gap), WrongSuccession, ThresholdMissed, Equivocation (a different, fully signed list with prev's
// number), Malformed (see CheckReadableAfter). To detect a fork at any number, use Contradicts and
// CheckSignedAsSuccessor.
func (d *Document) CheckFollows(prev *Document) error {
	if err := d.checkSequence(prev); err != nil {
		return err
	}

	if err := d.CheckSignedAsSuccessor(prev); err != nil {
		return err
	}

	return d.checkContentFollows(prev)
}

// CheckSignedAsSuccessor verifies that a threshold of prev's keys and a threshold of d's own keys
// signed d. The refusal is ThresholdMissed.
func (d *Document) CheckSignedAsSuccessor(prev *Document) error {
	err := CheckThreshold(d.envelope, PayloadType, prev.Keys, prev.Threshold, "the previous list's keys")
	if err != nil {
		return err
	}

	return CheckThreshold(d.envelope, PayloadType, d.Keys, d.Threshold, "the list's own keys")
}

// Contradicts reports whether d and other belong to different chains: either d has the same number
// and a different digest, or it has the next number and a different predecessor. It does not verify
// signatures.
func (d *Document) Contradicts(other *Document) bool {
	return (d.Sequence == other.Sequence && d.Digest != other.Digest) ||
		(d.Sequence == other.Sequence+1 && d.Previous != other.Digest)
}

// CheckFollowsTrusted is CheckFollows without the signature checks. Use it only if a trusted party
// has already made them.
func (d *Document) CheckFollowsTrusted(prev *Document) error {
	if err := d.checkSequence(prev); err != nil {
		return err
	}

	return d.checkContentFollows(prev)
}

func (d *Document) checkSequence(prev *Document) error {
	switch {
	case d.Digest == prev.Digest:
		return trust.Refuse(trust.Rollback, "national list %d is already in force", d.Sequence)
	case d.Sequence < prev.Sequence:
		return trust.Refuse(trust.Rollback, "national list %d is older than the accepted list %d",
			d.Sequence, prev.Sequence)
	case d.Sequence > prev.Sequence+1:
		return trust.Refuse(trust.Incomplete,
			"national list %d cannot follow list %d: the lists in between are missing", d.Sequence, prev.Sequence)
	}

	return nil
}

func (d *Document) checkContentFollows(prev *Document) error {
	switch {
	case d.Sequence == prev.Sequence:
		return trust.Refuse(trust.Equivocation, "conflicting national lists with number %d: %s and %s",
			d.Sequence, prev.Digest, d.Digest)
	case d.Previous != prev.Digest:
		return trust.Refuse(trust.WrongSuccession, "national list %d names %s as its predecessor, expected %s",
			d.Sequence, d.Previous, prev.Digest)
	case d.Issued < prev.Issued:
		return trust.Refuse(trust.Rollback, "national list %d was issued at %s, before the accepted list %d (%s)",
			d.Sequence, d.Issued, prev.Sequence, prev.Issued)
	case d.Policy.FormatVersion < prev.Policy.FormatVersion:
		// Data written under the newer rules may violate the older rules.
		return trust.Refuse(trust.Rollback, "policy.formatVersion is %d in national list %d, must be at least %d",
			d.Policy.FormatVersion, d.Sequence, prev.Policy.FormatVersion)
	}

	if err := d.CheckReadableAfter(prev); err != nil {
		return err
	}

	for i := range prev.Provinces {
		oldEntry := &prev.Provinces[i]
		newEntry, ok := d.Province(oldEntry.Code)
		if !ok {
			return trust.Refuse(trust.WrongSuccession,
				"%s was removed from national list %d; withdraw the province instead", oldEntry.Code, d.Sequence)
		}

		if err := newEntry.checkFollows(oldEntry); err != nil {
			return err
		}
	}

	return nil
}

// checkFollows verifies that an entry preserves its history.
func (p *Province) checkFollows(oldEntry *Province) error {
	oldPeriods := oldEntry.statusPeriods()
	newPeriods := p.statusPeriods()
	switch {
	case oldEntry.Status == Withdrawn && p.Status != Withdrawn:
		return trust.Refuse(trust.WrongSuccession, "%s was withdrawn and cannot become %s; a withdrawal is permanent",
			p.fieldPath(), p.Status)
	case len(newPeriods) < len(oldPeriods) || !slices.Equal(newPeriods[:len(oldPeriods)], oldPeriods):
		return trust.Refuse(trust.WrongSuccession, "%s: history must keep all earlier statuses, including %s since %s",
			p.fieldPath(), oldEntry.Status, oldEntry.Since)
	case p.Epoch < oldEntry.Epoch:
		return trust.Refuse(trust.Rollback, "%s: epoch is %d, must be at least %d",
			p.fieldPath(), p.Epoch, oldEntry.Epoch)
	case p.Epoch == oldEntry.Epoch && !equalOptional(p.LogState, oldEntry.LogState):
		return trust.Refuse(trust.WrongSuccession, "%s: logState cannot change within epoch %d", p.fieldPath(), p.Epoch)
	case oldEntry.LastHead != nil && !equalOptional(p.LastHead, oldEntry.LastHead):
		return trust.Refuse(trust.WrongSuccession, "%s: lastHead cannot change after the withdrawal", p.fieldPath())
	}

	return p.checkCompromiseFollows(oldEntry)
}

func equalOptional[T comparable](a, b *T) bool {
	if a == nil || b == nil {
		return a == b
	}

	return *a == *b
}

// CheckNotFromFuture returns a FromFuture refusal if d was issued more than skew seconds after now.
// A list past its nextUpdate is stale but accepted.
func (d *Document) CheckNotFromFuture(now trust.Time, skew int) error {
	if d.Issued > now+trust.Time(skew) {
		return trust.Refuse(trust.FromFuture, "national list %d is dated in the future: %s is more than %d s after %s",
			d.Sequence, d.Issued, skew, now)
	}

	return nil
}

// Signers returns the list's own keys that have signed it, in the order of Keys, even if they do
// not reach the threshold.
func (d *Document) Signers() ([]trust.KeyID, error) {
	return d.SignersAmong(d.Keys, d.Threshold)
}

// SignersAmong is Signers for other keys, such as those of the previous list. An error means that
// keys and threshold are inconsistent.
func (d *Document) SignersAmong(keys []Key, threshold int) ([]trust.KeyID, error) {
	signers, err := d.envelope.Verify(PayloadType, PublicKeys(keys), threshold)
	if thresholdErr, ok := errors.AsType[*dsse.ThresholdError](err); ok {
		return thresholdErr.Signers, nil
	}

	return signers, err
}
