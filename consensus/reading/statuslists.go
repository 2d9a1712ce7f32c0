package reading

import (
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// statusLists remembers status lists that verdicts asked for: unpacked, with their signature verified under the trust list in force.
type statusLists struct {
	mu   sync.Mutex
	read map[listPlace]readStatusList
}

type listPlace struct {
	province trust.Province
	address  string
}

type readStatusList struct {
	digest trust.Digest
	under  *list.Held
	list   *tokenstatus.List // nil: it does not count
}

// maxStatusLists bounds how many are remembered, each with up to tokenstatus.MaxUnpacked.
const maxStatusLists = 16

// StatusList is registry.StatusReader.StatusList. A copy whose signer may no longer sign is as good as none.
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
	held, err := state.StatusListAt(v, p, address)
	if err != nil || held.Raw == nil {
		return nil, trust.Digest{}, err
	}
	lists, at := d.moment.lists, listPlace{p, address}
	lists.mu.Lock()
	defer lists.mu.Unlock() // while one is read, who asks for the same one waits instead of reading it too
	if known := lists.read[at]; known.digest == held.Digest && known.under == province.List {
		return known.list, held.Digest, nil
	}
	found := readStatusList{digest: held.Digest, under: province.List}
	if token := province.ReadStatusList(held.Raw); token != nil {
		found.list = &token.List
	}
	if lists.read == nil {
		lists.read = map[listPlace]readStatusList{}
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
