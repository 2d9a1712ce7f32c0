// Package pack implements offline packs: the data that a phone needs to judge credentials without a network.
// docs/formats/offline-pack.md specifies them.
//
// A pack has the signed lists and heads of some provinces, and compact sets in place of their status logs. The lists carry their own
// signatures. For the sets, the reader trusts the cluster that signed the pack, as it trusts that cluster's verdicts when it is online.
// A pack has no subject keys and no personal data.
package pack

import (
	"bytes"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MediaType is the media type of a signed pack. It is also the payload type under the signature.
const MediaType = "application/vnd.hutong.offline-pack+cbor"

// FormatVersion is the only version that this package reads and writes.
const FormatVersion = 1

// MaxBytes bounds a signed pack. It is enough for 12 million revocations.
const MaxBytes = 32 << 20

// A Pack is the payload of a signed pack.
type Pack struct {
	_         struct{} `cbor:",toarray"`
	Version   int
	Signer    trust.Province // one of its head keys signs
	Issued    trust.Time
	National  [][]byte   // envelopes of consecutive national lists; the last is in force
	Contested bool       // the signer holds a fork that contests the last national list
	Provinces []Province // in ascending order of Code
}

// A Province is the data of one province. Its sets cover at least the log that Head pins.
type Province struct {
	_            struct{} `cbor:",toarray"`
	Code         trust.Province
	Head, List   []byte   // envelopes
	Equivocating bool     // the signer has proof that the province contradicted itself
	Authorities  []string // those whose credentials Sets covers; empty means all
	Sets         []Set    // empty sets are omitted
	CRLs         []CRL
	StatusLists  [][]byte // signed Status List Tokens
}

// A Set holds the subjects of one kind to which an authority gave a status other than valid. Package golomb defines Count and Code.
type Set struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Kind      statuslog.Kind // credential or certificate
	Count     uint32
	Code      []byte
}

// A CRL holds the dates of the newest CRL of a series.
type CRL struct {
	_                      struct{} `cbor:",toarray"`
	Subject                trust.Subject
	ThisUpdate, NextUpdate trust.Time
}

// An envelope is binary, because base64 would add a third to the sets.
type envelope struct {
	_                  struct{} `cbor:",toarray"`
	Payload, Signature []byte
}

// Sign returns the signed pack. It refuses a result above MaxBytes as TooLarge.
func (p *Pack) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	const framing = 128 // bytes, at most, of signature and CBOR headers
	payload, err := encode(p)
	if err != nil {
		return nil, err
	}
	if len(payload) > MaxBytes-framing {
		return nil, trust.Refuse(trust.TooLarge, "offline pack: more than %d bytes; choose fewer provinces or authorities", MaxBytes)
	}
	signature, err := key.Sign(dsse.PAE(MediaType, payload))
	if err != nil {
		return nil, fmt.Errorf("signing an offline pack: %w", err)
	}
	return encode(envelope{Payload: payload, Signature: signature})
}

func encode(v any) ([]byte, error) {
	mode, err := cbor.EncOptions{NilContainers: cbor.NilContainerAsEmpty}.EncMode()
	if err != nil {
		return nil, err
	}
	return mode.Marshal(v)
}

// decode accepts only the bytes that encode writes.
func decode(raw []byte, v any) error {
	if err := cbor.Unmarshal(raw, v); err != nil {
		return trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}
	if again, err := encode(v); err != nil || !bytes.Equal(again, raw) {
		return trust.Refuse(trust.Malformed, "offline pack: the encoding is not canonical")
	}
	return nil
}
