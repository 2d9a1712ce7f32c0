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

// records lists the record signatures that streaming readers search for when an entry's length is
// unknown.
var records = []string{"PK\x01\x02", "PK\x03\x04", "PK\x05\x06", "PK\x06\x06", "PK\x07\x08"}

// readLocal checks the local header against the directory entry. before is the file up to the
// central directory.
func (h *header) readLocal(before []byte, b *budget.Budget) error {
	if h.offset > len(before)-localSize || !bytes.HasPrefix(before[h.offset:], []byte("PK\x03\x04")) {
		return malformed("the entry %.64q has no local header", h.name)
	}

	local := before[h.offset:]
	flags := u16(local[6:])
	name := u16(local[26:])
	extra := u16(local[28:])
	h.begin = h.offset + localSize + name + extra
	h.end = h.begin + int(h.compressed)
	h.hasDescriptor = flags&flagDescriptor != 0
	if h.begin > len(before) || h.end > len(before) {
		return malformed("the entry %.64q extends beyond the data", h.name)
	}

	if err := b.Charge(name+extra, budget.Byte); err != nil { // many entries may name one header
		return err
	}

	extras := local[localSize+name : localSize+name+extra]
	switch {
	case !bytes.Equal(local[localSize:localSize+name], h.rawName) || u16(local[8:]) != h.method:
		return malformed("the entry %.64q does not match its local header", h.name)
	case otherPath(extras, h.name):
		return malformed("the entry %.64q has another path in its extra fields", h.name)
	case flags&(flagEncrypted|flagStrong|flagMasked) != 0:
		return errEncrypted
	}

	// The CRC is not compared. A wrong CRC can make a reader reject the entry, but cannot change
	// its content.
	compressed := u32(local[18:])
	uncompressed := u32(local[22:])
	sound := readZip64(extras, &uncompressed, &compressed) || h.hasDescriptor
	declared := compressed == h.compressed && uncompressed == h.uncompressed

	// Streaming writers do not know the sizes yet and write zero or the zip64 marker.
	fits := func(declared, size uint32) bool {
		return declared == size || declared == 0 || (declared == zip64Sentinel && h.hasDescriptor)
	}
	if !sound || !fits(compressed, h.compressed) || !fits(uncompressed, h.uncompressed) {
		return malformed("the entry %.64q has other sizes in its local header", h.name)
	}

	// Sizes may be missing, and readers ignore them if a descriptor follows. A deflated entry with
	// a descriptor delimits itself. Otherwise a streaming reader stops at the next record
	// signature, even one that starts in the entry's last bytes.
	h.endUnknown = (!declared || h.hasDescriptor) && (h.method != deflated || !h.hasDescriptor)
	return nil
}

// checkRecords rejects an entry of unknown length if it contains a record signature.
func (h *header) checkRecords(before []byte) error {
	if !h.endUnknown {
		return nil
	}

	data := before[h.begin:min(h.end+3, len(before))]
	if containsRecord(data) {
		return malformed("the entry %.64q contains a zip record, and its local header does not give its length", h.name)
	}

	return nil
}

// maxTail limits the bytes after a deflate stream, apart from zeros at their end. The trailer of
// zlib has 4, and that of gzip 8.
const maxTail = 16

// harmlessTail reports whether the last n bytes of the entry, which follow its deflate stream, may
// be ignored. Some vendors leave a checksum or padding there. A streaming reader takes these bytes
// for the descriptor or the next header, and so loses its place. No record may therefore start in
// them, and no entry in the real descriptor.
func (h *header) harmlessTail(file []byte, n int) bool {
	const overlap = len("PK\x03\x04") - 1 // the central directory follows, so the file has these bytes
	return len(bytes.TrimRight(file[h.end-n:h.end], "\x00")) <= maxTail &&
		!containsRecord(file[h.end-n:h.end+overlap]) &&
		!bytes.Contains(file[h.end:h.next+overlap], []byte("PK\x03\x04"))
}

func containsRecord(data []byte) bool {
	return slices.ContainsFunc(records, func(r string) bool { return bytes.Contains(data, []byte(r)) })
}

// checkExtents requires the entries to be contiguous from the first byte to the directory. Overlaps
// enable zip bombs, and gaps can hide unlisted entries. Padding is rejected too, because streaming
// readers stop at it.
func checkExtents(before []byte, headers []header) error {
	order := make([]*header, len(headers))
	for i := range headers {
		order[i] = &headers[i]
	}

	slices.SortFunc(order, func(a, b *header) int { return a.offset - b.offset })
	next := len(before)
	for _, h := range slices.Backward(order) {
		if h.end > next {
			return malformed("entries share bytes at offset %d", next)
		}

		if after := before[h.end:next]; (len(after) > 0 || h.hasDescriptor) && !h.isDescriptor(after) {
			return malformed("the entry %.64q is followed by %d bytes that are not its data descriptor",
				h.name, len(after))
		}

		h.next = next
		next = h.offset
	}

	if next != 0 {
		return malformed("%d bytes before the first entry", next)
	}

	return nil
}

// isDescriptor reports whether record is the entry's data descriptor: an optional signature, the
// CRC and both sizes (8 bytes each in zip64).
func (h *header) isDescriptor(record []byte) bool {
	record = bytes.TrimPrefix(record, []byte("PK\x07\x08"))
	switch len(record) {
	case 12:
		return u32(record) == h.crc && u32(record[4:]) == h.compressed && u32(record[8:]) == h.uncompressed
	case 20:
		return u32(record) == h.crc && binary.LittleEndian.Uint64(record[4:]) == uint64(h.compressed) &&
			binary.LittleEndian.Uint64(record[12:]) == uint64(h.uncompressed)
	}

	return false
}
