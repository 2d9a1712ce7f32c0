package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// maxDroppedBytes limits how many trailing zero bytes a BIT STRING may omit. One random value in
// 2³² ends in four zero bytes.
const maxDroppedBytes = 4

// readBitString reads a BIT STRING of whole bytes. It also accepts two non-standard forms that seal
// software writes:
//
//   - By default, OpenSSL marks trailing zero bits as unused and drops trailing zero bytes. Callers
//     restore those bytes.
//   - One old vendor writes the byte count in place of the number of unused bits.
//
// Neither form enables a forgery: signatures cover the bytes as encoded, and the decoded value must
// still be correct.
func (r *reader) readBitString(field string) []byte {
	content := r.enter(asn1.BIT_STRING, field).rest
	if len(content) == 0 {
		r.failMalformed("%s: expected a BIT STRING", field)
		return nil
	}

	unusedBits := int(content[0])
	bits := []byte(content[1:])
	switch {
	case unusedBits == 0:
	case unusedBits < 8 && len(bits) > 0 && bits[len(bits)-1]&(1<<unusedBits-1) == 0:
		r.addDefect(BitsTrimmed)
	case unusedBits >= 8 && unusedBits == len(bits):
		r.addDefect(BitsCounted)
	default:
		r.failMalformed("%s: expected a BIT STRING of whole bytes", field)
		return nil
	}

	return bits
}

// readTimestamp reads a [0] EXPLICIT BIT STRING that contains a timestamp. It does not parse the
// timestamp.
func (r *reader) readTimestamp() []byte {
	inner := r.enter(contextTag(0), "timeStamp")
	bits := inner.readBitString("timeStamp")
	inner.expectEnd("timeStamp")
	return r.restoreTrailingZeros(bits, declaredSize(bits))
}

// readSignatureValue reads a BIT STRING that contains an SM2 signature: r ‖ s, or a SEQUENCE if it
// is longer than that.
func (r *reader) readSignatureValue(field string) []byte {
	bits := r.readBitString(field)
	size := sm2sig.RawSignatureSize
	if len(bits) > size {
		size = declaredSize(bits)
	}

	return r.restoreTrailingZeros(bits, size)
}

// restoreTrailingZeros pads bits to size bytes with trailing zeros. It returns bits unchanged
// unless 1 to maxDroppedBytes bytes are missing.
func (s *parseState) restoreTrailingZeros(bits []byte, size int) []byte {
	missingBytes := size - len(bits)
	if missingBytes <= 0 || missingBytes > maxDroppedBytes {
		return bits
	}

	s.addDefect(BitsTrimmed)
	return append(bits[:len(bits):len(bits)], make([]byte, missingBytes)...)
}

// declaredSize returns the total size that the SEQUENCE header at the start of der declares, or 0
// if there is no such header.
func declaredSize(der []byte) int {
	if len(der) < 2 || der[0] != 0x30 {
		return 0
	}

	if der[1] < 0x80 {
		return 2 + int(der[1])
	}

	lengthOctetCount := int(der[1] - 0x80)
	if lengthOctetCount > 3 || len(der) < 2+lengthOctetCount { // a longer length would exceed MaxValueSize
		return 0
	}

	length := 0
	for _, b := range der[2 : 2+lengthOctetCount] {
		length = length<<8 | int(b)
	}

	return 2 + lengthOctetCount + length
}
