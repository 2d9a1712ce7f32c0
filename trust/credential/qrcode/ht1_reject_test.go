package qrcode

import (
	"bytes"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// The positions in the array of claims that are specific to HT1.
const (
	versionIndex = iota
	kindIndex
	anchorIndex
	typeIndex
	authorityIndex
	handleIndex
	fieldsIndex
)

// The parts of an acceptable HT1 code, to be spoiled one at a time. No signature is needed: Decode
// verifies none.
type (
	cborMap   = map[any]any
	ht1Claims = []any
)

func goodHeader() cborMap {
	return cborMap{1: AlgorithmSM2, 4: []byte("12345678"), 16: MediaTypeHT1}
}

func goodHT1Claims() ht1Claims {
	handle := bytes.Repeat([]byte{7}, HandleSize)
	return ht1Claims{1, 0, "a-1", "T1", "A1", handle, []any{[]any{"n", "v"}}}
}

func goodClaims() cborMap {
	return cborMap{1: "310000", 4: 2000, 5: 900, 6: 1000, -70001: goodHT1Claims()}
}

// withKey returns m with a key set; a nil value takes the key out.
func withKey(m cborMap, key int, value any) cborMap {
	m = maps.Clone(m)
	if value == nil {
		delete(m, key)
	} else {
		m[key] = value
	}

	return m
}

// withHT1Claim returns good claims with element i of HT1's own claims replaced.
func withHT1Claim(i int, value any) cborMap {
	o := goodHT1Claims()
	o[i] = value
	return withKey(goodClaims(), -70001, o)
}

// marshalSign1 returns a tagged COSE_Sign1 of any headers and payload, all encoded deterministically.
// Its signature is 64 zero bytes.
func marshalSign1(t testing.TB, protected, unprotected, payload any) []byte {
	t.Helper()
	marshal := func(v any) []byte {
		data, err := deterministicCBOR.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}

		return data
	}

	return marshal(cbor.Tag{
		Number:  18,
		Content: []any{marshal(protected), unprotected, marshal(payload), make([]byte, 64)},
	})
}

func packHT1(t testing.TB, protected, unprotected, payload any) string {
	t.Helper()
	return qrcodetest.Pack(marshalSign1(t, protected, unprotected, payload))
}

// Decode accepts the parts that the rejection tests start from, with or without the optional keys.
// The numbers are COSE header labels and CWT claim keys, and a nil value removes the key.
func TestHT1GoodPartsPass(t *testing.T) {
	for name, text := range map[string]string{
		"all":           packHT1(t, goodHeader(), cborMap{}, goodClaims()),
		"no exp":        packHT1(t, goodHeader(), cborMap{}, withKey(goodClaims(), 4, nil)),
		"no nbf":        packHT1(t, goodHeader(), cborMap{}, withKey(goodClaims(), 5, nil)),
		"neither":       packHT1(t, goodHeader(), cborMap{}, withKey(withKey(goodClaims(), 4, nil), 5, nil)),
		"nbf later":     packHT1(t, goodHeader(), cborMap{}, withKey(goodClaims(), 5, 1500)),
		"presentation":  packHT1(t, goodHeader(), cborMap{}, withHT1Claim(kindIndex, 1)),
		"one x5chain":   packHT1(t, withKey(goodHeader(), 33, []byte{1}), cborMap{}, goodClaims()),
		"three x5chain": packHT1(t, withKey(goodHeader(), 33, [][]byte{{1}, {2}, {3}}), cborMap{}, goodClaims()),
	} {
		if _, err := Decode(text); err != nil {
			t.Errorf("Decode(%s) = %v, want no error", name, err)
		}
	}
}

