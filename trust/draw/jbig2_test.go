package draw

import (
	"encoding/hex"
	"testing"
)

// The test sequence of ITU-T T.88, H.2.
func TestArithmeticDecoder(t *testing.T) {
	coded, _ := hex.DecodeString("84c73bfce1a1430402200000410dbb86f4317fff88ff37471adb6adfffac")
	const want = "00020051000000c00352872aaaaaaaaa82c02000fcd79ef6bf7fed904f46a3bf"
	q := newMQDecoder(coded)
	got := make([]byte, 32)
	for i := range 8 * len(got) {
		got[i/8] = got[i/8]<<1 | byte(q.decodeBit(0))
	}

	if hex.EncodeToString(got) != want {
		t.Errorf("decoded %x, want %s", got, want)
	}
}
