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
	endSize       = 22 // end of central directory, without its comment
	directorySize = 46 // an entry of the central directory, without its names
	localSize     = 30 // a local header, without its names
	maxComment    = 1<<16 - 1
	zip64Sentinel = 0xffffffff
	zip64Extra    = 1      // id of the extra field
	pathExtra     = 0x7075 // ID of the Unicode path extra field
	locatorSize   = 20     // of the zip64 end record
	zip64EndSize  = 56     // of the zip64 end record, without extensions

	stored   = 0
	deflated = 8

	flagEncrypted  = 1 << 0
	flagDescriptor = 1 << 3 // sizes follow the data
	flagStrong     = 1 << 6
	flagUTF8       = 1 << 11 // names are in UTF-8
	flagMasked     = 1 << 13
)

// ErrMethod is returned for a zip compression method other than stored and deflated.
const ErrMethod = credential.UnacceptedFormError("a zip compression method other than stored and deflated")

const errEncrypted = credential.UnacceptedFormError("an encrypted zip entry")

// deflateRatio is the maximum compression ratio that deflate can achieve.
const deflateRatio = 1032

// A header is a central directory entry that has been checked against its local header.
type header struct {
	name                     string // decoded
	rawName                  []byte // as encoded
	method                   int
	compressed, uncompressed uint32
	crc                      uint32
	offset, begin            int  // of the local header, and of the data
	end, next                int  // after the data, and after its descriptor
	hasDescriptor            bool // the local header says that a data descriptor follows
	endUnknown               bool // a streaming reader must guess where the data ends
	tail                     bool // bytes follow the deflate stream; set by decompress
}

// readDirectory reads the central directory and checks the local headers against it.
func readDirectory(file []byte, b *budget.Budget) ([]header, error) {
	at, err := findEnd(file)
	if err != nil {
		return nil, err
	}

	end := file[at:]
	if u16(end[4:]) != 0 || u16(end[6:]) != 0 || u16(end[8:]) != u16(end[10:]) {
		return nil, malformed("the zip file spans several disks")
	}

	count := uint64(u16(end[10:]))
	size := uint64(u32(end[12:]))
	begin := uint64(u32(end[16:]))
	if locator := at - locatorSize; locator >= 0 && bytes.HasPrefix(file[locator:], []byte("PK\x06\x07")) {
		if at, count, size, begin, err = readZip64End(file[:locator+locatorSize], count, size, begin); err != nil {
			return nil, err
		}
	}

	switch {
	case count > MaxEntries:
		return nil, trust.Refuse(trust.TooLarge, "%d entries, want at most %d", count, MaxEntries)
	case begin > uint64(at) || size != uint64(at)-begin:
		return nil, malformed("the central directory does not end where its end record begins")
	}

	rest := file[begin:at]
	headers := make([]header, 0, count)
	for range count {
		h, length, err := readEntry(rest)
		if err != nil {
			return nil, err
		}

		if err := h.readLocal(file[:begin], b); err != nil {
			return nil, err
		}

		headers = append(headers, h)
		rest = rest[length:]
	}

	if len(rest) != 0 {
		return nil, malformed("%d bytes after the %d entries of the central directory", len(rest), count)
	}

	if err := checkExtents(file[:begin], headers); err != nil {
		return nil, err
	}

	for i := range headers { // entries do not overlap, so each byte is searched once
		if err := headers[i].checkRecords(file[:begin]); err != nil {
			return nil, err
		}
	}

	return headers, nil
}

// readZip64End reads the zip64 end record, whose locator ends before, and returns its offset and
// values. The values must match those of the ordinary end record, except for zip64 markers.
func readZip64End(before []byte, count, size, begin uint64) (at int, count64, size64, begin64 uint64, err error) {
	locator := before[len(before)-locatorSize:]
	offset := binary.LittleEndian.Uint64(locator[8:])
	room := uint64(len(before) - locatorSize)
	if room < zip64EndSize || offset > room-zip64EndSize || u32(locator[4:]) != 0 {
		return 0, 0, 0, 0, malformed("damaged zip64 end record")
	}

	at = int(offset)
	end := before[at : len(before)-locatorSize]
	count64 = binary.LittleEndian.Uint64(end[32:])
	size64 = binary.LittleEndian.Uint64(end[40:])
	begin64 = binary.LittleEndian.Uint64(end[48:])
	agree := func(narrow, mark, wide uint64) bool { return narrow == mark || narrow == wide }
	if !bytes.HasPrefix(end, []byte("PK\x06\x06")) || binary.LittleEndian.Uint64(end[4:]) != uint64(len(end)-12) ||
		u32(end[16:]) != 0 || u32(end[20:]) != 0 || binary.LittleEndian.Uint64(end[24:]) != count64 ||
		!agree(count, 0xffff, count64) || !agree(size, zip64Sentinel, size64) || !agree(begin, zip64Sentinel, begin64) {
		return 0, 0, 0, 0, malformed("damaged zip64 end record, or one that contradicts the end record")
	}

	return at, count64, size64, begin64, nil
}

