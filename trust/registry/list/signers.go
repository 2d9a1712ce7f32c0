package list

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Signers lists the ids of the keys that may sign status batches. That suffices to count leaves,
// but not to verify signatures.
type Signers struct {
	_           struct{} `cbor:",toarray"`
	Province    trust.Province
	Authorities []AuthoritySigners // in order of first appearance in the list
	Operator    []KeySpan
}

// AuthoritySigners lists the signers of one authority.
type AuthoritySigners struct {
	_        struct{} `cbor:",toarray"`
	Code     string
	Operated bool // the operator may sign for it
	Keys     []KeySpan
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
	s := &Signers{Province: l.Province, Operator: spans(nil, l.OperatorStatusKeys)}
	at := make(map[string]int, len(l.Anchors))
	for i := range l.Anchors {
		a := &l.Anchors[i]
		if a.HasRole(RoleCA) { // its authority only says who listed it
			continue
		}

		n, known := at[a.Authority]
		if !known {
			n = len(s.Authorities)
			at[a.Authority] = n
			s.Authorities = append(s.Authorities, AuthoritySigners{Code: a.Authority})
		}

		s.Authorities[n].Operated = s.Authorities[n].Operated || a.StatusSigner == SignerOperator
		s.Authorities[n].Keys = spans(s.Authorities[n].Keys, a.StatusKeys)
	}

	return s
}

func spans(to []KeySpan, keys []StatusKey) []KeySpan {
	for _, k := range keys {
		if k.Key != nil {
			to = append(to, KeySpan{ID: k.Key.ID(), From: k.From, Until: k.Until})
		}
	}

	return to
}

// ErrOutsideSpan accompanies an UnknownKey refusal when the key is listed for other log positions only.
var ErrOutsideSpan = errors.New("log position outside the key's span")

// StatusSigners returns all status keys regardless of their spans. The result may contain duplicates.
func (l *List) StatusSigners() (keys []*sm2sig.PublicKey) {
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
