package listpatch

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newAnchor returns an anchor whose certificate does not compress.
func newAnchor(n int) list.Anchor {
	certificate := make([]byte, 800)
	_, _ = rand.NewChaCha8(sm3.Sum(fmt.Append(nil, n))).Read(certificate)
	return trusttest.BareAnchor(fmt.Sprintf("a%05d", n), certificate)
}

func payloadOf(anchors []list.Anchor) []byte {
	return trusttest.Must(strictjson.Marshal(&list.List{Province: "310000", Anchors: anchors}))
}

func envelopeOf(payload []byte) *dsse.Envelope {
	signatures := []dsse.Signature{{KeyID: trust.KeyID{1}.String(), Sig: []byte{2}}}
	return &dsse.Envelope{PayloadType: list.PayloadType, Payload: payload, Signatures: signatures}
}

var testEncoder = trusttest.Must(zstd.NewWriter(nil, zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1)))

func compress(content []byte) []byte { return testEncoder.EncodeAll(content, nil) }

func encodePatch(p patch) []byte { return compress(trusttest.Must(encMode.Marshal(p))) }

func assertRoundTrip(t *testing.T, base, payload []byte) (patchBytes int) {
	t.Helper()
	want := envelopeOf(payload)
	raw := trusttest.Must(Make(base, want))
	got, err := Apply(base, raw, want.Digest())
	if err != nil {
		t.Fatalf("Apply(Make()): %v", err)
	}

	if !reflect.DeepEqual(got, want) {
		t.Fatal("Apply(Make()): the result differs from the original envelope")
	}

	return len(raw)
}

// A patch reproduces the new list, and its size depends on what has changed. Each anchor has 800
// bytes that do not compress.
func TestPatchSizeFollowsTheChange(t *testing.T) {
	var anchors []list.Anchor
	for i := range 300 {
		anchors = append(anchors, newAnchor(2*i))
	}

	allSuspended := slices.Clone(anchors)
	for i := range allSuspended {
		allSuspended[i].Status = list.Suspended
	}

	base := payloadOf(anchors)
	for name, test := range map[string]struct {
		base     []byte
		anchors  []list.Anchor
		maxBytes int
	}{
		"no change":               {base, anchors, 100},
		"an anchor at the start":  {payloadOf(anchors[1:]), anchors, 1500},
		"an anchor in the middle": {base, slices.Insert(slices.Clone(anchors), 150, newAnchor(299)), 1500},
		"an anchor at the end":    {base, append(slices.Clone(anchors), newAnchor(9999)), 1500},
		"every status changes":    {base, allSuspended, 10 * len(anchors)},
		"no base":                 {nil, anchors, 900 * len(anchors)},
	} {
		if got := assertRoundTrip(t, test.base, payloadOf(test.anchors)); got > test.maxBytes {
			t.Errorf("%s: the patch is %d bytes, want at most %d", name, got, test.maxBytes)
		}
	}
}

func TestMakeOmitsMalformedSignatures(t *testing.T) {
	want := envelopeOf([]byte("{}"))
	padded := envelopeOf(want.Payload)
	padded.Signatures = append(padded.Signatures,
		dsse.Signature{KeyID: "not a key id", Sig: []byte{1}},
		dsse.Signature{KeyID: trust.KeyID{3}.String(), Sig: make([]byte, maxSignatureBytes+1)})

	got, err := Apply(nil, trusttest.Must(Make(nil, padded)), want.Digest())
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Apply() = %+v, %v; want %+v", got, err, want)
	}
}

