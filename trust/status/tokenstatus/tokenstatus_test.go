package tokenstatus_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

const issued = trust.Time(1795305600)

func sample() *tokenstatus.List {
	l := &tokenstatus.List{
		Address: "https://status.example/lists/1", Issued: issued, Expires: issued + 86400, TTL: time.Hour,
		Bits: 2, Packed: make([]byte, 250),
	}
	l.Set(7, tokenstatus.Invalid)
	l.Set(999, tokenstatus.Suspended)
	return l
}

func newKey(t testing.TB) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// The JWT and the CWT of a list have the same content and valid signatures under both algorithms.
func TestBothForms(t *testing.T) {
	key := newKey(t)
	partner, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	want := sample()
	for _, signer := range []tokenstatus.Signer{tokenstatus.SM2Signer(key), tokenstatus.ES256Signer(partner, "12"), tokenstatus.ES256Signer(partner, "")} {
		for name, write := range map[string]func(tokenstatus.Signer) ([]byte, error){"JWT": want.JWT, "CWT": want.CWT} {
			token, err := write(signer)
			if err != nil {
				t.Fatalf("%s, %s: %v", name, signer.Algorithm, err)
			}
			got, err := tokenstatus.Parse(token)
			if err != nil {
				t.Fatalf("%s, %s: Parse = %v", name, signer.Algorithm, err)
			}
			if got.Address != want.Address || got.Issued != want.Issued || got.Expires != want.Expires || got.TTL != want.TTL || !got.SameStatuses(want) {
				t.Errorf("%s, %s: read %+v, want %+v", name, signer.Algorithm, got.List, *want)
			}
			if got.Algorithm != signer.Algorithm {
				t.Errorf("%s: algorithm %s, want %s", name, got.Algorithm, signer.Algorithm)
			}
			if signer.Algorithm == "SM2" && !key.Public().VerifyRaw(got.Message, got.Signature) {
				t.Errorf("%s: the signature does not verify over the message", name)
			}
		}
	}
}

func TestAt(t *testing.T) {
	for _, bits := range []int{1, 2, 4, 8} {
		l := &tokenstatus.List{Bits: bits, Packed: make([]byte, 8)}
		want := make([]tokenstatus.Status, l.Len())
		for i := range want {
			want[i] = tokenstatus.Status(i*37) & (1<<bits - 1)
			l.Set(i, 0xFF)
			l.Set(i, want[i])
		}
		for i := range want {
			if got, err := l.At(uint64(i)); err != nil || got != want[i] {
				t.Errorf("%d bits: At(%d) = %d, %v, want %d", bits, i, got, err, want[i])
			}
		}
		for _, past := range []uint64{uint64(l.Len()), 1 << 40, 1<<64 - 1} {
			if got, err := l.At(past); err == nil {
				t.Errorf("%d bits: At(%d) = %d, want a refusal: the list has %d entries", bits, past, got, l.Len())
			}
		}
	}
}

// TestExamplesOfTheDraft reads what the draft prints in sections 4.1, 4.2 and 5.2, and the first vector of appendix C.
func TestExamplesOfTheDraft(t *testing.T) {
	const big = "eNrt3AENwCAMAEGogklACtKQPg9LugC9k_ACvreiogEAAKkeCQAAAAAAAAAAAAAAAAAAAIBylgQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAXG9IAAAAAAAAAPwsJAAAAAAAAAAAAAAAvhsSAAAAAAAAAAAA7KpLAAAAAAAAAAAAAAAAAAAAAJsLCQAAAAAAAAAAADjelAAAAAAAAAAAKjDMAQAAAACAZC8L2AEb"
	ones := make([]tokenstatus.Status, 1<<20)
	for _, i := range []int{0, 1993, 25460, 159495, 495669, 554353, 645645, 723232, 854545, 934534, 1000345} {
		ones[i] = 1
	}
	for _, row := range []struct {
		bits string
		lst  string
		want []tokenstatus.Status
	}{
		{"1", "eNrbuRgAAhcBXQ", []tokenstatus.Status{1, 0, 0, 1, 1, 1, 0, 1, 1, 1, 0, 0, 0, 1, 0, 1}},
		{"2", "eNo76fITAAPfAgc", []tokenstatus.Status{1, 2, 0, 3, 0, 1, 0, 1, 1, 2, 3, 3}},
		{"1", big, ones},
	} {
		checkStatuses(t, rawJWT(plainHeader, `{"sub":"https://example.com/statuslists/1","iat":1686920170,"status_list":{"bits":`+row.bits+`,"lst":"`+row.lst+`"}}`), row.want)
	}
	cwt, err := hex.DecodeString("d2845820a2012610781a6170706c69636174696f6e2f7374617475736c6973742b637774a1044231325850a502782168747470733a2f2f6578616d706c652e636f6d2f" +
		"7374617475736c697374732f31061a648c5bea041a8898dfea19fffe19a8c019fffda2646269747301636c73744a78dadbb918000217015d584093fa4d01032b18c35e2fe1" +
		"101b77fd6cc9440022caa4694450c4e4e9feab4e99d1fa6d9772ce2bf3a12e0323ded7c982c5e101a5e67f0cbc1e2b6f57ce99c279")
	if err != nil {
		t.Fatal(err)
	}
	token := checkStatuses(t, cwt, []tokenstatus.Status{1, 0, 0, 1, 1, 1, 0, 1, 1, 1, 0, 0, 0, 1, 0, 1})
	if token.Issued != 1686920170 || token.Expires != 2291720170 || token.TTL != 43200*time.Second || token.Algorithm != "ES256" {
		t.Errorf("the CWT of section 5.2 reads as %+v", token)
	}
}

