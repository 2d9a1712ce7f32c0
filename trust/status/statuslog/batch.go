package statuslog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/probe"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// sign1Tag is the CBOR tag of COSE_Sign1 (RFC 9052, section 2).
const sign1Tag = 18

// coseSign1 is a COSE_Sign1. The unprotected map must be empty, because the signature does not
// cover it.
type coseSign1 struct {
	_           struct{} `cbor:",toarray"`
	Protected   []byte
	Unprotected struct{}
	Payload     []byte
	Signature   []byte
}

// protectedHeaders contains the protected headers. All three are required.
type protectedHeaders struct {
	Algorithm int64  `cbor:"1,keyasint"`
	KeyID     []byte `cbor:"4,keyasint"`
	Type      string `cbor:"16,keyasint"`
}

// signedPrefix returns the input of the signature (RFC 9052, section 4.4) up to the content of the
// payload.
func signedPrefix(protected, payload []byte) []byte {
	b := append(make([]byte, 0, 160), majorArray|4, majorText|10)
	b = append(b, "Signature1"...)
	b = append(appendCBORHeader(b, majorBytes, uint64(len(protected))), protected...)
	b = append(appendCBORHeader(b, majorBytes, uint64(len(PayloadType))), PayloadType...)
	return appendCBORHeader(b, majorBytes, uint64(len(payload)))
}

// Sign validates b like ReadBatch and returns its signed form. Each call gives a different
// signature, so a retry must resend the same bytes.
func (b *Batch) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	if key == nil {
		return nil, errors.New("signing a status batch: the signing key is missing")
	}

	if err := b.Check(); err != nil {
		return nil, fmt.Errorf("signing a status batch: %w", err)
	}

	keyID := key.Public().ID()
	protected := encode(&protectedHeaders{Algorithm: Algorithm, KeyID: keyID[:], Type: PayloadType})
	payload := encodeBatch(b)
	signature, err := key.SignRaw(append(signedPrefix(protected, payload), payload...))
	if err != nil {
		return nil, fmt.Errorf("signing a status batch: %w", err)
	}

	raw := encode(&coseSign1{Protected: protected, Payload: payload, Signature: signature})
	if len(raw) > MaxBatchBytes {
		return nil, fmt.Errorf("signing a status batch: %w", trust.Refuse(trust.TooLarge,
			"size is %d bytes, must be at most %d; use fewer events or shorter reasons in each batch",
			len(raw), MaxBatchBytes))
	}

	return raw, nil
}

// A SignedBatch is a parsed batch: well-formed but not verified. KeyID is the key that it claims to
// be signed with.
type SignedBatch struct {
	Batch
	KeyID  trust.KeyID
	Digest trust.Digest // SM3 of Raw
	Raw    []byte       // the encoded COSE_Sign1

	protected, payload, signature []byte   // parts of Raw
	eventOffsets                  []uint32 // see EventSpan
}

// ReadBatch parses and validates a signed batch. It does not verify the signature. Every error is a
// refusal. Raw and Verify refer to raw, which must not change while they are used; the other fields
// are independent of it.
func ReadBatch(raw []byte) (*SignedBatch, error) {
	if len(raw) > MaxBatchBytes {
		return nil, trust.Refuse(trust.TooLarge, "status batch size is %d bytes, must be at most %d",
			len(raw), MaxBatchBytes)
	}

	probe.Record(probe.StepParse, raw)
	batch := scanSignedBatch(raw)
	if batch == nil {
		if _, err := decodeSignedBatch(raw); err != nil { // only the general reader can say what is wrong
			return nil, err
		}

		return nil, trust.Refuse(trust.Malformed, "the status batch is not deterministically encoded")
	}

	if err := batch.Check(); err != nil {
		return nil, err
	}

	batch.Digest = sm3.Sum(raw)
	return batch, nil
}

