package verify_test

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

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A batchStream is a batch in flight on an unbuffered connection in a synctest bubble.
type batchStream struct {
	*apitest.TestServer
	token         string
	tokens        *access.Tokens
	requestHeader string // of the request that mustStartBatch sends
	listener      net.Listener
	dial          func() net.Conn // another connection to the server
	conn          net.Conn
	responses     *bufio.Reader // of the body, after mustStartBatch
	ended         chan error
}

// withLeakCheckedStream runs test in a bubble against a server with an empty registry, so that lines are
// cheap.
func withLeakCheckedStream(
	t *testing.T,
	newFilter func(testing.TB) *access.AddressFilter,
	test func(*testing.T, *batchStream),
) {
	w := apitest.SharedWorld(t)
	tokens := access.NewTokens(nil) // those of the world are shared
	tokens.Set(access.SettingsInfo{}, []access.Principal{trusttest.Must(w.Tokens.Principal(w.SigningIssuerToken))})
	synctest.Test(t, func(t *testing.T) {
		server := w.NewServerWith(t, func(c *apitest.Config) {
			c.RegistryReader = apitest.FixedView{View: registry.NewView(registry.View{})}
			c.AddressFilter = newFilter(t)
			c.Consistency = neverCaughtUp{}
			c.Tokens = tokens
		})

		// a batch that kept its core would block all others
		*server.VerifyHandler.Parts().Cores = make(chan struct{}, 1)
		l := trusttest.Must(memnet.New().Listen("127.0.0.1:0"))
		s := &batchStream{
			TestServer:    server,
			token:         w.SigningIssuerToken,
			tokens:        tokens,
			requestHeader: batchRequestHeader,
			listener:      l,
			ended:         make(chan error, 1),
		}
		go func() { s.ended <- s.Serve(l) }()
		s.dial = func() net.Conn { return memnet.DialUnbuffered(l, net.IPv4(127, 0, 0, 1)) }
		s.conn = s.dial()
		test(t, s)
		_ = s.conn.Close()
		if err := errors.Join(s.Shutdown(t.Context()), <-s.ended); err != nil {
			t.Errorf("ending the server: %v", err)
		}

		if (*s.VerifyHandler.Parts().BatchSlots).InUse() != 0 || len(*s.VerifyHandler.Parts().Cores) != 0 {
			t.Errorf("%d batches and %d parts are still counted",
				(*s.VerifyHandler.Parts().BatchSlots).InUse(), len(*s.VerifyHandler.Parts().Cores))
		}
	})
}

const batchRequestHeader = "POST /v1/verify/batch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"

// sendChunk sends one piece of the body.
func (s *batchStream) sendChunk(text string) error {
	_, err := fmt.Fprintf(s.conn, "%x\r\n%s\r\n", len(text), text)
	return err
}

// mustStartBatch sends the first piece and reads the response header.
func (s *batchStream) mustStartBatch(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(s.conn, s.requestHeader); err != nil {
		t.Fatal(err)
	}

	if err := s.sendChunk(text); err != nil {
		t.Fatal(err)
	}

	resp, err := http.ReadResponse(bufio.NewReader(s.conn), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the answer begins with %v, %v", resp, err)
	}

	s.responses = bufio.NewReader(resp.Body)
}

// assertResponseLine reads one response line and checks its number and content.
func (s *batchStream) assertResponseLine(t *testing.T, line int, want string) {
	t.Helper()
	text, err := s.responses.ReadString('\n')
	if err != nil {
		t.Fatalf("line %d: %v", line, err)
	}

	if !strings.HasPrefix(text, fmt.Sprintf(`{"line":%d,`, line)) {
		t.Fatalf("line %d: response = %.200q, want that line number", line, text)
	}

	if !strings.Contains(text, want) {
		t.Fatalf("line %d: response = %.200q, want %s in it", line, text, want)
	}
}

func admitAll(t testing.TB) *access.AddressFilter { return apitest.AllowAllAddresses(t) }

