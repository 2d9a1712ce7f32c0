package atrest

import (
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// A frame is length ‖ ciphertext ‖ tag ‖ CRC. A marker is a frame of length 0. The CRC lets a
// reader without keys notice accidents.
const (
	lengthSize = 2
	tagSize    = 16
	crcSize    = 4
	markerSize = lengthSize + tagSize + crcSize
	chunkSize  = 4096 // most plaintext in a frame; the size of Pebble's blocks, so a lookup decrypts two frames
	frameSize  = chunkSize + markerSize
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendCRC(b []byte, from int) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[from:], castagnoli))
}

func hasCRC(b []byte) bool {
	n := len(b) - crcSize
	return crc32.Checksum(b[:n], castagnoli) == binary.BigEndian.Uint32(b[n:])
}

func alteredAt(offset int64) error {
	return fmt.Errorf("%w: changed or cut off after byte %d", ErrAltered, offset)
}

// nonce is a frame's offset in its file. Files only grow, and are never reopened for writing, so no
// nonce repeats under a key.
func nonce(offset int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(offset))
}

// firstFrame returns the frame at the start of b, or nil if its length or CRC is wrong.
func firstFrame(b []byte) []byte {
	if len(b) < markerSize {
		return nil
	}

	n := int(binary.BigEndian.Uint16(b)) + markerSize
	if n > min(len(b), frameSize) || !hasCRC(b[:n]) {
		return nil
	}

	return b[:n]
}

// A fileKey encrypts the frames of one file. It is safe for concurrent use.
type fileKey struct{ gcm cipher.AEAD }

// encrypt appends a frame to out.
func (k fileKey) encrypt(out, plain []byte, offset int64) []byte {
	from := len(out)
	out = binary.BigEndian.AppendUint16(out, uint16(len(plain)))
	return appendCRC(k.gcm.Seal(out, nonce(offset), plain, nil), from)
}

// open decrypts a result of firstFrame in place.
func (k fileKey) open(frame []byte, offset int64) ([]byte, error) {
	if frame != nil {
		body := frame[lengthSize : len(frame)-crcSize]
		if plain, err := k.gcm.Open(body[:0], nonce(offset), body, nil); err == nil {
			return plain, nil
		}
	}

	return nil, alteredAt(offset)
}
