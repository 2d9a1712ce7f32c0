package atrest

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const testPurpose = "p"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

func newKeys() *Keys { return must(NewKeys(must(sm2sig.Generate(rand.Reader)))) }

func randomBytes(n int) []byte { return must(io.ReadAll(io.LimitReader(rand.Reader, int64(n)))) }

func decryptAsStream(k *Keys, file []byte) ([]byte, error) {
	r, err := k.NewReader(bytes.NewReader(file), testPurpose)
	if err != nil {
		return nil, err
	}

	return io.ReadAll(r)
}

func assertDecryptFails(t *testing.T, what any, k *Keys, file []byte, want error) {
	t.Helper()
	_, streamErr := decryptAsStream(k, file)
	if _, err := k.Decrypt(file, testPurpose); !errors.Is(err, want) || !errors.Is(streamErr, want) {
		t.Fatalf("%v: Decrypt = %v, Read = %v, want %v", what, err, streamErr, want)
	}
}

func TestRoundTrip(t *testing.T) {
	k := newKeys()
	sizes := []int{
		maxFramePlaintext - 1,
		maxFramePlaintext,
		maxFramePlaintext + 1,
		16 * maxFramePlaintext,
		40*maxFramePlaintext + 7,
	}
	for n := range 300 {
		sizes = append(sizes, n)
	}

	for _, n := range sizes {
		plain := randomBytes(n)
		file := new(bytes.Buffer)
		w := k.NewWriter(file, testPurpose)
		for part := range slices.Chunk(plain, 9001) {
			must(w.Write(part))
		}

		must(0, w.Close())
		r := bytes.NewReader(file.Bytes())
		if !bytes.Equal(must(k.Decrypt(file.Bytes(), testPurpose)), plain) {
			t.Fatalf("Decrypt of %d bytes differs", n)
		}

		got := make([]byte, n/2)
		_, err := must(k.NewReaderAt(r, r.Size(), testPurpose)).ReadAt(got, int64(n/3))
		if !bytes.Equal(got, plain[n/3:][:n/2]) {
			t.Fatalf("ReadAt in %d bytes differs: %v", n, err)
		}

		stream := must(k.NewReader(r, testPurpose))
		if err := errors.Join(iotest.TestReader(stream, plain), VerifyChecksums(file)); err != nil {
			t.Fatalf("%d bytes: %.200v", n, err)
		}
	}
}

func TestTamperingIsDetected(t *testing.T) {
	k := newKeys()
	plain := randomBytes(2*maxFramePlaintext + 5)
	small := k.Encrypt(plain[:100], testPurpose)
	for i := range small {
		bad := bytes.Clone(small)
		bad[i] ^= 1
		assertDecryptFails(t, i, k, bad, ErrAltered)
		assertDecryptFails(t, i, k, small[:max(i, len(magic))], ErrAltered)
		if VerifyChecksums(bytes.NewReader(bad)) == nil {
			t.Fatalf("VerifyChecksums() accepts a change at byte %d", i)
		}

		if VerifyChecksums(bytes.NewReader(small[:i])) == nil {
			t.Fatalf("VerifyChecksums() accepts a file truncated at byte %d", i)
		}
	}

	file := k.Encrypt(plain, testPurpose)
	other := k.Encrypt(plain, testPurpose)
	const (
		frame1 = HeaderSize
		frame2 = HeaderSize + fullFrameSize
		frame3 = HeaderSize + 2*fullFrameSize
	)
	changed := bytes.Clone(file[frame1 : frame2-crcSize])
	changed[9] ^= 1

	// The forger has a different secret, but writes the header of the genuine key.
	forger := newKeys()
	forger.secrets[0].headerPrefix = k.secrets[0].headerPrefix
	for what, bad := range map[string][]byte{
		"changed with a new CRC": slices.Concat(file[:frame1], appendCRC(changed, 0), file[frame2:]),
		"reordered":              slices.Concat(file[:frame1], file[frame2:frame3], file[frame1:frame2], file[frame3:]),
		"frame removed":          slices.Concat(file[:frame1], file[frame2:]),
		"marker moved forward":   slices.Concat(file[:frame2], file[len(file)-markerSize:]),
		"spliced":                slices.Concat(file[:frame2], other[frame2:]),
		"extended":               slices.Concat(file, []byte{0}),
		"other purpose":          k.Encrypt(plain, "q"),
		"forged":                 forger.Encrypt(plain, testPurpose),
	} {
		assertDecryptFails(t, what, k, bad, ErrAltered)
	}

	assertDecryptFails(t, "plain", k, plain, ErrNotEncrypted)
}

