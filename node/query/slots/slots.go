// Package slots divides a bounded number of concurrent calls among provinces, so that one
// province's load or slowness cannot block the others.
//
// Each province has some slots reserved, and may borrow further ones from a shared pool. It may
// borrow only in proportion to the slots that are still free, which leaves some for a province that
// becomes active later. A call that finds no slot waits in a bounded queue for a bounded time. A
// released slot goes to the waiting province that holds the fewest.
package slots

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// maxPerFree keeps shared slots free for newcomers: a province holds at most this many for each
// free one. Alone, it gets seven eighths.
const maxPerFree = 7

// Limits bound a Pool.
type Limits struct {
	Own     int           // slots of each province, which no other can take
	Shared  int           // further slots, of all provinces together
	Most    int           // slots of one province, own and shared
	Waiting int           // calls of one province that wait for a slot
	Wait    time.Duration // how long they wait
}

// A Pool is safe for concurrent use. It keeps an entry for each province that it has seen.
type Pool struct {
	limits Limits

	mu    sync.Mutex
	free  int // shared slots
	turn  int // counts the slots handed out
	users map[trust.Province]*user
}

type user struct {
	held    int
	served  int             // the turn of its last slot
	waiting []chan struct{} // oldest first; closed to hand over a slot
}

// New returns a Pool.
func New(l Limits) *Pool { return &Pool{limits: l, free: l.Shared, users: map[trust.Province]*user{}} }

// Enter waits for a slot, and returns the function that gives it back. It returns nil if there is
// none in time.
func (p *Pool) Enter(ctx context.Context, who trust.Province) (leave func()) {
	u, granted := p.queue(who)
	if u == nil {
		return nil
	}

	leave = func() { p.leave(u) }
	if granted == nil {
		return leave
	}

	select {
	case <-granted:
		return leave
	case <-time.After(p.limits.Wait):
	case <-ctx.Done():
	}

	if !p.withdraw(u, granted) {
		leave()
	}

	return nil
}

// queue takes a slot, or returns the channel that announces one. It returns no user if too many wait.
func (p *Pool) queue(who trust.Province) (*user, chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()

	u := p.users[who]
	if u == nil {
		u = new(user)
		p.users[who] = u
	}

	switch {
	case p.mayTake(u): // then none of its calls waits
		p.take(u)
		return u, nil
	case len(u.waiting) >= p.limits.Waiting:
		return nil, nil
	}

	granted := make(chan struct{})
	u.waiting = append(u.waiting, granted)
	return u, granted
}

// withdraw returns false if the call has been given a slot meanwhile.
func (p *Pool) withdraw(u *user, granted chan struct{}) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	i := slices.Index(u.waiting, granted)
	if i >= 0 {
		u.waiting = slices.Delete(u.waiting, i, i+1)
	}

	return i >= 0
}

func (p *Pool) mayTake(u *user) bool {
	return u.held < p.limits.Own || (u.held < p.limits.Most && u.held-p.limits.Own < maxPerFree*p.free)
}

func (p *Pool) take(u *user) {
	u.held++
	if u.held > p.limits.Own {
		p.free--
	}

	p.turn++
	u.served = p.turn
}

// leave hands the slot to the waiting province that holds the fewest. Equals take turns.
func (p *Pool) leave(u *user) {
	p.mu.Lock()
	defer p.mu.Unlock()

	u.held--
	if u.held >= p.limits.Own {
		p.free++
	}

	for {
		var next *user
		for _, u := range p.users {
			if len(u.waiting) > 0 &&
				p.mayTake(u) &&
				(next == nil || u.held < next.held || (u.held == next.held && u.served < next.served)) {
				next = u
			}
		}

		if next == nil {
			return
		}

		p.take(next)
		close(next.waiting[0])
		next.waiting = next.waiting[1:]
	}
}
