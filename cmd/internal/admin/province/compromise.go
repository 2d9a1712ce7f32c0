package province

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// PinnedListDigest returns the digest of the trust list that the next one must continue after a
// compromise. It is zero if there was no compromise, or if the province has published a list since
// its next epoch began.
func (l *TrustList) PinnedListDigest() trust.Digest {
	entry := l.membership.NationalEntry()
	isCompromised := entry != nil && entry.Compromised != nil
	if !isCompromised || (l.LastPublished() != nil && l.LastPublished().Epoch > entry.Compromised.Head.Epoch) {
		return trust.Digest{}
	}

	return entry.Compromised.TrustList
}

// RestoreFrom resets the draft and the published lists to doc, a list that the nodes have. After a
// compromise, doc must match PinnedListDigest, so that none of the attacker's anchors, grants or
// keys enters the next epoch; a mismatch is refused with DigestMismatch. In all other cases the
// list keys must have signed doc, and the directory must be behind it.
func (l *TrustList) RestoreFrom(doc *list.Document, now trust.Time) error {
	switch pinnedDigest := l.PinnedListDigest(); {
	case !pinnedDigest.IsZero() && doc.Digest != pinnedDigest:
		return trust.Refuse(trust.DigestMismatch, "trust list %s is not the one that the national list pins",
			doc.Digest.Short())
	case !pinnedDigest.IsZero():
	case !l.IsBehind(doc):
		return nil
	default:
		if err := doc.CheckSigned(l.membership.NationalEntry()); err != nil {
			return err
		}
	}

	return l.resetTo(doc, now)
}

// checkNoRestoreNeeded rejects a key directory whose last list does not count, or is missing.
func (l *TrustList) checkNoRestoreNeeded() error {
	pinnedDigest := l.PinnedListDigest()
	if !pinnedDigest.IsZero() && (l.LastPublished() == nil || l.LastPublished().Digest != pinnedDigest) {
		return trust.Refuse(trust.WrongSuccession,
			"the province was compromised, and its next list must continue trust list %s; run `hutong province discard --restore`",
			pinnedDigest.Short())
	}

	if logState := l.membership.NationalEntry().LogState; l.IsKeyDirRebuilt() && logState != nil && logState.Size > 0 {
		return ErrMissingLastList
	}

	return nil
}
