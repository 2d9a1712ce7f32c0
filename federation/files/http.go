package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/progress"
)

// URLPath is where nodes and mirrors serve the files.
const URLPath = "/v1/files/"

// NotFreshHeader is present in the responses of a node or mirror that is not ready or is cut off.
const NotFreshHeader = "Hutong-Not-Fresh"

// ClusterVersionHeader has the cluster version of the responding node or mirror, as a decimal
// number.
const ClusterVersionHeader = "Hutong-Cluster-Version"

// MediaType is the type of every file.
const MediaType = "application/octet-stream"

const (
	// A response must deliver progress.Step bytes in each stallTimeout, which exceeds
	// stateWaitTimeout.
	stallTimeout = stateWaitTimeout + 10*time.Second

	// A rate-limited request is retried up to maxRateLimitRetries times, rateLimitDelay apart.
	maxRateLimitRetries = 8
	rateLimitDelay      = 250 * time.Millisecond
)

type httpSource struct {
	baseURL, token string
	client         http.Client
	lastInfo       atomic.Pointer[publisherInfo] // from the last response that was not served by a cache
}

// NewHTTPSource returns the Source at an address such as https://node.example:8100. client may be
// nil; its timeout is not used, and redirects are not followed. token may be empty.
func NewHTTPSource(baseURL string, client *http.Client, token string) Source {
	s := &httpSource{baseURL: strings.TrimRight(baseURL, "/"), token: token}
	s.lastInfo.Store(new(publisherInfo))
	if client != nil {
		s.client.Transport = client.Transport
	}

	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return s
}

func (s *httpSource) String() string {
	u, err := url.Parse(s.baseURL)
	if err != nil {
		return "a malformed address"
	}

	return u.Redacted()
}

func (s *httpSource) lastPublisherInfo() publisherInfo { return *s.lastInfo.Load() }

func (s *httpSource) Fetch(ctx context.Context, name string) ([]byte, error) {
	parsedName, err := mirrorfile.ParseName(name)
	if err != nil {
		return nil, err
	}

	for attempt := 0; ; attempt++ {
		raw, status, err := s.get(ctx, parsedName)
		switch {
		case err != nil:
			return raw, err
		case status == http.StatusOK:
			return raw, nil
		case status == http.StatusNoContent:
			return nil, ErrNoNewDelta
		case status == http.StatusNotFound:
			return nil, ErrMissing
		case status == http.StatusUnauthorized || status == http.StatusForbidden:
			return nil, fmt.Errorf("status %d: the upstream must list this address in api.allow, and also in api.followers unless a token is sent",
				status)
		case status != http.StatusTooManyRequests ||
			attempt == maxRateLimitRetries ||
			delay.Sleep(ctx, rateLimitDelay) != nil:
			return nil, fmt.Errorf("status %d (%s)", status, http.StatusText(status))
		}
	}
}

func (s *httpSource) get(ctx context.Context, name mirrorfile.FileName) (raw []byte, status int, err error) {
	ctx, meter, cancel := progress.WithTimeout(ctx, stallTimeout)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.baseURL+URLPath+name.String(), nil)
	if err != nil {
		return nil, 0, err
	}

	request.Header.Set("Accept-Encoding", "identity")
	if s.token != "" {
		request.Header.Set("Authorization", "Bearer "+s.token)
	}

	response, err := s.client.Do(request)
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err // the caller names the file
	}

	if err != nil {
		return nil, 0, err
	}

	defer response.Body.Close()

	if response.Header.Get("Age") == "" { // not from a cache
		date, _ := http.ParseTime(response.Header.Get("Date")) // zero if absent
		s.lastInfo.Store(&publisherInfo{
			remoteTime:     date,
			notFresh:       response.Header.Get(NotFreshHeader) != "",
			clusterVersion: parseClusterVersion(response.Header),
		})
	}

	if response.StatusCode != http.StatusOK {
		_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // lets the connection be reused
		return nil, response.StatusCode, nil
	}

	raw, err = io.ReadAll(meter.Reader(io.LimitReader(response.Body, int64(name.MaxBytes())+1)))
	if len(raw) > name.MaxBytes() {
		return nil, 0, fmt.Errorf("%w: size exceeds %d bytes", errCorrupt, name.MaxBytes())
	}

	return raw, http.StatusOK, err
}

// parseClusterVersion returns 0 if ClusterVersionHeader is missing or malformed.
func parseClusterVersion(h http.Header) uint64 {
	version, err := strconv.ParseUint(h.Get(ClusterVersionHeader), 10, 64)
	if err != nil {
		return 0
	}

	return version
}

// ServeHTTP serves the file that the last element of the path names, to anybody.
func (p *Publisher) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	name, err := mirrorfile.ParseName(path.Base(r.URL.Path))
	if err != nil {
		w.WriteHeader(http.StatusNotFound)
		return
	}

	raw, err := p.Fetch(r.Context(), name.String())
	switch {
	case err == nil:
		SetResponseHeaders(w.Header(), name, len(raw))
		_, _ = w.Write(raw)
	case errors.Is(err, ErrNoNewDelta):
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, ErrMissing):
		w.WriteHeader(http.StatusNotFound)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// SetResponseHeaders sets the headers for a response that carries a file of size bytes.
func SetResponseHeaders(h http.Header, name mirrorfile.FileName, size int) {
	h.Set("Content-Type", MediaType)
	h.Set("Content-Length", strconv.Itoa(size))
	h.Set("Cache-Control", "max-age=31536000, immutable")
	if name.Kind == mirrorfile.KindPointer {
		h.Set("Cache-Control", "no-store")
	}
}
