package fixedbase

import (
	"bytes"
	"math/big"
	"strings"
	"testing"
)

// A bigPoint is a point in affine coordinates for math/big; nil is the point at infinity. Its sum
// is the group law as GB/T 32918.1 writes it.
type bigPoint *[2]*big.Int

func bigSum(p, q bigPoint) bigPoint {
	if p == nil {
		return q
	}

	if q == nil {
		return p
	}

	slope := new(big.Int)
	if p[0].Cmp(q[0]) == 0 {
		if p[1].Cmp(q[1]) != 0 || p[1].Sign() == 0 {
			return nil
		}

		slope.Mul(p[0], p[0]).Mul(slope, big.NewInt(3)).Sub(slope, big.NewInt(3))
		slope.Mul(slope, new(big.Int).ModInverse(new(big.Int).Lsh(p[1], 1), bigP))
	} else {
		dx := mod(new(big.Int).Sub(q[0], p[0]), bigP)
		slope.Sub(q[1], p[1]).Mul(slope, dx.ModInverse(dx, bigP))
	}

	mod(slope, bigP)
	x := new(big.Int).Mul(slope, slope)
	mod(x.Sub(x, p[0]).Sub(x, q[0]), bigP)
	y := new(big.Int).Sub(p[0], x)
	mod(y.Mul(y, slope).Sub(y, p[1]), bigP)
	return &[2]*big.Int{x, y}
}

func bigNegative(p bigPoint) bigPoint { return &[2]*big.Int{p[0], mod(new(big.Int).Neg(p[1]), bigP)} }

func pointBytes(p bigPoint) []byte {
	return append(p[0].FillBytes(make([]byte, 32)), p[1].FillBytes(make([]byte, 32))...)
}

func (p *affinePoint) big() bigPoint { return &[2]*big.Int{valueOf(&p.x), valueOf(&p.y)} }

func same(p, q bigPoint) bool {
	return p != nil && q != nil && p[0].Cmp(q[0]) == 0 && p[1].Cmp(q[1]) == 0
}

func TestNewTableRejects(t *testing.T) {
	g := pointBytes(&bigG)
	zero := make([]byte, 32)
	for _, c := range []struct {
		name   string
		point  []byte
		window int
		want   string
	}{
		{"x changed", append(append([]byte{}, zero...), g[32:]...), 8, "not on the curve"},
		{"y changed", append(append([]byte{}, g[:63]...), g[63]^1), 8, "not on the curve"},
		{"swapped", append(append([]byte{}, g[32:]...), g[:32]...), 8, "not on the curve"},
		{"zero", make([]byte, 64), 8, "not on the curve"},
		{"x = p", append(bigP.Bytes(), g[32:]...), 8, "not on the curve"},
		{"all bits", bytes.Repeat([]byte{0xff}, 64), 8, "not on the curve"},
		{"short", g[:63], 8, "63 bytes"},
		{"long", append(g, 0), 8, "65 bytes"},
		{"empty", nil, 8, "0 bytes"},
		{"narrow windows", g, 1, "window width is 1 bits"},
		{"wide windows", g, 16, "window width is 16 bits"},
	} {
		if _, err := NewTable(c.point, c.window); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("NewTable(%s) = %v, want an error with %q", c.name, err, c.want)
		}
	}
}

// TestAdd adds all pairs of small multiples of G. For equal or opposite points, add must return
// false and change nothing.
func TestAdd(t *testing.T) {
	const most = 20
	points := []affinePoint{} // ±1 to ±most times G
	var sum bigPoint
	for range most {
		sum = bigSum(sum, &bigG)
		for _, p := range []bigPoint{sum, bigNegative(sum)} {
			points = append(points, affinePoint{elementOf(p[0]), elementOf(p[1])})
		}
	}

	for i := range points {
		for j := range points {
			p := &points[i]
			q := &points[j]
			var s xyzzPoint
			s.set(p)
			if i%3 == 1 { // another representation of the same point: z = 2
				four := elementOf(big.NewInt(4))
				eight := elementOf(big.NewInt(8))
				mul(&s.x, &s.x, &four)
				mul(&s.y, &s.y, &eight)
				s.zz = four
				s.zzz = eight
			}

			before := s
			applies := i/2 != j/2
			if got := s.add(&q.x, &q.y); got != applies {
				t.Fatalf("add of points %d and %d = %v, want %v", i, j, got, applies)
			}

			if !applies {
				if s != before {
					t.Fatalf("add of points %d and %d did not apply and changed the sum", i, j)
				}

				s.double()
				if i == j && !same(s.affine().big(), bigSum(p.big(), p.big())) {
					t.Fatalf("double of point %d = %x", i, *s.affine().big())
				}

				continue
			}

			if got, want := s.affine().big(), bigSum(p.big(), q.big()); !same(got, want) {
				t.Fatalf("add of points %d and %d = %x, want %x", i, j, *got, *want)
			}
		}
	}
}

func (s *xyzzPoint) affine() *affinePoint {
	out := make([]affinePoint, 1)
	toAffine(out, []xyzzPoint{*s})
	return &out[0]
}