// TestSlowBatchHasNoTimeLimit checks that a slow batch has no overall time limit while slots are
// free.
func TestSlowBatchHasNoTimeLimit(t *testing.T) {
	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		s.mustStartBatch(t, "a\n")
		s.assertResponseLine(t, 1, `"result":"not-read"`)
		for i := range 500 {
			time.Sleep(20 * time.Second) // less than route.WriteTimeout, the limit for one pause
			startedAt := time.Now()
			if err := s.sendChunk("a\n"); err != nil {
				t.Fatal(err)
			}

			s.assertResponseLine(t, i+2, `"result":"not-read"`)
			if waited := time.Since(startedAt); waited > 0 {
				t.Fatalf("an answer came after %s, want at once", waited)
			}
		}

		// An empty chunk ends the request.
		if _, err := io.WriteString(s.conn, "0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}

		if rest, err := io.ReadAll(s.responses); len(rest) > 0 || err != nil {
			t.Errorf("after the last answer came %q, %v", rest, err)
		}
	})
}

// TestSlowLines checks that a line has 30 seconds to begin and 10 to complete, and that the last
// response reports the timeout.
func TestSlowLines(t *testing.T) {
	for _, c := range []struct {
		name, piece string
		within      time.Duration
	}{{"byte by byte", "x", route.ReadTimeout}, {"nothing", "", route.WriteTimeout}} {
		t.Run(c.name, func(t *testing.T) {
			withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
				s.mustStartBatch(t, "a\n"+c.piece)
				s.assertResponseLine(t, 1, `"result":"not-read"`)
				startedAt := time.Now()
				stop := make(chan struct{})
				stopped := make(chan struct{})
				go func() {
					defer close(stopped)
					for c.piece != "" {
						select {
						case <-time.After(time.Second):
						case <-stop:
							return
						}

						if s.sendChunk(c.piece) != nil {
							return
						}
					}
				}()

				s.assertResponseLine(t, 2, "the body was truncated or paused for too long")
				if took := time.Since(startedAt); took < c.within-2*time.Second || took > c.within+2*time.Second {
					t.Errorf("it ended after %s, want about %s", took, c.within)
				}

				close(stop)
				_ = s.conn.Close()
				<-stopped
			})
		})
	}
}

// TestClientThatNeverReadsIsDisconnected checks that the server stops reading from a client that
// reads no responses, and disconnects it after 30 seconds.
func TestClientThatNeverReadsIsDisconnected(t *testing.T) {
	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		if _, err := io.WriteString(s.conn, batchRequestHeader); err != nil {
			t.Fatal(err)
		}

		startedAt := time.Now()
		sent := 0
		piece := strings.Repeat("a\n", 1000)
		for s.sendChunk(piece) == nil {
			sent += len(piece)
		}

		took := time.Since(startedAt)
		if took < route.WriteTimeout-time.Second || took > route.WriteTimeout+2*time.Second {
			t.Errorf("the connection ended after %s, want %s", took, route.WriteTimeout)
		}

		if sent > 256<<10 {
			t.Errorf("%d bytes were read of a client that takes no answers", sent)
		}
	})
}

// TestStopDuringBatch checks that a stopping node responds to the lines it has read, reports the
// shutdown, and does not wait.
func TestStopDuringBatch(t *testing.T) {
	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		s.mustStartBatch(t, "a\nb\nc")
		s.assertResponseLine(t, 1, `"result":"not-read"`)
		s.assertResponseLine(t, 2, `"result":"not-read"`)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()

		shutdownErr := make(chan error, 1)
		go func() { shutdownErr <- s.Shutdown(ctx) }()
		s.assertResponseLine(t, 3, `"code":"stopping"`)
		_, _ = io.Copy(io.Discard, s.responses)
		_ = s.conn.Close()
		if err := <-shutdownErr; err != nil {
			t.Errorf("Shutdown = %v, want that it need not wait", err)
		}
	})

	// a client that does not read must not delay it either
	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		if _, err := io.WriteString(s.conn, batchRequestHeader); err != nil {
			t.Fatal(err)
		}

		if err := s.sendChunk("a\n"); err != nil {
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

// The caller's token is removed during a streaming batch. The line before that gets a verdict, and
// the line after it gets 401.
func TestBatchEndsWithItsToken(t *testing.T) {
	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		s.requestHeader = strings.Replace(batchRequestHeader, "Host:", "Authorization: Bearer "+s.token+"\r\nHost:", 1)
		s.mustStartBatch(t, "a\n")
		s.assertResponseLine(t, 1, `"result":"not-read"`)
		s.tokens.Set(access.SettingsInfo{}, nil) // removes all tokens
		if err := s.sendChunk("b\n"); err != nil {
			t.Fatal(err)
		}

		s.assertResponseLine(t, 2, `"status":401`)
	})
}

