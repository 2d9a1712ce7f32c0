package eseal

import (
	"bytes"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
)

// Content is the bytes that a signed value covers. It computes each digest at most once. It is not
// safe for concurrent use.
type Content struct {
	// IsAmbiguous reports that the document also declares a range that belongs to no signature.
	IsAmbiguous bool

	parts  [][]byte
	size   int
	budget *budget.Budget
	hasher *RangeHasher // set if the two parts are a range of its file
	sums   map[digestKind][]byte
}

// NewContent returns the concatenation of parts without copying them. Hashing is charged to b. Once
// b is exhausted no digest matches, so callers must check b before they rely on a mismatch.
func NewContent(b *budget.Budget, parts ...[]byte) *Content {
	c := &Content{parts: parts, budget: b, sums: make(map[digestKind][]byte, 1)}
	for _, part := range parts {
		c.size += len(part)
	}

	return c
}

// SetSM3 supplies the SM3 of the content, if the caller has it already.
func (c *Content) SetSM3(sum trust.Digest) { c.sums[digestKind{algorithm: digests.SM3}] = sum[:] }

// SM3 returns the SM3 of the content, or zero if the budget is exhausted.
func (c *Content) SM3() (sum trust.Digest) {
	copy(sum[:], c.sum(digestKind{algorithm: digests.SM3}))
	return sum
}

// sum returns a digest of the content, or nil if the budget is exhausted. The algorithm must be
// known, but need not be accepted.
func (c *Content) sum(kind digestKind) []byte {
	switch {
	case c.sums[kind] != nil:
	case c.hasher != nil:
		c.sums[kind] = c.hasher.sum(kind, len(c.parts[0]), c.parts[1])
	case c.budget.Charge(c.size, budget.CostPerByte) == nil:
		h := kind.newHash()
		for _, part := range c.parts {
			h.Write(part)
		}

		c.sums[kind] = h.Sum(nil)
	}

	return c.sums[kind]
}

// hasDigest reports whether want is the digest of the content under an accepted algorithm. For SM3,
// the hashed bytes may be prefixed with the Z value of signer, which is how SM2 itself hashes a
// message.
func (c *Content) hasDigest(algorithm digests.Algorithm, want []byte, signer *certs.Certificate) bool {
	if !algorithm.IsAccepted() || len(want) != algorithm.Size() {
		return false
	}

	if bytes.Equal(c.sum(digestKind{algorithm: algorithm}), want) {
		return true
	}

	mayHaveZ := algorithm == digests.SM3 && signer != nil && signer.SM2Key() != nil
	return mayHaveZ && bytes.Equal(c.sum(digestKind{digests.SM3, signer.SM2Key().Z()}), want)
}

func (c *Content) equals(other []byte) bool {
	if len(other) != c.size || c.budget.Charge(c.size, budget.CostPerScannedPixel) != nil {
		return false
	}

	for _, part := range c.parts {
		if !bytes.HasPrefix(other, part) {
			return false
		}

		other = other[len(part):]
	}

	return true
}

// concat returns the content as one slice, or nil if the budget is exhausted. Only a signature
// directly over the content needs it.
func (c *Content) concat() []byte {
	if len(c.parts) == 1 {
		return c.parts[0]
	}

	if c.budget.Charge(c.size, budget.CostPerByte) != nil {
		return nil
	}

	return bytes.Join(c.parts, nil)
}
