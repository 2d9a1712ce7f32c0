package sm2sig

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig/fixedbase"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// A SignedMessage is one message of a batch with its signature.
type SignedMessage struct {
	Key       *PublicKey
	Message   []byte
	Signature []byte // r ‖ s, as for VerifyRaw
}

// batchSize is how many signatures are prepared at a time.
const batchSize = 64

// VerifyBatch sets results[i] to the result of VerifyRaw for signatures[i]. results must be as long
// as signatures. Signatures under known keys, which may differ, are verified together at about two
// thirds of the individual cost. No signature can affect the result of another. Memory use does not
// depend on the number of signatures.
func VerifyBatch(signatures []SignedMessage, results []bool) {
	_ = results[:len(signatures)]
	for len(signatures) > 0 {
		n := min(len(signatures), batchSize)
		verifyChunk(signatures[:n], results)
		signatures = signatures[n:]
		results = results[n:]
	}
}

func verifyChunk(signatures []SignedMessage, results []bool) {
	var checks [batchSize]fixedbase.BatchItem
	var signatureIndexes [batchSize]int // index of each check in signatures
	checkCount := 0
	for i := range signatures {
		s := &signatures[i]
		results[i] = false
		if s.Key == nil || s.Key.point == nil || len(s.Signature) != RawSignatureSize {
			continue
		}

		e := sm3.Sum(s.Key.za[:], s.Message)
		table := s.Key.useTable()
		if table == nil {
			results[i] = s.Key.verifyRawWithLibrary(e, s.Signature)
			continue
		}

		if sig, ok := fixedbase.ParseRaw(s.Signature); ok {
			checks[checkCount] = fixedbase.BatchItem{Table: table, Digest: e, Signature: sig}
			signatureIndexes[checkCount] = i
			checkCount++
		}
	}

	var outcomes [batchSize]fixedbase.Outcome
	fixedbase.VerifyBatch(checks[:checkCount], outcomes[:checkCount])
	for j, outcome := range outcomes[:checkCount] {
		s := &signatures[signatureIndexes[j]]
		switch outcome {
		case fixedbase.Valid:
			results[signatureIndexes[j]] = true
		case fixedbase.Undecided:
			results[signatureIndexes[j]] = s.Key.verifyRawWithLibrary(trust.Digest(checks[j].Digest), s.Signature)
		}
	}
}
