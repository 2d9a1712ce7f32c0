package sm2sig

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

func TestDeriveKey(t *testing.T) {
	scalar := "00" + strings.Repeat("17", 31) // the leading zero must count
	got, err := fixedKey(t, scalar).DeriveKey("a")
	if want := sm3.HMAC(unhex(t, scalar), []byte("a")); err != nil || got != want {
		t.Errorf("DeriveKey(a) = %x, want %x", got, want)
	}
}
