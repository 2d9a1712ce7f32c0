package tlcpcert_test

import (
	"encoding/pem"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestParseRequest(t *testing.T) {
	sign := trusttest.NewKey()
	encrypt := trusttest.NewKey().Public()
	good := trusttest.Must(tlcpcert.MakeRequest("counter", sign, encrypt))
	r, err := tlcpcert.ParseRequest(good)
	if err != nil {
		t.Fatal(err)
	}

	if !r.SignKey.Equal(sign.Public()) {
		t.Fatalf("SignKey = %v, want %v", r.SignKey, sign.Public())
	}

	if !r.EncryptKey.Equal(encrypt) {
		t.Fatalf("EncryptKey = %v, want %v", r.EncryptKey, encrypt)
	}

	rekeyed := tlcpcert.Request{SignKey: r.SignKey, EncryptKey: trusttest.NewKey().Public()}
	if rekeyed.Digest() == r.Digest() {
		t.Error("Digest() does not cover the encryption key")
	}

	block, key := pem.Decode(good)
	request := pem.EncodeToMemory(block)
	block.Bytes[len(block.Bytes)-1] ^= 1
	for name, text := range map[string][]byte{
		"nothing":           nil,
		"no encryption key": request,
		"swapped blocks":    slices.Concat(key, request),
		"a third block":     slices.Concat(good, key),
		"a wrong signature": slices.Concat(pem.EncodeToMemory(block), key),
		"one key twice":     trusttest.Must(tlcpcert.MakeRequest("counter", sign, sign.Public())),
	} {
		if _, err := tlcpcert.ParseRequest(text); err == nil {
			t.Errorf("ParseRequest(%s) succeeds", name)
		}
	}
}

func FuzzParseRequest(f *testing.F) {
	block, key := pem.Decode(
		trusttest.Must(tlcpcert.MakeRequest("counter", trusttest.NewKey(), trusttest.NewKey().Public())),
	)
	f.Add(block.Bytes)
	f.Fuzz(func(t *testing.T, der []byte) {
		r, err := tlcpcert.ParseRequest(slices.Concat(
			pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: der}),
			key,
		))
		if err == nil && (r.SignKey == nil || r.SignKey.Equal(r.EncryptKey)) {
			t.Errorf("ParseRequest(%x) = %v, want two keys", der, r)
		}
	})
}
