package httpapi_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// These are the rate and the burst of an address filter without a rate limit.
const noRateLimit, noBurst = 0, 0

func TestOnlyAllowedAddressesAreServed(t *testing.T) {
	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"10.1.0.0/16", "fd00::/8"}, noRateLimit, noBurst)
	})

	for _, c := range []struct {
		from string
		want int
	}{
		{"10.1.2.3:4000", 200}, {"[fd00::1]:4000", 200}, {"[::ffff:10.1.2.3]:4000", 200},
		{"10.2.0.1:4000", 403}, {"[::1]:4000", 403}, {"127.0.0.1:4000", 403}, {"", 403},
	} {
		r := httptest.NewRequest(http.MethodGet, "/livez", nil)
		r.RemoteAddr = c.from
		r.Header.Set("X-Forwarded-For", "10.1.2.3") // must be ignored
		answer := httptest.NewRecorder()
		server.ServeHTTP(answer, r)
		if answer.Code != c.want {
			t.Errorf("from %q: status %d, want %d", c.from, answer.Code, c.want)
		}

		if c.want == http.StatusForbidden {
			apitest.AssertProblem(t, answer.Result(), 403, "forbidden")
		}
	}
}

func TestRateLimit(t *testing.T) {
	const perSecond, burst = 0.001, 2

	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.AddressFilter = apitest.NewAddressFilter(t, []string{"0.0.0.0/0"}, perSecond, burst)
	})

	getFrom := func(address string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, "/livez", nil)
		r.RemoteAddr = address
		answer := httptest.NewRecorder()
		server.ServeHTTP(answer, r)
		return answer
	}

	for i := range burst {
		if got := getFrom("10.0.0.1:1").Code; got != http.StatusOK {
			t.Fatalf("request %d: status %d, want 200", i+1, got)
		}
	}

	apitest.AssertProblem(t, getFrom("10.0.0.1:2").Result(), http.StatusTooManyRequests, "too-many-requests")
	if got := getFrom("10.0.0.2:1").Code; got != http.StatusOK {
		t.Errorf("another address: status %d, want 200", got)
	}
}

// TestPanicBecomesAnInternalError checks that a panic causes a plain 500 and a log line, and that
// the server keeps running.
func TestPanicBecomesAnInternalError(t *testing.T) {
	server := apitest.SharedWorld(t).NewServerWith(t, func(c *apitest.Config) {
		c.RegistryReader = apitest.FixedView{PanicValue: "index " + apitest.PersonalData}
	})

	for range 2 {
		answer := server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: apitest.TextType,
			Body:        "HT1:",
		})
		p := apitest.AssertProblem(t, answer.Result(), http.StatusInternalServerError, "internal")
		if p.Detail != "" || strings.Contains(answer.Body.String(), apitest.PersonalData) {
			t.Errorf("problem %+v, want no detail", p)
		}
	}

	if got := strings.Count(server.Log.String(), "handling a request: panic"); got != 2 {
		t.Errorf("%d log lines about a panic, want 2: %s", got, server.Log)
	}

	log := server.Log.String()
	if !strings.Contains(log, "POST /v1/verify") || !strings.Contains(log, "guard_test.go") {
		t.Errorf("the log does not say where: %s", server.Log)
	}
}

// failingWriter is a StatusLog and Publisher that always returns err.
type failingWriter struct{ err error }

func (w failingWriter) PublishNationalLists(context.Context, [][]byte) (uint64, error) {
	return 0, w.err
}

func (w failingWriter) PublishTrustListWithIndex(context.Context, []byte) (uint64, error) {
	return 0, w.err
}

func (w failingWriter) AppendParsedBatch(context.Context, *statuslog.SignedBatch) (consensus.Receipt, error) {
	return consensus.Receipt{}, w.err
}

func (w failingWriter) AppendEventsOnce(context.Context, string, string, []statuslog.Event) (consensus.Receipt, error) {
	return consensus.Receipt{}, w.err
}

func (w failingWriter) AppendEventsNumbered(
	context.Context,
	string,
	uint64,
	[]statuslog.Event,
) (consensus.Receipt, error) {
	return consensus.Receipt{}, w.err
}

func (w failingWriter) AppendEventsAcrossVersions(
	context.Context,
	string,
	uint64,
	[]statuslog.Event,
) (consensus.Receipt, error) {
	return consensus.Receipt{}, w.err
}

