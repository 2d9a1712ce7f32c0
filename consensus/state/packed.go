package state

import (
	"bytes"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
)

// Trust lists are large, and four fifths of one are certificates in base64, twice over. So the leader packs a list before it proposes
// it (RFC 8878), and applying writes what the command has. Only who wants to read a list unpacks it. Lists of clusters that
// are older lie in the state as they were carried; they begin with a brace, as JSON does.

// packedMagic begins each frame (RFC 8878, section 3.1.1).
var packedMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// PackList returns a trust list, as carried, in the form in which commands and the state have it.
func CompressList(raw []byte) []byte {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithSingleSegment(true))
	if err != nil {
		panic(fmt.Sprintf("state: packing a trust list: %v", err)) // the options are right
	}
	defer e.Close()
	return e.EncodeAll(raw, nil)
}

// UnpackList returns a trust list as carried. It fails where the bytes were not packed by PackList, or where the list would be larger than
// any may be.
func DecompressList(packed []byte) ([]byte, error) {
	if !bytes.HasPrefix(packed, packedMagic) {
		return packed, nil
	}
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(list.MaxBytes))
	if err != nil {
		return nil, fmt.Errorf("unpacking a trust list: %w", err)
	}
	defer d.Close()
	raw, err := d.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("unpacking a trust list: %w", err)
	}
	return raw, nil
}

// ReadList reads a trust list as the state has it.
func ReadList(packed []byte) (*list.Document, error) {
	raw, err := DecompressList(packed)
	if err != nil {
		return nil, err
	}
	return list.Read(raw)
}

// ListRaw returns a trust list as carried, or nil where it is not held. All lists ever adopted are held.
func ListRaw(v store.Reader, p trust.Province, d trust.Digest) ([]byte, error) {
	raw, err := v.Load(store.ListKey(p, d))
	if err == nil && raw != nil {
		raw, err = DecompressList(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("reading trust list %s of %s: %w", d.Short(), p, err)
	}
	return raw, nil
}
