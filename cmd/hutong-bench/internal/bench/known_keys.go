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
	knownBatchSize  = 64   // signatures per batch
)

// knownKeySignatures are signatures under keys that have precomputed tables.
type knownKeySignatures struct {
	tables       *sm2sig.Tables
	singleIssuer []*signature // signatures of one issuer
	manyIssuers  []*signature // signatures of 64 other issuers in turn
}

// newKnownKeySignatures signs the messages of originals with new keys and builds all tables.
func newKnownKeySignatures(originals []*signature) *knownKeySignatures {
	k := &knownKeySignatures{tables: must(sm2sig.NewTables((knownIssuers + 1) * sm2sig.TableSize))}
	keys := make([]*sm2sig.PrivateKey, knownIssuers+1)
	publicKeys := make([]*sm2sig.PublicKey, knownIssuers+1)
	for i := range keys {
		keys[i] = trusttest.NewKey()
		publicKeys[i] = keys[i].Public()
	}

	for i, s := range originals[:knownSignatures] {
		sign := func(keyIndex int) *signature {
			return newSignature(publicKeys[keyIndex], s.Message, must(keys[keyIndex].SignRaw(s.Message)))
		}

		k.singleIssuer = append(k.singleIssuer, sign(knownIssuers))
		k.manyIssuers = append(k.manyIssuers, sign(i%knownIssuers))
	}

	k.tables.SetKeys(publicKeys)
	for k.tables.BuildNext() {
	}

	return k
}

// newBatchWorkload returns a workload that verifies the signatures in singleIssuer, one batch per
// call.
func (k *knownKeySignatures) newBatchWorkload() *workload {
	batches := make([][]sm2sig.SignedMessage, knownSignatures/knownBatchSize)
	for i, s := range k.singleIssuer {
		batches[i/knownBatchSize] = append(batches[i/knownBatchSize], s.SignedMessage)
	}

	return newWorkload(coreCount(), knownBatchSize, func(worker int) func() error {
		isValid := make([]bool, knownBatchSize)
		return cycle(batches, worker*workerStride, func(batch []sm2sig.SignedMessage) error {
			clear(isValid)
			sm2sig.VerifyBatch(batch, isValid)
			return require(!slices.Contains(isValid, false), "a valid signature was rejected in a batch")
		})
	})
}

// checkTables returns an error if any verification ran without a table, which invalidates the
// measurement.
func (k *knownKeySignatures) checkTables() error {
	if s := k.tables.Stats(); s.Misses > 0 || s.TableCount != knownIssuers+1 {
		return fmt.Errorf("measuring known keys: %d of %d keys have tables, and %d verifications ran without a table",
			s.TableCount, s.KnownKeyCount, s.Misses)
	}

	return nil
}