// decodeSignedBatch is the general reader. It is slower than scanSignedBatch, but reports what is
// wrong with the input.
func decodeSignedBatch(raw []byte) (*SignedBatch, error) {
	var message coseSign1
	if err := decode(raw, &message, "a status batch"); err != nil {
		return nil, err
	}

	var headers protectedHeaders
	if err := decode(message.Protected, &headers, "the protected headers of a status batch"); err != nil {
		return nil, err
	}

	switch {
	case headers.Algorithm != Algorithm:
		return nil, trust.Refuse(trust.Malformed, "unsupported status batch algorithm %d, expected %d",
			headers.Algorithm, Algorithm)
	case headers.Type != PayloadType:
		return nil, trust.Refuse(trust.Malformed, "invalid status batch type %.60q, expected %q",
			headers.Type, PayloadType)
	case len(headers.KeyID) != trust.HashSize:
		return nil, trust.Refuse(trust.Malformed, "status batch key ID is %d bytes, must be %d",
			len(headers.KeyID), trust.HashSize)
	case len(message.Signature) != sm2sig.RawSignatureSize:
		return nil, trust.Refuse(trust.Malformed, "status batch signature is %d bytes, must be %d",
			len(message.Signature), sm2sig.RawSignatureSize)
	}

	batch, err := decodeBatch(message.Payload)
	if err != nil {
		return nil, err
	}

	return &SignedBatch{
		Batch:     batch,
		KeyID:     trust.KeyID(headers.KeyID),
		Raw:       raw,
		protected: message.Protected,
		payload:   message.Payload,
		signature: message.Signature,
	}, nil
}

// Verify reports whether the batch names key and is signed with it. A Counter decides whether that
// key may sign for the authority. Verify is safe for concurrent use.
func (s *SignedBatch) Verify(key *sm2sig.PublicKey) bool {
	probe.Record(probe.StepSignature, s.Raw)
	return key != nil &&
		s.KeyID == key.ID() &&
		key.VerifyRawParts(signedPrefix(s.protected, s.payload), s.payload, s.signature)
}

// Entries returns the batch's events as log entries, for a leaf at position.
func (s *SignedBatch) Entries(position uint64, recordedAt trust.Time) []Entry {
	entries := make([]Entry, len(s.Events))
	for i, e := range s.Events {
		entries[i] = Entry{
			Ref:       EventRef{Position: position, Index: uint32(i)},
			Authority: s.Authority,
			Recorded:  recordedAt,
			Number:    s.Number,
			Operator:  s.Operator,
			Event:     e,
		}
	}

	return entries
}

// A VerifiedBatch is a batch whose signature this process has verified. Only
// SignedBatch.VerifyUnder creates one.
type VerifiedBatch struct{ raw []byte }

// Raw returns the signed bytes.
func (v VerifiedBatch) Raw() []byte { return v.raw }

// VerifyUnder verifies the signature with the key that trustList lists for the batch's signer. It
// ignores the key's span, because the batch has no position yet. Refusals: UnknownAuthority,
// UnknownKey, BadSignature.
func (s *SignedBatch) VerifyUnder(trustList *list.List) (VerifiedBatch, error) {
	var keys []list.StatusKey
	isKnownAuthority := s.Authority == DisputeAuthority || s.Authority == CRLAuthority
	for i := range trustList.Anchors {
		if a := &trustList.Anchors[i]; a.Authority == s.Authority {
			keys = append(keys, a.StatusKeys...)
			isKnownAuthority = true
		}
	}

	if s.Operator {
		keys = trustList.OperatorStatusKeys
	}

	i := slices.IndexFunc(keys, func(k list.StatusKey) bool { return k.Key.ID() == s.KeyID })
	switch {
	case i < 0 && !isKnownAuthority:
		return VerifiedBatch{}, trust.Refuse(trust.UnknownAuthority, "%s has no anchor for authority %.40q",
			trustList.Province, s.Authority)
	case i < 0:
		return VerifiedBatch{}, trust.Refuse(trust.UnknownKey, "key %s is not a status key of the authority %.40q",
			s.KeyID.Short(), s.Authority)
	case !s.Verify(keys[i].Key):
		return VerifiedBatch{}, trust.Refuse(trust.BadSignature,
			"batch %d of %s: the signature of key %s does not verify", s.Number, s.Authority, s.KeyID.Short())
	}

	return VerifiedBatch{s.Raw}, nil
}
