package coordinator

import (
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Compromised makes last the province's last head that counts, and returns the entry. It suspends
// an admitted province for the given reason, and drops its retired head keys. A withdrawn province
// can be marked too.
//
// Refusals: UnknownProvince, those of CheckPastHead, and WrongSuccession (a head of another epoch,
// a later head than the one already pinned, or a new epoch in the draft).
func (c *Coordinator) Compromised(last *head.Document, reason string, now trust.Time) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if err := CheckPastHead(last, c.Last(), c.List); err != nil {
		return nil, err
	}

	// the draft has every province that was published
	e := Emergency{Reason: reason, LastHead: last}.applyTo(*c.entry(last.Province), now)
	return &e, c.saveSuccessor(c.Draft.with(e), now)
}

// An Emergency suspends a province in a list of its own, which needs no key directory.
type Emergency struct {
	Province trust.Province
	Reason   string
	LastHead *head.Document // after a theft, the last head that counts; the caller must check it with CheckPastHead
}

func (m Emergency) applyTo(e national.Province, now trust.Time) national.Province {
	if e.Status == national.Admitted {
		e = Change{Status: national.Suspended, Reason: m.Reason}.applyTo(e, now)
	}

	if m.LastHead != nil {
		// the thief may have the old key files too
		e.Compromised = new(m.LastHead.CompromiseEntry())
		e.RetiredHeadKeys = nil
	}

	return e
}

// After returns the unsigned list that follows before and has only this change, or nil if before
// has the change already. Refusals: UnknownProvince and those of national.Document.CheckContinues.
func (m Emergency) After(before *national.Document, now trust.Time, days int) (*national.Document, error) {
	was, listed := before.Province(m.Province)
	if !listed {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the list; admit it first", m.Province)
	}

	e := m.applyTo(*was, now)
	if reflect.DeepEqual(e, *was) {
		return nil, nil
	}

	d, err := draftOf(before).with(e).after(before, now, days)
	if err != nil {
		return nil, err
	}

	return d, d.CheckFollowsTrusted(before)
}

// Is reports whether d makes this change and no other. Its time and reason may differ.
func (m Emergency) Is(d *draft.Draft) bool {
	if !slices.Equal(d.EmergencyProvinces(), []trust.Province{m.Province}) {
		return false
	}

	was, _ := d.Predecessor.Province(m.Province)
	is, _ := d.Province(m.Province)
	want := m.applyTo(*was, is.Since)
	return is.Status == want.Status && reflect.DeepEqual(is.Compromised, want.Compromised) &&
		len(is.RetiredHeadKeys) == len(want.RetiredHeadKeys)
}

// Lists returns the national list with a number.
type Lists func(number uint64) (*national.Document, error)

// List returns a published list. It implements Lists.
func (c *Coordinator) List(number uint64) (*national.Document, error) {
	return c.ReadPublished(0, number)
}

// CheckPastHead verifies h with the keys in the national list that it names. lists has the chain up
// to newest, which may be nil. Refusals: UnknownProvince, DigestMismatch and those of
// head.Document.CheckSigned.
func CheckPastHead(h *head.Document, newest *national.Document, lists Lists) error {
	if newest == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the list; admit it first", h.Province)
	}

	n, err := lists(min(h.NationalList.Sequence, newest.Sequence))
	if err != nil {
		return err
	}

	entry, listed := n.Province(h.Province)
	if !listed || n.Digest != h.NationalList.Digest {
		return trust.Refuse(trust.DigestMismatch, "head %d of %s names a national list that was not published here",
			h.Sequence, h.Province)
	}

	return h.CheckSigned(entry)
}

// saveSuccessor is saveDraft for a change that nodes could reject as a wrong succession. A list
// must have been published.
func (c *Coordinator) saveSuccessor(d Draft, now trust.Time) error {
	next, err := c.next(d, now, signing.DefaultDays)
	if err != nil {
		return err
	}

	if err := next.CheckFollowsTrusted(c.Last()); err != nil {
		return err
	}

	return c.saveDraft(d, now)
}