// After a key rotation, old files stay readable and new files use the new key. Any other key gives
// ErrMissingKey.
func TestKeyRotation(t *testing.T) {
	old := must(sm2sig.Generate(rand.Reader))
	next := must(sm2sig.Generate(rand.Reader))
	file := must(NewKeys(old)).Encrypt([]byte("x"), testPurpose)
	both := must(NewKeys(next, old))
	must(both.Decrypt(file, testPurpose))
	must(must(NewKeys(next)).Decrypt(both.Encrypt(nil, testPurpose), testPurpose))
	assertDecryptFails(t, "other key", must(NewKeys(next)), file, ErrMissingKey)
	assertDecryptFails(t, "no key", nil, file, ErrMissingKey)
	wrong := newKeys()
	copy(wrong.secrets[0].headerPrefix, file[:checkValueOffset])
	assertDecryptFails(t, "a key server derives another secret", wrong, file, ErrMissingKey)
}

// The file was made from the format's page with OpenSSL, through Python's cryptography 48.
func TestKnownAnswer(t *testing.T) {
	file := must(hex.DecodeString("4855544f4e47534d3447434d000000010000000000000000104c7483013b8930" +
		"000102030405060708090a0b0c0d0e0f1011121314151617e64bd9d153b67b60f518a37c9efa4d7240039c52" +
		"0006a9e426d762e711270e8a10f5dc97cfd5e86ad1883d6a2a44a44c0000df2bd07a132712bef2274418975940e276777c8f"))
	k := &Keys{
		[]secret{{
			file[:saltOffset],
			[32]byte(must(hex.DecodeString("6d52ff06c7fd983916388a0c8a10d090b603e1b5b324325f1a0c25cd5e0d6bb1"))),
		}},
	}
	if got, err := k.Decrypt(file, testPurpose); string(got) != "hutong" {
		t.Errorf("Decrypt = %q, %v, want hutong", got, err)
	}
}

// A journal has "durable", a marker that commits it, and then " and torn". Changing a byte before
// the marker gives ErrAltered. Changing any later byte loses only the uncommitted text.
func TestJournalToleratesOnlyATornTail(t *testing.T) {
	k := newKeys()
	file := new(bytes.Buffer)
	w := k.NewWriter(file, testPurpose)
	must(io.WriteString(w, "durable"))
	must(0, w.WriteMarker())
	durable := file.Len() - markerSize
	must(io.WriteString(w, " and torn"))
	must(0, w.Flush())
	for i := range file.Len() {
		bad := bytes.Clone(file.Bytes())
		bad[i] ^= 1
		got, err := k.DecryptJournal(bad, testPurpose)
		if (i < durable && !errors.Is(err, ErrAltered)) || (i >= durable && string(got) != "durable") {
			t.Errorf("DecryptJournal(byte %d changed, %d durable) = %q, %v", i, durable, got, err)
		}
	}

	if got := must(k.DecryptJournal(file.Bytes(), testPurpose)); string(got) != "durable and torn" {
		t.Errorf("DecryptJournal = %q, want all", got)
	}
}

func FuzzRead(f *testing.F) {
	k := &Keys{[]secret{{headerPrefix: []byte(magic + "0123456789abcdef")}}}
	plain := []byte("the only content")
	f.Add(k.Encrypt(plain, testPurpose))
	f.Fuzz(func(t *testing.T, file []byte) {
		scanErr := VerifyChecksums(bytes.NewReader(file))
		streamed, streamErr := decryptAsStream(k, file)
		opened, err := k.Decrypt(file, testPurpose)
		if (err == nil) != (streamErr == nil) || (err == nil && (scanErr != nil || !bytes.Equal(opened, plain))) {
			t.Fatalf("Decrypt = %q, %v; Read = %v; VerifyChecksums = %v", opened, err, streamErr, scanErr)
		}

		got, _ := k.DecryptJournal(bytes.Clone(file), testPurpose)
		if !bytes.HasPrefix(plain, got) || !bytes.HasPrefix(plain, streamed) {
			t.Fatalf("released %q and %q, want prefixes of %q", got, streamed, plain)
		}
	})
}

func BenchmarkWrite(b *testing.B) {
	w := newKeys().NewWriter(io.Discard, testPurpose)
	plain := randomBytes(1 << 20)
	b.SetBytes(1 << 20)
	for b.Loop() {
		must(w.Write(plain))
	}
}
