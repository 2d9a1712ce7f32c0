package eseal

import (
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// maxDropped limits how many trailing zero bytes a BIT STRING may omit. One random value in 2³²
// ends in four.
const maxDropped = 4

// bits reads a BIT STRING of whole bytes. It also accepts two non-standard forms that seal software
// writes:
//
//   - By default, OpenSSL marks trailing zero bits as unused and drops trailing zero bytes. Callers
//     restore those bytes.
//   - One old vendor writes the byte count in place of the number of unused bits.
//
// Neither form enables a forgery: signatures cover the bytes as encoded, and the decoded value must
// still be correct.
func (r *reader) bits(what string) []byte {
	content := r.enter(asn1.BIT_STRING, what).rest
	if len(content) == 0 {
		r.malformed("%s, want a BIT STRING", what)
		return nil
	}

	unused := int(content[0])
	bits := []byte(content[1:])
	switch {
	case unused == 0:
	case unused < 8 && len(bits) > 0 && bits[len(bits)-1]&(1<<unused-1) == 0:
		r.note(BitsTrimmed)
	case unused >= 8 && unused == len(bits):
		r.note(BitsCounted)
	default:
		r.malformed("%s, want a BIT STRING of whole bytes", what)
		return nil
	}

	return bits
}

// timeStamp reads a [0] EXPLICIT BIT STRING that contains a time stamp. It does not parse the time
// stamp.
func (r *reader) timeStamp() []byte {
	inner := r.enter(tag(0), "timeStamp")
	bits := inner.bits("timeStamp")
	inner.end("timeStamp")
	return r.restore(bits, declaredSize(bits))
}

// signatureValue reads a BIT STRING that contains an SM2 signature: r ‖ s, or a SEQUENCE if it is
// longer than that.
func (r *reader) signatureValue(what string) []byte {
	bits := r.bits(what)
	size := sm2sig.RawSize
	if len(bits) > size {
		size = declaredSize(bits)
	}

	return r.restore(bits, size)
}

// restore pads bits to size bytes with trailing zeros. It returns bits unchanged unless 1 to
// maxDropped bytes are missing.
func (f *findings) restore(bits []byte, size int) []byte {
	missing := size - len(bits)
	if missing <= 0 || missing > maxDropped {
		return bits
	}

	f.note(BitsTrimmed)
	return append(bits[:len(bits):len(bits)], make([]byte, missing)...)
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

	octets := int(der[1] - 0x80)
	if octets > 3 || len(der) < 2+octets { // a longer length would exceed MaxSize
		return 0
	}

	length := 0
	for _, b := range der[2 : 2+octets] {
		length = length<<8 | int(b)
	}

	return 2 + octets + length
}
