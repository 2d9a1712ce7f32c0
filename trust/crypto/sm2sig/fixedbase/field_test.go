package fixedbase

import (
	"encoding/hex"
	"math/big"
	"math/rand/v2"
	"testing"
)

// The curve of GB/T 32918.5 as the standard prints it, for math/big.
var (
	bigP = number("fffffffeffffffffffffffffffffffffffffffff00000000ffffffffffffffff")
	bigN = number("fffffffeffffffffffffffffffffffff7203df6b21c6052b53bbf40939d54123")
	bigB = number("28e9fa9e9d9f5e344d5a9e4bcf6509a7f39789f515ab8f92ddbcbd414d940e93")
	bigG = [2]*big.Int{
		number("32c4ae2c1f1981195f9904466a39c9948fe30bbff2660be1715a4589334c74c7"),
		number("bc3736a2f4f6779c59bdcee36b692153d0a9877cc62a474002df32e52139f0a0"),
	}
	montgomery = new(big.Int).Lsh(big.NewInt(1), 256)
)

func number(hexadecimal string) *big.Int {
	n, ok := new(big.Int).SetString(hexadecimal, 16)
	if !ok {
		panic(hexadecimal)
	}

	return n
}

func words(n *big.Int) [4]uint64 { return limbsFromBytes(n.FillBytes(make([]byte, 32))) }

func integerOf(w [4]uint64) *big.Int {
	n := new(big.Int)
	for i := 3; i >= 0; i-- {
		n.Lsh(n, 64).Or(n, new(big.Int).SetUint64(w[i]))
	}

	return n
}

// valueOf converts an element to its integer value.
func valueOf(x *element) *big.Int {
	n := integerOf(*x)
	return n.Mul(n, new(big.Int).ModInverse(montgomery, bigP)).Mod(n, bigP)
}

func elementOf(n *big.Int) element {
	n = new(big.Int).Mul(n, montgomery)
	return words(n.Mod(n, bigP))
}

func mod(n, m *big.Int) *big.Int { return n.Mod(n, m) }

// edges are integers below m at which carries and borrows happen: near 0, near m, and with limbs
// all of one kind.
func edges(m *big.Int) []*big.Int {
	var all []*big.Int
	for d := range int64(4) {
		all = append(
			all,
			big.NewInt(d),
			new(big.Int).Sub(m, big.NewInt(d+1)),
			new(big.Int).Add(new(big.Int).Rsh(m, 1), big.NewInt(d-1)),
		)
	}

	limbs := []uint64{0, 1, 1<<32 - 1, 1 << 32, 1<<63 - 1, 1 << 63, 1<<64 - 1<<32, 1<<64 - 1}
	for i := range len(limbs) * len(limbs) {
		a := limbs[i%len(limbs)]
		b := limbs[i/len(limbs)]
		for _, w := range [][4]uint64{{a, b, a, b}, {a, a, b, b}, {a, b, b, b}, {b, b, b, a}} {
			if n := integerOf(w); n.Cmp(m) < 0 {
				all = append(all, n)
			}
		}
	}

	return all
}

// below returns a random integer below m, half of the time with limbs of extreme values.
func below(m *big.Int) *big.Int {
	for {
		var w [4]uint64
		for i := range w {
			switch rand.IntN(6) {
			case 0:
				w[i] = 1<<64 - 1 - uint64(rand.IntN(3))
			case 1:
				w[i] = uint64(rand.IntN(3))
			case 2:
				w[i] = (1<<64 - 1) << rand.IntN(64)
			default:
				w[i] = rand.Uint64()
			}
		}

		if n := integerOf(w); n.Cmp(m) < 0 {
			return n
		}
	}
}

func TestConstants(t *testing.T) {
	for name, c := range map[string]struct{ got, want *big.Int }{
		"p":       {integerOf([4]uint64{p0, p1, p2, p3}), bigP},
		"one":     {integerOf(one), mod(new(big.Int).Set(montgomery), bigP)},
		"rr":      {integerOf(montgomeryRSquared), mod(new(big.Int).Mul(montgomery, montgomery), bigP)},
		"b":       {valueOf(&curveB), bigB},
		"x of G":  {valueOf(&generator.x), bigG[0]},
		"y of G":  {valueOf(&generator.y), bigG[1]},
		"n":       {integerOf(order), bigN},
		"(n-1)/2": {integerOf(halfOrder), new(big.Int).Rsh(bigN, 1)},
		"p-n":     {integerOf(primeMinusOrder), new(big.Int).Sub(bigP, bigN)},
		"-1/p modulo 2^64": {
			new(big.Int).Mod(new(big.Int).Neg(integerOf([4]uint64{p0})), new(big.Int).Lsh(big.NewInt(1), 64)),
			big.NewInt(1),
		},
	} {
		if c.got.Cmp(c.want) != 0 {
			t.Errorf("%s = %x, want %x", name, c.got, c.want)
		}
	}
}

