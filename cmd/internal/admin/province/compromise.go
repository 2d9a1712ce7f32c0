package province

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Pinned returns the digest of the trust list that the next one must continue after a compromise. It is zero if there was no
// compromise, or if the province has published a list since its next session began.
func (l *TrustList) Pinned() trust.Digest {
	entry := l.enrollment.Entry()
	if entry == nil || entry.Compromised == nil || l.Last() != nil && l.Last().Session > entry.Compromised.Head.Session {
		return trust.Digest{}
	}
	return entry.Compromised.TrustList
}

// RestorePinned resets the draft and the published lists to d, so that no anchor, grant or key of the thief enters the next session.
// It returns a DigestMismatch refusal unless Pinned names d.
func (l *TrustList) RestorePinned(d *list.Document, now trust.Time) error {
	if d.Digest != l.Pinned() {
		return trust.Refuse(trust.DigestMismatch, "trust list %s is not the one that the national list pins", d.Digest.Short())
	}
	draft := Draft{
		Anchors: d.Anchors, OperatorStatusKeys: d.OperatorStatusKeys, SupplyPoints: d.SupplyPoints,
		SubjectKeyDigest: d.SubjectKeyDigest, EarlierSubjectKeys: d.EarlierSubjectKeys, EncryptionKey: d.EncryptionKey,
		ApprovalAbove: d.ApprovalAbove, Codes: d.Codes, CompleteTypes: d.CompleteTypes, OpenedTypes: d.OpenedTypes, Counter: d.Counter,
	}
	if err := l.saveDraft(draft, now); err != nil { // first, so that checkRestored fails after an interruption
		return err
	}
	return l.Restore(d)
}

// checkRestored rejects a key directory whose last list does not count.
func (l *TrustList) checkRestored() error {
	if pinned := l.Pinned(); !pinned.IsZero() && (l.Last() == nil || l.Last().Digest != pinned) {
		return trust.Refuse(trust.WrongSuccession, "the province was compromised, and its next list must continue trust list %s; run `hutong province list restore`", pinned.Short())
	}
	return nil
}
