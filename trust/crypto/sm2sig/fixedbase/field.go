package fixedbase

import (
	"encoding/binary"
	"math/bits"
)

// An element is an integer below p = 2^256 − 2^224 − 2^96 + 2^64 − 1 in Montgomery form (a·2^256
// mod p), as four little-endian 64-bit limbs. It is always fully reduced, so equal elements have
// equal limbs. In all field operations, the result may alias an argument.
type element [4]uint64

// The limbs of p. The lowest is −1, so −1/p mod 2^64 = 1 and the factor of each step of a reduction
// is the limb itself.
const (
	p0 = 0xffffffffffffffff
	p1 = 0xffffffff00000000
	p2 = 0xffffffffffffffff
	p3 = 0xfffffffeffffffff
)

var (
	one                = element{1, 0xffffffff, 0, 0x100000000}                      // 2^256 mod p
	montgomeryRSquared = element{0x200000003, 0x2ffffffff, 0x100000001, 0x400000002} // 2^512 mod p
	curveB             = element{0x90d230632bc0dd42, 0x71cf379ae9b537ab, 0x527981505ea51c3c, 0x240fe188ba20e2c8}
)

// elementFromLimbs returns the element of an integer below p.
func elementFromLimbs(w *[4]uint64) (z element) {
	x := element(*w)
	mul(&z, &x, &montgomeryRSquared)
	return z
}

// elementFromBytes converts 32 big-endian bytes to an element. It returns false if their value is
// not below p.
func elementFromBytes(in []byte) (z element, ok bool) {
	w := limbsFromBytes(in)
	if !less(&w, &[4]uint64{p0, p1, p2, p3}) {
		return z, false
	}

	return elementFromLimbs(&w), true
}

// limbsFromBytes converts 32 big-endian bytes to limbs.
func limbsFromBytes(in []byte) [4]uint64 {
	return [4]uint64{
		binary.BigEndian.Uint64(in[24:32]), binary.BigEndian.Uint64(in[16:24]),
		binary.BigEndian.Uint64(in[8:16]), binary.BigEndian.Uint64(in[0:8]),
	}
}

// less reports whether x < y.
func less(x, y *[4]uint64) bool {
	_, c := bits.Sub64(x[0], y[0], 0)
	_, c = bits.Sub64(x[1], y[1], c)
	_, c = bits.Sub64(x[2], y[2], c)
	_, c = bits.Sub64(x[3], y[3], c)
	return c != 0
}

func (x *element) isZero() bool { return x[0]|x[1]|x[2]|x[3] == 0 }

// add sets z = x + y. The sum is below 2p < 2^257: four limbs and a carry.
func add(z, x, y *element) {
	t0, c := bits.Add64(x[0], y[0], 0)
	t1, c := bits.Add64(x[1], y[1], c)
	t2, c := bits.Add64(x[2], y[2], c)
	t3, c := bits.Add64(x[3], y[3], c)
	z[0], z[1], z[2], z[3] = reduceOnce(t0, t1, t2, t3, c)
}

// reduceOnce returns t + c·2^256 mod p. The input must be below 2p.
func reduceOnce(t0, t1, t2, t3, c uint64) (z0, z1, z2, z3 uint64) {
	r0, b := bits.Sub64(t0, p0, 0)
	r1, b := bits.Sub64(t1, p1, b)
	r2, b := bits.Sub64(t2, p2, b)
	r3, b := bits.Sub64(t3, p3, b)
	_, b = bits.Sub64(c, 0, b) // b = 1 if t is already below p
	m := -b
	return r0 ^ (r0^t0)&m, r1 ^ (r1^t1)&m, r2 ^ (r2^t2)&m, r3 ^ (r3^t3)&m
}

// sub sets z = x − y. A negative difference is above −p, so adding p once reduces it. The carry
// cancels the borrow.
func sub(z, x, y *element) {
	t0, b := bits.Sub64(x[0], y[0], 0)
	t1, b := bits.Sub64(x[1], y[1], b)
	t2, b := bits.Sub64(x[2], y[2], b)
	t3, b := bits.Sub64(x[3], y[3], b)
	m := -b
	var c uint64
	z[0], c = bits.Add64(t0, m&p0, 0)
	z[1], c = bits.Add64(t1, m&p1, c)
	z[2], c = bits.Add64(t2, m&p2, c)
	z[3], _ = bits.Add64(t3, m&p3, c)
}

// neg sets z = −x.
func neg(z, x *element) { sub(z, &element{}, x) }
