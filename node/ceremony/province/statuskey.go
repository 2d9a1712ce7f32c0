package province

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// A StatusKey is a key of the draft that signs status batches.
type StatusKey struct {
	*list.StatusKey
	Anchor string // that has it; empty: it is the operator's
	File   string // of an operator's key that was just made; empty: none was
}

// StatusKeys returns the keys of the draft that sign status batches, the operator's first.
func (d *Draft) StatusKeys() (keys []StatusKey) {
	for i := range d.OperatorStatusKeys {
		keys = append(keys, StatusKey{StatusKey: &d.OperatorStatusKeys[i]})
	}
	for i := range d.Anchors {
		a := &d.Anchors[i]
		for j := range a.StatusKeys {
			keys = append(keys, StatusKey{StatusKey: &a.StatusKeys[j], Anchor: a.ID})
		}
	}
	return keys
}

// CloseStatusKey ends the span of a status key in the draft, an authority's or the operator's: what it signed counts no longer
// from the log position until on, also where it stands in the log already. A key that was closed at a wrong position is
// closed again.
func (p *Province) CloseStatusKey(id string, until uint64, now trust.Time) (*StatusKey, error) {
	if p.pending != nil {
		return nil, ErrPending
	}
	draft := p.Draft.clone()
	keys := draft.StatusKeys()
	ids := make([]trust.KeyID, len(keys))
	for i, k := range keys {
		ids[i] = k.Key.ID()
	}
	at, err := keyWith(ids, id, "draft")
	if err != nil {
		return nil, err
	}
	keys[at].Until = &until
	return &keys[at], p.saveDraft(draft, now)
}

// AddStatusKey lists the status key of an authority's request beside those that its anchor has. The request must be signed
// with the credential key that the anchor is for; an authority that has lost that one, too, asks for another anchor.
func (p *Province) AddStatusKey(request []byte, now trust.Time) (*StatusKey, error) {
	r, _, err := authority.ReadRequest(request)
	if err != nil {
		return nil, err
	}
	if p.pending != nil {
		return nil, ErrPending
	}
	draft := p.Draft.clone()
	a := draft.find(r.ID)
	if a == nil {
		return nil, trust.Refuse(trust.UnknownAuthority, "the draft has no anchor %s; `hutong province anchor add` lists one, with its status key", r.ID)
	}
	c, err := certs.Parse(a.Certificate)
	if err != nil {
		return nil, err
	}
	if a.Authority != r.Authority || !bytes.Equal(c.RawSPKI, r.CredentialKey.Bytes()) {
		return nil, trust.Refuse(trust.UnknownKey, "the request is not signed with the credential key of anchor %s; an authority with another one asks for another anchor", r.ID)
	}
	key := list.StatusKey{Key: r.StatusKey}
	a.StatusKeys = append(a.StatusKeys, key)
	return &StatusKey{StatusKey: &key, Anchor: a.ID}, p.saveDraft(draft, now)
}

// AddOperatorKey makes one more key with which the cluster signs for authorities that cannot, and lists it beside the others.
// Nodes sign with the one that their configuration names.
func (p *Province) AddOperatorKey(passphrase []byte, now trust.Time) (*StatusKey, error) {
	if p.pending != nil {
		return nil, ErrPending
	}
	private, err := sm2sig.Generate(nil)
	if err != nil {
		return nil, err
	}
	file := p.freeFile("keys/operator-%d.pem", 2)
	if err := keyfile.SaveSM2(filepath.Join(p.dir, file), private, passphrase); err != nil {
		return nil, err
	}
	key := list.StatusKey{Key: private.Public()}
	draft := p.Draft.clone()
	draft.OperatorStatusKeys = append(draft.OperatorStatusKeys, key)
	if err := p.saveDraft(draft, now); err != nil {
		return nil, err
	}
	s := p.State
	s.Operator, s.OperatorFile = append(slices.Clone(s.Operator), key.Key), file
	if err := keydir.WriteJSON(filepath.Join(p.dir, stateFile), s); err != nil {
		return nil, err
	}
	p.State = s
	return &StatusKey{StatusKey: &key, File: filepath.Join(p.dir, file)}, nil
}
