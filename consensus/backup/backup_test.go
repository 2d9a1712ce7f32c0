//go:build integration

package backup

import (
	"bytes"
	"io"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

func FuzzReadLabel(f *testing.F) {
	label, err := Label{Province: consensustest.LocalProvince, Node: "n1", Index: 7}.encode()
	if err != nil {
		f.Fatal(err)
	}

	f.Add(label)
	f.Add([]byte(backupMagic))
	f.Fuzz(func(t *testing.T, file []byte) {
		l, err := ReadLabel(bytes.NewReader(file))
		if err != nil {
			return
		}

		encoded, err := l.encode()
		if err != nil {
			t.Fatalf("encode() of what was read = %v, want no error", err)
		}

		if decoded, err := ReadLabel(io.MultiReader(bytes.NewReader(encoded))); err != nil || decoded != l {
			t.Errorf("ReadLabel(what was read and written) = %+v, %v; want %+v", decoded, err, l)
		}
	})
}
