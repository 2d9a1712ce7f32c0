package fixedbase

import "math/bits"

// mul sets z = x·y/2^256 mod p. It computes the eight-limb product t0 to t7 and then reduces it.
//
// Row i adds x·y[i] < 2^320 to a partial sum that is below 2^256 from limb i on. The result x·(y
// mod 2^(64·(i+1))) is below 2^(320+64·i), so the row's highest limb absorbs the last carry. The
// carries discarded with _ are therefore zero.
func mul(z, x, y *element) {
	x0, x1, x2, x3 := x[0], x[1], x[2], x[3]
	var c uint64

	w := y[0]
	h0, t0 := bits.Mul64(x0, w)
	h1, t1 := bits.Mul64(x1, w)
	h2, t2 := bits.Mul64(x2, w)
	t4, t3 := bits.Mul64(x3, w)
	t1, c = bits.Add64(t1, h0, 0)
	t2, c = bits.Add64(t2, h1, c)
	t3, c = bits.Add64(t3, h2, c)
	t4, _ = bits.Add64(t4, 0, c)

	// In the other rows the low halves are added first, at their own limbs, then the high halves
	// one limb further.
	w = y[1]
	h0, l0 := bits.Mul64(x0, w)
	h1, l1 := bits.Mul64(x1, w)
	h2, l2 := bits.Mul64(x2, w)
	t5, l3 := bits.Mul64(x3, w)
	t1, c = bits.Add64(t1, l0, 0)
	t2, c = bits.Add64(t2, l1, c)
	t3, c = bits.Add64(t3, l2, c)
	t4, c = bits.Add64(t4, l3, c)
	t5, _ = bits.Add64(t5, 0, c)
	t2, c = bits.Add64(t2, h0, 0)
	t3, c = bits.Add64(t3, h1, c)
	t4, c = bits.Add64(t4, h2, c)
	t5, _ = bits.Add64(t5, 0, c)

	w = y[2]
	h0, l0 = bits.Mul64(x0, w)
	h1, l1 = bits.Mul64(x1, w)
	h2, l2 = bits.Mul64(x2, w)
	t6, l3 := bits.Mul64(x3, w)
	t2, c = bits.Add64(t2, l0, 0)
	t3, c = bits.Add64(t3, l1, c)
	t4, c = bits.Add64(t4, l2, c)
	t5, c = bits.Add64(t5, l3, c)
	t6, _ = bits.Add64(t6, 0, c)
	t3, c = bits.Add64(t3, h0, 0)
	t4, c = bits.Add64(t4, h1, c)
	t5, c = bits.Add64(t5, h2, c)
	t6, _ = bits.Add64(t6, 0, c)

	w = y[3]
	h0, l0 = bits.Mul64(x0, w)
	h1, l1 = bits.Mul64(x1, w)
	h2, l2 = bits.Mul64(x2, w)
	t7, l3 := bits.Mul64(x3, w)
	t3, c = bits.Add64(t3, l0, 0)
	t4, c = bits.Add64(t4, l1, c)
	t5, c = bits.Add64(t5, l2, c)
	t6, c = bits.Add64(t6, l3, c)
	t7, _ = bits.Add64(t7, 0, c)
	t4, c = bits.Add64(t4, h0, 0)
	t5, c = bits.Add64(t5, h1, c)
	t6, c = bits.Add64(t6, h2, c)
	t7, _ = bits.Add64(t7, 0, c)

	// The reduction is written out here and in sqr: as a function it would not be inlined, and it
	// is a third of the work.
	//
	// Each of its four steps adds t·p, t being the lowest limb, and drops the limb that this makes
	// zero: (T + t·p)/2^64 = ⌊T/2^64⌋ + t·(2^192 − 2^160 − 2^32 + 1). With t·2^32 = h·2^64 + l it
	// takes t·2^32 − t off the two lowest limbs left, l off the third, and sets the fourth to t −
	// h. The low 256 bits stay below 2^192 + p < 2^256, so no step overflows or ends with a borrow.
	h, l := t0>>32, t0<<32
	k := t0 - h
	lo, b := bits.Sub64(l, t0, 0)
	hi := h - b
	t1, b = bits.Sub64(t1, lo, 0)
	t2, b = bits.Sub64(t2, hi, b)
	t3, b = bits.Sub64(t3, l, b)
	t0 = k - b

	h, l = t1>>32, t1<<32
	k = t1 - h
	lo, b = bits.Sub64(l, t1, 0)
	hi = h - b
	t2, b = bits.Sub64(t2, lo, 0)
	t3, b = bits.Sub64(t3, hi, b)
	t0, b = bits.Sub64(t0, l, b)
	t1 = k - b

	h, l = t2>>32, t2<<32
	k = t2 - h
	lo, b = bits.Sub64(l, t2, 0)
	hi = h - b
	t3, b = bits.Sub64(t3, lo, 0)
	t0, b = bits.Sub64(t0, hi, b)
	t1, b = bits.Sub64(t1, l, b)
	t2 = k - b

	h, l = t3>>32, t3<<32
	k = t3 - h
	lo, b = bits.Sub64(l, t3, 0)
	hi = h - b
	t0, b = bits.Sub64(t0, lo, 0)
	t1, b = bits.Sub64(t1, hi, b)
	t2, b = bits.Sub64(t2, l, b)
	t3 = k - b

	// The result is (x·y + m·p)/2^256 with m < 2^256: below (p² + 2^256·p)/2^256 < 2p.
	t4, c = bits.Add64(t4, t0, 0)
	t5, c = bits.Add64(t5, t1, c)
	t6, c = bits.Add64(t6, t2, c)
	t7, c = bits.Add64(t7, t3, c)
	z[0], z[1], z[2], z[3] = reduceOnce(t4, t5, t6, t7, c)
}

