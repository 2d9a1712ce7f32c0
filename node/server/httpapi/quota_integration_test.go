//go:build integration

package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/verdict"
)

// startStalledUploads starts n requests from one address that announce one length, send fewer bytes
// and stall until the test ends. It waits until each has stalled or finished, and returns the
// number rejected as busy.
func startStalledUploads(
	t *testing.T,
	server *apitest.TestServer,
	n int,
	r apitest.Request,
	announced, sent int,
) (busy int) {
	t.Helper()

	// A cancelled request does not wait in its address's queue, as if it had already waited in vain.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	end := make(chan struct{})
	var settled, answered sync.WaitGroup
	var mu sync.Mutex
	for range n {
		settled.Add(1)
		settle := sync.OnceFunc(settled.Done)
		in := httptest.NewRequest(http.MethodPost, r.Path, &stallingBody{left: sent, onStall: settle, end: end})
		in.ContentLength = int64(announced)
		in.RemoteAddr = "198.51.100.7:1"
		in.Header.Set("Content-Type", r.ContentType)
		in.Header.Set("Authorization", "Bearer "+r.Token)
		answered.Go(func() {
			out := httptest.NewRecorder()
			server.ServeHTTP(out, in.WithContext(ctx))
			if out.Code == http.StatusServiceUnavailable {
				mu.Lock()
				busy++
				mu.Unlock()
			}

			settle()
		})
	}

	t.Cleanup(func() {
		close(end)
		answered.Wait()
	})

	settled.Wait()
	mu.Lock()
	defer mu.Unlock()

	return busy
}

// TestFloodOfBodies checks that one host with large unfinished bodies cannot stop others from
// verifying files, revoking credentials or publishing lists. Announced lengths do not even count
// against that host.
func TestFloodOfBodies(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)

	const bodyBytes = 128 << 10
	newQuota := func() *route.BodyQuota { return route.NewBodyQuota(10*bodyBytes, 10*bodyBytes/4) }
	server.Shared.VerifyBodyQuota = newQuota()
	server.Shared.ListBodyQuota = newQuota()
	server.Shared.TokenBodyQuota = newQuota()
	kinds := []struct {
		apitest.Request
		quota *route.BodyQuota
	}{
		{
			apitest.Request{Path: apitest.VerifyPath, ContentType: formats.OFDType},
			server.Shared.VerifyBodyQuota,
		},
		{
			apitest.Request{Path: "/v1/trust-lists", ContentType: route.JSONMediaType},
			server.Shared.ListBodyQuota,
		},
		{
			apitest.Request{Path: apitest.BatchesPath, ContentType: api.BatchMediaType, Token: w.SigningIssuerToken},
			server.Shared.TokenBodyQuota,
		},
	}
	assertOtherHostsAreServed := func(t *testing.T) {
		var v verdict.Verdict
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: formats.OFDType,
			Body:        strings.Repeat("x", bodyBytes),
		}), &v)
		var accepted api.ListAccepted
		next := w.SignList(currentList(w).List.Number+1, currentList(w).Digest, nil)
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/trust-lists",
			ContentType: route.JSONMediaType,
			Body:        string(next),
		}), &accepted)
		_, handle := apitest.Issue(t, w.OperatedIssuer)
		events := fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`,
			w.OperatedIssuer.Code, handle)
		var receipt api.Receipt
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        events,
		}), &receipt)
		huge := apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.CRLsPath,
			ContentType: api.CRLMediaType,
			Token:       w.SigningIssuerToken,
			Body:        string(make([]byte, certs.MaxCRLSize)),
		}
		apitest.AssertProblem(t, server.Send(huge).Result(), http.StatusBadRequest, "malformed")
	}

	t.Run("announced", func(t *testing.T) {
		for _, k := range kinds {
			const uploadCount, sentBytes = 50, 1
			if busy := startStalledUploads(t, server, uploadCount, k.Request, bodyBytes, sentBytes); busy > 0 {
				t.Errorf("%s: %d of %d bodies of one byte were refused", k.Path, busy, uploadCount)
			}
		}

		assertOtherHostsAreServed(t)
	})

	t.Run("sent", func(t *testing.T) {
		for _, k := range kinds {
			n := k.quota.Limit()/bodyBytes + 1
			busy := startStalledUploads(t, server, n, k.Request, bodyBytes, bodyBytes-1)
			used, _ := k.quota.Usage()
			if busy == 0 || busy == n {
				t.Errorf("%s: %d of %d bodies were refused, want some but not all", k.Path, busy, n)
			}

			if used > k.quota.Limit()/4 {
				t.Errorf("%s: used = %v, want at most %v", k.Path, used, k.quota.Limit()/4)
			}
		}

		assertOtherHostsAreServed(t)
	})

	for _, k := range kinds {
		if used, addresses := k.quota.Usage(); used != 0 || addresses != 0 {
			t.Errorf("%s: %d bytes are held after the answers, of %d addresses", k.Path, used, addresses)
		}
	}
}

// A stallingBody delivers some bytes and then blocks until the test ends it.
type stallingBody struct {
	left    int
	onStall func() // called once, when all has been read
	end     <-chan struct{}
}

func (s *stallingBody) Read(b []byte) (int, error) {
	if s.left > 0 {
		n := min(s.left, len(b))
		s.left -= n
		return n, nil
	}

	s.onStall()
	<-s.end
	return 0, io.ErrUnexpectedEOF
}
