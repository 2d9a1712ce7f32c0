package signing

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Quorum lists the keys that must sign a document.
type Quorum struct {
	Keys      []national.Key
	Threshold int
	// Before and BeforeThreshold belong to the previous list, whose keys must approve a change of
	// keys. Otherwise they are zero.
	Before          []national.Key
	BeforeThreshold int
	Description     string // completes "the key is not …" in messages
}

// Progress counts the distinct keys of a Quorum that have signed a document.
type Progress struct {
	Epoch           uint64       `json:"epoch,omitzero"`
	Number          uint64       `json:"number"`
	Digest          trust.Digest `json:"digest"`
	Signatures      int          `json:"signatures"`
	Threshold       int          `json:"threshold"`
	Before          int          `json:"before,omitzero"`
	BeforeThreshold int          `json:"beforeThreshold,omitzero"`
	Complete        bool         `json:"complete"` // the document can be published
	Again           bool         `json:"again"`    // the key had already signed, so nothing changed
}

// checkComplete returns ThresholdMissed if signatures are missing. See Rules for name and command.
func (p *Progress) checkComplete(name, command string) error {
	if p.Complete {
		return nil
	}

	has := fmt.Sprintf("%d of %d signatures", p.Signatures, p.Threshold)
	if p.Signatures >= p.Threshold {
		has = fmt.Sprintf("%d of %d signatures of the previous list's keys, which must approve the new keys",
			p.Before, p.BeforeThreshold)
	}

	return trust.Refuse(trust.ThresholdMissed, "%s %d has %s; collect the others with `%s sign`",
		name, p.Number, has, command)
}

// OpenKey decrypts the key in file. A key outside the quorum is rejected with UnknownKey.
func (q Quorum) OpenKey(file string, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	key, err := keyfile.LoadSM2(file, protector)
	if err != nil {
		return nil, err
	}

	if !slices.ContainsFunc(national.PublicKeys(slices.Concat(q.Keys, q.Before)), key.Public().Equal) {
		return nil, trust.Refuse(trust.UnknownKey, "%s contains key %s, which is not %s",
			file, key.Public().ID().Short(), q.Description)
	}

	return key, nil
}

// Count verifies and counts the signatures of a document.
func (q Quorum) Count(h Header) (*Progress, error) {
	e, err := dsse.Parse(h.Raw, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	count := func(keys []national.Key) int {
		signers, _ := e.Verify(e.PayloadType, national.PublicKeys(keys), 1) // fails only if no key has signed
		return len(signers)
	}

	p := &Progress{
		Epoch:           h.Epoch,
		Number:          h.Number,
		Digest:          h.Digest,
		Signatures:      count(q.Keys),
		Threshold:       q.Threshold,
		Before:          count(q.Before),
		BeforeThreshold: q.BeforeThreshold,
	}
	p.Complete = p.Signatures >= p.Threshold && p.Before >= p.BeforeThreshold
	return p, nil
}

// signatureBy returns the index of key's valid signature in e, or -1. Like a node, it ignores a
// signature under another key id.
func signatureBy(e *dsse.Envelope, key *sm2sig.PublicKey) int {
	return slices.IndexFunc(e.Signatures, func(s dsse.Signature) bool {
		return s.KeyID == key.ID().String() && key.Verify(dsse.PAE(e.PayloadType, e.Payload), s.Sig)
	})
}

// AddSignature returns the envelope raw with a signature by key. It returns raw unchanged if key
// has already signed.
func AddSignature(raw []byte, key *sm2sig.PrivateKey) ([]byte, error) {
	e, err := dsse.Parse(raw, keydir.MaxFileBytes)
	if err != nil || signatureBy(e, key.Public()) >= 0 {
		return raw, err
	}

	if err := e.Sign(key); err != nil {
		return nil, err
	}

	return e.Marshal()
}

// mergeSignatures adds to the envelope raw the valid signatures by keys that only other has.
func mergeSignatures(raw, other []byte, keys []national.Key) ([]byte, error) {
	ours, err := dsse.Parse(raw, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	theirs, err := dsse.Parse(other, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	if theirs.Digest() != ours.Digest() {
		return nil, trust.Refuse(
			trust.Contradiction,
			"the copy is another list, with digest %s; the pending list has %s",
			theirs.Digest(), ours.Digest(),
		)
	}

	for _, k := range keys {
		if at := signatureBy(theirs, k.Key); at >= 0 && signatureBy(ours, k.Key) < 0 {
			ours.Signatures = append(ours.Signatures, theirs.Signatures[at])
		}
	}

	return ours.Marshal()
}
