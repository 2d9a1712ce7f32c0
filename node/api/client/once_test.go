package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/api"
)

// TestRequestWithAKeyIsSentOnce checks that the transport does not retry, so that the error
// describes the only attempt.
func TestRequestWithAKeyIsSentOnce(t *testing.T) {
	var posts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}

		posts.Add(1)
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}

		conn.Close() // it may have taken effect
	}))

	defer server.Close()

	c, err := New(server.URL, Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	_, _ = c.FetchRaw(t.Context(), "/livez") // open a connection for reuse
	if _, err := c.PushEventsOnce(t.Context(), "token", "key", api.Events{Authority: "a"}); err == nil {
		t.Error("PushEventsOnce() on a connection that ended = nil, want an error")
	}

	if n := posts.Load(); n != 1 {
		t.Errorf("the request was sent %d times, want once", n)
	}
}
