// Package dsse implements the signed envelope of national lists, trust lists, heads and other JSON
// documents: DSSE v1.0.2 (Dead Simple Signing Envelope) in strict JSON, with SM2 signatures.
//
// The envelope carries the payload as bytes, so a verifier needs no canonical JSON. Each signature
// also covers the payload type, so a signature on one kind of document cannot be reused for
// another. A payload is accepted only if a threshold of distinct listed keys signed exactly these
// bytes with exactly this type.
//
// The caller supplies the keys and the parser of the payload. docs/spec.md specifies the format.
package dsse

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// MaxSignatures bounds the signatures in an envelope, and so the cost of verifying it.
const MaxSignatures = 64

// maxPayloadTypeBytes is the length in bytes of the longest payload type.
const maxPayloadTypeBytes = 255

// A Signature is one key's signature of the pre-authentication encoding.
type Signature struct {
	// KeyID is the text form of a trust.KeyID. It is an unsigned hint for selecting the key.
	KeyID string `json:"keyid"`
	// Sig is DER SEQUENCE{r, s}.
	Sig []byte `json:"sig"`
}

// An Envelope is a payload with its type and signatures. All methods except Sign are safe for
// concurrent use.
type Envelope struct {
	// PayloadType is a media type, such as application/vnd.hutong.head+json. It is signed together
	// with the payload.
	PayloadType string `json:"payloadType"`
	// Payload is the signed bytes. They are never re-encoded.
	Payload []byte `json:"payload"`
	// Signatures may be empty while signatures are being collected.
	Signatures []Signature `json:"signatures"`
}

// New returns an envelope without signatures. The payload is copied.
func New(payloadType string, payload []byte) *Envelope {
	return &Envelope{PayloadType: payloadType, Payload: bytes.Clone(payload)}
}

// Parse reads an envelope of at most maxBytes bytes. No signature is verified.
func Parse(data []byte, maxBytes int) (*Envelope, error) {
	if len(data) > maxBytes {
		return nil, fmt.Errorf("reading an envelope: size is %d bytes, must be at most %d", len(data), maxBytes)
	}

	e := new(Envelope)
	if err := strictjson.Unmarshal(data, e); err != nil {
		return nil, fmt.Errorf("reading an envelope: %w", err)
	}

	if err := e.Validate(); err != nil {
		return nil, fmt.Errorf("reading an envelope: %w", err)
	}

	return e, nil
}

// Marshal returns the JSON form. It rejects the same envelopes as Parse.
func (e *Envelope) Marshal() ([]byte, error) {
	if err := e.Validate(); err != nil {
		return nil, fmt.Errorf("writing an envelope: %w", err)
	}

	return strictjson.Marshal(e)
}

// MarshalWithPayload appends to out what Marshal would return if e had the payload that is read from
// payload. It ignores e.Payload, and never holds the whole payload outside out.
func (e *Envelope) MarshalWithPayload(out *bytes.Buffer, payload io.Reader) error {
	const memberStart, placeholder = `"payload":"`, "AAAA" // the base64 of three zeros

	withPlaceholder := *e
	withPlaceholder.Payload = make([]byte, 3)
	template, err := withPlaceholder.Marshal()
	if err != nil {
		return err
	}

	before, after, _ := bytes.Cut(template, []byte(memberStart+placeholder))
	out.Write(before)
	out.WriteString(memberStart)
	encoder := base64.NewEncoder(base64.StdEncoding, out)
	if _, err := io.Copy(encoder, payload); err != nil {
		return fmt.Errorf("writing an envelope: %w", err)
	}

	_ = encoder.Close() // writing to a buffer cannot fail
	out.Write(after)
	return nil
}

// Validate checks the sizes and counts that Parse and Marshal require.
func (e *Envelope) Validate() error {
	switch {
	case e.PayloadType == "" || len(e.PayloadType) > maxPayloadTypeBytes:
		return fmt.Errorf("payloadType: size is %d bytes, must be 1 to %d", len(e.PayloadType), maxPayloadTypeBytes)
	case len(e.Payload) == 0:
		return fmt.Errorf("payload: must not be empty")
	case len(e.Signatures) > MaxSignatures:
		return fmt.Errorf("signatures: count is %d, must be at most %d", len(e.Signatures), MaxSignatures)
	}

	return nil
}

// Digest returns the SM3 of the payload. Other documents use the digest to refer to this document.
func (e *Envelope) Digest() trust.Digest { return sm3.Sum(e.Payload) }

// PAE returns the DSSE v1 pre-authentication encoding, which is what is signed:
// "DSSEv1" SP LEN(type) SP type SP LEN(payload) SP payload, with lengths in bytes as decimal digits.
func PAE(payloadType string, payload []byte) []byte {
	return append(paePrefix(payloadType, payload), payload...)
}

// paePrefix returns the part of PAE that precedes the payload.
func paePrefix(payloadType string, payload []byte) []byte {
	return fmt.Appendf(nil, "DSSEv1 %d %s %d ", len(payloadType), payloadType, len(payload))
}

// Sign adds k's signature and removes earlier ones with k's id. On failure the envelope is unchanged.
func (e *Envelope) Sign(k *sm2sig.PrivateKey) error {
	sig, err := k.Sign(PAE(e.PayloadType, e.Payload))
	if err != nil {
		return fmt.Errorf("signing an envelope: %w", err)
	}

	id := k.Public().ID().String()
	otherSigs := slices.DeleteFunc(slices.Clone(e.Signatures), func(s Signature) bool { return s.KeyID == id })
	if len(otherSigs) >= MaxSignatures {
		return fmt.Errorf("signing an envelope: it already has %d signatures by other keys, must have fewer than %d",
			len(otherSigs), MaxSignatures)
	}

	e.Signatures = append(otherSigs, Signature{KeyID: id, Sig: sig})
	return nil
}

// A Format describes one kind of signed document with a strict JSON payload.
type Format struct {
	Name        string // for errors, such as "trust list"
	PayloadType string
	MaxBytes    int // size limit of the envelope
}

// Parse parses an envelope of this format. It does not decode the payload or verify signatures.
// Refusals: TooLarge, Malformed.
func (f Format) Parse(raw []byte) (*Envelope, error) {
	if len(raw) > f.MaxBytes {
		return nil, trust.Refuse(trust.TooLarge, "%s: size is %d bytes, must be at most %d",
			f.Name, len(raw), f.MaxBytes)
	}

	e, err := Parse(raw, f.MaxBytes)
	if err != nil {
		return nil, trust.BadField(f.Name, "%v", err)
	}

	if e.PayloadType != f.PayloadType {
		return nil, trust.BadField(f.Name, "payloadType is %.100q, expected %q", e.PayloadType, f.PayloadType)
	}

	return e, nil
}

// Sign returns payload in an envelope with a signature by each key.
func (f Format) Sign(payload []byte, keys ...*sm2sig.PrivateKey) ([]byte, error) {
	e := New(f.PayloadType, payload)
	for _, key := range keys {
		if err := e.Sign(key); err != nil {
			return nil, fmt.Errorf("signing a %s: %w", f.Name, err)
		}
	}

	return e.Marshal()
}
