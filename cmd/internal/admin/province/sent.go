package province

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const sentFile = "sent.json"

// sentLists are the lists that have left the directory, oldest first, and that no node has
// confirmed. Even a list that was missing signatures may have been completed elsewhere, so its
// number is never used again: two lists with one number are equivocation.
type sentLists struct {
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
	if path := filepath.Join(l.dir, sentFile); keydir.Exists(path) {
		return keydir.ReadJSON(path, &l.sentLists)
	}

	return nil
}

func (l *TrustList) saveSentLists(lists []sentList) error {
	if slices.Equal(lists, l.sentLists.Lists) {
		return nil
	}

	record := sentLists{append([]sentList{}, lists...)}
	if err := keydir.WriteJSON(filepath.Join(l.dir, sentFile), record); err != nil {
		return err
	}

	l.sentLists = record
	return nil
}

func (l *TrustList) wasSent(d *list.Document) bool {
	return d != nil && slices.Contains(l.sentLists.Lists, newSentList(d))
}

// MarkPendingSent records that the pending list is about to leave the directory.
func (l *TrustList) MarkPendingSent() error {
	if d, _ := l.PendingList(); d != nil && !l.wasSent(d) {
		return l.saveSentLists(append(slices.Clone(l.sentLists.Lists), newSentList(d)))
	}

	return nil
}

// SentDigests returns the digests of the lists after the last published one that have left the
// directory. Officers may have completed and published them elsewhere.
func (l *TrustList) SentDigests() (digests []trust.Digest) {
	lastList := l.LastPublished()
	for _, s := range l.sentLists.Lists {
		isLater := lastList == nil || s.Epoch > lastList.Epoch ||
			(s.Epoch == lastList.Epoch && s.Number > lastList.Number)
		if isLater {
			digests = append(digests, s.Digest)
		}
	}

	return digests
}

// IsBehind reports whether doc, a list from a node, shows that another copy of the directory has
// published more recently than this copy.
func (l *TrustList) IsBehind(doc *list.Document) bool {
	if doc == nil || doc.Epoch < l.enrollment.NationalEntry().Epoch || l.isLocalList(doc) {
		return false
	}

	if localList, err := l.ReadPublished(doc.Epoch, doc.Number); err == nil {
		return localList.Digest != doc.Digest
	}

	lastList := l.LastPublished()
	return lastList == nil || doc.Epoch > lastList.Epoch ||
		(doc.Epoch == lastList.Epoch && doc.Number >= lastList.Number)
}

// isLocalList reports whether this directory created the list doc, and doc is the last published
// list or a later one.
func (l *TrustList) isLocalList(doc *list.Document) bool {
	pending, _ := l.PendingList()
	return l.wasSent(doc) ||
		(l.LastPublished() != nil && l.LastPublished().Digest == doc.Digest) ||
		(pending != nil && pending.Digest == doc.Digest)
}

// HasPublished reports whether the directory has published a list in the current epoch, to the nodes
// or to a file.
func (l *TrustList) HasPublished() bool {
	return l.LastPublished() != nil && l.enrollment.NationalList != nil &&
		l.LastPublished().Epoch == l.enrollment.NationalEntry().Epoch
}

// WasInForce reports whether a node has confirmed the last list of the current epoch.
func (l *TrustList) WasInForce() bool { return l.HasPublished() && !l.wasSent(l.LastPublished()) }

// isSignedLocalList reports whether this directory created doc, and doc is fully signed.
func (l *TrustList) isSignedLocalList(doc *list.Document) bool {
	if doc == nil || l.enrollment.NationalList == nil {
		return false
	}

	return l.isLocalList(doc) && doc.CheckSigned(l.enrollment.NationalEntry()) == nil
}

// RecordCompleted records doc, which may be nil, as published. It does nothing unless this
// directory created doc and doc is fully signed.
func (l *TrustList) RecordCompleted(doc *list.Document) error {
	if !l.isSignedLocalList(doc) {
		return nil
	}

	// Any later list that is still being signed was previewed against a list older than doc. It is
	// dropped, and the publish command previews it again.
	if lastList := l.LastPublished(); lastList == nil || lastList.Epoch < doc.Epoch || lastList.Number < doc.Number {
		return l.Restore(doc)
	}

	return nil
}

// RecordConfirmed is like RecordCompleted, for a list that a node is known to have.
func (l *TrustList) RecordConfirmed(doc *list.Document) error {
	if !l.isSignedLocalList(doc) {
		return nil
	}

	if err := l.RecordCompleted(doc); err != nil {
		return err
	}

	return l.saveSentLists(slices.DeleteFunc(slices.Clone(l.sentLists.Lists), func(s sentList) bool {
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

	if err != nil || !neverPublished {
		return err
	}

	return l.saveSentLists(
		slices.DeleteFunc(slices.Clone(l.sentLists.Lists), func(s sentList) bool { return s == newSentList(doc) }),
	)
}
