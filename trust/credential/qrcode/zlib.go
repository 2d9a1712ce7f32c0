package qrcode

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"hash/adler32"
	"io"
	"sync"
)

// A scratch contains the reusable buffers of Decode. Results never point into it.
type scratch struct {
	compressed []byte // the zlib stream
	inflated   []byte
	source     bytes.Reader // an io.ByteReader, so zlib does not read past the end of the stream
	stream     io.ReadCloser
}

var scratchPool = sync.Pool{New: func() any {
	return &scratch{compressed: make([]byte, 0, 1024), inflated: make([]byte, 0, 2048)}
}}

// inflate decompresses r.compressed, which must be exactly one zlib stream. The result aliases r's
// buffers.
func (r *scratch) inflate() ([]byte, error) {
	if len(r.compressed) >= zlibHeaderSize && r.compressed[1]&presetDictionary != 0 {
		// compress/zlib would accept a stream that names the empty dictionary.
		return nil, refuse(StageCompression, "the zlib stream requires a preset dictionary")
	}

	if data, ok, err := storedBlock(r.compressed); ok || err != nil {
		return data, err
	}

	r.source.Reset(r.compressed)
	if err := r.open(); err != nil {
		return nil, refuse(StageCompression, "%v", err)
	}

	// Read at most one byte past the limit, so that a stream of exactly MaxInflated bytes passes.
	out := r.inflated[:0]
	for {
		if len(out) == cap(out) {
			out = append(out, 0)[:len(out)]
		}

		free := out[len(out):cap(out)]
		if most := MaxInflated + 1 - len(out); len(free) > most {
			free = free[:most]
		}

		n, err := r.stream.Read(free)
		out = out[:len(out)+n]
		r.inflated = out
		if len(out) > MaxInflated {
			return nil, refuse(StageSize, "the code decompresses to more than %d bytes", MaxInflated)
		}

		if err == io.EOF {
			break
		}

		if err != nil {
			return nil, refuse(StageCompression, "%v", err)
		}
	}

	if rest := r.source.Len(); rest > 0 {
		return nil, refuse(StageCompression, "%d bytes after the zlib stream", rest)
	}

	return out, nil
}

// open starts r.stream on r.source, reusing its tables. It rejects streams that need a dictionary.
func (r *scratch) open() (err error) {
	if r.stream != nil {
		return r.stream.(zlib.Resetter).Reset(&r.source, nil)
	}

	// If NewReader fails, r.stream stays nil and the next call retries.
	stream, err := zlib.NewReader(&r.source)
	if err == nil {
		r.stream = stream
	}

	return err
}

const (
	zlibHeaderSize   = 2
	storedHeadSize   = 5 // one byte of flags, LEN, NLEN
	zlibTrailerSize  = 4 // Adler-32, big-endian
	storedOverhead   = zlibHeaderSize + storedHeadSize + zlibTrailerSize
	deflate32K       = 0x78 // the first header byte: deflate with a window of 32 KiB
	presetDictionary = 0x20 // FDICT in the second
	storedFinal      = 0x01 // the last block, stored, padding zero
	storedTypeMask   = 0x07
)

// storedBlock is the fast path for a stream of one stored block. Encode writes this form, because
// short, partly random data hardly compresses. Unlike compress/zlib, it requires the five padding
// bits to be zero, so no bit of such a code can change unnoticed. For other streams it returns
// false and no error.
func storedBlock(compressed []byte) (data []byte, ok bool, err error) {
	if len(compressed) < storedOverhead || compressed[2]&storedTypeMask != storedFinal {
		return nil, false, nil
	}

	header := binary.BigEndian.Uint16(compressed)
	if compressed[0] != deflate32K || header%31 != 0 {
		return nil, false, refuse(StageCompression, "zlib header %#04x", header)
	}

	size := int(binary.LittleEndian.Uint16(compressed[3:]))
	data = compressed[zlibHeaderSize+storedHeadSize : len(compressed)-zlibTrailerSize]
	switch {
	case compressed[2] != storedFinal:
		return nil, false, refuse(StageCompression, "padding %#02x of a stored block, want zero", compressed[2]>>3)
	case binary.LittleEndian.Uint16(compressed[5:]) != ^uint16(size):
		return nil, false, refuse(StageCompression, "a stored block's length and its complement disagree")
	case size != len(data):
		return nil, false, refuse(StageCompression, "a stored block of %d bytes, want %d", size, len(data))
	case size > MaxInflated:
		return nil, false, refuse(StageSize, "the code decompresses to more than %d bytes", MaxInflated)
	case binary.BigEndian.Uint32(compressed[len(compressed)-zlibTrailerSize:]) != adler32.Checksum(data):
		return nil, false, refuse(StageCompression, "Adler-32 mismatch")
	}

	return data, true, nil
}

// appendStored appends data as a zlib stream of one stored block. data has at most MaxInflated bytes.
func appendStored(dst, data []byte) []byte {
	dst = append(dst, deflate32K, 0x01, storedFinal)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(data)))
	dst = binary.LittleEndian.AppendUint16(dst, ^uint16(len(data)))
	dst = append(dst, data...)
	return binary.BigEndian.AppendUint32(dst, adler32.Checksum(data))
}
