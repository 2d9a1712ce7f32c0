// Package golomb implements Golomb-coded sets of status subjects, the digests by which a status log
// names credentials. Like a Bloom filter, such a set has no false negatives, but it is smaller.
// Offline packs use it to fit revocations into a phone.
//
// A set contains every subject that was added, and any other subject with probability
// 1/FalseHitOneIn. No such set can use fewer than log2(FalseHitOneIn) = 19.58 bits per subject;
// this one uses 21.05. The coding and its parameters are those of BIP 158. Subjects are digests
// already, so they are not hashed again. docs/formats/offline-pack.md specifies the bytes.
package golomb

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// FalseHitOneIn is the inverse of the probability that a set contains a subject that was not added.
const FalseHitOneIn = 784931

// remainderBits is the Rice parameter that gives the shortest code for FalseHitOneIn.
const remainderBits = 19

// A Builder collects subjects, using 8 bytes for each. The zero value is empty.
type Builder struct{ prefixes []uint64 }

// Prefix returns the first 8 bytes of a subject. A set ignores the rest of the subject.
func Prefix(s trust.Subject) uint64 { return binary.BigEndian.Uint64(s[:]) }

// Add adds the subject with this Prefix.
func (b *Builder) Add(prefix uint64) { b.prefixes = append(b.prefixes, prefix) }

// Encode returns the number of subjects and their code. The order of the calls to Add does not matter.
func (b *Builder) Encode() (count uint32, code []byte) {
	slices.Sort(b.prefixes)
	var w bitString
	var prevValue uint64
	for _, prefix := range b.prefixes {
		value := scaleToRange(prefix, len(b.prefixes))
		gap := value - prevValue
		prevValue = value
		for range gap >> remainderBits {
			w.write(1, 1)
		}

		w.write(0, 1)
		w.write(gap, remainderBits)
	}

	return uint32(len(b.prefixes)), w.data
}

// scaleToRange maps prefix to [0, count·FalseHitOneIn) and preserves order.
func scaleToRange(prefix uint64, count int) uint64 {
	value, _ := bits.Mul64(prefix, uint64(count)*FalseHitOneIn)
	return value
}

// A Set is a decoded set, which takes 8 bytes per subject. The zero value is empty. It is safe for
// concurrent use.
type Set struct{ values []uint64 }

// Decode parses the result of Encode. It refuses truncated code, trailing bits and values out of
// range as Malformed.
func Decode(count uint32, code []byte) (Set, error) {
	totalBits := 8 * uint64(len(code))
	if uint64(count)*(remainderBits+1) > totalBits {
		return Set{}, trust.Refuse(trust.Malformed, "set: %d bytes cannot hold %d subjects", len(code), count)
	}

	r := bitString{data: code}
	values := make([]uint64, count)
	var value uint64
	for i := range values {
		for r.read(1) == 1 {
			value += 1 << remainderBits
		}

		value += r.read(remainderBits)
		if r.bitOffset > totalBits || value >= uint64(count)*FalseHitOneIn {
			return Set{}, trust.Refuse(trust.Malformed, "set: subject %d of %d is truncated or out of range",
				i+1, count)
		}

		values[i] = value
	}

	if paddingBits := totalBits - r.bitOffset; paddingBits >= 8 || r.read(int(paddingBits)) != 0 {
		return Set{}, trust.Refuse(trust.Malformed, "set: unexpected data after the last subject")
	}

	return Set{values}, nil
}

// MayContain reports whether s was added or is a false hit.
func (set Set) MayContain(s trust.Subject) bool {
	_, found := slices.BinarySearch(set.values, scaleToRange(Prefix(s), len(set.values)))
	return found
}

// A bitString reads or writes bits, the most significant first.
type bitString struct {
	data      []byte
	bitOffset uint64
}

// write appends the low n bits of v.
func (b *bitString) write(v uint64, n int) {
	for n > 0 {
		freeBits := 8 - int(b.bitOffset%8)
		if freeBits == 8 {
			b.data = append(b.data, 0)
		}

		chunkBits := min(n, freeBits)
		n -= chunkBits
		b.data[b.bitOffset/8] |= byte(v>>n&(1<<chunkBits-1)) << (freeBits - chunkBits)
		b.bitOffset += uint64(chunkBits)
	}
}

// read returns the next n bits. Bits past the end are zero.
func (b *bitString) read(n int) (v uint64) {
	for range n {
		v <<= 1
		if i := b.bitOffset / 8; i < uint64(len(b.data)) {
			v |= uint64(b.data[i] >> (7 - b.bitOffset%8) & 1)
		}

		b.bitOffset++
	}

	return v
}
