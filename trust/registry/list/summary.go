package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Summary is a list without its anchors and status keys. A cluster stores it separately, so that
// most reads need not load the list.
type Summary struct {
	_                  struct{} `cbor:",toarray"`
	Province           trust.Province
	Epoch              uint64
	Number             uint64
	Issued             trust.Time
	NextUpdate         trust.Time
	Previous           trust.Digest
	Digest             trust.Digest // of the list
	SubjectKeyDigest   trust.Digest
	EarlierSubjectKeys []trust.Digest
	Peers              []national.Peer
	ApprovalAbove      uint32
	HeartbeatIntervals []HeartbeatInterval // see List.HeartbeatIntervals
}

// Summary returns the summary of d. It shares slices with d.
func (d *Document) Summary() *Summary {
	return &Summary{
		Province:           d.Province,
		Epoch:              d.Epoch,
		Number:             d.Number,
		Issued:             d.Issued,
		NextUpdate:         d.NextUpdate,
		Previous:           d.Previous,
		Digest:             d.Digest,
		SubjectKeyDigest:   d.SubjectKeyDigest,
		EarlierSubjectKeys: d.EarlierSubjectKeys,
		Peers:              d.Peers,
		ApprovalAbove:      d.ApprovalAbove,
		HeartbeatIntervals: d.HeartbeatIntervals(),
	}
}

// SubjectKeyDigests is equivalent to List.SubjectKeyDigests.
func (s *Summary) SubjectKeyDigests() []trust.Digest {
	return subjectKeysNewestFirst(s.SubjectKeyDigest, s.EarlierSubjectKeys)
}

func subjectKeysNewestFirst(currentKey trust.Digest, earlierKeys []trust.Digest) []trust.Digest {
	if currentKey.IsZero() {
		return nil
	}

	keys := append([]trust.Digest{currentKey}, earlierKeys...)
	slices.Reverse(keys[1:])
	return keys
}

// CheckFollows is equivalent to Document.CheckFollows.
func (s *Summary) CheckFollows(prev *Summary) error {
	switch {
	case prev == nil:
		return nil
	case s.Province != prev.Province:
		return trust.Refuse(trust.ForeignProvince, "the trust list belongs to %s, expected %s",
			s.Province, prev.Province)
	case s.Epoch < prev.Epoch:
		return trust.Refuse(trust.Rollback, "the trust list of %s is in epoch %d, earlier than the accepted epoch %d",
			s.Province, s.Epoch, prev.Epoch)
	case s.Epoch > prev.Epoch:
		return nil
	case s.Number < prev.Number:
		return trust.Refuse(trust.Rollback, "trust list %d of %s is older than the accepted list %d",
			s.Number, s.Province, prev.Number)
	case s.Number == prev.Number && s.Digest == prev.Digest:
		return nil
	case s.Number == prev.Number:
		return trust.Refuse(trust.Equivocation, "conflicting trust lists with number %d from %s: %s and %s",
			s.Number, s.Province, prev.Digest, s.Digest)
	case s.Number == prev.Number+1 && s.Previous != prev.Digest:
		return trust.Refuse(trust.WrongSuccession, "trust list %d of %s names %s as its predecessor, expected %s",
			s.Number, s.Province, s.Previous, prev.Digest)
	case s.Issued < prev.Issued:
		return trust.Refuse(trust.Rollback, "trust list %d of %s was issued at %s, before the accepted list %d (%s)",
			s.Number, s.Province, s.Issued, prev.Number, prev.Issued)
	}

	return nil
}

// CheckNotFromFuture is equivalent to Document.CheckNotFromFuture.
func (s *Summary) CheckNotFromFuture(now trust.Time, skew int) error {
	if s.Issued > now+trust.Time(skew) {
		return trust.Refuse(trust.FromFuture,
			"trust list %d of %s is dated in the future: %s is more than %d s after %s",
			s.Number, s.Province, s.Issued, skew, now)
	}

	return nil
}
