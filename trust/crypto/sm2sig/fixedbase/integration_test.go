//go:build integration

package fixedbase

import (
	"math/big"
	"testing"
)

func bigMultiple(k *big.Int, p bigPoint) (z bigPoint) {
	for i := k.BitLen() - 1; i >= 0; i-- {
		z = bigSum(z, z)
		if k.Bit(i) == 1 {
			z = bigSum(z, p)
		}
	}

	return z
}

// checkTable compares every entry with the one before it plus the row's base, which is 2^window
// times the one of the row before.
func checkTable(t *testing.T, table *Table, p bigPoint) {
	t.Helper()
	base := p
	for first := 0; first < len(table.points); first += table.pointsPerRow {
		var want bigPoint
		for j := range table.pointsPerRow {
			want = bigSum(want, base)
			if got := table.points[first+j].big(); !same(got, want) {
				t.Fatalf("entry %d of the row at %d, windows of %d bits = %x, want %x",
					j+1, first, table.window, *got, *want)
			}
		}

		for range table.window {
			base = bigSum(base, base)
		}
	}
}

func TestEveryEntry(t *testing.T) {
	key := bigMultiple(number("3945208f7b2144b13f36e38ac6d39f95889393692860b51a42fb81ef4df7c5b8"), &bigG)
	for w := minWindow; w <= KeyWindowBits; w++ {
		table, err := NewTable(pointBytes(key), w)
		if err != nil {
			t.Fatal(err)
		}

		checkTable(t, table, key)
		if got, want := int64(len(table.points)*PointSize), table.Size(); got != want {
			t.Errorf("a table of windows of %d bits holds %d bytes, want %d", w, got, want)
		}
	}

	checkTable(t, generatorTable(), &bigG)
}

// pointAt returns a point with this x coordinate, nil where there is none.
func pointAt(x *big.Int) bigPoint {
	if x.Sign() < 0 || x.Cmp(bigP) >= 0 {
		return nil
	}

	y := new(big.Int).Exp(x, big.NewInt(3), bigP)
	y.Sub(y, new(big.Int).Mul(big.NewInt(3), x)).Add(y, bigB)
	if y.ModSqrt(mod(y, bigP), bigP) == nil {
		return nil
	}

	return &[2]*big.Int{x, y}
}

// TestXAboveOrder builds keys that give s·G + t·P a chosen x coordinate: below p − n, where x + n
// is also possible, and at least n, where r = x − n.
func TestXAboveOrder(t *testing.T) {
	neighbour := goodCheck(t)
	var n outcomeCounts
	s := number(sampleS)
	u := number(sampleR)
	for _, base := range []*big.Int{
		big.NewInt(0),
		bigN,
		new(big.Int).Sub(new(big.Int).Sub(bigP, bigN), big.NewInt(30)),
		new(big.Int).Sub(bigP, big.NewInt(60)),
	} {
		found := 0
		for d := int64(0); d < 60; d++ {
			x := new(big.Int).Add(base, big.NewInt(d))
			point := pointAt(x)
			if point == nil {
				continue
			}

			found++

			// P = (R − s·G)/u, so that s·G + u·P = R.
			difference := bigSum(point, bigNegative(bigMultiple(s, &bigG)))
			p := bigMultiple(new(big.Int).ModInverse(u, bigN), difference)
			k := &known{point: pointBytes(p)}
			for _, w := range []int{5, KeyWindowBits} {
				table, err := NewTable(k.point, w)
				if err != nil {
					t.Fatal(err)
				}

				k.tables = append(k.tables, table)
			}

			r := mod(new(big.Int).Sub(u, s), bigN)
			for off := int64(-1); off <= 1; off++ {
				e := mod(new(big.Int).Sub(new(big.Int).Add(r, big.NewInt(off)), x), bigN)
				if got := n.agree(t, k, digest(e), derOf(r, s), neighbour); got != (off == 0) {
					t.Errorf("x = %x, e off by %d: verifies = %v, want %v", x, off, got, off == 0)
				}
			}

			// x + n must not match if it is not below p.
			other := new(big.Int).Add(x, bigN)
			if other.Cmp(bigP) >= 0 {
				other.Sub(x, bigN)
			}

			n.agree(t, k, digest(mod(new(big.Int).Sub(r, other), bigN)), derOf(r, s), neighbour)
		}

		if found < 5 {
			t.Errorf("from %x on %d of 60 integers are x coordinates, want at least 5", base, found)
		}
	}

	if n.undecided+n.batchUndecided > 0 {
		t.Errorf("left undecided: %+v", n)
	}
}
