package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func fileRequestOfSize(size int) verdict.Request {
	return verdict.Request{Credential: "%PDF-" + strings.Repeat("x", size-5)}
}

func newClientWithDialer(t *testing.T, dial memnet.DialFunc, addresses string) *Client {
	c := trusttest.Must(New(addresses, Config{HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}}}))
	t.Cleanup(c.Close)
	return c
}

// The first node answers no probe in time, as happens when the upload saturates the network link.
// The client must not fail over to the second node.
func TestMovingUploadIsNotAbandoned(t *testing.T) {
	for name, c := range map[string]struct {
		kbitsPerSecond int
		responseDelay  time.Duration // after the last byte
	}{
		"a slow line":               {kbitsPerSecond: 1000},
		"buffers that drain slowly": {kbitsPerSecond: 1_000_000, responseDelay: 45 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				first := newNode(t)
				second := newNode(t)
				first.withHandler(func(w http.ResponseWriter, r *http.Request) {
					time.Sleep(c.responseDelay)
					respondVerdict(verdict.Valid)(w, r)
				})

				dial := memnet.Throttle(network.DialContext, c.kbitsPerSecond)
				client := newClientWithDialer(t, dial, first.URL+","+second.URL)
				waitForProbes(t, client)
				first.withLock(func() { first.probeDelay = 3 * time.Second })
				v, err := client.Verify(t.Context(), fileRequestOfSize(api.MaxFileBytes))
				if err != nil {
					t.Fatalf("Verify(): %v", err)
				}

				if v.Result != verdict.Valid {
					t.Errorf("Verify(): Result = %v, want %v", v.Result, verdict.Valid)
				}

				if got := second.callCount(); got > 0 {
					t.Errorf("Verify(): second.callCount() = %v, want 0", got)
				}

				time.Sleep(time.Minute) // the last probe ends
			})
		})
	}
}

// A stallingConn takes some bytes, and then blocks until it is closed.
type stallingConn struct {
	net.Conn
	bytesLeft int
	closed    context.Context
	close     func()
}

func (c *stallingConn) Write(b []byte) (int, error) {
	if c.bytesLeft -= len(b); c.bytesLeft < 0 {
		<-c.closed.Done()
		return 0, net.ErrClosed
	}

	return c.Conn.Write(b)
}

func (c *stallingConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// An upload that stops moving, or gets a 408, fails with ErrUploadStalled or goes to the next
// address. Connections to the dead node block after half of the 1 MiB file.
func TestStalledUpload(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		dead := newNode(t)
		good := newNode(t)
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := network.Dial(ctx, address)
			if err != nil || !strings.HasSuffix(dead.URL, address) {
				return conn, err
			}

			stalling := &stallingConn{Conn: conn, bytesLeft: 512 << 10}
			stalling.closed, stalling.close = context.WithCancel(context.Background())
			return stalling, nil
		}

		for name, address := range map[string]string{
			"no byte moves":  dead.URL,
			"the node's 408": newNode(t).withHandler(refuseWith(408, api.CodeUploadStalled)).URL,
			"a proxy's 408":  newNode(t).withHandler(respondWith(408, "<html>")).URL,
		} {
			v, err := newClientWithDialer(t, dial, address).Verify(t.Context(), fileRequestOfSize(1<<20))
			if !errors.Is(err, api.ErrUploadStalled) || v.Result != "" {
				t.Errorf("%s: Verify() = %q, %v, want %v", name, v.Result, err, api.ErrUploadStalled)
			}
		}

		hanging := newNode(t).withHandler(hangForever)
		_, err := newClientWithDialer(t, dial, hanging.URL).Verify(t.Context(), fileRequestOfSize(1<<20))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Verify() without a response = %v, want %v", err, context.DeadlineExceeded)
		}

		c := newClientWithDialer(t, dial, dead.URL+","+good.URL)
		waitForProbes(t, c)
		before := dead.callCount()
		if v, err := c.Verify(t.Context(), fileRequestOfSize(1<<20)); err != nil || v.Result != verdict.Valid {
			t.Errorf("Verify() with a second address = %q, %v, want valid", v.Result, err)
		}

		time.Sleep(time.Second) // lets the dead node count the aborted upload
		if dead.callCount() != before+1 {
			t.Errorf("the first address got %d uploads, want 1", dead.callCount()-before)
		}
	})
}

func TestFileOverTheLimitIsNotSent(t *testing.T) {
	node := newNode(t)
	_, err := newClient(t, Config{}, node).Verify(t.Context(), fileRequestOfSize(api.MaxFileBytes+1))
	r, ok := trust.AsRefusal(err)
	if !ok || r.Code != trust.TooLarge {
		t.Errorf("Verify(): error = %v, want too-large", err)
	}

	if got := node.requestCount(); got > 0 {
		t.Errorf("Verify(): node.requestCount() = %v, want 0", got)
	}
}

