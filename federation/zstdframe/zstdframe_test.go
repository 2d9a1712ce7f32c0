package zstdframe

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const limit = 1 << 20

// frameOfZeros returns a frame with the given header and blockCount blocks of 128 KiB, which take four
// bytes each.
func frameOfZeros(header zstd.Header, blockCount int) []byte {
	const block, lastBlock = "\x02\x00\x10\x00", "\x03\x00\x10\x00"
	frame := trusttest.Must(header.AppendTo(nil))
	return slices.Concat(frame, bytes.Repeat([]byte(block), blockCount-1), []byte(lastBlock))
}

func declaring(size uint64) zstd.Header {
	return zstd.Header{SingleSegment: true, HasFCS: true, FrameContentSize: size}
}

func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}

func TestRoundTrip(t *testing.T) {
	for _, size := range []int{1, 255, 256, MinContentBytes, 3 * encoderWindowBytes, httpWindowBytes + 1} {
		content := bytes.Repeat([]byte("leaf"), size)[:size]
		frame := Compress(content)
		if !IsFrame(frame) || IsFrame(content) {
			t.Errorf("%d bytes: IsFrame() = %v for the frame and %v for its content, want true and false",
				size, IsFrame(frame), IsFrame(content))
		}

		if got, err := DeclaredSize(frame, size); got != size || err != nil {
			t.Errorf("DeclaredSize() = %d, %v, want %d", got, err, size)
		}

		if got, err := Decompress(frame, size); !bytes.Equal(got, content) || err != nil {
			t.Errorf("Decompress() = %d bytes, %v, want the same %d bytes", len(got), err, size)
		}
	}
}

// Decompress allocates what the header declares, or the limit if it declares nothing, and never a window.
func TestLimits(t *testing.T) {
	const accepted, decoderBytes = trust.RefusalCode(""), 256 << 10
	full := frameOfZeros(declaring(limit), 8)
	for name, test := range map[string]struct {
		frame                  []byte
		wantSizeCode, wantCode trust.RefusalCode
		wantAllocated          uint64
	}{
		"at the limit":        {full, accepted, accepted, limit},
		"below the limit":     {frameOfZeros(declaring(128<<10), 1), accepted, accepted, 128 << 10},
		"one byte too many":   {Compress(make([]byte, limit+1)), trust.TooLarge, trust.TooLarge, 0},
		"declares 2^63 bytes": {frameOfZeros(declaring(1<<63), 8), trust.TooLarge, trust.TooLarge, 0},
		"declares too little": {frameOfZeros(declaring(128<<10), 8000), accepted, trust.Malformed, 128 << 10},
		"declares too much":   {frameOfZeros(declaring(limit), 7), accepted, trust.Malformed, limit},
		"second frame":        {slices.Concat(full, full), accepted, trust.Malformed, limit},
		"truncated":           {full[:len(full)-1], accepted, trust.Malformed, limit},
		"not zstd":            {[]byte("some text"), trust.Malformed, trust.Malformed, 0},
		"empty":               {nil, trust.Malformed, trust.Malformed, 0},
		"streamed by a proxy": {frameOfZeros(zstd.Header{WindowSize: 8 << 20}, 8), trust.Malformed, accepted, limit},
		"streamed gigabyte": {
			frameOfZeros(zstd.Header{WindowSize: 8 << 20}, 8000), trust.Malformed, trust.Malformed, limit,
		},
		"large window": {
			frameOfZeros(zstd.Header{WindowSize: 16 << 20, HasFCS: true, FrameContentSize: limit}, 8),
			trust.TooLarge, trust.TooLarge, 0,
		},
		"large window in a second frame": {
			slices.Concat(
				frameOfZeros(zstd.Header{WindowSize: 1 << 20}, 1),
				frameOfZeros(zstd.Header{WindowSize: 256 << 20}, 1),
			),
			trust.Malformed, trust.Malformed, limit,
		},
	} {
		if _, err := DeclaredSize(test.frame, limit); refusalCode(err) != test.wantSizeCode {
			t.Errorf("%s: DeclaredSize() = %v, want %q", name, err, test.wantSizeCode)
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Decompress(test.frame, limit)
		runtime.ReadMemStats(&after)
		if refusalCode(err) != test.wantCode {
			t.Errorf("%s: Decompress() = %v, want %q", name, err, test.wantCode)
		}

		if got, want := after.TotalAlloc-before.TotalAlloc, test.wantAllocated+decoderBytes; got > want {
			t.Errorf("%s: Decompress() allocated %d bytes, want at most %d", name, got, want)
		}
	}
}

func FuzzDecompress(f *testing.F) {
	f.Add(Compress(bytes.Repeat([]byte("leaf"), 100)))
	f.Add(frameOfZeros(zstd.Header{WindowSize: 1 << 20}, 2))
	f.Fuzz(func(t *testing.T, frame []byte) {
		maxBytes, err := DeclaredSize(frame, limit)
		if err != nil {
			maxBytes = limit
		}

		content, err := Decompress(frame, limit)
		if len(content) > maxBytes || (err != nil && refusalCode(err) == "") {
			t.Errorf("Decompress(%x) = %d bytes, %v, want at most %d or a refusal", frame, len(content), err, maxBytes)
		}
	})
}
