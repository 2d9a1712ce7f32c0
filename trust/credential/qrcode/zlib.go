package qrcode

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"hash/adler32"
	"io"
	"sync"
)

// An inflater holds the reusable buffers of Decode. Results never point into it.
type inflater struct {
	compressed []byte // the zlib stream
	inflated   []byte
	source     bytes.Reader // an io.ByteReader, so zlib does not read past the end of the stream
	zlibReader io.ReadCloser
}

var inflaterPool = sync.Pool{New: func() any {
	return &inflater{compressed: make([]byte, 0, 1024), inflated: make([]byte, 0, 2048)}
}}

// inflate decompresses r.compressed, which must be exactly one zlib stream. The result aliases r's
// buffers.
func (r *inflater) inflate() ([]byte, error) {
	if len(r.compressed) >= zlibHeaderSize && r.compressed[1]&presetDictionaryFlag != 0 {
		// compress/zlib would accept a stream that names the empty dictionary.
		return nil, stageErrorf(StageCompression, "the zlib stream requires a preset dictionary")
	}

	data, isStored, err := readStoredBlock(r.compressed)
	if err != nil {
		return data, err
	}

	if isStored {
		return data, nil // the data was not compressed
	}

	r.source.Reset(r.compressed)
	if err := r.resetReader(); err != nil {
		return nil, stageErrorf(StageCompression, "%v", err)
	}

	// Read at most one byte past the limit, so that a stream of exactly MaxInflatedSize bytes
	// passes.
	out := r.inflated[:0]
	for {
		if len(out) == cap(out) {
			out = append(out, 0)[:len(out)]
		}

		free := out[len(out):cap(out)]
		if limit := MaxInflatedSize + 1 - len(out); len(free) > limit {
			free = free[:limit]
		}

		n, err := r.zlibReader.Read(free)
		out = out[:len(out)+n]
		r.inflated = out
		if len(out) > MaxInflatedSize {
			return nil, stageErrorf(StageSize, "the code decompresses to more than %d bytes", MaxInflatedSize)
		}

		if err == io.EOF {
			break
		}

		if err != nil {
			return nil, stageErrorf(StageCompression, "%v", err)
		}
	}

	if trailingBytes := r.source.Len(); trailingBytes > 0 {
		return nil, stageErrorf(StageCompression, "unexpected data: %d bytes after the zlib stream", trailingBytes)
	}

	return out, nil
}

// resetReader starts r.zlibReader on r.source, reusing its tables. It rejects streams that need a
// dictionary.
func (r *inflater) resetReader() (err error) {
	if r.zlibReader != nil {
		return r.zlibReader.(zlib.Resetter).Reset(&r.source, nil)
	}

	// If NewReader fails, r.zlibReader stays nil and the next call retries.
	stream, err := zlib.NewReader(&r.source)
	if err != nil {
		return err
	}

	r.zlibReader = stream
	return nil
}

const (
	zlibHeaderSize        = 2
	storedBlockHeaderSize = 5 // one byte of flags, LEN, NLEN
	zlibTrailerSize       = 4 // Adler-32, big-endian
	storedStreamOverhead  = zlibHeaderSize + storedBlockHeaderSize + zlibTrailerSize
	deflate32K            = 0x78 // the first header byte: deflate with a window of 32 KiB
	presetDictionaryFlag  = 0x20 // FDICT in the second header byte
	finalStoredBlockFlags = 0x01 // the last block, stored, padding zero
	blockFlagsMask        = 0x07
)

// readStoredBlock is the fast path for a stream of one stored block. Encode writes this form,
// because short, partly random data hardly compresses. Unlike compress/zlib, it requires the five
// padding bits to be zero, so no bit of such a code can change unnoticed. For other streams it
// returns false and no error.
func readStoredBlock(compressed []byte) (data []byte, ok bool, err error) {
	if len(compressed) < storedStreamOverhead || compressed[2]&blockFlagsMask != finalStoredBlockFlags {
		return nil, false, nil
	}

	header := binary.BigEndian.Uint16(compressed)
	if compressed[0] != deflate32K || header%31 != 0 {
		return nil, false, stageErrorf(StageCompression, "invalid zlib header %#04x", header)
	}

	size := int(binary.LittleEndian.Uint16(compressed[3:]))
	data = compressed[zlibHeaderSize+storedBlockHeaderSize : len(compressed)-zlibTrailerSize]
	switch {
	case compressed[2] != finalStoredBlockFlags:
		return nil, false, stageErrorf(StageCompression, "a stored block has padding %#02x, expected zero",
			compressed[2]>>3)
	case binary.LittleEndian.Uint16(compressed[5:]) != ^uint16(size):
		return nil, false, stageErrorf(StageCompression, "a stored block's length and its complement disagree")
	case size != len(data):
		return nil, false, stageErrorf(StageCompression, "a stored block declares %d bytes, but has %d",
			size, len(data))
	case size > MaxInflatedSize:
		return nil, false, stageErrorf(StageSize, "the code decompresses to more than %d bytes", MaxInflatedSize)
	case binary.BigEndian.Uint32(compressed[len(compressed)-zlibTrailerSize:]) != adler32.Checksum(data):
		return nil, false, stageErrorf(StageCompression, "Adler-32 mismatch")
	}

	return data, true, nil
}

// appendZlibStored appends data as a zlib stream of one stored block. data has at most
// MaxInflatedSize bytes.
func appendZlibStored(dst, data []byte) []byte {
	dst = append(dst, deflate32K, 0x01, finalStoredBlockFlags)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(data)))
	dst = binary.LittleEndian.AppendUint16(dst, ^uint16(len(data)))
	dst = append(dst, data...)
	return binary.BigEndian.AppendUint32(dst, adler32.Checksum(data))
}
