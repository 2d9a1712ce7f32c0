package province

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const sentListsFile = "sent.json"

// A sentListRecord holds the lists that have left the directory, oldest first, and that no node has
// confirmed. Even a list that was missing signatures may have been completed elsewhere, so its
// number is never used again: two lists with one number are equivocation.
type sentListRecord struct {
	Lists []sentList `json:"lists"`
}

type sentList struct {
	Epoch  uint64       `json:"epoch"`
	Number uint64       `json:"number"`
	Issued trust.Time   `json:"issued"`
	Digest trust.Digest `json:"digest"`
}

func newSentList(d *list.Document) sentList { return sentList{d.Epoch, d.Number, d.Issued, d.Digest} }

func (l *TrustList) loadSentLists() error {
	if path := filepath.Join(l.dir, sentListsFile); keydir.Exists(path) {
		return keydir.ReadJSON(path, &l.sentRecord)
	}

	return nil
}

func (l *TrustList) saveSentLists(lists []sentList) error {
	if slices.Equal(lists, l.sentRecord.Lists) {
		return nil
	}

	record := sentListRecord{append([]sentList{}, lists...)}
	if err := keydir.WriteJSON(filepath.Join(l.dir, sentListsFile), record); err != nil {
		return err
	}

	l.sentRecord = record
	return nil
}

func (l *TrustList) wasSent(d *list.Document) bool {
	return d != nil && slices.Contains(l.sentRecord.Lists, newSentList(d))
}

// MarkPendingSent records that the pending list is about to leave the directory.
func (l *TrustList) MarkPendingSent() error {
	if d, _ := l.PendingList(); d != nil && !l.wasSent(d) {
		return l.saveSentLists(append(slices.Clone(l.sentRecord.Lists), newSentList(d)))
	}

	return nil
}

// SentListDigests returns the digests of the lists after the last published one that have left the
// directory. Officers may have completed and published them elsewhere.
func (l *TrustList) SentListDigests() (digests []trust.Digest) {
	lastList := l.LastPublished()
	for _, s := range l.sentRecord.Lists {
		isInLaterEpoch := lastList == nil || s.Epoch > lastList.Epoch
		isLater := isInLaterEpoch || (s.Epoch == lastList.Epoch && s.Number > lastList.Number)
		if isLater {
			digests = append(digests, s.Digest)
		}
	}

	return digests
}

// IsBehind reports whether doc, a list from a node, shows that another copy of the directory has
// published more recently than this copy.
func (l *TrustList) IsBehind(doc *list.Document) bool {
	if doc == nil || doc.Epoch < l.membership.NationalEntry().Epoch || l.isLocalList(doc) {
		return false
	}

	if localList, err := l.ReadPublished(doc.Epoch, doc.Number); err == nil {
		return localList.Digest != doc.Digest
	}

	lastList := l.LastPublished()
	if lastList == nil {
		return true
	}

	return doc.Epoch > lastList.Epoch || (doc.Epoch == lastList.Epoch && doc.Number >= lastList.Number)
}

// isLocalList reports whether this directory created the list doc, and doc is the last published
// list or a later one.
func (l *TrustList) isLocalList(doc *list.Document) bool {
	isLastPublished := l.LastPublished() != nil && l.LastPublished().Digest == doc.Digest
	if isLastPublished || l.wasSent(doc) {
		return true
	}

	pending, _ := l.PendingList() // verifies the signatures of a list that may be large
	return pending != nil && pending.Digest == doc.Digest
}

// HasPublishedInEpoch reports whether the directory has published a list in the current epoch, to
// the nodes or to a file.
func (l *TrustList) HasPublishedInEpoch() bool {
	return l.LastPublished() != nil && l.membership.NationalList != nil &&
		l.LastPublished().Epoch == l.membership.NationalEntry().Epoch
}

// IsLastListConfirmed reports whether a node has confirmed the last list of the current epoch.
func (l *TrustList) IsLastListConfirmed() bool {
	return l.HasPublishedInEpoch() && !l.wasSent(l.LastPublished())
}

// isSignedLocalList reports whether this directory created doc, and doc is fully signed.
func (l *TrustList) isSignedLocalList(doc *list.Document) bool {
	if doc == nil || l.membership.NationalList == nil {
		return false
	}

	return l.isLocalList(doc) && doc.CheckSigned(l.membership.NationalEntry()) == nil
}

// RecordFullySigned records doc, which may be nil, as published. It does nothing unless this
// directory created doc and doc is fully signed.
func (l *TrustList) RecordFullySigned(doc *list.Document) error {
	if !l.isSignedLocalList(doc) {
		return nil
	}

	// Any later list that is still being signed was previewed against a list older than doc. It is
	// dropped, and the publish command previews it again.
	if lastList := l.LastPublished(); lastList == nil || lastList.Epoch < doc.Epoch || lastList.Number < doc.Number {
		return l.ResetTo(doc)
	}

	return nil
}

// RecordConfirmed is like RecordFullySigned, for a list that a node is known to have.
func (l *TrustList) RecordConfirmed(doc *list.Document) error {
	if !l.isSignedLocalList(doc) {
		return nil
	}

	if err := l.RecordFullySigned(doc); err != nil {
		return err
	}

	return l.saveSentLists(slices.DeleteFunc(slices.Clone(l.sentRecord.Lists), func(s sentList) bool {
		return s.Epoch < doc.Epoch || (s.Epoch == doc.Epoch && s.Number <= doc.Number)
	}))
}

// DropSignedList drops the pending list. If it has left the directory, its number stays used unless
// the caller asserts with neverPublished that no node has received it. That assertion also drops a
// complete list, or else the last list that was written to a file.
func (l *TrustList) DropSignedList(neverPublished bool) (err error) {
	doc, _ := l.PendingList()
	if doc == nil && neverPublished && l.wasSent(l.LastPublished()) {
		doc = l.LastPublished()
		err = l.Unpublish()
	} else {
		err = l.Discard(neverPublished)
	}

	if err != nil {
		return err
	}

	if !neverPublished {
		return nil
	}

	return l.saveSentLists(
		slices.DeleteFunc(slices.Clone(l.sentRecord.Lists), func(s sentList) bool { return s == newSentList(doc) }),
	)
}
