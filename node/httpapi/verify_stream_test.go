package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/trust/registry"
)

// A stream is a batch in flight on an unbuffered connection in a synctest bubble.
type stream struct {
	*Server
	listener *pipes
	dial     func() net.Conn // another connection to the server
	conn     net.Conn
	answer   *bufio.Reader // of the body, after begin
	ended    chan error
}

// streaming runs f in a bubble against a server with an empty registry, so that lines are cheap.
func streaming(t *testing.T, g func(t testing.TB) *access.Gate, f func(t *testing.T, s *stream)) {
	w := open(t)
	synctest.Test(t, func(t *testing.T) {
		front := w.frontWith(t, func(c *Config) {
			c.Reader, c.Gate, c.Consistency = fixedView{view: registry.New(registry.View{})}, g(t), never{}
		})
		front.handlers.verify.cores = make(chan struct{}, 1) // a batch that kept its core would block all others
		l := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
		s := &stream{Server: front.Server, listener: l, ended: make(chan error, 1)}
		go func() { s.ended <- s.Serve(l) }()
		s.dial = func() net.Conn {
			here, there := net.Pipe()
			l.conns <- there
			return here
		}
		s.conn = s.dial()
		f(t, s)
		_ = s.conn.Close()
		if err := errors.Join(s.Shutdown(t.Context()), <-s.ended); err != nil {
			t.Errorf("ending the server: %v", err)
		}
		if len(s.handlers.verify.batches.used) != 0 || len(s.handlers.verify.cores) != 0 {
			t.Errorf("%d batches and %d parts are still counted", len(s.handlers.verify.batches.used), len(s.handlers.verify.cores))
		}
	})
}

const streamHead = "POST /v1/verify/batch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"

// say sends one piece of the body.
func (s *stream) say(text string) error {
	_, err := fmt.Fprintf(s.conn, "%x\r\n%s\r\n", len(text), text)
	return err
}

// begin sends the first piece and reads the response header.
func (s *stream) begin(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(s.conn, streamHead); err != nil {
		t.Fatal(err)
	}
	if err := s.say(text); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(s.conn), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the answer begins with %v, %v", resp, err)
	}
	s.answer = bufio.NewReader(resp.Body)
}

// expect reads one response line and checks its number and content.
func (s *stream) expect(t *testing.T, line int, word string) {
	t.Helper()
	text, err := s.answer.ReadString('\n')
	if err != nil || !strings.HasPrefix(text, fmt.Sprintf(`{"line":%d,`, line)) || !strings.Contains(text, word) {
		t.Fatalf("the answer to line %d is %.200q, %v, want %s", line, text, err, word)
	}
}

func admitAll(t testing.TB) *access.Gate { return everybody(t) }

// TestLongBatch checks that a slow batch has no overall time limit while slots are free.
func TestLongBatch(t *testing.T) {
	streaming(t, admitAll, func(t *testing.T, s *stream) {
		s.begin(t, "a\n")
		s.expect(t, 1, `"result":"not-read"`)
		for i := range 500 {
			time.Sleep(20 * time.Second)
			begun := time.Now()
			if err := s.say("a\n"); err != nil {
				t.Fatal(err)
			}
			s.expect(t, i+2, `"result":"not-read"`)
			if waited := time.Since(begun); waited > 0 {
				t.Fatalf("an answer came after %s, want at once", waited)
			}
		}
		if _, err := io.WriteString(s.conn, "0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if rest, err := io.ReadAll(s.answer); len(rest) > 0 || err != nil {
			t.Errorf("after the last answer came %q, %v", rest, err)
		}
	})
}

// TestSlowLines checks that a line has 30 seconds to begin and 10 to complete, and that the last response reports the timeout.
func TestSlowLines(t *testing.T) {
	for _, c := range []struct {
		name, piece string
		within      time.Duration
	}{{"byte by byte", "x", readTimeout}, {"nothing", "", writeTimeout}} {
		t.Run(c.name, func(t *testing.T) {
			streaming(t, admitAll, func(t *testing.T, s *stream) {
				s.begin(t, "a\n"+c.piece)
				s.expect(t, 1, `"result":"not-read"`)
				begun := time.Now()
				stop, stopped := make(chan struct{}), make(chan struct{})
				go func() {
					defer close(stopped)
					for c.piece != "" {
						select {
						case <-time.After(time.Second):
						case <-stop:
							return
						}
						if s.say(c.piece) != nil {
							return
						}
					}
				}()
				s.expect(t, 2, "the body was truncated or paused for too long")
				if took := time.Since(begun); took < c.within-2*time.Second || took > c.within+2*time.Second {
					t.Errorf("it ended after %s, want about %s", took, c.within)
				}
				close(stop)
				_ = s.conn.Close()
				<-stopped
			})
		})
	}
}

// TestNeverReads checks that the server stops reading from a client that reads no responses, and disconnects it after 30 seconds.
func TestNeverReads(t *testing.T) {
	streaming(t, admitAll, func(t *testing.T, s *stream) {
		if _, err := io.WriteString(s.conn, streamHead); err != nil {
			t.Fatal(err)
		}
		begun, sent := time.Now(), 0
		piece := strings.Repeat("a\n", 1000)
		for s.say(piece) == nil {
			sent += len(piece)
		}
		if took := time.Since(begun); took < writeTimeout-time.Second || took > writeTimeout+2*time.Second {
			t.Errorf("the connection ended after %s, want %s", took, writeTimeout)
		}
		if sent > 256<<10 {
			t.Errorf("%d bytes were read of a client that takes no answers", sent)
		}
	})
}

