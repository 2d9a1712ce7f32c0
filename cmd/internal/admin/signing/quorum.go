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
	// PreviousKeys and PreviousThreshold belong to the previous list, whose keys must approve a
	// change of keys. They are zero if there is no such change.
	PreviousKeys      []national.Key
	PreviousThreshold int
	Description       string // completes "the key is not …" in messages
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

// checkComplete returns ThresholdMissed if signatures are missing. See ListKind for name and
// command.
func (p *Progress) checkComplete(name, command string) error {
	if p.Complete {
		return nil
	}

	countText := fmt.Sprintf("%d of %d signatures", p.Signatures, p.Threshold)
	if p.Signatures >= p.Threshold {
		countText = fmt.Sprintf("%d of %d signatures from the previous list's keys, which must approve the new keys",
			p.Before, p.BeforeThreshold)
	}

	return trust.Refuse(trust.ThresholdMissed, "%s %d has only %s; collect the rest with `%s sign`",
		name, p.Number, countText, command)
}

// OpenKey decrypts the key in file. A key outside the quorum is rejected with UnknownKey.
func (q Quorum) OpenKey(file string, protector keyfile.Protector) (*sm2sig.PrivateKey, error) {
	key, err := keyfile.LoadSM2(file, protector)
	if err != nil {
		return nil, err
	}

	if !slices.ContainsFunc(national.PublicKeys(slices.Concat(q.Keys, q.PreviousKeys)), key.Public().Equal) {
		return nil, trust.Refuse(trust.UnknownKey, "%s contains key %s, which is not %s",
			file, key.Public().ID().Short(), q.Description)
	}

	return key, nil
}

// CountSignatures verifies and counts the signatures of a document.
func (q Quorum) CountSignatures(header Header) (*Progress, error) {
	envelope, err := dsse.Parse(header.Raw, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	countSigners := func(keys []national.Key) int {
		// Verify fails only if no key has signed.
		signers, _ := envelope.Verify(envelope.PayloadType, national.PublicKeys(keys), 1)
		return len(signers)
	}

	progress := &Progress{
		Epoch:           header.Epoch,
		Number:          header.Number,
		Digest:          header.Digest,
		Signatures:      countSigners(q.Keys),
		Threshold:       q.Threshold,
		Before:          countSigners(q.PreviousKeys),
		BeforeThreshold: q.PreviousThreshold,
	}
	progress.Complete = progress.Signatures >= progress.Threshold && progress.Before >= progress.BeforeThreshold
	return progress, nil
}

// findSignature returns the index of key's valid signature in envelope, or -1. Like a node, it
// ignores a signature under a different key id.
func findSignature(envelope *dsse.Envelope, key *sm2sig.PublicKey) int {
	return slices.IndexFunc(envelope.Signatures, func(s dsse.Signature) bool {
		return s.KeyID == key.ID().String() && key.Verify(dsse.PAE(envelope.PayloadType, envelope.Payload), s.Sig)
	})
}

// AddSignature returns the envelope raw with a signature by key. It returns raw unchanged if key
// has already signed.
func AddSignature(raw []byte, key *sm2sig.PrivateKey) ([]byte, error) {
	envelope, err := dsse.Parse(raw, keydir.MaxFileBytes)
	if err != nil {
		return raw, err
	}

	if findSignature(envelope, key.Public()) >= 0 {
		return raw, nil // the key has already signed
	}

	if err := envelope.Sign(key); err != nil {
		return nil, err
	}

	return envelope.Marshal()
}

// mergeSignatures adds to the envelope raw any valid signatures by keys that are present only in
// rawCopy.
func mergeSignatures(raw, rawCopy []byte, keys []national.Key) ([]byte, error) {
	pendingEnvelope, err := dsse.Parse(raw, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	copyEnvelope, err := dsse.Parse(rawCopy, keydir.MaxFileBytes)
	if err != nil {
		return nil, err
	}

	if copyEnvelope.Digest() != pendingEnvelope.Digest() {
		return nil, trust.Refuse(trust.Contradiction,
			"digest mismatch: the copy is a different list with digest %s, but the pending list has digest %s",
			copyEnvelope.Digest(), pendingEnvelope.Digest())
	}

	for _, k := range keys {
		if i := findSignature(copyEnvelope, k.Key); i >= 0 && findSignature(pendingEnvelope, k.Key) < 0 {
			pendingEnvelope.Signatures = append(pendingEnvelope.Signatures, copyEnvelope.Signatures[i])
		}
	}

	return pendingEnvelope.Marshal()
}
