package tokenstatus_test

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// packed returns data as lst has it in a JWT.
func packed(data []byte) string { return base64.RawURLEncoding.EncodeToString(deflated(data)) }

func deflated(data []byte) []byte {
	var b bytes.Buffer
	w := zlib.NewWriter(&b)
	_, _ = w.Write(data)
	_ = w.Close()
	return b.Bytes()
}

func TestParseRefusesJWT(t *testing.T) {
	const good = `"sub":"https://a.example/1","iat":1795305600`
	one := packed([]byte{1})
	list := `,"status_list":{"bits":1,"lst":"` + one + `"}}`
	if _, err := tokenstatus.Parse(rawJWT(plainHeader, `{`+good+`,"exp":1795305601.5,"ttl":60.0,"aggregation_uri":"x","iss":"y"`+list)); err != nil {
		t.Fatalf("Parse of the good one = %v", err)
	}
	bomb := packed(make([]byte, tokenstatus.MaxDecompressed+1))
	if len(bomb) > 8<<10 {
		t.Fatalf("the bomb has %d bytes: it shows nothing", len(bomb))
	}
	for _, row := range []struct{ name, header, payload string }{
		{"no typ", `{"alg":"ES256"}`, `{` + good + list},
		{"a JWT of another kind", `{"alg":"ES256","typ":"JWT"}`, `{` + good + list},
		{"alg none", `{"alg":"none","typ":"statuslist+jwt"}`, `{` + good + list},
		{"crit", `{"alg":"ES256","typ":"statuslist+jwt","crit":["x"]}`, `{` + good + list},
		{"no sub", plainHeader, `{"iat":1` + list},
		{"sub not https", plainHeader, `{"sub":"http://a.example/1","iat":1` + list},
		{"sub a number", plainHeader, `{"sub":1,"iat":1` + list},
		{"no iat", plainHeader, `{"sub":"https://a.example/1"` + list},
		{"iat text", plainHeader, `{"sub":"https://a.example/1","iat":"1"` + list},
		{"exp zero", plainHeader, `{` + good + `,"exp":0` + list},
		{"exp before iat", plainHeader, `{` + good + `,"exp":1795305600` + list},
		{"ttl zero", plainHeader, `{` + good + `,"ttl":0` + list},
		{"ttl text", plainHeader, `{` + good + `,"ttl":"60"` + list},
		{"ttl for ever", plainHeader, `{` + good + `,"ttl":1e300` + list},
		{"no list", plainHeader, `{` + good + `}`},
		{"list a text", plainHeader, `{` + good + `,"status_list":"x"}`},
		{"no bits", plainHeader, `{` + good + `,"status_list":{"lst":"` + one + `"}}`},
		{"bits 3", plainHeader, `{` + good + `,"status_list":{"bits":3,"lst":"` + one + `"}}`},
		{"bits 16", plainHeader, `{` + good + `,"status_list":{"bits":16,"lst":"` + one + `"}}`},
		{"bits text", plainHeader, `{` + good + `,"status_list":{"bits":"1","lst":"` + one + `"}}`},
		{"no lst", plainHeader, `{` + good + `,"status_list":{"bits":1}}`},
		{"lst not packed", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"AAAA"}}`},
		{"lst with padding", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"` + one + `="}}`},
		{"lst cut off", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"` + one[:8] + `"}}`},
		{"lst with more after it", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"` + base64.RawURLEncoding.EncodeToString(append(deflated([]byte{1}), 0)) + `"}}`},
		{"lst empty", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"` + packed(nil) + `"}}`},
		{"a member twice", plainHeader, `{` + good + `,"iat":1` + list},
		{"a decompression bomb", plainHeader, `{` + good + `,"status_list":{"bits":1,"lst":"` + bomb + `"}}`},
	} {
		wantRefused(t, row.name, rawJWT(row.header, row.payload))
	}
	wantRefused(t, "nothing", nil)
	wantRefused(t, "text", []byte("not found"))
	wantRefused(t, "a large one", []byte(strings.Repeat("a", tokenstatus.MaxSize+1)))
}

func TestParseRefusesCWT(t *testing.T) {
	type m = map[any]any
	encode := func(v any) []byte {
		data, err := cbor.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	header := func() m { return m{1: -7, 16: tokenstatus.TypeCWT} }
	claims := func() m {
		return m{2: "https://a.example/1", 6: 1795305600, 65533: m{"bits": 1, "lst": deflated([]byte{1})}}
	}
	token := func(header, unprotected, claims m) []byte {
		return encode(cbor.Tag{Number: 18, Content: []any{encode(header), unprotected, encode(claims), make([]byte, 64)}})
	}
	good := token(header(), m{4: []byte("k"), 99: "x"}, claims())
	if _, err := tokenstatus.Parse(good); err != nil {
		t.Fatalf("Parse of the good one = %v", err)
	}
	for name, change := range map[string]func(header, unprotected, claims m){
		"no type":              func(h, _, _ m) { delete(h, 16) },
		"type unprotected":     func(h, u, _ m) { delete(h, 16); u[16] = tokenstatus.TypeCWT },
		"another type":         func(h, _, _ m) { h[16] = "application/cwt" },
		"no algorithm":         func(h, _, _ m) { delete(h, 1) },
		"a MAC":                func(h, _, _ m) { h[1] = 5 },
		"crit":                 func(h, _, _ m) { h[2] = []int{99} },
		"crit unprotected":     func(_, u, _ m) { u[2] = []int{99} },
		"no sub":               func(_, _, c m) { delete(c, 2) },
		"no iat":               func(_, _, c m) { delete(c, 6) },
		"iat before 1970":      func(_, _, c m) { c[6] = -5 },
		"exp zero":             func(_, _, c m) { c[4] = 0 },
		"exp beyond 9999":      func(_, _, c m) { c[4] = uint64(1) << 60 },
		"ttl zero":             func(_, _, c m) { c[65534] = 0 },
		"no list":              func(_, _, c m) { delete(c, 65533) },
		"bits 3":               func(_, _, c m) { c[65533] = m{"bits": 3, "lst": deflated([]byte{1})} },
		"lst text":             func(_, _, c m) { c[65533] = m{"bits": 1, "lst": packed([]byte{1})} },
		"names in capitals":    func(_, _, c m) { c[65533] = m{"BITS": 1, "LST": deflated([]byte{1})} },
		"a decompression bomb": func(_, _, c m) { c[65533] = m{"bits": 1, "lst": deflated(make([]byte, tokenstatus.MaxDecompressed+1))} },
	} {
		h, u, c := header(), m{}, claims()
		change(h, u, c)
		wantRefused(t, name, token(h, u, c))
	}
	wantRefused(t, "CWT's own tag", append([]byte{0xD8, 0x3D}, good...))
	wantRefused(t, "no tag", good[1:])
	wantRefused(t, "a byte more", append(bytes.Clone(good), 0))
	wantRefused(t, "cut off", good[:len(good)-1])
}

func wantRefused(t *testing.T, name string, token []byte) {
	t.Helper()
	got, err := tokenstatus.Parse(token)
	if err == nil {
		t.Errorf("%s: Parse = %+v, want a refusal", name, got)
		return
	}
	if _, ok := trust.AsRefusal(err); !ok {
		t.Errorf("%s: Parse = %v, want a refusal", name, err)
	}
}

func FuzzParse(f *testing.F) {
	key := newKey(f)
	for _, write := range []func(tokenstatus.Signer) ([]byte, error){sample().JWT, sample().CWT} {
		token, err := write(tokenstatus.SM2Signer(key))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(token)
	}
	f.Add(rawJWT(plainHeader, `{"sub":"https://a.example/1","iat":1,"ttl":1e9,"status_list":{"bits":8,"lst":"eNpjYGAAAAADAAE"}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		token, err := tokenstatus.Parse(data)
		if err != nil {
			if _, ok := trust.AsRefusal(err); !ok {
				t.Fatalf("Parse = %v, want a refusal", err)
			}
			return
		}
		again, err := token.JWT(tokenstatus.SM2Signer(key))
		if err != nil {
			t.Fatalf("writing it again: %v", err)
		}
		if read, err := tokenstatus.Parse(again); err != nil || read.Address != token.Address || !read.SameStatuses(&token.List) {
			t.Fatalf("read again: %+v, %v", read, err)
		}
	})
}
