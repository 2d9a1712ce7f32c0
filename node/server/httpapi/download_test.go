package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/publish/lists"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const documentBytes = 20 * progress.Step

// noPublisher is for a test that publishes no list.
var noPublisher lists.Publisher

// withLeakCheckedDownloadServer runs a server in fake time. GET /v1/document responds with documentBytes.
func withLeakCheckedDownloadServer(t *testing.T, publisher lists.Publisher, test func(*testing.T, *uploadServer)) {
	w := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		s := &uploadServer{listener: trusttest.Must(memnet.New().Listen("127.0.0.1:0"))}
		s.TestServer = w.NewServerWith(t, func(c *apitest.Config) {
			c.Lists = publisher
			c.ExtraRoutes = func(server *apitest.TestServer) []route.Route {
				server.Shared.ResponseQuota = route.NewBodyQuota(3*documentBytes, 2*documentBytes)
				document := largeResponseRoute(server)
				document.Pattern = "GET /v1/document"
				document.Handle = func(c *route.Call) error { return c.Write("text/plain", zeros[:documentBytes]) }
				return []route.Route{document}
			}
		})

		servedCh := make(chan error)
		go func() { servedCh <- s.Serve(s.listener) }()
		test(t, s)
		if err := errors.Join(s.Shutdown(context.Background()), <-servedCh); err != nil {
			t.Error(err)
		}

		if usedBytes, _ := s.Shared.ResponseQuota.Usage(); usedBytes != 0 {
			t.Errorf("%d bytes of responses are held at the end, want none", usedBytes)
		}

		time.Sleep(time.Minute) // for the last pause of a slow connection
	})
}

// downloadsWholeDocument reads the document with a pause after each step, and reports whether all of it
// arrived.
func (s *uploadServer) downloadsWholeDocument(host hostID, pause time.Duration) bool {
	resp := trusttest.Must(s.newThrottledClient(host, 1_000_000*kbps).Get("http://node/v1/document"))
	defer resp.Body.Close()

	for range documentBytes / progress.Step {
		if _, err := io.CopyN(io.Discard, resp.Body, progress.Step); err != nil {
			return false
		}

		time.Sleep(pause)
	}

	return true
}

// A client reads a document in 20 steps, and pauses after each. WriteTimeout applies to each step,
// not to the whole response.
func TestResponseIsTimedByItsProgress(t *testing.T) {
	withLeakCheckedDownloadServer(t, noPublisher, func(t *testing.T, s *uploadServer) {
		for pause, want := range map[time.Duration]bool{route.WriteTimeout / 2: true, 2 * route.WriteTimeout: false} {
			if got := s.downloadsWholeDocument(hostID(1), pause); got != want {
				t.Errorf("with %s for each step, the response is complete: %t, want %t", pause, got, want)
			}
		}
	})
}

// Slow readers hold no more than the quota for longer than WriteTimeout, and one address cannot
// keep the quota from another. The quota has room for three documents, and for two per address.
func TestSlowReadersAreLimited(t *testing.T) {
	const pause = route.WriteTimeout / 3

	withLeakCheckedDownloadServer(t, noPublisher, func(t *testing.T, s *uploadServer) {
		hosts := []hostID{1, 1, 1, 2, 3}
		isComplete := make([]bool, len(hosts))
		var readers sync.WaitGroup
		for i, host := range hosts {
			readers.Go(func() { isComplete[i] = s.downloadsWholeDocument(host, pause) })
			time.Sleep(time.Second)
		}

		readers.Wait()
		if isComplete[2] {
			t.Error("a response beyond the address's quota got more time, want it cut off")
		}

		if isComplete[0] == isComplete[1] {
			t.Errorf("host 1's first two responses are complete: %v, want exactly one", isComplete[:2])
		}

		if !isComplete[3] {
			t.Error("host 2's response is incomplete")
		}

		if !isComplete[4] {
			t.Error("host 3's response is incomplete")
		}
	})
}

// A slowPublisher needs several long calls to count the status log.
type slowPublisher struct {
	lists.Publisher
	callsLeft int
}

func (p *slowPublisher) PublishTrustListWithIndex(ctx context.Context, _ []byte) (uint64, error) {
	select {
	case <-time.After(2 * route.WriteTimeout):
	case <-ctx.Done():
		return 0, ctx.Err()
	}

	p.callsLeft--
	if p.callsLeft > 0 {
		return 0, consensus.ErrCountInProgress
	}

	return 1, nil
}

// Publishing a list succeeds although it needs three calls of the publisher, each of which takes
// twice WriteTimeout.
func TestPublicationHasNoTimeLimit(t *testing.T) {
	raw := apitest.SharedWorld(t).SignList(1, trust.Digest{}, nil)
	raw = append(raw, bytes.Repeat([]byte(" "), progress.Step-len(raw))...) // its last byte restarts the timeouts
	publisher := &slowPublisher{callsLeft: 3}
	withLeakCheckedDownloadServer(t, publisher, func(t *testing.T, s *uploadServer) {
		client := s.newThrottledClient(hostID(1), 1000*kbps)
		resp, err := client.Post("http://node/v1/trust-lists", route.JSONMediaType, bytes.NewReader(raw))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()

		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK || publisher.callsLeft > 0 {
			t.Errorf("publishing = %s %s with %d calls left, want 200", resp.Status, body, publisher.callsLeft)
		}
	})
}
