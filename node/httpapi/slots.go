package httpapi

import (
	"net/netip"
	"slices"
	"sync"
	"time"
)

// A batch is slow while it delivers fewer than 100 response lines a second, whatever the cause.
const (
	timePerLine = 10 * time.Millisecond // slot time that one delivered line earns
	paceWindow  = 5 * time.Second       // bounds both the time saved up and the time owed
)

// slots limits the number of concurrent batches or downloads, in total and per address. When all slots are in use, a new batch may evict another,
// so that neither a few addresses with many batches nor many addresses with slow ones can lock others out.
type slots struct {
	limit, limitPerAddress int

	mu     sync.Mutex
	used   []*slot // oldest first
	counts map[netip.Prefix]int
}

type slot struct {
	from      netip.Prefix
	cancel    func()
	slowAfter time.Time // guarded by slots.mu
}

func newSlots(limit, limitPerAddress int) *slots {
	return &slots{limit: limit, limitPerAddress: limitPerAddress, counts: map[netip.Prefix]int{}}
}

// acquire returns a slot for the client at hostPort, or nil if none is available. The caller must release it.
// cancel is called if the batch is evicted; it must end the request soon and must not block.
func (s *slots) acquire(hostPort string, cancel func()) *slot {
	from := clientPrefix(hostPort)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts[from] >= s.limitPerAddress {
		return nil
	}
	if len(s.used) >= s.limit {
		victim := s.victim(from)
		if victim == nil {
			return nil
		}
		s.remove(victim)
		victim.cancel()
	}
	// A new batch has no period of grace: slow clients could renew it by reconnecting.
	own := &slot{from: from, cancel: cancel, slowAfter: time.Now()}
	s.used = append(s.used, own)
	s.counts[from]++
	return own
}

// victim returns the batch to evict for a new one from the given address, or nil. The first choice is the oldest batch of an address
// above its fair share. The second is the slowest slow batch of any address with more slots than from. The caller holds mu.
func (s *slots) victim(from netip.Prefix) (victim *slot) {
	if largest, ok := aboveFairShare(from, s.counts); ok {
		return s.used[slices.IndexFunc(s.used, func(o *slot) bool { return o.from == largest })]
	}
	earliest := time.Now()
	for _, o := range s.used {
		if s.counts[o.from] > s.counts[from] && o.slowAfter.Before(earliest) {
			victim, earliest = o, o.slowAfter
		}
	}
	return victim
}

// delivered credits a batch with response lines that were written to its client.
func (s *slots) delivered(own *slot, lines int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	balance := max(own.slowAfter.Sub(now), -paceWindow) + time.Duration(lines)*timePerLine
	own.slowAfter = now.Add(min(balance, paceWindow))
}

// release frees a slot. It does nothing if the batch was evicted.
func (s *slots) release(own *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(own)
}

// remove is release for a caller that holds mu.
func (s *slots) remove(o *slot) {
	i := slices.Index(s.used, o)
	if i < 0 {
		return
	}
	s.used = slices.Delete(s.used, i, i+1)
	if s.counts[o.from]--; s.counts[o.from] == 0 {
		delete(s.counts, o.from)
	}
}

// aboveFairShare returns the address with the highest count, and whether that count exceeds the newcomer's by at least two.
func aboveFairShare(newcomer netip.Prefix, counts map[netip.Prefix]int) (largest netip.Prefix, ok bool) {
	largest = newcomer
	for a, n := range counts {
		if n > counts[largest] {
			largest = a
		}
	}
	return largest, counts[largest] > counts[newcomer]+1
}
