// Package jws parses and writes compact JSON Web Signatures (RFC 7515, section 7.1) whose payload is a JSON object.
//
// It accepts only canonical base64url and strict JSON. Errors quote only header parameter names. It does not verify signatures or
// interpret claims.
package jws

import (
	"bytes"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A Token is a parsed JWS. It is immutable.
type Token struct {
	Header, Payload *strictjson.Value // objects
	Algorithm       string            // the claimed algorithm: "SM2", "ES256" or "PS256"
	// Message is the signed text, header.payload. Signature is the raw signature over it.
	Message, Signature []byte
}

// Read parses a JWS of at most limit bytes and does not retain text. The argument what names the token in errors. The error is a
// trust.Refusal (TooLarge or Malformed).
func Read(text []byte, limit int, what string) (*Token, error) {
	if len(text) > limit {
		return nil, trust.Refuse(trust.TooLarge, "%s has %d bytes, at most %d", what, len(text), limit)
	}
	parts := bytes.Split(text, []byte{'.'})
	if len(parts) != 3 {
		return nil, trust.Refuse(trust.Malformed, "%s has %d parts, want 3", what, len(parts))
	}
	header, err := decodeObject(parts[0], "the header of "+what)
	if err != nil {
		return nil, err
	}
	payload, err := decodeObject(parts[1], "the payload of "+what)
	if err != nil {
		return nil, err
	}
	signature, err := Decode(parts[2], "the signature of "+what)
	if err != nil {
		return nil, err
	}
	t := &Token{Header: header, Payload: payload, Signature: signature}
	t.Message = bytes.Clone(text[:len(parts[0])+1+len(parts[1])])
	if t.Algorithm, err = t.Text("alg"); err != nil {
		return nil, err
	}
	switch t.Algorithm {
	case "SM2", "ES256", "PS256":
	default:
		return nil, trust.Refuse(trust.Malformed, "the algorithm of %s is not SM2, ES256 or PS256", what)
	}
	for _, name := range []string{"crit", "b64", "zip"} { // extensions that change how the token is parsed
		if _, found := header.Member(name); found {
			return nil, trust.Refuse(trust.Malformed, "the header of %s has %s, which is not understood", what, name)
		}
	}
	return t, nil
}

// Text returns a header parameter, or "" if it is absent. The parameter must be a string of 1 to 256 bytes.
func (t *Token) Text(name string) (string, error) {
	v, found := t.Header.Member(name)
	if !found {
		return "", nil
	}
	if v.Kind != strictjson.String || v.Text == "" || len(v.Text) > 256 {
		return "", trust.Refuse(trust.Malformed, "header parameter %s is not text of 1 to 256 bytes", name)
	}
	return v.Text, nil
}

// Type returns the header's typ in its short form, or "" if it is absent. A typ is a media type, so its case and the prefix
// "application/" do not matter (RFC 7515, section 4.1.9).
func (t *Token) Type() (string, error) {
	typ, err := t.Text("typ")
	return ShortType(typ), err
}

// ShortType returns a media type in lower case and without the prefix "application/".
func ShortType(mediaType string) string {
	lower := strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' { // Unicode's rules would also turn the Kelvin sign into a k
			r += 'a' - 'A'
		}
		return r
	}, mediaType)
	return strings.TrimPrefix(lower, "application/")
}

// Sign returns the compact JWS of the objects header and payload. sign must return a raw signature.
func Sign(header, payload strictjson.Value, sign func(message []byte) ([]byte, error)) ([]byte, error) {
	token := Base64.AppendEncode(nil, header.AppendTo(nil))
	token = append(token, '.')
	token = Base64.AppendEncode(token, payload.AppendTo(nil))
	signature, err := sign(token)
	if err != nil {
		return nil, err
	}
	return Base64.AppendEncode(append(token, '.'), signature), nil
}
