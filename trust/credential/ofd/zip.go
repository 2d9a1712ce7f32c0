package ofd

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/flate" // twice as fast as the standard library's

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// Constants of the zip format (APPNOTE.TXT 6.3.10). OFD does not use encryption, multiple disks, or
// methods other than stored and deflated. Streaming writers use zip64 even for small files.
const (
	endRecordSize      = 22 // end of central directory, without its comment
	directoryEntrySize = 46 // an entry of the central directory, without its names
	localHeaderSize    = 30 // a local header, without its names
	maxCommentBytes    = 1<<16 - 1
	zip64Sentinel      = 0xffffffff
	zip64ExtraID       = 1      // id of the extra field
	unicodePathExtraID = 0x7075 // ID of the Unicode path extra field
	zip64LocatorSize   = 20     // the locator of the zip64 end record
	zip64EndSize       = 56     // the zip64 end record, without extensions

	methodStored   = 0
	methodDeflated = 8

	flagEncrypted        = 1 << 0
	flagDescriptor       = 1 << 3 // sizes follow the data
	flagStrongEncryption = 1 << 6
	flagUTF8             = 1 << 11 // names are in UTF-8
	flagMaskedHeader     = 1 << 13
)

// ErrCompressionMethod is returned for a zip compression method other than stored and deflated.
const ErrCompressionMethod = credential.UnacceptedFormError("a zip compression method other than stored and deflated")

const errEncrypted = credential.UnacceptedFormError("an encrypted zip entry")

// maxDeflateRatio is the maximum compression ratio that deflate can achieve.
const maxDeflateRatio = 1032

// A zipHeader is a central directory entry that has been checked against its local header.
type zipHeader struct {
	name                             string // decoded
	rawName                          []byte // as encoded
	method                           int
	compressedSize, uncompressedSize uint32
	crc                              uint32
	headerOffset, dataStart          int
	dataEnd, nextOffset              int  // nextOffset follows the data descriptor
	hasDescriptor                    bool // the local header says that a data descriptor follows
	isEndUnknown                     bool // a streaming reader must guess where the data ends
	hasTail                          bool // bytes follow the deflate stream; set by decompress
}

// readCentralDirectory reads the central directory and checks the local headers against it.
func readCentralDirectory(file []byte, b *budget.Budget) ([]zipHeader, error) {
	endOffset, err := findEndRecord(file)
	if err != nil {
		return nil, err
	}

	endRecord := file[endOffset:]
	if u16(endRecord[4:]) != 0 || u16(endRecord[6:]) != 0 || u16(endRecord[8:]) != u16(endRecord[10:]) {
		return nil, malformedError("the zip file spans several disks")
	}

	entryCount := uint64(u16(endRecord[10:]))
	dirSize := uint64(u32(endRecord[12:]))
	dirStart := uint64(u32(endRecord[16:]))
	locatorOffset := endOffset - zip64LocatorSize
	if locatorOffset >= 0 && bytes.HasPrefix(file[locatorOffset:], []byte("PK\x06\x07")) {
		endOffset, entryCount, dirSize, dirStart, err = readZip64End(
			file[:locatorOffset+zip64LocatorSize],
			entryCount,
			dirSize,
			dirStart,
		)
		if err != nil {
			return nil, err
		}
	}

	switch {
	case entryCount > MaxEntries:
		return nil, trust.Refuse(trust.TooLarge, "the zip file has %d entries, must have at most %d",
			entryCount, MaxEntries)
	case dirStart > uint64(endOffset) || dirSize != uint64(endOffset)-dirStart:
		return nil, malformedError("the central directory does not end where its end record begins")
	}

	rest := file[dirStart:endOffset]
	headers := make([]zipHeader, 0, entryCount)
	for range entryCount {
		h, length, err := readDirectoryEntry(rest)
		if err != nil {
			return nil, err
		}

		if err := h.readLocalHeader(file[:dirStart], b); err != nil {
			return nil, err
		}

		headers = append(headers, h)
		rest = rest[length:]
	}

	if len(rest) != 0 {
		return nil, malformedError("%d bytes of extra data follow the %d entries of the central directory",
			len(rest), entryCount)
	}

	if err := checkEntriesContiguous(file[:dirStart], headers); err != nil {
		return nil, err
	}

	for i := range headers { // entries do not overlap, so each byte is searched once
		if err := headers[i].checkNoEmbeddedRecord(file[:dirStart]); err != nil {
			return nil, err
		}
	}

	return headers, nil
}