// readZip64 replaces each zip64 marker in numbers with the next value from the zip64 extra field.
func readZip64(extra []byte, numbers ...*uint32) bool {
	for len(extra) >= 4 {
		id := u16(extra)
		size := u16(extra[2:])
		if size > len(extra)-4 {
			break
		}

		field := extra[4 : 4+size]
		extra = extra[4+size:]
		if id != zip64Extra {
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

// otherPath reports whether an extra field names a different path. Some readers prefer that path.
func otherPath(extra []byte, path string) bool {
	const before = 5 // version, and the CRC of the header's path
	for len(extra) >= 4 {
		id := u16(extra)
		size := u16(extra[2:])
		if size > len(extra)-4 {
			return false
		}

		if field := extra[4 : 4+size]; id == pathExtra && size >= before && string(field[before:]) != path {
			return true
		}

		extra = extra[4+size:]
	}

	return false
}

// findEnd finds the last end record, whose comment must extend to the end of the file. Some readers use
// the last record without checking the comment, so a record must not hide in the comment of another.
func findEnd(file []byte) (int, error) {
	lowest := max(0, len(file)-endSize-maxComment)
	at := lowest + bytes.LastIndex(file[lowest:], []byte("PK\x05\x06"))
	if at < lowest || at+endSize > len(file) || at+endSize+u16(file[at+20:]) != len(file) {
		return 0, malformed("not a zip file, or truncated: no end of the central directory")
	}

	return at, nil
}

func readEntry(rest []byte) (h header, length int, err error) {
	if len(rest) < directorySize || !bytes.HasPrefix(rest, []byte("PK\x01\x02")) {
		return h, 0, malformed("damaged central directory")
	}

	name := u16(rest[28:])
	extra := u16(rest[30:])
	comment := u16(rest[32:])
	if length = directorySize + name + extra + comment; length > len(rest) {
		return h, 0, malformed("damaged central directory")
	}

	h = header{
		rawName:      rest[directorySize : directorySize+name],
		method:       u16(rest[10:]),
		crc:          u32(rest[16:]),
		compressed:   u32(rest[20:]),
		uncompressed: u32(rest[24:]),
	}
	h.name = string(h.rawName)
	if u16(rest[8:])&flagUTF8 == 0 { // without the flag, Chinese tools write GB 18030
		if text, ok := charset.Guess(h.rawName).Decode(h.rawName); ok {
			h.name = text
		}
	}

	offset := u32(rest[42:])
	sound := readZip64(rest[directorySize+name:directorySize+name+extra], &h.uncompressed, &h.compressed, &offset)
	h.offset = int(offset)
	switch {
	case otherPath(rest[directorySize+name:directorySize+name+extra], h.name):
		return h, 0, malformed("the entry %.64q has another path in its extra fields", h.name)
	case !sound:
		return h, 0, malformed("a damaged zip64 entry, or one above 4 GiB")
	case u16(rest[8:])&(flagEncrypted|flagStrong|flagMasked) != 0:
		return h, 0, errEncrypted
	case h.method != stored && h.method != deflated:
		return h, 0, ErrMethod
	case h.method == stored && h.compressed != h.uncompressed:
		return h, 0, malformed("a stored entry with two sizes")
	case u16(rest[34:]) != 0:
		return h, 0, malformed("an entry on another disk")
	}

	return h, length, nil
}

// inflaters pools flate readers, which need about 40 KiB each. A custom in-memory inflater would make a
// verdict on a large font 10% faster, which does not justify more code that parses untrusted input.
var inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// decompress returns the entry's content after checking its size and CRC against the directory.
func (h *header) decompress(file []byte) (data []byte, err error) {
	compressed := file[h.begin:h.end]
	data = compressed
	if h.method == deflated {
		if uint64(h.uncompressed) > deflateRatio*uint64(len(compressed)) {
			return nil, malformed("the entry %.64q claims a size that its data cannot have", h.name)
		}

		source := bytes.NewReader(compressed)
		r := inflaters.Get().(io.Reader)
		defer inflaters.Put(r)

		if err := r.(flate.Resetter).Reset(source, nil); err != nil {
			return nil, malformed("the entry %.64q is damaged", h.name)
		}

		data = make([]byte, h.uncompressed)
		if _, err := io.ReadFull(r, data); err != nil {
			return nil, malformed("the entry %.64q is damaged", h.name)
		}

		var more [1]byte
		n, err := r.Read(more[:])
		h.tail = source.Len() > 0
		if n != 0 || err != io.EOF || (h.tail && !h.harmlessTail(file, source.Len())) {
			return nil, malformed("the entry %.64q does not have its declared size", h.name)
		}
	}

	if crc32.ChecksumIEEE(data) != h.crc {
		return nil, malformed("the entry %.64q is damaged: CRC mismatch", h.name)
	}

	return data, nil
}
