package ofd

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/hutong-project/hutong/trust/budget"
)

// Some readers never look at the directory: they take one local header after the other, from the first byte on, and of two
// entries with one path the last. What stands here makes sure that they find the same entries.

// records are the signatures that such readers look for where nothing says how long an entry is.
var records = []string{"PK\x01\x02", "PK\x03\x04", "PK\x05\x06", "PK\x06\x06", "PK\x07\x08"}

// readLocal holds the local header to what the directory says. before is the file up to the central directory.
func (h *header) readLocal(before []byte, b *budget.Budget) error {
	if h.offset > len(before)-localSize || !bytes.HasPrefix(before[h.offset:], []byte("PK\x03\x04")) {
		return malformed("the entry %.64q has no local header", h.name)
	}
	local := before[h.offset:]
	flags, name, extra := u16(local[6:]), u16(local[26:]), u16(local[28:])
	h.begin = h.offset + localSize + name + extra
	h.end = h.begin + int(h.compressed)
	h.hasDescriptor = flags&flagDescriptor != 0
	if h.begin > len(before) || h.end > len(before) {
		return malformed("the entry %.64q reaches beyond the data", h.name)
	}
	if err := b.Take(name+extra, budget.Byte); err != nil { // many entries may name one header
		return err
	}
	extras := local[localSize+name : localSize+name+extra]
	switch {
	case !bytes.Equal(local[localSize:localSize+name], h.rawName) || u16(local[8:]) != h.method:
		return malformed("the entry %.64q is another one in its local header", h.name)
	case otherPath(extras, h.name):
		return malformed("the entry %.64q has another path in its extra fields", h.name)
	case flags&(flagEncrypted|flagStrong|flagMasked) != 0:
		return malformed("an encrypted zip entry")
	}
	// A wrong CRC can make a reader refuse the entry, not show another one.
	packed, unpacked := u32(local[18:]), u32(local[22:])
	sound := readZip64(extras, &unpacked, &packed) || h.hasDescriptor
	told := packed == h.compressed && unpacked == h.uncompressed
	// Tools that do not know a size yet write none, or the mark of one that is too large.
	fits := func(told, size uint32) bool { return told == size || told == 0 || told == zip64Mark && h.hasDescriptor }
	if !sound || !fits(packed, h.compressed) || !fits(unpacked, h.uncompressed) {
		return malformed("the entry %.64q has other sizes in its local header", h.name)
	}
	// Sizes may be missing, and do not count where a descriptor follows. A deflated entry with a descriptor ends by itself;
	// of any other a reader can only guess the end, by the next record that it sees, also one that begins in the last bytes.
	h.endUnknown = (!told || h.hasDescriptor) && (h.method != deflated || !h.hasDescriptor)
	return nil
}

// checkRecords holds an entry whose end can only be guessed to having none of the records that readers look for.
func (h *header) checkRecords(before []byte) error {
	if !h.endUnknown {
		return nil
	}
	data := before[h.begin:min(h.end+3, len(before))]
	if containsRecord(data) {
		return malformed("the entry %.64q holds a zip record, and its local header does not say where it ends", h.name)
	}
	return nil
}

func containsRecord(data []byte) bool {
	return slices.ContainsFunc(records, func(r string) bool { return bytes.Contains(data, []byte(r)) })
}

// checkExtents holds the entries to standing one after the other, from the first byte to the directory. Where they share
// bytes, a small file unpacks without end; between them an entry could hide that the directory does not list. Padding is
// refused as well: it ends the file for readers that stream.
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
			return malformed("the entry %.64q is followed by %d bytes that are not its data descriptor", h.name, len(after))
		}
		next = h.offset
	}
	if next != 0 {
		return malformed("%d bytes before the first entry", next)
	}
	return nil
}

// describes reports whether record is the entry's data descriptor: its CRC and its sizes, these in 8 bytes each where the
// tool writes zip64, with or without a signature in front.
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
