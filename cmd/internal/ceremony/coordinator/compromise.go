package coordinator

import (
	"github.com/hutong-project/hutong/cmd/internal/ceremony/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Compromised makes last the province's last head that counts, and returns the entry. It suspends an admitted province for the given
// reason. A withdrawn province can be marked too.
//
// Refusals: UnknownProvince, those of CheckPastHead, and WrongSuccession (a head of another session, a later head than the one already
// pinned, or a new session in the draft).
func (c *Coordinator) Compromised(last *head.Document, reason string, now trust.Time) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}
	if err := c.CheckPastHead(last); err != nil {
		return nil, err
	}
	e := *c.entry(last.Province) // the draft has every province that was published
	if e.Status == national.Admitted {
		e = Change{Status: national.Suspended, Reason: reason}.applyTo(e, now)
	}
	e.Compromised = new(last.Compromise())
	return &e, c.saveSuccessor(c.Draft.with(e), now)
}

// CheckPastHead verifies h with the keys in the published national list that it names. Refusals: UnknownProvince, DigestMismatch and
// those of head.Document.CheckSigned.
func (c *Coordinator) CheckPastHead(h *head.Document) error {
	if c.published(h.Province) == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the list; admit it first", h.Province)
	}
	n, err := c.ReadPublished(0, min(h.NationalList.Sequence, c.Last().Sequence))
	if err != nil {
		return err
	}
	entry, listed := n.Province(h.Province)
	if !listed || n.Digest != h.NationalList.Digest {
		return trust.Refuse(trust.DigestMismatch, "head %d of %s names a national list that was not published here", h.Sequence, h.Province)
	}
	return h.CheckSigned(entry)
}

// saveSuccessor is saveDraft for a change that nodes could reject as a wrong succession. A list must have been published.
func (c *Coordinator) saveSuccessor(d Draft, now trust.Time) error {
	next, err := c.next(d, now, signing.DefaultDays)
	if err != nil {
		return err
	}
	if err := next.CheckContinues(c.Last()); err != nil {
		return err
	}
	return c.saveDraft(d, now)
}
