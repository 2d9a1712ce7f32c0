package coordinator

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// SigningWindow is how long a list counts as the one that people are working on. Within this
// period, signing continues with that list instead of starting a list with new dates, which would
// invalidate the signatures on its copies.
const SigningWindow = 3 * day

const day = 24 * time.Hour

// IsInSigningWindow reports whether doc was issued less than SigningWindow ago.
func IsInSigningWindow(doc *national.Document, now trust.Time) bool {
	return now.Sub(doc.Issued) < SigningWindow
}

// LifetimeDays returns the lifetime of doc in days.
func LifetimeDays(doc *national.Document) int { return int(doc.NextUpdate.Sub(doc.Issued) / day) }

// matchesDraft reports whether doc is the next list that the draft yields, regardless of its dates.
func (c *Coordinator) matchesDraft(doc *national.Document) bool {
	draftList, err := c.buildNextList(c.Draft, doc.Issued, LifetimeDays(doc))
	return err == nil && draftList.Digest == doc.Digest && !c.IsDiscarded(doc.Digest)
}

// exportedDraftList returns the list in ExchangeFile if it matches the draft, and nil otherwise.
func (c *Coordinator) exportedDraftList() *national.Document {
	if d, err := keydir.ParseFile(c.ExchangeFile(), national.ReadTrusted); err == nil && c.matchesDraft(d) {
		return d
	}

	return nil
}

// listToSign returns the draft as an unsigned list. It reuses the exported draft list if that list
// is recent, and never returns a discarded list.
func (c *Coordinator) listToSign(now trust.Time, lifetimeDays int) (*national.Document, error) {
	if d := c.exportedDraftList(); d != nil && IsInSigningWindow(d, now) && LifetimeDays(d) == lifetimeDays {
		now = d.Issued
	}

	for ; ; now++ {
		d, err := c.buildNextList(c.Draft, now, lifetimeDays)
		if err != nil {
			return d, err
		}

		if !c.IsDiscarded(d.Digest) {
			return d, nil
		}
	}
}

// quorumsOverlap reports whether any two fully signed lists must have a signer in common. That
// key's memory then refuses the second list, so the draft may change while copies of it are in
// circulation. Otherwise, freezing the list is the only way to prevent two lists with the same
// number.
func (c *Coordinator) quorumsOverlap() bool {
	if lastList := c.LastPublished(); lastList != nil {
		return draft.QuorumsOverlap(&lastList.List)
	}

	return draft.QuorumsOverlap(&national.List{Keys: c.Draft.Keys, Threshold: c.Draft.Threshold})
}

// UpdateExchangeFile brings ExchangeFile up to date, and returns the list in it or nil. In order of
// preference, the file holds the list that is being signed, the changed draft as an unsigned list,
// or the last published list. Call ImportExchangeFile first, or the signatures in the file will be
// lost.
func (c *Coordinator) UpdateExchangeFile(now trust.Time) (doc *national.Document, err error) {
	doc = c.exportedDraftList()
	switch {
	case c.pendingList() != nil:
		doc = c.pendingList()
	case doc != nil:
		return doc, nil
	case c.HasDraftChanges() && c.quorumsOverlap():
		if doc, err = c.listToSign(now, signing.DefaultLifetimeDays); err != nil {
			return nil, err
		}
	case c.LastPublished() == nil:
		return nil, keydir.RemoveFile(c.ExchangeFile())
	default:
		doc = c.LastPublished()
	}

	if raw, _ := keydir.ReadFile(c.ExchangeFile()); bytes.Equal(raw, doc.Raw) {
		return doc, nil
	}

	return doc, keydir.WriteFile(c.ExchangeFile(), doc.Raw)
}

// PrepareForSigning writes the next list to ExchangeFile for signers elsewhere, even if only its
// dates change. It needs no key.
func (c *Coordinator) PrepareForSigning(now trust.Time, lifetimeDays int) (*national.Document, error) {
	buildList := c.NextList
	if !c.quorumsOverlap() {
		buildList = c.FreezeNextList
	}

	doc, err := buildList(now, lifetimeDays)
	if err != nil {
		return nil, err
	}

	return doc, keydir.WriteFile(c.ExchangeFile(), doc.Raw)
}

// pendingList returns the list that is being signed, or nil.
func (c *Coordinator) pendingList() *national.Document {
	if _, err := c.PendingProgress(); err != nil {
		return nil
	}

	d, _ := c.NextList(0, 0) // the pending list has passed the same checks in PendingProgress
	return d
}

// ListInProgress returns the list that is being signed or was exported for signing, or nil.
func (c *Coordinator) ListInProgress() *national.Document {
	if d := c.pendingList(); d != nil {
		return d
	}

	return c.exportedDraftList()
}

