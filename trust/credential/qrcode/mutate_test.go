package qrcode

import (
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// isValidCode reports whether a code is read and its signature verifies.
func isValidCode(text string, key *sm2sig.PublicKey) bool {
	c, err := Decode(text)
	return err == nil && key.VerifyRaw(c.Message, c.Signature)
}

// TestHT1EveryCharacterCounts tries every substitution and deletion of one character.
func TestHT1EveryCharacterCounts(t *testing.T) {
	key := newKey(t)
	public := key.Public()
	text := mustEncode(t, presentationClaims(), key)
	for i := range text {
		if isValidCode(text[:i]+text[i+1:], public) {
			t.Errorf("the code passes without character %d", i)
		}

		for _, c := range []byte(base45Alphabet) {
			if c != text[i] && isValidCode(text[:i]+string(c)+text[i+1:], public) {
				t.Errorf("the code passes with %q for character %d", c, i)
			}
		}
	}

	for _, c := range []byte(base45Alphabet) {
		if isValidCode(text+string(c), public) {
			t.Errorf("the code passes with %q after it", c)
		}
	}
}

// A code's signature verifies only with HT1's media type as the external_aad, so it cannot pass for
// the signature of a status batch.
func TestHT1OtherContextFails(t *testing.T) {
	key := newKey(t)
	c, err := Decode(mustEncode(t, licenceClaims(), key))
	if err != nil {
		t.Fatal(err)
	}

	claims := licenceClaims()
	payload, err := deterministicCBOR.Marshal(claims.payload())
	if err != nil {
		t.Fatal(err)
	}

	for aad, want := range map[string]bool{
		MediaTypeHT1: true,
		"":           false,
		"application/vnd.hutong.status-batch+cbor": false,
	} {
		message, _, _ := appendSigStructure(nil, protectedHeaderOf(t, key), aad, payload)
		if got := key.Public().VerifyRaw(message, c.Signature); got != want {
			t.Errorf("the signature verifies under external_aad %q = %v, want %v", aad, got, want)
		}
	}
}

func protectedHeaderOf(t *testing.T, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	protected, err := encodeProtectedHeader(key, nil)
	if err != nil {
		t.Fatal(err)
	}

	return protected
}

func TestDecodeRejectsBadPrefixes(t *testing.T) {
	good := mustEncode(t, presentationClaims(), newKey(t))
	body := good[len("HT1:"):]
	for _, test := range []struct {
		text string
		want Stage
	}{
		{"", StagePayload},
		{"HT1", StagePayload},
		{"HT1;" + body, StagePayload},
		{body, StagePayload},
		{"https://example.org/", StagePayload},
		{" " + good, StagePayload},
		{"渝A1:", StagePayload},
		{"HT2:" + body, StagePrefix},
		{"HT0:" + body, StagePrefix},
		{"ht1:" + body, StagePrefix},
		{"Ht1:" + body, StagePrefix},
		{"HT3:" + body, StagePrefix},
		{"HT1:", StageCompression},
		{"HT1:" + body + "\n\n\n", StageBase45},
	} {
		_, err := Decode(test.text)
		assertRejectedAt(t, "Decode("+test.text[:min(len(test.text), 20)]+")", err, test.want)
	}
}
