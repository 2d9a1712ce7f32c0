package bench

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	knownIssuers    = 64
	knownSignatures = 1024 // in each of the two sets
	knownBatch      = 64   // signatures per batch
)

// knownKeys are signatures under keys that have precomputed tables.
type knownKeys struct {
	tables *sm2sig.Tables
	one    []*signature // of one issuer
	many   []*signature // of 64 other issuers in turn
}

// newKnownKeys signs the messages of like with new keys and builds all tables.
func newKnownKeys(like []*signature) *knownKeys {
	k := &knownKeys{tables: must(sm2sig.NewTables((knownIssuers + 1) * sm2sig.TableSize))}
	keys := make([]*sm2sig.PrivateKey, knownIssuers+1)
	public := make([]*sm2sig.PublicKey, knownIssuers+1)
	for i := range keys {
		keys[i] = trusttest.NewKey()
		public[i] = keys[i].Public()
	}

	for i, s := range like[:knownSignatures] {
		sign := func(by int) *signature {
			return newSignature(public[by], s.Message, must(keys[by].SignRaw(s.Message)))
		}

		k.one = append(k.one, sign(knownIssuers))
		k.many = append(k.many, sign(i%knownIssuers))
	}

	k.tables.SetKeys(public)
	for k.tables.BuildNext() {
	}

	return k
}

// batches verifies the signatures of the one issuer, one batch per call.
func (k *knownKeys) batches() *workload {
	all := make([][]sm2sig.SignedMessage, knownSignatures/knownBatch)
	for i, s := range k.one {
		all[i/knownBatch] = append(all[i/knownBatch], s.SignedMessage)
	}

	return newWorkload(cores(), knownBatch, func(worker int) func() error {
		good := make([]bool, knownBatch)
		return cycle(all, worker*stride, func(batch []sm2sig.SignedMessage) error {
			clear(good)
			sm2sig.VerifyBatch(batch, good)
			return require(!slices.Contains(good, false), "a good signature is rejected in a batch")
		})
	})
}

// checkTables returns an error if any verification ran without a table, which invalidates the
// measurement.
func (k *knownKeys) checkTables() error {
	if s := k.tables.Stats(); s.Misses > 0 || s.Tables != knownIssuers+1 {
		return fmt.Errorf("measuring known keys: %d of %d keys have tables, %d verifications had none",
			s.Tables, s.KnownKeys, s.Misses)
	}

	return nil
}