// IsListInProgress reports whether ListInProgress has the given digest.
func (c *Coordinator) IsListInProgress(digest trust.Digest) bool {
	d := c.ListInProgress()
	return d != nil && d.Digest == digest
}

// ImportListCopy imports doc, an untrusted copy of a list. The first valid signature on the draft
// freezes the draft. Any other fully signed successor of the last list may already have reached a
// node, so ImportListCopy passes it to AdoptList and returns the draft changes that were dropped.
// Importing a published list changes nothing. Refusals: Contradiction (an outdated or foreign
// copy).
func (c *Coordinator) ImportListCopy(doc *national.Document) (droppedChanges []phrase.Text, _ error) {
	if publishedList, err := c.PublishedList(doc.Sequence); err == nil && publishedList.Digest == doc.Digest {
		return nil, nil
	}

	switch pending := c.pendingList(); {
	case pending != nil && pending.Digest == doc.Digest:
		_, err := c.MergeSignatures(doc.Raw)
		return nil, err
	case pending == nil && c.matchesDraft(doc):
		return nil, c.importDraftCopy(doc)
	case !c.IsDiscarded(doc.Digest) && c.checkSignedSuccessor(doc) == nil:
		return c.AdoptList(doc)
	}

	return nil, trust.Refuse(trust.Contradiction,
		"the copy is a different list (digest %s), or the draft has changed since the copy was made; have the signers sign %s",
		doc.Digest.Short(), c.ExchangeFile())
}

// importDraftCopy exports the draft with the dates of its copy doc, and freezes it if doc has a
// valid signature.
func (c *Coordinator) importDraftCopy(doc *national.Document) error {
	quorum, err := c.requiredQuorum(doc)
	if err != nil {
		return err
	}

	progress, err := quorum.CountSignatures(signingHeader(doc))
	if err != nil {
		return err
	}

	if err := keydir.WriteFile(c.ExchangeFile(), doc.Raw); err != nil {
		return err
	}

	if progress.Signatures+progress.Before == 0 {
		return nil
	}

	if _, err := c.FreezeNextList(doc.Issued, LifetimeDays(doc)); err != nil {
		return err
	}

	_, err = c.MergeSignatures(doc.Raw)
	return err
}

// ImportExchangeFile imports the list in ExchangeFile, which signers may have signed in place or
// replaced. If ImportListCopy refuses the list, the file is renamed, because it may be evidence,
// and a note in the result says so.
func (c *Coordinator) ImportExchangeFile() (notes []phrase.Text, _ error) {
	if !keydir.Exists(c.ExchangeFile()) {
		return nil, nil
	}

	raw, err := keydir.ReadFile(c.ExchangeFile())
	if err != nil {
		return nil, err
	}

	doc, err := national.Read(raw)
	if err == nil {
		notes, err = c.ImportListCopy(doc)
	}

	if _, refused := trust.AsRefusal(err); !refused {
		return notes, err
	}

	if doc != nil {
		if signers, _ := doc.Signers(); len(signers) == 0 { // an unsigned list that was exported earlier
			return nil, nil
		}
	}

	newPath := filepath.Join(c.dir, keydir.UnusedName(c.dir, "refused-%d.json", 1))
	return []phrase.Text{
			phrase.New("%s is not the list that this directory expects, and has been renamed to %s",
				c.ExchangeFile(), newPath),
		},
		os.Rename(c.ExchangeFile(), newPath)
}

func (c *Coordinator) discardedFile(digest trust.Digest) string {
	return filepath.Join(c.dir, "discarded", fmt.Sprint(digest, ".json"))
}

// IsDiscarded reports whether the list with the given digest was discarded here.
func (c *Coordinator) IsDiscarded(digest trust.Digest) bool {
	return keydir.Exists(c.discardedFile(digest))
}

// Discard drops the list that is being signed or was exported for signing, and keeps a copy, so
// that the directory's keys may sign another list with the same number. It returns the same errors
// as signing.Lifecycle.Discard.
func (c *Coordinator) Discard(neverPublished bool) error {
	doc := c.pendingList()
	dropList := func() error { return c.Lifecycle.Discard(neverPublished) }
	if progress, err := c.PendingProgress(); err == nil && progress.Complete && !neverPublished {
		return signing.ErrFullySigned
	} else if err != nil {
		if doc = c.exportedDraftList(); doc == nil {
			return err
		}

		dropList = func() error { return keydir.RemoveFile(c.ExchangeFile()) }
	}

	if err := os.MkdirAll(filepath.Dir(c.discardedFile(doc.Digest)), 0o700); err != nil {
		return err
	}

	if err := keydir.WriteFile(c.discardedFile(doc.Digest), doc.Raw); err != nil {
		return err
	}

	defer c.migrateDraft() // it has waited for the list

	return dropList()
}
