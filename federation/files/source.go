// Package files carries signed data to mirrors as plain files, as specified in
// docs/formats/files.md and docs/formats/directory.md.
//
// A mirror judges credentials like a node, but is not a peer of the federation. Between it and its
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
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// A Source delivers files by name. It must be safe for concurrent use.
type Source interface {
	// Fetch returns a file, which may be corrupt. It reads no more than the size limit for that
	// kind of name, and gives up on a stalled transfer. It may wait for a delta that does not exist
	// yet. The caller must not change the result.
	Fetch(ctx context.Context, name string) ([]byte, error)
	// String returns a human-readable name for the source. The name contains no secrets.
	String() string
}

// A liveSource is a Source that is served by a running publisher: its pointer names the newest
// state, and it waits for the next delta.
type liveSource interface {
	lastPublisherInfo() publisherInfo
}

// A publisherInfo is what a publisher has reported about itself in a response.
type publisherInfo struct {
	remoteTime time.Time // zero if unknown
	notFresh   bool      // the publisher itself may be missing new data

	clusterVersion uint64 // 0 if unknown
}

// ErrMissing is returned when a source does not have a file, or does not have it yet.
var ErrMissing = errors.New("the file is missing")

// errCorrupt is returned when a file's content does not match its name. It is not a refusal,
// because it says nothing about a province.
var errCorrupt = errors.New("the file is corrupt")

// fetchAndParse fetches a file and parses it with parse.
func fetchAndParse[T any](
	ctx context.Context,
	source Source,
	name string,
	parse func([]byte) (T, error),
) (result T, err error) {
	raw, err := source.Fetch(ctx, name)
	if err != nil {
		return result, fmt.Errorf("fetching %s: %w", name, err)
	}

	result, err = parse(raw)
	if trust.IsUnsupportedVersion(err) { // The file is intact, and the error message includes the remedy.
		return result, fmt.Errorf("reading %s: %v", name, err)
	}

	if err != nil {
		return result, fmt.Errorf("reading %s: %w: %v", name, errCorrupt, err)
	}

	return result, nil
}

func fetchManifest(ctx context.Context, s Source, name string) (*mirrorfile.Manifest, error) {
	return fetchAndParse(
		ctx,
		s,
		name,
		func(raw []byte) (*mirrorfile.Manifest, error) { return mirrorfile.ReadNamedManifest(name, raw) },
	)
}

func fetchDocument(ctx context.Context, s Source, digest trust.Digest) ([]byte, error) {
	return fetchAndParse(ctx, s, mirrorfile.DocumentName(digest), func(raw []byte) ([]byte, error) {
		return mirrorfile.ReadDocument(digest, raw)
	})
}

func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}
