package photo

import (
	"testing"

	"rsc.io/qr"
)

func TestBytesAreKept(t *testing.T) {
	for _, want := range []string{"name:张伟", "name:\xd5\xc5\xce\xb0\xfe\x59"} {
		c, err := qr.Encode(want, qr.M)
		if err != nil {
			t.Fatal(err)
		}
		if got := decodeModules(c.Size, c.Black); got != want {
			t.Errorf("decodeModules = %+q, want %+q", got, want)
		}
	}
}
