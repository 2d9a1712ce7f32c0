package atrest

import (
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// A frame is length ‖ ciphertext ‖ tag ‖ CRC. A marker is a frame of length 0. The CRC lets a
// reader without keys detect accidental corruption.
const (
	lengthSize = 2
	tagSize    = 16
	crcSize    = 4
	markerSize = lengthSize + tagSize + crcSize
	// maxFramePlaintext is the maximum amount of plaintext in a frame. It equals Pebble's block
	// size, so a lookup decrypts two frames.
	maxFramePlaintext = 4096
	fullFrameSize     = maxFramePlaintext + markerSize
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendCRC(b []byte, start int) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func hasValidCRC(b []byte) bool {
	n := len(b) - crcSize
	return crc32.Checksum(b[:n], castagnoli) == binary.BigEndian.Uint32(b[n:])
}

func alteredError(offset int64) error {
	return fmt.Errorf("%w: changed or truncated after byte %d", ErrAltered, offset)
}

// frameNonce returns the nonce of a frame, which is its offset in the file. Files only grow, and
// are never reopened for writing, so no nonce repeats under a key.
func frameNonce(offset int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(offset))
}

// firstFrame returns the frame at the start of b, or nil if its length or CRC is wrong.
func firstFrame(b []byte) []byte {
	if len(b) < markerSize {
		return nil
	}

	n := int(binary.BigEndian.Uint16(b)) + markerSize
	if n > min(len(b), fullFrameSize) || !hasValidCRC(b[:n]) {
		return nil
	}

	return b[:n]
}

// A fileKey encrypts the frames of one file. It is safe for concurrent use.
type fileKey struct{ gcm cipher.AEAD }

// appendFrame appends a frame to out.
func (k fileKey) appendFrame(out, plaintext []byte, offset int64) []byte {
	start := len(out)
	out = binary.BigEndian.AppendUint16(out, uint16(len(plaintext)))
	return appendCRC(k.gcm.Seal(out, frameNonce(offset), plaintext, nil), start)
}

// decryptFrame decrypts a result of firstFrame in place.
func (k fileKey) decryptFrame(frame []byte, offset int64) ([]byte, error) {
	if frame != nil {
		body := frame[lengthSize : len(frame)-crcSize]
		if plaintext, err := k.gcm.Open(body[:0], frameNonce(offset), body, nil); err == nil {
			return plaintext, nil
		}
	}

	return nil, alteredError(offset)
}
