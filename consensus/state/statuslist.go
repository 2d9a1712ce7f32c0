package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// KeepStatusList replaces the stored copy of a status list that a province's trust list names. The leader has verified it.
type KeepStatusList struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	List     trust.Digest // the trust list under which the leader verified it
	Address  string
	Before   trust.Digest // SM3 of the stored copy; zero: none
	Digest   trust.Digest // SM3 of Raw
	Raw      []byte       // as signed by its issuer; empty: delete the copy
}

// A StatusList is the stored copy of a status list.
type StatusList struct {
	Digest trust.Digest // SM3 of Raw; zero: there is no copy
	Raw    []byte       // as its issuer signed it
}

// keepStatusList stores the digest in front of the copy, so that apply need not hash it.
func (p *province) keepStatusList(b *store.Batch, c *KeepStatusList) error {
	held, err := StatusListAt(b, c.Province, c.Address)
	if err != nil {
		return err
	}
	if p.list == nil || p.list.Digest != c.List || held.Digest != c.Before {
		return errMoved
	}
	p.unseen = true // tells the readers of views to look at the status lists
	key := store.StatusListKey(c.Province, c.Address)
	if len(c.Raw) == 0 {
		b.Delete(key)
		return nil
	}
	b.Set(key, append(c.Digest[:len(c.Digest):len(c.Digest)], c.Raw...))
	return nil
}

// StatusListAt returns the stored copy of a province's status list.
func StatusListAt(r store.Reader, p trust.Province, address string) (l StatusList, err error) {
	value, err := r.Load(store.StatusListKey(p, address))
	if err != nil || value == nil {
		return l, err
	}
	if len(value) <= len(l.Digest) {
		return l, fault(fmt.Errorf("a status list of %d bytes", len(value)))
	}
	copy(l.Digest[:], value)
	l.Raw = value[len(l.Digest):]
	return l, nil
}

// StatusListAddresses returns the sorted addresses of a province's stored status lists.
func StatusListAddresses(r store.Reader, p trust.Province) (all []string, err error) {
	lower, upper := store.StatusLists(p)
	err = r.Scan(lower, upper, func(key, _ []byte) error {
		all = append(all, store.StatusListAddress(key))
		return nil
	})
	return all, err
}
