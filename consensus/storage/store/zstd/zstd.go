// Package zstd stands in for github.com/DataDog/zstd, through a replace directive in go.work. Pebble
// uses that C library when cgo is available, and it takes longer to compile than this whole
// project. This package implements the few functions that Pebble calls with
// github.com/klauspost/compress, which Pebble itself uses without cgo.
package zstd

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// CompressBound returns the maximum compressed length of size bytes.
func CompressBound(size int) int { return size + size>>7 + 128 }

// A Ctx compresses and decompresses. It is not safe for concurrent use.
type Ctx interface {
	CompressLevel(dst, src []byte, level int) ([]byte, error)
	DecompressInto(dst, src []byte) (int, error)
}

// NewCtx returns a Ctx.
func NewCtx() Ctx { return new(codec) }

type codec struct {
	encoder      *zstd.Encoder
	encoderLevel int
	decoder      *zstd.Decoder
}

// CompressLevel compresses src into dst, or into new memory if dst is too short. level is that of
// the C library.
func (c *codec) CompressLevel(dst, src []byte, level int) (_ []byte, err error) {
	if c.encoder == nil || c.encoderLevel != level {
		c.encoder, err = zstd.NewWriter(
			nil,
			zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(level)),
			zstd.WithEncoderConcurrency(1),
		)
		if err != nil {
			return nil, err
		}

		c.encoderLevel = level
	}

	return c.encoder.EncodeAll(src, dst[:0]), nil
}

// DecompressInto decompresses src into dst. It fails if dst is too short.
func (c *codec) DecompressInto(dst, src []byte) (_ int, err error) {
	if c.decoder == nil {
		if c.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)); err != nil {
			return 0, err
		}
	}

	out, err := c.decoder.DecodeAll(src, dst[:0:len(dst)])
	if err != nil {
		return len(out), err
	}

	if len(out) > len(dst) {
		return len(out), fmt.Errorf("decompressed size is %d bytes, must be at most %d", len(out), len(dst))
	}

	return len(out), nil
}
