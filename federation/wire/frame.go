package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/trust"
)

// lengthPrefixSize is the size in bytes of the big-endian length that precedes each message.
const lengthPrefixSize = 4

// MaxElements bounds every array in a message. The longest is the leaves of a LogResponse.
const MaxElements = 1 << 16

var (
	// encMode uses core deterministic encoding (RFC 8949 section 4.2.1), with an absent list
	// written as an empty one.
	encMode = mustMode(cbor.EncOptions{
		Sort:          cbor.SortCoreDeterministic,
		IndefLength:   cbor.IndefLengthForbidden,
		TagsMd:        cbor.TagsForbidden,
		NilContainers: cbor.NilContainerAsEmpty,
	}.UserBufferEncMode())

	decMode = mustMode(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		MaxNestedLevels:   4, // ExchangeResponse is the deepest
		MaxArrayElements:  MaxElements,
		MaxMapPairs:       16, // the library's minimum; no message has a map
		UTF8:              cbor.UTF8RejectInvalid,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
	}.DecMode())
)

func mustMode[M any](mode M, err error) M {
	if err != nil {
		panic(err) // the options are constant
	}

	return mode
}

// A Message is the content of one frame.
type Message interface {
	// maxSize returns the maximum encoded size in bytes.
	maxSize() int
	// validate checks everything about the message that can be checked without any context.
	validate() error
}

// scratchPool holds buffers for re-encoding. No buffer is held while a stream may block.
var scratchPool = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// smallFrameBytes is the size up to which a frame is read into one buffer and written in one call.
const smallFrameBytes = 16 << 10

// encode encodes msg. It rejects messages that decode would reject.
func encode(msg Message) ([]byte, error) {
	if err := msg.validate(); err != nil {
		return nil, fmt.Errorf("encoding a federation message: %w", err)
	}

	body, err := encMode.Marshal(msg)
	if err != nil {
		return nil, fmt.Errorf("encoding a federation message: %w", err)
	}

	if len(body) > msg.maxSize() {
		return nil, trust.Refuse(trust.TooLarge, "message is %d bytes, must be at most %d", len(body), msg.maxSize())
	}

	return body, nil
}

// decode decodes body into the zero message msg. It accepts only the deterministic encoding.
func decode(body []byte, msg Message) error {
	if len(body) > msg.maxSize() {
		return trust.Refuse(trust.TooLarge, "message is %d bytes, must be at most %d", len(body), msg.maxSize())
	}

	if err := decMode.Unmarshal(body, msg); err != nil {
		return trust.Refuse(trust.Malformed, "decoding a federation message: %.200s", err)
	}

	if err := msg.validate(); err != nil {
		return err
	}

	reencoded := scratchPool.Get().(*bytes.Buffer)
	defer scratchPool.Put(reencoded)

	reencoded.Reset()
	reencoded.Grow(len(body))
	if err := encMode.MarshalToBuffer(msg, reencoded); err != nil {
		return trust.Refuse(trust.Malformed, "decoding a federation message: %.200s", err)
	}

	if !bytes.Equal(reencoded.Bytes(), body) {
		return trust.Refuse(trust.Malformed, "message is not in deterministic encoding")
	}

	return nil
}

// A Scope accounts for memory before it is allocated. The scope of a libp2p stream implements it.
type Scope interface {
	ReserveMemory(size int, priority uint8) error
}

// memoryPriority leaves part of a scope's memory to libp2p's connections.
const memoryPriority = 200

// frameCopies counts the copies of a frame during Read: the bytes, the message, and its re-encoding.
const frameCopies = 3

// A Codec writes and reads the frames of one stream. The zero value neither sends nor accepts
// compressed messages. It is not safe for concurrent use.
type Codec struct {
	allowsCompression bool
	savedBytes        int
}

// SavedBytes returns how many more bytes the frames so far would have had without compression. A frame
// that could not be decompressed counts with the size that it declared.
func (c *Codec) SavedBytes() int { return c.savedBytes }

// Write is Codec.Write for a protocol without compression.
func Write(w io.Writer, msg Message) error { return new(Codec).Write(w, msg) }