// The good header has the COSE labels alg (1), kid (4) and typ (16). withKey sets a label, or
// removes it if the value is nil. The unprotected header must be an empty map.
func TestHT1HeaderRejected(t *testing.T) {
	good := goodHeader()
	for name, protected := range map[string]any{
		"empty":                cborMap{},
		"no alg":               withKey(good, labelAlgorithm, nil),
		"another algorithm":    withKey(good, labelAlgorithm, -7),
		"alg as text":          withKey(good, labelAlgorithm, "SM2"),
		"no kid":               withKey(good, labelKID, nil),
		"kid of 7 bytes":       withKey(good, labelKID, []byte("1234567")),
		"kid of 9 bytes":       withKey(good, labelKID, []byte("123456789")),
		"kid as text":          withKey(good, labelKID, "12345678"),
		"no typ":               withKey(good, labelType, nil),
		"typ of status batch":  withKey(good, labelType, "application/vnd.hutong.status-batch+cbor"),
		"typ in other case":    withKey(good, labelType, strings.ToUpper(MediaTypeHT1)),
		"typ as number":        withKey(good, labelType, 61),
		"crit":                 withKey(good, 2, []any{16}),
		"content type":         withKey(good, 3, 61),
		"unknown label":        withKey(good, 99, 1),
		"unknown text label":   cborMap{1: AlgorithmSM2, 4: []byte("12345678"), 16: MediaTypeHT1, "x": 1},
		"x5chain empty":        withKey(good, labelX5Chain, []byte{}),
		"x5chain none":         withKey(good, labelX5Chain, [][]byte{}),
		"x5chain array of one": withKey(good, labelX5Chain, [][]byte{{1}}),
		"x5chain of four":      withKey(good, labelX5Chain, [][]byte{{1}, {2}, {3}, {4}}),
		"x5chain large":        withKey(good, labelX5Chain, make([]byte, MaxCertificateSize+1)),
		"x5chain text":         withKey(good, labelX5Chain, "x"),
		"x5chain of text":      withKey(good, labelX5Chain, []string{"x", "y"}),
		"array":                []any{1, AlgorithmSM2},
		"null":                 nil,
	} {
		_, err := Decode(packHT1(t, protected, cborMap{}, goodClaims()))
		assertRejectedAt(t, name, err, StageCOSE)
	}

	for name, unprotected := range map[string]any{
		"kid":  cborMap{4: []byte("12345678")},
		"alg":  cborMap{1: AlgorithmSM2},
		"text": cborMap{"x": "y"},
		"list": []any{},
		"null": nil,
	} {
		_, err := Decode(packHT1(t, good, unprotected, goodClaims()))
		assertRejectedAt(t, "unprotected "+name, err, StageCOSE)
	}
}

