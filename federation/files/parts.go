package files

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fetchPart returns the file of a part or a patch, from a cache if possible.
func (p *Publisher) fetchPart(ctx context.Context, revisions []*revision, name mirrorfile.FileName) ([]byte, error) {
	store := p.cfg.Registry
	if name.Kind == mirrorfile.KindSubtree {
		return p.subtreeCache.getOrBuild(ctx, name.String(), func() ([]byte, error) {
			return buildSubtree(store, name)
		})
	}

	return p.documentCache.getOrBuild(ctx, name.String(), func() ([]byte, error) {
		if name.Kind == mirrorfile.KindPatch {
			return buildPatch(store, revisions, name)
		}

		return buildDocument(store, revisions, name)
	})
}

// buildDocument returns the file of a document. It checks the file against its name, because the
// registry may change meanwhile.
func buildDocument(store Store, revisions []*revision, name mirrorfile.FileName) ([]byte, error) {
	for _, rev := range slices.Backward(revisions) {
		document, err := rev.readDocument(store, name.Digest)
		if err != nil {
			return nil, err
		}

		if document == nil {
			continue
		}

		if sm3.Sum(document) != name.Digest {
			break // the document has been replaced
		}

		return mirrorfile.MarshalDocument(document), nil
	}

	return nil, ErrMissing
}

// readDocument returns the document that s lists under digest, as it is stored now, or nil.
func (s *registryState) readDocument(store Store, digest trust.Digest) ([]byte, error) {
	if i := slices.Index(s.national.Lists, digest); i >= 0 {
		raw, _, err := readStoredNationalList(store, s.national.FirstSequence+uint64(i))
		return raw, err
	}

	if i := slices.Index(s.national.ConflictingLists, digest); i >= 0 {
		return store.ConflictingListEnvelope(s.national.rivalForks[i].Rival)
	}

	for _, e := range s.provinces {
		if e.TrustList == digest {
			return store.ListEnvelope(e.Code, e.head.TrustList.Digest)
		}

		if i := slices.Index(e.TruncatedDocuments, digest); i >= 0 {
			return e.rawTruncatedDocuments[i], nil
		}

		if slices.Contains(e.EquivocationProof, digest) {
			return e.proofFile, nil
		}
	}

	return nil, nil
}

// buildSubtree returns the file of a subtree. It depends only on the leaves, so all publishers
// produce the same file.
func buildSubtree(store Store, name mirrorfile.FileName) ([]byte, error) {
	node := name.Node
	file := new(mirrorfile.Subtree)
	root, err := store.SubtreeRoot(name.Province, node.Level, node.Index)
	if err != nil {
		return nil, err
	}

	if root != node.Hash || root.IsZero() {
		return nil, ErrMissing
	}

	var leaves [][]byte
	if node.Level <= mirrorfile.MaxLeafFileLevel {
		leaves, err = store.Leaves(name.Province, node.Start(), subtreeEnd(node), mirrorfile.MaxSubtreeLeafBytes)
		if err != nil {
			return nil, err
		}

		if len(leaves) == 0 {
			return nil, ErrMissing
		}
	}

	if uint64(len(leaves)) == 1<<node.Level {
		file.Leaves = leaves
	} else {
		childLevel := (node.Level - 1) / mirrorfile.MaxLevelsPerFile * mirrorfile.MaxLevelsPerFile
		if childLevel == 0 {
			childLevel = uint(bits.Len(uint(len(leaves))) - 1)
		}

		for index := node.Start() >> childLevel; index < subtreeEnd(node)>>childLevel; index++ {
			if root, err = store.SubtreeRoot(name.Province, childLevel, index); err != nil {
				return nil, err
			}

			file.Roots = append(file.Roots, root)
		}
	}

	if file.RootAt(node, node.Level, node.Index) != node.Hash {
		return nil, ErrMissing
	}

	return file.Marshal(), nil
}

// subtreeEnd returns the index after the last leaf of n.
func subtreeEnd(n statuslog.Node) uint64 { return (n.Index + 1) << n.Level }

// The bounds of a partCache.
const (
	maxCachedParts         = 64
	maxCachedSubtreeBytes  = 8 << 20
	maxCachedDocumentBytes = 64 << 20 // the document of the largest trust list has about 50 MiB
)

// A partCache keeps the latest parts, because all followers ask for a new one at once. It builds
// one part at a time, so that followers cannot starve verdicts.
type partCache struct {
	maxBytes    int
	buildLockCh chan struct{} // held while a part is being built

	mu         sync.Mutex
	parts      []cachedPart // oldest first
	totalBytes int
}

func newPartCache(maxBytes int) *partCache {
	return &partCache{maxBytes: maxBytes, buildLockCh: make(chan struct{}, 1)}
}

type cachedPart struct {
	name string
	raw  []byte
}

func (c *partCache) getOrBuild(ctx context.Context, name string, build func() ([]byte, error)) ([]byte, error) {
	if raw := c.lookup(name); raw != nil {
		return raw, nil
	}

	select {
	case c.buildLockCh <- struct{}{}:
		defer func() { <-c.buildLockCh }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if raw := c.lookup(name); raw != nil {
		return raw, nil
	}

	raw, err := build()
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.parts = append(c.parts, cachedPart{name, raw})
	c.totalBytes += len(raw)
	for len(c.parts) > maxCachedParts || c.totalBytes > c.maxBytes {
		c.totalBytes -= len(c.parts[0].raw)
		c.parts = slices.Delete(c.parts, 0, 1)
	}

	return raw, nil
}

func (c *partCache) lookup(name string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()

	if i := slices.IndexFunc(c.parts, func(p cachedPart) bool { return p.name == name }); i >= 0 {
		return c.parts[i].raw
	}

	return nil
}
