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

// MarkCompromised makes lastHead the province's last head that counts, and returns the entry. It
// suspends an admitted province for the given reason, and drops its retired head keys. A withdrawn
// province can be marked too.
//
// Refusals: UnknownProvince, those of CheckPastHead, and WrongSuccession (a head from a different
// epoch, a later head than the one already pinned, or a new epoch in the draft).
func (c *Coordinator) MarkCompromised(
	lastHead *head.Document,
	reason string,
	now trust.Time,
) (*national.Province, error) {
	if err := c.CheckEditable(); err != nil {
		return nil, err
	}

	if err := CheckPastHead(lastHead, c.LastPublished(), c.PublishedList); err != nil {
		return nil, err
	}

	// The draft contains every province that has been published.
	entry := EmergencySuspension{Reason: reason, LastHead: lastHead}.applyTo(*c.draftEntry(lastHead.Province), now)
	return &entry, c.saveDraftIfValidSuccessor(c.Draft.withProvince(entry), now)
}

// An EmergencySuspension suspends a province in a list of its own, which needs no key directory.
type EmergencySuspension struct {
	Province trust.Province
	Reason   string
	LastHead *head.Document // after a theft, the last head that counts; the caller must check it with CheckPastHead
}

func (s EmergencySuspension) applyTo(entry national.Province, now trust.Time) national.Province {
	if entry.Status == national.Admitted {
		entry = StatusChange{Status: national.Suspended, Reason: s.Reason}.applyTo(entry, now)
	}

	if s.LastHead != nil {
		// The attacker may have the old key files too.
		entry.Compromised = new(s.LastHead.CompromiseEntry())
		entry.RetiredHeadKeys = nil
	}

	return entry
}

// NextList returns the unsigned list that follows prev and makes only this change, or nil if prev
// already includes the change. Refusals: UnknownProvince and those of
// national.Document.CheckFollowsTrusted.
func (s EmergencySuspension) NextList(
	prev *national.Document,
	now trust.Time,
	lifetimeDays int,
) (*national.Document, error) {
	oldEntry, isListed := prev.Province(s.Province)
	if !isListed {
		return nil, trust.Refuse(trust.UnknownProvince, "%s is not in the national list; admit it first", s.Province)
	}

	entry := s.applyTo(*oldEntry, now)
	if reflect.DeepEqual(entry, *oldEntry) {
		return nil, nil
	}

	doc, err := draftFromList(prev).withProvince(entry).buildList(prev, now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	return doc, doc.CheckFollowsTrusted(prev)
}

// Matches reports whether d makes this change and no other. Its time and reason may differ.
func (s EmergencySuspension) Matches(d *draft.Draft) bool {
	if !slices.Equal(d.EmergencyProvinces(), []trust.Province{s.Province}) {
		return false
	}

	oldEntry, _ := d.Predecessor.Province(s.Province)
	newEntry, _ := d.Province(s.Province)
	want := s.applyTo(*oldEntry, newEntry.Since)
	return newEntry.Status == want.Status && reflect.DeepEqual(newEntry.Compromised, want.Compromised) &&
		len(newEntry.RetiredHeadKeys) == len(want.RetiredHeadKeys)
}

// A ListLookup returns the national list with the given number.
type ListLookup func(number uint64) (*national.Document, error)

// PublishedList returns the published list with the given number. It is a ListLookup.
func (c *Coordinator) PublishedList(number uint64) (*national.Document, error) {
	return c.ReadPublished(0, number)
}

// CheckPastHead verifies pastHead with the keys in the national list that it names. lookupList
// provides the chain up to newestList, which may be nil. Refusals: UnknownProvince, DigestMismatch
// and those of head.Document.CheckSigned.
func CheckPastHead(pastHead *head.Document, newestList *national.Document, lookupList ListLookup) error {
	if newestList == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in the national list; admit it first", pastHead.Province)
	}

	nationalList, err := lookupList(min(pastHead.NationalList.Sequence, newestList.Sequence))
	if err != nil {
		return err
	}

	entry, isListed := nationalList.Province(pastHead.Province)
	if !isListed || nationalList.Digest != pastHead.NationalList.Digest {
		return trust.Refuse(trust.DigestMismatch, "head %d of %s names a national list that was not published here",
			pastHead.Sequence, pastHead.Province)
	}

	return pastHead.CheckSigned(entry)
}

// saveDraftIfValidSuccessor is like saveDraft, for a change that nodes could reject as a wrong
// succession. A list must have been published.
func (c *Coordinator) saveDraftIfValidSuccessor(d Draft, now trust.Time) error {
	nextList, err := c.buildNextList(d, now, signing.DefaultLifetimeDays)
	if err != nil {
		return err
	}

	if err := nextList.CheckFollowsTrusted(c.LastPublished()); err != nil {
		return err
	}

	return c.saveDraft(d, now)
}
