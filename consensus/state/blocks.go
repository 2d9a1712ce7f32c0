package state

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
)

// blockSize is large enough for about 14 anchors. Decompressing a block costs less than parsing one
// anchor.
const blockSize = 16 << 10

// compressedBlocks keeps the payload of a trust list in memory at less than half its size. Blocks
// are compressed separately, so that one anchor can be read without the others.
type compressedBlocks [][]byte

func newCompressedBlocks(payload []byte) io.ReaderAt {
	var blocks compressedBlocks
	buffer := make([]byte, s2.MaxEncodedLen(blockSize))
	for block := range slices.Chunk(payload, blockSize) {
		blocks = append(blocks, bytes.Clone(s2.EncodeSnappyBetter(buffer, block)))
	}

	return blocks
}

// ReadAt implements io.ReaderAt.
func (b compressedBlocks) ReadAt(p []byte, offset int64) (n int, err error) {
	var block []byte
	for n < len(p) {
		pos := offset + int64(n)
		if pos < 0 || pos/blockSize >= int64(len(b)) {
			return n, io.EOF
		}

		if block, err = s2.Decode(block, b[pos/blockSize]); err != nil {
			return n, fmt.Errorf("decompressing a block of a trust list: %w", err)
		}

		if pos%blockSize >= int64(len(block)) {
			return n, io.EOF
		}

		n += copy(p[n:], block[pos%blockSize:])
	}

	return n, nil
}
