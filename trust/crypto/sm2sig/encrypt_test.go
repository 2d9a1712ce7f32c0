package sm2sig

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/emmansun/gmsm/sm2"
)

// Decrypt accepts both orders of an SM2 ciphertext's parts: the point C1 (65 bytes), the encrypted
// text C2 (here 3 bytes) and the digest C3. It rejects a different key and any change.
func TestEncryptionOrders(t *testing.T) {
	key, _ := Generate(nil)
	other, _ := Generate(nil)
	old, err := key.Public().Encrypt([]byte("abc"), C1C2C3)
	if err != nil {
		t.Fatal(err)
	}

	for order, ciphertext := range map[CiphertextOrder][]byte{
		C1C2C3: old,
		C1C3C2: slices.Concat(old[:65], old[68:], old[65:68]),
	} {
		if got, err := key.Decrypt(ciphertext, order); string(got) != "abc" {
			t.Errorf("Decrypt in order %d = %q, %v, want abc", order, got, err)
		}

		if _, err := other.Decrypt(ciphertext, order); err == nil {
			t.Error("another key decrypts")
		}

		for i := range ciphertext {
			altered := slices.Clone(ciphertext)
			altered[i] ^= 1
			for _, bad := range [][]byte{altered, ciphertext[:i]} {
				if _, err := key.Decrypt(bad, order); err == nil {
					t.Errorf("Decrypt accepts a ciphertext that is altered or cut at byte %d", i)
				}
			}
		}
	}
}

// The ciphertext is from "openssl pkeyutl -encrypt" of OpenSSL 3.0, without its ASN.1 framing.
func TestDecryptOpenSSL(t *testing.T) {
	scalar, _ := hex.DecodeString("b653a4d1bd381fa5cd14e25096f56f6383d3d995c0f72c05d5cf9f3d41f2de59")
	ciphertext, _ := hex.DecodeString("047ab016f9e495c5f451817fefc41821ce954fc5c656ba44cc1fa24b4abee84727" +
		"84da906e0e67857c1fd1309ddc4737311b7c69b74bb1ce937f7852780c677adb" +
		"5ac72476ee1e5d030eef3a73e1feb391eb697ee2dde1e0f4d8f5fcf722ecb02c5948e605457a25deb96760c4781533db")
	raw, _ := sm2.NewPrivateKey(scalar)
	key, _ := newPrivateKey(raw)
	if got, err := key.Decrypt(ciphertext, C1C3C2); string(got) != "sixteen byte key" {
		t.Errorf("Decrypt = %q, %v, want sixteen byte key", got, err)
	}
}
