package sm4

import (
	"bytes"
	"encoding/hex"
	"testing"
)

func unhex(s string) []byte {
	b, _ := hex.DecodeString(s)
	return b
}

// The vector is from RFC 8998, appendix A.1.
func TestKnownAnswer(t *testing.T) {
	c := New([KeySize]byte(unhex("0123456789ABCDEFFEDCBA9876543210")))
	context := unhex("FEEDFACEDEADBEEFFEEDFACEDEADBEEFABADDAD2")
	encrypted := unhex("00001234567800000000ABCD" +
		"17F399F08C67D5EE19D0DC9969C4BB7D5FD46FD3756489069157B282BB200735D82710CA5C22F0CCFA7CBF93D496AC15A56834CBCF98C397B4024A2691233B8D" +
		"83DE3541E4C2B58177E065A9BF7B62EC")
	var want []byte
	for _, b := range unhex("AABBCCDDEEFFEEAA") {
		want = append(want, bytes.Repeat([]byte{b}, 8)...)
	}

	for _, s := range [][]byte{encrypted, c.Encrypt(want, context)} {
		if got, err := c.Decrypt(s, context); !bytes.Equal(got, want) {
			t.Errorf("Decrypt = %x, %v, want %x", got, err, want)
		}

		if _, err := c.Decrypt(s, nil); err == nil {
			t.Error("Decrypt accepts another context")
		}
	}

	if _, err := c.Decrypt(encrypted[:5], context); err == nil {
		t.Error("Decrypt accepts 5 bytes")
	}

	if bytes.Equal(c.Encrypt(want, nil), c.Encrypt(want, nil)) {
		t.Error("Encrypt repeats a nonce")
	}
}
