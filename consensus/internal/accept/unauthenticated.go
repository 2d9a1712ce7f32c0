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

// UnauthenticatedBurst is the quota of unauthenticated leaves per province, in bytes. It tolerates
// a faulty cluster but cannot fill a disk. Tests change it.
var UnauthenticatedBurst int64 = 64 << 20

const (
	// unauthenticatedRate is the rate at which the quota refills, in bytes per second.
	unauthenticatedRate = 1 << 10
	// replaySamples is the minimum number of leaves per run that are checked for replay.
	replaySamples = 16
)

// unauthenticatedQuota tracks each province's usage, in this node's memory only. The zero value is
// ready to use.
type unauthenticatedQuota struct {
	mu   sync.Mutex
	used map[trust.Province]unauthenticatedUsage
}

type unauthenticatedUsage struct {
	bytes int64
	at    trust.Time
}

// charge deducts bytes from the quota, or returns UnauthenticatedLeaves.
func (b *unauthenticatedQuota) charge(code trust.Province, bytes int64, now trust.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	usage := b.used[code]
	usage.bytes = max(0, usage.bytes-unauthenticatedRate*max(0, int64(now-usage.at)))
	if usage.bytes+bytes > UnauthenticatedBurst {
		return trust.Refuse(
			trust.UnauthenticatedLeaves,
			"the log of %s continues with unsigned or replayed batches: its head key may be stolen",
			code,
		)
	}

	if b.used == nil {
		b.used = make(map[trust.Province]unauthenticatedUsage)
	}

	b.used[code] = unauthenticatedUsage{bytes + usage.bytes, now}
	return nil
}

// checkQuota charges the unauthenticated ones among the leaves that h pins. It applies only after a
// head of the same epoch: earlier epochs may have had other keys, and a joining cluster must accept
// the log as the others have it.
func (a *Verifier) checkQuota(tx *state.ReadTx, p *registry.Province, h *head.Document, leaves []checkedLeaf) error {
	if p.IsLocal || p.Head == nil || p.Head.Epoch != h.Epoch || len(leaves) == 0 {
		return nil
	}

	bytes, err := unauthenticatedBytes(tx.Store(), p.Code, leaves)
	if err != nil {
		return fmt.Errorf("looking for replayed batches in the log of %s: %w", p.Code, err)
	}

	if bytes == 0 {
		return nil
	}

	return a.unauthenticated.charge(p.Code, bytes, a.cfg.Now())
}

// unauthenticatedBytes returns the size of the unauthenticated leaves. It extrapolates replays from
// evenly spaced samples.
func unauthenticatedBytes(v store.Reader, code trust.Province, leaves []checkedLeaf) (bytes int64, err error) {
	step := max(1, len(leaves)/replaySamples)
	next := rand.IntN(step)
	seen := make(map[trust.Digest]bool, len(leaves))
	for i, leaf := range leaves {
		sampled := i == next
		if sampled {
			next += step
		}

		switch {
		case !leaf.signed || seen[leaf.batch]:
			bytes += int64(leaf.size)
		case sampled:
			position, held, err := state.PositionOf(v, code, leaf.batch)
			if err != nil {
				return 0, err
			}

			if held && position != leaf.position {
				bytes += int64(step * leaf.size)
			}
		}

		seen[leaf.batch] = true
	}

	return bytes, nil
}
