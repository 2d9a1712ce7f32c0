package qrcode

import (
	"bytes"
	"compress/flate"
	"compress/zlib"
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// smallBombMiB is the inflated size of a bomb whose text still fits MaxTextSize.
const smallBombMiB = 5

// assertRejectedAt fails unless err is a refusal at the stage.
func assertRejectedAt(t *testing.T, what string, err error, want Stage) {
	t.Helper()
	if refusal, ok := errors.AsType[*Error](err); !ok {
		t.Errorf("%s = %v, want a refusal at %s", what, err, want)
	} else if refusal.Stage != want {
		t.Errorf("%s is rejected at %s (%s), want %s", what, refusal.Stage, refusal.Detail, want)
	}
}

// newZlibBomb returns a zlib stream that repeats 1 MiB of zeros. The parts can be concatenated
// because each is byte-aligned and refers only to zeros. The Adler-32 is never reached.
func newZlibBomb(t *testing.T, mebibytes int) []byte {
	t.Helper()
	var stream bytes.Buffer
	stream.Write([]byte{0x78, 0x9C})
	w, err := flate.NewWriter(&stream, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}

	zeros := make([]byte, 1<<20)
	part := func() []byte {
		from := stream.Len()
		w.Write(zeros)
		w.Flush()
		return stream.Bytes()[from:]
	}

	part()
	again := bytes.Clone(part())
	for range mebibytes - 2 {
		stream.Write(again)
	}

	w.Close()
	stream.Write([]byte{0, 0, 0, 1})
	return stream.Bytes()
}

// TestBombStaysSmall bypasses the text limit and inflates a 1 GiB bomb.
func TestBombStaysSmall(t *testing.T) {
	packed := newZlibBomb(t, 1024)
	if len(packed) < 1<<20 || len(packed) > 4<<20 {
		t.Fatalf("the bomb has %d bytes, want about 1 MiB", len(packed))
	}

	r := &inflater{compressed: packed}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := r.inflate()
	runtime.ReadMemStats(&after)
	assertRejectedAt(t, "inflating a bomb", err, StageSize)
	if got := after.TotalAlloc - before.TotalAlloc; got > 256<<10 {
		t.Errorf("inflating a bomb allocates %d bytes, want at most 256 KiB", got)
	}

	if got := cap(r.inflated); got > 4*MaxInflatedSize {
		t.Errorf("a bomb leaves a buffer of %d bytes, want at most %d", got, 4*MaxInflatedSize)
	}

	_, err = Decode("HT1:" + qrcodetest.Base45(packed))
	assertRejectedAt(t, "Decode(bomb as text)", err, StageSize)

	// The worst that fits the limit on the text.
	_, err = Decode("HT1:" + qrcodetest.Base45(newZlibBomb(t, smallBombMiB)))
	assertRejectedAt(t, "Decode(small bomb)", err, StageSize)
}

// The 5 MiB bomb that other tests use must fit the text limit, or Decode would never inflate it.
func TestBombFitsText(t *testing.T) {
	if text := "HT1:" + qrcodetest.Base45(newZlibBomb(t, smallBombMiB)); len(text) > MaxTextSize {
		t.Errorf("the small bomb has %d characters, above MaxTextSize: it tests nothing", len(text))
	}
}

// A text above MaxTextSize is rejected for its size. One just below it gets as far as
// decompression.
func TestTextLimit(t *testing.T) {
	_, err := Decode("HT1:" + strings.Repeat("A", 65<<10))
	assertRejectedAt(t, "Decode(65 KiB)", err, StageSize)
	_, err = Decode("HT1:" + strings.Repeat("0", MaxTextSize-len("HT1:")+1))
	assertRejectedAt(t, "Decode(MaxTextSize+1)", err, StageSize)
	_, err = Decode("HT1:" + strings.Repeat("0", MaxTextSize-len("HT1:")-1))
	assertRejectedAt(t, "Decode(MaxTextSize−1)", err, StageCompression)
}

func TestInflateLimit(t *testing.T) {
	for _, test := range []struct {
		size int
		ok   bool
	}{
		{0, true},
		{1, true},
		{MaxInflatedSize - 1, true},
		{MaxInflatedSize, true},
		{MaxInflatedSize + 1, false},
		{65535, false},
	} {
		data := bytes.Repeat([]byte{7}, test.size)
		packings := map[string][]byte{"stored": appendZlibStored(nil, data), "deflated": deflate(t, data)}
		for name, packed := range packings {
			got, err := (&inflater{compressed: packed}).inflate()
			if (err == nil) != test.ok || (test.ok && !bytes.Equal(got, data)) {
				t.Errorf("inflating %d bytes, %s = %d bytes, %v, want ok = %v", test.size, name, len(got), err, test.ok)
			}

			if !test.ok {
				assertRejectedAt(t, name, err, StageSize)
			}
		}
	}
}

func deflate(t testing.TB, data []byte) []byte {
	t.Helper()
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	w.Write(data)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	return packed.Bytes()
}

func TestInflateRejected(t *testing.T) {
	data := []byte(strings.Repeat("a credential, a credential, ", 20))
	stored := appendZlibStored(nil, data)
	small := deflate(t, data)
	withByte := func(packed []byte, at int, to byte) []byte {
		packed = bytes.Clone(packed)
		packed[at] = to
		return packed
	}

	for name, packed := range map[string][]byte{
		"nothing":                  nil,
		"not compressed":           data,
		"header only":              small[:2],
		"cut off":                  small[:len(small)-5],
		"no Adler-32":              small[:len(small)-4],
		"bad Adler-32":             withByte(small, len(small)-1, small[len(small)-1]^1),
		"byte after":               append(bytes.Clone(small), 0),
		"dictionary":               append([]byte{0x78, 0xBB, 0, 0, 0, 1}, small[2:]...),
		"stored, cut off":          stored[:len(stored)-1],
		"stored, byte after":       append(bytes.Clone(stored), 0),
		"stored, padding":          withByte(stored, 2, 0x09),
		"stored, LEN":              withByte(stored, 3, stored[3]^1),
		"stored, NLEN":             withByte(stored, 5, stored[5]^1),
		"stored, Adler-32":         withByte(stored, len(stored)-1, stored[len(stored)-1]^1),
		"stored, header":           withByte(stored, 1, 0x02),
		"stored, dictionary":       withByte(stored, 1, 0x20),
		"stored, other method":     append([]byte{0x79, 0x00 + 0x12}, stored[2:]...),
		"stored, not the last":     withByte(stored, 2, 0x00),
		"stored, empty, no length": {0x78, 0x01, 0x01, 0, 0, 0xFF, 0xFF},
	} {
		_, err := (&inflater{compressed: packed}).inflate()
		assertRejectedAt(t, "inflating: "+name, err, StageCompression)
	}
}

// An inflater remains usable after each kind of invalid stream.
func TestScratchReuse(t *testing.T) {
	data := []byte(strings.Repeat("a credential, a credential, ", 20))
	good := deflate(t, data)
	r := &inflater{}
	for i, packed := range [][]byte{
		nil, good[:1], good, good[:len(good)-3], good, {0x78, 0x9C, 0xFF}, good, appendZlibStored(nil, data),
	} {
		r.compressed = append(r.compressed[:0], packed...)
		got, err := r.inflate()
		wantOK := len(packed) == len(good) || len(packed) > len(data)
		if (err == nil) != wantOK || (wantOK && !bytes.Equal(got, data)) {
			t.Errorf("inflating stream %d = %d bytes, %v, want ok = %v", i, len(got), err, wantOK)
		}
	}
}
