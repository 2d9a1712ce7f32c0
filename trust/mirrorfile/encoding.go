package mirrorfile

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/cborversion"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MaxArrayElements bounds every array in a file.
const MaxArrayElements = 1 << 12

var (
	encMode = must(
		cbor.EncOptions{IndefLength: cbor.IndefLengthForbidden, NilContainers: cbor.NilContainerAsEmpty}.EncMode(),
	)
	decMode = must(cbor.DecOptions{
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  4,
		MaxArrayElements: MaxArrayElements,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("mirrorfile: %v", err)) // the options and the types are constant
	}

	return v
}

// decode accepts only the deterministic encoding of v.
func decode(raw []byte, v any) error {
	if err := decMode.Unmarshal(raw, v); err != nil {
		return trust.Refuse(trust.Malformed, "%.200s", err)
	}

	if !bytes.Equal(must(encMode.Marshal(v)), raw) {
		return trust.Refuse(trust.Malformed, "the CBOR encoding is not deterministic")
	}

	return nil
}

// encodeWithChecksum returns the encoding of v, followed by its SM3 digest.
func encodeWithChecksum(v any) []byte {
	raw := must(encMode.Marshal(v))
	sum := sm3.Sum(raw)
	return append(raw, sum[:]...)
}

// decodeWithChecksum reads what encodeWithChecksum wrote. v begins with the format version.
func decodeWithChecksum(fileKind string, raw []byte, maxBytes int, v any) error {
	if len(raw) > maxBytes {
		return trust.Refuse(trust.TooLarge, "size is %d bytes, must be at most %d", len(raw), maxBytes)
	}

	checksumOffset := len(raw) - trust.HashSize
	if checksumOffset < 0 || sm3.Sum(raw[:checksumOffset]) != trust.Digest(raw[checksumOffset:]) {
		return trust.Refuse(trust.DigestMismatch, "checksum mismatch: the file is truncated or corrupt")
	}

	if err := cborversion.Check(fileKind, raw[:checksumOffset], FormatVersion); err != nil {
		return err
	}

	return decode(raw[:checksumOffset], v)
}

// Digests are encoded as one byte string, so that they never take more memory than the file.
type Digests []trust.Digest

// MarshalBinary joins the digests.
func (d Digests) MarshalBinary() ([]byte, error) {
	raw := make([]byte, 0, len(d)*trust.HashSize)
	for i := range d {
		raw = append(raw, d[i][:]...)
	}

	return raw, nil
}

// UnmarshalCBOR splits a byte string into digests.
func (d *Digests) UnmarshalCBOR(item []byte) error {
	var raw cbor.ByteString
	if err := decMode.Unmarshal(item, &raw); err != nil {
		return err
	}

	if len(raw)%trust.HashSize != 0 {
		return fmt.Errorf("invalid digest list: %d bytes is not a multiple of the digest size", len(raw))
	}

	for digest := range slices.Chunk(raw.Bytes(), trust.HashSize) {
		*d = append(*d, trust.Digest(digest))
	}

	return nil
}

// Leaves are consecutive encoded leaves of a status log.
type Leaves [][]byte

// minLeafBytes is the size of a signature alone. Shorter leaves would take much more memory than
// the file.
const minLeafBytes = 64

// UnmarshalCBOR reads an array of byte strings and checks that each has a valid size for a leaf.
func (l *Leaves) UnmarshalCBOR(item []byte) error {
	if err := decMode.Unmarshal(item, (*[][]byte)(l)); err != nil {
		return err
	}

	for _, leaf := range *l {
		if len(leaf) < minLeafBytes || len(leaf) > statuslog.MaxLeafBytes {
			return fmt.Errorf("invalid leaf size: %d bytes", len(leaf))
		}
	}

	return nil
}

// TotalBytes returns the total size of the leaves.
func (l Leaves) TotalBytes() (n int) {
	for _, leaf := range l {
		n += len(leaf)
	}

	return n
}
