package listpatch

import (
	"bytes"
	"iter"
)

// entryPrefix starts each anchor in a payload as list.List.Payload writes it. A payload with other
// formatting still gets a correct patch, only a larger one.
var entryPrefix = []byte(`{"id":`)

const (
	// minEntryBytes is less than the size of any anchor. It bounds the number of entries.
	minEntryBytes = 256
	// maxKeyBytes is enough for entryPrefix and the longest id.
	maxKeyBytes = 80
	// minCopyBytes is the length of the shortest range that is worth a piece.
	minCopyBytes = 32
)

// diff returns pieces that turn base into payload, in time linear in their sizes. It compares each
// anchor with the base's anchor of the same id, and copies their common prefix. The certificate
// precedes the fields that change, so it is copied even if the anchor has changed. The texts are
// slices of payload.
func diff(base, payload []byte) []piece {
	baseOffsetByKey := make(map[string]int)
	for offset, entry := range entries(base) {
		baseOffsetByKey[string(keyOf(entry))] = offset
	}

	pieces := []piece{{}}
	for offset, entry := range entries(payload) {
		baseOffset := baseOffsetByKey[string(keyOf(entry))]
		copyLen := commonPrefixLen(base[baseOffset:], entry)
		start := uint64(baseOffset)    //nolint:gosec // not negative
		end := start + uint64(copyLen) //nolint:gosec // not negative
		last := &pieces[len(pieces)-1]
		switch {
		case copyLen < minCopyBytes || len(pieces) == maxPieces:
			last.Text = payload[offset-len(last.Text) : offset+len(entry)]
		case last.End == start && len(last.Text) == 0:
			last.End = end
			last.Text = entry[copyLen:]
		default:
			pieces = append(pieces, piece{Start: start, End: end, Text: entry[copyLen:]})
		}
	}

	return pieces
}

// entries splits a payload before each anchor, and yields the parts with their offsets.
func entries(payload []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for offset := 0; offset < len(payload); {
			entry := payload[offset:]
			skip := 0 // the header before the first anchor may be short
			if bytes.HasPrefix(entry, entryPrefix) {
				skip = min(minEntryBytes, len(entry))
			}

			if i := bytes.Index(entry[skip:], entryPrefix); i >= 0 {
				entry = entry[:skip+i]
			}

			if !yield(offset, entry) {
				return
			}

			offset += len(entry)
		}
	}
}

// keyOf returns the first member of an entry, which is an anchor's id.
func keyOf(entry []byte) []byte {
	key, _, _ := bytes.Cut(entry[:min(maxKeyBytes, len(entry))], []byte(","))
	return key
}

func commonPrefixLen(a, b []byte) int {
	if bytes.HasPrefix(a, b) { // the usual case, and much faster than the loop
		return len(b)
	}

	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}

	return n
}
