package sm2sig

import (
	"slices"
	"testing"
)

func TestEncryptionOrders(t *testing.T) {
	key, _ := Generate(nil)
	other, _ := Generate(nil)
	old, err := key.Public().Encrypt([]byte("abc"), C1C2C3)
	if err != nil {
		t.Fatal(err)
	}
	for order, ciphertext := range map[Order][]byte{C1C2C3: old, C1C3C2: slices.Concat(old[:65], old[68:], old[65:68])} {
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
