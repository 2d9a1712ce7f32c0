package province

import (
	"bytes"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A StatusKey is a key of the draft that signs status batches.
type StatusKey struct {
	*list.StatusKey
	AnchorID string // the owner; empty for the operator
}

// StatusKeys returns the keys of the draft that sign status batches, the operator's first.
func (d *Draft) StatusKeys() (keys []StatusKey) {
	for i := range d.OperatorStatusKeys {
		keys = append(keys, StatusKey{StatusKey: &d.OperatorStatusKeys[i]})
	}

	for i := range d.Anchors {
		a := &d.Anchors[i]
		for j := range a.StatusKeys {
			keys = append(keys, StatusKey{StatusKey: &a.StatusKeys[j], AnchorID: a.ID})
		}
	}

	return keys
}

var errNoStatusKey = errors.New("an issuer needs either a status key or the operator as signer. First list the anchor with the signer set to operator, then add the authority's issuer.json with `hutong province anchor import`, and only then change the signer to self")

func (d *Draft) hasStatusKey(authority string) bool {
	return slices.ContainsFunc(d.Anchors, func(a list.Anchor) bool {
		return a.Authority == authority && len(a.StatusKeys) > 0
	})
}

// CloseStatusKey ends the span of an authority's or the operator's status key in the draft. The
// key's batches stop counting from log position endPosition onwards, including batches that are
// already logged. Call it again to correct the position.
func (l *TrustList) CloseStatusKey(idPrefix string, endPosition uint64, now trust.Time) (*StatusKey, error) {
	draft := l.Draft.clone()
	keys := draft.StatusKeys()
	ids := make([]trust.KeyID, len(keys))
	for i, k := range keys {
		ids[i] = k.Key.ID()
	}

	index, err := findKeyIDByPrefix(ids, idPrefix, "draft")
	if err != nil {
		return nil, err
	}

	keys[index].Until = &endPosition
	return &keys[index], l.saveDraft(draft, now)
}

// AddStatusKey adds the status key in an authority's request to its anchor. The anchor's credential
// key must have signed the request. A key in a seal device cannot sign requests; in that case
// confirmedDigest must be the request's digest, as confirmed by the authority over a separate
// channel.
func (l *TrustList) AddStatusKey(rawRequest []byte, confirmedDigest string, now trust.Time) (*StatusKey, error) {
	request, digest, err := authority.ReadRequest(rawRequest)
	if err != nil {
		return nil, err
	}

	if confirmedDigest != "" && confirmedDigest != digest.String() {
		return nil, trust.Refuse(trust.UnknownKey,
			"request digest mismatch; ask the authority to send the request again")
	}

	draft := l.Draft.clone()
	anchor := draft.findAnchor(request.ID)
	if anchor == nil {
		return nil, trust.Refuse(trust.UnknownAuthority,
			"the draft has no anchor %s; to list it together with its status key, run `hutong province anchor import` with --type; for a certificate from a licensed CA, pass CERT.pem --request issuer.json",
			request.ID)
	}

	cert, err := certs.Parse(anchor.Certificate)
	if err != nil {
		return nil, err
	}

	if anchor.Authority != request.Authority {
		return nil, trust.Refuse(trust.UnknownKey, "the request is from authority %s, expected %s",
			request.Authority, anchor.Authority)
	}

	if confirmedDigest == "" && !bytes.Equal(cert.RawSPKI, request.CredentialKey.Bytes()) {
		return nil, trust.Refuse(trust.UnknownKey,
			"the request is not signed with the credential key of anchor %s; a new credential key needs a new anchor. If the authority seals with a key of its own, ask it for the request's digest by telephone, and pass --digest",
			request.ID)
	}

	key := list.StatusKey{Key: request.StatusKey}
	index := slices.IndexFunc(anchor.StatusKeys, func(k list.StatusKey) bool {
		return k.Key.Equal(request.StatusKey) && k.Until == nil
	})
	if index >= 0 {
		return &StatusKey{StatusKey: &anchor.StatusKeys[index], AnchorID: anchor.ID}, nil // the command was repeated
	}

	anchor.StatusKeys = append(anchor.StatusKeys, key)
	return &StatusKey{StatusKey: &key, AnchorID: anchor.ID}, l.saveDraft(draft, now)
}
