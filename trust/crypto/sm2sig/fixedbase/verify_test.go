package fixedbase

import (
	"encoding/hex"
	"math/big"
	"math/rand/v2"
	"testing"
)

// The sample of GB/T 32918.5-2017 on sm2p256v1.
const (
	sampleD = "3945208f7b2144b13f36e38ac6d39f95889393692860b51a42fb81ef4df7c5b8"
	sampleE = "f0b43e94ba45accaace692ed534382eb17e6ab5a19ce7b31f4486fdfc0d28640"
	sampleR = "f5a03b0648d2c4630eeac513e1bb81a15944da3827d5b74143ac7eaceee720b3"
	sampleS = "b1b6aa29df212fd8763182bc0d421ca1bb9038fd1f7f42d4840b69c485bbc1aa"
)

func digest(n *big.Int) (e [32]byte) {
	n.FillBytes(e[:])
	return e
}

// windows are all widths that a table can sensibly have in a test.
var windows = []int{2, 3, 4, 5, 6, 7, 8, 10}

func TestSampleOfTheStandard(t *testing.T) {
	k := newKnown(t, number(sampleD), windows...)
	neighbour := goodCheck(t)
	var n outcomeCounts
	if !n.agree(t, k, digest(number(sampleE)), derOf(number(sampleR), number(sampleS)), neighbour) {
		t.Error("the library does not verify the sample")
	}

	if n.undecided+n.batchUndecided > 0 {
		t.Errorf("the sample was left undecided: %+v", n)
	}
}

// TestAgainstLibrary compares random signatures, good and broken, under random keys.
func TestAgainstLibrary(t *testing.T) {
	neighbour := goodCheck(t)
	var n outcomeCounts
	for i := range 24 {
		k := newKnown(
			t,
			new(big.Int).Add(below(new(big.Int).Sub(bigN, big.NewInt(1))), big.NewInt(1)),
			windows[i%len(windows)],
		)
		for range 20 {
			e, r, valid := k.made(t, below(bigN), below(bigN))
			der := derOf(r, below(bigN))
			n.agree(t, k, e, der, neighbour)
			if !valid {
				continue
			}

			s := below(bigN)
			e, r, valid = k.made(t, s, below(bigN))
			if got := n.agree(t, k, e, derOf(r, s), neighbour); got != valid {
				t.Fatalf("made(s = %x) verifies: %v, want %v", s, got, valid)
			}

			e[rand.IntN(32)] ^= 1 << rand.IntN(8)
			n.agree(t, k, e, derOf(r, s), neighbour)
		}
	}

	if n.valid < 300 || n.invalid < 600 {
		t.Errorf("the signatures were %+v: the test makes too few of a kind", n)
	}
}

// TestEdgesOfTheOrder puts r and s at the edges of the order and of the encoding.
func TestEdgesOfTheOrder(t *testing.T) {
	k := newKnown(t, number(sampleD), 4, KeyWindowBits)
	neighbour := goodCheck(t)
	var n outcomeCounts
	values := []*big.Int{}
	for _, base := range []*big.Int{
		new(big.Int),
		new(big.Int).Rsh(bigN, 1),
		bigN,
		bigP,
		montgomery,
		new(big.Int).Sub(bigP, bigN),
	} {
		for d := int64(-3); d <= 3; d++ {
			values = append(values, new(big.Int).Add(base, big.NewInt(d)))
		}
	}

	for _, r := range values {
		for _, s := range values {
			n.agree(t, k, digest(number(sampleE)), derOf(r, s), neighbour)

			// And the valid signature that has this s and this t.
			if s.Sign() < 0 || s.Cmp(bigN) >= 0 || r.Sign() < 0 || r.Cmp(bigN) >= 0 {
				continue
			}

			e, made, valid := k.made(t, s, r)
			if got := n.agree(t, k, e, derOf(made, s), neighbour); got != valid {
				t.Errorf("the signature with s = %x, t = %x verifies: %v, want %v", s, r, got, valid)
			}
		}
	}

	if n.valid < 100 {
		t.Errorf("%d signatures were valid, want at least 100", n.valid)
	}
}

// TestProvoked uses keys near G to force equal and opposite points. Every outcome must be correct
// or Undecided.
func TestProvoked(t *testing.T) {
	neighbour := goodCheck(t)
	var n outcomeCounts
	for _, d := range fuzzKeys {
		k := newKnown(t, number(d), fuzzWindows...)
		inverse := new(big.Int).ModInverse(k.d, bigN)
		for i := range int64(40) {
			s := new(big.Int).Lsh(big.NewInt(1+i%9), uint(i/9*12))
			half := mod(new(big.Int).Mul(s, inverse), bigN)
			for _, u := range []*big.Int{
				half,
				new(big.Int).Sub(bigN, half),
				big.NewInt(i + 1),
				new(big.Int).Sub(bigN, big.NewInt(i+1)),
			} {
				e, r, valid := k.made(t, s, u)
				if got := n.agree(t, k, e, derOf(r, s), neighbour); got != valid {
					t.Errorf("d = %s, s = %x, t = %x: verifies = %v, want %v", d, s, u, got, valid)
				}
			}
		}
	}

	if n.undecided < 1000 || n.batchUndecided < 1000 || n.valid < 1000 {
		t.Errorf("the signatures were %+v: the test provokes too little", n)
	}
}