// TestClusterErrorsBecomeProblems checks that cluster errors become the responses listed in
// docs/formats/http.md.
func TestClusterErrorsBecomeProblems(t *testing.T) {
	w := apitest.SharedWorld(t)
	handle := strings.Repeat("ab", 16)
	body := fmt.Sprintf(`{"authority":%q,"events":[{"handle":%q,"status":"revoked"}]}`, w.OperatedIssuer.Code, handle)
	for _, c := range []struct {
		err            error
		status         int
		code           string
		wantNextNumber uint64
		wantLogged     bool
	}{
		{err: consensus.ErrNoLeader, status: 503, code: "no-leader"},
		{err: fmt.Errorf("appending: %w", consensus.ErrBusy), status: 503, code: "busy"},
		{err: consensus.ErrClosed, status: 503, code: "stopping"},
		{err: consensus.ErrStopped, status: 503, code: "stopping"},
		{err: consensus.ErrUnknownOutcome, status: 503, code: "unknown-outcome"},
		{err: context.DeadlineExceeded, status: 503, code: "unknown-outcome"},
		{err: &consensus.BatchNumberError{Expected: 7}, status: 409, code: "wrong-number", wantNextNumber: 7},
		{err: trust.Refuse(trust.NotReady, "no list"), status: 503, code: "not-ready"},
		{err: trust.Refuse(trust.BadSignature, "no"), status: 403, code: "bad-signature"},
		{err: trust.Refuse(trust.Rollback, "no"), status: 409, code: "rollback"},
		{err: trust.Refuse(trust.OverClaim, "no"), status: 422, code: "over-claim"},
		{
			err:        errors.New("reading /var/lib/hutong: " + apitest.PersonalData),
			status:     500,
			code:       "internal",
			wantLogged: true,
		},
	} {
		server := w.NewServerWith(t, func(cfg *apitest.Config) { cfg.IssuingConfig.StatusLog = failingWriter{c.err} })
		answer := server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        body,
		})
		p := apitest.AssertProblem(t, answer.Result(), c.status, c.code)
		if p.Expected != c.wantNextNumber {
			t.Errorf("%v: expected %d, want %d", c.err, p.Expected, c.wantNextNumber)
		}

		if strings.Contains(answer.Body.String(), apitest.PersonalData) {
			t.Errorf("%v: the answer tells what is wrong inside: %s", c.err, answer.Body)
		}

		if logged := server.Log.Len() > 0; logged != c.wantLogged {
			t.Errorf("%v: logged %v, want %v", c.err, logged, c.wantLogged)
		}
	}
}

// TestStalledRequestsTimeOut checks that at the read timeout a stalled body gets a response and a
// stalled header is disconnected.
func TestStalledRequestsTimeOut(t *testing.T) {
	w := apitest.SharedWorld(t)
	for _, c := range []struct{ name, sent, want string }{
		{
			"stops in the middle",
			"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nContent-Length: 1000\r\n\r\nHT1:",
			"upload-stalled",
		},
		{
			"stops between chunks",
			"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nHT1:\r\n",
			"upload-stalled",
		},
		{
			"a batch that stops",
			"POST /v1/status-batches HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + w.SigningIssuerToken +
				"\r\nContent-Type: application/cose\r\nContent-Length: 1000\r\n\r\n\x01",
			"upload-stalled",
		},
		{"a header that stops", "POST /v1/verify HTTP/1.1\r\nHost:", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := dialInBubble(t, w)
				if _, err := io.WriteString(conn, c.sent); err != nil {
					t.Fatal(err)
				}

				resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if c.want == "" {
					if err == nil &&
						resp.StatusCode != http.StatusRequestTimeout &&
						resp.StatusCode != http.StatusBadRequest {
						t.Errorf("status %d for half a header, want the connection cut off", resp.StatusCode)
					}

					return
				}

				if err != nil {
					t.Fatalf("no answer: %v", err)
				}

				defer resp.Body.Close()

				apitest.AssertProblem(t, resp, http.StatusRequestTimeout, c.want)
			})
		})
	}
}

// TestEndlessBodyIsRejected checks that an endless body is rejected at its limit, while it is still
// being sent.
func TestEndlessBodyIsRejected(t *testing.T) {
	w := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		conn := dialInBubble(t, w)
		go func() {
			chunk := "1000\r\n" + strings.Repeat("0", 0x1000) + "\r\n"
			_, err := io.WriteString(conn,
				"POST /v1/verify HTTP/1.1\r\nHost: x\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\n\r\n")
			for err == nil {
				_, err = io.WriteString(conn, chunk)
			}
		}()

		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("no answer: %v", err)
		}
		defer resp.Body.Close()

		if answer, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(answer), `"code":"too-large"`) {
			t.Errorf("the answer is %q, %v, want too-large", answer, err)
		}
	})
}

// dialInBubble connects to a new server that stops with the bubble. Time is fake, so a busy machine
// cannot cause timeouts.
func dialInBubble(t *testing.T, w *apitest.World) net.Conn {
	t.Helper()
	s := apitest.NewAPIServer(w.Province, w.Tokens)
	l := trusttest.Must(memnet.New().Listen("127.0.0.1:0"))
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	conn := memnet.DialUnbuffered(l, net.IPv4(127, 0, 0, 1))
	t.Cleanup(func() {
		_ = conn.Close()
		if err := errors.Join(s.Shutdown(context.Background()), <-ended); err != nil {
			t.Errorf("ending the server: %v", err)
		}
	})

	return conn
}
