package list_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestCompressRoundTrip(t *testing.T) {
	doc := newRandomListWithSeed(t, 0).doc
	compressed := doc.Compressed()
	if len(compressed) > len(doc.Raw)/2 {
		t.Errorf("Compressed() has %d of %d bytes, want at most half", len(compressed), len(doc.Raw))
	}

	for name, data := range map[string][]byte{"compressed": compressed, "as transmitted": doc.Raw} {
		if raw, err := list.Expand(data); err != nil || !bytes.Equal(raw, doc.Raw) {
			t.Errorf("Expand(%s) = %d bytes, %v, want the envelope", name, len(raw), err)
		}

		again := must(list.ReadCompressed(data))
		if err := again.CheckSigned(newNationalEntry()); err != nil || again.Digest != doc.Digest {
			t.Errorf("ReadCompressed(%s) = %s, signed: %v, want %s", name, again.Digest, err, doc.Digest)
		}

		if size := list.SizeOf(data); size < len(doc.Raw) || size > len(doc.Raw)+16<<10 {
			t.Errorf("SizeOf(%s) = %d, want slightly more than %d", name, size, len(doc.Raw))
		}
	}

	if _, err := list.Read(compressed); refusalCode(err) != trust.Malformed {
		t.Errorf("Read(compressed) = %v, want %s: outside input is never compressed", err, trust.Malformed)
	}
}

// A payload beyond the window is not a single zstd segment, and Expand encodes it piece by piece.
func TestExpandLargePayload(t *testing.T) {
	for _, size := range []int{1, 255, 1 << 20, 1<<20 + 1, 3<<20 + 2} {
		payload := bytes.Repeat([]byte("anchors"), size/7+1)[:size]
		envelope := &dsse.Envelope{PayloadType: list.PayloadType, Payload: payload}
		compressed := list.Compress(envelope)
		want := must(envelope.Marshal())
		if got, err := list.Expand(compressed); err != nil || !bytes.Equal(got, want) {
			t.Errorf("Expand(%d bytes) = %d bytes, %v, want %d bytes", size, len(got), err, len(want))
		}

		if got := list.SizeOf(compressed); got < len(want) || got > len(want)+16<<10 {
			t.Errorf("SizeOf(%d bytes) = %d, want slightly more than %d", size, got, len(want))
		}

		if _, err := list.Expand(compressed[:len(compressed)-1]); err == nil {
			t.Errorf("Expand(%d bytes, truncated) succeeded", size)
		}
	}
}

// A relay must not be able to inflate a list beyond what a cluster can store.
func TestCompressDropsOversizedSignatures(t *testing.T) {
	doc := signWithQuorum(t, newFirstList())
	envelope := must(list.ParseEnvelope(doc.Raw))
	envelope.Signatures = append(envelope.Signatures, dsse.Signature{KeyID: strings.Repeat("x", 1<<10)})
	if got := list.Compress(envelope); !bytes.Equal(got, doc.Compressed()) {
		t.Errorf("Compress() = %d bytes, want the %d bytes without that signature", len(got), len(doc.Compressed()))
	}
}

func TestDecompressRejects(t *testing.T) {
	compressed := signWithQuorum(t, newFirstList()).Compressed()
	half := list.Compress(&dsse.Envelope{Payload: make([]byte, list.MaxBytes/4*3/2+1)})
	for name, data := range map[string][]byte{
		"truncated":          compressed[:len(compressed)-1],
		"only its beginning": compressed[:4],
		"a wrong checksum":   append(slices.Clone(compressed[:len(compressed)-1]), compressed[len(compressed)-1]+1),
		"no payload":         list.Compress(new(dsse.Envelope)),
		"too large in total": slices.Concat(half, half[1:]),
		"too many signatures": list.Compress(
			&dsse.Envelope{Payload: []byte("x"), Signatures: make([]dsse.Signature, 65)},
		),
	} {
		if _, err := list.Decompress(data); refusalCode(err) != trust.Malformed {
			t.Errorf("Decompress(%s) = %v, want %s", name, err, trust.Malformed)
		}
	}
}

func FuzzDecompress(f *testing.F) {
	f.Add(signWithQuorum(f, newFirstList()).Compressed())
	f.Fuzz(func(t *testing.T, data []byte) {
		list.SizeOf(data)
		envelope, err := list.Decompress(data)
		if err != nil {
			return
		}

		again, err := list.Decompress(list.Compress(envelope))
		if err != nil {
			t.Fatalf("Decompress(Compress(e)) = %v, want nil", err)
		}

		if !bytes.Equal(again.Payload, envelope.Payload) {
			t.Error("Decompress(Compress(e)) has a different payload")
		}
	})
}

// The signatures are checked again when the national list changes the keys or the threshold. By
// default the entry requires both key 0 and key 1.
func TestSignatureCheckDependsOnTheEntry(t *testing.T) {
	doc := signWithKeys(t, newFirstList(), 0)
	oneSigner := newNationalEntry()
	oneSigner.ListThreshold = 1
	higherThreshold := newNationalEntry()
	droppedKey := newNationalEntry()
	droppedKey.ListThreshold = 1
	droppedKey.ListKeys = droppedKey.ListKeys[1:]
	if err := doc.CheckSigned(oneSigner); err != nil {
		t.Fatal(err)
	}

	for _, err := range []error{doc.CheckSigned(higherThreshold), doc.CheckSigned(droppedKey)} {
		if refusalCode(err) != trust.ThresholdMissed {
			t.Errorf("CheckSigned(a changed entry) = %v, want %s", err, trust.ThresholdMissed)
		}
	}
}
