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

// Changed reports whether the draft differs from the last published list.
func (c *Coordinator) Changed() bool {
	draft := c.Draft.dated(c.Last(), 0)
	draft.Behind = nil
	return c.Last() == nil || !same(draft, draftOf(c.Last()))
}

// CheckEditable returns signing.ErrPending while a list is being signed.
func (c *Coordinator) CheckEditable() error {
	if c.pending() != nil {
		return fmt.Errorf("%w: `hutong national sign` or `hutong national discard`", signing.ErrPending)
	}

	return nil
}

// checkComplete verifies that the untrusted list d is fully signed and follows the last published
// one. Nothing precedes list 1, so the keys of the draft must have signed that.
func (c *Coordinator) checkComplete(d *national.Document) error {
	if c.Last() != nil {
		return d.CheckFollows(c.Last())
	}

	if p, err := quorumOf(c.Draft).Count(header(d)); err != nil || !p.Complete || d.Sequence != 1 {
		return trust.Refuse(
			trust.NotPinned,
			"national list %d with digest %s is not the first list of this coordinator; ask another node",
			d.Sequence, d.Digest.Short(),
		)
	}

	return d.CheckPinned(d.Digest)
}

// Follow records the untrusted list d as published. It must be the fully signed successor of the
// last one. Follow drops the pending list, and keeps the changes in the draft. Where d has changed
// the same member or field, d wins whole, so that half of a readmission cannot undo a suspension.
// Follow returns those changes of the draft that it dropped. Refusals: NotPinned, and those of
// national.Document.CheckFollows.
func (c *Coordinator) Follow(d *national.Document) (dropped []phrase.Text, _ error) {
	if err := c.checkComplete(d); err != nil {
		return nil, err
	}

	c.Draft = c.Draft.dated(c.Last(), 0).dated(d, 0) // a time that a list has added is no change
	was := Draft{}
	is := draftOf(d)
	draft := c.Draft
	if last := c.Last(); last != nil {
		was = draftOf(last)
	}

	m := overrides{number: d.Sequence}
	take(&m, "operator", &draft.Operator, was.Operator, is.Operator)
	take(&m, "roots", &draft.Roots, was.Roots, is.Roots)
	take(&m, "policy", &draft.Policy, was.Policy, is.Policy)
	take(&m, "revokedCertificates", &draft.RevokedCertificates, was.RevokedCertificates, is.RevokedCertificates)
	take(&m, "outsideCodes", &draft.OutsideCodes, was.OutsideCodes, is.OutsideCodes)
	take(&m, "catalogue", &draft.Catalogue, was.Catalogue, is.Catalogue)
	take(&m, "extensions", &draft.Extensions, was.Extensions, is.Extensions)
	signers := quorumOf(draft)
	take(&m, "keys", &signers, quorumOf(was), quorumOf(is))
	draft.Keys = signers.Keys
	draft.Threshold = signers.Threshold
	for i := range is.Provinces {
		code := is.Provinces[i].Code
		own := c.entry(code)
		take(&m, string(code), &own, c.published(code), &is.Provinces[i])
		draft = draft.with(*own)
	}

	// The draft comes first. After an interruption, Follow then finds it merged already.
	if err := keydir.WriteJSON(filepath.Join(c.dir, draftFile), draft); err != nil {
		return nil, err
	}

	c.Draft = draft
	return m.dropped, c.Restore(d)
}

func quorumOf(d Draft) signing.Quorum { return signing.Quorum{Keys: d.Keys, Threshold: d.Threshold} }

// overrides notes the changes of the draft that the list with this number overrides.
type overrides struct {
	number  uint64
	dropped []phrase.Text
}

// take sets *own to is, unless that equals was.
func take[T any](m *overrides, name string, own *T, was, is T) {
	if same(was, is) {
		return
	}

	if !same(*own, was) && !same(*own, is) {
		m.dropped = append(
			m.dropped,
			phrase.New("national list %d has changed %s; the draft's own change of it is dropped", m.number, name),
		)
	}

	*own = is
}

// same compares encodings, in which a key has one form.
func same[T any](a, b T) bool {
	x, errX := strictjson.Marshal(a)
	y, errY := strictjson.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}
