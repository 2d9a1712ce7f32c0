package ofd_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// The digest depends on file contents, paths and order, but not on compression.
func TestDigest(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	files := ofdtest.Document().
		Sign(t, ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)}).
		WithFile("Doc_0/unreferenced.bin", []byte("x"))
	digestOf := func(file []byte) trust.Digest {
		t.Helper()
		c, err := ofd.Read(file, nil)
		if err != nil {
			t.Fatal(err)
		}

		return c.Digest
	}

	want := digestOf(files.Zip(t))
	if got := digestOf(zipUncompressed(files)); got != want {
		t.Errorf("the same files stored = %s, deflated %s", got, want)
	}

	moved := append(slices.Clone(files[1:]), files[0])
	for what, other := range map[string]ofdtest.Files{
		"a referenced file":   appendSpaceTo(pageName)(files),
		"an unreferenced one": appendSpaceTo("Doc_0/unreferenced.bin")(files),
		"the list":            appendSpaceTo("Doc_0/Signs/Signatures.xml")(files),
		"one more file":       files.WithFile("Doc_0/more.bin", nil),
		"another order":       moved,
	} {
		if digestOf(other.Zip(t)) == want {
			t.Errorf("%s changed, and the digest did not", what)
		}
	}
}

const pageName = "Doc_0/Pages/Page_0/Content.xml"
