package limit

import (
	"net/netip"
	"slices"
	"sync"
	"time"
)

// A batch or download is slow while it makes fewer than 100 units of progress a second, whatever
// the cause. For a batch, a unit is one response line.
const (
	creditPerProgressUnit = 10 * time.Millisecond // slot time that one unit of progress earns
	maxCreditBalance      = 5 * time.Second       // bounds both the time saved up and the time owed
)

// Slots limits the number of concurrent batches or downloads, in total and per address. When all
// slots are in use, a new batch may evict another, so that neither a few addresses with many
// batches nor many addresses with slow ones can lock others out.
type Slots struct {
	limit, limitPerAddress int

	mu              sync.Mutex
	activeSlots     []*Slot // oldest first
	countsByAddress map[netip.Prefix]int
}

// A Slot is held by one batch or download.
type Slot struct {
	client    netip.Prefix
	cancel    func()
	slowAfter time.Time // guarded by Slots.mu
}

// NewSlots returns Slots that are all free.
func NewSlots(limit, limitPerAddress int) *Slots {
	return &Slots{limit: limit, limitPerAddress: limitPerAddress, countsByAddress: map[netip.Prefix]int{}}
}

// InUse returns the number of slots in use.
func (s *Slots) InUse() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.activeSlots)
}

// Acquire returns a slot for the client at hostPort, or nil if none is available. The caller must
// release it. cancel is called if the batch is evicted; it must end the request soon and must not
// block.
func (s *Slots) Acquire(hostPort string, cancel func()) *Slot {
	client := AddressGroup(hostPort)
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.countsByAddress[client] >= s.limitPerAddress {
		return nil
	}

	if len(s.activeSlots) >= s.limit {
		victim := s.pickVictim(client)
		if victim == nil {
			return nil
		}

		s.removeLocked(victim)
		victim.cancel()
	}

	// A new batch has no grace period, because slow clients could renew it by reconnecting.
	slot := &Slot{client: client, cancel: cancel, slowAfter: time.Now()}
	s.activeSlots = append(s.activeSlots, slot)
	s.countsByAddress[client]++
	return slot
}

// pickVictim returns the batch to evict for a new one from the given address, or nil. The first
// choice is the oldest batch of an address above its fair share. The second is the slowest slow
// batch of any address with more slots than client. The caller holds mu.
func (s *Slots) pickVictim(client netip.Prefix) (victim *Slot) {
	if largest, ok := FindAboveFairShare(client, s.countsByAddress); ok {
		return s.activeSlots[slices.IndexFunc(s.activeSlots, func(o *Slot) bool { return o.client == largest })]
	}

	earliest := time.Now()
	for _, slot := range s.activeSlots {
		if s.countsByAddress[slot.client] > s.countsByAddress[client] && slot.slowAfter.Before(earliest) {
			victim = slot
			earliest = slot.slowAfter
		}
	}

	return victim
}

// RecordProgress credits a slot with units of progress, such as response lines that were written to
// its client.
func (s *Slots) RecordProgress(slot *Slot, units int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	balance := max(slot.slowAfter.Sub(now), -maxCreditBalance) + time.Duration(units)*creditPerProgressUnit
	slot.slowAfter = now.Add(min(balance, maxCreditBalance))
}

// Release frees a slot. It does nothing if the batch was evicted.
func (s *Slots) Release(slot *Slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(slot)
}

// removeLocked is like Release, but the caller must hold mu.
func (s *Slots) removeLocked(slot *Slot) {
	i := slices.Index(s.activeSlots, slot)
	if i < 0 {
		return
	}

	s.activeSlots = slices.Delete(s.activeSlots, i, i+1)
	s.countsByAddress[slot.client]--
	if s.countsByAddress[slot.client] == 0 {
		delete(s.countsByAddress, slot.client)
	}
}
