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

func fileOf(size int) verdict.Request {
	return verdict.Request{Credential: "%PDF-" + strings.Repeat("x", size-5)}
}

func openWith(t *testing.T, dial memnet.DialFunc, addresses string) *Client {
	c := trusttest.Must(New(addresses, Config{HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}}}))
	t.Cleanup(c.Close)
	return c
}

// The first node answers no probe in time, as on a line that the upload fills.
func TestMovingUploadIsNotAbandoned(t *testing.T) {
	for name, c := range map[string]struct {
		kbits  int
		answer time.Duration // after the last byte
	}{"a slow line": {1000, 0}, "buffers that drain slowly": {1_000_000, 45 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				first := newNode(t)
				second := newNode(t)
				first.does(func(w http.ResponseWriter, r *http.Request) {
					time.Sleep(c.answer)
					judges(verdict.Valid)(w, r)
				})

				client := openWith(t, memnet.Throttle(network.DialContext, c.kbits), first.URL+","+second.URL)
				settle(t, client)
				first.with(func() { first.delay = 3 * time.Second })
				v, err := client.Verify(t.Context(), fileOf(api.MaxFileBytes))
				if err != nil || v.Result != verdict.Valid || second.called() > 0 {
					t.Errorf("Verify() = %s, %v with %d calls of the second node, want valid from the first",
						v.Result, err, second.called())
				}

				time.Sleep(time.Minute) // the last probe ends
			})
		})
	}
}

// A deadLine takes some bytes, and then blocks until it is closed.
type deadLine struct {
	net.Conn
	left   int
	closed context.Context
	close  func()
}

func (c *deadLine) Write(b []byte) (int, error) {
	if c.left -= len(b); c.left < 0 {
		<-c.closed.Done()
		return 0, net.ErrClosed
	}

	return c.Conn.Write(b)
}

func (c *deadLine) Close() error {
	c.close()
	return c.Conn.Close()
}

func TestStalledUpload(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		dead := newNode(t)
		good := newNode(t)
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, err := network.Dial(ctx, address)
			if err != nil || !strings.HasSuffix(dead.URL, address) {
				return conn, err
			}

			line := &deadLine{Conn: conn, left: 512 << 10}
			line.closed, line.close = context.WithCancel(context.Background())
			return line, nil
		}

		for name, address := range map[string]string{
			"no byte moves":  dead.URL,
			"the node's 408": newNode(t).does(refuses(408, api.CodeUploadStalled)).URL,
			"a proxy's 408":  newNode(t).does(says(408, "<html>")).URL,
		} {
			v, err := openWith(t, dial, address).Verify(t.Context(), fileOf(1<<20))
			if !errors.Is(err, api.ErrUploadStalled) || v.Result != "" {
				t.Errorf("%s: Verify() = %q, %v, want %v", name, v.Result, err, api.ErrUploadStalled)
			}
		}

		_, err := openWith(t, dial, newNode(t).does(hangs).URL).Verify(t.Context(), fileOf(1<<20))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Verify() without a response = %v, want %v", err, context.DeadlineExceeded)
		}

		c := openWith(t, dial, dead.URL+","+good.URL)
		settle(t, c)
		before := dead.called()
		if v, err := c.Verify(t.Context(), fileOf(1<<20)); err != nil || v.Result != verdict.Valid {
			t.Errorf("Verify() with a second address = %q, %v, want valid", v.Result, err)
		}

		time.Sleep(time.Second)
		if dead.called() != before+1 {
			t.Errorf("the first address got %d uploads, want 1", dead.called()-before)
		}
	})
}

func TestFileOverTheLimitIsNotSent(t *testing.T) {
	node := newNode(t)
	_, err := open(t, Config{}, node).Verify(t.Context(), fileOf(api.MaxFileBytes+1))
	if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.TooLarge || node.contacts() > 0 {
		t.Errorf("Verify() = %v after %d requests, want too-large and none", err, node.contacts())
	}
}

// sendsSlowly responds with stepCount steps, and pauses before each.
func sendsSlowly(stepCount int, pause time.Duration) http.HandlerFunc {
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

func TestDownloadIsTimedByItsProgress(t *testing.T) {
	const stepCount = 20

	inFakeTime(t, func(t *testing.T) {
		slow := newNode(t).does(sendsSlowly(stepCount, 5*time.Second))
		spare := newNode(t)
		for _, addresses := range []string{slow.URL, slow.URL + "," + spare.URL} {
			c := openWith(t, network.DialContext, addresses)
			settle(t, c)
			raw, err := c.FetchRaw(t.Context(), "/v1/trust-lists/310000")
			if err != nil || len(raw) != stepCount*progress.Step || spare.called() > 0 {
				t.Errorf("FetchRaw() from %s = %d bytes, %v, want all from the first", addresses, len(raw), err)
			}
		}

		trickling := newNode(t).does(sendsSlowly(stepCount, defaultTimeout+time.Second))
		_, err := openWith(t, network.DialContext, trickling.URL).FetchRaw(t.Context(), "/v1/trust-lists/310000")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("FetchRaw() from a node that trickles = %v, want %v", err, context.DeadlineExceeded)
		}
	})
}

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
			node := newNode(t).does(hangs)
			freeze := time.AfterFunc(10*defaultTimeout, func() { node.with(func() { node.delay = time.Hour }) })
			err := call(t.Context(), openWith(t, network.DialContext, node.URL))
			if freeze.Stop() {
				t.Errorf("%s() = %v while the node was still responding to probes", name, err)
			} else if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s() = %v, want %v", name, err, context.DeadlineExceeded)
			}

			time.Sleep(time.Hour) // for the last probe
		})
	}
}

func TestPublishWaitsWhileTheNodeResponds(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		working := newNode(t).does(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(10 * defaultTimeout)
			says(200, `{"digest":"`+trust.Digest{1}.String()+`","number":7,"index":9}`)(w, r)
		})
		spare := newNode(t)
		for _, addresses := range []string{working.URL, working.URL + "," + spare.URL} {
			c := openWith(t, network.DialContext, addresses)
			settle(t, c)
			accepted, err := c.PublishTrustList(t.Context(), []byte("{}"))
			if err != nil || accepted.Number != 7 || spare.called() > 0 {
				t.Errorf("PublishTrustList() to %s = %+v, %v, want the first node's response", addresses, accepted, err)
			}
		}

		frozen := newNode(t).does(hangs)
		time.AfterFunc(time.Minute, func() { frozen.with(func() { frozen.delay = time.Hour }) })
		_, err := openWith(t, network.DialContext, frozen.URL).PublishTrustList(t.Context(), []byte("{}"))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("PublishTrustList() to a node that freezes = %v, want %v", err, context.DeadlineExceeded)
		}

		time.Sleep(time.Hour) // for the last probe
	})
}
