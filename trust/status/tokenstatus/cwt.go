package tokenstatus

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/jws"
)

// sign1Tag is CBOR tag 18, with which a COSE_Sign1 begins. No JWT begins with this byte.
const sign1Tag = 0xD2

// algorithms maps COSE identifiers to names. SM2 has the same private-use identifier as in QR codes.
var algorithms = map[int64]string{-70001: "SM2", -7: "ES256", -37: "PS256"}

// The parts of a CWT (RFC 8392, RFC 9052, and section 5.2 of the draft) as they are read. A NumericDate may be a float.
type (
	sign1 struct {
		_           struct{} `cbor:",toarray"`
		Protected   []byte
		Unprotected headerCWT
		Payload     []byte
		Signature   []byte
	}
	headerCWT struct {
		Algorithm int64           `cbor:"1,keyasint,omitempty"`
		Critical  cbor.RawMessage `cbor:"2,keyasint,omitempty"`
		KeyID     []byte          `cbor:"4,keyasint,omitempty"`
		Type      string          `cbor:"16,keyasint,omitempty"`
	}
	claimsCWT struct {
		Address string   `cbor:"2,keyasint"`
		Expires *float64 `cbor:"4,keyasint"`
		Issued  *float64 `cbor:"6,keyasint"`
		List    listCWT  `cbor:"65533,keyasint"`
		TTL     *float64 `cbor:"65534,keyasint"`
	}
	listCWT struct {
		Bits       int    `cbor:"bits"`
		Compressed []byte `cbor:"lst"`
	}
)

// The options are constant and valid, so these calls cannot fail.
var (
	strictCBOR, _ = cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, TagsMd: cbor.TagsForbidden, UTF8: cbor.UTF8RejectInvalid,
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
		NaN:               cbor.NaNDecodeForbidden, Inf: cbor.InfDecodeForbidden, MaxNestedLevels: 16, MaxArrayElements: 64, MaxMapPairs: 64,
	}.DecMode()
	deterministic, _ = cbor.CoreDetEncOptions().EncMode() // RFC 8949, section 4.2.1
)

// readCWT parses the form of section 5.2 of the draft. It ignores unknown claims and labels.
func readCWT(token []byte) (*Token, error) {
	var s sign1
	var protected headerCWT
	var claims claimsCWT
	for _, part := range []struct {
		name string
		from func() []byte
		into any
	}{
		{"COSE_Sign1", func() []byte { return token[1:] }, &s},
		{"protected header", func() []byte { return s.Protected }, &protected},
		{"claims", func() []byte { return s.Payload }, &claims},
	} {
		if err := strictCBOR.Unmarshal(part.from(), part.into); err != nil {
			return nil, trust.Refuse(trust.Malformed, "%s of a status list: %.200s", part.name, err)
		}
	}
	algorithm := algorithms[protected.Algorithm]
	switch {
	case protected.Critical != nil || s.Unprotected.Critical != nil:
		return nil, trust.Refuse(trust.Malformed, "crit in a status list is not supported")
	case protected.Type != TypeCWT:
		return nil, trust.Refuse(trust.Malformed, "type (16) of a status list is wrong, want %s", TypeCWT)
	case algorithm == "":
		return nil, trust.Refuse(trust.Malformed, "the algorithm of a status list is none of SM2, ES256, PS256")
	}
	message, err := toSign(s.Protected, s.Payload)
	if err != nil {
		return nil, err
	}
	t := &Token{Algorithm: algorithm, Message: message, Signature: bytes.Clone(s.Signature)}
	t.Address, t.Bits = claims.Address, claims.List.Bits
	if t.Issued, err = timeOf("iat", claims.Issued); err != nil {
		return nil, err
	}
	if t.Expires, err = timeOf("exp", claims.Expires); err != nil {
		return nil, err
	}
	if claims.TTL != nil {
		if t.TTL, err = ttlOf(*claims.TTL); err != nil {
			return nil, err
		}
	}
	t.Packed, err = decompress(claims.List.Compressed)
	return t, err
}

// timeOf reads a NumericDate, whose fraction of a second is dropped. Zero: absent.
func timeOf(name string, seconds *float64) (trust.Time, error) {
	if seconds == nil {
		return 0, nil
	}
	if !(*seconds >= 1 && *seconds <= jws.MaxTime) {
		return 0, trust.Refuse(trust.Malformed, "%s is not a time of 1 to %d seconds since 1970", name, int64(jws.MaxTime))
	}
	return trust.Time(math.Floor(*seconds)), nil
}

// toSign returns the bytes that a COSE_Sign1 is signed over (RFC 9052, section 4.4).
func toSign(protected, payload []byte) ([]byte, error) {
	return deterministic.Marshal([]any{"Signature1", protected, []byte{}, payload})
}

// CWT returns the list as a signed CWT. It rejects the same lists as Parse.
func (l *List) CWT(s Signer) ([]byte, error) { return l.encode(l.writeCWT, s) }

func (l *List) writeCWT(s Signer) ([]byte, error) {
	header := map[int]any{16: TypeCWT}
	for number, name := range algorithms {
		if name == s.Algorithm {
			header[1] = number
		}
	}
	if header[1] == nil {
		return nil, fmt.Errorf("algorithm %q has no number", s.Algorithm)
	}
	unprotected := map[int]any{}
	if s.KeyID != "" {
		unprotected[4] = []byte(s.KeyID)
	}
	claims := map[int]any{2: l.Address, 6: int64(l.Issued), 65533: map[string]any{"bits": l.Bits, "lst": compress(l.Packed)}}
	if !l.Expires.IsZero() {
		claims[4] = int64(l.Expires)
	}
	if l.TTL > 0 {
		claims[65534] = int64(l.TTL / time.Second)
	}
	protected, err := deterministic.Marshal(header)
	if err != nil {
		return nil, err
	}
	payload, err := deterministic.Marshal(claims)
	if err != nil {
		return nil, err
	}
	message, err := toSign(protected, payload)
	if err != nil {
		return nil, err
	}
	signature, err := s.Sign(message)
	if err != nil {
		return nil, err
	}
	return deterministic.Marshal(cbor.Tag{Number: 18, Content: []any{protected, unprotected, payload, signature}})
}
