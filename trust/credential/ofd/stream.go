package ofd

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
)

// Streaming zip readers ignore the central directory. They read the local headers in order, and the
// last entry with a given path wins. The checks in this file ensure that such readers see the same
// entries as this package.

// recordSignatures lists the record signatures that streaming readers search for when an entry's
// length is unknown.
var recordSignatures = []string{"PK\x01\x02", "PK\x03\x04", "PK\x05\x06", "PK\x06\x06", "PK\x07\x08"}

// readLocalHeader checks the local header against the directory entry. body is the file up to the
// central directory.
func (h *zipHeader) readLocalHeader(body []byte, b *budget.Budget) error {
	if h.headerOffset > len(body)-localHeaderSize || !bytes.HasPrefix(body[h.headerOffset:], []byte("PK\x03\x04")) {
		return malformedError("the entry %.64q has no local header", h.name)
	}

	localHeader := body[h.headerOffset:]
	flags := u16(localHeader[6:])
	nameLength := u16(localHeader[26:])
	extraLength := u16(localHeader[28:])
	h.dataStart = h.headerOffset + localHeaderSize + nameLength + extraLength
	h.dataEnd = h.dataStart + int(h.compressedSize)
	h.hasDescriptor = flags&flagDescriptor != 0
	if h.dataStart > len(body) || h.dataEnd > len(body) {
		return malformedError("the entry %.64q extends beyond the data", h.name)
	}

	if err := b.Charge(nameLength+extraLength, budget.CostPerByte); err != nil { // many entries may name one header
		return err
	}

	extraFields := localHeader[localHeaderSize+nameLength : localHeaderSize+nameLength+extraLength]
	switch {
	case !bytes.Equal(localHeader[localHeaderSize:localHeaderSize+nameLength], h.rawName) ||
		u16(localHeader[8:]) != h.method:
		return malformedError("the entry %.64q does not match its local header", h.name)
	case hasConflictingPath(extraFields, h.name):
		return malformedError("the entry %.64q has a different path in its extra fields", h.name)
	case flags&(flagEncrypted|flagStrongEncryption|flagMaskedHeader) != 0:
		return errEncrypted
	}

	// The CRC is not compared. A wrong CRC can make a reader reject the entry, but cannot change
	// its content.
	compressedSize := u32(localHeader[18:])
	uncompressedSize := u32(localHeader[22:])
	sizesReadable := resolveZip64Values(extraFields, &uncompressedSize, &compressedSize) || h.hasDescriptor
	sizesDeclared := compressedSize == h.compressedSize && uncompressedSize == h.uncompressedSize

	// Streaming writers do not know the sizes yet and write zero or the zip64 marker.
	isConsistent := func(declared, size uint32) bool {
		return declared == size || declared == 0 || (declared == zip64Sentinel && h.hasDescriptor)
	}
	if !sizesReadable || !isConsistent(compressedSize, h.compressedSize) ||
		!isConsistent(uncompressedSize, h.uncompressedSize) {
		return malformedError("the entry %.64q has different sizes in its local header", h.name)
	}

	// Sizes may be missing, and readers ignore them if a descriptor follows. A deflated entry with
	// a descriptor delimits itself. Otherwise a streaming reader stops at the next record
	// signature, even one that starts in the entry's last bytes.
	h.isEndUnknown = (!sizesDeclared || h.hasDescriptor) && (h.method != methodDeflated || !h.hasDescriptor)
	return nil
}

// checkNoEmbeddedRecord rejects an entry of unknown length if it contains a record signature.
func (h *zipHeader) checkNoEmbeddedRecord(body []byte) error {
	if !h.isEndUnknown {
		return nil
	}

	data := body[h.dataStart:min(h.dataEnd+3, len(body))]
	if containsRecordSignature(data) {
		return malformedError("the entry %.64q contains a zip record, and its local header does not give its length",
			h.name)
	}

	return nil
}

// maxTailBytes limits the bytes after a deflate stream, apart from zeros at their end. The trailer
// of zlib has 4, and the trailer of gzip has 8.
const maxTailBytes = 16

// isHarmlessTail reports whether the last tailSize bytes of the entry, which follow its deflate
// stream, may be ignored. Some vendors leave a checksum or padding there. A streaming reader takes
// these bytes for the descriptor or the next header, and so loses its place. Therefore no record
// may start in these bytes, and no entry may start in the real descriptor.
func (h *zipHeader) isHarmlessTail(file []byte, tailSize int) bool {
	const overlap = len("PK\x03\x04") - 1 // the central directory follows, so the file has these bytes
	return len(bytes.TrimRight(file[h.dataEnd-tailSize:h.dataEnd], "\x00")) <= maxTailBytes &&
		!containsRecordSignature(file[h.dataEnd-tailSize:h.dataEnd+overlap]) &&
		!bytes.Contains(file[h.dataEnd:h.nextOffset+overlap], []byte("PK\x03\x04"))
}

func containsRecordSignature(data []byte) bool {
	return slices.ContainsFunc(recordSignatures, func(r string) bool { return bytes.Contains(data, []byte(r)) })
}

// checkEntriesContiguous requires the entries to be contiguous from the first byte to the
// directory. Overlaps enable zip bombs, and gaps can hide unlisted entries. Padding is rejected
// too, because streaming readers stop at it.
func checkEntriesContiguous(body []byte, headers []zipHeader) error {
	byOffset := make([]*zipHeader, len(headers))
	for i := range headers {
		byOffset[i] = &headers[i]
	}

	slices.SortFunc(byOffset, func(a, b *zipHeader) int { return a.headerOffset - b.headerOffset })
	nextOffset := len(body)
	for _, h := range slices.Backward(byOffset) {
		if h.dataEnd > nextOffset {
			return malformedError("entries overlap at offset %d", nextOffset)
		}

		if gap := body[h.dataEnd:nextOffset]; (len(gap) > 0 || h.hasDescriptor) && !h.isDescriptor(gap) {
			return malformedError("the entry %.64q is followed by %d bytes that are not its data descriptor",
				h.name, len(gap))
		}

		h.nextOffset = nextOffset
		nextOffset = h.headerOffset
	}

	if nextOffset != 0 {
		return malformedError("the archive has %d bytes of extra data before the first entry", nextOffset)
	}

	return nil
}

// isDescriptor reports whether record is the entry's data descriptor: an optional signature, the
// CRC and both sizes (8 bytes each in zip64).
func (h *zipHeader) isDescriptor(record []byte) bool {
	record = bytes.TrimPrefix(record, []byte("PK\x07\x08"))
	switch len(record) {
	case 12:
		return u32(record) == h.crc && u32(record[4:]) == h.compressedSize && u32(record[8:]) == h.uncompressedSize
	case 20:
		return u32(record) == h.crc && binary.LittleEndian.Uint64(record[4:]) == uint64(h.compressedSize) &&
			binary.LittleEndian.Uint64(record[12:]) == uint64(h.uncompressedSize)
	}

	return false
}
