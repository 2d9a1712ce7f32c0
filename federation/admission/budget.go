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

// PerMinute returns a rate that is averaged over one minute.
func PerMinute(perSecond float64) Rate {
	return Rate{perSecond, perSecond * 60}
}

func (a Rate) times(n float64) Rate {
	return Rate{n * a.PerSecond, n * a.Burst}
}

// The budget of one peer. A province that signs a head every 200 ms opens five streams a second. A
// catch-up transfers what two cores can apply. One account may use provinceShare times as much.
var (
	peerStreams = PerMinute(50)
	peerBytes   = PerMinute(16 << 20)
)

const provinceShare = 4

// A Bucket is a token bucket that can be overdrawn. The zero value is full. It is not safe for
// concurrent use.
type Bucket struct {
	spent float64 // may exceed the burst
	at    time.Time
}

func (p *Bucket) refill(a Rate, now time.Time) {
	p.spent = max(0, p.spent-a.PerSecond*now.Sub(p.at).Seconds())
	p.at = now
}

// spend takes amount if that much is left.
func (p *Bucket) spend(a Rate, amount float64, now time.Time) bool {
	p.refill(a, now)
	if p.spent+amount > a.Burst {
		return false
	}

	p.spent += amount
	return true
}

// Charge takes amount even if that overdraws the bucket. It is for costs that are known only
// afterwards.
func (p *Bucket) Charge(a Rate, amount float64, now time.Time) {
	p.refill(a, now)
	p.spent += amount
}

// Empty reports whether nothing is left.
func (p *Bucket) Empty(a Rate, now time.Time) bool {
	p.refill(a, now)
	return p.spent >= a.Burst
}

func (p *Bucket) full(a Rate, now time.Time) bool {
	p.refill(a, now)
	return p.spent == 0
}

// An Account is shared by all peers that the same clusters name. It lists the provinces of those
// clusters, usually one.
type Account string

// with returns the account of peers that one more cluster names.
func (a Account) with(cluster trust.Province) Account {
	switch {
	case a == "":
		return Account(cluster)
	case slices.Contains(strings.Split(string(a), "+"), string(cluster)):
		return a
	}

	return a + "+" + Account(cluster)
}

// Budgets tracks the streams and bytes that peers and accounts have used. The zero value is ready
// for concurrent use.
type Budgets struct {
	// Streams is the rate of one peer's streams; zero means 50 a second. Set it before the first use.
	Streams Rate

	mu sync.Mutex
	of map[budgetKey]*budget
}

// A budgetKey identifies either a peer or an account.
type budgetKey struct {
	id      peer.ID
	account Account
}

type budget struct {
	share          float64 // multiple of one peer's rates
	streams, bytes Bucket
}

// Begin charges one stream to a peer and its account. It returns false if either has exhausted its
// streams or bytes.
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
		if !one.streams.spend(cmp.Or(b.Streams, peerStreams).times(one.share), 1, now) {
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

// Prune drops the budgets of peers and accounts that are not in a.
func (b *Budgets) Prune(a *Set) {
	inUse := make(map[Account]bool)
	for _, m := range a.Peers {
		inUse[m.Account] = true
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	for key := range b.of {
		if (key.id != "" && a.Peers[key.id] == nil) || (key.id == "" && !inUse[key.account]) {
			delete(b.of, key)
		}
	}
}

// StreamCounts counts open inbound streams. The zero value is ready for concurrent use.
type StreamCounts struct {
	mu   sync.Mutex
	open map[streamKey]int
}

type streamKey struct {
	protocol protocol.ID
	owner    budgetKey
}

// Enter counts a stream until leave is called. It returns false if the peer or its account is at
// the protocol's limit.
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
			s.open[key]--
			if s.open[key] == 0 {
				delete(s.open, key)
			}
		}
	}, true
}
