package charset_test

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// allGB18030Codes returns the codes of two and four bytes that GB 18030 maps to Unicode.
func allGB18030Codes() (all [][]byte) {
	for lead := byte(0x81); lead <= 0xfe; lead++ {
		for trail := byte(0x40); trail <= 0xfe; trail++ {
			if trail != 0x7f {
				all = append(all, []byte{lead, trail})
			}
		}
	}

	for n := range 189000 + 1<<20 {
		if n < 39420 || n >= 189000 {
			all = append(all, []byte{
				byte(0x81 + n/12600),
				byte('0' + n/1260%10),
				byte(0x81 + n/10%126),
				byte('0' + n%10),
			})
		}
	}

	return all
}

func TestEachCharacterHasOneCode(t *testing.T) {
	text, ok := charset.GB18030.Decode(bytes.Join(allGB18030Codes(), nil))
	seen := make([]bool, 0x110000)
	n := 0
	for _, r := range text {
		if seen[r] || r < 0x80 {
			t.Fatalf("%U has two codes", r)
		}

		seen[r] = true
		n++
	}

	if want := 0x110000 - 0x800 - 0x80; !ok || n != want { // without surrogates and ASCII
		t.Errorf("decoded %d characters, %v, want %d", n, ok, want)
	}
}
