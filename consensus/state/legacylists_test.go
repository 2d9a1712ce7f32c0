package state

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
)

// ReadAt on a payload that is compressed in blocks returns the original bytes, also across block
// boundaries, and io.EOF exactly when the read is short.
func TestLegacyBlocksReadLikeThePayload(t *testing.T) {
	for name, size := range map[string]int{
		"whole blocks":       2 * legacyBlockSize,
		"partial last block": 2*legacyBlockSize + 9,
	} {
		t.Run(name, func(t *testing.T) {
			payload := make([]byte, size)
			rand.Read(payload[:legacyBlockSize+5])
			blocks, _ := newLegacyBlocks(func() ([]byte, error) { return payload, nil })
			for _, from := range []int{0, legacyBlockSize - 1, legacyBlockSize, size - 1, size, size + 1} {
				for _, length := range []int{1, 2, legacyBlockSize, size} {
					got := make([]byte, length)
					want := payload[min(from, size):min(from+length, size)]
					n, err := blocks.ReadAt(got, int64(from))
					if !bytes.Equal(got[:n], want) || (err == io.EOF) != (n < length) {
						t.Errorf("ReadAt(%d bytes, %d) of %d = %d, %v, want %d bytes of the payload",
							length, from, size, n, err, len(want))
					}
				}
			}
		})
	}
}
