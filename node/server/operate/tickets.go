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

// ticketStore holds the 16 newest tickets in memory. The zero value is ready for concurrent use.
type ticketStore struct {
	mu          sync.Mutex
	ring        [16]ticket
	newestIndex int
}

type ticket struct {
	secret      string
	expiresAt   trust.Time
	checkAccess func() error // checks the operator who requested the ticket
}

// Issue returns a new ticket: at least 128 random bits in base32.
func (t *ticketStore) Issue(now trust.Time, checkAccess func() error) string {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.newestIndex = (t.newestIndex + 1) % len(t.ring)
	t.ring[t.newestIndex] = ticket{rand.Text(), now.Add(ticketLifetime), checkAccess}
	return t.ring[t.newestIndex].secret
}

// Redeem reports whether secret is a valid ticket whose operator still has access, and invalidates it.
func (t *ticketStore) Redeem(secret string, now trust.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for i, stored := range t.ring {
		if now < stored.expiresAt && subtle.ConstantTimeCompare([]byte(stored.secret), []byte(secret)) == 1 {
			t.ring[i] = ticket{}
			return stored.checkAccess() == nil
		}
	}

	return false
}
