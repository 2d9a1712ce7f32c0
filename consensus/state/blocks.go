package state

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
)

// blockSize holds about 14 anchors. Decompressing it costs less than parsing one.
const blockSize = 16 << 10

// blocks keep the payload of a trust list in memory at less than half its size, so that one anchor
// can be read without the others.
type blocks [][]byte

func newBlocks(payload []byte) io.ReaderAt {
	var all blocks
	buffer := make([]byte, s2.MaxEncodedLen(blockSize))
	for block := range slices.Chunk(payload, blockSize) {
		all = append(all, bytes.Clone(s2.EncodeSnappyBetter(buffer, block)))
	}

	return all
}

// ReadAt implements io.ReaderAt.
func (b blocks) ReadAt(p []byte, offset int64) (n int, err error) {
	var block []byte
	for n < len(p) {
		at := offset + int64(n)
		if at < 0 || at/blockSize >= int64(len(b)) {
			return n, io.EOF
		}

		if block, err = s2.Decode(block, b[at/blockSize]); err != nil {
			return n, fmt.Errorf("decompressing a block of a trust list: %w", err)
		}

		if at%blockSize >= int64(len(block)) {
			return n, io.EOF
		}

		n += copy(p[n:], block[at%blockSize:])
	}

	return n, nil
}
