package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// ErrNoList is returned when a step needs a published list.
var ErrNoList = errors.New("no national list is published yet; sign the first one without --node, and publish it")

// Changed reports whether the draft differs from the last published list.
func (c *Coordinator) Changed() bool {
	draft := c.Draft
	draft.Behind = nil
	return c.Last() == nil || !same(draft, draftOf(c.Last()))
}

// CheckEditable returns signing.ErrPending while a list is being signed.
func (c *Coordinator) CheckEditable() error {
	err := c.Lifecycle.CheckEditable()
	if err != nil && c.Last() != nil {
		return fmt.Errorf("%w; if it went through a node, wait for its last signature and run `hutong national fetch`", err)
	}
	return err
}

// Follow records the untrusted list d as published. It must be the fully signed successor of the last one. Follow drops the pending list,
// and keeps the changes in the draft. Where d has changed the same member or field, d wins whole, so that half of a readmission cannot undo
// a suspension. Follow returns those changes of the draft that it dropped. Refusals: those of national.Document.CheckFollows.
func (c *Coordinator) Follow(d *national.Document) (dropped []phrase.Text, _ error) {
	last := c.Last()
	if last == nil {
		return nil, ErrNoList
	}
	if err := d.CheckFollows(last); err != nil {
		return nil, err
	}
	was, is, draft := draftOf(last), draftOf(d), c.Draft
	m := overrides{number: d.Sequence}
	take(&m, "operator", &draft.Operator, was.Operator, is.Operator)
	take(&m, "roots", &draft.Roots, was.Roots, is.Roots)
	take(&m, "policy", &draft.Policy, was.Policy, is.Policy)
	take(&m, "revokedCertificates", &draft.RevokedCertificates, was.RevokedCertificates, is.RevokedCertificates)
	take(&m, "outsideCodes", &draft.OutsideCodes, was.OutsideCodes, is.OutsideCodes)
	take(&m, "catalogue", &draft.Catalogue, was.Catalogue, is.Catalogue)
	signers := quorumOf(draft)
	take(&m, "keys", &signers, quorumOf(was), quorumOf(is))
	draft.Keys, draft.Threshold = signers.Keys, signers.Threshold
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
		m.dropped = append(m.dropped, phrase.New("national list %d has changed %s; the draft's own change of it is dropped", m.number, name))
	}
	*own = is
}

// same compares encodings, in which a key has one form.
func same[T any](a, b T) bool {
	x, errX := strictjson.Marshal(a)
	y, errY := strictjson.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}
