package federation

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// A relay is charged for the time that a fetch takes beyond fetchAllowance and the time that its
// leaves need at minRelayBytesPerSecond. A link of 10 Mbit/s gives each child 416,000 bytes a second.
const (
	fetchAllowance         = 500 * time.Millisecond
	minRelayBytesPerSecond = 250_000
)

// maxPeersPerRelay bounds the nodes of one relay that are asked. Several are needed, because a
// follower learns of new leaves slightly later than its leader.
const maxPeersPerRelay = 5

// A relaySource is a node of a province that may relay a log.
type relaySource struct {
	province trust.Province
	id       peer.ID
}

// A relayQueue holds the peers that one fetch asks for leaves before it turns to a sourceQueue. It
// is not safe for concurrent use.
type relayQueue struct {
	fetcher   *fetcher
	origin    trust.Province
	sources   []relaySource
	allowance time.Duration // the time that the fetch may still take without a charge
}

// newRelayQueue returns the relays for the log of origin: the nodes of the local province's parent,
// and then sender if it is a relay. An exchange can bring a head before the parent has it, and the
// sender then spares the origin another copy. The origin's own children have no relays.
func (f *fetcher) newRelayQueue(origin trust.Province, sender peer.ID) *relayQueue {
	q := &relayQueue{fetcher: f, origin: origin, allowance: fetchAllowance}
	admittedSet := f.net.AdmittedSet()
	parent := parentOf(admittedSet.TargetProvinces, origin, f.registry.View().LocalProvince)
	if parent == origin {
		return q
	}

	for _, id := range f.net.PeersOf(parent) {
		state := f.net.PeerState(id)
		isDown := state.LastFailureAt.After(state.LastSuccessAt) && !f.net.IsConnected(id)
		if !isDown && len(q.sources) < maxPeersPerRelay {
			q.sources = append(q.sources, relaySource{parent, id})
		}
	}

	senderProvince, isAdmitted := admittedSet.ProvinceOf(sender)
	if isAdmitted && senderProvince != parent && f.isRelay(sender, origin) {
		q.sources = append(q.sources, relaySource{senderProvince, sender})
	}

	return q
}

// A subtreeFunc requests a subtree from one source and verifies the response.
type subtreeFunc func(ctx context.Context, source peer.ID) (fetchedSubtree, error)

// tryEach asks one relay after another, and reports whether one had the subtree. A relay that fails
// is dropped from the queue.
func (q *relayQueue) tryEach(ctx context.Context, fetch subtreeFunc) (_ fetchedSubtree, ok bool) {
	for ; len(q.sources) > 0 && ctx.Err() == nil; q.sources = q.sources[1:] {
		if subtree, ok := q.try(ctx, q.sources[0], fetch); ok {
			return subtree, true
		}
	}

	return fetchedSubtree{}, false
}

// try asks one source within the budget of its province, and charges that budget.
func (q *relayQueue) try(ctx context.Context, source relaySource, fetch subtreeFunc) (_ fetchedSubtree, ok bool) {
	startedAt := time.Now()
	var timeout time.Duration
	q.withBudget(source.province, func(b *relayBudget) {
		b.renew(startedAt)
		timeout = b.remaining()
	})

	if timeout == 0 {
		return fetchedSubtree{}, false
	}

	requestCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	subtree, err := fetch(requestCtx, source.id)
	if ctx.Err() != nil {
		return fetchedSubtree{}, false
	}

	elapsed := time.Since(startedAt)
	q.allowance += time.Duration(totalBytes(subtree.leaves))*time.Second/minRelayBytesPerSecond - elapsed
	q.withBudget(source.province, func(b *relayBudget) { q.allowance = b.charge(-q.allowance) })

	switch {
	case refusalCode(err) != "":
		q.fetcher.reporter.blameSource(source.id, q.origin, err)
		q.skipForLoad(source.province, err)
	case errors.Is(err, ErrNotHeld):
		// The relay has not received the head yet.
	case err != nil && elapsed >= min(timeout, wire.LogProtocol.FirstByteTimeout):
		q.skipForLoad(source.province, err)
	case subtree.isSourceSlow:
		q.skipForLoad(source.province, errors.New("the response is undersized"))
	}

	return subtree, err == nil
}

// skipForLoad stops asking a relay for the rest of the origin's load.
func (q *relayQueue) skipForLoad(relay trust.Province, cause error) {
	q.withBudget(relay, (*relayBudget).exhaust)
	q.fetcher.log.Info("skipping a relay that serves leaves badly",
		"province", q.origin, "relay", relay, "error", cause)
}

// relayBudgets holds the budget of each relay of one origin.
type relayBudgets map[trust.Province]relayBudget

// withBudget calls change with the budget of a relay for the origin's load.
func (q *relayQueue) withBudget(relay trust.Province, change func(*relayBudget)) {
	q.fetcher.relayBudgets.withValue(q.origin, func(budgets *relayBudgets) {
		if *budgets == nil {
			*budgets = relayBudgets{}
		}

		budget := (*budgets)[relay]
		change(&budget)
		(*budgets)[relay] = budget
	})
}
