package backlog

import (
	"slices"
	"time"
)

const (
	// horizon is the delay that the window aims at. A revocation may wait for the head before its
	// own and then for its own, so twice the horizon and the spacing of heads must fit into 10 s.
	horizon = 3 * time.Second
	// sharedBytes is the backlog that a province is assumed to cope with, from all others together.
	// A sender's share is its first window.
	sharedBytes = 256 << 10
	// expiry is how long an unconfirmed write counts. Other provinces can therefore slow this one
	// down, but never stop it.
	expiry = 30 * time.Second
	// maxCommitting bounds the admitted bytes that wait for Raft, so that writes queue here, where
	// revocations overtake.
	maxCommitting = 4 << 20
)

// Progress is the part of the own log that the other provinces have confirmed.
type Progress struct {
	Epoch     uint64
	Size      uint64 // leaves
	Provinces int    // that take part; 0: confirmations limit nothing
}

// A place identifies a logged write by its first event.
type place struct {
	leaf  uint64
	first uint32
}

// A flight is a logged write that awaits its confirmation.
type flight struct {
	Write
	place
	admitted time.Time
}

// A delivery is the writes that one poll found confirmed.
type delivery struct {
	at    time.Time
	bytes int
	delay time.Duration // of the oldest
}

// A window accounts for writes from their admission to their confirmation.
type window struct {
	progress   Progress
	flights    []flight
	logged     map[place]bool // of the flights
	deliveries []delivery     // within the horizon
	delivered  int            // their bytes
	late       bool           // the last delivery took longer than the horizon, and the window has not been idle since

	bytes      int            // admitted and unconfirmed
	committing int            // of these, not yet logged
	urgent     int            // of these, in small revocations
	small      map[string]int // number of unconfirmed small writes by authority
}

func (n *window) share() int { return sharedBytes / max(1, n.progress.Provinces) }

// limit returns the backlog at which large writes wait. Late confirmations disprove the assumed share.
func (n *window) limit() int {
	if n.late {
		return max(1, n.delivered)
	}

	return max(n.share(), n.delivered)
}

// fits reports whether w may be admitted. The last write may exceed a limit, so that no batch is
// too large to pass.
func (n *window) fits(w Write) bool {
	if (w.small && (n.small[w.authority] == 0 || n.bytes < n.share())) ||
		(w.rank() == smallRevocation && n.urgent < n.share()) {
		return true
	}

	return n.committing < maxCommitting && (n.progress.Provinces == 0 || (n.bytes < n.limit() && n.age() < horizon))
}

// count adds w to the sums if sign is 1, and removes it if sign is -1.
func (n *window) count(w Write, sign int) {
	n.bytes += sign * w.bytes
	if w.rank() == smallRevocation {
		n.urgent += sign * w.bytes
	}

	if w.small {
		if n.small[w.authority] += sign; n.small[w.authority] == 0 {
			delete(n.small, w.authority)
		}
	}
}

// await adds f and reports whether it needs a confirmation. A repetition does not: it costs the
// receivers nothing, and would widen the window beyond what they can accept.
func (n *window) await(f flight) bool {
	if n.progress.Provinces == 0 || f.leaf < n.progress.Size || n.logged[f.place] {
		return false
	}

	n.flights = append(n.flights, f)
	n.logged[f.place] = true
	return true
}

// advance removes the writes that are confirmed or expired. A new epoch renumbers the leaves and
// removes all.
func (n *window) advance(p Progress, now time.Time) {
	reset := p.Provinces == 0 || p.Epoch != n.progress.Epoch
	n.progress = p
	d := delivery{at: now}
	n.flights = slices.DeleteFunc(n.flights, func(f flight) bool {
		if age := now.Sub(f.admitted); !reset && age < expiry {
			if f.leaf >= p.Size {
				return false
			}

			// A late confirmation proves a lower rate.
			d.bytes += int(float64(f.bytes) * horizon.Seconds() / max(age, horizon).Seconds())
			d.delay = max(d.delay, age)
		}

		n.count(f.Write, -1)
		delete(n.logged, f.place)
		return true
	})

	if d.bytes > 0 {
		n.deliveries = append(n.deliveries, d)
		n.delivered = n.delivered + d.bytes
		n.late = d.delay > horizon
	}

	for len(n.deliveries) > 0 && now.Sub(n.deliveries[0].at) >= horizon {
		n.deliveries, n.delivered = n.deliveries[1:], n.delivered-n.deliveries[0].bytes
	}

	if n.bytes == 0 && len(n.deliveries) == 0 {
		n.late = false
	}
}

// age returns the time since the first unconfirmed write was admitted.
func (n *window) age() time.Duration {
	if len(n.flights) == 0 {
		return 0
	}

	return time.Since(n.flights[0].admitted)
}