// The good claims are iss (1), exp (4) at 2000, nbf (5) at 900, iat (6) at 1000, and the array that
// is specific to HT1 (-70001). withKey sets a claim, or removes it if the value is nil. In the
// names of the cases, "own" is that array and "face" its list of displayed fields. Decode must
// reject every case at the claims stage.
func TestHT1ClaimsRejected(t *testing.T) {
	good := goodClaims()
	goodHT1 := goodHT1Claims()
	pair := func(name, value any) []any { return []any{[]any{name, value}} }
	many := make([]any, MaxFields+1)
	for i := range many {
		many[i] = []any{strings.Repeat("n", i+1), "v"}
	}

	for name, claims := range map[string]any{
		"empty":             cborMap{},
		"array":             []any{},
		"no iss":            withKey(good, claimIssuer, nil),
		"iss of no form":    withKey(good, claimIssuer, "310101"),
		"iss of letters":    withKey(good, claimIssuer, "CN"),
		"iss as number":     withKey(good, claimIssuer, 310000),
		"no iat":            withKey(good, claimIssuedAt, nil),
		"iat zero":          withKey(good, claimIssuedAt, 0),
		"iat negative":      withKey(good, claimIssuedAt, -1),
		"iat as float":      withKey(good, claimIssuedAt, 1000.5),
		"iat as text":       withKey(good, claimIssuedAt, "1000"),
		"iat after 9999":    withKey(good, claimIssuedAt, maxTime+1),
		"iat at 2^63":       withKey(good, claimIssuedAt, uint64(1)<<63),
		"exp zero":          withKey(good, claimExpires, 0),
		"exp at iat":        withKey(good, claimExpires, 1000),
		"exp before iat":    withKey(good, claimExpires, 950),
		"exp at nbf":        withKey(good, claimNotBefore, 2000),
		"nbf zero":          withKey(good, claimNotBefore, 0),
		"sub":               withKey(good, 2, "x"),
		"aud":               withKey(good, 3, "x"),
		"cti":               withKey(good, 7, []byte("x")),
		"cti for exp":       withKey(withKey(good, claimExpires, nil), 7, []byte("x")),
		"hcert":             withKey(good, -260, 1),
		"text key":          cborMap{1: "310000", 6: 1000, "x": 1, -70001: goodHT1},
		"no own":            withKey(good, claimHutong, nil),
		"own a map":         withKey(good, claimHutong, cborMap{0: 1}),
		"own short":         withKey(good, claimHutong, goodHT1[:6]),
		"own long":          withKey(good, claimHutong, append(goodHT1Claims(), 1)),
		"version 0":         withHT1Claim(versionIndex, 0),
		"version 2":         withHT1Claim(versionIndex, 2),
		"version as text":   withHT1Claim(versionIndex, "1"),
		"kind 2":            withHT1Claim(kindIndex, 2),
		"kind as bool":      withHT1Claim(kindIndex, true),
		"no anchor":         withHT1Claim(anchorIndex, ""),
		"anchor upper case": withHT1Claim(anchorIndex, "A-1"),
		"anchor long":       withHT1Claim(anchorIndex, strings.Repeat("a", MaxAnchorLen+1)),
		"no type":           withHT1Claim(typeIndex, ""),
		"type with space":   withHT1Claim(typeIndex, "T 1"),
		"type long":         withHT1Claim(typeIndex, strings.Repeat("T", MaxTypeLen+1)),
		"type Chinese":      withHT1Claim(typeIndex, "营业执照"),
		"no authority":      withHT1Claim(authorityIndex, ""),
		"authority null":    withHT1Claim(authorityIndex, nil),
		"authority long":    withHT1Claim(authorityIndex, strings.Repeat("A", MaxAuthorityLen+1)),
		"handle short":      withHT1Claim(handleIndex, make([]byte, 15)),
		"handle long":       withHT1Claim(handleIndex, make([]byte, 17)),
		"handle zero":       withHT1Claim(handleIndex, make([]byte, 16)),
		"handle as text":    withHT1Claim(handleIndex, strings.Repeat("h", 16)),
		"face null":         withHT1Claim(fieldsIndex, nil),
		"face a map":        withHT1Claim(fieldsIndex, cborMap{"n": "v"}),
		"face of 17":        withHT1Claim(fieldsIndex, many),
		"face of one part":  withHT1Claim(fieldsIndex, []any{[]any{"n"}}),
		"face of three":     withHT1Claim(fieldsIndex, []any{[]any{"n", "v", "w"}}),
		"face number":       withHT1Claim(fieldsIndex, pair("n", 1)),
		"face no name":      withHT1Claim(fieldsIndex, pair("", "v")),
		"face no value":     withHT1Claim(fieldsIndex, pair("n", "")),
		"face name long":    withHT1Claim(fieldsIndex, pair(strings.Repeat("n", MaxFieldNameLen+1), "v")),
		"face value long":   withHT1Claim(fieldsIndex, pair("n", strings.Repeat("v", MaxFieldValueLen+1))),
		"face twice":        withHT1Claim(fieldsIndex, []any{[]any{"n", "v"}, []any{"n", "w"}}),
		"face new line":     withHT1Claim(fieldsIndex, pair("n", "v\nw")),
		"face NUL":          withHT1Claim(fieldsIndex, pair("n", "v\x00")),
		"face DEL":          withHT1Claim(fieldsIndex, pair("n", "v\x7F")),
		"face C1 control":   withHT1Claim(fieldsIndex, pair("n", "v\u0085")),
		"face override":     withHT1Claim(fieldsIndex, pair("n", "v\u202Ew")),
		"face isolate":      withHT1Claim(fieldsIndex, pair("n", "v\u2066w")),
		"face line":         withHT1Claim(fieldsIndex, pair("n\u2028", "v")),
		"presentation without exp": withKey(withKey(goodClaims(), 4, nil), -70001, func() ht1Claims {
			o := goodHT1Claims()
			o[kindIndex] = kindPresentation
			return o
		}()),
		"presentation of a day and a second": withKey(withKey(goodClaims(), 4, 1000+86401), -70001, func() ht1Claims {
			o := goodHT1Claims()
			o[kindIndex] = kindPresentation
			return o
		}()),
	} {
		_, err := Decode(packHT1(t, goodHeader(), cborMap{}, claims))
		assertRejectedAt(t, name, err, StageClaims)
	}
}

