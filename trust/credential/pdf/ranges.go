package pdf

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The limits of one file. The most that a real one had are 12 signatures.
const (
	maxRanges = 64       // declarations, and signatures
	maxHashed = 48 << 20 // bytes of all ranges together: half the budget of a request
)

var errTooManyRanges = trust.Refuse(trust.TooLarge, "the PDF has more than %d byte ranges, or more than %d MiB in them",
	maxRanges, maxHashed>>20)

// A span is the byte range [0 from to end−to]: all bytes before end, except for the gap from from
// to to.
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

const whitespace = "\x00\t\n\f\r "

func endsWithMarker(file []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(file[max(0, len(file)-1024):], whitespace), []byte("%%EOF"))
}

// A declaration is text that reads like a /ByteRange entry. It need not belong to a signature.
type declaration struct {
	span
	at int
}

// covered reports whether file contains the span, and the span its own declaration. That holds for
// a real signature, whatever happens to the bytes that it does not sign.
func (d declaration) covered(file []byte) bool {
	return d.end <= len(file) && d.at < d.end && (d.at < d.from || d.at >= d.to)
}

// declarations searches the raw bytes. It does not depend on the cross-references, which appended
// bytes can replace or break. With errTooManyRanges it returns the first ones.
func declarations(file []byte, b *budget.Budget) (found []declaration, err error) {
	const key = "/ByteRange"
	if err := b.Charge(len(file), budget.PixelScan); err != nil {
		return nil, err
	}

	for at := 0; ; {
		skip := bytes.Index(file[at:], []byte(key))
		if skip < 0 {
			return found, nil
		}

		at += skip + len(key)
		if err := b.Charge(1, budget.Element); err != nil {
			return nil, err
		}

		if s, ok := spanOf(fourNumbers(file[at:min(len(file), at+256)])); ok {
			if len(found) == maxRanges {
				return found, errTooManyRanges
			}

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

// hash adds the ranges of those spans that it does not have yet. It takes short revisions first, so
// that appended ranges cannot displace the issuer's before the limit is reached.
func (r *reader) hash(spans []span) error {
	slices.SortFunc(spans, span.compare)
	for _, s := range spans {
		if _, done := r.sums[s]; done {
			continue
		}

		if r.hashed += s.size(); r.hashed > maxHashed {
			return errTooManyRanges
		}

		if err := r.budget.Charge(s.size(), budget.Byte); err != nil {
			return err
		}

		r.sums[s] = sm3.Sum(s.parts(r.file)...)
	}

	return nil
}

// ranges returns all that were hashed, shortest revision first.
func (r *reader) ranges() (all []credential.Range) {
	for _, s := range slices.SortedFunc(maps.Keys(r.sums), span.compare) {
		all = append(all, credential.Range{Digest: r.sums[s], End: s.end})
	}

	return all
}
