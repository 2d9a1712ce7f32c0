package coordinator

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// HasDraftChanges reports whether the draft differs from the last published list.
func (c *Coordinator) HasDraftChanges() bool {
	draft := c.Draft.migrated().withRetirementTimes(c.LastPublished(), 0)
	draft.Behind = nil
	return c.LastPublished() == nil || !equalJSON(draft, draftFromList(c.LastPublished()))
}

// CheckEditable returns signing.ErrPending while a list is being signed.
func (c *Coordinator) CheckEditable() error {
	if c.pendingList() != nil {
		return fmt.Errorf("%w: `hutong national sign` or `hutong national discard`", signing.ErrPending)
	}

	return nil
}

// checkSignedSuccessor verifies that the untrusted list doc is fully signed and follows the last
// published one. Nothing precedes list 1, so the keys of the draft must have signed that list.
func (c *Coordinator) checkSignedSuccessor(doc *national.Document) error {
	if c.LastPublished() != nil {
		return doc.CheckFollows(c.LastPublished())
	}

	progress, err := draftQuorum(c.Draft).CountSignatures(signingHeader(doc))
	if err != nil || !progress.Complete || doc.Sequence != 1 {
		return trust.Refuse(trust.NotPinned,
			"national list %d with digest %s is not the first list of this coordinator; ask another node",
			doc.Sequence, doc.Digest.Short())
	}

	return doc.CheckPinned(doc.Digest)
}

// AdoptList records the untrusted list doc as published. doc must be the fully signed successor of
// the last published list. AdoptList drops the pending list and keeps the changes in the draft.
// Where doc has changed the same member or field, its version wins entirely, so that half of a
// readmission cannot undo a suspension. AdoptList returns the draft changes that it dropped.
// Refusals: NotPinned, and those of national.Document.CheckFollows.
func (c *Coordinator) AdoptList(doc *national.Document) (droppedChanges []phrase.Text, _ error) {
	if err := c.checkSignedSuccessor(doc); err != nil {
		return nil, err
	}

	// A time that a list has filled in does not count as a change.
	c.Draft = c.Draft.withRetirementTimes(c.LastPublished(), 0).withRetirementTimes(doc, 0)
	base := Draft{}
	incoming := draftFromList(doc)
	draft := c.Draft.migrated()
	if lastList := c.LastPublished(); lastList != nil {
		base = draftFromList(lastList)
	}

	conflicts := mergeConflicts{listNumber: doc.Sequence}
	mergeField(&conflicts, "operator", &draft.Operator, base.Operator, incoming.Operator)
	mergeField(&conflicts, "roots", &draft.Roots, base.Roots, incoming.Roots)
	mergeField(&conflicts, "policy", &draft.Policy, base.Policy, incoming.Policy)
	mergeField(&conflicts, "revokedCertificates",
		&draft.RevokedCertificates, base.RevokedCertificates, incoming.RevokedCertificates)
	mergeField(&conflicts, "outsideCodes", &draft.OutsideCodes, base.OutsideCodes, incoming.OutsideCodes)
	mergeField(&conflicts, "catalogue", &draft.Catalogue, base.Catalogue, incoming.Catalogue)
	mergeField(&conflicts, "extensions", &draft.Extensions, base.Extensions, incoming.Extensions)
	quorum := draftQuorum(draft)
	mergeField(&conflicts, "keys", &quorum, draftQuorum(base), draftQuorum(incoming))
	draft.Keys = quorum.Keys
	draft.Threshold = quorum.Threshold
	for i := range incoming.Provinces {
		province := incoming.Provinces[i].Code
		entry := c.draftEntry(province)
		mergeField(&conflicts, string(province), &entry, c.publishedEntry(province), &incoming.Provinces[i])
		draft = draft.withProvince(*entry)
	}

	// Write the draft first, so that a retry after an interruption finds it already merged.
	if err := keydir.WriteJSON(filepath.Join(c.dir, draftFile), draft); err != nil {
		return nil, err
	}

	c.Draft = draft
	return conflicts.droppedChanges, c.ResetTo(doc)
}

func draftQuorum(d Draft) signing.Quorum { return signing.Quorum{Keys: d.Keys, Threshold: d.Threshold} }

// mergeConflicts collects the draft changes that an adopted list overrides.
type mergeConflicts struct {
	listNumber     uint64
	droppedChanges []phrase.Text
}

// mergeField sets *local to incoming, unless incoming equals base.
func mergeField[T any](conflicts *mergeConflicts, name string, local *T, base, incoming T) {
	if equalJSON(base, incoming) {
		return
	}

	if !equalJSON(*local, base) && !equalJSON(*local, incoming) {
		conflicts.droppedChanges = append(
			conflicts.droppedChanges,
			phrase.New("national list %d has changed %s; the conflicting change in the draft has been dropped",
				conflicts.listNumber, name),
		)
	}

	*local = incoming
}

// equalJSON compares the JSON encodings of two values, because a key has only one encoded form.
func equalJSON[T any](a, b T) bool {
	x, errX := strictjson.Marshal(a)
	y, errY := strictjson.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}
