package sm2sig

import (
	"bytes"
	"crypto/rand"
	"math/big"
	"testing"
)

// TestVerifyBatch mixes keys with and without tables, valid and invalid signatures, and sizes
// around batchSize.
func TestVerifyBatch(t *testing.T) {
	private := []*PrivateKey{generate(t), generate(t), generate(t)}
	tables := newTables(t, 2*TableSize)
	tables.SetKeys([]*PublicKey{private[0].Public(), private[1].Public()})
	tables.build()
	var all []SignedMessage
	for i := range 2*batchSize + 3 {
		k := private[i%3]
		message := make([]byte, 1+i*3)
		rand.Read(message)
		rs, err := k.SignRaw(message)
		if err != nil {
			t.Fatal(err)
		}

		s := SignedMessage{k.Public(), message, rs}
		switch i % 11 {
		case 1:
			s.Signature = bytes.Clone(rs)
			s.Signature[i%RawSignatureSize] ^= 4
		case 2:
			s.Message = append(message, 0)
		case 3:
			s.Key = private[(i+1)%3].Public()
		case 4:
			s.Signature = rs[:63]
		case 5:
			s.Signature = RawToDER(rs)
		case 6:
			s.Signature = make([]byte, RawSignatureSize)
		case 7:
			s.Key = nil
		case 8:
			s.Key = new(PublicKey)
		}

		all = append(all, s)
	}

	for _, n := range []int{0, 1, 2, batchSize - 1, batchSize, batchSize + 1, len(all)} {
		good := bytes.Repeat([]byte{1}, n+1)
		answers := make([]bool, n+1)
		for i := range answers {
			answers[i] = good[i] == 1 // the previous content must not matter
		}

		VerifyBatch(all[:n], answers)
		for i, s := range all[:n] {
			if want := s.Key.VerifyRaw(s.Message, s.Signature); answers[i] != want {
				t.Errorf("batch of %d: signature %d = %v, want %v", n, i, answers[i], want)
			}

			if want := i%11 == 0 || i%11 > 8; answers[i] != want {
				t.Errorf("batch of %d: signature %d = %v, want %v as it was made", n, i, answers[i], want)
			}
		}

		if !answers[n] {
			t.Errorf("batch of %d wrote beyond its end", n)
		}
	}
}

// Signatures crafted so that s·G = ±t·P give the same result in a batch as alone, and do not affect
// their neighbours.
func TestProvokedInBatch(t *testing.T) {
	n := new(big.Int).SetBytes(unhex(t, order))
	hostile := fixedKey(t, sampleD)
	honest := generate(t)
	tables := newTables(t, 2*TableSize)
	tables.SetKeys([]*PublicKey{hostile.Public(), honest.Public()})
	tables.build()
	message := []byte("m")
	good, err := honest.SignRaw(message)
	if err != nil {
		t.Fatal(err)
	}

	inverse := new(big.Int).ModInverse(new(big.Int).SetBytes(unhex(t, sampleD)), n)
	var batch []SignedMessage
	for i := range int64(3 * batchSize) {
		if i%3 == 0 {
			batch = append(batch, SignedMessage{honest.Public(), message, good})
			continue
		}

		s := big.NewInt(7*i + 1)
		u := new(big.Int).Mul(s, inverse)
		if i%3 == 1 {
			u.Neg(u)
		}

		r := u.Sub(u, s).Mod(u, n)
		rs := append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
		batch = append(batch, SignedMessage{hostile.Public(), message, rs})
	}

	answers := make([]bool, len(batch))
	VerifyBatch(batch, answers)
	for i, got := range answers {
		if want := i%3 == 0; got != want || batch[i].Key.VerifyRaw(batch[i].Message, batch[i].Signature) != want {
			t.Errorf("signature %d = %v, want %v", i, got, want)
		}
	}

	if s := tables.Stats(); s.TableCount != 2 || s.Misses != 0 {
		t.Errorf("Stats = %+v, want 2 tables and nothing missed", s)
	}
}

// VerifyBatch allocates only for hashing.
func TestBatchAllocates(t *testing.T) {
	k := generate(t)
	tables := newTables(t, TableSize)
	tables.SetKeys([]*PublicKey{k.Public()})
	tables.build()
	message := []byte("m")
	rs, err := k.SignRaw(message)
	if err != nil {
		t.Fatal(err)
	}

	batch := make([]SignedMessage, 1000)
	for i := range batch {
		batch[i] = SignedMessage{k.Public(), message, rs}
	}

	good := make([]bool, len(batch))

	// Hashing allocates at most once per signature. The batch buffers are reused.
	if n := testing.AllocsPerRun(3, func() { VerifyBatch(batch, good) }); n > float64(len(batch))+100 {
		t.Errorf("a batch of %d allocates %v times, want at most one a signature", len(batch), n)
	}

	if n := testing.AllocsPerRun(100, func() { k.Public().VerifyRaw(message, rs) }); n > 1 {
		t.Errorf("VerifyRaw under a known key allocates %v times, want at most 1", n)
	}
}
