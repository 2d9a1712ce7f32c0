package ofdtest

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"errors"
	"hash/crc32"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/der"
)

// BitEncoding selects how byte strings are encoded as BIT STRINGs.
type BitEncoding int

// BIT STRING encodings seen in practice.
const (
	BitsWhole   BitEncoding = iota // standard: no unused bits
	BitsTrimmed                    // OpenSSL's default: trailing zeros are dropped
	BitsCounted                    // one old vendor: the byte count replaces the number of unused bits
)

func (e BitEncoding) encode(value []byte) []byte {
	unusedBits := byte(0)
	switch e {
	case BitsTrimmed:
		for len(value) > 0 && value[len(value)-1] == 0 {
			value = value[:len(value)-1]
		}

		for len(value) > 0 && value[len(value)-1]>>unusedBits&1 == 0 {
			unusedBits++
		}
	case BitsCounted:
		unusedBits = byte(len(value))
	}

	return der.Element(asn1.BIT_STRING, []byte{unusedBits}, value)
}

// encodeTimestamp returns the optional timestamp field of a seal or signature.
func (e BitEncoding) encodeTimestamp(token []byte) []byte {
	return der.If(token != nil, der.Tagged(0, e.encode(token)))
}

// ZipWithChecksums is like Zip, but leaves the zlib checksum after each entry's deflated data, as
// some vendors do, followed by extraBytes.
func (f Files) ZipWithChecksums(t T, extraBytes ...byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range f {
		var compressed bytes.Buffer
		z := zlib.NewWriter(&compressed)
		_, err := z.Write(file.Data)
		requireNoError(t, errors.Join(err, z.Close()))
		compressed.Write(extraBytes)
		const zlibHeaderSize = 2
		h := zip.FileHeader{
			Name:               file.Name,
			Method:             zip.Deflate,
			CRC32:              crc32.ChecksumIEEE(file.Data),
			CompressedSize64:   uint64(compressed.Len() - zlibHeaderSize),
			UncompressedSize64: uint64(len(file.Data)),
		}
		e, err := w.CreateRaw(&h)
		requireNoError(t, err)
		_, err = e.Write(compressed.Bytes()[zlibHeaderSize:])
		requireNoError(t, err)
	}

	requireNoError(t, w.Close())
	return b.Bytes()
}