// sqr sets z = x²/2^256 mod p, with ten products of limbs in place of sixteen: the products of two
// different limbs are summed and doubled, and then the squares are added.
func sqr(z, x *element) {
	x0, x1, x2, x3 := x[0], x[1], x[2], x[3]
	var c uint64

	// S = Σ x[i]·x[j]·2^(64·(i+j)) over i < j is below x²/2 < 2^511: t1 to t7 hold it, t7 being
	// zero until it is doubled.
	h01, t1 := bits.Mul64(x0, x1)
	h02, t2 := bits.Mul64(x0, x2)
	h03, t3 := bits.Mul64(x0, x3)
	h12, l12 := bits.Mul64(x1, x2)
	h13, l13 := bits.Mul64(x1, x3)
	t6, t5 := bits.Mul64(x2, x3)
	t2, c = bits.Add64(t2, h01, 0)
	t3, c = bits.Add64(t3, h02, c)
	t4 := h03 + c
	t3, c = bits.Add64(t3, l12, 0)
	t4, c = bits.Add64(t4, l13, c)
	t5, c = bits.Add64(t5, 0, c)
	t6 += c
	t4, c = bits.Add64(t4, h12, 0)
	t5, c = bits.Add64(t5, h13, c)
	t6 += c

	t1, c = bits.Add64(t1, t1, 0)
	t2, c = bits.Add64(t2, t2, c)
	t3, c = bits.Add64(t3, t3, c)
	t4, c = bits.Add64(t4, t4, c)
	t5, c = bits.Add64(t5, t5, c)
	t6, c = bits.Add64(t6, t6, c)
	t7 := c

	h0, t0 := bits.Mul64(x0, x0)
	h1, l1 := bits.Mul64(x1, x1)
	h2, l2 := bits.Mul64(x2, x2)
	h3, l3 := bits.Mul64(x3, x3)
	t1, c = bits.Add64(t1, h0, 0)
	t2, c = bits.Add64(t2, l1, c)
	t3, c = bits.Add64(t3, h1, c)
	t4, c = bits.Add64(t4, l2, c)
	t5, c = bits.Add64(t5, h2, c)
	t6, c = bits.Add64(t6, l3, c)
	t7 += h3 + c // x² < 2^512

	// This is the same reduction as in mul.
	h, l := t0>>32, t0<<32
	k := t0 - h
	lo, b := bits.Sub64(l, t0, 0)
	hi := h - b
	t1, b = bits.Sub64(t1, lo, 0)
	t2, b = bits.Sub64(t2, hi, b)
	t3, b = bits.Sub64(t3, l, b)
	t0 = k - b

	h, l = t1>>32, t1<<32
	k = t1 - h
	lo, b = bits.Sub64(l, t1, 0)
	hi = h - b
	t2, b = bits.Sub64(t2, lo, 0)
	t3, b = bits.Sub64(t3, hi, b)
	t0, b = bits.Sub64(t0, l, b)
	t1 = k - b

	h, l = t2>>32, t2<<32
	k = t2 - h
	lo, b = bits.Sub64(l, t2, 0)
	hi = h - b
	t3, b = bits.Sub64(t3, lo, 0)
	t0, b = bits.Sub64(t0, hi, b)
	t1, b = bits.Sub64(t1, l, b)
	t2 = k - b

	h, l = t3>>32, t3<<32
	k = t3 - h
	lo, b = bits.Sub64(l, t3, 0)
	hi = h - b
	t0, b = bits.Sub64(t0, lo, 0)
	t1, b = bits.Sub64(t1, hi, b)
	t2, b = bits.Sub64(t2, l, b)
	t3 = k - b

	t4, c = bits.Add64(t4, t0, 0)
	t5, c = bits.Add64(t5, t1, c)
	t6, c = bits.Add64(t6, t2, c)
	t7, c = bits.Add64(t7, t3, c)
	z[0], z[1], z[2], z[3] = reduceOnce(t4, t5, t6, t7, c)
}

// sqrTimes sets z = x^(2^n), n > 0.
func sqrTimes(z, x *element, n int) {
	sqr(z, x)
	for range n - 1 {
		sqr(z, z)
	}
}

// inv sets z = x^(p−2), which is 1/x, and 0 for x = 0.
//
// p − 2 = fffffffe ffffffff ffffffff ffffffff ffffffff 00000000 ffffffff fffffffd. An xN below is
// x^(2^N − 1).
func inv(z, x *element) {
	var x2, x4, x8, x16, x30, x31, x32, r, t element
	sqrMul := func(dst, src *element, n int, factor *element) {
		// Append the n-bit exponent of factor to the exponent of src.
		sqrTimes(&t, src, n)
		mul(dst, &t, factor)
	}

	x1 := *x
	sqrMul(&x2, &x1, 1, &x1)
	sqrMul(&x4, &x2, 2, &x2)
	sqrMul(&x8, &x4, 4, &x4)
	sqrMul(&x16, &x8, 8, &x8)
	sqrMul(&r, &x16, 8, &x8)
	sqrMul(&r, &r, 4, &x4)
	sqrMul(&x30, &r, 2, &x2)
	sqrMul(&x31, &x30, 1, &x1)
	sqrMul(&x32, &x31, 1, &x1)
	sqr(&r, &x31) // fffffffe
	for range 4 {
		sqrMul(&r, &r, 32, &x32)
	}

	sqrMul(&r, &r, 64, &x32) // 00000000 ffffffff
	sqrMul(&r, &r, 30, &x30)
	sqrMul(z, &r, 2, &x1) // fffffffd
}
