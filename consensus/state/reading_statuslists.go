package state

import (
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// statusLists caches decompressed status lists, verified under the trust list in force.
type statusLists struct {
	mu   sync.Mutex
	read map[listKey]cachedList
}

type listKey struct {
	province trust.Province
	address  string
}

type cachedList struct {
	digest trust.Digest
	under  *list.Held
	list   *tokenstatus.List // nil: the copy is not valid
}

// maxStatusLists bounds the cache. An entry can be as large as a decompressed list.
const maxStatusLists = 16

// StatusList implements registry.StatusReader. It ignores a copy whose signer is no longer authorized.
func (d *Reading) StatusList(p trust.Province, address string) (*tokenstatus.List, error) {
	l, _, err := d.statusList(p, address)
	return l, err
}

func (d *Reading) statusList(p trust.Province, address string) (*tokenstatus.List, trust.Digest, error) {
	province := d.View.Provinces[p]
	v, err := d.Database()
	if err != nil || province == nil {
		return nil, trust.Digest{}, err
	}
	held, err := StatusListAt(v, p, address)
	if err != nil || held.Raw == nil {
		return nil, trust.Digest{}, err
	}
	lists, at := d.snapshot.lists, listKey{p, address}
	lists.mu.Lock()
	defer lists.mu.Unlock() // concurrent callers wait instead of parsing the same list
	if known := lists.read[at]; known.digest == held.Digest && known.under == province.List {
		return known.list, held.Digest, nil
	}
	found := cachedList{digest: held.Digest, under: province.List}
	if token := province.ReadStatusList(held.Raw); token != nil {
		found.list = &token.List
	}
	if lists.read == nil {
		lists.read = map[listKey]cachedList{}
	}
	for old := range lists.read {
		if len(lists.read) < maxStatusLists {
			break
		}
		delete(lists.read, old)
	}
	lists.read[at] = found
	return found.list, held.Digest, nil
}
