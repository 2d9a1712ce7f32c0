package liststore

import (
	"crypto/sha256"
	"fmt"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Sizes of a block before compression. Larger blocks compress better, but a verdict on an anchor
// that is not cached must decompress a whole block.
const (
	minBlockBytes = 8 << 10 // except for the last block of a list
	maxBlockBytes = 64 << 10

	// boundaryOdds is the average number of anchors from minBlockBytes to the end of a block.
	boundaryOdds = 4
)

// A Block is a compressed part of a list's payload.
type Block struct {
	_      struct{} `cbor:",toarray"`
	Digest BlockDigest
	Frame  []byte // one zstd frame (RFC 8878)
}

// A Split is a trust list that has been cut into blocks.
type Split struct {
	Manifest *Manifest

	payload []byte
}

// NewSplit cuts a list into blocks. anchors are the ascending spans of the anchors' JSON in the
// payload, and compressedBytes is the size of the list in the form of list.Compress.
func NewSplit(envelope *dsse.Envelope, anchors []strictjson.Span, compressedBytes int) *Split {
	payload := envelope.Payload
	manifest := &Manifest{Header: list.FramesHeader(envelope), CompressedBytes: compressedBytes}
	start := 0
	for _, end := range findBlockEnds(payload, anchors) {
		manifest.Blocks = append(manifest.Blocks, BlockRef{Digest: sha256.Sum256(payload[start:end]), End: end})
		start = end
	}

	return &Split{Manifest: manifest, payload: payload}
}

// findBlockEnds returns the offsets at which the blocks of payload end.
func findBlockEnds(payload []byte, anchors []strictjson.Span) (ends []int) {
	start := 0
	endBlockAt := func(end int) {
		for start < end {
			start = min(end, start+maxBlockBytes)
			ends = append(ends, start)
		}
	}

	for i, anchor := range anchors {
		if anchor.Start-start < minBlockBytes {
			continue
		}

		isFirst := i == 0 // the members before the anchors change with every list
		isBoundary := crc32.ChecksumIEEE(payload[anchor.Start:anchor.End])%boundaryOdds == 0
		if isFirst || isBoundary || anchor.End-start > maxBlockBytes {
			endBlockAt(anchor.Start)
		}
	}

	endBlockAt(len(payload))
	return ends
}

// EachMissing compresses the blocks that r does not have for the province, and calls f with groups
// of about groupBytes. It stops at the first error from r or f.
func (s *Split) EachMissing(r store.Reader, province trust.Province, groupBytes int, f func([]Block) error) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(maxBlockBytes))
	if err != nil {
		return fmt.Errorf("compressing a trust list: %w", err)
	}
	defer encoder.Close()

	var group []Block
	size := 0
	isVisited := map[BlockDigest]bool{}
	for i, ref := range s.Manifest.Blocks {
		if isVisited[ref.Digest] {
			continue
		}

		isVisited[ref.Digest] = true
		storedFrame, err := r.Load(store.ListBlockKey(province, ref.Digest))
		if err != nil {
			return fmt.Errorf("reading a block of the trust lists of %s: %w", province, err)
		}

		if storedFrame != nil {
			continue
		}

		frame := encoder.EncodeAll(s.payload[s.Manifest.startOf(i):ref.End], nil)
		group = append(group, Block{Digest: ref.Digest, Frame: frame})
		size += len(frame)
		if size < groupBytes {
			continue
		}

		if err := f(group); err != nil {
			return err
		}

		group = nil
		size = 0
	}

	if len(group) == 0 {
		return nil
	}

	return f(group)
}
