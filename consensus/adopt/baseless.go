package adopt

import (
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/registry"
)

// Who has stolen a province's head key can pin a log of any leaves, and every other province would keep them. But he cannot
// sign batches, and so has only leaves that no honest cluster takes into its log: without the signature of a key that
// the trust list has for their signer, or with a batch that stands in the log already. Those are *baseless*. Other leaves
// that do not count, such as all that a stolen status key signed, are not: however many there are, they are taken.

// BaselessBurst is how many bytes of baseless leaves are taken of one province at once: a fault of its cluster's holds up
// nobody, and no disk is filled. A variable for tests.
var BaselessBurst int64 = 64 << 20

const (
	// baselessRate is how many bytes more are taken for each second.
	baselessRate = 1 << 10
	// replaySamples is of how many leaves of a run, at least, it is looked up whether the log has their batch.
	replaySamples = 16
)

// baselessQuota keeps how much each province has had taken. The zero value is ready. It is this node's and forgotten with it.
type baselessQuota struct {
	mu    sync.Mutex
	taken map[trust.Province]baselessPage
}

type baselessPage struct {
	bytes int64
	at    trust.Time
}

// take books bytes of baseless leaves, or refuses them.
func (b *baselessQuota) take(code trust.Province, bytes int64, now trust.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	page := b.taken[code]
	page.bytes = max(0, page.bytes-baselessRate*max(0, int64(now-page.at)))
	if page.bytes+bytes > BaselessBurst {
		return trust.Refuse(trust.Baseless, "the log of %s goes on with leaves that none of its authorities signed, or that it has already: its head key may be stolen", code)
	}
	if b.taken == nil {
		b.taken = make(map[trust.Province]baselessPage)
	}
	b.taken[code] = baselessPage{bytes + page.bytes, now}
	return nil
}

// checkFounded refuses leaves that h pins when too many are baseless. Only what follows a head of the same session is
// looked at: lists of earlier sessions may have had other keys, and who joins takes the log as the others have it.
func (a *Adopter) checkFounded(d *reading.Reading, p *registry.Province, h *head.Document, leaves []checkedLeaf) error {
	if p.Local || p.Head == nil || p.Head.Session != h.Session || len(leaves) == 0 {
		return nil
	}
	bytes, err := baselessBytes(d.Store(), p.Code, leaves)
	if err != nil {
		return fmt.Errorf("looking for batches that the log of %s has: %w", p.Code, err)
	}
	if bytes == 0 {
		return nil
	}
	return a.baseless.take(p.Code, bytes, a.cfg.Now())
}

// baselessBytes returns how many bytes of the leaves are baseless. Batches are looked up for some leaves, at equal
// distances, and each stands for those up to the next.
func baselessBytes(v store.Reader, code trust.Province, leaves []checkedLeaf) (bytes int64, err error) {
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
