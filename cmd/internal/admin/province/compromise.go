package province

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Pinned returns the digest of the trust list that the next one must continue after a compromise. It is
// zero if there was no compromise, or if the province has published a list since its next epoch began.
func (l *TrustList) Pinned() trust.Digest {
	entry := l.enrollment.Entry()
	if entry == nil || entry.Compromised == nil || (l.Last() != nil && l.Last().Epoch > entry.Compromised.Head.Epoch) {
		return trust.Digest{}
	}

	return entry.Compromised.TrustList
}

// RestoreFrom resets the draft and the published lists to d, a list that the nodes have. After a
// compromise Pinned must name d, so that no anchor, grant or key of the thief enters the next
// epoch; the refusal is DigestMismatch. Otherwise the list keys must have signed d, and the
// directory must be behind it.
func (l *TrustList) RestoreFrom(d *list.Document, now trust.Time) error {
	switch pinned := l.Pinned(); {
	case !pinned.IsZero() && d.Digest != pinned:
		return trust.Refuse(trust.DigestMismatch, "trust list %s is not the one that the national list pins",
			d.Digest.Short())
	case !pinned.IsZero():
	case !l.Behind(d):
		return nil
	default:
		if err := d.CheckSigned(l.enrollment.Entry()); err != nil {
			return err
		}
	}

	return l.resetTo(d, now)
}

// checkRestored rejects a key directory whose last list does not count, or is missing.
func (l *TrustList) checkRestored() error {
	if pinned := l.Pinned(); !pinned.IsZero() && (l.Last() == nil || l.Last().Digest != pinned) {
		return trust.Refuse(
			trust.WrongSuccession,
			"the province was compromised, and its next list must continue trust list %s; run `hutong province discard --restore`",
			pinned.Short(),
		)
	}

	if start := l.enrollment.Entry().LogState; l.Rebuilt() && start != nil && start.Size > 0 {
		return ErrNotContinued
	}

	return nil
}
