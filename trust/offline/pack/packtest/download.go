package packtest

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

// A Store is a pack.Store in memory.
type Store pack.Parts

// Get implements pack.Store.
func (s Store) Get(name trust.Digest) ([]byte, error) { return s[name], nil }

// Put implements pack.Store.
func (s Store) Put(name trust.Digest, content []byte) error {
	s[name] = content
	return nil
}

// Download sends requests to a node until it has all parts of a pack, as the offline page does, and
// then verifies the pack. cachedParts may be nil and is not modified. fetch returns the response to
// a request that lists the parts already present. The returned parts are those of the new pack, for
// use in the next call; they must not be modified.
//
// Errors: those of fetch, pack.ReadResponse and pack.Verify, and the refusal Incomplete if the node
// withholds parts.
func Download(
	cachedParts pack.Parts,
	fetch func(cachedDigests []trust.Digest) ([]byte, error),
) (*pack.Pack, pack.Parts, error) {
	parts := pack.Parts{}
	maps.Copy(parts, cachedParts)
	for {
		raw, err := fetch(slices.Collect(maps.Keys(parts)))
		if err != nil {
			return nil, nil, err
		}

		signedManifest, refs, receivedParts, err := pack.ReadResponse(raw)
		if err != nil {
			return nil, nil, err
		}

		prevCount := len(parts)
		maps.Copy(parts, receivedParts)
		if len(parts) > prevCount &&
			slices.ContainsFunc(refs, func(r pack.PartRef) bool { return parts[r.Digest] == nil }) {
			continue
		}

		verifiedPack, err := pack.Verify(signedManifest, Store(parts))
		if err != nil {
			return nil, nil, err
		}

		namesInUse := verifiedPack.NamesInUse()
		maps.DeleteFunc(parts, func(name trust.Digest, _ []byte) bool { return !slices.Contains(namesInUse, name) })
		return verifiedPack, parts, nil
	}
}
