package files

import (
	"context"
	"math/bits"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// makePart returns the file of a part. It checks the file against its name, because the registry
// may change meanwhile.
func makePart(s Store, kept []*edition, n delta.Name) ([]byte, error) {
	if n.Kind == delta.KindSubtree {
		return makeSubtree(s, n)
	}

	for _, e := range slices.Backward(kept) {
		document, err := e.document(s, n.Digest)
		if err != nil {
			return nil, err
		}

		if document == nil {
			continue
		}

		if sm3.Sum(document) != n.Digest {
			break // it has been replaced
		}

		return delta.MarshalDocument(document), nil
	}

	return nil, ErrMissing
}

// document returns what is stored in the place of a document that s names, or nil.
func (s *state) document(store Store, digest trust.Digest) ([]byte, error) {
	if i := slices.Index(s.national.Lists, digest); i >= 0 {
		raw, _, err := storedNational(store, s.national.FirstSequence+uint64(i))
		return raw, err
	}

	if i := slices.Index(s.national.ConflictingLists, digest); i >= 0 {
		return store.RivalEnvelope(s.national.rivals[i].Rival)
	}

	for _, e := range s.provinces {
		if e.TrustList == digest {
			return store.ListEnvelope(e.Code, e.head.TrustList.Digest)
		}

		if i := slices.Index(e.TruncatedDocuments, digest); i >= 0 {
			return e.truncated[i], nil
		}

		if slices.Contains(e.EquivocationProof, digest) {
			return e.proof, nil
		}
	}

	return nil, nil
}

// makeSubtree returns the file of a subtree. It depends only on the leaves, so all publishers make
// the same.
func makeSubtree(s Store, n delta.Name) ([]byte, error) {
	node := n.Node
	file := new(delta.Subtree)
	root, err := s.SubtreeRoot(n.Province, node.Level, node.Index)
	if err != nil {
		return nil, err
	}

	if root != node.Hash || root.IsZero() {
		return nil, ErrMissing
	}

	var fitting [][]byte
	if node.Level <= delta.MaxRunLevel {
		if fitting, err = s.Leaves(n.Province, node.Start(), end(node), delta.MaxRunBytes); err != nil {
			return nil, err
		}

		if len(fitting) == 0 {
			return nil, ErrMissing
		}
	}

	if uint64(len(fitting)) == 1<<node.Level {
		file.Leaves = fitting
	} else {
		level := (node.Level - 1) / delta.MaxStride * delta.MaxStride
		if level == 0 {
			level = uint(bits.Len(uint(len(fitting))) - 1)
		}

		for index := node.Start() >> level; index < end(node)>>level; index++ {
			if root, err = s.SubtreeRoot(n.Province, level, index); err != nil {
				return nil, err
			}

			file.Roots = append(file.Roots, root)
		}
	}

	if file.Root(node, node.Level, node.Index) != node.Hash {
		return nil, ErrMissing
	}

	return file.Marshal(), nil
}

// end returns the index after the last leaf of n.
func end(n statuslog.Node) uint64 { return (n.Index + 1) << n.Level }

// The bounds of a partCache.
const (
	cachedParts = 64
	cachedBytes = 8 << 20
)

// A partCache keeps the latest parts, because all followers ask for a new one at once. It makes one
// part at a time, so that followers cannot starve verdicts.
type partCache struct {
	turn chan struct{} // full while a part is made

	mu    sync.Mutex
	parts []cachedPart // oldest first
	bytes int
}

type cachedPart struct {
	name string
	raw  []byte
}

func (c *partCache) get(ctx context.Context, name string, build func() ([]byte, error)) ([]byte, error) {
	if raw := c.find(name); raw != nil {
		return raw, nil
	}

	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if raw := c.find(name); raw != nil {
		return raw, nil
	}

	raw, err := build()
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.parts = append(c.parts, cachedPart{name, raw})
	c.bytes = c.bytes + len(raw)
	for len(c.parts) > cachedParts || c.bytes > cachedBytes {
		c.bytes -= len(c.parts[0].raw)
		c.parts = slices.Delete(c.parts, 0, 1)
	}

	return raw, nil
}

func (c *partCache) find(name string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()

	if i := slices.IndexFunc(c.parts, func(p cachedPart) bool { return p.name == name }); i >= 0 {
		return c.parts[i].raw
	}

	return nil
}
