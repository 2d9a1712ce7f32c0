// Package files carries signed data to mirrors as plain files, as specified in
// docs/formats/files.md and docs/formats/directory.md.
//
// A mirror judges credentials like a node, but is no peer of the federation. Between it and its
// upstream there may be an HTTP cache, or a one-way gate that only copies files. So the registry is
// published as a base, which lists the whole state, and numbered deltas after it. Only a small
// pointer to the newest base ever changes its content, and a reader needs one operation: fetching a
// file by name.
//
// A Publisher makes the files from a registry, and a Writer puts them into a directory. A Source
// delivers them over HTTP or from a directory. A Follower reads from its Sources and passes the
// data to another registry.
//
// A Follower trusts no Source: the registry verifies every signed document as if it came from a
// peer. A Source can still withhold data, or invent revocations that it says a rollback has removed
// from a province's log. No signature covers those any more, so they can make a verdict
// indeterminate but never invalid or valid (truncated.go).
package files

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
)

// A Source delivers files by name. It must be safe for concurrent use.
type Source interface {
	// Fetch returns a file, which may be damaged. It reads no more than the limit of the name, and
	// gives up on a stalled transfer. It may wait for a delta that does not exist yet. The caller
	// must not change the result.
	Fetch(ctx context.Context, name string) ([]byte, error)
	// String names the source for people. It contains no secret.
	String() string
}

// A liveSource is a Source that answers from a running publisher: its pointer names the newest
// state, and it waits for the next delta.
type liveSource interface {
	lastAnswer() answer
}

// An answer is what a publisher has said about itself in a response.
type answer struct {
	date     time.Time // its clock; zero if unknown
	notFresh bool      // it may lack new data itself
}

// ErrMissing is returned when a source does not have a file, or not yet.
var ErrMissing = errors.New("the file is missing")

// errDamaged is returned when a file does not fit its name. It is no refusal, because it says
// nothing about a province.
var errDamaged = errors.New("the file is damaged")

// fetch fetches a file and parses it with read.
func fetch[T any](ctx context.Context, s Source, name string, read func([]byte) (T, error)) (v T, err error) {
	raw, err := s.Fetch(ctx, name)
	if err != nil {
		return v, fmt.Errorf("fetching %s: %w", name, err)
	}

	v, err = read(raw)
	if trust.IsUnsupportedVersion(err) { // the file is intact, and the text has the remedy
		return v, fmt.Errorf("reading %s: %v", name, err)
	}

	if err != nil {
		return v, fmt.Errorf("reading %s: %w: %v", name, errDamaged, err)
	}

	return v, nil
}

func fetchManifest(ctx context.Context, s Source, name string) (*delta.Manifest, error) {
	return fetch(ctx, s, name, func(raw []byte) (*delta.Manifest, error) { return delta.ReadNamedManifest(name, raw) })
}

func fetchDocument(ctx context.Context, s Source, digest trust.Digest) ([]byte, error) {
	return fetch(ctx, s, delta.DocumentName(digest), func(raw []byte) ([]byte, error) {
		return delta.ReadDocument(digest, raw)
	})
}

func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}
