// Package zstdframe compresses data for transit between provinces and to mirrors, as one Zstandard
// frame (RFC 8878).
//
// A frame may be hostile. Decompress therefore allocates its result once, within the caller's limit,
// and uses that result as the decoder's window. The package does not authenticate anything, and the
// same content has many valid frames, so a frame must never be signed or hashed.
//
// See "Compression" in docs/formats/federation.md.
package zstdframe

import (
	"bytes"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/trust"
)

const (
	// MinContentBytes is the size below which compression is not worth the encoder's setup. It keeps
	// that setup off the path of a single revocation.
	MinContentBytes = 4 << 10
	// encoderWindowBytes equals the window of list.Compress, because list.MaxCompressedBytes must also
	// bound a list in transit.
	encoderWindowBytes = 1 << 20
	// httpWindowBytes is the window that an HTTP sender may use for content of any size (RFC 9659).
	httpWindowBytes = 8 << 20
	// magic starts every frame.
	magic = "\x28\xb5\x2f\xfd"
)

// Compress returns a frame that declares the size of content, which must not be empty.
func Compress(content []byte) []byte {
	encoder, err := zstd.NewWriter(
		nil,
		zstd.WithEncoderConcurrency(1),
		zstd.WithSingleSegment(true), // a single segment always declares its size
		zstd.WithWindowSize(encoderWindowBytes),
		zstd.WithLowerEncoderMem(true),
	)
	if err != nil {
		panic(fmt.Sprintf("zstdframe: creating an encoder: %v", err)) // the options are constant
	}
	defer encoder.Close()

	return encoder.EncodeAll(content, nil)
}

// IsFrame reports whether data starts like a frame, which no CBOR array does.
func IsFrame(data []byte) bool { return bytes.HasPrefix(data, []byte(magic)) }

// DeclaredSize returns the size of the content according to the frame's header. Decompress never
// produces more. Refusals: TooLarge if the size exceeds maxBytes, Malformed if the header is invalid
// or has no size.
func DeclaredSize(frame []byte, maxBytes int) (int, error) {
	size, isDeclared, err := readHeader(frame, maxBytes)
	if err != nil {
		return 0, err
	}

	if !isDeclared {
		return 0, trust.Refuse(trust.Malformed, "the compressed data does not declare its decompressed size")
	}

	return size, nil
}

// Decompress returns the content of a frame. It allocates the declared size, or maxBytes if the frame
// declares none. Refusals: TooLarge if the header exceeds a limit, Malformed if the frame is invalid
// or its content does not fit that allocation.
func Decompress(frame []byte, maxBytes int) ([]byte, error) {
	size, _, err := readHeader(frame, maxBytes)
	if err != nil {
		return nil, err
	}

	decoder, err := zstd.NewReader(
		nil,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxMemory(maxWindowBytes(maxBytes)),
		zstd.WithDecodeAllCapLimit(true),
	)
	if err != nil {
		panic(fmt.Sprintf("zstdframe: creating a decoder: %v", err)) // the options are always in range
	}
	defer decoder.Close()

	content, err := decoder.DecodeAll(frame, make([]byte, 0, size))
	if err != nil {
		return nil, refuseMalformed(err)
	}

	return content, nil
}

// readHeader checks the limits on a frame's header. size is maxBytes unless isDeclared is true.
func readHeader(frame []byte, maxBytes int) (size int, isDeclared bool, err error) {
	var header zstd.Header
	if err := header.Decode(frame); err != nil {
		return 0, false, refuseMalformed(err)
	}

	if header.WindowSize > maxWindowBytes(maxBytes) {
		return 0, false, trust.Refuse(trust.TooLarge, "the compression window is %d bytes, must be at most %d",
			header.WindowSize, maxWindowBytes(maxBytes))
	}

	if !header.HasFCS {
		return maxBytes, false, nil
	}

	if header.FrameContentSize > uint64(maxBytes) {
		return 0, false, trust.Refuse(trust.TooLarge, "the decompressed data is %d bytes, must be at most %d",
			header.FrameContentSize, maxBytes)
	}

	return int(header.FrameContentSize), true, nil
}

// maxWindowBytes returns the largest window that a frame with at most maxBytes of content may declare.
func maxWindowBytes(maxBytes int) uint64 { return uint64(max(maxBytes, httpWindowBytes)) }

func refuseMalformed(err error) error {
	return trust.Refuse(trust.Malformed, "decompressing data: %.200s", err)
}
