package bench

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust/sm2sig"
)

// What is verified under known keys.
const (
	knownIssuers    = 64   // in turn
	knownSignatures = 1024 // of the one issuer, and of the 64 together
	knownBatch      = 64   // signatures of a batch
)

// A knownSubject is signatures under keys that have tables.
type knownSubject struct {
	tables *sm2sig.Tables
	one    []knownSignature // of one issuer
	turns  []knownSignature // of 64 issuers in turn
}

type knownSignature struct {
	sm2sig.Signed
	der []byte
}

// newKnownSubject signs messages like the credentials' with new keys, and builds all tables.
func newKnownSubject(s *subject) (*knownSubject, error) {
	tables, err := sm2sig.NewTables((knownIssuers + 1) * sm2sig.TableSize)
	if err != nil {
		return nil, err
	}
	k := &knownSubject{tables: tables}
	var keys []*sm2sig.PublicKey
	for i := range knownIssuers + 1 {
		key, err := sm2sig.Generate(nil)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key.Public())
		to, n := &k.turns, knownSignatures/knownIssuers
		if i == knownIssuers {
			to, n = &k.one, knownSignatures
		}
		for j := range n {
			message := s.good[(i+j)%len(s.good)].message
			rs, err := key.SignRaw(message)
			if err != nil {
				return nil, err
			}
			*to = append(*to, knownSignature{sm2sig.Signed{Key: key.Public(), Message: message, Signature: rs}, sm2sig.DER(rs)})
		}
	}
	// Sorted by issuer they would come in runs.
	inTurn := make([]knownSignature, 0, len(k.turns))
	each := knownSignatures / knownIssuers
	for i := range k.turns {
		inTurn = append(inTurn, k.turns[i%knownIssuers*each+i/knownIssuers])
	}
	k.turns = inTurn
	tables.Adopt(keys)
	for tables.BuildNext() {
	}
	return k, k.seeItFail()
}

// seeItFail shows that the checks of an answer can fail.
func (k *knownSubject) seeItFail() error {
	q := k.one[0]
	q.Signature, q.der = bytes.Clone(q.Signature), bytes.Clone(q.der)
	q.Signature[0] ^= 1
	q.der[len(q.der)-1] ^= 1
	good := []bool{true, false}
	sm2sig.VerifyBatch([]sm2sig.Signed{q.Signed, k.one[0].Signed}, good)
	if good[0] || !good[1] || q.Key.Verify(q.Message, q.der) {
		return fmt.Errorf("%w: a signature with a flipped bit verifies under a known key", errWrongAnswer)
	}
	return nil
}

// verify goes round signatures one by one.
func (k *knownSubject) verify(signatures []knownSignature) func(worker int) (func() error, error) {
	return func(worker int) (func() error, error) {
		at := worker * 131 % len(signatures)
		return func() error {
			q := &signatures[at]
			at = (at + 1) % len(signatures)
			if !q.Key.Verify(q.Message, q.der) {
				return fmt.Errorf("%w: a good signature does not verify under a known key", errWrongAnswer)
			}
			return nil
		}, nil
	}
}

// batch verifies those of the one issuer, a whole batch a call.
func (k *knownSubject) batch(worker int) (func() error, error) {
	all := make([]sm2sig.Signed, len(k.one))
	for i := range all {
		all[i] = k.one[i].Signed
	}
	good := make([]bool, knownBatch)
	at := worker * 3 * knownBatch % len(all)
	return func() error {
		sm2sig.VerifyBatch(all[at:at+knownBatch], good)
		at = (at + knownBatch) % len(all)
		for i := range good {
			if !good[i] {
				return fmt.Errorf("%w: a good signature does not verify in a batch", errWrongAnswer)
			}
			good[i] = false
		}
		return nil
	}, nil
}

// allKnown returns an error where a key had no table: what was measured was then something else.
func (k *knownSubject) allKnown() error {
	if s := k.tables.Stats(); s.Missed > 0 || s.Tables != knownIssuers+1 {
		return fmt.Errorf("measuring known keys: %d of %d keys have tables, %d verifications had none", s.Tables, s.Known, s.Missed)
	}
	return nil
}
