package fixedbase

import (
	"math/big"
	"testing"
)

// fuzzKeys are private keys whose points coincide with entries of the table of G or lie next to
// them, and usual ones.
var fuzzKeys = []string{
	"1",
	"2",
	"3",
	"7f",
	"80",
	"81",
	"800",
	"1000",
	"1001",
	"10000000000000000",
	"8000000000000000000000000000000000000000",
	"fffffffeffffffffffffffffffffffff7203df6b21c6052b53bbf40939d54122", // −1
	"fffffffeffffffffffffffffffffffff7203df6b21c6052b53bbf40939d54121", // −2
	"7fffffff7fffffffffffffffffffffffb901efb590e30295a9ddfa049ceaa092", // 1/2
	"3945208f7b2144b13f36e38ac6d39f95889393692860b51a42fb81ef4df7c5b8",
	"d7c1b4a59f8e3d2c1b0a99887766554433221100ffeeddccbbaa998877665544",
}

var fuzzWindows = []int{KeyWindowBits, 4}

// Kinds of fuzz input.
const (
	fuzzMade      = iota // valid, with s and t as given
	fuzzOpposite         // valid but for s·G = −t·P: the point at infinity
	fuzzEqual            // valid, with s·G = t·P
	fuzzPartial          // valid, with s·G equal or opposite to the first entries of t·P
	fuzzSmall            // valid, with few digits that are not zero
	fuzzAny              // r and s as given
	fuzzBytes            // any bytes for the DER
	fuzzMutated          // fuzzMade with a bit of the DER or of the digest flipped
	fuzzUnreduced        // fuzzMade with n added to r or s
	fuzzModes
)

// FuzzAgainstLibrary compares with gmsm on valid, broken and provoked signatures.
func FuzzAgainstLibrary(f *testing.F) {
	var keys []*known
	for _, d := range fuzzKeys {
		keys = append(keys, newKnown(f, number(d), fuzzWindows...))
	}

	neighbour := goodCheck(f)
	x, y := number("a5c1").Bytes(), bigN.Bytes()
	for mode := range uint8(fuzzModes) {
		f.Add(uint8(mode), mode, x, y, uint16(5))
		f.Add(uint8(14), mode, y[:31], append([]byte{1}, y[:20]...), uint16(300))
		f.Add(uint8(mode+7), mode, []byte{1}, []byte{2}, uint16(70))
	}

	f.Add(uint8(0), uint8(fuzzBytes), derOf(big.NewInt(1), bigN), x, uint16(0))
	f.Fuzz(func(t *testing.T, key, mode uint8, x, y []byte, z uint16) {
		k := keys[int(key)%len(keys)]
		if len(x) > 80 || len(y) > 80 {
			return
		}

		e, der, valid := fuzzCase(t, k, int(mode)%fuzzModes, x, y, z)
		if got := new(outcomeCounts).agree(t, k, e, der, neighbour); valid && !got {
			t.Fatalf("a signature made to be valid is not: e = %x, %x under %x", e, der, k.point)
		}
	})
}

func fuzzCase(tb testing.TB, k *known, mode int, x, y []byte, z uint16) (e [32]byte, der []byte, valid bool) {
	s := mod(new(big.Int).SetBytes(x), bigN)
	t := mod(new(big.Int).SetBytes(y), bigN)
	inverse := new(big.Int).ModInverse(k.d, bigN)
	switch mode {
	case fuzzOpposite, fuzzEqual:
		mod(t.Mul(s, inverse), bigN)
		if mode == fuzzOpposite {
			mod(t.Neg(t), bigN)
		}
	case fuzzPartial:
		// s·G is what the lowest digits of t, and of t's opposite, give.
		low := new(big.Int).And(t, new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), uint(z%64)), big.NewInt(1)))
		if z&0x100 != 0 {
			low.Neg(low)
		}

		mod(s.Mul(low, k.d), bigN)
	case fuzzSmall:
		s.And(s, big.NewInt(int64(z))).Lsh(s, uint(z>>8)%200)
		t.And(t, big.NewInt(int64(z&0xff))).Lsh(t, uint(z>>4)%200)
		if z&1 != 0 {
			t.Neg(t)
		}

		mod(s, bigN)
		mod(t, bigN)
	case fuzzAny:
		copy(e[:], y)
		return e, derOf(new(big.Int).SetBytes(x), new(big.Int).SetBytes(y)), false
	case fuzzBytes:
		copy(e[:], y)
		return e, x, false
	}

	e, r, valid := k.made(tb, s, t)
	der = derOf(r, s)
	switch mode {
	case fuzzMutated:
		if bit := int(z) % (8 * (len(der) + len(e))); bit < 8*len(der) {
			der[bit/8] ^= 1 << (bit % 8)
		} else {
			e[bit/8-len(der)] ^= 1 << (bit % 8)
		}

		return e, der, false
	case fuzzUnreduced:
		if z&1 == 0 {
			return e, derOf(new(big.Int).Add(r, bigN), s), false
		}

		return e, derOf(r, new(big.Int).Add(s, bigN)), false
	}

	return e, der, valid
}
