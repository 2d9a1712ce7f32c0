package sm2sig

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

func TestDeriveKey(t *testing.T) {
	scalar := "00" + strings.Repeat("17", 31) // the leading zero must count
	got, err := newKeyFromScalar(t, scalar).DeriveKey("a")
	want := sm3.HMAC(unhex(t, scalar), []byte("a"))
	if err != nil {
		t.Fatal(err)
	}

	if got != want {
		t.Errorf("DeriveKey(a) = %x, want %x", got, want)
	}
}
