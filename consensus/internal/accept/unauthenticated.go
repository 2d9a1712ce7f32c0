package accept

import (
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// An attacker with a stolen head key can pin arbitrary leaves, which every other province would
// store. The attacker cannot sign batches, so these leaves are unauthenticated: they lack the
// signature of a listed key, or replay a logged batch. A quota limits unauthenticated leaves. It
// does not apply to other leaves that do not count, such as those signed with a stolen status key.

// UnauthenticatedQuotaBytes is the quota of unauthenticated leaves per province, in bytes. It
// tolerates a faulty cluster but cannot fill a disk. Tests change it.
var UnauthenticatedQuotaBytes int64 = 64 << 20

const (
	// quotaRefillRate is the rate at which the quota refills, in bytes per second.
	quotaRefillRate = 1 << 10
	// minReplaySamples is the minimum number of leaves per chunk that are checked for replay.
	minReplaySamples = 16
)

// unauthenticatedQuota tracks each province's usage, in this node's memory only. The zero value is
// ready to use.
type unauthenticatedQuota struct {
	mu              sync.Mutex
	usageByProvince map[trust.Province]unauthenticatedUsage
}

type unauthenticatedUsage struct {
	bytes     int64
	updatedAt trust.Time
}

// charge deducts bytes from the quota, or returns UnauthenticatedLeaves.
func (q *unauthenticatedQuota) charge(province trust.Province, bytes int64, now trust.Time) error {
	q.mu.Lock()
	defer q.mu.Unlock()

	usage := q.usageByProvince[province]
	usage.bytes = max(0, usage.bytes-quotaRefillRate*max(0, int64(now-usage.updatedAt)))
	if usage.bytes+bytes > UnauthenticatedQuotaBytes {
		return trust.Refuse(trust.UnauthenticatedLeaves,
			"the log of %s has been extended with unsigned or replayed batches: its head key may be compromised",
			province)
	}

	if q.usageByProvince == nil {
		q.usageByProvince = make(map[trust.Province]unauthenticatedUsage)
	}

	q.usageByProvince[province] = unauthenticatedUsage{bytes + usage.bytes, now}
	return nil
}

// checkQuota charges the quota for the unauthenticated leaves among those that headDoc pins. It
// applies only if a head of the same epoch is already stored: earlier epochs may have had different
// keys, and a joining cluster must accept the log as the other clusters have it.
func (v *Verifier) checkQuota(
	tx *state.ReadTx,
	province *registry.Province,
	headDoc *head.Document,
	leaves []checkedLeaf,
) error {
	if province.IsLocal || province.Head == nil || province.Head.Epoch != headDoc.Epoch || len(leaves) == 0 {
		return nil
	}

	bytes, err := unauthenticatedBytes(tx.StoreReader(), province.Code, leaves)
	if err != nil {
		return fmt.Errorf("looking for replayed batches in the log of %s: %w", province.Code, err)
	}

	if bytes == 0 {
		return nil
	}

	return v.unauthenticatedQuota.charge(province.Code, bytes, v.cfg.Now())
}

// unauthenticatedBytes returns the size of the unauthenticated leaves. It extrapolates replays from
// evenly spaced samples.
func unauthenticatedBytes(db store.Reader, province trust.Province, leaves []checkedLeaf) (bytes int64, err error) {
	sampleInterval := max(1, len(leaves)/minReplaySamples)
	nextSample := rand.IntN(sampleInterval)
	seenBatches := make(map[trust.Digest]bool, len(leaves))
	for i, leaf := range leaves {
		isSample := i == nextSample
		if isSample {
			nextSample += sampleInterval
		}

		switch {
		case !leaf.hasValidSignature || seenBatches[leaf.batchDigest]:
			bytes += int64(leaf.size)
		case isSample:
			position, isStored, err := state.BatchPosition(db, province, leaf.batchDigest)
			if err != nil {
				return 0, err
			}

			if isStored && position != leaf.position {
				bytes += int64(sampleInterval * leaf.size)
			}
		}

		seenBatches[leaf.batchDigest] = true
	}

	return bytes, nil
}