// A bad patch is refused without allocating memory for its result.
func TestApplyRefuses(t *testing.T) {
	base := bytes.Repeat([]byte("x"), 1<<20)
	wholeBase := piece{End: uint64(len(base))}
	valid := encodePatch(patch{Pieces: []piece{wholeBase}})
	withSignatures := func(s ...signature) []byte {
		return encodePatch(patch{Pieces: []piece{wholeBase}, Signatures: s})
	}
	patchWithCopies := func(n int) []byte { return encodePatch(patch{Pieces: slices.Repeat([]piece{wholeBase}, n)}) }
	withHeader := func(h zstd.Header) []byte {
		var validHeader zstd.Header
		blocks := trusttest.Must(validHeader.DecodeAndStrip(compress(make([]byte, 20<<20))))
		return append(trusttest.Must(h.AppendTo(nil)), blocks...)
	}

	if _, err := Apply(base, valid, sm3.Sum(base)); err != nil {
		t.Fatalf("Apply() of the valid patch = %v", err)
	}

	for name, test := range map[string]struct {
		base, patch []byte
		want        trust.RefusalCode
	}{
		"different base":       {bytes.ToUpper(base), valid, trust.DigestMismatch},
		"missing base":         {nil, valid, trust.Malformed},
		"wrong digest":         {base, patchWithCopies(10), trust.DigestMismatch},
		"expands beyond limit": {base, patchWithCopies(maxPayloadBytes/len(base) + 1), trust.TooLarge},
		"empty result":         {base, patchWithCopies(0), trust.TooLarge},
		"reversed range":       {base, encodePatch(patch{Pieces: []piece{{Start: 2, End: 1}}}), trust.Malformed},
		"range overflows":      {base, encodePatch(patch{Pieces: []piece{{End: 1<<64 - 1}}}), trust.Malformed},
		"too many pieces":      {base, encodePatch(patch{Pieces: make([]piece, maxPieces+1)}), trust.Malformed},
		"too many signatures":  {base, withSignatures(make([]signature, dsse.MaxSignatures+1)...), trust.TooLarge},
		"long signature":       {base, withSignatures(signature{Sig: make([]byte, 73)}), trust.TooLarge},
		"not zstd":             {base, []byte("{}"), trust.Malformed},
		"not CBOR":             {base, compress([]byte("{}")), trust.Malformed},
		"truncated":            {base, valid[:len(valid)-1], trust.Malformed},
		"second frame":         {base, slices.Concat(valid, compress(make([]byte, 20<<20))), trust.Malformed},
		"declares no size":     {base, withHeader(zstd.Header{WindowSize: 1 << 23}), trust.Malformed},
		"declares too little": {
			base,
			withHeader(zstd.Header{WindowSize: 1 << 23, HasFCS: true, FrameContentSize: 1000}),
			trust.Malformed,
		},
		"declares too much": {
			base,
			withHeader(zstd.Header{SingleSegment: true, HasFCS: true, FrameContentSize: list.MaxBytes + 1}),
			trust.TooLarge,
		},
	} {
		digest := sm3.Sum(base)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Apply(test.base, test.patch, digest)
		runtime.ReadMemStats(&after)
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != test.want {
			t.Errorf("%s: Apply() = %v, want %s", name, err, test.want)
		}

		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 4<<20 {
			t.Errorf("%s: Apply() allocated %d bytes, want at most 4 MiB", name, allocated)
		}
	}
}

func TestExampleInSpecification(t *testing.T) {
	page := strings.NewReplacer(" ", "", "\n", "").
		Replace(string(trusttest.Must(os.ReadFile("../../docs/formats/federation.md"))))
	example := "28b52ffd2033990100" + "828283000241588303044081825820" + "01" + strings.Repeat("00", 31) + "43aabbcc"
	if !strings.Contains(page, example) {
		t.Errorf("docs/formats/federation.md does not have the example %s", example)
	}

	want := envelopeOf([]byte("abXd"))
	want.Signatures[0].Sig = []byte{0xaa, 0xbb, 0xcc}
	got, err := Apply([]byte("abcd"), trusttest.Must(hex.DecodeString(example)), want.Digest())
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Apply() = %+v, %v; want %+v", got, err, want)
	}
}

// FuzzApply tries its input both as a frame and as the content of a frame, because a mutated frame
// rarely decompresses.
func FuzzApply(f *testing.F) {
	base := []byte("abcd")
	digest := sm3.Sum([]byte("abXd"))
	seed := patch{
		Pieces:     []piece{{End: 2, Text: []byte("X")}, {Start: 3, End: 4}},
		Signatures: []signature{{Sig: []byte{1}}},
	}
	f.Add(encodePatch(seed))
	f.Add(trusttest.Must(encMode.Marshal(seed)))
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, raw := range [][]byte{input, compress(input)} {
			envelope, err := Apply(base, raw, digest)
			if _, isRefusal := trust.AsRefusal(err); isRefusal {
				continue
			}

			if err != nil || string(envelope.Payload) != "abXd" {
				t.Fatalf("Apply(%x) = %+v, %v; want a refusal or the pinned payload", raw, envelope, err)
			}

			if _, err := envelope.Marshal(); err != nil {
				t.Fatalf("Apply(%x) returned an invalid envelope: %v", raw, err)
			}
		}
	})
}

func FuzzRoundTrip(f *testing.F) {
	f.Add(payloadOf([]list.Anchor{newAnchor(1), newAnchor(3)}), payloadOf([]list.Anchor{newAnchor(2), newAnchor(3)}))
	f.Add([]byte{}, []byte("{}"))
	f.Fuzz(func(t *testing.T, base, payload []byte) {
		if len(payload) > 0 {
			assertRoundTrip(t, base, payload)
		}
	})
}
