package transport

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// textMessage is the payload of the test calls.
type textMessage struct {
	_    struct{} `cbor:",toarray"`
	Text string
}

// A portPair is two call ports in a synctest bubble: n1 calls n2 over in-memory connections.
type portPair struct {
	table          HandlerTable
	caller, server *CallPort
	dialCount      atomic.Int32
	down           atomic.Bool
	timePerByte    atomic.Int64 // in nanoseconds, in each direction
}

func newPortPair(
	t *testing.T,
	answer func(ctx context.Context, from string, q textMessage) (textMessage, error),
) *portPair {
	c := &portPair{}
	log := slog.New(slog.DiscardHandler)
	Handle(&c.table, "say", answer)
	Handle(&c.table, "other", answer)
	c.server = NewCallPort(&c.table, nil, log)
	c.caller = NewCallPort(&c.table, func(id string, _ time.Duration) (net.Conn, error) {
		if id != "n2" || c.down.Load() {
			return nil, errors.New("nobody is there")
		}

		c.dialCount.Add(1)
		near, far := net.Pipe()
		go c.server.ServeConn(slowConn{far, &c.timePerByte}, "n1")
		return slowConn{near, &c.timePerByte}, nil
	}, log)

	t.Cleanup(func() {
		c.caller.Close(time.Second)
		c.server.Close(time.Second)
	})

	return c
}

// A slowConn waits before it writes.
type slowConn struct {
	net.Conn
	timePerByte *atomic.Int64
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Duration(c.timePerByte.Load()))
	return c.Conn.Write(b)
}

func (c *portPair) call(ctx context.Context, text string) (string, error) {
	a, err := Invoke[textMessage](ctx, c.caller, "n2", "say", textMessage{Text: text})
	return a.Text, err
}

// The caller can distinguish a response, a refusal with its code, a call without effect, and an
// unknown outcome. Node n1 calls n2, which serves the kind "say" with the given handler.
func TestCallOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPortPair(t, func(_ context.Context, from string, q textMessage) (textMessage, error) {
			switch q.Text {
			case "refuse":
				return textMessage{}, trust.Refuse(trust.KeyReused, "as asked for 拒绝")
			case "fail":
				return textMessage{}, errors.New("no luck")
			case "long":
				return textMessage{Text: strings.Repeat("x", maxResponseBytes)}, nil
			}

			return textMessage{Text: from + " said " + q.Text}, nil
		})

		large := strings.Repeat("y", maxResponseBytes-100)
		for _, text := range []string{"hello", "", large} {
			if got, err := c.call(t.Context(), text); err != nil || got != "n1 said "+text {
				t.Errorf("call(%.20q) = %.40q, %v, want it answered", text, got, err)
			}
		}

		_, err := c.call(t.Context(), "refuse")
		refusal, _ := trust.AsRefusal(err)
		if refusal == nil || *refusal != (trust.Refusal{Code: trust.KeyReused, Detail: "as asked for 拒绝"}) {
			t.Errorf("call(refuse) = %v, want the refusal itself", err)
		}

		for text, wantText := range map[string]string{"fail": "no luck", "long": "bytes"} {
			_, err := c.call(t.Context(), text)
			_, refused := trust.AsRefusal(err)
			if err == nil {
				t.Fatalf("call(%s): no error, want one", text)
			}

			if refused || errors.Is(err, ErrNotReached) {
				t.Errorf("call(%s): error = %v, want an unknown outcome", text, err)
			}

			if !strings.Contains(err.Error(), wantText) {
				t.Errorf("call(%s): error = %q, want it to contain %q", text, err, wantText)
			}
		}

		if n := c.dialCount.Load(); n != 1 {
			t.Errorf("%d connections for calls in turn, want 1", n)
		}

		if _, err := c.call(t.Context(), strings.Repeat("z", MaxRequestBytes)); refusalCode(err) != trust.TooLarge {
			t.Errorf("call(more than the largest request) = %v, want %s", err, trust.TooLarge)
		}

		_, err = Invoke[textMessage](t.Context(), c.caller, "n7", "say", textMessage{})
		if !errors.Is(err, ErrNotReached) {
			t.Errorf("calling a node that is not there = %v, want ErrNotReached", err)
		}

		if _, err := c.table.Serve(t.Context(), "n1", "unknown", nil); refusalCode(err) != trust.Malformed {
			t.Errorf("Serve(a kind that there is not) = %v, want %s", err, trust.Malformed)
		}

		if _, err := c.table.Serve(t.Context(), "n1", "say", []byte{0x81}); refusalCode(err) != trust.Malformed {
			t.Errorf("Serve(half a request) = %v, want %s", err, trust.Malformed)
		}
	})
}

