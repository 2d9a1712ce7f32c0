package operate

import (
	"crypto/rand"
	"crypto/subtle"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// ticketLifetime is how long a ticket is valid.
const ticketLifetime = time.Minute

// tickets holds the 16 newest tickets in memory. The zero value is ready for concurrent use.
type tickets struct {
	mu   sync.Mutex
	ring [16]ticket
	next int
}

type ticket struct {
	secret   string
	expires  trust.Time
	standing func() error // of the operator who asked for it
}

// Issue returns a new ticket: at least 128 random bits in base32.
func (t *tickets) Issue(now trust.Time, standing func() error) string {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.next = (t.next + 1) % len(t.ring)
	t.ring[t.next] = ticket{rand.Text(), now.Add(ticketLifetime), standing}
	return t.ring[t.next].secret
}

// Redeem reports whether secret is a valid ticket whose operator still has access, and invalidates it.
func (t *tickets) Redeem(secret string, now trust.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for i, held := range t.ring {
		if now < held.expires && subtle.ConstantTimeCompare([]byte(held.secret), []byte(secret)) == 1 {
			t.ring[i] = ticket{}
			return held.standing() == nil
		}
	}

	return false
}
