package pdf

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// Limits on one file. Real files have up to 12 signers, or one signature on each page.
const (
	maxRanges      = 64       // applies to declarations and to signatures
	maxHashedBytes = 48 << 20 // for the SM3 of all ranges together: half the budget of a request
	maxCerts       = 16       // in the /Cert entry of one signature; any others are ignored
)

var (
	errTooManyRanges = trust.Refuse(trust.TooLarge, "the PDF has more than %d signatures or byte ranges", maxRanges)
	errRangesTooLong = trust.Refuse(trust.TooLarge, "the byte ranges of the PDF need more than %d MiB of hashing",
		maxHashedBytes>>20)
)

// A signedSpan is the byte range [0 gapStart gapEnd end−gapEnd]: all bytes before end, except for
// those from gapStart to gapEnd.
type signedSpan struct{ gapStart, gapEnd, end int }

// spanFromByteRange returns the span of the four numbers of a /ByteRange, and whether they have
// that form.
func spanFromByteRange(byteRange [4]int64) (signedSpan, bool) {
	const limit = 1 << 30
	if byteRange[0] != 0 || byteRange[1] <= 0 || byteRange[2] <= byteRange[1] || byteRange[2] > limit ||
		byteRange[3] <= 0 ||
		byteRange[3] >= limit {
		return signedSpan{}, false
	}

	return signedSpan{int(byteRange[1]), int(byteRange[2]), int(byteRange[2] + byteRange[3])}, true
}

func (s signedSpan) compare(other signedSpan) int {
	return cmp.Or(s.end-other.end, s.gapStart-other.gapStart, s.gapEnd-other.gapEnd)
}

// hasHexDelimiters reports whether the gap begins and ends like a hexadecimal string.
func (s signedSpan) hasHexDelimiters(file []byte) bool {
	return s.gapEnd <= len(file) && file[s.gapStart] == '<' && file[s.gapEnd-1] == '>'
}

const whitespace = "\x00\t\n\f\r "

func endsWithEOFMarker(file []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(file[max(0, len(file)-1024):], whitespace), []byte("%%EOF"))
}

// A rangeDeclaration is text that reads like a /ByteRange entry. It need not belong to a signature.
type rangeDeclaration struct {
	signedSpan
	offset int
}

// coversItself reports whether file contains the span, and the span contains its own declaration.
// That holds for a real signature, whatever happens to the bytes that it does not sign.
func (d rangeDeclaration) coversItself(file []byte) bool {
	return d.end <= len(file) && d.offset < d.end && (d.offset < d.gapStart || d.offset >= d.gapEnd)
}

// findRangeDeclarations searches the raw bytes for declarations. It does not depend on the
// cross-references, which appended bytes can replace or break. If it returns errTooManyRanges, it
// also returns the declarations found so far.
func findRangeDeclarations(file []byte, b *budget.Budget) (declarations []rangeDeclaration, err error) {
	const key = "/ByteRange"
	if err := b.Charge(len(file), budget.CostPerScannedPixel); err != nil {
		return nil, err
	}

	for offset := 0; ; {
		index := bytes.Index(file[offset:], []byte(key))
		if index < 0 {
			return declarations, nil
		}

		offset += index + len(key)
		if err := b.Charge(1, budget.CostPerElement); err != nil {
			return nil, err
		}

		if s, ok := spanFromByteRange(parseByteRange(file[offset:min(len(file), offset+256)])); ok {
			if len(declarations) == maxRanges {
				return declarations, errTooManyRanges
			}

			declarations = append(declarations, rangeDeclaration{s, offset})
		}
	}
}

// parseByteRange reads "[a b c d" at the start of text. It returns zeros if text starts otherwise.
func parseByteRange(text []byte) (n [4]int64) {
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

// hashSpans computes the digest of each span that has not been hashed yet. It starts with the
// shortest revisions, so that appended ranges cannot use up the limit before the issuer's range is
// hashed.
func (r *reader) hashSpans(spans []signedSpan) error {
	slices.SortFunc(spans, signedSpan.compare)
	for _, s := range spans {
		if _, done := r.digestsBySpan[s]; done {
			continue
		}

		content := r.hasher.Content(s.gapStart, s.gapEnd, s.end)
		if r.hasher.HashedBytes()+content.SM3Cost() > maxHashedBytes {
			return errRangesTooLong
		}

		digest := content.SM3()
		if err := r.budget.Err(); err != nil {
			return err
		}

		r.digestsBySpan[s] = digest
	}

	return nil
}

// hashedRanges returns all ranges that were hashed, shortest revision first.
func (r *reader) hashedRanges() (ranges []credential.Range) {
	for _, s := range slices.SortedFunc(maps.Keys(r.digestsBySpan), signedSpan.compare) {
		ranges = append(ranges, credential.Range{Digest: r.digestsBySpan[s], End: s.end})
	}

	return ranges
}
