package files_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// An endlessBody delivers size bytes after each delay, until its request ends.
type endlessBody struct {
	request    *http.Request
	delay      time.Duration
	size, read int
}

func (b *endlessBody) Read(p []byte) (int, error) {
	select {
	case <-time.After(b.delay):
	case <-b.request.Context().Done():
		return 0, b.request.Context().Err()
	}

	n := min(len(p), b.size)
	b.read += n
	return n, nil
}

// Fetch gives up on an endless body, which delivers size bytes after each delay, and reads little
// more than the size limit.
func TestEndlessResponsesEnd(t *testing.T) {
	for name, body := range map[string]*endlessBody{
		"fast":     {size: 1 << 20},
		"dripping": {size: 1, delay: time.Second},
		"silent":   {delay: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
				body.request = r
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}, nil
			})}

			source := files.NewHTTPSource("https://upstream.example", client, "")
			raw, err := source.Fetch(t.Context(), mirrorfile.BaseName(mirrorfile.Series{}, 1))
			if err == nil {
				t.Errorf("%s: Fetch() = %d bytes, want an error", name, len(raw))
			}

			if body.read > mirrorfile.MaxManifestBytes+64<<10 {
				t.Errorf("%s: bytes read = %v, want at most %v", name, body.read, mirrorfile.MaxManifestBytes+64<<10)
			}
		})
	}
}

// The upstream answers successive requests with the given statuses. Fetch retries after 429,
// follows no redirect, and names the setting to check after 401.
func TestStatusesOfAnUpstream(t *testing.T) {
	name := mirrorfile.DocumentName(trust.Digest{})
	for _, test := range []struct {
		statuses []int
		want     string // in the error
	}{
		{[]int{http.StatusOK}, ""},
		{[]int{http.StatusTooManyRequests, http.StatusOK}, ""},
		{[]int{http.StatusNoContent}, files.ErrMissing.Error()},
		{[]int{http.StatusNotFound}, files.ErrMissing.Error()},
		{[]int{http.StatusTemporaryRedirect}, "307"},
		{[]int{http.StatusUnauthorized}, "api.followers"},
	} {
		synctest.Test(t, func(t *testing.T) {
			remaining := test.statuses
			client := &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
				if len(remaining) == 0 {
					t.Errorf("%v: an unexpected request for %s", test.statuses, r.URL)
					return nil, errors.ErrUnsupported
				}

				if want := "https://upstream.example/v1/files/" + name; r.URL.String() != want {
					t.Errorf("%v: URL = %s, want %s", test.statuses, r.URL, want)
				}

				if got := r.Header.Get("Authorization"); got != "Bearer secret" {
					t.Errorf("%v: Authorization = %q, want Bearer secret", test.statuses, got)
				}

				response := &http.Response{
					StatusCode: remaining[0],
					Header:     http.Header{"Location": {"https://stranger.example"}},
					Body:       http.NoBody,
				}
				remaining = remaining[1:]
				return response, nil
			})}

			_, err := files.NewHTTPSource("https://upstream.example/", client, "secret").Fetch(t.Context(), name)
			if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
				t.Errorf("%v: Fetch() = %v, want %q", test.statuses, err, test.want)
			}
		})
	}
}
