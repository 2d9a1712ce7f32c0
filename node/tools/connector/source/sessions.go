package source

import (
	"context"
	"sync"
	"time"
)

// maxSessionAge is the age above which a full read does not reuse a session. After a database has moved, an old
// session still reaches the old server, and a heartbeat must not vouch for that one. A table without change times
// is read whole every second, and should not cost a login, or the start of Java, each time.
const maxSessionAge = 10 * time.Second

// cancelTimeout is the longest wait for a server to end an abandoned statement.
const cancelTimeout = 5 * time.Second

// A session is a connection with its age.
type session struct {
	connection
	openedAt time.Time
}

// A sessionPool keeps one session between reads. It is safe for concurrent use.
type sessionPool struct {
	dial func(context.Context) (connection, error)

	inUse sync.RWMutex // shared by the calls of use

	mu          sync.Mutex
	idle        *session
	minOpenedAt time.Time // an older session is not used again
}

// retireOldSessions keeps the sessions above maxSessionAge from being used again, even those that are in use now.
func (p *sessionPool) retireOldSessions() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.minOpenedAt = time.Now().Add(-maxSessionAge)
}

// use calls run with the idle session or a new one. It closes the session if run fails.
func (p *sessionPool) use(ctx context.Context, run func(connection) error) error {
	p.inUse.RLock()
	defer p.inUse.RUnlock()

	s, err := p.take(ctx)
	if err != nil {
		return err
	}

	if err := run(s.connection); err != nil {
		s.close()
		return err
	}

	if replaced := p.swapIdle(s); replaced != nil {
		replaced.close()
	}

	return nil
}

func (p *sessionPool) take(ctx context.Context) (*session, error) {
	if s := p.swapIdle(nil); s != nil {
		if !p.isRetired(s) {
			return s, nil
		}

		s.close()
	}

	openedAt := time.Now()
	conn, err := p.dial(ctx)
	if err != nil {
		return nil, err
	}

	return &session{connection: conn, openedAt: openedAt}, nil
}

func (p *sessionPool) isRetired(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return s.openedAt.Before(p.minOpenedAt)
}

// swapIdle makes s the idle session, and returns the previous one. Either may be nil.
func (p *sessionPool) swapIdle(s *session) *session {
	p.mu.Lock()
	defer p.mu.Unlock()

	previous := p.idle
	p.idle = s
	return previous
}

// close waits for the calls of use, and closes the idle session.
func (p *sessionPool) close() {
	p.inUse.Lock()
	defer p.inUse.Unlock()

	if s := p.swapIdle(nil); s != nil {
		s.close()
	}
}
