package release

import (
	"crypto/rand"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	digestOfABC = "66c7f0f462eeedd9d1f2d46bdc10e4e24167c4875cf2f7a2297da02b8f4ba8e0" // SM3("abc")
	twoFileSums = digestOfABC + " *a.deb\n" + digestOfABC + " *b.rpm\n"
)

// newSignedRelease returns a directory with a.deb, and the key that signed sums.
func newSignedRelease(t *testing.T, sums string) (fstest.MapFS, *sm2sig.PublicKey) {
	t.Helper()
	key, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	signature, err := key.Sign([]byte(sums))
	if err != nil {
		t.Fatal(err)
	}

	return fstest.MapFS{
		sumsFile:      {Data: []byte(sums)},
		signatureFile: {Data: signature},
		"a.deb":       {Data: []byte("abc")},
	}, key.Public()
}

// The release directory has the checksum file, its signature, and a.deb, which is one of the two
// listed files.
func TestEveryChangedByteIsRefused(t *testing.T) {
	dir, key := newSignedRelease(t, twoFileSums)
	if names, err := Verify(dir, key); !slices.Equal(names, []string{"a.deb"}) {
		t.Fatalf("Verify = %q, %v, want a.deb", names, err)
	}

	for name, file := range dir {
		for i := range file.Data {
			file.Data[i] ^= 1
			_, err := Verify(dir, key)
			if _, refused := trust.AsRefusal(err); !refused {
				t.Errorf("Verify with byte %d of %s changed = %v, want a refusal", i, name, err)
			}

			file.Data[i] ^= 1
		}
	}
}

// Each case signs a checksum file, puts it in a directory with a.deb, and then changes the
// directory. twoFileSums lists a.deb and b.rpm.
func TestVerifyRefusesBadReleases(t *testing.T) {
	foreign, _ := newSignedRelease(t, twoFileSums)
	for name, c := range map[string]struct {
		sums    string
		changes fstest.MapFS // a nil file is removed
		want    trust.RefusalCode
	}{
		"another key":   {sums: twoFileSums, changes: foreign, want: trust.BadSignature},
		"an added file": {sums: twoFileSums, changes: fstest.MapFS{"c.deb": {}}, want: trust.DigestMismatch},
		"a pipe": {
			sums:    twoFileSums,
			changes: fstest.MapFS{"b.rpm": {Mode: fs.ModeNamedPipe}},
			want:    trust.Malformed,
		},
		"no file":         {sums: twoFileSums, changes: fstest.MapFS{"a.deb": nil}, want: trust.Incomplete},
		"a repeated name": {sums: twoFileSums + twoFileSums, want: trust.Malformed},
		"a path":          {sums: digestOfABC + " *../a.deb\n", want: trust.Malformed},
		"too many lines":  {sums: strings.Repeat(twoFileSums, 1000), want: trust.TooLarge},
	} {
		dir, key := newSignedRelease(t, c.sums)
		maps.Copy(dir, c.changes)
		maps.DeleteFunc(dir, func(_ string, f *fstest.MapFile) bool { return f == nil })
		_, err := Verify(dir, key)
		if r, ok := trust.AsRefusal(err); !ok || r.Code != c.want {
			t.Errorf("Verify(%s) = %v, want %s", name, err, c.want)
		}
	}
}

func FuzzParseSums(f *testing.F) {
	f.Add(twoFileSums)
	f.Fuzz(func(t *testing.T, text string) {
		sums, _ := parseSums(text)
		for name, sum := range sums {
			if !fs.ValidPath(name) || !strings.Contains(text, sum+" *"+name+"\n") {
				t.Errorf("parseSums(%q) maps %q to %q", text, name, sum)
			}
		}
	})
}
