package fixedbase

import (
	"encoding/asn1"
	"math/big"
	"testing"

	"github.com/emmansun/gmsm/sm2"
)

// A known is a key with its tables and its library form.
type known struct {
	d      *big.Int // the private key
	point  []byte
	tables []*Table
}

// newKnown makes the key d, from 1 to n−1, and its tables.
func newKnown(t testing.TB, d *big.Int, windows ...int) *known {
	t.Helper()
	k := &known{d: d, point: multipleOfG(t, d)}
	for _, w := range windows {
		table, err := NewTable(k.point, w)
		if err != nil {
			t.Fatal(err)
		}

		k.tables = append(k.tables, table)
	}

	return k
}

// multipleOfG returns k·G for k from 1 to n−1, by the library.
func multipleOfG(t testing.TB, k *big.Int) []byte {
	t.Helper()
	opposite := k.Cmp(new(big.Int).Rsh(bigN, 1)) > 0
	if opposite { // the library rejects n−1
		k = new(big.Int).Sub(bigN, k)
	}

	key, err := sm2.NewPrivateKey(k.FillBytes(make([]byte, 32)))
	if err != nil {
		t.Fatal(err)
	}

	point, err := sm2.PublicKeyToECDH(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}

	out := point.Bytes()[1:]
	if opposite {
		y := new(big.Int).SetBytes(out[32:])
		y.Sub(bigP, y).FillBytes(out[32:])
	}

	return out
}

// library verifies a DER signature with gmsm.
func (k *known) library(t testing.TB, e [32]byte, der []byte) bool {
	t.Helper()
	key, err := sm2.NewPublicKey(append([]byte{4}, k.point...))
	if err != nil {
		t.Fatal(err)
	}

	return sm2.VerifyASN1(key, e[:], der)
}

// made returns the digest e = r − x1 that makes s and t = r + s a valid signature, where x1 is from
// s·G + t·P. This lets tests provoke any addition. If r is 0 or the point is at infinity, it
// returns false and an arbitrary digest.
func (k *known) made(tb testing.TB, s, t *big.Int) (e [32]byte, r *big.Int, valid bool) {
	r = mod(new(big.Int).Sub(t, s), bigN)
	log := new(big.Int).Mul(t, k.d)
	mod(log.Add(log, s), bigN)
	if log.Sign() == 0 {
		return e, r, false
	}

	x := new(big.Int).SetBytes(multipleOfG(tb, log)[:32])
	mod(x.Sub(r, x), bigN).FillBytes(e[:])
	return e, r, r.Sign() != 0 && s.Sign() != 0 && t.Sign() != 0
}

func derOf(r, s *big.Int) []byte {
	der, err := asn1.Marshal(struct{ R, S *big.Int }{r, s})
	if err != nil {
		panic(err)
	}

	return der
}

// outcomeCounts counts outcomes.
type outcomeCounts struct{ valid, invalid, undecided, batchUndecided int }

// agree compares one signature with the library, using each of the key's tables and a batch whose
// valid neighbours must be unaffected. It returns the library's result.
func (n *outcomeCounts) agree(t testing.TB, k *known, e [32]byte, der []byte, neighbour BatchItem) bool {
	t.Helper()
	want := k.library(t, e, der)
	sig, ok := ParseDER(der)
	if !ok {
		if want {
			t.Fatalf("ParseDER(%x) = false, but the library takes it", der)
		}

		n.invalid++
		return want
	}

	if want {
		n.valid++
	} else {
		n.invalid++
	}

	checks := []BatchItem{neighbour}
	for _, table := range k.tables {
		switch got := table.Verify(&e, &sig); {
		case got == Undecided:
			n.undecided++
		case (got == Valid) != want:
			t.Fatalf("Verify(e = %x, %x) under %x, windows of %d bits = %d, the library says %v",
				e, der, k.point, table.window, got, want)
		}

		checks = append(checks, BatchItem{table, e, sig}, neighbour)
	}

	outcomes := make([]Outcome, len(checks))
	VerifyBatch(checks, outcomes)
	for i, got := range outcomes {
		switch {
		case i%2 == 0:
			if got != Valid {
				t.Fatalf("a good signature beside (e = %x, %x) under %x came out as %d, want valid",
					e, der, k.point, got)
			}
		case got == Undecided:
			n.batchUndecided++
		case (got == Valid) != want:
			t.Fatalf("VerifyBatch(e = %x, %x) under %x = %d, the library says %v", e, der, k.point, got, want)
		}
	}

	return want
}

// goodCheck is a valid signature that collides with nothing.
func goodCheck(t testing.TB) BatchItem {
	t.Helper()
	k := newKnown(t, number("128b2fa8bd433c6c068c8d803dff79792a519a55171b1b650c23661d15897263"), KeyWindowBits)
	s := number("0b1d5e7c3a984f26d8c1b7a6e5f4039281706f5e4d3c2b1a0998877665544332")
	e, r, _ := k.made(t, s, number("5566778899aabbccddeeff00112233445566778899aabbccddeeff0011223344"))
	sig, ok := ParseDER(derOf(r, s))
	if c := (BatchItem{k.tables[0], e, sig}); ok && k.tables[0].Verify(&e, &sig) == Valid {
		return c
	}

	t.Fatal("the signature that others are compared with is not valid")
	return BatchItem{}
}