// Read is Codec.Read for a protocol without compression.
func Read(r io.Reader, scope Scope, msg Message) error { return new(Codec).Read(r, scope, msg) }

// Write validates msg and writes it with a length prefix.
func (c *Codec) Write(w io.Writer, msg Message) error {
	body, err := encode(msg)
	if err != nil {
		return err
	}

	body = c.compressIfUseful(body)
	prefix := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	if len(body) <= smallFrameBytes {
		body = append(prefix, body...)
	} else if _, err := w.Write(prefix); err != nil {
		return err
	}

	_, err = w.Write(body)
	return err
}

// compressIfUseful never returns more bytes than body has, so a message's limit also fits its frame.
func (c *Codec) compressIfUseful(body []byte) []byte {
	if !c.allowsCompression || len(body) < zstdframe.MinContentBytes {
		return body
	}

	compressed := zstdframe.Compress(body)
	if len(compressed) >= len(body) {
		return body
	}

	c.savedBytes += len(body) - len(compressed)
	return compressed
}

// Read reads one frame into the zero message msg. It checks the length and reserves memory in scope
// before reading the body, and again before decompressing it. The buffer grows only as data arrives. An
// oversized or invalid message yields a *trust.Refusal.
func (c *Codec) Read(r io.Reader, scope Scope, msg Message) error {
	body, err := readBody(r, scope, msg.maxSize())
	if err != nil {
		return err
	}

	if c.allowsCompression && zstdframe.IsFrame(body) {
		return c.decodeCompressed(body, scope, msg)
	}

	// The other copies are reserved only now, so that slow streams do not hold that memory.
	if err := ReserveMemory(scope, (frameCopies-1)*len(body)); err != nil {
		return err
	}

	return decode(body, msg)
}

func (c *Codec) decodeCompressed(compressed []byte, scope Scope, msg Message) error {
	size, err := zstdframe.DeclaredSize(compressed, msg.maxSize())
	if err != nil {
		return err
	}

	c.savedBytes += max(0, size-len(compressed))
	if err := ReserveMemory(scope, frameCopies*size); err != nil {
		return err
	}

	body, err := zstdframe.Decompress(compressed, size)
	if err != nil {
		return err
	}

	return decode(body, msg)
}

// readBody reads a length prefix of at most maxBytes, and the bytes that follow it.
func readBody(r io.Reader, scope Scope, maxBytes int) ([]byte, error) {
	var prefix [lengthPrefixSize]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, fmt.Errorf("reading a frame's length: %w", err)
	}

	size := int64(binary.BigEndian.Uint32(prefix[:]))
	if size == 0 || size > int64(maxBytes) {
		return nil, trust.Refuse(trust.TooLarge, "frame is %d bytes, must be between 1 and %d", size, maxBytes)
	}

	if err := ReserveMemory(scope, int(size)); err != nil {
		return nil, err
	}

	body, err := readGrowing(r, int(size))
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}

		return nil, fmt.Errorf("reading a frame of %d bytes: %w", size, err)
	}

	return body, nil
}

// readGrowing reads size bytes. Beyond smallFrameBytes, its buffer is at most eight times the bytes
// that have arrived.
func readGrowing(r io.Reader, size int) (body []byte, err error) {
	var firstPart []byte
	if size > smallFrameBytes {
		if firstPart, err = readGrowing(r, (size+7)/8); err != nil {
			return nil, err
		}
	}

	body = make([]byte, size)
	_, err = io.ReadFull(r, body[copy(body, firstPart):])
	return body, err
}

// ErrBusy is returned when a limit on memory or streams is reached. A later attempt may succeed.
var ErrBusy = errors.New("federation is busy")

// ReserveMemory reserves memory until the scope ends. Its error wraps ErrBusy.
func ReserveMemory(scope Scope, size int) error {
	if err := scope.ReserveMemory(size, memoryPriority); err != nil {
		return fmt.Errorf("reserving %d bytes for a frame: %w", size, errors.Join(ErrBusy, err))
	}

	return nil
}
