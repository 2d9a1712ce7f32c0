package upstream

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Resolve implements adapter.Adapter. Like Find and Copy it needs the dialect "adapter", and leaves
// the answer's Check to the caller.
func (s *Store) Resolve(ctx context.Context, r adapter.ResolveRequest) (a adapter.Resolution, err error) {
	err = s.callAdapter(ctx, "resolve", r, &a)
	return a, err
}

// Find implements adapter.Adapter.
func (s *Store) Find(ctx context.Context, r adapter.FindRequest) (a adapter.FindResponse, err error) {
	err = s.callAdapter(ctx, "find", r, &a)
	return a, err
}

// Copy implements adapter.Adapter.
func (s *Store) Copy(ctx context.Context, r adapter.CopyRequest) (a adapter.CopyResponse, err error) {
	err = s.callAdapter(ctx, "copy", r, &a)
	return a, err
}

// callAdapter returns errors that quote neither the request nor the response.
func (s *Store) callAdapter(ctx context.Context, call string, request, answer any) error {
	// Any answer may contain a file. A photo that is too large to pass on must not fail the call,
	// which may have spent a code.
	const limit = dialect.MaxFileMessageBytes

	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	body, err := json.Marshal(request)
	if err != nil {
		return err
	}

	header := http.Header{"Authorization": {strings.Join([]string{"Bearer", s.currentToken()}, " ")}}
	if call != "resolve" {
		header[repeatable] = nil
	}

	got, err := s.send(ctx, call, header, body, limit+1)
	status := got.status
	body = got.body
	switch {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case err != nil:
		return loggable(err)
	case status == http.StatusNotImplemented:
		return adapter.ErrNotOffered
	case status == http.StatusBadGateway:
		return fmt.Errorf("%w: HTTP status %d", adapter.ErrBadResponse, status)
	case status >= 500, status == http.StatusTooManyRequests:
		return fmt.Errorf("HTTP status %d", status)
	case status != http.StatusOK:
		return fmt.Errorf("%w: HTTP status %d", adapter.ErrRefused, status)
	case len(body) > limit || strictjson.Unmarshal(body, answer) != nil:
		return fmt.Errorf("%w: want at most %d bytes of JSON with only the contract's members",
			adapter.ErrBadResponse, limit)
	}

	return nil
}

// WithWrongToken returns a client of the same adapter with a wrong token. It shares the connections
// of s.
func (s *Store) WithWrongToken() *Store {
	stranger := &Store{cfg: s.cfg, transport: s.transport}
	stranger.token.Store(new(rand.Text()))
	return stranger
}
