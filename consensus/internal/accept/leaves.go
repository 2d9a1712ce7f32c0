package accept

import (
	"runtime"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A checkedLeaf is the result of checking one leaf of a foreign log.
type checkedLeaf struct {
	position          uint64
	batchDigest       trust.Digest
	size              int
	hasValidSignature bool // signed by a key that is listed for its signer at any position
}

// verifyLeaves verifies the signatures of the leaves that headDoc pins, and returns the indexes of
// those that fail under trustList. Such leaves are stored, within the quota, but do not count. A
// malformed leaf causes a refusal. headDoc is nil for leaves that the national list pins, to which
// no quota applies. A key's span is not checked here: a leaf outside the span does not count
// either, but its events stay void in a new epoch.
func (v *Verifier) verifyLeaves(
	tx *state.ReadTx,
	province *registry.Province,
	headDoc *head.Document,
	trustList *pinnedList,
	firstIndex uint64,
	leaves [][]byte,
) ([]uint64, error) {
	if len(leaves) == 0 {
		return nil, nil
	}

	checkedLeaves, err := checkLeaves(trustList.counterLookup(), leaves)
	if err != nil {
		return nil, err
	}

	if trustList.storedList != nil {
		// An unreadable key must not cause a revocation to be ignored.
		if err := trustList.storedList.CorruptionErr(); err != nil {
			return nil, err
		}
	}

	if headDoc != nil {
		if err := v.checkQuota(tx, province, headDoc, checkedLeaves); err != nil {
			return nil, err
		}
	}

	var unverifiedIndexes []uint64
	for i, leaf := range checkedLeaves {
		if !leaf.hasValidSignature {
			unverifiedIndexes = append(unverifiedIndexes, firstIndex+uint64(i))
		}
	}

	return unverifiedIndexes, nil
}

// A pinnedList is the verified trust list that a head pins: the stored one, or one that came with
// the head.
type pinnedList struct {
	Digest       trust.Digest
	storedList   *list.Indexed
	receivedKeys *statuslog.Counter // the status keys of a list that came with the head
}

// A counterLookup returns a counter that knows at least the status keys of an authority and of the
// operator. The counter is only queried, and the lookup may be called concurrently.
type counterLookup func(authority string) *statuslog.Counter

// counterLookup returns a lookup for the list's keys. For a stored list, the lookup loads only the
// anchors of the authorities that it is asked about.
func (l *pinnedList) counterLookup() counterLookup {
	if l.receivedKeys != nil {
		return func(string) *statuslog.Counter { return l.receivedKeys }
	}

	var countersByAuthority sync.Map
	return func(authority string) *statuslog.Counter {
		counter, found := countersByAuthority.Load(authority)
		if !found {
			counter = statuslog.NewCounter(l.storedList.ForAuthority(authority))
			countersByAuthority.Store(authority, counter)
		}

		return counter.(*statuslog.Counter)
	}
}

// fullCounter returns a counter that knows all of the list's status keys. It loads the whole list.
func (l *pinnedList) fullCounter() (*statuslog.Counter, error) {
	if l.receivedKeys != nil {
		return l.receivedKeys, nil
	}

	return statuslog.NewCounter(&l.storedList.LoadAll().List), l.storedList.CorruptionErr()
}

// leavesPerWorker is the number of leaves that justifies another goroutine.
const leavesPerWorker = 8

// checkLeaves reads leaves and verifies their signatures, on all cores if there are many. The error
// is that of the first malformed leaf.
func checkLeaves(counterFor counterLookup, leaves [][]byte) ([]checkedLeaf, error) {
	results := make([]checkedLeaf, len(leaves))
	workerCount := min(runtime.GOMAXPROCS(0), 1+len(leaves)/leavesPerWorker)
	errs := make([]error, workerCount)
	checkWorkerShare := func(worker int) {
		shareStart := worker * len(leaves) / workerCount
		shareEnd := (worker + 1) * len(leaves) / workerCount
		for i := shareStart; i < shareEnd && errs[worker] == nil; i++ {
			results[i], errs[worker] = checkLeaf(counterFor, leaves[i])
		}
	}

	var wg sync.WaitGroup
	for worker := 1; worker < workerCount; worker++ {
		wg.Go(func() { checkWorkerShare(worker) })
	}

	checkWorkerShare(0)
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return results, err
		}
	}

	return results, nil
}

func checkLeaf(counterFor counterLookup, raw []byte) (zero checkedLeaf, _ error) {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return zero, err
	}

	batch, err := statuslog.ReadBatch(leaf.RawBatch)
	if err != nil {
		return zero, err
	}

	key := counterFor(batch.Authority).SignerKey(batch.Meta(leaf.Position))
	return checkedLeaf{
		position:          leaf.Position,
		batchDigest:       batch.Digest,
		size:              len(raw),
		hasValidSignature: key != nil && batch.Verify(key),
	}, nil
}
