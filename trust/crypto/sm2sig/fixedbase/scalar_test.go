package fixedbase

import (
	"math/big"
	"testing"
)

func checkScalar(t *testing.T, x, y *big.Int) {
	t.Helper()
	a := scalar(words(x))
	b := scalar(words(y))
	for _, c := range []struct {
		name string
		got  scalar
		want *big.Int
	}{
		{"addMod", addModOrder(&a, &b), mod(new(big.Int).Add(x, y), bigN)},
		{"subMod", subModOrder(&a, &b), mod(new(big.Int).Sub(x, y), bigN)},
	} {
		if integerOf(c.got).Cmp(c.want) != 0 {
			t.Fatalf("%s of %x and %x = %x, want %x", c.name, x, y, integerOf(c.got), c.want)
		}
	}

	if got, want := less((*[4]uint64)(&a), (*[4]uint64)(&b)), x.Cmp(y) < 0; got != want {
		t.Fatalf("less(%x, %x) = %v, want %v", x, y, got, want)
	}
}

func TestScalar(t *testing.T) {
	all := edges(bigN)
	for _, x := range all {
		for _, y := range all {
			checkScalar(t, x, y)
		}
	}

	for range 20_000 {
		checkScalar(t, below(bigN), below(bigN))
	}
}

func TestReduced(t *testing.T) {
	for _, n := range append(
		edges(montgomery),
		bigN,
		new(big.Int).Add(bigN, big.NewInt(1)),
		new(big.Int).Sub(bigN, big.NewInt(1)),
	) {
		in := n.FillBytes(make([]byte, 32))
		want := mod(new(big.Int).Set(n), bigN)
		if got := integerOf(reduceModOrder(in)); got.Cmp(want) != 0 {
			t.Errorf("reduceModOrder(%x) = %x, want %x", n, got, want)
		}

		if _, ok := scalarFromBytes(in); ok != (n.Cmp(bigN) < 0) {
			t.Errorf("scalarFromBytes(%x) = %v, want %v", n, ok, !ok)
		}
	}
}

// checkDigits recodes k and adds its digits up again.
func checkDigits(t *testing.T, k *big.Int, w int) {
	t.Helper()
	var d [maxDigits]int16
	s := scalar(words(k))
	recodeSignedDigits(&d, &s, w)
	total := new(big.Int)
	for i := digitCount(w) - 1; i >= 0; i-- {
		if v := int(d[i]); v > 1<<(w-1) || v < -(1<<(w-1)) {
			t.Fatalf("digit %d of %x in windows of %d bits = %d, want at most 2^%d either way", i, k, w, v, w-1)
		}

		total.Lsh(total, uint(w)).Add(total, big.NewInt(int64(d[i])))
	}

	if total.CmpAbs(new(big.Int).Rsh(bigN, 1)) > 0 {
		t.Fatalf("the digits of %x in windows of %d bits add up to %x, want at most (n-1)/2 either way", k, w, total)
	}

	if total.Mod(total, bigN).Cmp(k) != 0 {
		t.Fatalf("the digits of %x in windows of %d bits add up to %x, want the same", k, w, total)
	}

	for i := digitCount(w); i < maxDigits; i++ {
		if d[i] != 0 {
			t.Fatalf("digit %d beyond the last of windows of %d bits = %d, want 0", i, w, d[i])
		}
	}
}

// TestDigits recodes all small scalars, their opposites and their multiples of each window's
// weight, for every width.
func TestDigits(t *testing.T) {
	for w := minWindow; w <= maxWindow; w++ {
		for small := range int64(1) << min(2*w, 9) {
			k := big.NewInt(small)
			checkDigits(t, k, w)
			checkDigits(t, mod(new(big.Int).Neg(k), bigN), w)
			for i := 1; i < digitCount(w); i += 3 {
				checkDigits(t, mod(new(big.Int).Lsh(k, uint(i*w)), bigN), w)
			}
		}

		for _, k := range edges(bigN) {
			checkDigits(t, k, w)
		}

		for range 500 {
			checkDigits(t, below(bigN), w)
		}
	}
}
