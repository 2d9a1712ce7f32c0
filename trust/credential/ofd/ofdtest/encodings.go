package ofdtest

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"errors"
	"hash/crc32"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/der"
)

// Bits is how a maker's software writes values of whole bytes into BIT STRINGs.
type Bits int

// The habits.
const (
	BitsWhole   Bits = iota // as the standard has it: no unused bits
	BitsTrimmed             // as OpenSSL does unless it is told otherwise: zeros at the end are not part of the value
	BitsCounted             // as one old maker does: the number of bytes where that of the unused bits belongs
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

// ZipWithChecksums packs the files as makers do who take zlib's data without their header, and leave the checksum behind them.
func (f Files) ZipWithChecksums(t T) []byte {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, file := range f {
		var packed bytes.Buffer
		z := zlib.NewWriter(&packed)
		_, err := z.Write(file.Data)
		check(t, errors.Join(err, z.Close()))
		const header = 2
		h := zip.FileHeader{Name: file.Name, Method: zip.Deflate, CRC32: crc32.ChecksumIEEE(file.Data),
			CompressedSize64: uint64(packed.Len() - header), UncompressedSize64: uint64(len(file.Data))}
		e, err := w.CreateRaw(&h)
		check(t, err)
		_, err = e.Write(packed.Bytes()[header:])
		check(t, err)
	}
	check(t, w.Close())
	return b.Bytes()
}
