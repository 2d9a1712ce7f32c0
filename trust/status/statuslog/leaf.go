package statuslog

import "github.com/hutong-project/hutong/trust"

// MaxLeafBytes bounds an encoded leaf: a batch, two integers of nine bytes and two CBOR headers.
const MaxLeafBytes = MaxBatchBytes + 32

type wireLeaf struct {
	_        struct{} `cbor:",toarray"`
	Position uint64
	Recorded int64
	Signed   []byte
}

// Marshal returns the leaf's bytes, which the tree hashes: the deterministic CBOR array [position,
// recorded, signed].
func (l Leaf) Marshal() []byte {
	return encode(&wireLeaf{Position: l.Position, Recorded: int64(l.Recorded), Signed: l.RawBatch})
}

// ReadLeaf parses a leaf, but not the batch in it. RawBatch is a subslice of b, not a copy. Every
// error is a refusal.
func ReadLeaf(b []byte) (Leaf, error) {
	if len(b) > MaxLeafBytes {
		return Leaf{}, trust.Refuse(trust.TooLarge, "leaf size is %d bytes, must be at most %d", len(b), MaxLeafBytes)
	}

	c := cborCursor{input: b}
	c.expect(majorArray | 3)
	wire := wireLeaf{Position: c.readUint(), Recorded: c.readInt(), Signed: c.readBytes(majorBytes)}
	switch {
	case !c.isFullyRead():
		return Leaf{}, trust.Refuse(trust.Malformed,
			"invalid status log leaf: expected [position, recorded, batch] in the deterministic encoding")
	case wire.Position > MaxNumber:
		return Leaf{}, trust.Refuse(trust.Malformed, "leaf position is %d, must be at most %d",
			wire.Position, uint64(MaxNumber))
	case wire.Recorded <= 0 || wire.Recorded > int64(maxTime):
		return Leaf{}, trust.Refuse(trust.Malformed, "the leaf's recorded time %d must be in the years 1970 to 9999",
			wire.Recorded)
	case len(wire.Signed) == 0:
		return Leaf{}, trust.Refuse(trust.Malformed, "leaf at position %d has no batch", wire.Position)
	case len(wire.Signed) > MaxBatchBytes:
		return Leaf{}, trust.Refuse(trust.TooLarge,
			"the batch in the leaf at position %d is %d bytes, must be at most %d",
			wire.Position, len(wire.Signed), MaxBatchBytes)
	}

	return Leaf{Position: wire.Position, Recorded: trust.Time(wire.Recorded), RawBatch: wire.Signed}, nil
}
