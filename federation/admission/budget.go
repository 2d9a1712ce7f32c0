package admission

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// A Rate is a sustained rate and a burst size.
type Rate struct{ PerSecond, Burst float64 }

// RateWithMinuteBurst returns a rate that is averaged over one minute.
func RateWithMinuteBurst(perSecond float64) Rate {
	return Rate{perSecond, perSecond * 60}
}

func (r Rate) scale(factor float64) Rate {
	return Rate{factor * r.PerSecond, factor * r.Burst}
}

// These rates are the budget of one peer. A province that signs a head every 200 ms opens five
// streams a second, and a catch-up transfers as much data as two cores can apply. An account may
// use accountRateFactor times as much as a peer.
var (
	peerStreamRate = RateWithMinuteBurst(50)
	peerByteRate   = RateWithMinuteBurst(16 << 20)
)

const accountRateFactor = 4

// A TokenBucket is a token bucket that can be overdrawn. The zero value is full. It is not safe for
// concurrent use.
type TokenBucket struct {
	usedTokens float64 // may exceed the burst
	refilledAt time.Time
}

func (b *TokenBucket) refill(rate Rate, now time.Time) {
	b.usedTokens = max(0, b.usedTokens-rate.PerSecond*now.Sub(b.refilledAt).Seconds())
	b.refilledAt = now
}

// tryCharge takes amount tokens if that many are left, and reports whether it did.
func (b *TokenBucket) tryCharge(rate Rate, amount float64, now time.Time) bool {
	b.refill(rate, now)
	if b.usedTokens+amount > rate.Burst {
		return false
	}

	b.usedTokens += amount
	return true
}

// Charge takes amount tokens even if that overdraws the bucket. It is for costs that are known only
// afterwards.
func (b *TokenBucket) Charge(rate Rate, amount float64, now time.Time) {
	b.refill(rate, now)
	b.usedTokens += amount
}

// IsEmpty reports whether the bucket has no tokens left.
func (b *TokenBucket) IsEmpty(rate Rate, now time.Time) bool {
	b.refill(rate, now)
	return b.usedTokens >= rate.Burst
}

func (b *TokenBucket) isFull(rate Rate, now time.Time) bool {
	b.refill(rate, now)
	return b.usedTokens == 0
}

// An Account is shared by all peers that are named by the same provinces' clusters. Its value lists
// those provinces, of which there is usually one.
type Account string

// withProvince returns the account of the peers that are named by province as well as by the
// provinces of a.
func (a Account) withProvince(province trust.Province) Account {
	switch {
	case a == "":
		return Account(province)
	case slices.Contains(strings.Split(string(a), "+"), string(province)):
		return a
	}

	return a + "+" + Account(province)
}

// Budgets tracks the streams and bytes that peers and accounts have used. The zero value is ready
// for concurrent use.
type Budgets struct {
	// StreamRate is the rate at which one peer may open streams; zero means 50 a second. It must be
	// set before the first use.
	StreamRate Rate

	mu             sync.Mutex
	budgetsByOwner map[ownerKey]*budget
}

// An ownerKey identifies the owner of a budget or a stream count, which is either a peer or an
// account.
type ownerKey struct {
	peerID  peer.ID
	account Account
}

type budget struct {
	rateFactor               float64 // multiple of one peer's rates
	streamBucket, byteBucket TokenBucket
}

// TryChargeStream charges one stream to a peer and its account. It returns false if either has
// exhausted its streams or bytes.
func (b *Budgets) TryChargeStream(id peer.ID, account Account, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	budgets := b.budgetsFor(id, account)
	for _, budget := range budgets {
		if budget.byteBucket.IsEmpty(peerByteRate.scale(budget.rateFactor), now) {
			return false
		}
	}

	for _, budget := range budgets {
		if !budget.streamBucket.tryCharge(cmp.Or(b.StreamRate, peerStreamRate).scale(budget.rateFactor), 1, now) {
			return false
		}
	}

	return true
}

// ChargeBytes charges the bytes of a finished stream to a peer and its account.
func (b *Budgets) ChargeBytes(id peer.ID, account Account, byteCount int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, budget := range b.budgetsFor(id, account) {
		budget.byteBucket.Charge(peerByteRate.scale(budget.rateFactor), float64(byteCount), now)
	}
}

// budgetsFor returns the budgets of a peer and of its account. The caller holds mu.
func (b *Budgets) budgetsFor(id peer.ID, account Account) [2]*budget {
	if b.budgetsByOwner == nil {
		b.budgetsByOwner = make(map[ownerKey]*budget)
	}

	getOrCreate := func(key ownerKey, rateFactor float64) *budget {
		if b.budgetsByOwner[key] == nil {
			b.budgetsByOwner[key] = &budget{rateFactor: rateFactor}
		}

		return b.budgetsByOwner[key]
	}

	return [2]*budget{getOrCreate(ownerKey{peerID: id}, 1), getOrCreate(ownerKey{account: account}, accountRateFactor)}
}

// Prune drops the budgets of peers and accounts that are not in set.
func (b *Budgets) Prune(set *PeerSet) {
	accountsInUse := make(map[Account]bool)
	for _, p := range set.Peers {
		accountsInUse[p.Account] = true
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	for key := range b.budgetsByOwner {
		isFormerPeer := key.peerID != "" && set.Peers[key.peerID] == nil
		isUnusedAccount := key.peerID == "" && !accountsInUse[key.account]
		if isFormerPeer || isUnusedAccount {
			delete(b.budgetsByOwner, key)
		}
	}
}

// A StreamLimiter counts and limits open inbound streams. The zero value is ready for concurrent
// use.
type StreamLimiter struct {
	mu         sync.Mutex
	openCounts map[streamKey]int
}

type streamKey struct {
	protocol protocol.ID
	owner    ownerKey
}

// Acquire counts a stream until release is called. It returns false if the peer or its account is
// at the protocol's limit.
func (s *StreamLimiter) Acquire(proto wire.Protocol, id peer.ID, account Account) (release func(), ok bool) {
	peerKey := streamKey{proto.ID, ownerKey{peerID: id}}
	accountKey := streamKey{proto.ID, ownerKey{account: account}}
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.openCounts[peerKey] >= proto.MaxStreamsPerPeer || s.openCounts[accountKey] >= proto.MaxStreamsPerAccount {
		return nil, false
	}

	if s.openCounts == nil {
		s.openCounts = make(map[streamKey]int)
	}

	s.openCounts[peerKey]++
	s.openCounts[accountKey]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, key := range []streamKey{peerKey, accountKey} {
			s.openCounts[key]--
			if s.openCounts[key] == 0 {
				delete(s.openCounts, key)
			}
		}
	}, true
}
