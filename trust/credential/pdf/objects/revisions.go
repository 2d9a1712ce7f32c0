package objects

import "bytes"

const (
	startxref = "startxref"
	eofMarker = "%%EOF"
	// maxTailBytes bounds the bytes from a revision's "startxref" to its end. Without padding there
	// are about 25.
	maxTailBytes = 1024
)

// EndsRevision reports whether the first end bytes of the file are one of its revisions: they end
// with "startxref", the offset of a section in this File's chain, "%%EOF" and nothing but white
// space. end may have any value.
func (f *File) EndsRevision(end int) bool {
	if end < 0 || end > len(f.data) {
		return false
	}

	tail := f.data[max(0, end-maxTailBytes):end]
	keywordOffset := bytes.LastIndex(tail, []byte(startxref))
	if keywordOffset < 0 {
		return false
	}

	s := scanner{data: tail, pos: keywordOffset + len(startxref)}
	offset, err := s.readUnsigned()
	return err == nil && f.sectionOffsets[offset] && offset < end &&
		string(bytes.Trim(tail[s.pos:], whiteSpace)) == eofMarker
}

// PreviousRevision returns the longest prefix of data that excludes the last "startxref" and ends
// with "%%EOF" and its line end, or nil. That prefix is the previous revision, if there is one;
// only Open can tell. PreviousRevision is useful when an update is corrupt or hides earlier
// content. It scans only the bytes that it drops, so going back through a whole file takes one
// pass.
func PreviousRevision(data []byte) []byte {
	eofOffset := bytes.LastIndex(data[:max(0, bytes.LastIndex(data, []byte(startxref)))], []byte(eofMarker))
	if eofOffset < 0 {
		return nil
	}

	return data[:skipLineEnd(data, eofOffset+len(eofMarker))]
}

// skipLineEnd returns the offset after the CR, LF or CR LF at data[pos:], or pos if there is none.
func skipLineEnd(data []byte, pos int) int {
	for _, c := range []byte("\r\n") {
		if pos < len(data) && data[pos] == c {
			pos++
		}
	}

	return pos
}
