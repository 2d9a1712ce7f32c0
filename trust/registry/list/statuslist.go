package list

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Limits of status lists.
const (
	MaxStatusLists    = 256     // of all anchors: every cluster keeps a copy of each
	MaxStatusListKeys = 8       // of one list
	maxStatusKeyBytes = 2 << 10 // of one of them: RSA of 8,192 bits has 1,062
)

// A StatusList names a Token Status List that the anchor's credentials may refer to (docs/formats/status-list.md).
type StatusList struct {
	URI  string   `json:"uri"`           // https
	Keys [][]byte `json:"keys,omitzero"` // DER SubjectPublicKeyInfo of the allowed signers; default: the anchor's key
}

// checkStatusLists checks addresses and key sizes. It does not parse keys; an unusable key verifies nothing.
func (a *Anchor) checkStatusLists() error {
	seen := make(map[string]bool, len(a.StatusLists))
	for i, l := range a.StatusLists {
		at := fmt.Sprintf("%s.statusLists[%d]", a.at(), i)
		switch {
		case len(l.URI) > MaxURLBytes:
			return trust.BadField(at, "an address of %d bytes, want at most %d", len(l.URI), MaxURLBytes)
		case !characters.ValidHTTPS(l.URI):
			return trust.BadField(at, "%.100q, want an https address without user and fragment", l.URI)
		case seen[l.URI]:
			return trust.BadField(at, "%.100q appears twice", l.URI)
		case len(l.Keys) > MaxStatusListKeys:
			return trust.BadField(at, "%d keys, want at most %d", len(l.Keys), MaxStatusListKeys)
		}
		seen[l.URI] = true
		for _, key := range l.Keys {
			if len(key) == 0 || len(key) > maxStatusKeyBytes {
				return trust.BadField(at, "a key of %d bytes, want 1 to %d", len(key), maxStatusKeyBytes)
			}
		}
	}
	return nil
}

// StatusListAt returns the anchor's status list with this address, or nil.
func (a *Anchor) StatusListAt(address string) *StatusList {
	for i := range a.StatusLists {
		if a.StatusLists[i].URI == address {
			return &a.StatusLists[i]
		}
	}
	return nil
}

// SignedStatusList reports whether an allowed signer of the status list at address made the signature. A compromised certificate key is
// not allowed, because a thief could mark every credential valid.
func (a *Anchored) SignedStatusList(address string, algorithm certs.Algorithm, message, signature []byte) bool {
	l := a.StatusListAt(address)
	switch {
	case l == nil:
		return false
	case len(l.Keys) == 0:
		return a.CompromisedSince.IsZero() && a.Certificate.Verify(algorithm, message, signature)
	}
	for _, key := range l.Keys {
		if certs.VerifyUnder(key, algorithm, message, signature) {
			return true
		}
	}
	return false
}
