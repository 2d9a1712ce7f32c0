package list

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Signers lists the ids of the keys that may sign status batches. That suffices to count leaves,
// but not to verify signatures.
type Signers struct {
	_            struct{} `cbor:",toarray"`
	Province     trust.Province
	Authorities  []AuthoritySigners // in order of first appearance in the list
	OperatorKeys []KeySpan
}

// AuthoritySigners lists the signers of one authority.
type AuthoritySigners struct {
	_               struct{} `cbor:",toarray"`
	Code            string
	OperatorMaySign bool
	Keys            []KeySpan
}

// A KeySpan is a StatusKey with an id instead of the key.
type KeySpan struct {
	_     struct{} `cbor:",toarray"`
	ID    trust.KeyID
	From  uint64
	Until *uint64
}

// Signers returns the signers of status batches under l.
func (l *List) Signers() *Signers {
	signers := &Signers{Province: l.Province, OperatorKeys: appendKeySpans(nil, l.OperatorStatusKeys)}
	indexByAuthority := make(map[string]int, len(l.Anchors))
	for i := range l.Anchors {
		anchor := &l.Anchors[i]
		if anchor.HasRole(RoleCA) { // its authority only says who listed it
			continue
		}

		index, ok := indexByAuthority[anchor.Authority]
		if !ok {
			index = len(signers.Authorities)
			indexByAuthority[anchor.Authority] = index
			signers.Authorities = append(signers.Authorities, AuthoritySigners{Code: anchor.Authority})
		}

		signers.Authorities[index].OperatorMaySign = signers.Authorities[index].OperatorMaySign ||
			anchor.StatusSigner == SignerOperator
		signers.Authorities[index].Keys = appendKeySpans(signers.Authorities[index].Keys, anchor.StatusKeys)
	}

	return signers
}

func appendKeySpans(spans []KeySpan, keys []StatusKey) []KeySpan {
	for _, k := range keys {
		if k.Key != nil {
			spans = append(spans, KeySpan{ID: k.Key.ID(), From: k.From, Until: k.Until})
		}
	}

	return spans
}

// ErrOutsideSpan accompanies an UnknownKey refusal when the key is listed for other log positions only.
var ErrOutsideSpan = errors.New("log position outside the key's span")

// AllStatusKeys returns all status keys regardless of their spans. The result may contain
// duplicates.
func (l *List) AllStatusKeys() (keys []*sm2sig.PublicKey) {
	for i := range l.Anchors {
		for _, k := range l.Anchors[i].StatusKeys {
			keys = append(keys, k.Key)
		}
	}

	for _, k := range l.OperatorStatusKeys {
		keys = append(keys, k.Key)
	}

	return keys
}
