package files

import (
	"bytes"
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
	"github.com/hutong-project/hutong/federation/zstdframe"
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

// ContentEncoding is the content coding in which a client may ask for the files that have leaves.
const ContentEncoding = "zstd"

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
	if mayHaveLeaves(name) {
		request.Header.Set("Accept-Encoding", ContentEncoding)
	}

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

	raw, err = readBody(response, meter, name.MaxBytes())
	return raw, http.StatusOK, err
}

// readBody returns the file in a response. maxBytes limits both the body and the decompressed file.
// Only the body counts as progress, so compression does not let a source hold a transfer open for longer.
func readBody(response *http.Response, meter *progress.Meter, maxBytes int) ([]byte, error) {
	body, err := io.ReadAll(meter.Reader(io.LimitReader(response.Body, int64(maxBytes)+1)))
	if len(body) > maxBytes {
		return nil, fmt.Errorf("%w: size exceeds %d bytes", errCorrupt, maxBytes)
	}

	if err != nil || !strings.EqualFold(response.Header.Get("Content-Encoding"), ContentEncoding) {
		return body, err
	}

	// A proxy that compresses as it forwards does not declare the size, so none is required.
	raw, err := zstdframe.Decompress(body, maxBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", errCorrupt, err)
	}

	return raw, nil
}

// parseClusterVersion returns 0 if ClusterVersionHeader is missing or malformed.
func parseClusterVersion(h http.Header) uint64 {
	version, err := strconv.ParseUint(h.Get(ClusterVersionHeader), 10, 64)
	if err != nil {
		return 0
	}

	return version
}

// ServeHTTP serves the file that the last element of the path names, to anybody, without compression.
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

	if mayHaveLeaves(name) {
		h.Add("Vary", "Accept-Encoding")
	}
}

// mayHaveLeaves reports whether a file is of a kind that is compressed in transit. Documents and patches
// are compressed already, and the other files consist of hashes and signatures.
func mayHaveLeaves(name mirrorfile.FileName) bool {
	return name.Kind == mirrorfile.KindSubtree || name.Kind == mirrorfile.KindDelta
}

// Compress returns raw, the result of Fetch for name, in ContentEncoding. It reports false if raw should
// be sent as it is: compression gains too little, or ctx was done first. The caller must not change the
// result, which is shared with the other clients that ask for the file.
func (p *Publisher) Compress(ctx context.Context, name mirrorfile.FileName, raw []byte) (_ []byte, ok bool) {
	if !mayHaveLeaves(name) || len(raw) < zstdframe.MinContentBytes {
		return nil, false
	}

	compressed, err := p.compressedCache.getOrBuild(ctx, name.String(), func() ([]byte, error) {
		return bytes.Clone(zstdframe.Compress(raw)), nil // the cache does not count spare capacity
	})
	if err != nil || len(compressed) >= len(raw) {
		return nil, false
	}

	return compressed, true
}
