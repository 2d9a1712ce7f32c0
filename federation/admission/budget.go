package admission

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// An allowance is how much may be spent: perSecond in the long run, burst at once.
type Rate struct{ PerSecond, Burst float64 }

// budgetSpan is over how long a peer may spend its budget as it likes.
const budgetSpan = time.Minute

func PerMinute(perSecond float64) Rate {
	return Rate{perSecond, perSecond * budgetSpan.Seconds()}
}

func (a Rate) times(n float64) Rate {
	return Rate{n * a.PerSecond, n * a.Burst}
}

// What one peer may have of this node, as an average over a minute. A province that cuts a head every 200 ms begins five
// streams a second, one for each jurisdiction that it hosts more; a catch-up moves what two cores can apply. All peers
// of one province together may have four times as much.
var (
	peerStreams = PerMinute(50)
	peerBytes   = PerMinute(16 << 20)
)

const provinceShare = 4

// A purse is what is left of an allowance. The zero value is a full one.
type Bucket struct {
	spent float64 // of the burst; may be beyond it
	at    time.Time
}

func (p *Bucket) refill(a Rate, now time.Time) {
	p.spent = max(0, p.spent-a.PerSecond*now.Sub(p.at).Seconds())
	p.at = now
}

// spend takes amount, unless the purse is empty or would be overdrawn.
func (p *Bucket) spend(a Rate, amount float64, now time.Time) bool {
	p.refill(a, now)
	if p.spent+amount > a.Burst {
		return false
	}
	p.spent += amount
	return true
}

// charge takes amount, whatever is left: what was used is only known afterwards.
func (p *Bucket) Charge(a Rate, amount float64, now time.Time) {
	p.refill(a, now)
	p.spent += amount
}

// empty reports whether nothing is left.
func (p *Bucket) Empty(a Rate, now time.Time) bool {
	p.refill(a, now)
	return p.spent >= a.Burst
}

func (p *Bucket) full(a Rate, now time.Time) bool {
	p.refill(a, now)
	return p.spent == 0
}

// An account is what the peers share that the same clusters stand behind. It is written as the provinces of those
// clusters, of which there is one as a rule.
type Account string

// with returns the account of peers that a further cluster stands behind, too.
func (a Account) with(cluster trust.Province) Account {
	switch {
	case a == "":
		return Account(cluster)
	case slices.Contains(strings.Split(string(a), "+"), string(cluster)):
		return a
	}
	return a + "+" + Account(cluster)
}

// budgets keep what peers of other provinces, and those provinces, have used. The zero value is ready.
type Budgets struct {
	mu sync.Mutex
	of map[budgetKey]*budget
}

// A budgetKey names a peer, or an account.
type budgetKey struct {
	id      peer.ID
	account Account
}

type budget struct {
	share          float64 // multiple of one peer's rates
	streams, bytes Bucket
}

// Begin charges one stream to a peer and its account. It returns false if either has exhausted its streams or bytes.
func (b *Budgets) Begin(id peer.ID, account Account, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	both := b.both(id, account)
	for _, one := range both {
		if one.bytes.Empty(peerBytes.times(one.share), now) {
			return false
		}
	}
	for _, one := range both {
		if !one.streams.spend(peerStreams.times(one.share), 1, now) {
			return false
		}
	}
	return true
}

// Charge charges the bytes of a finished stream to a peer and its account.
func (b *Budgets) Charge(id peer.ID, account Account, bytes int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, one := range b.both(id, account) {
		one.bytes.Charge(peerBytes.times(one.share), float64(bytes), now)
	}
}

// both returns the budgets of a peer and of its account. The caller holds mu.
func (b *Budgets) both(id peer.ID, account Account) [2]*budget {
	if b.of == nil {
		b.of = make(map[budgetKey]*budget)
	}
	get := func(key budgetKey, share float64) *budget {
		if b.of[key] == nil {
			b.of[key] = &budget{share: share}
		}
		return b.of[key]
	}
	return [2]*budget{get(budgetKey{id: id}, 1), get(budgetKey{account: account}, provinceShare)}
}

// keep forgets peers that are no longer admitted, and accounts that no peer is inUse on.
func (b *Budgets) Prune(a *Set) {
	inUse := make(map[Account]bool)
	for _, m := range a.Peers {
		inUse[m.Account] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for key := range b.of {
		if key.id != "" && a.Peers[key.id] == nil || key.id == "" && !inUse[key.account] {
			delete(b.of, key)
		}
	}
}

// streamCounts counts the streams that peers hold open. The zero value is ready.
type StreamCounts struct {
	mu   sync.Mutex
	open map[streamKey]int
}

// A streamKey is a peer, or an account, in one conversation.
type streamKey struct {
	protocol protocol.ID
	owner    budgetKey
}

// enter books one stream, unless the peer or its account is at its bound.
func (s *StreamCounts) Enter(c wire.Protocol, id peer.ID, on Account) (leave func(), ok bool) {
	byPeer := streamKey{c.ID, budgetKey{id: id}}
	byAccount := streamKey{c.ID, budgetKey{account: on}}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[byPeer] >= c.PerPeer || s.open[byAccount] >= c.PerAccount {
		return nil, false
	}
	if s.open == nil {
		s.open = make(map[streamKey]int)
	}
	s.open[byPeer]++
	s.open[byAccount]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, key := range []streamKey{byPeer, byAccount} {
			if s.open[key]--; s.open[key] == 0 {
				delete(s.open, key)
			}
		}
	}, true
}
