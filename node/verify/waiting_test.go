package verify_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/registry"
)

// neverCaughtUp is a Consistency that never catches up.
type neverCaughtUp struct{}

// Linearize implements Consistency.
func (n neverCaughtUp) Linearize(ctx context.Context) error { return n.WaitApplied(ctx, 0) }

// WaitApplied implements Consistency.
func (neverCaughtUp) WaitApplied(ctx context.Context, _ uint64) error {
	<-ctx.Done()
	return consensus.ErrBusy
}

// TestBatchWaitsAlone checks that a batch waiting for consistency does not delay other batches. The
// server never catches up, so the waiting batch ends as busy.
func TestBatchWaitsAlone(t *testing.T) {
	for _, parameter := range []string{"index=9007199254740991", "consistency=linearizable"} {
		t.Run(parameter, func(t *testing.T) {
			withLeakCheckedStream(t, admitAll, func(t *testing.T, s *batchStream) {
				startedAt := time.Now()
				waiting := s.dial()
				defer waiting.Close()

				head := strings.Replace(batchRequestHeader, "batch", "batch?"+parameter, 1)
				if _, err := io.WriteString(waiting, head+"2\r\na\n\r\n"); err != nil {
					t.Fatal(err)
				}

				synctest.Wait()
				s.mustStartBatch(t, "a\n")
				s.assertResponseLine(t, 1, `"result":"not-read"`)
				if took := time.Since(startedAt); took > 0 {
					t.Errorf("beside a batch with %s another one was answered after %s, want at once", parameter, took)
				}

				resp, err := http.ReadResponse(bufio.NewReader(waiting), nil)
				if err != nil {
					t.Fatal(err)
				}

				line, err := bufio.NewReader(resp.Body).ReadString('\n')
				took := time.Since(startedAt)
				if err != nil {
					t.Fatal(err)
				}

				if !strings.Contains(line, `"code":"busy"`) {
					t.Errorf("line = %q, want %q in it", line, `"code":"busy"`)
				}

				if took != route.CatchUpTimeout {
					t.Errorf("took = %v, want %v", took, route.CatchUpTimeout)
				}
			})
		})
	}
}

// TestFilesWaitAlone checks that files waiting for consistency do not delay other files.
func TestFilesWaitAlone(t *testing.T) {
	w := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		server := w.NewServerWith(t, func(c *apitest.Config) {
			c.RegistryReader = apitest.FixedView{View: registry.NewView(registry.View{})}
			c.Consistency = neverCaughtUp{}
		})

		file := apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: photo.PNG,
			Body:        "\x89PNG\r\n\x1a\n",
		}
		waiting := file
		waiting.Path += "?index=9007199254740991"
		startedAt := time.Now()
		var all sync.WaitGroup
		for range verify.MaxFiles {
			all.Go(func() {
				if got := server.Send(waiting); got.Code != http.StatusServiceUnavailable {
					t.Errorf("a file whose index is never reached got %d, want 503", got.Code)
				}
			})
		}

		synctest.Wait()
		got := server.Send(file)
		took := time.Since(startedAt)
		if got.Code != http.StatusOK || took > 0 {
			t.Errorf("beside files that wait another one got %d after %s, want 200 at once", got.Code, took)
		}

		all.Wait()
	})
}
