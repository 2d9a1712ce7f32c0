//go:build integration

package qrcode

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// TestHT1EveryBitCounts flips each bit of the COSE message, and each bit of the zlib stream around it.
func TestHT1EveryBitCounts(t *testing.T) {
	key := newKey(t)
	public := key.Public()
	text := mustEncode(t, licenceClaims(), key, bytes.Repeat([]byte{0x30}, 40))
	if !isValidCode(text, public) {
		t.Fatal("the unchanged code does not pass")
	}

	cose, err := qrcodetest.Unpack(text)
	if err != nil {
		t.Fatal(err)
	}

	packed, err := qrcodetest.FromBase45(text[4:])
	if err != nil {
		t.Fatal(err)
	}

	for name, layer := range map[string]struct {
		data []byte
		text func([]byte) string
	}{
		"COSE": {cose, func(b []byte) string { return qrcodetest.Pack(b) }},
		"COSE, not packed": {
			cose,
			func(b []byte) string { return "HT1:" + qrcodetest.Base45(appendZlibStored(nil, b)) },
		},
		"zlib": {packed, func(b []byte) string { return "HT1:" + qrcodetest.Base45(b) }},
	} {
		if !isValidCode(layer.text(layer.data), public) {
			t.Fatalf("%s: the unchanged code does not pass", name)
		}

		for bit := range 8 * len(layer.data) {
			layer.data[bit/8] ^= 1 << (bit % 8)
			if isValidCode(layer.text(layer.data), public) {
				t.Errorf("%s: the code passes with bit %d of byte %d flipped", name, bit%8, bit/8)
			}

			layer.data[bit/8] ^= 1 << (bit % 8)
		}
	}
}