// readZip64End reads the zip64 end record, whose locator is at the end of data, and returns its
// offset and values. The values must match those of the ordinary end record, except for zip64
// markers.
func readZip64End(
	data []byte,
	entryCount, dirSize, dirStart uint64,
) (endOffset int, count64, size64, start64 uint64, err error) {
	locator := data[len(data)-zip64LocatorSize:]
	offset := binary.LittleEndian.Uint64(locator[8:])
	locatorOffset := uint64(len(data) - zip64LocatorSize)
	if locatorOffset < zip64EndSize || offset > locatorOffset-zip64EndSize || u32(locator[4:]) != 0 {
		return 0, 0, 0, 0, malformedError("corrupt zip64 end record")
	}

	endOffset = int(offset)
	endRecord := data[endOffset : len(data)-zip64LocatorSize]
	count64 = binary.LittleEndian.Uint64(endRecord[32:])
	size64 = binary.LittleEndian.Uint64(endRecord[40:])
	start64 = binary.LittleEndian.Uint64(endRecord[48:])
	agree := func(narrow, sentinel, wide uint64) bool { return narrow == sentinel || narrow == wide }
	if !bytes.HasPrefix(endRecord, []byte("PK\x06\x06")) ||
		binary.LittleEndian.Uint64(endRecord[4:]) != uint64(len(endRecord)-12) ||
		u32(endRecord[16:]) != 0 ||
		u32(endRecord[20:]) != 0 ||
		binary.LittleEndian.Uint64(endRecord[24:]) != count64 ||
		!agree(entryCount, 0xffff, count64) ||
		!agree(dirSize, zip64Sentinel, size64) ||
		!agree(dirStart, zip64Sentinel, start64) {
		return 0, 0, 0, 0, malformedError("the zip64 end record is corrupt or contradicts the end record")
	}

	return endOffset, count64, size64, start64, nil
}

// resolveZip64Values replaces each zip64 marker in numbers with the next value from the zip64 extra
// field.
func resolveZip64Values(extra []byte, numbers ...*uint32) bool {
	for len(extra) >= 4 {
		id := u16(extra)
		size := u16(extra[2:])
		if size > len(extra)-4 {
			break
		}

		field := extra[4 : 4+size]
		extra = extra[4+size:]
		if id != zip64ExtraID {
			continue
		}

		for _, n := range numbers {
			if *n != zip64Sentinel {
				continue
			}

			if len(field) < 8 || binary.LittleEndian.Uint64(field) >= zip64Sentinel {
				return false
			}

			*n = uint32(binary.LittleEndian.Uint64(field))
			field = field[8:]
		}

		break
	}

	for _, n := range numbers {
		if *n == zip64Sentinel {
			return false
		}
	}

	return true
}

// hasConflictingPath reports whether an extra field names a different path. Some readers prefer
// that path.
func hasConflictingPath(extra []byte, path string) bool {
	const prefixSize = 5 // version, and the CRC of the header's path
	for len(extra) >= 4 {
		id := u16(extra)
		size := u16(extra[2:])
		if size > len(extra)-4 {
			return false
		}

		field := extra[4 : 4+size]
		if id == unicodePathExtraID && size >= prefixSize && string(field[prefixSize:]) != path {
			return true
		}

		extra = extra[4+size:]
	}

	return false
}

// findEndRecord finds the last end record, whose comment must extend to the end of the file. Some
// readers use the last record without checking the comment, so a record must not hide in the
// comment of another.
func findEndRecord(file []byte) (int, error) {
	minOffset := max(0, len(file)-endRecordSize-maxCommentBytes)
	offset := minOffset + bytes.LastIndex(file[minOffset:], []byte("PK\x05\x06"))
	if offset < minOffset || offset+endRecordSize > len(file) ||
		offset+endRecordSize+u16(file[offset+20:]) != len(file) {
		return 0, malformedError("not a zip file, or truncated: the end record of the central directory is missing")
	}

	return offset, nil
}

