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

// Download asks a node until it has all parts of a pack, as the offline page does, and verifies the
// pack. had may be nil, and is not changed. ask returns the answer to a request that names the parts at
// hand. The returned parts are those of the new pack, for the next call; they must not be changed.
//
// Errors: those of ask, pack.Receive and pack.Verify, and the refusal Incomplete if the node
// withholds parts.
func Download(had pack.Parts, ask func(have []trust.Digest) ([]byte, error)) (*pack.Pack, pack.Parts, error) {
	parts := pack.Parts{}
	maps.Copy(parts, had)
	for {
		raw, err := ask(slices.Collect(maps.Keys(parts)))
		if err != nil {
			return nil, nil, err
		}

		signed, pinned, arrived, err := pack.ReadResponse(raw)
		if err != nil {
			return nil, nil, err
		}

		before := len(parts)
		maps.Copy(parts, arrived)
		if len(parts) > before && slices.ContainsFunc(pinned, func(r pack.Ref) bool { return parts[r.Digest] == nil }) {
			continue
		}

		v, err := pack.Verify(signed, Store(parts))
		if err != nil {
			return nil, nil, err
		}

		used := v.NamesInUse()
		maps.DeleteFunc(parts, func(name trust.Digest, _ []byte) bool { return !slices.Contains(used, name) })
		return v, parts, nil
	}
}