// TestHT1OtherEncodingsRejected encodes valid content in non-canonical ways.
func TestHT1OtherEncodingsRejected(t *testing.T) {
	good := marshalSign1(t, goodHeader(), cborMap{}, goodClaims())

	// The header and the payload are encoded separately, so that assemble can correct their lengths.
	payload, err := deterministicCBOR.Marshal(goodClaims())
	if err != nil {
		t.Fatal(err)
	}

	protected, err := deterministicCBOR.Marshal(goodHeader())
	if err != nil {
		t.Fatal(err)
	}

	assemble := func(protected, payload string) []byte {
		cose, err := deterministicCBOR.Marshal(cbor.Tag{
			Number:  18,
			Content: []any{[]byte(protected), cborMap{}, []byte(payload), make([]byte, 64)},
		})
		if err != nil {
			t.Fatal(err)
		}

		return cose
	}

	editPayload := func(old, new string) []byte {
		t.Helper()
		if strings.Count(string(payload), old) != 1 {
			t.Fatalf("%x stands %d times in the payload, want once", old, strings.Count(string(payload), old))
		}

		return assemble(string(protected), strings.Replace(string(payload), old, new, 1))
	}

	editHeader := func(old, new string) []byte {
		t.Helper()
		return assemble(strings.Replace(string(protected), old, new, 1), string(payload))
	}

	if _, err := Decode(qrcodetest.Pack(assemble(string(protected), string(payload)))); err != nil {
		t.Fatalf("the unchanged parts are rejected: %v", err)
	}

	for _, test := range []struct {
		name  string
		cose  []byte
		stage Stage
	}{
		{"empty", nil, StageCOSE},
		{"no tag", good[1:], StageCOSE},
		{"tag 61 before", append([]byte{0xD8, 0x3D}, good...), StageCOSE},
		{"tag 17", append([]byte{0xD1}, good[1:]...), StageCOSE},
		{"tag 98", append([]byte{0xD8, 0x62}, good[1:]...), StageCOSE},
		{"tag 18 in two bytes", append([]byte{0xD8, 0x12}, good[1:]...), StageCOSE},
		{"array of 4 in two bytes", append([]byte{0xD2, 0x98, 0x04}, good[2:]...), StageCOSE},
		{"array of 5", append(append([]byte{0xD2, 0x85}, good[2:]...), 0), StageCOSE},
		{"indefinite array", append(append([]byte{0xD2, 0x9F}, good[2:]...), 0xFF), StageCOSE},
		{"byte after", append(bytes.Clone(good), 0), StageCOSE},
		{"cut off", good[:len(good)-1], StageCOSE},
		{"signature of 63", append(bytes.Clone(good[:len(good)-65]), good[len(good)-64:]...), StageCOSE},
		{
			"signature of 65",
			append(bytes.Replace(good, []byte("\x58\x40\x00"), []byte("\x58\x41\x00"), 1), 0),
			StageCOSE,
		},
		{
			"signature length in three bytes",
			bytes.Replace(good, []byte("\x58\x40\x00"), []byte("\x59\x00\x40\x00"), 1),
			StageCOSE,
		},
		{"detached payload", func() []byte {
			cose, _ := deterministicCBOR.Marshal(cbor.Tag{
				Number:  18,
				Content: []any{protected, cborMap{}, nil, make([]byte, 64)},
			})
			return cose
		}(), StageCOSE},
		{"length of 2^64−1", []byte("\xD2\x84\x5B\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF"), StageCOSE},
		{"length of 2^31", []byte("\xD2\x84\x5A\x80\x00\x00\x00"), StageCOSE},
		{"deep", []byte("\xD2" + strings.Repeat("\x81", 10000)), StageCOSE},
		{"alg in nine bytes", editHeader("\x3A\x00\x01\x11\x70", "\x3B\x00\x00\x00\x00\x00\x01\x11\x70"), StageCOSE},
		{"label 4 in two bytes", editHeader("\x04\x48", "\x18\x04\x48"), StageCOSE},
		{"kid twice", editHeader("\x04\x4812345678", "\x04\x4812345678\x04\x4812345678"), StageCOSE},
		{
			"labels out of order",
			editHeader("\x01\x3A\x00\x01\x11\x70\x04\x4812345678", "\x04\x4812345678\x01\x3A\x00\x01\x11\x70"),
			StageCOSE,
		},
		{"header map in two bytes", editHeader("\xA3\x01", "\xB8\x03\x01"), StageCOSE},
		{"indefinite header map", assemble("\xBF"+string(protected[1:])+"\xFF", string(payload)), StageCOSE},
		{"byte after the header", assemble(string(protected)+"\x00", string(payload)), StageCOSE},
		{"tag in the header", assemble("\xC1"+string(protected), string(payload)), StageCOSE},
		{"unprotected in two bytes", bytes.Replace(good, []byte("+cwt\xA0"), []byte("+cwt\xB8\x00"), 1), StageCOSE},
		{"iat in five bytes", editPayload("\x06\x19\x03\xE8", "\x06\x1A\x00\x00\x03\xE8"), StageClaims},
		{"iat as bignum", editPayload("\x06\x19\x03\xE8", "\x06\xC2\x42\x03\xE8"), StageClaims},
		{"iat tagged 1", editPayload("\x06\x19\x03\xE8", "\x06\xC1\x19\x03\xE8"), StageClaims},
		{"iat as half float", editPayload("\x06\x19\x03\xE8", "\x06\xF9\x63\xD0"), StageClaims},
		{"iat twice for nbf", editPayload("\x05\x19\x03\x84", "\x06\x19\x03\xE8"), StageClaims},
		{"iss twice", editPayload("\x05\x19\x03\x84", "\x01\x66310000"), StageClaims},
		{"exp twice", editPayload("\x05\x19\x03\x84", "\x04\x19\x07\xD0"), StageClaims},
		{
			"exp and nbf out of order",
			editPayload("\x04\x19\x07\xD0\x05\x19\x03\x84", "\x05\x19\x03\x84\x04\x19\x07\xD0"),
			StageClaims,
		},
		{"indefinite text", editPayload("\x66310000", "\x7F\x66310000\xFF"), StageClaims},
		{"iss as bytes", editPayload("\x66310000", "\x46310000"), StageClaims},
		{"not UTF-8", editPayload("\x61v", "\x62\xC3\x28"), StageClaims},
		{"surrogate", editPayload("\x61v", "\x63\xED\xA0\x80"), StageClaims},
		{"reserved information 28", editPayload("\x61v", "\x7Cv"), StageClaims},
		{"byte after the claims", assemble(string(protected), string(payload)+"\x00"), StageClaims},
		{"claims cut off", assemble(string(protected), string(payload[:len(payload)-1])), StageClaims},
		{"no claims", assemble(string(protected), "\xA0"), StageClaims},
		{"no payload", assemble(string(protected), ""), StageCOSE},
		{"deep claims", assemble(string(protected), "\xA3\x01"+strings.Repeat("\x81", 5000)), StageClaims},
		{"version in two bytes", editPayload("\x87\x01\x00", "\x87\x18\x01\x00"), StageClaims},
	} {
		if bytes.Equal(test.cose, good) {
			t.Errorf("%s: nothing was changed", test.name)
		}

		_, err := Decode(qrcodetest.Pack(test.cose))
		assertRejectedAt(t, test.name, err, test.stage)
	}
}