// respondSlowly responds with stepCount steps, and pauses before each.
func respondSlowly(stepCount int, pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for range stepCount {
			select {
			case <-time.After(pause):
			case <-r.Context().Done():
				return
			}

			_, _ = w.Write(make([]byte, progress.Step))
			_ = http.NewResponseController(w).Flush()
		}
	}
}

// A download may take any time, as long as each progress.Step bytes arrive within defaultTimeout.
func TestDownloadIsTimedByItsProgress(t *testing.T) {
	const stepCount = 20

	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t).withHandler(respondSlowly(stepCount, 5*time.Second))
		spare := newNode(t)
		for _, addresses := range []string{slow.URL, slow.URL + "," + spare.URL} {
			c := newClientWithDialer(t, network.DialContext, addresses)
			waitForProbes(t, c)
			raw, err := c.FetchRaw(t.Context(), "/v1/trust-lists/310000")
			if err != nil {
				t.Fatalf("FetchRaw() from %s: %v", addresses, err)
			}

			if len(raw) != stepCount*progress.Step {
				t.Errorf("FetchRaw() from %s: len(raw) = %v, want %v", addresses, len(raw), stepCount*progress.Step)
			}

			if got := spare.callCount(); got > 0 {
				t.Errorf("FetchRaw() from %s: spare.callCount() = %v, want 0", addresses, got)
			}
		}

		trickling := newNode(t).withHandler(respondSlowly(stepCount, defaultTimeout+time.Second))
		c := newClientWithDialer(t, network.DialContext, trickling.URL)
		_, err := c.FetchRaw(t.Context(), "/v1/trust-lists/310000")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("FetchRaw() from a node that trickles = %v, want %v", err, context.DeadlineExceeded)
		}
	})
}

// A streaming call waits for as long as the node responds to probes, and times out when it stops.
func TestStreamsEndWhenTheNodeFreezes(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{
		"Snapshot": func(ctx context.Context, c *Client) error {
			_, err := c.Snapshot(ctx, "", io.Discard)
			return err
		},
		"VerifyBatch": func(ctx context.Context, c *Client) error {
			_, err := c.VerifyBatch(ctx, verdict.Request{}, strings.NewReader("HT1:\n"))
			return err
		},
	} {
		inFakeTime(t, func(t *testing.T) {
			node := newNode(t).withHandler(hangForever)
			freeze := time.AfterFunc(10*defaultTimeout, func() {
				node.withLock(func() { node.probeDelay = time.Hour })
			})
			err := call(t.Context(), newClientWithDialer(t, network.DialContext, node.URL))
			if freeze.Stop() {
				t.Errorf("%s() = %v while the node was still responding to probes", name, err)
			} else if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s() = %v, want %v", name, err, context.DeadlineExceeded)
			}

			time.Sleep(time.Hour) // for the last probe
		})
	}
}

// Publishing a list may take far longer than the default timeout, and does not move to a second
// node. It times out only if the node also stops responding to health probes.
func TestPublishWaitsWhileTheNodeResponds(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		working := newNode(t).withHandler(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(10 * defaultTimeout)
			respondWith(200, `{"digest":"`+trust.Digest{1}.String()+`","number":7,"index":9}`)(w, r)
		})
		spare := newNode(t)
		for _, addresses := range []string{working.URL, working.URL + "," + spare.URL} {
			c := newClientWithDialer(t, network.DialContext, addresses)
			waitForProbes(t, c)
			accepted, err := c.PublishTrustList(t.Context(), []byte("{}"))
			if err != nil {
				t.Fatalf("PublishTrustList() to %s: %v", addresses, err)
			}

			if accepted.Number != 7 {
				t.Errorf("PublishTrustList() to %s: accepted.Number = %v, want 7", addresses, accepted.Number)
			}

			if got := spare.callCount(); got > 0 {
				t.Errorf("PublishTrustList() to %s: spare.callCount() = %v, want 0", addresses, got)
			}
		}

		frozen := newNode(t).withHandler(hangForever)
		time.AfterFunc(time.Minute, func() { frozen.withLock(func() { frozen.probeDelay = time.Hour }) })
		_, err := newClientWithDialer(t, network.DialContext, frozen.URL).PublishTrustList(t.Context(), []byte("{}"))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("PublishTrustList() to a node that freezes = %v, want %v", err, context.DeadlineExceeded)
		}

		time.Sleep(time.Hour) // for the last probe
	})
}