// TestStopDuringBatch checks that a stopping node responds to the lines it has read, reports the shutdown, and does not wait.
func TestStopDuringBatch(t *testing.T) {
	streaming(t, admitAll, func(t *testing.T, s *stream) {
		s.begin(t, "a\nb\nc")
		s.expect(t, 1, `"result":"not-read"`)
		s.expect(t, 2, `"result":"not-read"`)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		down := make(chan error, 1)
		go func() { down <- s.Shutdown(ctx) }()
		s.expect(t, 3, `"code":"stopping"`)
		_, _ = io.Copy(io.Discard, s.answer)
		_ = s.conn.Close()
		if err := <-down; err != nil {
			t.Errorf("Shutdown = %v, want that it need not wait", err)
		}
	})
	streaming(t, admitAll, func(t *testing.T, s *stream) { // a client that does not read must not delay it either
		if _, err := io.WriteString(s.conn, streamHead); err != nil {
			t.Fatal(err)
		}
		if err := s.say("a\n"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("Shutdown = %v, want that it need not wait", err)
		}
	})
}

// TestBatchRate checks that a batch waits for the rate limit per credential while single requests still pass.
func TestBatchRate(t *testing.T) {
	limited := func(t testing.TB) *access.Gate { return gate(t, []string{"127.0.0.0/8"}, 10, 40) }
	streaming(t, limited, func(t *testing.T, s *stream) {
		begun := time.Now()
		s.begin(t, strings.Repeat("a\n", 220))
		for i := range 220 {
			s.expect(t, i+1, `"result":"not-read"`)
			if i == 150 {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, verify, strings.NewReader("a"))
				if err != nil {
					t.Fatal(err)
				}
				r.RemoteAddr = "127.0.0.1:7"
				if status := s.gate.Admit(r); status != 0 {
					t.Errorf("a single question beside the batch is refused with %d", status)
				}
			}
		}
		if took := time.Since(begun); took < 19*time.Second || took > 22*time.Second {
			t.Errorf("220 credentials at 10 a second after 20 at once took %s, want about 20 s", took)
		}
	})
}

// TestBatchEviction checks that a new address evicts the oldest batch of the address with the most slots, which ends with busy.
func TestBatchEviction(t *testing.T) {
	streaming(t, admitAll, func(t *testing.T, s *stream) {
		s.handlers.verify.batches = newSlots(2, 2)
		s.begin(t, "a\n")
		s.expect(t, 1, `"result":"not-read"`)
		same := s.handlers.verify.batches.acquire("127.0.0.1:2", func() { t.Error("the later batch of the address was ended, want the longest") })
		other := s.handlers.verify.batches.acquire("192.0.2.9:1", func() {})
		if same == nil || other == nil {
			t.Fatalf("enter() = %v for the same address, %v for another one, want a place for both", same, other)
		}
		s.expect(t, 2, `"code":"busy"`)
		if rest, err := io.ReadAll(s.answer); len(rest) > 0 {
			t.Errorf("after the last answer came %q, %v", rest, err)
		}
		s.handlers.verify.batches.release(same)
		s.handlers.verify.batches.release(other)
	})
}

// TestManyBatches checks that batches beyond the total or per-address limit are rejected immediately.
func TestManyBatches(t *testing.T) {
	synctest.Test(t, testFairShares) // the clock is stopped, so no batch is slow
	f := open(t).front(t)
	f.handlers.verify.batches = newSlots(0, 0)
	wantProblem(t, f.send(request{method: http.MethodPost, path: verifyLines, body: "a"}).Result(), http.StatusServiceUnavailable, "busy")
}

func testFairShares(t *testing.T) {
	p := newSlots(4, 2)
	ended := ""
	var first *slot
	for i, c := range []struct {
		from  string
		want  bool
		ended string // the batches evicted so far
	}{
		{"10.0.0.1:1", true, ""}, {"10.0.0.1:2", true, ""}, {"10.0.0.1:3", false, ""}, {"10.0.0.2:1", true, ""}, {"10.0.0.3:1", true, ""},
		{"10.0.0.2:2", false, ""}, {"10.0.0.4:1", true, "10.0.0.1:1"}, {"10.0.0.5:1", false, "10.0.0.1:1"},
	} {
		got := p.acquire(c.from, func() { ended += c.from })
		if (got != nil) != c.want || ended != c.ended {
			t.Errorf("enter %d = %t, and %q ended, want %t, %q", i, got != nil, ended, c.want, c.ended)
		}
		if i == 0 {
			first = got
		}
	}
	p.release(first)
	if p.acquire("10.0.0.5:2", nil) != nil {
		t.Error("a place that another address got is given again when its first batch ends")
	}
	p.release(p.used[0])
	if p.acquire("10.0.0.5:3", nil) == nil {
		t.Error("a place that was left is not given again")
	}
	p = newSlots(4, 2)
	for i, c := range []struct {
		from string
		want bool
	}{{"[2001:db8::1]:1", true}, {"[2001:db8::2]:1", true}, {"[2001:db8::3]:1", false}, {"[2001:db8:0:100::1]:1", true}} {
		if got := p.acquire(c.from, nil); (got != nil) != c.want {
			t.Errorf("enter %d over IPv6 = %t, want %t", i, got != nil, c.want)
		}
	}
}
