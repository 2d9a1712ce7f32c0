package fixedbase

import "math/bits"

// A scalar is an integer below n, the order of the curve, as four limbs of 64 bits, the lowest
// first, in plain form.
type scalar [4]uint64

var (
	order     = scalar{0x53bbf40939d54123, 0x7203df6b21c6052b, 0xffffffffffffffff, 0xfffffffeffffffff}
	halfOrder = scalar{0xa9ddfa049ceaa091, 0xb901efb590e30295, 0xffffffffffffffff, 0x7fffffff7fffffff} // (n−1)/2
	// primeMinusOrder is p − n. c + n is a possible x coordinate only if c is below it.
	primeMinusOrder = scalar{0xac440bf6c62abedc, 0x8dfc2093de39fad5, 0, 0}
)

func (x *scalar) isZero() bool { return x[0]|x[1]|x[2]|x[3] == 0 }

// scalarFromBytes converts 32 big-endian bytes to a scalar. It returns false if their value is not
// below n.
func scalarFromBytes(in []byte) (scalar, bool) {
	w := limbsFromBytes(in)
	return w, less(&w, (*[4]uint64)(&order))
}

// reduceModOrder returns the value of 32 big-endian bytes mod n. Since 2^256 < 2n, one subtraction
// is enough.
func reduceModOrder(in []byte) scalar {
	x := scalar(limbsFromBytes(in))
	if !less((*[4]uint64)(&x), (*[4]uint64)(&order)) {
		subWithBorrow(&x, &x, &order)
	}

	return x
}

// addWithCarry sets z = x + y as integers and returns the carry.
func addWithCarry(z, x, y *scalar) (carry uint64) {
	z[0], carry = bits.Add64(x[0], y[0], 0)
	z[1], carry = bits.Add64(x[1], y[1], carry)
	z[2], carry = bits.Add64(x[2], y[2], carry)
	z[3], carry = bits.Add64(x[3], y[3], carry)
	return carry
}

// subWithBorrow sets z = x − y as integers and returns the borrow.
func subWithBorrow(z, x, y *scalar) (borrow uint64) {
	z[0], borrow = bits.Sub64(x[0], y[0], 0)
	z[1], borrow = bits.Sub64(x[1], y[1], borrow)
	z[2], borrow = bits.Sub64(x[2], y[2], borrow)
	z[3], borrow = bits.Sub64(x[3], y[3], borrow)
	return borrow
}

// addModOrder returns x + y mod n. The sum is below 2n < 2^257.
func addModOrder(x, y *scalar) (z scalar) {
	if c := addWithCarry(&z, x, y); c != 0 || !less((*[4]uint64)(&z), (*[4]uint64)(&order)) {
		subWithBorrow(&z, &z, &order)
	}

	return z
}

// subModOrder returns x − y mod n.
func subModOrder(x, y *scalar) (z scalar) {
	if subWithBorrow(&z, x, y) != 0 {
		addWithCarry(&z, &z, &order)
	}

	return z
}

// Bounds on the window width in bits. A narrower window would exceed maxDigits, and a wider one
// would need a table of over 30 MB.
const (
	minWindow = 2
	maxWindow = 15
	maxDigits = 256 / minWindow
)

// digitCount returns the number of w-bit digits in a scalar.
func digitCount(w int) int { return (256 + w - 1) / w }

// recodeSignedDigits writes k as Σ d[i]·2^(w·i) mod n into d[:digitCount(w)], with digits between
// −2^(w−1) and 2^(w−1).
//
// It recodes k or −k, whichever is at most (n−1)/2 < 2^255. A digit above 2^(w−1) is reduced by 2^w
// and carries one. The last digit has at most w−1 of the 255 bits, so it is at most 2^(w−1) after a
// carry and never carries itself.
func recodeSignedDigits(d *[maxDigits]int16, k *scalar, w int) {
	v := *k
	sign := int16(1)
	if less((*[4]uint64)(&halfOrder), (*[4]uint64)(&v)) {
		subWithBorrow(&v, &order, &v)
		sign = -1
	}

	halfRadix := int32(1) << (w - 1)
	radix := int32(1) << w
	mask := uint64(1)<<w - 1
	carry := int32(0)
	for i := range digitCount(w) {
		limb := i * w >> 6
		shift := uint(i * w & 63)
		bits := v[limb] >> shift
		if shift+uint(w) > 64 && limb < 3 {
			bits |= v[limb+1] << (64 - shift)
		}

		digit := int32(bits&mask) + carry
		carry = 0
		if digit > halfRadix {
			digit -= radix
			carry = 1
		}

		d[i] = sign * int16(digit)
	}
}
