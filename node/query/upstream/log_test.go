//go:build integration

package upstream

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
)

// A store sends raw, faulty HTTP responses that contain the word "secret". The error for the log must name the
// kind of failure without quoting the store.
func TestLogHasTheCauseButNotTheStoresText(t *testing.T) {
	for response, want := range map[string]string{
		"secret\r\n\r\n":                      "does not use the protocol",
		"HTTP/1.0 404 secret\r\n\r\n":         "HTTP status 404",
		"HTTP/1.0 200 OK\r\n\r\n<html>secret": "JSON is malformed",
		"HTTP/1.0 200 OK\r\n\r\n" + `{"head":{"status":"17","message":"secret"},"data":{}}`: "head.status 17",
		"HTTP/1.0 401 secret\r\n\r\n":                             "rejected the node's token",
		"HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\nsecret": "compressed with gzip",
	} {
		s := newClientForStore(t, "gbt36906", func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()

			_, _ = io.WriteString(conn, response)
		})

		got := fmt.Sprint(s.Ask(t.Context(), newQuery(query.OpStatus)).StoreErr)
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q is logged as %q, want %q", response, got, want)
		}
	}
}

func TestAdapterFailuresHaveTheirCause(t *testing.T) {
	for _, c := range []struct {
		status                      int
		body, wantReason, wantCause string
	}{
		{401, "secret", "store-unavailable", "token"},
		{502, "secret", "store-unavailable", "502"},
		{403, "secret", "store-refused", "403"},
		{422, "secret", "bad-store-answer", "422"},
		{200, `{"file":"AAAA\nAAAA"}`, "bad-store-answer", "line breaks"},
		{200, `{"file":"secret"}`, "bad-store-answer", "standard base64"},
		{200, `{"secret":1}`, "bad-store-answer", "members"},
		{200, strings.Repeat(" ", dialect.MaxFileMessageBytes+1), "bad-store-answer", "limit"},
	} {
		s := newClientForStore(t, "adapter", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})

		_, err := s.Copy(t.Context(), adapter.CopyRequest{Until: 1})
		if got := failedAnswer(err).Reason; got != c.wantReason {
			t.Errorf("%d %.30q: reason = %s, want %s", c.status, c.body, got, c.wantReason)
		}

		if got := fmt.Sprint(err); !strings.Contains(got, c.wantCause) || strings.Contains(got, "secret") {
			t.Errorf("%d %.30q: Copy() = %q, want the cause %q", c.status, c.body, got, c.wantCause)
		}
	}
}

// The store refuses queryinfo with the status that also means a bad token.
func TestAccountThatMayOnlyCompareStillGetsAStatus(t *testing.T) {
	s := newClientForStore(t, "gbt36906", func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "verifyinfo") {
			fmt.Fprint(w, `{"head":{"status":"0"},"data":{"result":"0"}}`)
		} else {
			fmt.Fprint(w, `{"head":{"status":"1","message":"未获得授权"}}`)
		}
	})

	for op, want := range map[query.Operation]string{
		query.OpStatus: "answered active",
		query.OpInfo:   "not-provided store-refused",
	} {
		if got := summarize(s.Ask(t.Context(), newQuery(op))); got != want {
			t.Errorf("Ask(%s) = %q, want %q", op, got, want)
		}
	}
}
