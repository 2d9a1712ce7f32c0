package province

import (
	"bytes"

	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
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
func (l *TrustList) CloseStatusKey(id string, until uint64, now trust.Time) (*StatusKey, error) {
	if err := l.CheckEditable(); err != nil {
		return nil, err
	}
	draft := l.Draft.clone()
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
	return &keys[at], l.saveDraft(draft, now)
}

// AddStatusKey lists the status key of an authority's request beside those that its anchor has. The request must be signed
// with the credential key that the anchor is for; an authority that has lost that one, too, asks for another anchor.
func (l *TrustList) AddStatusKey(request []byte, now trust.Time) (*StatusKey, error) {
	r, _, err := authority.ReadRequest(request)
	if err != nil {
		return nil, err
	}
	if err := l.CheckEditable(); err != nil {
		return nil, err
	}
	draft := l.Draft.clone()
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
	return &StatusKey{StatusKey: &key, Anchor: a.ID}, l.saveDraft(draft, now)
}
