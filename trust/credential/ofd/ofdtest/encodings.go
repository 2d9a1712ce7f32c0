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

// Bits selects how byte strings are encoded as BIT STRINGs.
type Bits int

// BIT STRING encodings seen in practice.
const (
	BitsWhole   Bits = iota // standard: no unused bits
	BitsTrimmed             // OpenSSL's default: trailing zeros are dropped
	BitsCounted             // one old vendor: the byte count replaces the number of unused bits
)

func (h Bits) encode(value []byte) []byte {
	unused := byte(0)
	switch h {
	case BitsTrimmed:
		for len(value) > 0 && value[len(value)-1] == 0 {
			value = value[:len(value)-1]
		}

		for len(value) > 0 && value[len(value)-1]>>unused&1 == 0 {
			unused++
		}
	case BitsCounted:
		unused = byte(len(value))
	}

	return der.Element(asn1.BIT_STRING, []byte{unused}, value)
}

// timeStamp returns the optional timeStamp field of a seal or signature.
func (h Bits) timeStamp(token []byte) []byte {
	return der.If(token != nil, der.Tagged(0, h.encode(token)))
}

// ZipWithChecksums is like Zip, but leaves the zlib checksum after each entry's deflated data, as
// some vendors do, and then more.
func (f Files) ZipWithChecksums(t T, more ...byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range f {
		var packed bytes.Buffer
		z := zlib.NewWriter(&packed)
		_, err := z.Write(file.Data)
		check(t, errors.Join(err, z.Close()))
		packed.Write(more)
		const header = 2
		h := zip.FileHeader{
			Name:               file.Name,
			Method:             zip.Deflate,
			CRC32:              crc32.ChecksumIEEE(file.Data),
			CompressedSize64:   uint64(packed.Len() - header),
			UncompressedSize64: uint64(len(file.Data)),
		}
		e, err := w.CreateRaw(&h)
		check(t, err)
		_, err = e.Write(packed.Bytes()[header:])
		check(t, err)
	}

	check(t, w.Close())
	return b.Bytes()
}