func readDirectoryEntry(rest []byte) (h zipHeader, length int, err error) {
	if len(rest) < directoryEntrySize || !bytes.HasPrefix(rest, []byte("PK\x01\x02")) {
		return h, 0, malformedError("corrupt central directory")
	}

	nameLength := u16(rest[28:])
	extraLength := u16(rest[30:])
	commentLength := u16(rest[32:])
	if length = directoryEntrySize + nameLength + extraLength + commentLength; length > len(rest) {
		return h, 0, malformedError("corrupt central directory")
	}

	h = zipHeader{
		rawName:          rest[directoryEntrySize : directoryEntrySize+nameLength],
		method:           u16(rest[10:]),
		crc:              u32(rest[16:]),
		compressedSize:   u32(rest[20:]),
		uncompressedSize: u32(rest[24:]),
	}
	h.name = string(h.rawName)
	if u16(rest[8:])&flagUTF8 == 0 { // without the flag, Chinese tools write GB 18030
		if text, ok := charset.Guess(h.rawName).Decode(h.rawName); ok {
			h.name = text
		}
	}

	offset := u32(rest[42:])
	sizesReadable := resolveZip64Values(
		rest[directoryEntrySize+nameLength:directoryEntrySize+nameLength+extraLength],
		&h.uncompressedSize,
		&h.compressedSize,
		&offset,
	)
	h.headerOffset = int(offset)
	switch {
	case hasConflictingPath(rest[directoryEntrySize+nameLength:directoryEntrySize+nameLength+extraLength], h.name):
		return h, 0, malformedError("the entry %.64q has a different path in its extra fields", h.name)
	case !sizesReadable:
		return h, 0, malformedError("a zip64 entry is corrupt or exceeds 4 GiB")
	case u16(rest[8:])&(flagEncrypted|flagStrongEncryption|flagMaskedHeader) != 0:
		return h, 0, errEncrypted
	case h.method != methodStored && h.method != methodDeflated:
		return h, 0, ErrCompressionMethod
	case h.method == methodStored && h.compressedSize != h.uncompressedSize:
		return h, 0, malformedError("a stored entry has different compressed and uncompressed sizes")
	case u16(rest[34:]) != 0:
		return h, 0, malformedError("a zip entry is on a different disk")
	}

	return h, length, nil
}

// inflaterPool pools flate readers, which need about 40 KiB each. A custom in-memory inflater would
// make a verdict on a large font 10% faster, which does not justify more code that parses untrusted
// input.
var inflaterPool = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// decompress returns the entry's content after checking its size and CRC against the directory.
func (h *zipHeader) decompress(archive []byte) (data []byte, err error) {
	compressed := archive[h.dataStart:h.dataEnd]
	data = compressed
	if h.method == methodDeflated {
		if uint64(h.uncompressedSize) > maxDeflateRatio*uint64(len(compressed)) {
			return nil, malformedError("the entry %.64q declares a size that is impossible for its compressed data",
				h.name)
		}

		source := bytes.NewReader(compressed)
		inflater := inflaterPool.Get().(io.Reader)
		defer inflaterPool.Put(inflater)

		if err := inflater.(flate.Resetter).Reset(source, nil); err != nil {
			return nil, malformedError("the entry %.64q is corrupt", h.name)
		}

		data = make([]byte, h.uncompressedSize)
		if _, err := io.ReadFull(inflater, data); err != nil {
			return nil, malformedError("the entry %.64q is corrupt", h.name)
		}

		var extraByte [1]byte
		n, err := inflater.Read(extraByte[:])
		h.hasTail = source.Len() > 0
		if n != 0 || err != io.EOF || (h.hasTail && !h.isHarmlessTail(archive, source.Len())) {
			return nil, malformedError("the entry %.64q does not have its declared size", h.name)
		}
	}

	if crc32.ChecksumIEEE(data) != h.crc {
		return nil, malformedError("the entry %.64q is corrupt: CRC mismatch", h.name)
	}

	return data, nil
}
