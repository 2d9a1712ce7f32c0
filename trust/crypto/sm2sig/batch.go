package sm2sig

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig/fixedbase"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A Signed is one message of a batch with its signature.
type Signed struct {
	Key       *PublicKey
	Message   []byte
	Signature []byte // r ‖ s, as for VerifyRaw
}

// batchSize is how many signatures are prepared at a time.
const batchSize = 64

// VerifyBatch sets good[i] to the result of VerifyRaw for signatures[i]. good must be as long as
// signatures. Signatures under known keys, which may differ, are verified together at about two
// thirds of the individual cost. No signature can affect the result of another. Memory use does not
// depend on the number of signatures.
func VerifyBatch(signatures []Signed, good []bool) {
	_ = good[:len(signatures)]
	for len(signatures) > 0 {
		n := min(len(signatures), batchSize)
		verifyBatch(signatures[:n], good)
		signatures = signatures[n:]
		good = good[n:]
	}
}

func verifyBatch(signatures []Signed, good []bool) {
	var checks [batchSize]fixedbase.Check
	var at [batchSize]int // index of each check in signatures
	n := 0
	for i := range signatures {
		s := &signatures[i]
		good[i] = false
		if s.Key == nil || s.Key.point == nil || len(s.Signature) != RawSize {
			continue
		}

		e := sm3.Sum(s.Key.za[:], s.Message)
		table := s.Key.table()
		if table == nil {
			good[i] = s.Key.libraryRaw(e, s.Signature)
			continue
		}

		if sig, ok := fixedbase.ParseRaw(s.Signature); ok {
			checks[n] = fixedbase.Check{Table: table, Digest: e, Signature: sig}
			at[n] = i
			n++
		}
	}

	var outcomes [batchSize]fixedbase.Outcome
	fixedbase.VerifyBatch(checks[:n], outcomes[:n])
	for j, outcome := range outcomes[:n] {
		s := &signatures[at[j]]
		switch outcome {
		case fixedbase.Valid:
			good[at[j]] = true
		case fixedbase.Undecided:
			good[at[j]] = s.Key.libraryRaw(trust.Digest(checks[j].Digest), s.Signature)
		}
	}
}
