package limit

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

// Slots limits the number of concurrent batches or downloads, in total and per address. When all
// slots are in use, a new batch may evict another, so that neither a few addresses with many
// batches nor many addresses with slow ones can lock others out.
type Slots struct {
	limit, limitPerAddress int

	mu     sync.Mutex
	used   []*Slot // oldest first
	counts map[netip.Prefix]int
}

// A Slot is the place of one batch or download.
type Slot struct {
	from      netip.Prefix
	cancel    func()
	slowAfter time.Time // guarded by Slots.mu
}

// NewSlots returns Slots that are all free.
func NewSlots(limit, limitPerAddress int) *Slots {
	return &Slots{limit: limit, limitPerAddress: limitPerAddress, counts: map[netip.Prefix]int{}}
}

// Used returns the number of slots in use.
func (s *Slots) Used() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.used)
}

// Acquire returns a slot for the client at hostPort, or nil if none is available. The caller must
// release it. cancel is called if the batch is evicted; it must end the request soon and must not
// block.
func (s *Slots) Acquire(hostPort string, cancel func()) *Slot {
	from := Address(hostPort)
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
	own := &Slot{from: from, cancel: cancel, slowAfter: time.Now()}
	s.used = append(s.used, own)
	s.counts[from]++
	return own
}

// victim returns the batch to evict for a new one from the given address, or nil. The first choice
// is the oldest batch of an address above its fair share. The second is the slowest slow batch of
// any address with more slots than from. The caller holds mu.
func (s *Slots) victim(from netip.Prefix) (victim *Slot) {
	if largest, ok := AboveFairShare(from, s.counts); ok {
		return s.used[slices.IndexFunc(s.used, func(o *Slot) bool { return o.from == largest })]
	}

	earliest := time.Now()
	for _, o := range s.used {
		if s.counts[o.from] > s.counts[from] && o.slowAfter.Before(earliest) {
			victim = o
			earliest = o.slowAfter
		}
	}

	return victim
}

// Delivered credits a batch with response lines that were written to its client.
func (s *Slots) Delivered(own *Slot, lines int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	balance := max(own.slowAfter.Sub(now), -paceWindow) + time.Duration(lines)*timePerLine
	own.slowAfter = now.Add(min(balance, paceWindow))
}

// Release frees a slot. It does nothing if the batch was evicted.
func (s *Slots) Release(own *Slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(own)
}

// remove is Release for a caller that holds mu.
func (s *Slots) remove(o *Slot) {
	i := slices.Index(s.used, o)
	if i < 0 {
		return
	}

	s.used = slices.Delete(s.used, i, i+1)
	s.counts[o.from]--
	if s.counts[o.from] == 0 {
		delete(s.counts, o.from)
	}
}
