package objects

import "bytes"

const (
	startxref = "startxref"
	eof       = "%%EOF"
	// tailWithin bounds the bytes from a revision's "startxref" to its end. Without padding there
	// are about 25.
	tailWithin = 1024
)

// EndsRevision reports whether the first end bytes of the file are one of its revisions: they end
// with "startxref", the offset of a section in this File's chain, "%%EOF" and nothing but white
// space. end may have any value.
func (f *File) EndsRevision(end int) bool {
	if end < 0 || end > len(f.data) {
		return false
	}

	tail := f.data[max(0, end-tailWithin):end]
	at := bytes.LastIndex(tail, []byte(startxref))
	if at < 0 {
		return false
	}

	s := scanner{data: tail, at: at + len(startxref)}
	offset, err := s.count()
	return err == nil && f.sections[offset] && offset < end && string(bytes.Trim(tail[s.at:], whiteSpace)) == eof
}

// Earlier returns the longest prefix of data that lacks data's last "startxref" and ends with
// "%%EOF" and its line end, or nil. That is the previous revision, if there is one; only Open can
// tell. It serves when an update is damaged or hides what came before. It scans the bytes that it
// drops, so going back through a whole file is one pass.
func Earlier(data []byte) []byte {
	at := bytes.LastIndex(data[:max(0, bytes.LastIndex(data, []byte(startxref)))], []byte(eof))
	if at < 0 {
		return nil
	}

	return data[:afterLineEnd(data, at+len(eof))]
}

// afterLineEnd returns the offset after the CR, LF or CR LF at data[at:], or at if there is none.
func afterLineEnd(data []byte, at int) int {
	for _, c := range []byte("\r\n") {
		if at < len(data) && data[at] == c {
			at++
		}
	}

	return at
}
