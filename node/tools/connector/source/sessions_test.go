package source

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A fakeConn is a session with the server that its address led to when it was opened.
type fakeConn struct {
	connection
	server   string
	isClosed bool
}

func (c *fakeConn) close() { c.isClosed = true }

func newFakePool(server *string) *sessionPool {
	return &sessionPool{dial: func(context.Context) (connection, error) { return &fakeConn{server: *server}, nil }}
}

// useConn returns the connection that the pool provides. The read takes the given time, and then returns err.
func useConn(p *sessionPool, duration time.Duration, err error) (used *fakeConn) {
	_ = p.use(context.Background(), func(conn connection) error {
		used = conn.(*fakeConn)
		time.Sleep(duration)
		return err
	})

	return used
}

func TestFullReadsShareAYoungSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakePool(new("old"))
		first := useConn(p, maxSessionAge, nil)
		p.retireOldSessions()
		if useConn(p, 0, errors.New("timeout")) != first {
			t.Error("a full read has opened a new session at maxSessionAge")
		}

		if !first.isClosed || useConn(p, 0, nil) == first {
			t.Error("a session is kept after a failure")
		}
	})
}

// A poll may be using the old session when a comparison starts, and may return it last.
func TestPollsFollowAComparisonToTheNewServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := "old"
		p := newFakePool(&server)
		oldConn := useConn(p, time.Minute, nil)
		server = "new"
		go useConn(p, time.Second, nil)
		synctest.Wait()

		p.retireOldSessions()
		if got := useConn(p, 0, nil).server; got != "new" {
			t.Errorf("the comparison reads the %s server", got)
		}

		time.Sleep(2 * time.Second)
		if got := useConn(p, 0, nil).server; got != "new" || !oldConn.isClosed {
			t.Errorf("the next poll reads the %s server; the old session is closed: %t", got, oldConn.isClosed)
		}
	})
}
