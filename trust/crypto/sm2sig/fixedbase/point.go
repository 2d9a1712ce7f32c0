package fixedbase

// An affinePoint is a point of the curve that is not the point at infinity.
type affinePoint struct{ x, y element }

// generator is G of GB/T 32918.5.
var generator = affinePoint{
	x: element{0x61328990f418029e, 0x3e7981eddca6c050, 0xd6a1ed99ac24c3c3, 0x91167a5ee1c13b05},
	y: element{0xc1354e593c2d0ddd, 0xc1f5e5788d3295fa, 0x8d4cfb066e2a48f8, 0x63cd65d481d735bd},
}

// isOnCurve reports whether y² = x³ − 3x + b, b being curveB.
func (p *affinePoint) isOnCurve() bool {
	var lhs, rhs, t element
	sqr(&lhs, &p.y)
	sqr(&rhs, &p.x)
	mul(&rhs, &rhs, &p.x)
	add(&t, &p.x, &p.x)
	add(&t, &t, &p.x)
	sub(&rhs, &rhs, &t)
	add(&rhs, &rhs, &curveB)
	return lhs == rhs
}

// A xyzzPoint is a finite point with x = X/ZZ, y = Y/ZZZ and ZZ³ = ZZZ². ZZ and ZZZ are never zero.
type xyzzPoint struct{ x, y, zz, zzz element }

func (s *xyzzPoint) set(p *affinePoint) { *s = xyzzPoint{p.x, p.y, one, one} }

// double sets s = 2s (EFD dbl-2008-s-1 for a = −3). The order n is odd, so no point has y = 0 and
// 2s is finite.
func (s *xyzzPoint) double() {
	var u, v, w, m, q, t element
	add(&u, &s.y, &s.y)
	sqr(&v, &u)
	mul(&w, &u, &v)
	mul(&q, &s.x, &v)
	sub(&m, &s.x, &s.zz) // 3·X² − 3·ZZ² = 3·(X − ZZ)·(X + ZZ)
	add(&t, &s.x, &s.zz)
	mul(&t, &t, &m)
	add(&m, &t, &t)
	add(&m, &m, &t)
	sqr(&t, &m)
	sub(&t, &t, &q)
	sub(&t, &t, &q)
	mul(&s.y, &w, &s.y)
	sub(&q, &q, &t)
	mul(&q, &q, &m)
	sub(&s.y, &q, &s.y)
	s.x = t
	mul(&s.zz, &s.zz, &v)
	mul(&s.zzz, &s.zzz, &w)
}

// add sets s = s + (x, y) (EFD madd-2008-s: 8 multiplications, 2 squarings). The formula does not
// apply to points with the same x coordinate. For those, add returns false and leaves s unchanged.
func (s *xyzzPoint) add(x, y *element) bool {
	var h, r, hh, hhh, q, t element
	mul(&h, x, &s.zz)
	sub(&h, &h, &s.x)
	if h.isZero() {
		return false
	}

	mul(&r, y, &s.zzz)
	sub(&r, &r, &s.y)
	sqr(&hh, &h)
	mul(&hhh, &h, &hh)
	mul(&q, &s.x, &hh)
	sqr(&t, &r)
	sub(&t, &t, &hhh)
	sub(&t, &t, &q)
	sub(&s.x, &t, &q)
	sub(&q, &q, &s.x)
	mul(&q, &q, &r)
	mul(&t, &s.y, &hhh)
	sub(&s.y, &q, &t)
	mul(&s.zz, &s.zz, &hh)
	mul(&s.zzz, &s.zzz, &hhh)
	return true
}

// toAffine converts each src[i] to dst[i], using a single inversion for all points.
func toAffine(dst []affinePoint, src []xyzzPoint) {
	// prefixProducts[i] is the product of the ZZZ values before i. After the inversion, product is
	// the inverse of the product of all of them.
	prefixProducts := make([]element, len(src))
	product := one
	for i := range src {
		prefixProducts[i] = product
		mul(&product, &product, &src[i].zzz)
	}

	inv(&product, &product)
	var t, z element
	for i := len(src) - 1; i >= 0; i-- {
		mul(&t, &product, &prefixProducts[i]) // 1/ZZZ
		mul(&product, &product, &src[i].zzz)
		mul(&dst[i].y, &src[i].y, &t)
		mul(&z, &t, &src[i].zz) // ZZ/ZZZ, whose square is 1/ZZ as ZZ³ = ZZZ²
		sqr(&z, &z)
		mul(&dst[i].x, &src[i].x, &z)
	}
}
