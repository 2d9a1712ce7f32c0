package jws

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Base64 is the canonical encoding of RFC 7515, section 2: base64url without padding and with zero unused bits.
var Base64 = base64.RawURLEncoding.Strict()

// Decode decodes canonical base64url. Unlike encoding/base64, it rejects line breaks.
func Decode(text []byte, what string) ([]byte, error) {
	if bytes.ContainsAny(text, "\r\n") {
		return nil, trust.Refuse(trust.Malformed, "%s contains a line break", what)
	}
	data := make([]byte, Base64.DecodedLen(len(text)))
	n, err := Base64.Decode(data, text)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%s is not canonical base64url", what)
	}
	return data[:n], nil
}

// decodeObject decodes a base64url-encoded JSON object. Errors do not quote the input.
func decodeObject(text []byte, what string) (*strictjson.Value, error) {
	data, err := Decode(text, what)
	if err != nil {
		return nil, err
	}
	v, err := strictjson.ReadValue(data)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%s is not JSON, has a duplicate field, or is nested too deeply", what)
	}
	if v.Kind != strictjson.Object {
		return nil, trust.Refuse(trust.Malformed, "%s is not a JSON object", what)
	}
	return &v, nil
}

// MaxTime is 9999-12-31T23:59:59Z, the latest trust.Time that can be formatted.
const MaxTime = 253402300799

// Time parses a NumericDate claim (RFC 7519, section 2) and drops any fraction. It returns zero if the claim is absent.
func Time(claims *strictjson.Value, name string) (trust.Time, error) {
	v, found := claims.Member(name)
	if !found {
		return 0, nil
	}
	seconds, err := strconv.ParseFloat(v.Text, 64)
	if v.Kind != strictjson.Number || err != nil || !(seconds >= 1 && seconds <= MaxTime) {
		return 0, trust.Refuse(trust.Malformed, "%s is not a time of 1 to %d seconds since 1970", name, int64(MaxTime))
	}
	return trust.Time(math.Floor(seconds)), nil
}

// Object returns a JSON object.
func Object(members ...strictjson.Member) strictjson.Value {
	return strictjson.Value{Kind: strictjson.Object, Members: members}
}

// Member returns a field of a JSON object.
func Member(name string, v strictjson.Value) strictjson.Member {
	return strictjson.Member{Name: name, Value: v}
}

// Text returns a JSON string.
func Text(s string) strictjson.Value { return strictjson.Value{Kind: strictjson.String, Text: s} }

// Number returns a JSON number.
func Number[T ~int | ~int64](n T) strictjson.Value {
	return strictjson.Value{Kind: strictjson.Number, Text: strconv.FormatInt(int64(n), 10)}
}
