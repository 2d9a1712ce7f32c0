// Package frame encodes the messages between a key server and its clients, and between the key
// server and its helper process hutong-sdf.
//
// A frame is a code byte, two big-endian 32-bit lengths, and two parts of those lengths: a key and
// data. The code is the operation in a request and the result in a response. Each request gets
// exactly one response. Frames never leave the machine, so they are neither encrypted nor
// authenticated.
package frame

import (
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Limits in bytes. The longest message is the payload of a trust list, which has up to 144 MiB.
const (
	MaxKeyBytes  = 64 << 10
	MaxDataBytes = 145 << 20
)

// A Code is an operation or its outcome.
type Code byte

// The request codes. Each comment has the form: request Key, request Data → response Data.
const (
	Ping          Code = iota + 1
	Report             // → JSON
	Generate           // role, space and label → key file
	Import             // as for Generate, private scalar → key file
	Wrap               // as for Generate, secret → key file
	Check              // key file
	Sign               // key file, message → r ‖ s
	Decrypt            // key file, C1 ‖ C3 ‖ C2 → Checksum ‖ message
	Derive             // key file, purpose → Checksum ‖ 32 bytes
	Unwrap             // key file → salt ‖ secret
	HighWaterMark      // -, series → JSON
)

// The response codes. For every code except OK, Data holds the reason.
const (
	OK Code = iota + 0x80
	Refused
	BadCiphertext
	Failed
	DoubleSign // refused because of a high-water mark
)

var requestNames = map[Code]string{
	Ping:          "ping",
	Report:        "report",
	Generate:      "generate",
	Import:        "import",
	Wrap:          "wrap",
	Check:         "check",
	Sign:          "sign",
	Decrypt:       "decrypt",
	Derive:        "derive",
	Unwrap:        "unwrap",
	HighWaterMark: "high-water-mark",
}

// String returns the name of a request, or "".
func (c Code) String() string { return requestNames[c] }

// ErrTooLarge is returned when a part exceeds its limit.
var ErrTooLarge = errors.New("the key server's message is too large")

// A Frame is a request or a response.
type Frame struct {
	Code      Code
	Key, Data []byte
}

// Checksum binds a result to the request f. It detects a corrupt or misdirected response, but not a
// key server that lies.
func (f Frame) Checksum(result []byte) []byte {
	sum := sm3.Sum(f.Key, f.Data, result)
	return sum[:]
}

// Write writes f.
func Write(w io.Writer, f Frame) error {
	if len(f.Key) > MaxKeyBytes || len(f.Data) > MaxDataBytes {
		return ErrTooLarge
	}

	header := binary.BigEndian.AppendUint32([]byte{byte(f.Code)}, uint32(len(f.Key)))
	header = binary.BigEndian.AppendUint32(header, uint32(len(f.Data)))
	_, err := (&net.Buffers{header, f.Key, f.Data}).WriteTo(w)
	return err
}

// Read reads one frame. It allocates memory only as bytes arrive, regardless of the lengths in the
// header.
func Read(r io.Reader) (Frame, error) {
	var header [9]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return Frame{}, err
	}

	keyLen := binary.BigEndian.Uint32(header[1:])
	dataLen := binary.BigEndian.Uint32(header[5:])
	if keyLen > MaxKeyBytes || dataLen > MaxDataBytes {
		return Frame{}, ErrTooLarge
	}

	body, err := io.ReadAll(io.LimitReader(r, int64(keyLen+dataLen)))
	if err != nil {
		return Frame{}, err
	}

	if len(body) != int(keyLen+dataLen) {
		return Frame{}, io.ErrUnexpectedEOF
	}

	return Frame{Code(header[0]), body[:keyLen:keyLen], body[keyLen:]}, nil
}