func TestEncodeRejected(t *testing.T) {
	key := newKey(t)
	certificate := make([]byte, MaxCertificateSize)
	for name, test := range map[string]struct {
		invalidate func(c *Claims)
		chain      [][]byte
	}{
		"no province":          {invalidate: func(c *Claims) { c.Province = "" }},
		"county":               {invalidate: func(c *Claims) { c.Province = "310101" }},
		"no anchor":            {invalidate: func(c *Claims) { c.Anchor = "" }},
		"no type":              {invalidate: func(c *Claims) { c.Type = "" }},
		"no authority":         {invalidate: func(c *Claims) { c.Authority = "" }},
		"no handle":            {invalidate: func(c *Claims) { c.Handle = [HandleSize]byte{} }},
		"no iat":               {invalidate: func(c *Claims) { c.IssuedAt = 0 }},
		"negative nbf":         {invalidate: func(c *Claims) { c.NotBefore = -1 }},
		"exp before iat":       {invalidate: func(c *Claims) { c.ExpiresAt = c.IssuedAt - 1 }},
		"too many face claims": {invalidate: func(c *Claims) { c.Fields = make([]credential.Claim, MaxFields+1) }},
		"face not UTF-8":       {invalidate: func(c *Claims) { c.Fields[0].Value = "\xFF" }},
		"presentation for ever": {invalidate: func(c *Claims) {
			c.IsPresentation = true
			c.ExpiresAt = 0
		}},
		"presentation too long": {invalidate: func(c *Claims) {
			c.IsPresentation = true
			c.ExpiresAt = c.IssuedAt.Add(25 * time.Hour)
		}},
		"four certificates":   {chain: [][]byte{{1}, {2}, {3}, {4}}},
		"empty certificate":   {chain: [][]byte{{}}},
		"large certificate":   {chain: [][]byte{make([]byte, MaxCertificateSize+1)}},
		"too much for a code": {chain: [][]byte{certificate, certificate}},
	} {
		c := licenceClaims()
		if test.invalidate != nil {
			test.invalidate(&c)
		}

		if text, err := Encode(c, key, test.chain); err == nil {
			t.Errorf("Encode(%s) = %d characters, want an error", name, len(text))
		}
	}

	if _, err := Encode(licenceClaims(), nil, nil); err == nil {
		t.Error("Encode with no key succeeds, want an error")
	}
}
