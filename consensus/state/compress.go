package state

import (
	"bytes"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Certificates that are base64-encoded twice make up four fifths of a trust list, so the leader
// compresses lists with zstd (RFC 8878). Apply stores the bytes unchanged, and readers decompress
// them. Older clusters stored plain JSON, which starts with a brace.

// zstdMagic starts each frame (RFC 8878, section 3.1.1).
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// CompressList compresses the envelope of a trust list for commands and the database.
func CompressList(raw []byte) []byte {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithSingleSegment(true))
	if err != nil {
		panic(fmt.Sprintf("state: compressing a trust list: %v", err)) // the options are constant
	}
	defer e.Close()

	return e.EncodeAll(raw, nil)
}

// DecompressList reverses CompressList and passes uncompressed input through. It fails for a
// corrupt frame or a result above list.MaxBytes.
func DecompressList(compressed []byte) ([]byte, error) {
	if !bytes.HasPrefix(compressed, zstdMagic) {
		return compressed, nil
	}

	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(list.MaxBytes))
	if err != nil {
		return nil, fmt.Errorf("decompressing a trust list: %w", err)
	}
	defer d.Close()

	raw, err := d.DecodeAll(compressed, nil)
	if err != nil {
		return nil, fmt.Errorf("decompressing a trust list: %w", err)
	}

	return raw, nil
}

// ReadList parses a stored trust list.
func ReadList(compressed []byte) (*list.Document, error) {
	raw, err := DecompressList(compressed)
	if err != nil {
		return nil, err
	}

	return list.Read(raw)
}

// ListEnvelope returns the envelope of a trust list, or nil if it is not stored. All accepted lists
// are kept.
func ListEnvelope(v store.Reader, province trust.Province, digest trust.Digest) ([]byte, error) {
	raw, err := v.Load(store.TrustListKey(province, digest))
	if err == nil && raw != nil {
		raw, err = DecompressList(raw)
	}

	if err != nil {
		return nil, fmt.Errorf("reading trust list %s of %s: %w", digest.Short(), province, err)
	}

	return raw, nil
}