// Cancellation reaches the handler, and a call to a hung member times out.
func TestCallEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan time.Time, 2)
		c := newPortPair(t, func(ctx context.Context, _ string, _ textMessage) (textMessage, error) {
			<-ctx.Done()
			ended <- time.Now()
			return textMessage{}, ctx.Err()
		})

		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()

		if _, err := c.call(ctx, "wait"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("call() = %v, want the caller's deadline", err)
		}

		if worked := (<-ended).Sub(start); worked != 3*time.Second {
			t.Errorf("the other node worked for %s, want 3s", worked)
		}

		start = time.Now()
		if _, err := c.call(t.Context(), "wait"); err == nil || time.Since(start) != callTimeout {
			t.Errorf("call() without a deadline = %v after %s, want an error after %s",
				err, time.Since(start), callTimeout)
		}

		<-ended
	})
}

// A large call succeeds at 100 kbit/s, although it takes minutes, and fails at 10 kbit/s.
func TestCallOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPortPair(t, func(_ context.Context, _ string, q textMessage) (textMessage, error) { return q, nil })
		text := strings.Repeat("x", 2<<20)
		c.timePerByte.Store(int64(8 * time.Second / 100_000)) // 100 kbit/s
		if got, err := c.call(t.Context(), text); err != nil || got != text {
			t.Errorf("call(2 MiB) at 100 kbit/s = %d bytes, %v, want all of them", len(got), err)
		}

		c.timePerByte.Store(int64(8 * time.Second / 10_000))
		if _, err := c.call(t.Context(), text); err == nil {
			t.Error("call(2 MiB) at 10 kbit/s succeeded, want an error")
		}

		time.Sleep(5 * time.Minute) // for the last write
	})
}

// With WaitWhileProcessing, a call outlasts callTimeout while the member is working on it, but
// still times out if the link stalls.
func TestWaitWhileProcessing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPortPair(t, func(_ context.Context, _ string, q textMessage) (textMessage, error) {
			time.Sleep(10 * callTimeout)
			return q, nil
		})

		ctx := WaitWhileProcessing(t.Context())
		if got, err := c.call(ctx, "list"); err != nil || got != "list" {
			t.Errorf("call() to a member that works for long = %q, %v, want its response", got, err)
		}

		time.AfterFunc(callTimeout, func() { c.timePerByte.Store(int64(time.Minute)) })
		if _, err := c.call(ctx, "list"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("call() to a member that falls silent = %v, want a timeout", err)
		}

		time.Sleep(24 * time.Hour) // for the last write
	})
}

