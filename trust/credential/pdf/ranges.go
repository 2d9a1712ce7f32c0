package pdf

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A span is the byte range [0 from to end−to]: all bytes before end, except for the gap from from to to.
type span struct{ from, to, end int }

// spanOf returns the span of the four numbers of a /ByteRange, and whether they have that form.
func spanOf(n [4]int64) (span, bool) {
	const limit = 1 << 30
	if n[0] != 0 || n[1] <= 0 || n[2] <= n[1] || n[2] > limit || n[3] <= 0 || n[3] >= limit {
		return span{}, false
	}
	return span{int(n[1]), int(n[2]), int(n[2] + n[3])}, true
}

func (s span) compare(other span) int {
	return cmp.Or(s.end-other.end, s.from-other.from, s.to-other.to)
}

// parts returns the signed bytes. They share memory with file.
func (s span) parts(file []byte) [][]byte { return [][]byte{file[:s.from], file[s.to:s.end]} }

func (s span) size() int { return s.end - (s.to - s.from) }

// delimited reports whether the gap begins and ends like a hexadecimal string.
func (s span) delimited(file []byte) bool {
	return s.to <= len(file) && file[s.from] == '<' && file[s.to-1] == '>'
}

// endsRevision reports whether the span ends where the file or one of its revisions ends.
func (s span) endsRevision(file []byte) bool {
	return s.end == len(file) || s.end < len(file) && endsWithMarker(file[:s.end])
}

const whitespace = "\x00\t\n\f\r "

func endsWithMarker(file []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(file[max(0, len(file)-1024):], whitespace), []byte("%%EOF"))
}

// A declaration is text that reads like a /ByteRange entry. It need not belong to a signature.
type declaration struct {
	span
	at int
}

// covered reports whether file contains the span, and the span its own declaration. That holds for a real signature, whatever happens
// to the bytes that it does not sign.
func (d declaration) covered(file []byte) bool {
	return d.end <= len(file) && d.at < d.end && (d.at < d.from || d.at >= d.to)
}

// declarations searches the raw bytes. It does not depend on the cross-reference data, which appended bytes can replace or break.
func declarations(file []byte, b *budget.Budget) (found []declaration, err error) {
	const key = "/ByteRange"
	if err := b.Take(len(file), 1); err != nil { // a search for a constant takes a fraction of a nanosecond a byte
		return nil, err
	}
	for at := 0; ; {
		skip := bytes.Index(file[at:], []byte(key))
		if skip < 0 {
			return found, nil
		}
		at += skip + len(key)
		if err := b.Take(4, budget.Element); err != nil {
			return nil, err
		}
		if s, ok := spanOf(fourNumbers(file[at:min(len(file), at+256)])); ok {
			found = append(found, declaration{s, at})
		}
	}
}

// fourNumbers reads "[a b c d" at the start of text. It returns zeros if text starts otherwise.
func fourNumbers(text []byte) (n [4]int64) {
	text, ok := bytes.CutPrefix(bytes.TrimLeft(text, whitespace), []byte("["))
	if !ok {
		return n
	}
	for i := range n {
		text = bytes.TrimLeft(text, whitespace+"+")
		for ; len(text) > 0 && text[0] >= '0' && text[0] <= '9' && n[i] < 1<<40; text = text[1:] {
			n[i] = n[i]*10 + int64(text[0]-'0')
		}
	}
	return n
}

// digests returns the ranges of the spans, which it sorts, without repetitions.
func digests(file []byte, spans []span, b *budget.Budget) (map[span]trust.Digest, []credential.Range, error) {
	slices.SortFunc(spans, span.compare)
	by := make(map[span]trust.Digest, len(spans))
	var all []credential.Range
	for _, s := range slices.Compact(spans) {
		if err := b.Take(s.size(), budget.Byte); err != nil {
			return nil, nil, err
		}
		by[s] = sm3.Sum(s.parts(file)...)
		all = append(all, credential.Range{Digest: by[s], End: s.end})
	}
	return by, all, nil
}
