package dsse_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
)

const (
	exampleType = "application/vnd.hutong.example+json"
	sizeLimit   = 1 << 20
)

func TestPAE(t *testing.T) {
	for _, c := range []struct{ payloadType, payload, want string }{
		// the example of the DSSE specification
		{"http://example.com/HelloWorld", "hello world", "DSSEv1 29 http://example.com/HelloWorld 11 hello world"},
		{"", "", "DSSEv1 0  0 "},
		{"类型", "互通", "DSSEv1 6 类型 6 互通"},
		{"a", "1 b", "DSSEv1 1 a 3 1 b"},
		{"a 3 1", "b", "DSSEv1 5 a 3 1 1 b"},
	} {
		if got := string(dsse.PAE(c.payloadType, []byte(c.payload))); got != c.want {
			t.Errorf("PAE(%q, %q) = %q, want %q", c.payloadType, c.payload, got, c.want)
		}
	}
}

func TestEnvelopeRoundTrip(t *testing.T) {
	payload := []byte(`{"version":1}`)
	e := dsse.New(exampleType, payload)
	payload[2] = 'X' // the envelope has a copy
	for range 3 {
		mustSign(t, e, newKey(t))
	}

	data := mustMarshal(t, e)
	got, err := dsse.Parse(data, len(data))
	if err != nil {
		t.Fatal(err)
	}

	if !reflect.DeepEqual(got, e) || string(got.Payload) != `{"version":1}` {
		t.Errorf("Parse(Marshal) = %+v, want %+v", got, e)
	}

	if again := mustMarshal(t, got); !bytes.Equal(again, data) {
		t.Errorf("Marshal again = %s, want %s", again, data)
	}

	if want := sm3.Sum([]byte(`{"version":1}`)); got.Digest() != want {
		t.Errorf("Digest = %s, want %s, the SM3 of the payload", got.Digest(), want)
	}
}

func TestParseRefuses(t *testing.T) {
	const good = `{"payloadType":"t","payload":"e30=","signatures":[{"keyid":"k","sig":"AA=="}]}`
	if _, err := dsse.Parse([]byte(good), sizeLimit); err != nil {
		t.Fatalf("Parse(good) = %v", err)
	}

	replace := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	many := strings.Repeat(`{"keyid":"k","sig":"AA=="},`, dsse.MaxSignatures)
	for _, c := range []struct{ name, text, want string }{
		{"empty", ``, "no value"},
		{"too long", good + strings.Repeat(" ", sizeLimit), "must be at most 1048576"},
		{"no payloadType", replace(`"payloadType":"t",`, ``), "payloadType: missing"},
		{"empty payloadType", replace(`"t"`, `""`), "payloadType: size is 0 bytes"},
		{"long payloadType", replace(`"t"`, `"`+strings.Repeat("t", 256)+`"`), "payloadType: size is 256 bytes"},
		{"no payload", replace(`"payload":"e30=",`, ``), "payload: missing"},
		{"empty payload", replace(`e30=`, ``), "payload: must not be empty"},
		{"payload twice", replace(`"payload"`, `"payload":"e30=","payload"`), "duplicate"},
		{"payload as JSON", replace(`"e30="`, `{}`), "payload: got an object"},
		{"payload in base64 of URLs", replace(`e30=`, `_30=`), "payload: must be canonical"},
		{"payload without padding", replace(`e30=`, `e30`), "payload: must be canonical"},
		{"payload with unused bits", replace(`e30=`, `e31=`), "payload: must be canonical"},
		{"no signatures member", replace(`,"signatures":[{"keyid":"k","sig":"AA=="}]`, ``), "signatures: missing"},
		{"null signatures", replace(`[{"keyid":"k","sig":"AA=="}]`, `null`), "signatures: must not be null"},
		{"65 signatures", replace(`[`, `[`+many), "signatures: count is 65, must be at most 64"},
		{"no keyid", replace(`"keyid":"k",`, ``), "signatures[0].keyid: missing"},
		{"no sig", replace(`,"sig":"AA=="`, ``), "signatures[0].sig: missing"},
		{"unknown field", replace(`"sig"`, `"cert":"x","sig"`), "signatures[0].cert: unknown"},
		{"other letter case", replace(`"keyid"`, `"keyID"`), "signatures[0].keyID: unknown"},
		{"text after", good + good, "text after the end"},
	} {
		e, err := dsse.Parse([]byte(c.text), sizeLimit)
		if e != nil {
			t.Errorf("Parse(%s) = %v, want no envelope", c.name, e)
		}

		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Parse(%s) = %v, want an error with %q", c.name, err, c.want)
		}
	}

	if _, err := dsse.Parse([]byte(good), len(good)-1); err == nil {
		t.Error("Parse one byte above the limit = no error, want one")
	}
}