// Blocked calls occupy only the connections of their kind.
func TestCallsOfOneKindHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		var peak, active atomic.Int32
		c := newPortPair(t, func(_ context.Context, _ string, q textMessage) (textMessage, error) {
			if q.Text == "wait" {
				peak.Store(max(peak.Load(), active.Add(1)))
				<-release
				active.Add(-1)
			}

			return q, nil
		})

		var waiting sync.WaitGroup
		for range 3 * MaxConnsPerKind {
			waiting.Go(func() {
				if _, err := c.call(t.Context(), "wait"); err != nil {
					t.Errorf("call(wait) = %v", err)
				}
			})
		}

		synctest.Wait()
		a, err := Invoke[textMessage](t.Context(), c.caller, "n2", "other", textMessage{Text: "x"})
		if err != nil || a.Text != "x" {
			t.Errorf("a call of another kind = %q, %v, want its answer", a.Text, err)
		}

		close(release)
		waiting.Wait()
		if peak.Load() != MaxConnsPerKind {
			t.Errorf("%d calls at a time, want %d", peak.Load(), MaxConnsPerKind)
		}

		time.Sleep(idleTimeout + time.Second)
		c.server.mu.Lock()
		defer c.server.mu.Unlock()

		if !c.server.quotasByMember["n1"].conns.TryAcquire(maxCallerConns) {
			t.Error("connections are open after a minute without a call, want none")
		}
	})
}

// A member can take up a bounded part of this node's memory and connections, whatever it sends.
func TestHostileCallerIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPortPair(t, func(_ context.Context, _ string, q textMessage) (textMessage, error) { return q, nil })
		var open []net.Conn
		dial := func() (net.Conn, error) {
			near, far := net.Pipe()
			open = append(open, near)
			return near, c.server.ServeConn(far, "n3")
		}

		head := "POST /say HTTP/1.1\r\nHost: x\r\nContent-Length: "
		for _, test := range []struct{ name, sent, want string }{
			{"a length above the limit", head + "99999999999\r\n\r\n", "422"},
			{"no length", "POST /say HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n", "422"},
			{"a kind that there is not", "POST /drop HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", "422"},
			{"no HTTP", "\x00\x01\x02\r\n\r\n", "400"},
			{"a long head", "POST /" + strings.Repeat("a", 20<<10) + " HTTP/1.1\r\n\r\n", "431"},
			{"half a request", head + "7\r\n\r\nabc", "500"},
		} {
			conn, err := dial()
			if err != nil {
				t.Fatal(err)
			}

			go conn.Write([]byte(test.sent))
			answer := make([]byte, 64)
			n, _ := conn.Read(answer)
			if !bytes.HasPrefix(answer[:n], []byte("HTTP/1.1 "+test.want)) {
				t.Errorf("%s: answer %q, want status %s", test.name, answer[:n], test.want)
			}

			conn.Close()
		}

		time.Sleep(time.Second) // of fake time: net/http keeps a connection with unread input open for half a second
		synctest.Wait()
		for range maxCallerConns {
			if _, err := dial(); err != nil {
				t.Fatal(err)
			}
		}

		if _, err := dial(); err == nil {
			t.Errorf("connection %d of one member was taken, want at most %d", maxCallerConns+1, maxCallerConns)
		}

		if _, err := c.call(t.Context(), "x"); err != nil {
			t.Errorf("another member's call = %v, want its answer", err)
		}

		for _, conn := range open {
			conn.Close()
		}
	})
}

// refusalCode returns the code of a refusal, "error" for another error, and nothing for nil.
func refusalCode(err error) trust.RefusalCode {
	if err == nil {
		return ""
	}

	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return "error"
}

// Node a is served after the removal of b, but not after its own removal.
func TestRemovedNodeIsNotServed(t *testing.T) {
	const emptyCBORArray = 0x80
	var table HandlerTable
	served := 0
	removed := ""
	Handle(&table, "count", func(context.Context, string, Empty) (int, error) {
		served++
		return served, nil
	})

	table.RejectRemoved(func(id string) bool { return id == removed })
	for _, removed = range []string{"b", "a"} {
		_, err := table.Serve(t.Context(), "a", "count", []byte{emptyCBORArray})
		if served != 1 {
			t.Errorf("after the removal of %s: number of calls served = %d, want 1", removed, served)
		}

		if (err != nil) != (removed == "a") {
			t.Errorf("after the removal of %s: Serve(a) = %v, want an error: %t", removed, err, removed == "a")
		}
	}
}
