package eseal

import (
	"bytes"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Content is the bytes that a signed value covers. It computes each digest at most once. It is not
// safe for concurrent use.
type Content struct {
	parts  [][]byte
	size   int
	budget *budget.Budget
	sums   map[digests.Algorithm][]byte
}

// NewContent returns the concatenation of parts without copying them. Hashing is charged to b. Once
// b is exhausted no digest matches, so callers must check b before they rely on a mismatch.
func NewContent(b *budget.Budget, parts ...[]byte) *Content {
	c := &Content{parts: parts, budget: b, sums: make(map[digests.Algorithm][]byte, 1)}
	for _, part := range parts {
		c.size += len(part)
	}

	return c
}

// SetSM3 supplies the SM3 of the content, if the caller has it already.
func (c *Content) SetSM3(sum trust.Digest) { c.sums[digests.SM3] = sum[:] }

// SM3 returns the SM3 of the content, or zero if the budget is exhausted.
func (c *Content) SM3() (sum trust.Digest) {
	copy(sum[:], c.sum(digests.SM3))
	return sum
}

// sum returns the digest of the content, or nil if the algorithm is not accepted or the budget is
// exhausted.
func (c *Content) sum(algorithm digests.Algorithm) []byte {
	if c.sums[algorithm] == nil && algorithm.IsAccepted() && c.budget.Charge(c.size, budget.CostPerByte) == nil {
		c.sums[algorithm] = algorithm.Sum(c.parts...)
	}

	return c.sums[algorithm]
}

// hasDigest reports whether want is the digest of the content. For SM3, the hashed bytes may be
// prefixed with the Z value of signer, which is how SM2 itself hashes a message.
func (c *Content) hasDigest(algorithm digests.Algorithm, want []byte, signer *certs.Certificate) bool {
	if !algorithm.IsAccepted() || len(want) != algorithm.Size() {
		return false
	}

	return bytes.Equal(c.sum(algorithm), want) ||
		(algorithm == digests.SM3 && signer != nil && signer.SM2Key() != nil &&
			c.hasDigestWithZ(signer.SM2Key().Z(), want))
}

// hasDigestWithZ reports whether want is SM3(z ‖ content).
func (c *Content) hasDigestWithZ(z trust.Digest, want []byte) bool {
	if c.budget.Charge(c.size, budget.CostPerByte) != nil {
		return false
	}

	sum := sm3.Sum(append([][]byte{z[:]}, c.parts...)...)
	return bytes.Equal(sum[:], want)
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
	if len(c.parts) != 1 {
		if c.budget.Charge(c.size, budget.CostPerByte) != nil {
			return nil
		}

		c.parts = [][]byte{bytes.Join(c.parts, nil)}
	}

	return c.parts[0]
}