// checkField compares all operations with math/big, using x and y as raw limbs.
func checkField(t *testing.T, x, y *big.Int) {
	t.Helper()
	a := element(words(x))
	b := element(words(y))
	r := new(big.Int).ModInverse(montgomery, bigP)
	product := func(x, y *big.Int) *big.Int {
		p := new(big.Int).Mul(x, y)
		return mod(p.Mul(p, r), bigP)
	}

	var z element
	for _, c := range []struct {
		name string
		do   func()
		want *big.Int
	}{
		{"mul", func() { mul(&z, &a, &b) }, product(x, y)},
		{"sqr", func() { sqr(&z, &a) }, product(x, x)},
		{"add", func() { add(&z, &a, &b) }, mod(new(big.Int).Add(x, y), bigP)},
		{"sub", func() { sub(&z, &a, &b) }, mod(new(big.Int).Sub(x, y), bigP)},
		{"neg", func() { neg(&z, &a) }, mod(new(big.Int).Neg(x), bigP)},
		{"mul into its first argument", func() {
			z = a
			mul(&z, &z, &b)
		}, product(x, y)},
		{"mul into its second argument", func() {
			z = b
			mul(&z, &a, &z)
		}, product(x, y)},
		{"mul by itself into itself", func() {
			z = a
			mul(&z, &z, &z)
		}, product(x, x)},
		{"sqr into its argument", func() {
			z = a
			sqr(&z, &z)
		}, product(x, x)},
		{"sub into its second argument", func() {
			z = b
			sub(&z, &a, &z)
		}, mod(new(big.Int).Sub(x, y), bigP)},
	} {
		c.do()
		if integerOf(z).Cmp(c.want) != 0 {
			t.Fatalf("%s of %x and %x = %x, want %x", c.name, x, y, integerOf(z), c.want)
		}
	}
}

func TestField(t *testing.T) {
	all := edges(bigP)
	for _, x := range all {
		for _, y := range all {
			checkField(t, x, y)
		}
	}

	for range 20_000 {
		checkField(t, below(bigP), below(bigP))
	}
}

func TestInverse(t *testing.T) {
	numbers := edges(bigP)
	for range 200 {
		numbers = append(numbers, below(bigP))
	}

	for _, n := range numbers {
		x := elementOf(n)
		var z element
		inv(&z, &x)
		want := new(big.Int)
		if n.Sign() != 0 {
			want.ModInverse(n, bigP)
		}

		if got := valueOf(&z); got.Cmp(want) != 0 {
			t.Errorf("inv(%x) = %x, want %x", n, got, want)
		}
	}
}

func TestFromBytes(t *testing.T) {
	for _, n := range edges(bigP) {
		if z, ok := elementFromBytes(n.FillBytes(make([]byte, 32))); !ok || valueOf(&z).Cmp(n) != 0 {
			t.Errorf("elementFromBytes(%x) = %x, %v, want the same, true", n, valueOf(&z), ok)
		}
	}

	for _, in := range []string{
		hex.EncodeToString(bigP.Bytes()),
		hex.EncodeToString(new(big.Int).Add(bigP, big.NewInt(1)).Bytes()),
		"ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
	} {
		raw, err := hex.DecodeString(in)
		if err != nil {
			t.Fatal(err)
		}

		if _, ok := elementFromBytes(raw); ok {
			t.Errorf("elementFromBytes(%s) = true, want false: not below p", in)
		}
	}
}

func FuzzField(f *testing.F) {
	f.Add(make([]byte, 64))
	f.Add(append(bigP.Bytes(), bigP.Bytes()...))
	f.Fuzz(func(t *testing.T, in []byte) {
		if len(in) != 64 {
			return
		}

		checkField(t, mod(new(big.Int).SetBytes(in[:32]), bigP), mod(new(big.Int).SetBytes(in[32:]), bigP))
	})
}
