package eseal

import (
	"encoding"
	"hash"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// A RangeHasher hashes the signed ranges of one PDF. Each range is the start of the file without a
// gap for the signature value, so the ranges of successive signatures share most of their bytes.
// The hasher keeps the hash state at the last gap, and continues from there for a later gap. For
// each kind of digest, a file whose signatures are hashed in order costs at most twice its size.
//
// A RangeHasher is not safe for concurrent use.
type RangeHasher struct {
	file        []byte
	budget      *budget.Budget
	prefixes    map[digestKind]hashedPrefix
	hashedBytes int
}

// A digestKind is an algorithm with the Z value that precedes the hashed bytes, or with zero.
type digestKind struct {
	algorithm digests.Algorithm
	z         trust.Digest
}

// newHash returns a hash that is ready for the content. The algorithm must be known.
func (k digestKind) newHash() hash.Hash {
	h := k.algorithm.New()
	if !k.z.IsZero() {
		h.Write(k.z[:])
	}

	return h
}

// A hashedPrefix is the state of a hash after the first size bytes of the file.
type hashedPrefix struct {
	state []byte
	size  int
}

// NewRangeHasher returns a hasher for file, which must not change. Hashing is charged to b.
func NewRangeHasher(file []byte, b *budget.Budget) *RangeHasher {
	return &RangeHasher{file: file, budget: b, prefixes: make(map[digestKind]hashedPrefix, 1)}
}

// Content returns the bytes before end, without those from gapStart to gapEnd. The offsets must be
// in ascending order and within the file.
func (r *RangeHasher) Content(gapStart, gapEnd, end int) *Content {
	c := NewContent(r.budget, r.file[:gapStart], r.file[gapEnd:end])
	c.hasher = r
	return c
}

// HashedBytes returns the number of bytes hashed so far, for all kinds of digest together.
func (r *RangeHasher) HashedBytes() int { return r.hashedBytes }

// SM3Cost returns the number of bytes that SM3 would hash for a range, if it were called now.
func (c *Content) SM3Cost() int {
	if c.hasher == nil {
		return c.size
	}

	return c.size - c.hasher.reusablePrefix(digestKind{algorithm: digests.SM3}, len(c.parts[0])).size
}

// reusablePrefix returns the saved state if it lies before gapStart, and otherwise the zero value.
func (r *RangeHasher) reusablePrefix(kind digestKind, gapStart int) hashedPrefix {
	if prefix := r.prefixes[kind]; prefix.size <= gapStart {
		return prefix
	}

	return hashedPrefix{}
}

// sum returns the digest of the file's first gapStart bytes followed by tail, or nil if the budget
// is exhausted.
func (r *RangeHasher) sum(kind digestKind, gapStart int, tail []byte) []byte {
	h := kind.newHash()
	prefix := r.reusablePrefix(kind, gapStart)
	if prefix.size > 0 {
		if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(prefix.state); err != nil {
			panic(err) // the same kind of hash has written the state
		}
	}

	size := gapStart - prefix.size + len(tail)
	if r.budget.Charge(size, budget.CostPerByte) != nil {
		return nil
	}

	r.hashedBytes += size
	h.Write(r.file[prefix.size:gapStart])

	// A hash that cannot save its state only costs more.
	if state, err := h.(encoding.BinaryMarshaler).MarshalBinary(); err == nil {
		r.prefixes[kind] = hashedPrefix{state: state, size: gapStart}
	}

	h.Write(tail)
	return h.Sum(nil)
}