func TestMarshalRefuses(t *testing.T) {
	full := dsse.New("t", []byte("p"))
	full.Signatures = make([]dsse.Signature, dsse.MaxSignatures+1)
	for name, e := range map[string]*dsse.Envelope{
		"no type":       dsse.New("", []byte("p")),
		"no payload":    dsse.New("t", nil),
		"65 signatures": full,
	} {
		if data, err := e.Marshal(); err == nil {
			t.Errorf("Marshal(%s) = %s, want an error", name, data)
		}
	}

	data, err := dsse.New("t", []byte("p")).Marshal()
	if err != nil || !strings.Contains(string(data), `"signatures":[]`) {
		t.Errorf("Marshal(unsigned) = %s, %v, want an empty list of signatures", data, err)
	}
}

func TestSignReplacesEarlierSignaturesOfTheSameKey(t *testing.T) {
	a := newKey(t)
	b := newKey(t)
	e := dsse.New(exampleType, []byte("p"))
	mustSign(t, e, a)
	mustSign(t, e, b)
	first := e.Signatures[0]
	e.Signatures = append(e.Signatures, first) // as if somebody had added a copy
	mustSign(t, e, a)
	if len(e.Signatures) != 2 {
		t.Fatalf("len(Signatures) = %v, want 2", len(e.Signatures))
	}

	if e.Signatures[0].KeyID != b.Public().ID().String() {
		t.Fatalf("Signatures[0].KeyID = %v, want %v", e.Signatures[0].KeyID, b.Public().ID().String())
	}

	if e.Signatures[1].KeyID != a.Public().ID().String() {
		t.Fatalf("Signatures[1].KeyID = %v, want %v", e.Signatures[1].KeyID, a.Public().ID().String())
	}

	if bytes.Equal(e.Signatures[1].Sig, first.Sig) {
		t.Error("the earlier signature was kept")
	}
}

// An envelope with the maximum number of signatures can be signed only by replacing one of them.
func TestSignLeavesRoom(t *testing.T) {
	e := dsse.New(exampleType, []byte("p"))
	for i := range dsse.MaxSignatures {
		e.Signatures = append(e.Signatures, dsse.Signature{KeyID: fmt.Sprint(i), Sig: []byte{1}})
	}

	k := newKey(t)
	if err := e.Sign(k); err == nil || len(e.Signatures) != dsse.MaxSignatures {
		t.Errorf("Sign a full envelope: %v, %d signatures, want an error and %d",
			err, len(e.Signatures), dsse.MaxSignatures)
	}

	e.Signatures[3].KeyID = k.Public().ID().String()
	if err := e.Sign(k); err != nil || len(e.Signatures) != dsse.MaxSignatures {
		t.Errorf("Sign a full envelope that has this key: %v, %d signatures, want %d",
			err, len(e.Signatures), dsse.MaxSignatures)
	}

	if err := e.Sign(new(sm2sig.PrivateKey)); err == nil {
		t.Error("Sign with no key = no error, want one")
	}
}

func FuzzParse(f *testing.F) {
	k := newKey(f)
	e := dsse.New(exampleType, []byte(`{"version":1}`))
	f.Add(mustMarshal(f, e))
	mustSign(f, e, k)
	f.Add(mustMarshal(f, e))
	f.Add([]byte(`{"payloadType":"t","payload":"e31=","signatures":null}`))
	keys := []*sm2sig.PublicKey{k.Public()}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := dsse.Parse(data, sizeLimit)
		if err != nil {
			return
		}

		again, err := dsse.Parse(mustMarshal(t, got), 2*sizeLimit)
		if err != nil || !reflect.DeepEqual(again, got) {
			t.Errorf("Parse(Marshal) of %q = %+v, %v, want %+v", data, again, err, got)
		}

		if _, err := got.Verify(exampleType, keys, 1); err == nil && !bytes.Equal(got.Payload, e.Payload) {
			t.Errorf("Verify of %q passes for a payload that nobody signed", data)
		}
	})
}

func newKey(t testing.TB) *sm2sig.PrivateKey {
	t.Helper()
	k, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	return k
}

func mustSign(t testing.TB, e *dsse.Envelope, k *sm2sig.PrivateKey) {
	t.Helper()
	if err := e.Sign(k); err != nil {
		t.Fatal(err)
	}
}

func mustMarshal(t testing.TB, e *dsse.Envelope) []byte {
	t.Helper()
	data, err := e.Marshal()
	if err != nil {
		t.Fatal(err)
	}

	return data
}
