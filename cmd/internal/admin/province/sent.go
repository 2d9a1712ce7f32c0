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
// confirmed. Even one that lacked signatures may have been completed elsewhere, so its number is
// never used again: two lists with one number are equivocation.
type sentLists struct {
	Lists []sentList `json:"lists"`
}

type sentList struct {
	Epoch  uint64       `json:"epoch"`
	Number uint64       `json:"number"`
	Issued trust.Time   `json:"issued"`
	Digest trust.Digest `json:"digest"`
}

func sentOf(d *list.Document) sentList { return sentList{d.Epoch, d.Number, d.Issued, d.Digest} }

func (l *TrustList) loadSent() error {
	if path := filepath.Join(l.dir, sentFile); keydir.Exists(path) {
		return keydir.ReadJSON(path, &l.sent)
	}

	return nil
}

func (l *TrustList) saveSent(lists []sentList) error {
	if slices.Equal(lists, l.sent.Lists) {
		return nil
	}

	sent := sentLists{append([]sentList{}, lists...)}
	if err := keydir.WriteJSON(filepath.Join(l.dir, sentFile), sent); err != nil {
		return err
	}

	l.sent = sent
	return nil
}

func (l *TrustList) wasSent(d *list.Document) bool {
	return d != nil && slices.Contains(l.sent.Lists, sentOf(d))
}

// Sending records that the pending list is about to leave the directory.
func (l *TrustList) Sending() error {
	if d, _ := l.BeingSigned(); d != nil && !l.wasSent(d) {
		return l.saveSent(append(slices.Clone(l.sent.Lists), sentOf(d)))
	}

	return nil
}

// Begun returns the digests of the lists after the last published one that have left the directory.
// Officers may have completed and published them elsewhere.
func (l *TrustList) Begun() (digests []trust.Digest) {
	last := l.Last()
	for _, s := range l.sent.Lists {
		isLater := last == nil || s.Epoch > last.Epoch || (s.Epoch == last.Epoch && s.Number > last.Number)
		if isLater {
			digests = append(digests, s.Digest)
		}
	}

	return digests
}

// Behind reports whether a node's list d shows that another copy of the directory has published
// since this one.
func (l *TrustList) Behind(d *list.Document) bool {
	if d == nil || d.Epoch < l.enrollment.Entry().Epoch || l.knows(d) {
		return false
	}

	if own, err := l.ReadPublished(d.Epoch, d.Number); err == nil {
		return own.Digest != d.Digest
	}

	last := l.Last()
	return last == nil || d.Epoch > last.Epoch || (d.Epoch == last.Epoch && d.Number >= last.Number)
}

// knows reports whether this directory began the list d, and d is the last published list or a
// later one.
func (l *TrustList) knows(d *list.Document) bool {
	pending, _ := l.BeingSigned()
	return l.wasSent(d) ||
		(l.Last() != nil && l.Last().Digest == d.Digest) ||
		(pending != nil && pending.Digest == d.Digest)
}

// HasPublished reports whether the directory has published a list in the current epoch, to the nodes
// or to a file.
func (l *TrustList) HasPublished() bool {
	return l.Last() != nil && l.enrollment.National != nil && l.Last().Epoch == l.enrollment.Entry().Epoch
}

// WasInForce reports whether a node has confirmed the last list of the current epoch.
func (l *TrustList) WasInForce() bool { return l.HasPublished() && !l.wasSent(l.Last()) }

// isOwnComplete reports whether this directory began d, and d has its signatures.
func (l *TrustList) isOwnComplete(d *list.Document) bool {
	if d == nil || l.enrollment.National == nil {
		return false
	}

	return l.knows(d) && d.CheckSigned(l.enrollment.Entry()) == nil
}

// Completed records d, which may be nil, as published. It does nothing unless this directory began
// d and d has its signatures.
func (l *TrustList) Completed(d *list.Document) error {
	if !l.isOwnComplete(d) {
		return nil
	}

	// A later list that is still being signed was shown against an earlier list than d. It is
	// dropped, and publish shows it anew.
	if last := l.Last(); last == nil || last.Epoch < d.Epoch || last.Number < d.Number {
		return l.Restore(d)
	}

	return nil
}

// Confirmed is Completed for a list that a node has.
func (l *TrustList) Confirmed(d *list.Document) error {
	if !l.isOwnComplete(d) {
		return nil
	}

	if err := l.Completed(d); err != nil {
		return err
	}

	return l.saveSent(slices.DeleteFunc(slices.Clone(l.sent.Lists), func(s sentList) bool {
		return s.Epoch < d.Epoch || (s.Epoch == d.Epoch && s.Number <= d.Number)
	}))
}

// DropSigned drops the pending list. If it has left the directory, its number stays used unless the
// caller asserts with neverPublished that no node has received it. That assertion also drops a
// complete list, or else the last list that was written to a file.
func (l *TrustList) DropSigned(neverPublished bool) (err error) {
	d, _ := l.BeingSigned()
	if d == nil && neverPublished && l.wasSent(l.Last()) {
		d = l.Last()
		err = l.Unpublish()
	} else {
		err = l.Discard(neverPublished)
	}

	if err != nil || !neverPublished {
		return err
	}

	return l.saveSent(slices.DeleteFunc(slices.Clone(l.sent.Lists), func(s sentList) bool { return s == sentOf(d) }))
}
