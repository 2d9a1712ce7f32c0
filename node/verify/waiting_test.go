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

// never is a Consistency that never catches up.
type never struct{}

// Linearize implements Consistency.
func (n never) Linearize(ctx context.Context) error { return n.WaitApplied(ctx, 0) }

// WaitApplied implements Consistency.
func (never) WaitApplied(ctx context.Context, _ uint64) error {
	<-ctx.Done()
	return consensus.ErrBusy
}

// TestBatchWaitsAlone checks that a batch waiting for consistency does not delay other batches.
func TestBatchWaitsAlone(t *testing.T) {
	for _, wish := range []string{"index=9007199254740991", "consistency=linearizable"} {
		t.Run(wish, func(t *testing.T) {
			streaming(t, admitAll, func(t *testing.T, s *stream) {
				begun := time.Now()
				waiting := s.dial()
				defer waiting.Close()

				head := strings.Replace(streamHead, "batch", "batch?"+wish, 1)
				if _, err := io.WriteString(waiting, head+"2\r\na\n\r\n"); err != nil {
					t.Fatal(err)
				}

				synctest.Wait()
				s.begin(t, "a\n")
				s.expect(t, 1, `"result":"not-read"`)
				if took := time.Since(begun); took > 0 {
					t.Errorf("beside a batch with %s another one was answered after %s, want at once", wish, took)
				}

				resp, err := http.ReadResponse(bufio.NewReader(waiting), nil)
				if err != nil {
					t.Fatal(err)
				}

				line, err := bufio.NewReader(resp.Body).ReadString('\n')
				took := time.Since(begun)
				if err != nil || !strings.Contains(line, `"code":"busy"`) || took != route.CatchUpTimeout {
					t.Errorf("the batch with %s got %q, %v after %s, want busy after %s",
						wish, line, err, took, route.CatchUpTimeout)
				}
			})
		})
	}
}

// TestFilesWaitAlone checks that files waiting for consistency do not delay other files.
func TestFilesWaitAlone(t *testing.T) {
	w := apitest.Open(t)
	synctest.Test(t, func(t *testing.T) {
		f := w.NewServerWith(t, func(c *apitest.Config) {
			c.RegistryReader = apitest.FixedView{View: registry.NewView(registry.View{})}
			c.Consistency = never{}
		})

		file := apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: photo.PNG,
			Body:        "\x89PNG\r\n\x1a\n",
		}
		waiting := file
		waiting.Path += "?index=9007199254740991"
		begun := time.Now()
		var all sync.WaitGroup
		for range verify.MaxFiles {
			all.Go(func() {
				if got := f.Send(waiting); got.Code != http.StatusServiceUnavailable {
					t.Errorf("a file whose wish is not granted got %d, want 503", got.Code)
				}
			})
		}

		synctest.Wait()
		got := f.Send(file)
		took := time.Since(begun)
		if got.Code != http.StatusOK || took > 0 {
			t.Errorf("beside files that wait another one got %d after %s, want 200 at once", got.Code, took)
		}

		all.Wait()
	})
}
