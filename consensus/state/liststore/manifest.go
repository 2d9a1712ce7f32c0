package liststore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// A BlockDigest is the SHA-256 of a block before compression. It never leaves a cluster, and is not
// SM3 because every read of a block recomputes it.
type BlockDigest = [sha256.Size]byte

// A Manifest describes one stored trust list. It is encoded as a CBOR map.
type Manifest struct {
	Header          []byte     `cbor:"1,keyasint"` // the signatures; see list.FramesHeader
	CompressedBytes int        `cbor:"2,keyasint"` // the size of the list in the form of list.Compress
	Blocks          []BlockRef `cbor:"3,keyasint"` // in the order of the payload
}

// A BlockRef names a block of a list.
type BlockRef struct {
	_      struct{} `cbor:",toarray"`
	Digest BlockDigest
	End    int // the offset in the payload at which the block ends
}

// Validate returns an error unless m has blocks, and each of them has a possible size.
func (m *Manifest) Validate() error {
	if len(m.Blocks) == 0 {
		return errors.New("the manifest has no blocks")
	}

	for i, ref := range m.Blocks {
		if size := ref.End - m.startOf(i); size < 1 || size > maxBlockBytes {
			return fmt.Errorf("block %d has %d bytes, must have 1 to %d", i, size, maxBlockBytes)
		}
	}

	return nil
}

// startOf returns the offset in the payload at which block i starts.
func (m *Manifest) startOf(i int) int {
	if i == 0 {
		return 0
	}

	return m.Blocks[i-1].End
}

// A Loader reads the database, like store.Reader.
type Loader interface {
	Load(key []byte) ([]byte, error)
}

// Join returns the whole list in a form that list.Decompress reads. It fails if a block is missing,
// but does not decompress the blocks or check their digests.
func (m *Manifest) Join(db Loader, province trust.Province) ([]byte, error) {
	parts := [][]byte{m.Header}
	for i := range m.Blocks {
		frame, err := m.loadFrame(db, province, i)
		if err != nil {
			return nil, err
		}

		parts = append(parts, frame)
	}

	return slices.Concat(parts...), nil
}

// errBadBlock is returned when a block is missing or does not match its digest.
var errBadBlock = errors.New("a part of a trust list is missing or corrupt")

func (m *Manifest) loadFrame(db Loader, province trust.Province, i int) ([]byte, error) {
	frame, err := db.Load(store.ListBlockKey(province, m.Blocks[i].Digest))
	if err != nil {
		return nil, fmt.Errorf("reading a block of the trust lists of %s: %w", province, err)
	}

	if frame == nil {
		return nil, fmt.Errorf("%w: block %d of %s is not stored", errBadBlock, i, province)
	}

	return frame, nil
}