// TestBatchRate checks that a batch waits for the rate limit per credential while single requests
// still pass. A batch may use only half of the burst.
func TestBatchRate(t *testing.T) {
	const perSecond, burst = 10, 40
	const admitted = 0

	limited := func(t testing.TB) *access.AddressFilter {
		return apitest.NewAddressFilter(t, []string{"127.0.0.0/8"}, perSecond, burst)
	}

	withLeakCheckedStream(t, limited, func(t *testing.T, s *batchStream) {
		startedAt := time.Now()
		s.mustStartBatch(t, strings.Repeat("a\n", 220))
		for i := range 220 {
			s.assertResponseLine(t, i+1, `"result":"not-read"`)
			if i == 150 {
				r, err := http.NewRequestWithContext(
					t.Context(),
					http.MethodPost,
					apitest.VerifyPath,
					strings.NewReader("a"),
				)
				if err != nil {
					t.Fatal(err)
				}

				r.RemoteAddr = "127.0.0.1:7"
				if status := s.Shared.AddressFilter.Admit(r); status != admitted {
					t.Errorf("a single query beside the batch is refused with %d", status)
				}
			}
		}

		if took := time.Since(startedAt); took < 19*time.Second || took > 22*time.Second {
			t.Errorf("220 credentials at 10 a second after 20 at once took %s, want about 20 s", took)
		}
	})
}

// TestBatchEviction checks that a new address evicts the oldest batch of the address with the most
// slots, which ends with busy. The stream comes from 127.0.0.1.
func TestBatchEviction(t *testing.T) {
	const totalSlots, slotsPerAddress = 2, 2

	withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
		*s.VerifyHandler.Parts().BatchSlots = limit.NewSlots(totalSlots, slotsPerAddress)
		s.mustStartBatch(t, "a\n")
		s.assertResponseLine(t, 1, `"result":"not-read"`)
		same := (*s.VerifyHandler.Parts().BatchSlots).Acquire("127.0.0.1:2", func() {
			t.Error("the later batch of the address was ended, want the longest")
		})

		other := (*s.VerifyHandler.Parts().BatchSlots).Acquire("192.0.2.9:1", func() {})
		if same == nil || other == nil {
			t.Fatalf("Acquire() = %v for the same address, %v for another one, want a place for both", same, other)
		}

		s.assertResponseLine(t, 2, `"code":"busy"`)
		if rest, err := io.ReadAll(s.responses); len(rest) > 0 {
			t.Errorf("after the last answer came %q, %v", rest, err)
		}

		(*s.VerifyHandler.Parts().BatchSlots).Release(same)
		(*s.VerifyHandler.Parts().BatchSlots).Release(other)
	})
}

// A batch is refused as busy if the server has no slot for it.
func TestBatchWithoutAFreeSlotIsRefused(t *testing.T) {
	const totalSlots, slotsPerAddress = 0, 0

	f := apitest.SharedWorld(t).NewServer(t)
	*f.VerifyHandler.Parts().BatchSlots = limit.NewSlots(totalSlots, slotsPerAddress)
	apitest.AssertProblem(t, f.Send(apitest.Request{Method: http.MethodPost, Path: batchPath, Body: "a"}).Result(),
		http.StatusServiceUnavailable, "busy")
}