// TestInfinity: a sum that is the point at infinity is never valid, whatever the digest.
func TestInfinity(t *testing.T) {
	k := newKnown(t, number(sampleD), 4, KeyWindowBits)
	neighbour := goodCheck(t)
	var n outcomeCounts
	for range 50 {
		s := below(bigN)
		u := mod(new(big.Int).Mul(new(big.Int).Sub(bigN, s), new(big.Int).ModInverse(k.d, bigN)), bigN)
		r := mod(new(big.Int).Sub(u, s), bigN)
		for _, e := range []*big.Int{r, new(big.Int), below(bigN)} {
			if n.agree(t, k, digest(e), derOf(r, s), neighbour) {
				t.Fatalf("s = %x, e = %x: the point at infinity verifies", s, e)
			}
		}
	}

	if n.undecided == 0 {
		t.Error("no sum was infinity")
	}
}

func TestZeroSignature(t *testing.T) {
	k := newKnown(t, number(sampleD), 4)
	e := digest(number(sampleE))
	if got := k.tables[0].Verify(&e, &Signature{}); got != Invalid {
		t.Errorf("Verify(no signature) = %d, want invalid", got)
	}

	outcomes := make([]Outcome, 1)
	VerifyBatch([]BatchItem{{Table: k.tables[0], Digest: e}}, outcomes)
	if outcomes[0] != Invalid {
		t.Errorf("VerifyBatch(no signature) = %d, want invalid", outcomes[0])
	}
}

func TestParse(t *testing.T) {
	r := sampleR
	s := sampleS
	for _, c := range []struct {
		name, der string
		want      bool
	}{
		{"the sample", "3046022100" + r + "022100" + s, true},
		{"small integers", "3006020101020101", true},
		{"a byte with its highest bit", "300702020080020101", true},
		{"zero r", "3006020100020101", false},
		{"zero s", "3006020101020100", false},
		{"empty integer", "30050200020101", false},
		{"negative", "3006020181020101", false},
		{"negative of 32 bytes", "30450220" + r + "022100" + s, false},
		{"superfluous zero", "300702020001020101", false},
		{"two superfluous zeros", "304702220000" + r + "022100" + s, false},
		{"33 bytes", "3046022101" + r + "022100" + s, false},
		{"r = n", "3046022100" + hex.EncodeToString(bigN.Bytes()) + "022100" + s, false},
		{"long form of the length", "308106020101020101", false},
		{"indefinite length", "30800201010201010000", false},
		{"third integer", "3009020101020101020101", false},
		{"byte after the end", "300602010102010100", false},
		{"byte inside after the end", "300702010102010100", false},
		{"one integer", "3003020101", false},
		{"integer beyond the end", "3006020101020201", false},
		{"BIT STRING", "3006030101020101", false},
		{"SET", "3106020101020101", false},
		{"raw", r + s, false},
		{"one byte", "30", false},
		{"empty", "", false},
	} {
		in, err := hex.DecodeString(c.der)
		if err != nil {
			t.Fatal(err)
		}

		if _, got := ParseDER(in); got != c.want {
			t.Errorf("ParseDER(%s) = %v, want %v", c.name, got, c.want)
		}
	}

	raw, err := hex.DecodeString(r + s)
	if err != nil {
		t.Fatal(err)
	}

	got, ok := ParseRaw(raw)
	if want, _ := ParseDER(derOf(number(r), number(s))); !ok || got != want {
		t.Errorf("ParseRaw(sample) = %v, %v, want what ParseDER says", got, ok)
	}

	zero := make([]byte, 32)
	for name, in := range map[string][]byte{
		"r = 0": append(append([]byte{}, zero...), raw[32:]...),
		"s = 0": append(append([]byte{}, raw[:32]...), zero...),
		"r = n": append(bigN.Bytes(), raw[32:]...),
		"s = n": append(append([]byte{}, raw[:32]...), bigN.Bytes()...),
		"short": raw[:63],
		"long":  append(append([]byte{}, raw...), 0),
		"empty": nil,
	} {
		if _, ok := ParseRaw(in); ok {
			t.Errorf("ParseRaw(%s) = true, want false", name)
		}
	}
}

// BenchmarkVerify measures single signatures and batches of 64, without hashing. It varies the
// signatures for realistic CPU cache use.
func BenchmarkVerify(b *testing.B) {
	k := newKnown(b, number(sampleD), KeyWindowBits)
	checks := make([]BatchItem, 8*batchSize)
	for i := range checks {
		checks[i] = BatchItem{
			k.tables[0],
			digest(below(bigN)),
			Signature{scalar(words(below(bigN))), scalar(words(below(bigN)))},
		}
	}

	b.Run("library", func(b *testing.B) {
		e := digest(number(sampleE))
		der := derOf(number(sampleR), number(sampleS))
		for b.Loop() {
			k.library(b, e, der)
		}
	})

	b.Run("one", func(b *testing.B) {
		i := 0
		for b.Loop() {
			c := &checks[i%len(checks)]
			c.Table.Verify(&c.Digest, &c.Signature)
			i++
		}
	})

	b.Run("batch", func(b *testing.B) {
		outcomes := make([]Outcome, batchSize)
		for i := 0; i < b.N; i += batchSize { // an operation is one signature
			at := i % len(checks)
			VerifyBatch(checks[at:at+batchSize], outcomes)
		}
	})
}

func BenchmarkNewTable(b *testing.B) {
	point := pointBytes(&bigG)
	for b.Loop() {
		if _, err := NewTable(point, KeyWindowBits); err != nil {
			b.Fatal(err)
		}
	}
}