func checkStatuses(t *testing.T, text []byte, want []tokenstatus.Status) *tokenstatus.Token {
	t.Helper()
	token, err := tokenstatus.Parse(text)
	if err != nil {
		t.Fatalf("Parse = %v", err)
	}
	if token.Address != "https://example.com/statuslists/1" || token.Len() != len(want) {
		t.Fatalf("%d statuses of %s, want %d", token.Len(), token.Address, len(want))
	}
	for i, s := range want {
		if got, err := token.At(uint64(i)); err != nil || got != s {
			t.Fatalf("At(%d) = %d, %v, want %d", i, got, err, s)
		}
	}
	return token
}

// A list is stricter only if it invalidates a credential and makes none valid.
func TestStricter(t *testing.T) {
	list := func(packed ...byte) *tokenstatus.List { return &tokenstatus.List{Bits: 2, Packed: packed} }
	for _, row := range []struct {
		name     string
		one, two *tokenstatus.List
		want     bool
	}{
		{"the same", list(0b01), list(0b01), false},
		{"one more revoked", list(0b0101), list(0b0001), true},
		{"one revoked, another valid again", list(0b0100), list(0b0001), false},
		{"suspended where revoked", list(0b10), list(0b01), false},
		{"shorter", list(0b01), list(0b01, 0), false},
		{"longer, the rest valid", list(0b01, 0), list(0b01), false},
		{"longer, the rest revoked", list(0b01, 0x55), list(0b01), true},
		{"other bits", &tokenstatus.List{Bits: 4, Packed: []byte{0x11, 0x11}}, list(0b01), true},
	} {
		if got := row.one.Stricter(row.two); got != row.want {
			t.Errorf("%s: Stricter = %v, want %v", row.name, got, row.want)
		}
	}
}

const plainHeader = `{"alg":"ES256","typ":"statuslist+jwt"}`

func rawJWT(header, payload string) []byte {
	enc := base64.RawURLEncoding.EncodeToString
	return []byte(enc([]byte(header)) + "." + enc([]byte(payload)) + "." + enc(make([]byte, 64)))
}

func TestWritingRefuses(t *testing.T) {
	signer := tokenstatus.SM2Signer(newKey(t))
	for name, change := range map[string]func(*tokenstatus.List){
		"http":                func(l *tokenstatus.List) { l.Address = "http://status.example/1" },
		"a long address":      func(l *tokenstatus.List) { l.Address = "https://status.example/" + strings.Repeat("a", 512) },
		"no iat":              func(l *tokenstatus.List) { l.Issued = 0 },
		"exp before iat":      func(l *tokenstatus.List) { l.Expires = l.Issued },
		"half a second":       func(l *tokenstatus.List) { l.TTL = 1500 * time.Millisecond },
		"three bits":          func(l *tokenstatus.List) { l.Bits = 3 },
		"no statuses":         func(l *tokenstatus.List) { l.Packed = nil },
		"too many statuses":   func(l *tokenstatus.List) { l.Packed = make([]byte, tokenstatus.MaxDecompressed+1) },
		"a negative lifetime": func(l *tokenstatus.List) { l.TTL = -time.Second },
	} {
		l := sample()
		change(l)
		if _, err := l.JWT(signer); err == nil {
			t.Errorf("%s: JWT wrote it", name)
		}
		if _, err := l.CWT(signer); err == nil {
			t.Errorf("%s: CWT wrote it", name)
		}
	}
	if _, err := sample().CWT(tokenstatus.Signer{Algorithm: "HS256"}); err == nil {
		t.Error("CWT signed with HS256")
	}
}

// Changing any byte causes a refusal, a different message or a different signature.
func TestMutate(t *testing.T) {
	key := newKey(t)
	for name, write := range map[string]func(tokenstatus.Signer) ([]byte, error){"JWT": sample().JWT, "CWT": sample().CWT} {
		token, err := write(tokenstatus.SM2Signer(key))
		if err != nil {
			t.Fatal(err)
		}
		original, err := tokenstatus.Parse(token)
		if err != nil {
			t.Fatal(err)
		}
		for i := range token {
			changed := bytes.Clone(token)
			changed[i] ^= 1
			got, err := tokenstatus.Parse(changed)
			if err != nil {
				if _, ok := trust.AsRefusal(err); !ok {
					t.Errorf("%s, byte %d: Parse = %v, want a refusal", name, i, err)
				}
				continue
			}
			sealed := bytes.Equal(got.Message, original.Message) && bytes.Equal(got.Signature, original.Signature) // only the unsigned kid may change
			if sealed && (got.Address != original.Address || !got.SameStatuses(&original.List)) {
				t.Errorf("%s, byte %d: changed unnoticed", name, i)
			}
		}
	}
}
