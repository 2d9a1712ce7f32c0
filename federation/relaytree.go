package federation

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// A province that sent a bulk load to all the others itself would need 33 times the load's size on
// its link. Large additions to a log therefore travel down a tree whose root is the log's province,
// the origin. The origin offers a province a head once that province's parent has confirmed it
// (relaypush.go), and the province asks its parent for the leaves (relayfetch.go).
//
// Each node derives the tree from its own lists, and nothing depends on the nodes agreeing: a
// province whose parent does not have the leaves asks the origin.
const (
	// relayFanOut is the number of children of a province.
	relayFanOut = 3
	// maxDirectBytes bounds the leaves that go straight to every province. Sending that much to 33
	// provinces takes 0.2 s at 10 Mbit/s.
	maxDirectBytes = 8 << 10
)

// parentOf returns the province from which target gets the bulk leaves of origin. The result is
// origin for its own children, and for origin itself. members need not include origin or target.
//
// The provinces are numbered in the order of their codes, starting at origin and wrapping around, so
// different origins have different relays. A parent always comes before its children in that order.
func parentOf(members []trust.Province, origin, target trust.Province) trust.Province {
	ring := append([]trust.Province{origin, target}, members...)
	slices.Sort(ring)
	ring = slices.Compact(ring)

	originIndex := slices.Index(ring, origin)
	targetRank := (slices.Index(ring, target) - originIndex + len(ring)) % len(ring)
	parentRank := max(0, targetRank-1) / relayFanOut
	return ring[(originIndex+parentRank)%len(ring)]
}

const (
	// maxRelayDelay is the delay that a relay may cause during one load. The origin allows it for
	// confirming heads, and each child allows it for serving leaves. With their allowances for a
	// normal transfer, the total stays below 10 s.
	maxRelayDelay = 4 * time.Second
	// loadGap is the pause that ends a load.
	loadGap = time.Minute
	// maxLoadDuration is the time after which a load counts as a new one. Otherwise a load of many
	// hours would lose one relay after another to brief faults.
	maxLoadDuration = time.Hour
)

// A relayBudget tracks the delay that one relay has caused during the current load. The zero value
// is a full budget. It is not safe for concurrent use.
type relayBudget struct {
	spent         time.Duration
	loadStartedAt time.Time
	lastUsedAt    time.Time
}

// renew records that a load is in progress, and refills the budget if that load is a new one.
func (b *relayBudget) renew(now time.Time) {
	if now.Sub(b.lastUsedAt) > loadGap || now.Sub(b.loadStartedAt) > maxLoadDuration {
		*b = relayBudget{loadStartedAt: now}
	}

	b.lastUsedAt = now
}

// remaining returns how long the relay may be waited for. Zero means that the relay is skipped.
func (b *relayBudget) remaining() time.Duration { return max(0, maxRelayDelay-b.spent) }

// charge adds the time that a relay took beyond its allowance. A negative delay pays back earlier
// ones, or the jitter of a long load would disqualify every relay. That does not revive a skipped
// relay, or raise the budget above maxRelayDelay. charge returns the time that was left over.
func (b *relayBudget) charge(delay time.Duration) (surplus time.Duration) {
	if b.remaining() == 0 {
		return 0
	}

	balance := b.spent + delay
	b.spent = max(0, balance)
	return max(0, -balance)
}

// reinstate credits a skipped relay with time that it has been seen to save. The relay can then
// cause no more delay than it would have been allowed anyway.
func (b *relayBudget) reinstate(saved time.Duration) {
	if b.remaining() == 0 && saved > 0 {
		b.spent = max(0, maxRelayDelay-saved)
	}
}

// exhaust skips the relay for the rest of the load, or until it is reinstated.
func (b *relayBudget) exhaust() { b.spent = maxRelayDelay }
